//! Finds out whether this site still has the data of a version, without reading all of it.
//!
//! The trash can list versions whose data is gone: drives were lost, or the metadata is from an old backup.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_metadata::placement::BodyCopy;
use mucura_metadata::{Body, ExecuteError, VersionRecord, View, unended_rebuild};
use mucura_types::Timestamp;
use tokio::time::{Instant, timeout};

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

/// What the metadata says about the data of a version.
struct Recorded {
    /// `None` if it is known to be lost.
    extents: Option<Vec<Extent>>,
    /// Whether the metadata may be older than the back ends.
    is_rebuilt: bool,
}

impl Objects {
    /// A healthy site answers from its metadata alone.
    pub(crate) async fn presence(&self, version: VersionRecord) -> Result<Presence, StoreError> {
        if version.summary.delete_marker || matches!(version.body, Body::Inline(_)) {
            return Ok(Presence::Present);
        }
        let cache = self.metadata.topology.clone();
        let read = move |view: &dyn View| {
            let topology = cache.of(view)?;
            let rules = Rules { view, topology: &topology, now: Timestamp(0) };
            Recorded::read(rules, &version)
        };
        let Recorded { extents, is_rebuilt } = self.metadata.scan(read).await?;
        Ok(match extents {
            Some(extents) => self.probe_extents(extents, is_rebuilt).await,
            None => Presence::Lost,
        })
    }

    async fn probe_extents(&self, extents: Vec<Extent>, is_rebuilt: bool) -> Presence {
        let (mut chunks, mut first_blob) = (Vec::<(usize, Arc<ChunkPlace>)>::new(), None);
        for extent in extents {
            match extent {
                Extent::Chunk { place, .. } => {
                    let on_whole_drives =
                        place.targets.iter().flatten().filter(|it| self.chunks.health.is_whole(**it)).count();
                    if on_whole_drives < place.layout.profile().data() {
                        chunks.push((on_whole_drives, place));
                    }
                }
                Extent::Blob { place, .. } => first_blob = first_blob.or(Some(place)),
                Extent::Inline { .. } | Extent::Remote { .. } => {}
            }
        }
        chunks.sort_by_key(|(on_whole_drives, _)| *on_whole_drives);
        let probes = chunks.iter().take(PROBED_CHUNKS_MAX).map(|(_, place)| self.probe_chunk(place));
        let mut results = join_all(probes).await;
        if let Some(place) = first_blob {
            results.push(self.probe_blob(place, is_rebuilt).await);
        }
        results.into_iter().max().unwrap_or(Presence::Present)
    }

    async fn probe_chunk(&self, place: &ChunkPlace) -> Presence {
        let deadline = Instant::now() + PROBE_TIMEOUT;
        let probes = (0u8..).zip(place.targets.clone()).map(|(position, target)| async move {
            let Some(target) = target else { return Presence::Lost };
            if !self.chunks.health.readable(target) && self.chunks.health.health(target).is_some() {
                return Presence::OutOfReach;
            }
            let header =
                self.chunks.shards.header(target, ShardRef { chunk: place.chunk, position }, deadline);
            match timeout(PROBE_TIMEOUT, header).await {
                Ok(Ok(_)) => Presence::Present,
                Ok(Err(ShardFault::NotFound)) => Presence::Lost,
                Ok(Err(_)) | Err(_) => Presence::OutOfReach,
            }
        });
        of_chunk(join_all(probes).await, place.layout.profile().data())
    }

    async fn probe_blob(&self, BlobPlace { backend, id, record }: BlobPlace, is_rebuilt: bool) -> Presence {
        let Some(handle) = self.backends.get(backend).ok().filter(|it| !it.state().is_unreadable()) else {
            return Presence::OutOfReach;
        };
        if !is_rebuilt {
            return Presence::Present;
        }
        match timeout(PROBE_TIMEOUT, handle.read_header(BlobName::of(id, &record))).await {
            Ok(Ok(Some(_))) => Presence::Present,
            Ok(Ok(None)) => Presence::Lost,
            Ok(Err(_)) | Err(_) => Presence::OutOfReach,
        }
    }
}

impl Recorded {
    fn read(rules: Rules<'_>, version: &VersionRecord) -> Result<Self, ExecuteError> {
        let view = rules.view;
        let mut extents = stored_extents(view, rules.topology, version, EXAMINED_PARTS_MAX)?.map(|it| it.0);
        let copies = BTreeSet::from_iter(
            extents.iter().flatten().filter_map(Extent::copy).map(|it| (it.write, it.backend)),
        );
        for (write, backend) in copies {
            if rules.is_lost_by_backend(BodyCopy { write, backend })? {
                extents = None;
            }
        }
        Ok(Self { extents, is_rebuilt: unended_rebuild(view)?.is_some() })
    }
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
