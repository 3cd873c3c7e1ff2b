//! Counts how often runs met each fault, operation and rare code path: runs that never met one say nothing
//! about it.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use tracing::field::{Field, Visit};
use tracing_subscriber::layer::{Context, Layer};

use crate::rename_steps::Crash;
use crate::site::upgrade;
use crate::{faults, renames, sites, tenants};

/// What nodes log on code paths that are seldom taken, and the name of each path in the table. The message
/// without a name counts only if it tells of a torn log: see [`TORN`].
const PATHS: [(&str, &str); 28] = [
    ("certificate renewed", "certificate renewed"),
    ("sending a request to the leader again", "command sent again"),
    ("created a snapshot", "snapshot made"),
    ("installed a snapshot from the leader", "snapshot of the leader installed"),
    ("restored the state from a snapshot", "state restored from a snapshot"),
    ("read a shard; using parity instead", "read that parity stood in for"),
    ("look up a chunk again", "read that looked up its chunk again"),
    ("a drive did not accept a shard", "drive that did not take a shard"),
    ("shard written to another drive", "shard of a write rebuilt elsewhere"),
    ("some shards are not on their assigned drives", "write with shards elsewhere"),
    ("drives changed during a write; the write is still valid", "drives changed under a write"),
    ("shard moved to its assigned drive", "shard brought home"),
    ("shard rebuilt", "shard rebuilt"),
    ("a shard cannot be read; it will be rebuilt", "bad shard met by a read"),
    ("scrub found a corrupt shard; it will be rebuilt", "bad shard met by scrub"),
    ("corrupt shard moved to quarantine; it will be repaired", "shard put into quarantine"),
    ("leftover shard removed", "leftover shard removed"),
    ("garbage removed", "garbage collected"),
    ("clean up after an aborted write", "given-up write cleaned up"),
    ("started a new log segment", "log continued in a new segment"),
    ("drive out of service until it works again or is replaced", "drive out of service"),
    ("drive back in service", "drive back in service"),
    ("drive is full", "drive found full"),
    ("drive is full (no free inodes)", "drive found without inodes"),
    ("drive hangs; other drives are used in its place", "drive found hung"),
    ("host name does not resolve", "host name that did not resolve"),
    ("this node has caught up after its rollback, and votes again", "rolled-back node caught up"),
    ("opened the write-ahead log", ""),
];
/// What the field `recovered` contains if the torn end of a log was cut off, and the name of that path in the
/// table.
const TORN: (&str, &str) = ("cut: Some", "torn end of a log cut");

/// The same for linked sites.
const PATHS_BETWEEN_SITES: [(&str, &str); 5] = [
    ("linked with another site", "sites linked"),
    ("another site has ended a replication; the copy here is detached", "copy detached"),
    ("an operator removed a detached copy", "detached copy removed"),
    ("took over the buckets of another site", "home taken over"),
    ("a transfer to another site has failed", "bytes on their way when a line was cut"),
];

/// The same for moves.
const PATHS_OF_MOVES: [(&str, &str); 1] = [("orphaned blob deleted", "orphan swept")];

/// Operations and their outcomes that a run must have met.
const OPERATIONS: [&str; 23] = [
    "put",
    "put unknown",
    "put refused",
    "slow put",
    "slow put across a change of leader",
    "conditional put",
    "conditional put that found another value",
    "get",
    "get refused",
    "get of a range",
    "delete",
    "delete unknown",
    "copy",
    "list",
    "part",
    "part unknown",
    "complete",
    "complete that was repeated",
    "abort",
    "locked put",
    "deletion that a lock refused",
    "deletion of a version whose lock has ended",
    "change of leader",
];

/// Counts by name. Clones share their counts.
#[derive(Clone, Default)]
pub(crate) struct Coverage(Arc<Mutex<BTreeMap<String, u64>>>);

