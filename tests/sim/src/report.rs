//! Runs the seeds that the command line asks for, and prints what came of them.

use std::fs;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tracing_subscriber::Layer as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::coverage::{Coverage, Paths};
use crate::planted;
use crate::scenario::{Outcome, Scenario};
use crate::seeds::{self, Played, Run};
use crate::trace::Trace;
use crate::world::PANICS;

/// Seeds that once failed.
const REGRESSIONS: &str = include_str!("../../regressions/seeds.txt");

/// Runs one seed in this process and prints what came of it. Gives whether all was well.
pub(crate) fn play(run: Run<'_>, quiet: bool) -> bool {
    let Run { scenario, seed, bug } = run;
    let coverage = Coverage::default();
    tell_logs(&coverage);
    if let Some(bug) = bug
        && let Err(why) = planted::plant(bug)
    {
        println!("{why}");
        return false;
    }
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.fetch_add(1, Ordering::SeqCst);
        usual(panic);
    }));
    let trace = Trace::new(!quiet);
    let Outcome { wrong, shape, faults, counts, simulated } = scenario.simulate(seed, &trace, &coverage);
    for what in &wrong {
        println!("seed {seed}: {what}");
    }
    if quiet && !wrong.is_empty() {
        let bug = bug.map_or_else(String::new, |bug| format!(" --bug {bug}"));
        println!("replay with: tests/run sim {}--seed {seed}{bug}", scenario.argument());
    }
    println!("{}", coverage.line());
    println!(
        "seed {seed}: {}; {shape}; {} done, {} refused, {} unknown; {:.1} s simulated, {:.2} s of CPU; {}; {}",
        if wrong.is_empty() { "well" } else { "WRONG" },
        counts.done,
        counts.refused,
        counts.unknown,
        simulated.as_secs_f64(),
        cpu_time("self").as_secs_f64(),
        faults.join(", "),
        trace.summary(),
    );
    wrong.is_empty()
}

/// Replays one seed in a process of its own, which prints what happens. Gives whether all was well.
pub(crate) fn one_aloud(run: Run<'_>, quiet: bool) -> bool {
    let played = run.process(quiet).and_then(|mut process| process.status());
    let well = played.is_ok_and(|status| status.success());
    tell_result(u32::from(well), u32::from(!well));
    well
}

/// Prints the totals in the way of test runners, for `tests/run` to count.
fn tell_result(passed: u32, failed: u32) {
    println!("test result: {passed} passed; {failed} failed");
}

/// Which seeds to run, and how.
pub(crate) struct Wanted {
    pub(crate) scenario: Scenario,
    /// Whether to begin with the seeds that once failed.
    pub(crate) regressions: bool,
    pub(crate) seeds: Range<u64>,
    /// Whether to run each seed twice, to see that both runs go the same way.
    pub(crate) twice: bool,
    /// Whether to fail if a fault, an operation or a rare path was never met.
    pub(crate) must_cover: bool,
}

/// Runs seeds. Gives whether all was well.
pub(crate) fn all(wanted: &Wanted) -> bool {
    let (mut passed, mut failed) = (0, 0);
    let coverage = Coverage::default();
    let Wanted { scenario, twice, .. } = *wanted;
    let known = if wanted.regressions { known_seeds(scenario) } else { Vec::new() };
    let seeds = known.into_iter().chain(wanted.seeds.clone());
    let ran = seeds::run_all(seeds.map(|seed| Run { scenario, seed, bug: None }), |played| {
        let judged = if twice { once_more(scenario, played) } else { Ok(played) };
        let (text, well) = match judged {
            Ok(Played { text, well, .. }) => (text, well),
            Err(why) => (why, false),
        };
        *if well { &mut passed } else { &mut failed } += 1;
        for line in text.lines().filter(|line| !coverage.take_in(line)) {
            println!("{line}");
        }
        true
    });
    if let Err(error) = ran {
        println!("seeds cannot be run: {error}");
        failed += 1;
    }
    let (runs, to_meet) = (passed + failed, scenario.to_meet());
    println!("\n{}", coverage.table(&to_meet));
    let missed = coverage.missed(&to_meet);
    if wanted.must_cover && !missed.is_empty() {
        println!("never met: {}", missed.join(", "));
        failed += 1;
    }
    println!("{:.2} s of CPU a seed", cpu_time("children").as_secs_f64() / f64::from(runs.max(1)));
    tell_result(passed, failed);
    failed == 0 && passed > 0
}

