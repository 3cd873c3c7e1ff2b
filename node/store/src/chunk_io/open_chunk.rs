//! A chunk that is being written: its cells go to a drive for each shard, stripe by stripe.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use mucura_chunks::{ChunkLayout, ShardHeader, ShardName, WriteKind};
use mucura_metadata::{ChunkRecord, ShardException};
use mucura_types::{ChunkId, DriveId, PlacementTable, PlantedBug, Profile, is_planted};
use tokio::time::timeout;

use crate::chunk_io::ChunkIo;
use crate::chunk_io::lane::Lane;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::write::Label;
use crate::chunk_io::written_shards::WrittenShards;
use crate::error::StoreError;
use crate::shards::ShardFault;
use crate::site::topology::{Target, Topology};

/// Drives that are tried for one shard, if its chunk lost drives while it was written.
const SUBSTITUTES_MAX: usize = 4;
/// Once a write quorum of shards is durable, how long the others may take.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(1);

/// A chunk that is being written. Its length is known only at its end. If it is dropped before
/// [`OpenChunk::finish`], its shards are removed.
pub(crate) struct OpenChunk<'a> {
    io: &'a ChunkIo,
    chunk: ChunkId,
    label: &'a Label,
    topology: Arc<Topology>,
    lanes: Vec<Option<Lane>>,
    len: u64,
}

impl<'a> OpenChunk<'a> {
    /// Chooses the drives of a chunk that will have `most` bytes at most, and begins its shards.
    pub(crate) async fn begin(
        io: &'a ChunkIo,
        chunk: ChunkId,
        most: u64,
        topology: Arc<Topology>,
        label: &'a Label,
        shards: &mut WrittenShards,
    ) -> Result<Self, StoreError> {
        let table = table_of(&topology, label)?;
        let (profile, mapped) = (table.profile, table.drives(chunk));
        let pool = topology.planned_for(table.id);
        let mut chosen = io.health.choose(&topology, pool, mapped);
        if count_drives(&chosen) < profile.write_quorum() {
            // Reports of drives are up to a second old, and drives may have come back since. So ask them
            // again.
            io.news_of_drives().await;
            chosen = io.health.choose(&topology, pool, mapped);
        }
        if count_drives(&chosen) < profile.write_quorum() {
            io.health.add_hung(&topology, mapped, &mut chosen);
        }
        let usable = count_drives(&chosen);
        if usable < profile.write_quorum() {
            return Err(StoreError::NotEnoughDrives { stored: usable, needed: profile.write_quorum() });
        }
        let layout = ChunkLayout::new(most, profile).map_err(StoreError::internal)?;
        let mut lanes = Vec::with_capacity(chosen.len());
        for (position, target) in (0u8..).zip(chosen) {
            target.iter().for_each(|target| shards.began(*target, chunk, position));
            let header = header(chunk, position, layout, label);
            lanes.push(target.map(|target| Lane::begin(&io.shards, target, header)));
        }
        Ok(Self { io, chunk, label, topology, lanes, len: 0 })
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Sends the next stripe to the drives: `cells` of `cell` bytes each, of which the first `data` bytes are
    /// the chunk's. Only the last stripe of a chunk may have less data than fits it.
    pub(crate) async fn push(&mut self, cells: &Bytes, cell: usize, data: usize) -> Result<(), StoreError> {
        let pushes = (0..).zip(&mut self.lanes).filter_map(|(position, lane)| {
            let cell = cells.slice(position * cell..(position + 1) * cell);
            lane.as_mut().map(|lane| lane.push(cell))
        });
        join_all(pushes).await;
        self.len += data as u64;
        let profile = table_of(&self.topology, self.label)?.profile;
        let alive = self.lanes.iter().flatten().filter(|lane| lane.is_alive()).count();
        if alive < profile.data() {
            return Err(StoreError::NotEnoughDrives { stored: alive, needed: profile.write_quorum() });
        }
        Ok(())
    }

    /// Ends the chunk, which begins at the byte `start` of its body. When this returns, a write quorum of its
    /// shards is durable.
    pub(crate) async fn finish(
        self,
        start: u64,
        shards: &mut WrittenShards,
    ) -> Result<ChunkRecord, StoreError> {
        let Self { io, chunk, label, topology, lanes, len } = self;
        let table = table_of(&topology, label)?;
        let (profile, mapped) = (table.profile, table.drives(chunk));
        let layout = ChunkLayout::new(len, profile).map_err(StoreError::internal)?;
        let mut durable = finish_lanes(io, lanes, len, profile).await;
        if durable.iter().flatten().count() < profile.write_quorum() {
            let place = ChunkPlace { chunk, layout, targets: durable.clone() };
            complete_chunk(io, place, &topology, mapped, label, &mut durable, shards).await?;
        }
        let record = record(start, len, table, mapped, &durable);
        if !record.exceptions.is_empty() {
            tracing::debug!(%chunk, exceptions = ?record.exceptions, "some shards are not on their assigned drives");
        }
        Ok(record)
    }
}

/// Finishes the shards of a chunk of `len` bytes, and returns for each position the drive on which its shard is
/// durable. As soon as a write quorum is durable, this waits no longer than [`STRAGGLER_TIMEOUT`] for the next
/// shard.
async fn finish_lanes(
    io: &ChunkIo,
    lanes: Vec<Option<Lane>>,
    len: u64,
    profile: Profile,
) -> Vec<Option<Target>> {
    let mut durable = vec![None; lanes.len()];
    let mut finishing: FuturesUnordered<_> = (0usize..)
        .zip(lanes)
        .filter_map(|(position, lane)| lane.map(|lane| (position, lane)))
        .map(|(position, lane)| async move { (position, lane.target, lane.finish(len).await) })
        .collect();
    loop {
        let quorum = durable.iter().flatten().count() >= profile.write_quorum();
        let next = match quorum {
            true => timeout(STRAGGLER_TIMEOUT, finishing.next()).await.unwrap_or(None),
            false => finishing.next().await,
        };
        match next {
            None => return durable,
            // `Exists`: the shard was sent before, and is on the drive already.
            Some((position, target, Ok(()) | Err(ShardFault::Exists))) => durable[position] = Some(target),
            Some((_, target, Err(fault))) => {
                tracing::warn!(drive = %target.drive, node = %target.node, %fault, "a drive did not accept a shard");
                io.health.blame(target, fault);
            }
        }
    }
}

/// Brings a chunk that lost drives while it was written up to the write quorum, by rebuilding shards on other
/// drives.
async fn complete_chunk(
    io: &ChunkIo,
    mut place: ChunkPlace,
    topology: &Topology,
    mapped: &[DriveId],
    label: &Label,
    durable: &mut [Option<Target>],
    shards: &mut WrittenShards,
) -> Result<(), StoreError> {
    let quorum = place.layout.profile().write_quorum();
    let pool = topology.planned_for(table_of(topology, label)?.id);
    let mut has_polled = false;
    for position in 0..durable.len() {
        let number = u8::try_from(position).map_err(StoreError::internal)?;
        for _ in 0..SUBSTITUTES_MAX {
            if durable[position].is_some() || durable.iter().flatten().count() >= quorum {
                break;
            }
            let own = mapped.get(position).and_then(|drive| topology.target(*drive));
            let own = own.filter(|target| io.health.writable(*target));
            let Some(target) = own.or_else(|| io.health.substitute(topology, pool, mapped, durable)) else {
                if std::mem::replace(&mut has_polled, true) {
                    break;
                }
                io.news_of_drives().await;
                continue;
            };
            shards.began(target, place.chunk, number);
            let header = header(place.chunk, number, place.layout, label);
            match io.rebuild(&place, header, target, WriteKind::Upload).await {
                Ok(()) => {
                    tracing::debug!(chunk = %place.chunk, position, drive = %target.drive, "shard written to another drive");
                    durable[position] = Some(target);
                    place.targets[position] = Some(target);
                }
                Err(error) => {
                    tracing::warn!(drive = %target.drive, %error, "complete a chunk");
                    io.health.suspect(target.drive);
                }
            }
        }
    }
    match durable.iter().flatten().count() {
        stored if stored < quorum => Err(StoreError::NotEnoughDrives { stored, needed: quorum }),
        _ => Ok(()),
    }
}

fn header(chunk: ChunkId, position: u8, layout: ChunkLayout, label: &Label) -> ShardHeader {
    ShardHeader {
        shard: ShardName { chunk, position },
        layout,
        bucket: label.bucket,
        owner: label.owner,
        key: label.key.clone(),
        note: label.note.encode(),
    }
}

fn count_drives(chosen: &[Option<Target>]) -> usize {
    chosen.iter().flatten().count()
}

pub(crate) fn table_of<'t>(topology: &'t Topology, label: &Label) -> Result<&'t PlacementTable, StoreError> {
    topology
        .table_for(label.class.as_deref())
        .ok_or_else(|| StoreError::unavailable("the site has no drives yet"))
}

