//! Gives the digest of all rows at a recent log index, so that nodes can compare their rows without reading them.

use tokio::time::Instant;

use crate::consensus::{Consensus, LogIndex};

impl Consensus {
    /// Waits until this node has applied the index. `None` if it has not by the deadline, or has long passed it.
    pub async fn digest_at(&self, LogIndex(index): LogIndex, deadline: Instant) -> Option<[u8; 32]> {
        let state = self.shared.applied(index, deadline).await.ok()?.state.clone();
        self.shared.parts.runtime.blocking.run(move || state.digest_at(index)).await.ok()?
    }
}
