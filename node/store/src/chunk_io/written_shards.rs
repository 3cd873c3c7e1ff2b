//! Tracks the shards of a write, and queues them for removal if the write is not committed.

use std::sync::Arc;

use mucura_types::ChunkId;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use crate::shards::ShardRef;
use crate::site::topology::Target;
use crate::work::Bell;

/// How many given-up writes may wait to be cleaned up. The shards of any further ones stay until the session
/// of this gateway ends, when repair removes them.
pub(crate) const WAITING_MAX: usize = 1024;

/// Takes the shards of given-up writes, to remove them in the background.
#[derive(Clone)]
pub(crate) struct Cleanup {
    given_up: mpsc::Sender<Shards>,
    /// Wakes the background work.
    bell: Bell,
}

pub(crate) type Shards = Vec<(Target, ShardRef)>;

/// The shards that a write has stored or begun to store. When this is dropped they are removed, unless
/// [`WrittenShards::hold`] was called because the commit may have been sent.
pub(crate) struct WrittenShards {
    cleanup: Option<Cleanup>,
    shards: Shards,
    held: bool,
}

impl WrittenShards {
    /// For a small body, which is stored in the metadata and has no shards.
    pub(crate) fn none() -> Self {
        Self { cleanup: None, shards: Vec::new(), held: false }
    }

    pub(crate) fn new(cleanup: Cleanup) -> Self {
        Self { cleanup: Some(cleanup), shards: Vec::new(), held: false }
    }

    /// Notes that a shard is being sent to a drive. This comes before the first byte, as a write that fails
    /// may still have left the shard there.
    pub(crate) fn began(&mut self, target: Target, chunk: ChunkId, position: u8) {
        self.shards.push((target, ShardRef { chunk, position }));
    }

    /// All shards that the write sent, with their drives.
    pub(crate) fn all(&self) -> impl Iterator<Item = (Target, ShardRef)> + '_ {
        self.shards.iter().copied()
    }

    /// Keeps the shards from now on: the commit is about to be sent, and may be carried out even if the
    /// request that waits for it is cancelled.
    pub(crate) fn hold(&mut self) {
        self.held = true;
    }

    /// Removes the shards after all: the metadata has certainly refused the commit.
    pub(crate) fn give_up(mut self) {
        self.held = false;
    }
}

impl Drop for WrittenShards {
    fn drop(&mut self) {
        let shards = std::mem::take(&mut self.shards);
        if let Some(cleanup) = &self.cleanup
            && !self.held
            && !shards.is_empty()
        {
            // While the node ends, nobody takes them any more: they go with the session, as all that was
            // under way.
            if matches!(cleanup.given_up.try_send(shards), Err(TrySendError::Full(_))) {
                tracing::warn!(
                    "too many aborted writes to clean up at once; the others are removed when the session ends"
                );
            }
            cleanup.bell.ring();
        }
    }
}

/// The receiving end of [`Cleanup`]. It is shared, as the background work may be started anew.
pub(crate) type GivenUp = Arc<tokio::sync::Mutex<mpsc::Receiver<Shards>>>;

pub(crate) fn cleanup(bell: Bell) -> (Cleanup, GivenUp) {
    let (sender, given_up) = mpsc::channel(WAITING_MAX);
    (Cleanup { given_up: sender, bell }, Arc::new(given_up.into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_types::{DriveId, NodeId, StoreId};

    fn written(cleanup: &Cleanup) -> WrittenShards {
        let mut shards = WrittenShards::new(cleanup.clone());
        let target = Target { drive: DriveId(1), node: NodeId(1), store: StoreId([1; 16]) };
        shards.began(target, ChunkId::default(), 0);
        shards
    }

    #[tokio::test]
    async fn shards_go_when_a_write_is_dropped_but_never_once_its_commit_may_be_under_way() {
        let (cleanup, given_up) = cleanup(Bell::default());
        let mut given_up = given_up.lock().await;
        drop(written(&cleanup));
        assert_eq!(given_up.try_recv().map(|shards| shards.len()), Ok(1));
        let mut held = written(&cleanup);
        held.hold();
        drop(held);
        assert!(given_up.try_recv().is_err());
        let mut refused = written(&cleanup);
        refused.hold();
        refused.give_up();
        assert_eq!(given_up.try_recv().map(|shards| shards.len()), Ok(1));
    }
}
