//! The medians of two stores over several rounds, and their ratios, as a table or as JSON.

use std::time::Duration;

use serde_json::{Map, Value, json};

use crate::commands::bench::latency::Latencies;
use crate::commands::bench::report::Report;
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted, duration, to_f64};

/// The reports of all rounds.
pub(super) struct Comparison {
    pub(super) site: Vec<Report>,
    pub(super) other: Vec<Report>,
}

/// One figure by which the stores are compared.
struct Measure {
    field: &'static str,
    title: &'static str,
    is_lower_better: bool,
    /// `None` if the figure was not measured, or does not apply to the workload.
    of: fn(&Report) -> Option<f64>,
    text: fn(f64) -> String,
}

const MEASURES: [Measure; 6] = [
    Measure {
        field: "cpu_us_per_request",
        title: "CPU time per request",
        is_lower_better: true,
        of: |report| ratio(report.cpu?.as_secs_f64() * 1e6, to_f64(report.requests())),
        text: micros,
    },
    Measure {
        field: "cpu_s_per_gb",
        title: "CPU time per GB",
        is_lower_better: true,
        of: |report| ratio(report.cpu?.as_secs_f64() * 1e9, to_f64(report.bytes())),
        text: |seconds| format!("{seconds:.2} s"),
    },
    Measure {
        field: "requests_per_s",
        title: "Requests per second",
        is_lower_better: false,
        of: |report| ratio(to_f64(report.requests()), report.took.as_secs_f64()),
        text: |rate| format!("{rate:.1}"),
    },
    Measure {
        field: "bytes_per_s",
        title: "Throughput",
        is_lower_better: false,
        of: |report| ratio(to_f64(report.bytes()), report.took.as_secs_f64()).filter(|rate| *rate > 0.0),
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // For display.
        text: |rate| format!("{}/s", bytes(rate as u64)),
    },
    Measure {
        field: "latency_p50_us",
        title: "Latency, median",
        is_lower_better: true,
        of: |report| latency_us(report, 500),
        text: micros,
    },
    Measure {
        field: "latency_p99_us",
        title: "Latency, 99th percentile",
        is_lower_better: true,
        of: |report| latency_us(report, 990),
        text: micros,
    },
];

impl Comparison {
    pub(super) fn to_json(&self) -> Value {
        let medians = MEASURES.iter().map(|measure| {
            let (site, other, ratio) = self.medians(measure);
            (measure.field.to_owned(), json!({"site": site, "other": other, "ratio": ratio}))
        });
        let rounds = self.site.iter().zip(&self.other);
        let rounds = rounds.map(|(site, other)| json!({"site": site.to_json(), "other": other.to_json()}));
        json!({"medians": medians.collect::<Map<_, _>>(), "rounds": rounds.collect::<Vec<_>>()})
    }

    pub(super) fn to_table(&self) -> String {
        let mut table = Table::new(&["FIGURE", "THIS SITE", "OTHER STORE", "RATIO", "BETTER"]);
        for measure in &MEASURES {
            let (site, other, ratio) = self.medians(measure);
            if site.is_none() && other.is_none() {
                continue;
            }
            let better = ratio.map(|ratio| match (ratio < 1.0) == measure.is_lower_better {
                _ if (ratio - 1.0).abs() < 0.005 => "neither",
                true => "this site",
                false => "other store",
            });
            table.row([
                measure.title.to_owned(),
                or_dash(site.map(measure.text)),
                or_dash(other.map(measure.text)),
                or_dash(ratio.map(|ratio| format!("{ratio:.2}"))),
                or_dash(better),
            ]);
        }
        let (size, concurrency) = self.site.first().map_or((0, 0), |first| (first.size, first.concurrency));
        format!(
            "{} objects, {}, medians of {}\n{table}The ratio is this site's figure divided by the other store's.\n",
            bytes(size),
            counted(concurrency, "concurrent request"),
            counted(self.site.len(), "round"),
        )
    }

    /// The median of the site, that of the other store, and the first divided by the second.
    fn medians(&self, measure: &Measure) -> (Option<f64>, Option<f64>, Option<f64>) {
        let of = |reports: &[Report]| median(reports.iter().filter_map(measure.of).collect());
        let (site, other) = (of(&self.site), of(&self.other));
        (site, other, site.zip(other).and_then(|(site, other)| ratio(site, other)))
    }
}

fn ratio(dividend: f64, divisor: f64) -> Option<f64> {
    (divisor > 0.0).then(|| dividend / divisor)
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let last = values.len().checked_sub(1)?;
    Some(f64::midpoint(values[last / 2], values[last.div_ceil(2)]))
}

/// A quantile of the latencies of all kinds of request together.
fn latency_us(report: &Report, per_mille: u64) -> Option<f64> {
    let mut all = Latencies::new();
    report.figures.by_operation.values().for_each(|figure| all.merge(&figure.latencies));
    (all.count() > 0).then(|| all.quantile(per_mille).as_secs_f64() * 1e6)
}

fn micros(value: f64) -> String {
    duration(Duration::try_from_secs_f64(value / 1e6).unwrap_or(Duration::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::bench::meter::{Meter, Operation};

    /// Ten downloads of 100 MB in one second.
    fn round(cpu_ms: Option<u64>) -> Report {
        let meter = Meter::default();
        (0..10).for_each(|_| meter.done(Operation::Get, Duration::from_millis(100), 100_000_000));
        let (took, cpu) = (Duration::from_secs(1), cpu_ms.map(Duration::from_millis));
        Report { figures: meter.figures(), took, cpu, size: 100_000_000, concurrency: 1, kept_prefix: None }
    }

    #[test]
    fn one_slow_round_does_not_change_the_ratio() {
        let rounds = |cpu_ms: [u64; 3]| cpu_ms.map(|ms| round(Some(ms))).into();
        let comparison = Comparison { site: rounds([1000, 9000, 900]), other: rounds([2000, 2100, 100]) };
        let medians = &comparison.to_json()["medians"];
        assert_eq!(medians["cpu_s_per_gb"], json!({"site": 1.0, "other": 2.0, "ratio": 0.5}));
        let table = comparison.to_table();
        let line = |title| table.lines().find(|line| line.starts_with(title)).unwrap();
        assert!(line("CPU time per GB").ends_with("0.50  this site"), "{table}");
        assert!(line("Throughput").ends_with("1.00  neither"), "{table}");
        assert_eq!(median(vec![4.0, 1.0, 2.0, 9.0]), Some(3.0));
    }

    #[test]
    fn a_figure_that_one_store_lacks_has_no_ratio() {
        let comparison = Comparison { site: vec![round(Some(1000))], other: vec![round(None)] };
        let medians = &comparison.to_json()["medians"];
        assert_eq!(medians["cpu_s_per_gb"], json!({"site": 1.0, "other": null, "ratio": null}));
    }
}
