//! `mucura-chaos run`, `replay` and `shrink`: each holds drills, and leaves a folder for every run.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use futures_util::FutureExt as _;
use futures_util::future::{LocalBoxFuture, Shared, select_all};
use mucura_line::Preset;
use tokio::signal::unix::{SignalKind, signal};

use super::{Usage, print};
use crate::{
    Conclusion, Drill, DrillPlan, Fault, Inventory, Programs, Report, Step, ensure_testbed_possible,
    fresh_seed, hold_drill, start_sandbox, timestamp,
};

pub(crate) const RUN_EXAMPLES: &str = "Examples:
  sudo mucura-chaos run site-cut                              on a testbed that it builds on this machine
  mucura-chaos run lose-leader --inventory inventory.toml     on your real site, through ssh
  sudo mucura-chaos run random --faults kill,ring --rounds 3 --seed 7

Ctrl-C undoes the fault and writes the report.
Exit codes: 0 passed, 1 violated, 2 inconclusive or refused by the pre-flight check, 3 harness failed, 4 wrong usage.";

pub(crate) const REPLAY_EXAMPLES: &str = "Examples:
  sudo mucura-chaos replay drills/20261225T101500Z-random --times 5
  sudo mucura-chaos shrink drills/20261225T101500Z-random --times 2

The faults are the same each time but the timing is not, so a violation may need several attempts.
Both commands exit with 1 if the violation occurs again.";

#[derive(Debug, clap::Args)]
pub(crate) struct RunArguments {
    /// A name from `mucura-chaos list`, or a file NAME.toml that describes a drill
    drill: String,
    /// Seed that selects the affected machines and the operations of the clients [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// How many times each fault is injected
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=100))]
    rounds: u16,
    /// Faults to inject instead of the drill's own, separated by commas
    #[arg(long, value_delimiter = ',')]
    faults: Vec<Fault>,
    /// Seconds that each fault lasts [default: the drill's]
    #[arg(long)]
    hold_s: Option<u16>,
    /// Operations per second at each node [default: the drill's]
    #[arg(long)]
    rate: Option<u16>,
    /// Seconds that the sites may take to recover from a fault [default: the drill's]
    #[arg(long)]
    recovery_s: Option<u16>,
    /// Run the drill on the real sites that this file describes
    #[arg(long, value_name = "FILE", help_heading = "Real sites", conflicts_with_all = ["nodes", "line", "server", "upgrade_from"])]
    inventory: Option<PathBuf>,
    /// The site in which the faults are injected [default: the first in the inventory]
    #[arg(long, requires = "inventory", help_heading = "Real sites")]
    site: Option<String>,
    /// Name of a site that the drill may take out of service. Without it, you are asked to type the name
    #[arg(long, value_name = "SITE", requires = "inventory", help_heading = "Real sites")]
    confirm: Vec<String>,
    /// Only run the pre-flight check
    #[arg(long, requires = "inventory", conflicts_with = "json", help_heading = "Real sites")]
    check: bool,
    /// Nodes of each site [default: the drill's]
    #[arg(long, help_heading = "Testbed")]
    nodes: Option<u8>,
    /// Drives of each node [default: the drill's]
    #[arg(long, help_heading = "Testbed")]
    drives: Option<u8>,
    /// The type of WAN link between the sites [default: the drill's]
    #[arg(long, visible_alias = "wan", value_name = "TYPE", help_heading = "Testbed")]
    line: Option<Preset>,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ReplayArguments {
    /// Directory of an earlier run. For replay, its plan.json is enough
    run: PathBuf,
    /// How many times to run the drill; for shrink, how many times to try each list of faults
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    times: u16,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, clap::Args)]
struct Options {
    /// Directory in which each run creates a subdirectory for its report
    #[arg(long, value_name = "DIR", default_value = "drills")]
    reports: PathBuf,
    /// Print the report of each run as one line of JSON
    #[arg(long)]
    json: bool,
    /// The server program of the nodes [default: the mucura in this program's directory]
    #[arg(long, value_name = "PROGRAM", help_heading = "Testbed")]
    server: Option<PathBuf>,
    /// An older mucura, which the nodes run until a rolling upgrade
    #[arg(long, value_name = "PROGRAM", help_heading = "Testbed")]
    upgrade_from: Option<PathBuf>,
}

