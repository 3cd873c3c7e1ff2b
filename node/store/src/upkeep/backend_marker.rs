//! The background job of the leader that advances the markers of the back ends, and notices that another copy of the site has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_metadata::placement::{BlobSum, MarkerStep, backends, blob_sum};
use mucura_metadata::{AdvanceMarker, ExecuteError, NoteOvertaken, View, format_version, hold};
use mucura_types::BackendId;
use tokio::time::Instant;

use crate::backends::Backends;
use crate::backends::breaker::BackendState;
use crate::backends::marker::Ownership;
use crate::error::StoreError;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// A marker advances this soon after blobs were written or deleted.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// It also advances without that, or a copy of an idle site could delete what the site needs.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct AdvanceMarkers {
    backends: Arc<Backends>,
    /// The back ends whose marker has not advanced since the last round began.
    due: BTreeSet<BackendId>,
    /// When that round began, and the blobs that the back ends had then.
    round: Option<(Instant, BTreeMap<BackendId, BlobSum>)>,
}

impl AdvanceMarkers {
    pub(crate) fn new(backends: Arc<Backends>) -> Self {
        Self { backends, due: BTreeSet::new(), round: None }
    }
}

/// Returns whether the marker has advanced.
async fn advance(backends: &Backends, id: BackendId, is_due: bool) -> Result<bool, StoreError> {
    let (backend, metadata) = (backends.get(id)?, &backends.metadata);
    let is_suspect = backend.state() == BackendState::Unclaimed;
    if !(is_due || is_suspect)
        || backend.check_reachable().is_err()
        || backend.own_marker().await?.is_overtaken
    {
        return Ok(false);
    }
    let deadline = || Instant::now() + PROPOSE_TIMEOUT;
    match backend.ownership().await {
        Ownership::Own { seen, mut current } => {
            // A step that has not arrived is written again, so that the site never counts past the marker.
            if seen == current {
                let token = backends.keys.entropy.number().map_err(StoreError::internal)?;
                metadata
                    .gateway
                    .once(AdvanceMarker { backend: id, from: current, token }, deadline())
                    .await?;
                current = MarkerStep { counter: current.counter.saturating_add(1), token };
                return backend.write_step(current).await.map(|()| true);
            }
            backend.write_step(current).await.map(|()| false)
        }
        Ownership::Overtaken { own } => {
            metadata.gateway.repeatable(NoteOvertaken { backend: id, own }, deadline()).await?;
            if backend.own_marker().await?.is_overtaken {
                let backend = &backend.record.name;
                tracing::warn!(
                    backend,
                    "another copy of this site uses a back end, so this one only reads from it"
                );
            }
            Ok(false)
        }
        Ownership::Unknown(error) => Err(error),
        // The probe reports these.
        Ownership::Unclaimed | Ownership::Missing | Ownership::Down(_) => Ok(false),
    }
}

/// The blobs on each back end whose marker has a counter.
fn blob_sums(view: &dyn View) -> Result<BTreeMap<BackendId, BlobSum>, ExecuteError> {
    if format_version(view)? < hold::FORMAT_VERSION {
        return Ok(BTreeMap::new());
    }
    backends(view)?.into_keys().map(|id| Ok((id, blob_sum(view, id)?))).collect()
}

impl Work for AdvanceMarkers {
    const KIND: WorkKind = WorkKind {
        name: "backend-marker",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never {
            because: "a stale copy of the site could delete blobs that the site needs",
        },
        rest_max: POLL_INTERVAL,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let blobs = self.backends.metadata.read(blob_sums).await?;
        // All markers advance together, so that a stale copy cannot take over a back end that happens to be idle.
        if self.round.as_ref().is_none_or(|(at, before)| *before != blobs || at.elapsed() >= IDLE_INTERVAL) {
            self.due = blobs.keys().copied().collect();
            self.round = Some((Instant::now(), blobs.clone()));
        }
        let results =
            join_all(blobs.keys().map(|id| advance(&self.backends, *id, self.due.contains(id)))).await;
        for (id, _) in blobs.keys().zip(&results).filter(|(_, result)| matches!(result, Ok(true))) {
            self.due.remove(id);
        }
        results.into_iter().try_for_each(|result| result.map(drop))?;
        Ok(Next::after(POLL_INTERVAL))
    }
}