/// The seeds of a scenario that once failed. Before those of linked sites stands the argument that chooses these.
fn known_seeds(scenario: Scenario) -> Vec<u64> {
    let lines = REGRESSIONS.lines().filter_map(|line| line.strip_prefix(scenario.argument()));
    lines.filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect()
}

fn once_more(scenario: Scenario, first: Played) -> Result<Played, String> {
    if !first.well {
        return Ok(first);
    }
    let again =
        seeds::run(Run { scenario, seed: first.seed, bug: None }).map_err(|error| error.to_string())?;
    let way = |text: &str| text.rfind("trace ").map(|at| text[at..].to_owned());
    if way(&first.text) == way(&again.text) {
        Ok(first)
    } else {
        Err(format!("{}\n{}\nseed {} went two ways", first.text, again.text, first.seed))
    }
}

/// Looks for a seed that catches each of these planted bugs. Gives whether all were caught.
pub(crate) fn planted_bugs(bugs: Vec<String>, seeds: &Range<u64>) -> bool {
    let (mut passed, mut failed) = (0, 0);
    for bug in bugs {
        let mut tried = 0;
        let mut caught = None;
        let (known, scenario) = (planted::known_seeds(&bug), planted::scenario_of(&bug));
        let runs = known.into_iter().chain(seeds.clone()).map(|seed| Run { scenario, seed, bug: Some(&bug) });
        let ran = seeds::run_all(runs, |played| {
            tried += 1;
            if !played.well {
                caught = Some(played);
            }
            caught.is_none()
        });
        match (ran, caught) {
            (Ok(()), Some(Played { seed, text, .. })) => {
                passed += 1;
                println!("{bug}: caught by seed {seed}, the {tried}. that was tried:");
                let lines = text.lines().filter(|line| line.starts_with("seed") || line.starts_with(' '));
                lines.take(BUG_LINES_MAX).for_each(|line| println!("    {line}"));
            }
            (Ok(()), None) => {
                failed += 1;
                println!("{bug}: NOT CAUGHT by {tried} seeds");
            }
            (Err(error), _) => {
                failed += 1;
                println!("{bug}: seeds cannot be run: {error}");
            }
        }
    }
    tell_result(passed, failed);
    failed == 0 && passed > 0
}

/// The most lines to print of what a planted bug led to.
const BUG_LINES_MAX: usize = 4;

/// Sets up the log. `RUST_LOG=info` prints what nodes log, with simulated times. Messages of rare code paths
/// are counted in any case.
pub(crate) fn tell_logs(coverage: &Coverage) {
    let directives = std::env::var("RUST_LOG").unwrap_or_else(|_| "off".to_owned());
    let filter: Targets = directives.parse().unwrap_or_default();
    let lines = tracing_subscriber::fmt::layer().with_timer(SimulatedTime).with_ansi(false);
    let ours = Targets::new().with_target("mucura", LevelFilter::DEBUG);
    tracing_subscriber::registry()
        .with(lines.with_filter(filter))
        .with(Paths(coverage.clone()).with_filter(ours))
        .init();
}

struct SimulatedTime;

impl tracing_subscriber::fmt::time::FormatTime for SimulatedTime {
    fn format_time(&self, to: &mut tracing_subscriber::fmt::format::Writer<'_>) -> std::fmt::Result {
        write!(to, "{:9.3}", crate::world::elapsed().as_secs_f64())
    }
}

/// The CPU time so far of this process, or of the child processes that it has waited for.
fn cpu_time(of: &str) -> Duration {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let skip = if of == "children" { 13 } else { 11 };
    let ticks: u64 = fields.skip(skip).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum();
    Duration::from_millis(ticks * 10)
}
