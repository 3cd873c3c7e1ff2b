//! The background job of the leader that deletes the blobs of deleted and moved bodies.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use mucura_metadata::hold::hold;
use mucura_metadata::placement::{BlobGarbage, blob_garbage, blobs_of_write};
use mucura_metadata::{ForgetBlobs, GarbageClass, View};
use mucura_types::{BackendId, Timestamp};
use tokio::time::Instant;

use crate::backends::Backends;
use crate::backends::blob_name::BlobName;
use crate::backends::handle::BackendHandle;
use crate::error::StoreError;
use crate::site::chunk_records::due_before;
use crate::upkeep::collect::HELD_PERIOD_MAX;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Items of one back end in a step, and how many of them are deleted at once.
const PAGE: usize = 64;
const AT_ONCE: usize = 4;
const FUTURE_MS: u64 = 3_600_000;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(crate) struct CollectBlobs(pub(crate) Arc<Backends>);

impl CollectBlobs {
    /// Deletes a page of garbage, and returns whether there may be more.
    async fn collect(
        &self,
        id: BackendId,
        (until, now): (Timestamp, Timestamp),
        run: &WorkRun,
    ) -> Result<bool, StoreError> {
        let read = move |view: &dyn View| {
            let mut items = blob_garbage(view, id, Timestamp(0)..=until, PAGE)?;
            // Old copies that a wrong clock has dated in the future must not wait for that date.
            let future = Timestamp(now.0.saturating_add(FUTURE_MS))..=Timestamp(u64::MAX);
            items.extend(blob_garbage(view, id, future, PAGE - items.len())?);
            Ok(items)
        };
        let items = self.0.metadata.scan(read).await?;
        let (backend, has_more) = (self.0.get(id)?, items.len() == PAGE);
        if !items.is_empty() && !backend.record.is_given_up {
            backend.check_owner().await?;
        }
        let deletions = stream::iter(items).map(|item| self.delete(&backend, item)).buffer_unordered(AT_ONCE);
        // A blob that cannot be deleted must not keep those behind it.
        let (deleted, failed): (Vec<_>, Vec<_>) =
            deletions.collect::<Vec<_>>().await.into_iter().partition(Result::is_ok);
        deleted.iter().for_each(|_| run.count("remove_garbage"));
        let goes_on = has_more && !deleted.is_empty();
        match failed.into_iter().find_map(Result::err) {
            Some(error) if !goes_on => return Err(error),
            failure => failure.into_iter().for_each(|error| run.note_failure(error)),
        }
        Ok(goes_on)
    }

    /// The records go only after the back end has confirmed the deletion, unless it was given up.
    async fn delete(&self, backend: &BackendHandle, item: BlobGarbage) -> Result<(), StoreError> {
        let metadata = &self.0.metadata;
        if !backend.record.is_given_up {
            for (id, record) in
                metadata.read(move |view| blobs_of_write(view, item.backend, item.write)).await?
            {
                backend.delete(&BlobName::of(id, &record).at(backend)).await?;
            }
        }
        metadata.gateway.repeatable(ForgetBlobs { item }, Instant::now() + PROPOSE_TIMEOUT).await
    }
}

impl Work for CollectBlobs {
    const KIND: WorkKind = WorkKind {
        name: "backend-garbage",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(20),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (metadata, topology) = (&self.0.metadata, self.0.metadata.topology.last());
        if topology.backends.is_empty() {
            return Ok(Next::after(POLL_INTERVAL));
        }
        let (time, begun) = (metadata.site_time().await?, Instant::now());
        let until = due_before(GarbageClass::Moved, time.settled, &metadata.settings().await?).timestamp();
        let results =
            join_all(topology.backends.keys().map(|id| self.collect(*id, (until, time.now), run))).await;
        // A back end that fails must not slow down one that has more to delete.
        if results.iter().any(|result| matches!(result, Ok(true))) {
            return Ok(Next::now());
        }
        results.into_iter().try_for_each(|result| result.map(drop))?;
        run.completed(metadata.clock.now_ms());
        // Each pass reads all garbage that is held.
        let rest = metadata.read(hold).await?.map_or(Duration::ZERO, |_| begun.elapsed() * 10);
        Ok(Next::after(rest.clamp(POLL_INTERVAL, HELD_PERIOD_MAX)))
    }
}
