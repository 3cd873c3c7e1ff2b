//! What a site should hold, read from the metadata rows of one node.

use std::collections::BTreeSet;

use mucura_metadata::placement::current_copy;
use mucura_metadata::{
    Body, ChunkRecord, ExecuteError, GarbageClass, ListedVersion, UploadQuery, View, all_trash, bucket_by_id,
    chunks_from, chunks_of_write, drives, garbage, list_uploads, parts_of_upload, tables, versions_from,
};
use mucura_types::{BucketId, ChunkId, DriveId, HybridTime, NodeId, StoreId};

/// More uploads than a run makes, so that one page lists them all.
const PAGE: usize = 10_000;

/// The objects, chunks and drives that should be there, according to the metadata rows of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inventory {
    pub(crate) objects: Vec<KnownObject>,
    pub(crate) chunks: Vec<KnownChunk>,
    /// The chunks of versions that were removed and can still be brought back. Their time may end at any moment.
    pub(crate) removed: BTreeSet<ChunkId>,
    pub(crate) drives: Vec<KnownDrive>,
    /// Bodies that wait for their removal, also in the trash. Records of completed uploads do not count.
    pub(crate) garbage: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct KnownObject {
    pub(crate) key: String,
    pub(crate) tag: String,
    pub(crate) chunks: Vec<ChunkId>,
}

#[derive(Clone, Debug)]
pub(crate) struct KnownChunk {
    pub(crate) id: ChunkId,
    pub(crate) record: ChunkRecord,
    /// The drive that should have the shard of each position; none if that shard was never stored.
    pub(crate) at: Vec<Option<DriveId>>,
}

#[derive(Clone, Debug)]
pub(crate) struct KnownDrive {
    pub(crate) id: DriveId,
    pub(crate) node: NodeId,
    pub(crate) store: StoreId,
    pub(crate) path: String,
}

impl Inventory {
    /// How many shards a drive should hold.
    pub(crate) fn shards_on(&self, drive: DriveId) -> u64 {
        self.chunks.iter().flat_map(|chunk| &chunk.at).filter(|at| **at == Some(drive)).count() as u64
    }

    /// How many chunks have a shard that is not where the placement table puts it.
    pub(crate) fn displaced(&self) -> usize {
        self.chunks.iter().filter(|chunk| !chunk.record.exceptions.is_empty()).count()
    }
}

/// Reads the inventory from the rows of a node.
pub(crate) fn take(view: &dyn View, bucket: BucketId) -> Result<Inventory, ExecuteError> {
    let mut inventory = Inventory::default();
    let tables = tables(view)?;
    for (id, record) in chunks_from(view, None, usize::MAX)? {
        let mapped = tables.get(&record.table).map_or(&[][..], |table| table.drives(id));
        let at = (0..record.profile.shards()).map(|position| record.location(position, mapped)).collect();
        inventory.chunks.push(KnownChunk { id, record, at });
    }
    for ListedVersion { key, version, .. } in versions_from(view, bucket, None, usize::MAX)? {
        let mut chunks = Vec::new();
        chunks_of(view, &version.body, &mut chunks)?;
        let key = String::from_utf8_lossy(&key).into_owned();
        inventory.objects.push(KnownObject { key, tag: version.summary.etag.to_string(), chunks });
    }
    let query = UploadQuery { max: PAGE, ..UploadQuery::default() };
    for upload in list_uploads(view, bucket, &query)?.uploads {
        let mut chunks = Vec::new();
        chunks_of(view, &Body::Parts(upload.id), &mut chunks)?;
        let key = format!("an unfinished upload of {}", String::from_utf8_lossy(&upload.key));
        inventory.objects.push(KnownObject { key, tag: String::new(), chunks });
    }
    for (bucket, _, removed) in all_trash(view, None, usize::MAX)? {
        // A replicated bucket keeps conflicts for longer than a run lasts.
        let is_replicated = bucket_by_id(view, bucket)?.is_some_and(|bucket| bucket.replication.is_some());
        inventory.garbage += usize::from(!is_replicated);
        let mut chunks = Vec::new();
        chunks_of(view, &removed.version.body, &mut chunks)?;
        inventory.removed.extend(chunks);
    }
    for (id, record) in drives(view)? {
        let mucura_metadata::DriveRecord { node, store, path, .. } = record;
        inventory.drives.push(KnownDrive { id, node, store, path });
    }
    for class in [GarbageClass::AtOnce, GarbageClass::AfterGrace, GarbageClass::Moved] {
        inventory.garbage += garbage(view, class, None, HybridTime(u64::MAX), usize::MAX)?.len();
    }
    Ok(inventory)
}

fn chunks_of(view: &dyn View, body: &Body, to: &mut Vec<ChunkId>) -> Result<(), ExecuteError> {
    match body {
        Body::Inline(_) | Body::Elsewhere => {}
        Body::Chunks(body) => {
            to.extend(chunks_of_write(view, current_copy(view, *body)?.write)?.into_iter().map(|(id, _)| id))
        }
        Body::Parts(upload) => {
            for (_, part) in parts_of_upload(view, *upload, 0, usize::MAX)? {
                chunks_of(view, &part.body, to)?;
            }
        }
    }
    Ok(())
}
