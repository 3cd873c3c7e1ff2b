//! Renders a report as one HTML page that needs no other file, no script and no network.

use std::path::Path;

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart::{Scale, Series, TimeAxis};
use super::{Report, Sample, latency_ms};
use crate::judge::{Promise, Violation};
use crate::request::{Phase, Request};

/// A chart has one point a second, but no more than these.
const POINTS_MAX: u16 = 400;
const WORDS: [(&str, &str); 7] = [
    (
        "Site, node",
        "A site is one cluster. Each of its machines runs one node, and clients can use any node.",
    ),
    ("Acknowledged", "The site has reported a write as successful, and must not lose it from then on."),
    (
        "Leader, term",
        "The nodes of a site elect a leader, which orders all writes. The term increases with each election.",
    ),
    (
        "Chunk, shard",
        "An object is split into chunks of up to 64 MiB. With the erasure code 4+2, each chunk is stored as \
         six shards on six disks, and any four are enough to read it.",
    ),
    (
        "Degraded chunk",
        "A chunk with a missing shard, or with too many shards on one node. It is still readable, and the \
         site repairs it.",
    ),
    ("Testbed", "Sites of real nodes that the drill builds on one machine, and removes afterwards."),
    (
        "Seed",
        "The number from which the drill derives its random choices. The same seed gives the same faults, \
         but not the same timing.",
    ),
];

pub(super) fn render(report: &Report, history: &[Request], folder: &Path) -> Markup {
    let (drill, verdict) = (&report.plan.drill, report.verdict);
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                title { "Drill " (drill.name) ": " (verdict.name()) }
                style { (PreEscaped(include_str!("page.css"))) }
            }
            body {
                h1 { "Mucura drill: " (drill.name) }
                p.note { (report.began) ", " (format!("{:.0}", report.duration_s)) " s, " @if report.is_real { "on real sites" } @else { "on a testbed" } }
                p { b { "Expected behaviour. " } (prose(&drill.about)) }
                p class={ "verdict " (verdict.name()) } { b { (verdict.name()) } span { (prose(verdict.advice())) } }
                (problems(report))
                (figures(report))
                (impact_on_users(report))
                (faults(report))
                (charts(report, history))
                (promises(report))
                @if !drill.in_earnest.is_empty() {
                    h2 { "In a real incident" }
                    p { (prose(&drill.in_earnest)) " The runbook is " code { (drill.runbook) } "." }
                }
                (setting(report, folder))
                h2 { "Terms" }
                table { @for (word, meaning) in WORDS { tr { th { (word) } td { (meaning) } } } }
            }
        }
    }
}

/// Sets what stands between backticks as code.
fn prose(text: &str) -> Markup {
    html! { @for (place, part) in text.split('`').enumerate() { @if place % 2 == 1 { code { (part) } } @else { (part) } } }
}

fn seconds(value: f64) -> Markup {
    html! { td.number { (format!("{value:.0} s")) } }
}

fn problems(report: &Report) -> Markup {
    html! {
        @for failure in &report.failures { p { b { "The drill failed: " } (prose(failure)) } }
        @for (promise, finding) in report.findings.0.iter().filter(|(_, finding)| finding.violated + finding.doubts.len() > 0) {
            h2 class=(finding.result()) { (promise.wording().name) ": " (finding.result()) }
            p.note {
                "The guarantee: " (promise.wording().meaning)
                @if finding.violated > finding.violations.len() { " These are the first of " (finding.violated) " violations." }
                @if finding.violations.iter().any(|violation| !violation.timeline.is_empty()) {
                    " Each table shows the fewest requests to one key that prove the violation. Eight hex \
                     digits identify the contents of an object."
                }
            }
            @for doubt in &finding.doubts { p { (prose(doubt)) } }
            @for violation in &finding.violations { (timeline(violation)) }
        }
    }
}

fn timeline(violation: &Violation) -> Markup {
    html! {
        p { (prose(&violation.summary)) }
        @if !violation.timeline.is_empty() { table {
            thead { tr { th.number { "Sent" } th.number { "Completed" } th { "Node" } th { "Request" } th { "Response" } th.number { "ID in the history" } } }
            @for moment in &violation.timeline { tr {
                @for at_s in [moment.began_s, moment.ended_s] { td.number { (format!("{at_s:.3} s")) } }
                td { (moment.node) } td { (moment.request) } td { (moment.answer) } td.number { (moment.id) }
            } }
        } }
    }
}

