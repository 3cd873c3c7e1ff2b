//! Finds out whether this site still has the data of a version, without reading all of it.
//!
//! The trash can list versions whose data is gone: drives were lost, or the metadata is from an old backup.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, ready};
use futures_util::stream::{self, StreamExt as _};
use mucura_metadata::placement::BodyCopy;
use mucura_metadata::{Body, ExecuteError, VersionRecord, View};
use mucura_types::{PlantedBug, Timestamp, is_planted};
use tokio::time::{Instant, timeout_at};

use super::read::{BlobPlace, Extent, stored_extents};
use crate::backends::blob_name::BlobName;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::shards::{ShardFault, ShardRef};
use crate::site::misplaced::Rules;

/// These limits keep the check of a thousand large files within one request. Deleted data lacks its first chunk too.
const EXAMINED_PARTS_MAX: usize = 64;
const PROBED_CHUNKS_MAX: usize = 4;
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// In order from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Presence {
    Present,
    /// It cannot be read now, but may return with a drive or a back end.
    OutOfReach,
    /// Only the search after a rebuild can still find it.
    Lost,
}

/// Which chunks are looked for on their drives. A back end is always asked, because it can lose data unnoticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Probe {
    /// Those with too few shards on drives that are known to be complete.
    DoubtfulChunks,
    /// These, or else the first chunk.
    AtLeastOneChunk,
}

impl Objects {
    /// Data whose probe has no answer by the deadline counts as out of reach.
    pub(crate) async fn presence(
        &self,
        version: VersionRecord,
        probe: Probe,
        deadline: Instant,
    ) -> Result<Presence, StoreError> {
        if version.summary.delete_marker || matches!(version.body, Body::Inline(_)) {
            return Ok(Presence::Present);
        }
        let cache = self.metadata.topology.clone();
        let read = move |view: &dyn View| {
            let topology = cache.of(view)?;
            let rules = Rules { view, topology: &topology, now: Timestamp(0) };
            recorded_extents(rules, &version, EXAMINED_PARTS_MAX)
        };
        Ok(match self.metadata.scan(read).await? {
            Some(extents) => {
                self.probe_extents(extents, probe, deadline.min(Instant::now() + PROBE_TIMEOUT)).await
            }
            None => Presence::Lost,
        })
    }

    /// Whether a write quorum of drives has every chunk of a version, and the back ends have its blobs.
    pub(crate) async fn has_write_quorum(
        &self,
        version: VersionRecord,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        if is_planted(PlantedBug::ConfirmedByRecord) {
            return Ok(true);
        }
        let cache = self.metadata.topology.clone();
        let read = move |view: &dyn View| {
            let topology = cache.of(view)?;
            recorded_extents(Rules { view, topology: &topology, now: Timestamp(0) }, &version, usize::MAX)
        };
        let Some(extents) = self.metadata.scan(read).await? else { return Ok(false) };
        let probe = |extent| async move {
            match extent {
                Extent::Chunk { place, .. } => {
                    self.probe_chunk(&place, place.layout.profile().write_quorum(), deadline).await
                }
                Extent::Blob { place, .. } => self.probe_blob(place, deadline).await,
                Extent::Inline { .. } => Presence::Present,
                Extent::Remote { .. } => Presence::Lost,
            }
        };
        let results = stream::iter(extents).map(probe).buffer_unordered(PROBED_CHUNKS_MAX);
        Ok(results.all(|presence| ready(presence == Presence::Present)).await)
    }

