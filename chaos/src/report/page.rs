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
    ("Site, node", "A site is the machines of one centre. Each runs one node, and clients can use any node."),
    ("Acknowledged", "The site has answered a write with success, and from then on must not lose it."),
    (
        "Leader, term",
        "The nodes of a site elect a leader, which puts all writes in order. The term rises with each election.",
    ),
    (
        "Chunk, shard",
        "An object is cut into chunks of up to 64 MiB. With the erasure code 4+2, each is stored as six shards on six disks, and any four give it back.",
    ),
    (
        "Stripe at risk",
        "A chunk that lacks a shard, or whose shards are not spread as they should be. It can be read, and the site repairs it.",
    ),
    ("Testbed", "Sites of real nodes that the drill builds on one machine, and removes afterwards."),
    (
        "Seed",
        "The number from which the drill draws its choices. The same seed gives the same faults, though not the same timing.",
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
                p { b { "What should happen. " } (prose(&drill.about)) }
                p class={ "verdict " (verdict.name()) } { b { (verdict.name()) } span { (prose(verdict.advice())) } }
                (problems(report))
                (figures(report))
                (faults(report))
                (charts(report, history))
                (promises(report))
                @if !drill.in_earnest.is_empty() {
                    h2 { "When it really happens" }
                    p { (prose(&drill.in_earnest)) " The runbook is " code { (drill.runbook) } "." }
                }
                (setting(report, folder))
                h2 { "Words" }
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
                "The promise: " (promise.wording().meaning)
                @if finding.violated > finding.violations.len() { " These are the first of " (finding.violated) " violations." }
                @if finding.violations.iter().any(|violation| !violation.timeline.is_empty()) {
                    " Each table has the fewest requests to one bucket/key that show it. Eight hex digits stand for the contents of an object."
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
            thead { tr { th.number { "Sent" } th.number { "Answered" } th { "Node" } th { "Request" } th { "Answer" } th.number { "Id in the history" } } }
            @for moment in &violation.timeline { tr {
                @for at_s in [moment.began_s, moment.ended_s] { td.number { (format!("{at_s:.3} s")) } }
                td { (moment.node) } td { (moment.request) } td { (moment.answer) } td.number { (moment.id) }
            } }
        } }
    }
}

fn figures(report: &Report) -> Markup {
    html! {
        h2 { "What clients noticed" }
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

fn faults(report: &Report) -> Markup {
    html! {
        h2 { "What was broken" }
        table {
            thead { tr { th {} th { "Fault" } th { "Where" } th { "How the drill saw it in force" } th.number { "Began" } th.number { "Lasted" } th.number { "Recovery" } } }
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
                    None => td.number.unclear { "not seen" },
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
            h2 { "Over time at " (site.name) }
            @if number == 0 { p.note {
                "Bands show when " span.fault { "a fault was in force" } " and when " span.recovery { "the sites recovered" } ". "
                "A failure is expected at a node that the fault hits, and where a request needs the other site."
            } }
            (traffic(&axis, &load.iter().copied().filter(|request| request.site == number).collect::<Vec<_>>()))
            (axis.leaders(&samples))
            (axis.lines("Stripes at risk", Scale::Linear, &series(|sample| sample.stripes_at_risk)))
            @if report.sites.len() > 1 {
                (axis.lines("Replication lag: for how many seconds the other site has lacked a change", Scale::Linear, &series(|sample| sample.lag_s)))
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
        rate("failed, and should be served", "bad", |request| request.has_failed() && request.is_promised()),
    ];
    html! {
        (axis.lines("Requests per second", Scale::Linear, &rates))
        (axis.lines("Latency of served requests in ms", Scale::Logarithmic, &[latency("median", "main", 50), latency("slowest", "minor", 100)]))
    }
}

fn promises(report: &Report) -> Markup {
    html! {
        h2 { "What was checked" }
        table {
            thead { tr { th {} th { "Result" } th.number { "Checked" } th { "The promise" } } }
            @for promise in Promise::ALL { tr {
                @let finding = report.findings.0.get(&promise).cloned().unwrap_or_default();
                th { (promise.wording().name) }
                td class=(finding.result()) { (finding.result()) }
                td.number { (finding.extent(promise)) }
                td { (promise.wording().meaning) }
            } }
        }
        p.note { "Untested: this run gave no occasion. On real sites, a drill neither cuts the power nor reads the disks." }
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
                (row("Line", html! {
                    (report.plan.drill.line.quality().delay.as_millis() * 2) " ms round trip. Packets: " (line.carried) " carried, "
                    (line.lost + line.queue_full) " lost, " (line.reordered) " reordered, " (line.duplicated) " duplicated, "
                    (line.faults_of_the_relay) " late or lost because the drill's machine was busy"
                }))
            }
            (row("Clients", html! { "One at each node, in buckets of the drill's own. " (report.requests.values().sum::<usize>()) " requests: " (requests.join(", ")) }))
            (row("Seed", html! { (report.plan.seed) }))
            @if let Some(commit) = &report.commit { (row("Commit", html! { (commit) })) }
            (row("Files", prose("Beside this page: `report.json` for programs, `history.jsonl` with every request, `plan.json` with the faults, and the `logs` of the nodes")))
            (row("Again", prose(&format!("`mucura-chaos replay {}` repeats the faults on a testbed", folder.display()))))
        }
    }
}
