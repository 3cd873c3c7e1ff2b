//! Fills a site quickly: it commits the records of objects, and writes their shards while the nodes are down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use mucura_chunks::{BufferPool, ChunkError, ChunkLayout, Drive, DriveOptions, ShardHeader, ShardName};
use mucura_member::Member;
use mucura_metadata::{ChunkRecord, ETag, Envelope, OpenSession, PutObject, Written, site};
use mucura_runtime::{Blocking, Runtime};
use mucura_store::ROOT_USER;
use mucura_types::{BucketId, ChunkId, DriveId, PlacementTable, Profile, SessionId, WriteId};
use tokio::time::Instant;

use crate::node::node_id;
use crate::scale::site::{CALL_TIMEOUT, Site};

/// The length of each shard of an object. The objects must be too long to be stored inline.
pub(crate) const SHARD_BYTES: usize = 2560;
const COMMANDS_PER_ENTRY: usize = 250;

pub(crate) fn object_bytes(profile: Profile) -> usize {
    profile.data() * SHARD_BYTES
}

pub(crate) fn key(number: u64) -> String {
    format!("object-{number:08}")
}

fn chunk_id(session: SessionId, number: u64) -> ChunkId {
    ChunkId { write: WriteId { session, counter: number + 1 }, number: 0 }
}

impl Site {
    /// Stores objects of one chunk in an empty site, restarts it, and begins to charge for its disks. All their bytes
    /// are zero, and so is their parity.
    pub(crate) fn load(&mut self, objects: u64) -> Result<(), String> {
        self.load_unevenly(objects, 0, BTreeSet::new())
    }

    /// As [`Site::load`], with `extra` further objects that each have a shard on one of `drives`. Clients do not read those.
    pub(crate) fn load_unevenly(
        &mut self,
        objects: u64,
        extra: usize,
        drives: BTreeSet<DriveId>,
    ) -> Result<(), String> {
        let (table, bucket) = (self.table()?, self.bucket);
        let epoch = self.read(site)?.map_or(0, |site| site.epoch);

        self.call(0, async |node| node.store.pause_work("repair", Instant::now() + CALL_TIMEOUT).await)?;
        self.pass(Duration::from_secs(2))?;
        let of_records = table.clone();
        let session = self.call(0, async |node| {
            let open = OpenSession { node: node_id(0), nonce: [1; 16], takes_over: false };
            node.store.about_sites(open, Instant::now() + CALL_TIMEOUT).await
        })?;
        let is_on_drives = |number: &u64| {
            table.drives(chunk_id(session, *number)).iter().any(|drive| drives.contains(drive))
        };
        let numbers: Vec<u64> = (0..objects).chain((objects..).filter(is_on_drives).take(extra)).collect();
        let (drives, to_commit) = (self.drives()?, numbers.clone());
        self.call(0, move |node| commit(node, of_records, (session, epoch), bucket, to_commit))?;
        (0..self.plan.nodes).for_each(|node| self.cut_power(node));

        let open = drives.iter().map(async |(id, node, dir)| {
            let machine = &self.machines[*node];
            let runtime = Runtime {
                disk: Arc::new(machine.disk.clone()),
                blocking: Blocking::inline(),
                ..machine.runtime.clone()
            };
            let options = DriveOptions {
                pool: BufferPool::new(0),
                reserve_bytes: Some(0),
                abandoned: Default::default(),
                inventory_entries_max: usize::MAX,
            };
            let store = Drive::identify(&runtime, dir).await?.store;
            Ok::<_, ChunkError>((*id, Drive::open(&runtime, dir, store, options).await?))
        });
        let write = async {
            let drives: BTreeMap<_, _> = try_join_all(open).await?.into_iter().collect();
            let layout = ChunkLayout::new(object_bytes(table.profile) as u64, table.profile)?;
            for number in numbers {
                let chunk = chunk_id(session, number);
                for (position, drive) in (0..).zip(table.drives(chunk)) {
                    let (shard, key) = (ShardName { chunk, position }, key(number));
                    let header =
                        ShardHeader { shard, layout, bucket, owner: ROOT_USER, key, note: Bytes::new() };
                    let mut write = drives[drive].begin_write(header).await?;
                    write.write(Bytes::from_static(&[0; SHARD_BYTES])).await?;
                    write.finish().await?;
                }
            }
            try_join_all(drives.values().map(Drive::close)).await
        };
        let executor = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        executor.block_on(write).map_err(|error| error.to_string())?;

        self.objects = objects;
        self.start()?;
        self.until("repair is resumed", |site| {
            Ok(site
                .call(0, async |node| node.store.resume_work("repair", Instant::now() + CALL_TIMEOUT).await)
                .is_ok())
        })?;
        self.await_audits()?;
        self.pass(Duration::from_secs(5))?;
        self.charge(self.plan.scale);
        Ok(())
    }
}

/// Commits the records of the objects with these numbers.
async fn commit(
    node: Arc<Member>,
    table: PlacementTable,
    (session, epoch): (SessionId, u64),
    bucket: BucketId,
    numbers: Vec<u64>,
) -> Result<(), String> {
    let len = u32::try_from(object_bytes(table.profile)).unwrap();
    let record =
        ChunkRecord { start: 0, len, profile: table.profile, table: table.id, exceptions: Vec::new() };
    let envelope = |number: u64| {
        let put = PutObject {
            bucket,
            key: key(number).into(),
            owner: ROOT_USER,
            size: len.into(),
            etag: ETag::default(),
            checksum: None,
            adler32: Default::default(),
            attributes: Default::default(),
            body: Written::Chunks {
                write: chunk_id(session, number).write,
                chunks: vec![record.clone()],
                epoch,
            },
            seal: None,
            condition: Default::default(),
        };
        Envelope { session, sequence: number + 1, ..Envelope::repeatable(put) }
    };
    for numbers in numbers.chunks(COMMANDS_PER_ENTRY) {
        let envelopes = numbers.iter().copied().map(envelope).collect();
        let applied = node.consensus.propose(envelopes, CALL_TIMEOUT).await.map_err(|e| e.to_string())?;
        applied.outcomes.into_iter().try_for_each(|outcome| outcome.map(drop)).map_err(|e| e.to_string())?;
    }
    Ok(())
}
