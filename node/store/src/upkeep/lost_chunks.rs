//! Finds the keys to which unreadable chunks belong, from the headers of their remaining shards.
//!
//! A header has the key at the time of writing, so the result is a hint. It misses renamed files.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_metadata::{ChunkRecord, View, bucket_name};
use mucura_types::{BucketId, ChunkId, HybridTime, Order, SiteId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::survey::Survey;
use crate::site::topology::Topology;
use crate::site::unreadable::Damage;
use crate::work::walk::{Place, Within};

/// The most chunks that one call examines.
const CHUNKS_MAX: usize = 64;
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Sorts before every version of a key.
const NEWEST: Order = Order { time: HybridTime(u64::MAX), site: SiteId(u16::MAX), sequence: u64::MAX };

#[derive(Default)]
pub(super) struct LostChunks {
    /// The chunks that were examined, with the number of shards that they lacked then.
    examined: BTreeMap<ChunkId, usize>,
}

impl LostChunks {
    /// The places at which a walk finds the files of the next unreadable chunks.
    pub(super) async fn next_places(
        &mut self,
        survey: &Survey,
        losses: &Damage,
    ) -> Result<Vec<Place>, StoreError> {
        let topology = survey.metadata.topology().await?;
        let suspects = self.next_suspects(losses, &topology);
        if suspects.is_empty() {
            return Ok(Vec::new());
        }
        let chunks = Vec::from_iter(suspects.keys().copied());
        let read = move |view: &dyn View| {
            let mut found = Vec::new();
            for chunk in chunks {
                found.extend(mucura_metadata::chunk(view, chunk)?.map(|record| (chunk, record)));
            }
            Ok(found)
        };
        let mut lost = survey.metadata.scan(read).await?;
        lost.retain(|(chunk, record)| {
            losses.places_of(*chunk, record, &topology).len() < record.profile.data()
        });
        let headers =
            lost.iter().map(|(chunk, record)| named_key(survey, (*chunk, record), losses, &topology));
        let keys = BTreeSet::from_iter(join_all(headers).await.into_iter().flatten());
        let read = move |view: &dyn View| {
            let mut places = Vec::new();
            for (id, key) in keys {
                let within = Within::Versions { id, after: Some((key, NEWEST)) };
                places.extend(bucket_name(view, id)?.map(|bucket| Place { bucket, within }));
            }
            Ok(places)
        };
        let places = survey.metadata.scan(read).await?;
        self.examined.extend(suspects);
        Ok(places)
    }

    /// The chunks that may lack more shards than their parity, and were not examined in that state.
    fn next_suspects(&mut self, losses: &Damage, topology: &Topology) -> BTreeMap<ChunkId, usize> {
        let parity =
            topology.tables.values().map(|table| usize::from(table.profile.parity)).min().unwrap_or(0);
        let mut lacking = BTreeMap::<ChunkId, usize>::new();
        for shard in &losses.shards {
            *lacking.entry(shard.chunk).or_default() += 1;
        }
        self.examined.retain(|chunk, count| lacking.get(chunk) == Some(count));
        let is_due = |(chunk, count): &(ChunkId, usize)| {
            count + losses.drives.len() > parity && !self.examined.contains_key(chunk)
        };
        let mut due = Vec::from_iter(lacking.into_iter().filter(is_due));
        due.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        due.into_iter().take(CHUNKS_MAX).collect()
    }
}

/// The bucket and the key in the first header that can be read.
async fn named_key(
    survey: &Survey,
    (chunk, record): (ChunkId, &ChunkRecord),
    losses: &Damage,
    topology: &Topology,
) -> Option<(BucketId, Bytes)> {
    let (drives, deadline) = (losses.places_of(chunk, record, topology), Instant::now() + HEADER_TIMEOUT);
    for position in 0..record.profile.data + record.profile.parity {
        let target = topology.location(chunk, record, usize::from(position));
        if let Some(target) = target.filter(|target| drives.contains(&target.drive))
            && let Ok(header) = survey.shards.header(target, ShardRef { chunk, position }, deadline).await
        {
            return Some((header.bucket, header.key.into()));
        }
    }
    None
}
