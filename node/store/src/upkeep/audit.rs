//! Compares the shards that a drive holds with those that the metadata places on it.

use std::sync::Arc;
use std::time::Duration;

use mucura_chunks::{ChunkError, Drive, ShardName};
use mucura_metadata::{ChunkRecord, chunk, chunks_at_risk, chunks_from, rebuild, session};
use mucura_types::{ChunkId, DriveId, PlantedBug, is_planted};

use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::topology::Topology;
use crate::store::Inner;

/// Shards of a drive, or chunk records, that are read at once.
pub(crate) const PAGE: usize = 1024;
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// How many shards a comparison found missing, and how many leftovers it removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AuditCounts {
    pub(crate) missing: usize,
    pub(crate) removed: usize,
}

impl Inner {
    /// Compares what a drive holds with what the metadata lists. Missing shards are noted for repair; shards
    /// that nothing can refer to any more are removed.
    pub(crate) async fn audit_drive(self: &Arc<Self>, drive: &Drive) -> Result<AuditCounts, StoreError> {
        let missing = self.note_missing(drive).await?;
        let removed = self.remove_leftovers(drive).await?;
        self.keeper.with_audit(drive.identity().drive, |audit| audit.complete = true);
        Ok(AuditCounts { missing, removed })
    }

    async fn note_missing(self: &Arc<Self>, drive: &Drive) -> Result<usize, StoreError> {
        let id = drive.identity().drive;
        self.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        let (mut after, mut count) = (None, 0);
        loop {
            let rows = self.chunk_rows(after).await?;
            let expected =
                rows.chunks.iter().flat_map(|(c, record)| expected_on(&rows.topology, *c, record, id));
            let lacking = drive
                .lacking(expected.map(ShardName::from).collect())
                .await
                .map_err(StoreError::unavailable)?;
            count += lacking.len();
            self.keeper.with_audit(id, |audit| audit.missing.extend(lacking.into_iter().map(ShardRef::from)));
            match rows.chunks.last() {
                Some((chunk, _)) if rows.chunks.len() == PAGE => after = Some(*chunk),
                _ => return Ok(count),
            }
        }
    }