/// It is ready from the first signal on that asks this program to end.
type Interrupt = Shared<LocalBoxFuture<'static, ()>>;

pub(crate) async fn run(arguments: RunArguments) -> anyhow::Result<Conclusion> {
    let (mut plan, options) = (arguments.plan().map_err(Usage)?, &arguments.options);
    let Some(path) = &arguments.inventory else {
        return Ok(on_testbed(&plan, options, &interrupt()?).await?.0.verdict);
    };
    // Even a drill that shuffles its faults hits only the real site that the operator chose.
    plan.steps.iter_mut().for_each(|step| step.site = 0);
    let inventory = Inventory::read(path, arguments.site.as_deref()).map_err(Usage)?;
    let is_confirmed = |site: &str, reason: &str| {
        arguments.confirm.iter().any(|name| name == site) || is_typed(site, reason)
    };
    let deployment = inventory.preflight(&plan, &plan.programs.mucuractl, is_confirmed).await?;
    if arguments.check {
        deployment.release().await;
        print(format!("The pre-flight check allows the drill {}. Nothing was changed.", plan.drill.name))?;
        return Ok(Conclusion::Passed);
    }
    let folder = options.new_folder(&plan)?;
    let report = hold_drill(&plan, Some(deployment), &folder, interrupt()?).await?;
    options.show(&report, &folder)?;
    Ok(report.verdict)
}

pub(crate) async fn replay(arguments: ReplayArguments) -> anyhow::Result<Conclusion> {
    let (plan, interrupt) = (arguments.plan().map_err(Usage)?, interrupt()?);
    let mut verdicts = Vec::new();
    while verdicts.len() < arguments.times.into() && interrupt.peek().is_none() {
        verdicts.push(on_testbed(&plan, &arguments.options, &interrupt).await?.0.verdict);
    }
    let violated = verdicts.iter().filter(|verdict| **verdict == Conclusion::Violated).count();
    eprintln!("\n{violated} of {} runs violated a guarantee.", verdicts.len());
    let by_weight = [Conclusion::Violated, Conclusion::HarnessFailed, Conclusion::Inconclusive];
    Ok(by_weight.into_iter().find(|verdict| verdicts.contains(verdict)).unwrap_or(Conclusion::Passed))
}

pub(crate) async fn shrink(arguments: ReplayArguments) -> anyhow::Result<Conclusion> {
    let (plan, interrupt) = (arguments.plan().map_err(Usage)?, interrupt()?);
    let broken = Report::read(&arguments.run).map_err(Usage)?.broken_promises();
    let gravest = broken
        .first()
        .ok_or_else(|| Usage(anyhow!("this run violated no guarantee, so there is nothing to shrink")))?;
    let mut smallest = None;
    let still_fails = async |steps: &[Step]| {
        let smaller = DrillPlan { steps: steps.to_vec(), ..plan.clone() };
        for _ in (0..arguments.times).take_while(|_| interrupt.peek().is_none()) {
            eprintln!("\nTrying {}.", names(steps));
            let (report, folder) = on_testbed(&smaller, &arguments.options, &interrupt).await?;
            if report.broken_promises().contains(gravest) {
                smallest = Some(folder);
                return Ok(true);
            }
        }
        Ok(false)
    };
    let steps = crate::shrink(plan.steps.clone(), still_fails).await?;
    let Some(folder) = smallest else {
        eprintln!(
            "\nNo shorter list of faults violated the same guarantee. Either all faults are needed, or more \
             attempts (--times)."
        );
        return Ok(Conclusion::Inconclusive);
    };
    eprintln!(
        "\nThe shortest list of faults that still fails: {}\nTo repeat it: mucura-chaos replay {}",
        names(&steps),
        folder.display()
    );
    Ok(Conclusion::Violated)
}

/// What this program does inside of the sandbox.
pub(crate) async fn in_sandbox(folder: &Path) -> anyhow::Result<Conclusion> {
    let signal = interrupt()?;
    let interrupt = async {
        tokio::select! {
            () = super::hardware::input_ends() => {}
            () = signal => {}
        }
    };
    Ok(hold_drill(&DrillPlan::read(folder)?, None, folder, interrupt).await?.verdict)
}

