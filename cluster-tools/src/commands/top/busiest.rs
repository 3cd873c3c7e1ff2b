//! The tables of the busiest users and buckets, summed over all nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use mucura_admin_api::calls::activity::{Activity, Load};

use crate::table::Table;
use crate::units::{bytes, duration, to_f64};

/// How many lines are chosen for their requests, and how many more for their bytes.
const LINES: usize = 4;

/// The recent load of one user or bucket. The rates are per 1,000 seconds, so that low ones keep their digits.
#[derive(Default)]
struct Sum {
    requests: u64,
    failures: u64,
    received: u64,
    sent: u64,
    durations: BTreeMap<u64, u64>,
}

impl Sum {
    fn add(&mut self, load: &Load, window_ms: u64) {
        let rate = |count: u64| count.saturating_mul(1_000_000) / window_ms.max(1);
        self.requests += rate(load.requests);
        self.failures += rate(load.failures);
        self.received += rate(load.received_bytes);
        self.sent += rate(load.sent_bytes);
        load.durations
            .iter()
            .for_each(|class| *self.durations.entry(class.below_us).or_default() += class.requests);
    }

    fn percentile(&self, percent: u64) -> String {
        let (rank, mut counted) = ((self.durations.values().sum::<u64>() * percent).div_ceil(100), 0);
        let reached = self.durations.iter().find(|(_, count)| {
            counted += **count;
            counted >= rank
        });
        duration(Duration::from_micros(reached.map_or(0, |(micros, _)| *micros)))
    }
}

pub(super) fn tables(nodes: &[Activity]) -> String {
    table("USER", nodes, |node| &node.users) + &table("BUCKET", nodes, |node| &node.buckets)
}

fn table(heading: &'static str, nodes: &[Activity], loads: fn(&Activity) -> &[Load]) -> String {
    let mut sums: BTreeMap<&str, Sum> = BTreeMap::new();
    for node in nodes {
        loads(node).iter().for_each(|load| sums.entry(&load.name).or_default().add(load, node.window_ms));
    }
    if sums.is_empty() {
        return String::new();
    }
    let mut sums = Vec::from_iter(sums);
    sums.sort_by_key(|(_, sum)| std::cmp::Reverse(sum.requests));
    if let Some(others) = sums.get_mut(LINES..) {
        others.sort_by_key(|(_, sum)| std::cmp::Reverse(sum.received + sum.sent));
    }
    let mut table = Table::new(&[heading, "REQUESTS", "ERRORS", "IN", "OUT", "MEDIAN", "95 %", "99 %"]);
    for (name, sum) in sums.iter().take(2 * LINES) {
        let counts = [sum.requests, sum.failures].map(|rate| format!("{:.1}/s", to_f64(rate) / 1000.0));
        let sizes = [sum.received, sum.sent].map(|rate| format!("{}/s", bytes(rate / 1000)));
        table.row(
            [(*name).to_owned()]
                .into_iter()
                .chain(counts)
                .chain(sizes)
                .chain([50, 95, 99].map(|percent| sum.percentile(percent))),
        );
    }
    format!("\n{table}")
}
