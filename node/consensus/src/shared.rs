//! What all handles and tasks of the metadata log on one node share.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::error::{ConsensusError, FatalError};
use crate::incoming::Incoming;
use crate::read_index::ReadIndexRequest;
use crate::running::{Parts, Running};

/// Whether the log is running on this node. A rebuild or a failure has its
/// reason.
#[derive(Clone)]
pub(crate) enum Phase {
    Running(Arc<Running>),
    Rebuilding(String),
    Stopped,
    Fatal(FatalError),
}

/// What all handles and tasks of the log share.
pub(crate) struct Shared {
    pub(crate) parts: Parts,
    pub(crate) phase: watch::Sender<Phase>,
    pub(crate) incoming: Incoming,
}

impl Shared {
    pub(crate) fn running(&self) -> Option<Arc<Running>> {
        match &*self.phase.borrow() {
            Phase::Running(running) => Some(running.clone()),
            _ => None,
        }
    }

    pub(crate) fn require_running(&self) -> Result<Arc<Running>, ConsensusError> {
        match &*self.phase.borrow() {
            Phase::Running(running) => Ok(running.clone()),
            Phase::Rebuilding(why) => {
                Err(ConsensusError::NotReady(format!("its state store is being rebuilt: {why}")))
            }
            Phase::Stopped | Phase::Fatal(_) => Err(ConsensusError::Stopped),
        }
    }

    /// Asks the leader for the log index that a linearizable read must wait for.
    pub(crate) async fn read_index(&self, deadline: Instant) -> Result<u64, ConsensusError> {
        self.ask_leader(&ReadIndexRequest, deadline).await
    }

    /// Waits until the rows have reached `index`, which must be the index of a
    /// committed entry.
    pub(crate) async fn applied(
        &self,
        index: u64,
        deadline: Instant,
    ) -> Result<Arc<Running>, ConsensusError> {
        let mut phase = self.phase.subscribe();
        let wait = async {
            loop {
                let now = phase.borrow_and_update().clone();
                match now {
                    Phase::Stopped | Phase::Fatal(_) => return Err(ConsensusError::Stopped),
                    Phase::Rebuilding(_) => drop(phase.changed().await),
                    Phase::Running(running) => {
                        let mut applied = running.state.watch_applied();
                        tokio::select! {
                            Ok(_) = applied.wait_for(|at| *at >= Some(index)) => return Ok(running),
                            _ = phase.changed() => {}
                        }
                    }
                }
            }
        };
        timeout_at(deadline, wait).await.map_err(|_| ConsensusError::Timeout)?
    }
}