fn figures(report: &Report) -> Markup {
    html! {
        h2 { "Effect on clients" }
        table {
            thead { tr { th {} th.number { "Measured" } th.number { "Limit" } th { "Meaning" } } }
            @for figure in &report.figures { tr {
                th { (figure.measure.wording().name) }
                td.number.violated[figure.is_exceeded()] { (figure.value_text()) }
                td.number { (figure.limit_text()) }
                td { (figure.measure.wording().meaning) }
            } }
        }
    }
}

fn impact_on_users(report: &Report) -> Markup {
    html! {
        @for (fault, users) in report.faults.iter().filter_map(|fault| Some((fault, fault.users.as_ref()?))) {
            h2 { "Effect of " (fault.name) " on users" }
            table {
                thead { tr { th { "Task" } th.number { "Longest interruption" } } }
                @for (task, longest_s) in &users.interruptions_s { tr { td { (task) } (seconds(*longest_s)) } }
            }
            p {
                (users.lost_files.len()) " of " (users.uploads) " uploads were lost"
                @if users.lost_files.is_empty() { "." } @else { ": " (users.lost_files.join(", ")) }
            }
        }
    }
}

fn faults(report: &Report) -> Markup {
    html! {
        h2 { "Injected faults" }
        table {
            thead { tr { th {} th { "Fault" } th { "Where" } th { "Evidence that it took effect" } th.number { "Began" } th.number { "Lasted" } th.number { "Recovery" } } }
            @for (number, fault) in (1..).zip(&report.faults) { tr {
                @let places = [fault.drives.as_slice(), &fault.nodes].concat().join(", ");
                th { (number) " " (fault.name) }
                td { (prose(&fault.about)) }
                td {
                    @if fault.is_between_sites { "between the sites" }
                    @else if places.is_empty() { (report.sites.get(fault.site).map_or("", |site| &site.name)) }
                    @else { (places) }
                }
                td { (fault.evidence.join("; ")) " " span.unclear { (fault.doubts.join(" ")) } }
                (seconds(fault.began_s))
                (seconds(fault.ended_s - fault.began_s))
                @match fault.recovered_s {
                    Some(recovered_s) => (seconds(recovered_s - fault.ended_s)),
                    None => td.number.unclear { "not observed" },
                }
            } }
        }
    }
}

fn charts(report: &Report, history: &[Request]) -> Markup {
    let mut load: Vec<&Request> = history.iter().filter(|request| request.phase == Phase::Load).collect();
    load.sort_by(|one, other| one.began_s.total_cmp(&other.began_s));
    let [first, .., last] = load.as_slice() else { return html! {} };
    let axis = TimeAxis {
        from_s: first.began_s,
        to_s: last.began_s.max(first.began_s + 1.0),
        faults: &report.faults,
    };
    html! {
        @for (number, site) in report.sites.iter().enumerate() {
            @let samples = report.samples.iter().filter(|sample| sample.site == number && (axis.from_s..axis.to_s).contains(&sample.at_s));
            @let samples: Vec<&Sample> = samples.collect();
            @let series = |value: fn(&Sample) -> Option<u64>| [sampled(&samples, value)];
            h2 { "Timeline of " (site.name) }
            @if number == 0 { p.note {
                "Bands show when " span.fault { "a fault was active" } " and when " span.recovery { "the sites were recovering" } ". "
                "Failures are expected at a node that the fault affects, and for requests that need the \
                 other site."
            } }
            (traffic(&axis, &load.iter().copied().filter(|request| request.site == number).collect::<Vec<_>>()))
            (axis.leaders(&samples))
            (axis.lines("Degraded chunks", Scale::Linear, &series(|sample| sample.stripes_at_risk)))
            @if report.sites.len() > 1 {
                (axis.lines("Replication lag in seconds", Scale::Linear, &series(|sample| sample.lag_s)))
            }
        }
    }
}

