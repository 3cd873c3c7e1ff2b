//! A simulated machine with one drive, and shards to put on it.
#![allow(dead_code, unreachable_pub, clippy::unwrap_used)]

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use mucura_chunks::{
    AbandonedWrites, BufferPool, ChunkError, ChunkLayout, Drive, DriveOptions, ShardHeader, ShardName,
};
use mucura_runtime::{Disk, Runtime, Simulated, read_file};
use mucura_types::{BucketId, ChunkId, DriveId, Profile, SessionId, SiteId, StoreId, UserId, WriteId};
use tokio::time::Instant;

pub const DIR: &str = "/drive";

pub struct Machine {
    pub sim: Simulated,
    pub pool: BufferPool,
    pub store: StoreId,
    pub inventory_entries_max: usize,
}

impl Machine {
    /// Creates a machine with a formatted drive that has all shards in one
    /// directory.
    pub async fn new(seed: u64) -> Self {
        let sim = Runtime::simulated(seed, 1_700_000_000_000);
        let identity = Drive::format(&sim.runtime, Path::new(DIR), SiteId(2), DriveId(4), 0).await.unwrap();
        Self { sim, pool: BufferPool::new(4 << 20), store: identity.store, inventory_entries_max: usize::MAX }
    }

    /// The same, but the drive has an index as soon as it has two shards.
    pub async fn with_index(seed: u64) -> Self {
        Self { inventory_entries_max: 1, ..Self::new(seed).await }
    }

    /// The same, but the drive packs small shards into segments.
    pub async fn packing(seed: u64) -> Self {
        let machine = Self::new(seed).await;
        let drive = machine.open().await;
        drive.begin_packing().await.unwrap();
        drive.close().await.unwrap();
        machine
    }

    pub async fn packing_with_index(seed: u64) -> Self {
        Self { inventory_entries_max: 1, ..Self::packing(seed).await }
    }

    pub fn segments(&self) -> Vec<PathBuf> {
        let dir = Path::new(DIR).join("shards/segments");
        self.sim.disk.list(&dir).unwrap_or_default().iter().map(|file| dir.join(&file.name)).collect()
    }

    /// The file that holds a shard, and the offset of the shard in it, as `docs/formats/drive.md` describes them.
    pub fn place_of(&self, shard: ShardName) -> (PathBuf, u64) {
        let name = [&shard.chunk.to_bytes()[..], &[shard.position]].concat();
        let in_segment = |path: PathBuf| {
            let bytes = read_file(&self.sim.disk, &path, 1 << 26).ok()?;
            let entry = bytes.chunks(32).take(512).find(|entry| entry.starts_with(&name))?;
            Some((path, u64::from(u16::from_be_bytes([entry[21], entry[22]])) * 4096))
        };
        self.segments().into_iter().rev().find_map(in_segment).unwrap_or((self.path_of(shard), 0))
    }

    pub fn options(&self) -> DriveOptions {
        DriveOptions {
            pool: self.pool.clone(),
            reserve_bytes: Some(0),
            abandoned: AbandonedWrites::default(),
            inventory_entries_max: self.inventory_entries_max,
        }
    }

    pub async fn try_open(&self) -> Result<Drive, ChunkError> {
        let drive = Drive::open(&self.sim.runtime, Path::new(DIR), self.store, self.options()).await;
        drive.inspect(Drive::sync_shards_once)
    }

    pub async fn open(&self) -> Drive {
        self.try_open().await.unwrap()
    }

    /// Closes the drive in order and opens it again.
    pub async fn reopen(&self, drive: Drive) -> Drive {
        drive.close().await.unwrap();
        drop(drive);
        self.open().await
    }

    /// Writes a shard in two pieces.
    pub async fn write(&self, drive: &Drive, shard: ShardName, chunk_len: u64) -> Result<(), ChunkError> {
        let mut write = drive.begin_write(header(shard, chunk_len)).await?;
        let all = cells(shard, chunk_len);
        write.write(all.slice(..all.len() / 3)).await?;
        write.write(all.slice(all.len() / 3..)).await?;
        write.finish().await
    }

    pub fn path_of(&self, shard: ShardName) -> PathBuf {
        Path::new(DIR).join("shards").join(shard.to_string())
    }

    /// The number of files in the directory of the shards.
    pub fn files(&self) -> usize {
        self.sim.disk.list(&Path::new(DIR).join("shards")).unwrap().len()
    }
}

pub fn name(counter: u64, position: u8) -> ShardName {
    let write = WriteId { session: SessionId(0x1a), counter };
    ShardName { chunk: ChunkId { write, number: 0 }, position }
}

pub fn header(shard: ShardName, chunk_len: u64) -> ShardHeader {
    ShardHeader {
        shard,
        layout: ChunkLayout::new(chunk_len, Profile::new(2, 1)).unwrap(),
        bucket: BucketId(7),
        owner: UserId(0xfeed),
        key: "a/key".to_owned(),
        note: Bytes::from_static(b"a note"),
    }
}

/// Writes a shard in one piece.
pub async fn write_at_once(drive: &Drive, header: ShardHeader, cells: Bytes) -> Result<(), ChunkError> {
    let mut write = drive.begin_write(header).await?;
    write.write(cells).await?;
    write.finish().await
}

/// The bytes of `shard` in these tests, which differ between shards.
pub fn cells(shard: ShardName, chunk_len: u64) -> Bytes {
    let len = usize::try_from(header(shard, chunk_len).layout.shard_len()).unwrap();
    let mut bytes = vec![0; len];
    blake3::Hasher::new().update(shard.to_string().as_bytes()).finalize_xof().fill(&mut bytes);
    bytes.into()
}

pub fn soon() -> Instant {
    Instant::now() + Duration::from_secs(10)
}