fn record(
    start: u64,
    len: u64,
    table: &PlacementTable,
    mapped: &[DriveId],
    durable: &[Option<Target>],
) -> ChunkRecord {
    let mut exceptions: Vec<ShardException> = (0u8..)
        .zip(mapped.iter().zip(durable))
        .filter_map(|(position, (mapped, target))| {
            let at = target.map(|target| target.drive);
            (at != Some(*mapped)).then_some(ShardException { position, at })
        })
        .collect();
    if is_planted(PlantedBug::UnrecordedHandOff) {
        exceptions.clear();
    }
    // A chunk has at most 64 MiB, so its length always fits.
    let len = u32::try_from(len).unwrap_or(u32::MAX);
    ChunkRecord { start, len, profile: table.profile, table: table.id, exceptions }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_types::{DriveSeat, NodeId, StoreId, TableId, plan_table};

    #[test]
    fn a_record_lists_what_is_missing_or_not_at_its_mapped_drive() {
        let at = |drive| Some(Target { drive: DriveId(drive), node: NodeId(1), store: StoreId([0; 16]) });
        let mapped = [DriveId(1), DriveId(2), DriveId(3)];
        let seats = mapped.map(|drive| DriveSeat { drive, node: NodeId(1), rack: None, weight: 1 });
        let table = plan_table(TableId(1), Profile::new(2, 1), &seats, None).unwrap();
        let record = record(0, 10, &table, &mapped, &[at(1), at(9), None]);
        let exceptions: Vec<_> = record.exceptions.iter().map(|e| (e.position, e.at.map(|d| d.0))).collect();
        assert_eq!(exceptions, [(1, Some(9)), (2, None)]);
    }
}
