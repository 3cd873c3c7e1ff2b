//! Reads the records of chunks, together with the topology of the same state of the metadata.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::hold::{Hold, hold};
use mucura_metadata::{
    ChunkRecord, ExecuteError, GarbageClass, View, chunk, chunks_at_risk, chunks_from, chunks_of_write,
    garbage_of_write, site_clock,
};
use mucura_types::{ChunkId, DriveId, HybridTime, Timestamp, WriteId};

use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::metadata::SiteMetadata;
use crate::site::settings::{GC_GRACE_S, SiteSettings};
use crate::site::topology::Topology;

/// Shards of a drive, or chunk records, that are read at once.
pub(crate) const PAGE: usize = 1024;
/// How long the record of a completed multipart upload is kept, so that a repeated `CompleteMultipartUpload`
/// gets the same answer.
const TOMBSTONE: Duration = Duration::from_secs(24 * 3600);

/// How long the old copy of a moved body is kept at most. Longer downloads look the body up again. Together with the
/// pace of the mover, this limits the space that old copies take.
const MOVED_GRACE: Duration = Duration::from_secs(600);

impl SiteMetadata {
    pub(crate) async fn chunk_rows(
        self: &Arc<Self>,
        after: Option<ChunkId>,
    ) -> Result<ChunkRows, StoreError> {
        let metadata = self.clone();
        self.scan(move |view| {
            let topology = metadata.topology.of(view)?;
            ChunkRows::new(view, topology, chunks_from(view, after, PAGE)?)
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
        let metadata = self.clone();
        self.scan(move |view| {
            let mut chunks = Vec::new();
            for id in chunks_at_risk(view, after, PAGE)? {
                chunks.extend(chunk(view, id)?.map(|record| (id, record)));
            }
            ChunkRows::new(view, metadata.topology.of(view)?, chunks)
        })
        .await
    }

    /// Reads the record of a chunk and the topology from the same state of the metadata.
    pub(crate) async fn chunk_record(
        self: &Arc<Self>,
        id: ChunkId,
    ) -> Result<Option<(Arc<Topology>, ChunkRecord)>, StoreError> {
        let metadata = self.clone();
        self.read(move |view| {
            let topology = metadata.topology.of(view)?;
            Ok(chunk(view, id)?.map(|record| (topology, record)))
        })
        .await
    }

    /// Reads the record of a chunk and the topology from the same state of the metadata. Returns none also if
    /// the chunk is garbage that may be removed now: a repair would write its shards anew while the
    /// collection removes them.
    pub(crate) async fn wanted_chunk(
        self: &Arc<Self>,
        id: ChunkId,
    ) -> Result<Option<(Arc<Topology>, ChunkRecord)>, StoreError> {
        let metadata = self.clone();
        // While the clock of this node is wrong, no garbage counts as due by its age.
        let reading = self.consensus.clock_reading();
        self.read(move |view| {
            let settled = match reading {
                Some(reading) => site_clock(view)?.settled_at(reading),
                None => Timestamp::default(),
            };
            if let Some(item) = garbage_of_write(view, id.write)?
                && item.since < due_before(item.class, settled, &metadata.settings_in(view)?)
                && !is_held(view, hold(view)?.as_ref(), id.write)?
            {
                return Ok(None);
            }
            let topology = metadata.topology.of(view)?;
            Ok(chunk(view, id)?.map(|record| (topology, record)))
        })
        .await
    }
}

/// A page of chunk records, with the topology of the same state of the metadata.
pub(crate) struct ChunkRows {
    pub(crate) topology: Arc<Topology>,
    pub(crate) chunks: Vec<(ChunkId, ChunkRecord)>,
    /// Those of them that are garbage, and that a rebuilt site has found to be deleted already.
    pub(crate) deleted: BTreeSet<ChunkId>,
}

/// Whether a hold keeps the garbage of a write. What cannot be read any more is not worth keeping.
pub(crate) fn is_held(view: &dyn View, hold: Option<&Hold>, write: WriteId) -> Result<bool, ExecuteError> {
    Ok(hold.is_some_and(|hold| hold.covers_write(write))
        && !chunks_of_write(view, write)?.iter().any(|(_, record)| record.lacks_shards()))
}

impl ChunkRows {
    fn new(
        view: &dyn View,
        topology: Arc<Topology>,
        chunks: Vec<(ChunkId, ChunkRecord)>,
    ) -> Result<Self, ExecuteError> {
        let mut deleted = BTreeSet::new();
        for (id, _) in chunks.iter().filter(|(_, record)| record.lacks_shards()) {
            deleted.extend(garbage_of_write(view, id.write)?.map(|_| *id));
        }
        Ok(Self { topology, chunks, deleted })
    }

    /// The chunks that are not known to be deleted.
    pub(crate) fn live(&self) -> impl Iterator<Item = &(ChunkId, ChunkRecord)> {
        self.chunks.iter().filter(|(chunk, _)| !self.deleted.contains(chunk))
    }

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

/// Returns the time before which garbage of this class must have arisen to be removed when the site's
/// settled time is `settled`.
pub(crate) fn due_before(class: GarbageClass, settled: Timestamp, settings: &SiteSettings) -> HybridTime {
    let age = match class {
        // Such garbage need not reach any age. The present wall-clock time would not do as the limit, as
        // the hybrid clock that stamps garbage may run a little ahead of it.
        GarbageClass::AtOnce => return HybridTime(u64::MAX),
        GarbageClass::AfterGrace => settings.seconds(&GC_GRACE_S),
        GarbageClass::Tombstone => TOMBSTONE,
        GarbageClass::Moved => settings.seconds(&GC_GRACE_S).min(MOVED_GRACE),
    };
    let age_ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
    HybridTime::default().next(Timestamp(settled.0.saturating_sub(age_ms)))
}
