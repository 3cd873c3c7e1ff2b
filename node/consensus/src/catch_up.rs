//! Keeps the log for nodes that receive a snapshot. Loading a large one takes so long that the entries after it would be
//! purged meanwhile, and the node would need the next snapshot, again and again.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_types::NodeId;
use tokio::time::Instant;

/// The nodes to which this leader has begun to send a snapshot, until they have caught up.
#[derive(Default)]
pub(crate) struct CatchUp(Mutex<BTreeMap<NodeId, Progress>>);

struct Progress {
    /// The node needs the entries after this one.
    index: u64,
    /// The log is no longer kept if the node has made no progress by then.
    deadline: Instant,
}

impl CatchUp {
    /// Notes that a node is getting the snapshot at `index`, and may need `time` for its next step.
    pub(crate) fn sending(&self, node: NodeId, index: u64, time: Duration) {
        self.nodes().insert(node, Progress { index, deadline: Instant::now() + time });
    }

    /// Returns the index up to which the log may be purged, if any node is catching up. `replicated` tells the last entry
    /// that a node has, and `newest` is the index of the newest snapshot.
    pub(crate) fn purge_limit(
        &self,
        replicated: impl Fn(NodeId) -> Option<u64>,
        newest: u64,
        patience: Duration,
    ) -> Option<u64> {
        let mut nodes = self.nodes();
        nodes.retain(|node, progress| {
            let replicated = replicated(*node);
            if let Some(index) = replicated.filter(|index| *index > progress.index) {
                *progress = Progress { index, deadline: Instant::now() + patience };
            }
            replicated < Some(newest) && Instant::now() < progress.deadline
        });
        nodes.values().map(|progress| progress.index).min()
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, Progress>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