impl Coverage {
    pub(crate) fn has_met(&self, name: &str) -> bool {
        self.0.lock().unwrap().contains_key(name)
    }

    pub(crate) fn count(&self, what: &str) {
        self.add(what, 1);
    }

    pub(crate) fn add(&self, what: &str, times: u64) {
        *self.0.lock().unwrap().entry(what.to_owned()).or_default() += times;
    }

    /// All counts in one line, which [`Coverage::take_in`] reads.
    pub(crate) fn line(&self) -> String {
        let counts = self.0.lock().unwrap();
        let counts: Vec<String> = counts.iter().map(|(what, times)| format!("{what} {times}")).collect();
        format!("{MARK}{}", counts.join("; "))
    }

    /// Adds the counts that another process printed with [`Coverage::line`]. Gives false if `line` is
    /// something else.
    pub(crate) fn take_in(&self, line: &str) -> bool {
        let Some(counts) = line.strip_prefix(MARK) else { return false };
        for (what, times) in counts.split("; ").filter_map(|count| count.rsplit_once(' ')) {
            self.add(what, times.parse().unwrap_or(0));
        }
        true
    }

    /// What of `wanted` was never met.
    pub(crate) fn missed(&self, wanted: &[String]) -> Vec<String> {
        let counts = self.0.lock().unwrap();
        wanted.iter().filter(|what| !counts.contains_key(*what)).cloned().collect()
    }

    /// A table of how often each of `wanted` was met.
    pub(crate) fn table(&self, wanted: &[String]) -> String {
        let counts = self.0.lock().unwrap();
        let rows = wanted.iter().map(|what| {
            let times = counts.get(what).copied().unwrap_or(0);
            format!("  {times:>9}  {what}\n")
        });
        format!("      times  met\n{}", rows.collect::<String>())
    }
}

const MARK: &str = "coverage: ";

/// What many runs with one site must meet.
pub(crate) fn of_one_site() -> Vec<String> {
    let faults = faults::KINDS.into_iter().map(|kind| format!("fault: {kind}"));
    let paths = PATHS.into_iter().map(|(_, name)| name).filter(|name| !name.is_empty());
    let operations = OPERATIONS.into_iter().chain(tenants::OPERATIONS).chain(renames::OPERATIONS);
    let rest = operations.chain(paths).chain([TORN.1, upgrade::RAISED]).map(str::to_owned);
    faults.chain(rest).chain(Crash::all().iter().map(Crash::to_string)).collect()
}

/// What many runs with linked sites must meet.
pub(crate) fn of_linked_sites() -> Vec<String> {
    let faults = sites::KINDS.into_iter().map(|kind| format!("fault: {kind}"));
    let paths = PATHS_BETWEEN_SITES.into_iter().map(|(_, name)| name);
    faults
        .chain(sites::OPERATIONS.into_iter().chain(tenants::OPERATIONS).chain(paths).map(str::to_owned))
        .collect()
}

/// Listens to the log of the nodes, and counts the messages in [`PATHS`] and [`PATHS_BETWEEN_SITES`].
pub(crate) struct Paths(pub(crate) Coverage);

impl<S: tracing::Subscriber> Layer<S> for Paths {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let mut fields = LogFields::default();
        event.record(&mut fields);
        if let Some((_, name)) = PATHS
            .iter()
            .chain(&PATHS_BETWEEN_SITES)
            .chain(&PATHS_OF_MOVES)
            .find(|(text, _)| *text == fields.message)
        {
            match name.is_empty() {
                false => self.0.count(name),
                true if fields.recovered.contains(TORN.0) => self.0.count(TORN.1),
                true => {}
            }
        }
    }
}

#[derive(Default)]
struct LogFields {
    message: String,
    recovered: String,
}

impl Visit for LogFields {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        match field.name() {
            "message" => self.message = format!("{value:?}"),
            "recovered" => self.recovered = format!("{value:?}"),
            _ => {}
        }
    }
}