    async fn remove_leftovers(self: &Arc<Self>, drive: &Drive) -> Result<usize, StoreError> {
        let id = drive.identity().drive;
        let (mut after, mut count) = (None, 0);
        if self.read(rebuild).await?.is_some_and(|rebuild| rebuild.ended.is_none()) {
            // The copy that the site was rebuilt from does not know all that is of use.
            return Ok(0);
        }
        loop {
            // The drive must be listed before the metadata is read. The metadata lists a session until none
            // of its writes can be committed any more. So a shard that was there before, and of which then
            // neither the chunk nor the session is known, belongs to nothing and never will.
            let page = drive.list(after, PAGE).await.map_err(StoreError::unavailable)?;
            self.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
            let inner = self.clone();
            let leftovers = self
                .read(move |view| {
                    let topology = inner.topology.of(view)?;
                    let mut leftovers = Vec::new();
                    for name in page.shards {
                        let leftover = match chunk(view, name.chunk)? {
                            // Without the chunk's placement table it is not known where its shards belong:
                            // keep them.
                            Some(record) if topology.mapped(name.chunk, &record).is_empty() => false,
                            Some(record) => {
                                !expected_on(&topology, name.chunk, &record, id).contains(&name.into())
                            }
                            None => {
                                session(view, name.chunk.write.session)?.is_none()
                                    || is_planted(PlantedBug::CollectedInFlight)
                            }
                        };
                        if leftover {
                            leftovers.push(name);
                        }
                    }
                    Ok(leftovers)
                })
                .await?;
            for shard in leftovers {
                match drive.remove(shard).await {
                    Ok(()) => {
                        tracing::debug!(drive = %id, %shard, "leftover shard removed");
                        count += 1;
                    }
                    // The shard is gone already, or in use. The next comparison looks at it again.
                    Err(ChunkError::NotFound { .. } | ChunkError::Busy { .. }) => {}
                    Err(error) => return Err(StoreError::unavailable(error)),
                }
            }
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(count),
            }
        }
    }

    pub(crate) async fn chunk_rows(
        self: &Arc<Self>,
        after: Option<ChunkId>,
    ) -> Result<ChunkRows, StoreError> {
        let inner = self.clone();
        self.read(move |view| {
            let topology = inner.topology.of(view)?;
            Ok(ChunkRows { topology, chunks: chunks_from(view, after, PAGE)? })
        })
        .await
    }

    /// Visits the record of every chunk, with the topology of the state that it was read from.
    pub(crate) async fn each_chunk(
        self: &Arc<Self>,
        mut visit: impl FnMut(ChunkId, &ChunkRecord, &Topology),
    ) -> Result<(), StoreError> {
        let mut after = None;
        loop {
            let rows = self.chunk_rows(after).await?;
            rows.chunks.iter().for_each(|(chunk, record)| visit(*chunk, record, &rows.topology));
            after = rows.next();
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Reads the next page of the chunks that have shards elsewhere than their table says, or lack some.
    pub(crate) async fn displaced_rows(
        self: &Arc<Self>,
        after: Option<ChunkId>,
    ) -> Result<ChunkRows, StoreError> {
        let inner = self.clone();
        self.read(move |view| {
            let mut chunks = Vec::new();
            for id in chunks_at_risk(view, after, PAGE)? {
                chunks.extend(chunk(view, id)?.map(|record| (id, record)));
            }
            Ok(ChunkRows { topology: inner.topology.of(view)?, chunks })
        })
        .await
    }

    /// Removes shards that other drives have taken over, if the metadata says so too. This runs in turn with
    /// the repair of the drive: otherwise a repair that finds the shard here could report it as being at home
    /// just before it is removed.
    pub(crate) async fn remove_moved(self: &Arc<Self>, drive: &Drive) -> Result<(), StoreError> {
        let id = drive.identity().drive;
        let moved = self.keeper.with_audit(id, |audit| audit.moved.clone()).unwrap_or_default();
        if moved.is_empty() {
            return Ok(());
        }
        self.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        for shard in moved {
            let found = self.chunk_record(shard.chunk).await?;
            let is_wanted = found.is_some_and(|(topology, record)| {
                expected_on(&topology, shard.chunk, &record, id).contains(&shard)
            });
            if !is_wanted {
                match drive.remove(shard.into()).await {
                    Ok(()) | Err(ChunkError::NotFound { .. }) => {}
                    // A reader holds the shard. The next step removes it.
                    Err(ChunkError::Busy { .. }) => continue,
                    Err(error) => return Err(StoreError::unavailable(error)),
                }
            }
            self.keeper.with_audit(id, |audit| audit.moved.remove(&shard));
        }
        Ok(())
    }

    /// Reads the record of a chunk and the topology from the same state of the metadata.
    pub(crate) async fn chunk_record(
        self: &Arc<Self>,
        id: ChunkId,
    ) -> Result<Option<(Arc<Topology>, ChunkRecord)>, StoreError> {
        let inner = self.clone();
        self.read(move |view| {
            let topology = inner.topology.of(view)?;
            Ok(chunk(view, id)?.map(|record| (topology, record)))
        })
        .await
    }
}

/// A page of chunk records, with the topology of the same state of the metadata.
pub(crate) struct ChunkRows {
    pub(crate) topology: Arc<Topology>,
    pub(crate) chunks: Vec<(ChunkId, ChunkRecord)>,
}

impl ChunkRows {
    /// The chunk behind which the next page begins; none if this is the last page.
    pub(crate) fn next(&self) -> Option<ChunkId> {
        self.chunks.last().map(|(chunk, _)| *chunk).filter(|_| self.chunks.len() == PAGE)
    }
}

/// Returns the shards of a chunk that the metadata places on a drive.
pub(crate) fn expected_on(
    topology: &Topology,
    chunk: ChunkId,
    record: &ChunkRecord,
    drive: DriveId,
) -> Vec<ShardRef> {
    let mapped = topology.mapped(chunk, record);
    (0..record.profile.data + record.profile.parity)
        .filter(|position| record.location(usize::from(*position), mapped) == Some(drive))
        .map(|position| ShardRef { chunk, position })
        .collect()
}