fn sampled(samples: &[&Sample], value: fn(&Sample) -> Option<u64>) -> Series {
    let points =
        samples.iter().map(|sample| (sample.at_s, value(sample).map(|value| value as f64))).collect();
    Series { name: "", class: "main", points }
}

/// The requests must be in the order in which they began.
fn traffic(axis: &TimeAxis<'_>, requests: &[&Request]) -> Markup {
    let step_s = ((axis.to_s - axis.from_s) / f64::from(POINTS_MAX)).max(1.0);
    let starts = (0..POINTS_MAX)
        .map(|point| axis.from_s + f64::from(point) * step_s)
        .filter(|at_s| at_s + step_s <= axis.to_s);
    let before = |at_s: f64| requests.partition_point(|request| request.began_s < at_s);
    let series = |name, class, value: &dyn Fn(&[&Request]) -> Option<f64>| {
        let points = starts
            .clone()
            .map(|at_s| (at_s + step_s / 2.0, value(&requests[before(at_s)..before(at_s + step_s)])));
        Series { name, class, points: points.collect() }
    };
    let rate = |name, class, counts: fn(&Request) -> bool| {
        series(name, class, &|some| {
            Some(some.iter().filter(|request| counts(request)).count() as f64 / step_s)
        })
    };
    let latency =
        |name, class, percent| series(name, class, &|some| latency_ms(some.iter().copied(), percent));
    let rates = [
        rate("served", "main", |request| !request.has_failed()),
        rate("failed, as expected", "minor", |request| request.has_failed() && !request.is_promised()),
        rate("failed unexpectedly", "bad", |request| request.has_failed() && request.is_promised()),
    ];
    html! {
        (axis.lines("Requests per second", Scale::Linear, &rates))
        (axis.lines("Latency of served requests in ms", Scale::Logarithmic, &[latency("median", "main", 50), latency("slowest", "minor", 100)]))
    }
}

fn promises(report: &Report) -> Markup {
    html! {
        h2 { "Guarantees that were checked" }
        table {
            thead { tr { th {} th { "Result" } th.number { "Checked" } th { "Guarantee" } } }
            @for promise in Promise::ALL { tr {
                @let finding = report.findings.0.get(&promise).cloned().unwrap_or_default();
                th { (promise.wording().name) }
                td class=(finding.result()) { (finding.result()) }
                td.number { (finding.extent(promise)) }
                td { (promise.wording().meaning) }
            } }
        }
        p.note { "Untested means that this run did not exercise the guarantee. On real sites, a drill \
                  neither cuts the power nor reads the disks." }
    }
}

fn setting(report: &Report, folder: &Path) -> Markup {
    let requests: Vec<String> =
        report.requests.iter().map(|(verb, count)| format!("{count} × {}", verb.name())).collect();
    let row = |name: &str, cell: Markup| html! { tr { th { (name) } td { (cell) } } };
    html! {
        h2 { "This run" }
        table {
            @for site in &report.sites {
                @let versions = site.versions.iter().cloned().collect::<Vec<_>>().join(" and ");
                (row(&format!("Site {}", site.name), html! { (site.nodes) " nodes, " (site.drives) " disks, erasure code " (site.profile) ", Mucura " (versions) }))
            }
            @if let Some(line) = report.line {
                (row("WAN link", html! {
                    (report.plan.drill.line.quality().delay.as_millis() * 2) " ms round trip. Packets: " (line.carried) " carried, "
                    (line.lost + line.queue_full) " lost, " (line.reordered) " reordered, " (line.duplicated) " duplicated, "
                    (line.faults_of_the_relay) " late or lost because the drill's machine was busy"
                }))
            }
            (row("Clients", html! { "One at each node, using the drill's own buckets. " (report.requests.values().sum::<usize>()) " requests: " (requests.join(", ")) }))
            (row("Seed", html! { (report.plan.seed) }))
            @if let Some(commit) = &report.commit { (row("Commit", html! { (commit) })) }
            (row("Files", prose("In this page's directory: `report.json` for programs, `history.jsonl` with \
                                 every request, `plan.json` with the faults, and the `logs` of the nodes")))
            (row("To repeat", prose(&format!("`mucura-chaos replay {}` repeats the faults on a testbed", folder.display()))))
        }
    }
}