    async fn probe_extents(&self, extents: Vec<Extent>, probe: Probe, deadline: Instant) -> Presence {
        let (mut chunks, mut first_blob) = (Vec::<(usize, Arc<ChunkPlace>)>::new(), None);
        for extent in extents {
            match extent {
                Extent::Chunk { place, .. } => {
                    let on_whole_drives =
                        place.targets.iter().flatten().filter(|it| self.chunks.health.is_whole(**it)).count();
                    let is_doubtful = on_whole_drives < place.layout.profile().data();
                    if is_doubtful || (probe == Probe::AtLeastOneChunk && chunks.is_empty()) {
                        chunks.push((on_whole_drives, place));
                    }
                }
                Extent::Blob { place, .. } => first_blob = first_blob.or(Some(place)),
                Extent::Inline { .. } | Extent::Remote { .. } => {}
            }
        }
        chunks.sort_by_key(|(on_whole_drives, _)| *on_whole_drives);
        let probes = chunks
            .iter()
            .take(PROBED_CHUNKS_MAX)
            .map(|(_, place)| self.probe_chunk(place, place.layout.profile().data(), deadline));
        let mut results = join_all(probes).await;
        if let Some(place) = first_blob {
            results.push(self.probe_blob(place, deadline).await);
        }
        results.into_iter().max().unwrap_or(Presence::Present)
    }

    async fn probe_chunk(&self, place: &ChunkPlace, needed: usize, deadline: Instant) -> Presence {
        let probes = (0u8..).zip(place.targets.clone()).map(|(position, target)| async move {
            let Some(target) = target else { return Presence::Lost };
            if !self.chunks.health.readable(target) && self.chunks.health.health(target).is_some() {
                return Presence::OutOfReach;
            }
            let header =
                self.chunks.shards.header(target, ShardRef { chunk: place.chunk, position }, deadline);
            match timeout_at(deadline, header).await {
                Ok(Ok(_)) => Presence::Present,
                Ok(Err(ShardFault::NotFound)) => Presence::Lost,
                Ok(Err(_)) | Err(_) => Presence::OutOfReach,
            }
        });
        of_chunk(join_all(probes).await, needed)
    }

    async fn probe_blob(&self, BlobPlace { backend, id, record }: BlobPlace, deadline: Instant) -> Presence {
        let Some(handle) = self.backends.get(backend).ok().filter(|it| !it.state().is_unreadable()) else {
            return Presence::OutOfReach;
        };
        match timeout_at(deadline, handle.read_header(BlobName::of(id, &record))).await {
            Ok(Ok(Some(_))) => Presence::Present,
            Ok(Ok(None)) => Presence::Lost,
            Ok(Err(_)) | Err(_) => Presence::OutOfReach,
        }
    }
}

/// Returns `None` if the metadata knows that the data is lost.
fn recorded_extents(
    rules: Rules<'_>,
    version: &VersionRecord,
    parts_max: usize,
) -> Result<Option<Vec<Extent>>, ExecuteError> {
    let found = stored_extents(rules.view, rules.topology, version, parts_max)?;
    let Some((extents, _)) =
        found.filter(|(_, size)| parts_max < usize::MAX || *size == version.summary.size)
    else {
        return Ok(None);
    };
    let copies =
        BTreeSet::from_iter(extents.iter().filter_map(Extent::copy).map(|it| (it.write, it.backend)));
    for (write, backend) in copies {
        if rules.is_lost_by_backend(BodyCopy { write, backend })? {
            return Ok(None);
        }
    }
    Ok(Some(extents))
}

/// A chunk is as good as the worst of the `needed` best shards.
fn of_chunk(mut shards: Vec<Presence>, needed: usize) -> Presence {
    shards.sort_unstable();
    shards.get(needed.saturating_sub(1)).copied().unwrap_or(Presence::Lost)
}

#[cfg(test)]
mod tests {
    use super::Presence::{Lost, OutOfReach, Present};
    use super::of_chunk;

    #[test]
    fn a_chunk_is_lost_only_if_the_silent_drives_cannot_complete_it() {
        assert_eq!(of_chunk(vec![Lost, Present, Present], 2), Present);
        assert_eq!(of_chunk(vec![OutOfReach, Lost, Present], 2), OutOfReach);
        assert_eq!(of_chunk(vec![Lost, OutOfReach, Lost], 2), Lost);
    }
}
