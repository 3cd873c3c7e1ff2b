//! Recovers data block by block when too few shards of a chunk are intact as a whole.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use mucura_chunks::ShardHeader;
use mucura_types::HASH_GROUP_BYTES;
use tokio::time::{Instant, timeout_at};

use crate::chunk_io::ChunkIo;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::shards::ShardRef;
use crate::site::topology::Target;

const GROUP_BYTES: u64 = HASH_GROUP_BYTES as u64;
const READ_TIMEOUT: Duration = Duration::from_secs(5);

impl ChunkIo {
    /// Returns a range of the shard at position `wanted`, if each hash group is intact in that shard or in k others.
    pub(super) fn salvage<'a>(
        &'a self,
        place: &'a ChunkPlace,
        wanted: usize,
        range: Range<u64>,
    ) -> BoxFuture<'a, Option<Bytes>> {
        Box::pin(async move {
            let (mut bytes, needed) = (Vec::new(), place.layout.profile().data());
            for group in range.start / GROUP_BYTES..range.end.div_ceil(GROUP_BYTES) {
                let read = self.read_group(place, u32::try_from(group).ok()?).await;
                let intact = Vec::from_iter(read.into_iter().map(|(position, _, block)| (position, block)));
                let block = match intact.iter().find(|(position, _)| *position == wanted) {
                    Some((_, own)) => own.clone(),
                    None => self.compute(place, wanted, intact.get(..needed)?.to_vec()).await.ok()?,
                };
                bytes.extend_from_slice(&block);
            }
            let [start, len] = [range.start % GROUP_BYTES, range.end - range.start].map(usize::try_from);
            Some(Bytes::copy_from_slice(bytes.get(start.ok()?..)?.get(..len.ok()?)?))
        })
    }

    /// The header of any shard of a chunk whose shards may all be in quarantine.
    pub(crate) async fn salvage_header(&self, place: &ChunkPlace) -> Option<ShardHeader> {
        self.read_group(place, u32::MAX).await.pop().map(|(_, header, _)| header)
    }

    async fn read_group(&self, place: &ChunkPlace, group: u32) -> Vec<(usize, ShardHeader, Bytes)> {
        let deadline = Instant::now() + READ_TIMEOUT;
        let read = |(position, target): (u8, Option<Target>)| async move {
            let (target, shard) = (
                target.filter(|target| self.health.readable(*target))?,
                ShardRef { chunk: place.chunk, position },
            );
            let (header, block) =
                timeout_at(deadline, self.shards.salvage(target, shard, group, deadline)).await.ok()?.ok()?;
            Some((
                usize::from(position),
                header.shard_header().ok().filter(|it| it.layout == place.layout)?,
                block,
            ))
        };
        join_all((0..).zip(place.targets.clone()).map(read)).await.into_iter().flatten().collect()
    }
}