async fn on_testbed(
    plan: &DrillPlan,
    options: &Options,
    interrupt: &Interrupt,
) -> anyhow::Result<(Report, PathBuf)> {
    ensure_testbed_possible(plan).await?;
    let folder = options.new_folder(plan)?;
    let mut sandbox = start_sandbox("in-sandbox", &folder)?;
    let lifeline = sandbox.stdin.take();
    tokio::select! {
        _ = sandbox.wait() => {}
        () = interrupt.clone() => {}
    }
    drop(lifeline);
    let status = sandbox.wait().await?;
    let report =
        Report::read(&folder).with_context(|| format!("the testbed ended without a report ({status})"))?;
    options.show(&report, &folder)?;
    Ok((report, folder))
}

pub(super) fn interrupt() -> anyhow::Result<Interrupt> {
    let mut signals =
        [signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?, signal(SignalKind::hangup())?];
    Ok(async move { drop(select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await) }
        .boxed_local()
        .shared())
}

fn is_typed(site: &str, reason: &str) -> bool {
    if !std::io::stdin().is_terminal() {
        return false;
    }
    eprint!("{reason}\nType the name of the site to continue: ");
    std::io::stdin().lines().next().is_some_and(|line| line.is_ok_and(|line| line.trim() == site))
}

fn names(steps: &[Step]) -> String {
    steps.iter().map(|step| step.fault.name).collect::<Vec<_>>().join(", ")
}

impl RunArguments {
    fn plan(&self) -> anyhow::Result<DrillPlan> {
        let mut drill = Drill::find(&self.drill)?;
        if !self.faults.is_empty() {
            let about =
                "The sites keep their guarantees under the faults that were given on the command line."
                    .to_owned();
            drill = Drill {
                name: "custom".to_owned(),
                about,
                in_earnest: String::new(),
                faults: self.faults.clone(),
                ..drill
            };
        }
        drill.hold_s = self.hold_s.unwrap_or(drill.hold_s);
        drill.rate = self.rate.unwrap_or(drill.rate);
        drill.nodes = self.nodes.unwrap_or(drill.nodes);
        drill.drives = self.drives.unwrap_or(drill.drives);
        drill.line = self.line.unwrap_or(drill.line);
        drill.limits.recovery_s = self.recovery_s.unwrap_or(drill.limits.recovery_s);
        DrillPlan::new(drill, self.seed.unwrap_or_else(fresh_seed), self.rounds, self.options.programs()?)
    }
}

impl ReplayArguments {
    /// The programs that the file names are not run, as a report may come from anybody.
    fn plan(&self) -> anyhow::Result<DrillPlan> {
        Ok(DrillPlan { programs: self.options.programs()?, ..DrillPlan::read(&self.run)? })
    }
}

impl Options {
    fn programs(&self) -> anyhow::Result<Programs> {
        let own = std::env::current_exe().context("find the other programs")?;
        let find = |path: &PathBuf| path.canonicalize().with_context(|| format!("find {}", path.display()));
        Ok(Programs {
            mucuractl: find(&own.with_file_name("mucuractl"))?,
            server: self
                .server
                .as_ref()
                .map(find)
                .transpose()?
                .unwrap_or_else(|| own.with_file_name("mucura")),
            old_server: self.upgrade_from.as_ref().map(find).transpose()?,
        })
    }

    fn new_folder(&self, plan: &DrillPlan) -> anyhow::Result<PathBuf> {
        let name = format!("{}-{}", timestamp().replace(['-', ':'], ""), plan.drill.name);
        std::fs::create_dir_all(&self.reports)
            .with_context(|| format!("create {}", self.reports.display()))?;
        // Several runs may begin in the same second.
        let mut folders = [name.clone()]
            .into_iter()
            .chain((2..100).map(|number| format!("{name}.{number}")))
            .map(|name| self.reports.join(name));
        let folder = folders.find(|folder| std::fs::create_dir(folder).is_ok());
        let folder =
            folder.with_context(|| format!("cannot create a directory in {}", self.reports.display()))?;
        plan.write(&folder)?;
        Ok(folder)
    }

    fn show(&self, report: &Report, folder: &Path) -> anyhow::Result<()> {
        if !self.json {
            return print(format!("{}\nReport: {}", report.summary(), folder.join("report.html").display()));
        }
        let mut json = serde_json::to_value(report)?;
        json["folder"] = folder.to_string_lossy().into();
        print(json)
    }
}
