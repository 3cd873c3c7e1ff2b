//! Keeps room on the disks of the metadata. All nodes hold the same metadata, so their disks get full at about the same
//! time, and without space the metadata log of a node stops.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_runtime::Space;
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::error::StoreError;

/// How long the last report of a node is believed.
const STALE: Duration = Duration::from_secs(5);
const GIB: u64 = 1 << 30;

/// What the nodes last reported of the disks that hold their metadata.
pub(crate) struct MetadataRoom {
    node: NodeId,
    /// Bytes that are to stay free on this node's disk; `None`: by the size of the disk.
    reserve_bytes: Option<u64>,
    nodes: Mutex<BTreeMap<NodeId, Report>>,
    /// How many nodes the site has, also those that have not reported since this one started.
    known: AtomicUsize,
}

#[derive(Clone, Copy)]
struct Report {
    at: Instant,
    is_short: bool,
}

impl MetadataRoom {
    pub(crate) fn new(node: NodeId, reserve_bytes: Option<u64>) -> Self {
        Self { node, reserve_bytes, nodes: Mutex::default(), known: AtomicUsize::new(1) }
    }

    /// Notes how much room there is on this node's disk.
    pub(crate) fn measured(&self, space: Space) {
        let is_short = space.free < self.reserve(space);
        if is_short != self.is_short() {
            let (free_mib, reserve_mib) = (space.free >> 20, self.reserve(space) >> 20);
            match is_short {
                true => tracing::warn!(is_short, free_mib, reserve_mib, "the metadata disk is nearly full"),
                false => {
                    tracing::info!(is_short, free_mib, reserve_mib, "the metadata disk has free space again")
                }
            }
        }
        self.heard(self.node, is_short);
    }

    /// Notes whether the disk of a node is nearly full.
    pub(crate) fn heard(&self, node: NodeId, is_short: bool) {
        self.reports().insert(node, Report { at: Instant::now(), is_short });
    }

    /// Notes which other nodes the site has. What is known of any else is forgotten.
    pub(crate) fn others_are(&self, others: &BTreeSet<NodeId>) {
        self.reports().retain(|node, _| *node == self.node || others.contains(node));
        self.known.store(others.len() + 1, Ordering::Relaxed);
    }

    /// Whether the disk of this node is nearly full.
    pub(crate) fn is_short(&self) -> bool {
        self.reports().get(&self.node).is_some_and(|report| report.is_short)
    }

    /// Returns an error if no more data may come into the metadata: this node's disk is nearly full, or so many others
    /// are that the site would stop if they were full.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        let reports = self.reports();
        let is_any_short = reports.values().any(|report| report.is_short);
        let have_room = reports.values().filter(|report| !report.is_short && report.at.elapsed() < STALE);
        let would_stop = is_any_short && have_room.count() <= self.known.load(Ordering::Relaxed) / 2;
        match would_stop || reports.get(&self.node).is_some_and(|report| report.is_short) {
            true => Err(StoreError::MetadataFull),
            false => Ok(()),
        }
    }

    /// A hundredth of the disk, or a tenth of a small one up to 1 GiB: enough for what is under way, and for an
    /// operator to act.
    fn reserve(&self, space: Space) -> u64 {
        self.reserve_bytes.unwrap_or_else(|| (space.total / 100).max((space.total / 10).min(GIB)))
    }

    fn reports(&self) -> MutexGuard<'_, BTreeMap<NodeId, Report>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn writes_stop_here_if_this_disk_is_nearly_full_and_everywhere_if_a_majority_would_be() {
        let room = MetadataRoom::new(NodeId(1), None);
        let measure = |free| room.measured(Space { total: 20 * GIB, free, inodes: None });
        assert!(room.check().is_ok(), "nothing is known yet");
        measure(GIB);
        room.others_are(&[NodeId(2), NodeId(3)].into());
        (2..=3).for_each(|node| room.heard(NodeId(node), false));
        assert!(room.check().is_ok());
        measure(GIB - 1);
        assert!(room.check().is_err() && room.is_short());
        measure(GIB);
        room.heard(NodeId(2), true);
        assert!(room.check().is_ok(), "two of three have room");
        room.heard(NodeId(3), true);
        assert!(room.check().is_err() && !room.is_short());
        room.heard(NodeId(3), false);
        assert!(room.check().is_ok());
        tokio::time::advance(STALE).await;
        measure(GIB);
        assert!(room.check().is_err(), "node 3 is down, so that the site needs node 2");
        room.others_are(&BTreeSet::new());
        assert!(room.check().is_ok());
        room.others_are(&(2..=5).map(NodeId).collect());
        room.heard(NodeId(2), false);
        room.heard(NodeId(3), true);
        assert!(room.check().is_err(), "nodes 4 and 5 are down, so that the site needs node 3");
        room.heard(NodeId(3), false);
        assert!(room.check().is_ok());
    }
}
