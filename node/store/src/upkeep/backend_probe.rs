//! The background job of every node that probes the back ends, and reports the blobs that readers found damaged.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_metadata::{BlobState, NoteBlob};
use mucura_types::BackendId;
use tokio::time::Instant;

use crate::backends::Backends;
use crate::backends::breaker::BackendState;
use crate::error::StoreError;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const PROBE_INTERVAL: Duration = Duration::from_secs(3);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(crate) struct ProbeBackends(pub(crate) Arc<Backends>);

impl ProbeBackends {
    async fn probe(&self, id: BackendId) -> Result<(), StoreError> {
        let backend = self.0.get(id)?;
        if backend.record.is_given_up {
            return Ok(());
        }
        let states = [backend.state(), backend.probe().await];
        // During an outage every read fails, and in a directory that is not mounted every blob is missing.
        let is_mounted = !states.iter().any(BackendState::is_unreadable);
        for blob in backend.take_suspects().into_iter().filter(|_| is_mounted) {
            let note = NoteBlob { backend: id, blob, state: BlobState::Damaged };
            self.0.metadata.gateway.repeatable(note, Instant::now() + PROPOSE_TIMEOUT).await?;
        }
        Ok(())
    }
}

impl Work for ProbeBackends {
    const KIND: WorkKind = WorkKind {
        name: "backend-probe",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "a back end that was down would never be used again" },
        rest_max: PROBE_INTERVAL,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let topology = self.0.metadata.topology.last();
        join_all(topology.backends.keys().map(|id| self.probe(*id)))
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
        Ok(Next::after(PROBE_INTERVAL))
    }
}
