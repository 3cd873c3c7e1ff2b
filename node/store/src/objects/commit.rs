//! Commits stored bodies, by which they become visible.

use std::time::Duration;

use mucura_metadata::{ChunkRecord, Command, Origin, Rejection, ShardException, TypedCommand, Written};
use mucura_types::{ChunkId, WriteId};
use tokio::time::Instant;

use crate::chunk_io::write::StoredBody;
use crate::error::StoreError;
use crate::gateway::{PendingReply, UntypedReply, typed};
use crate::objects::Objects;
use crate::shards::ShardRef;
use crate::site::topology::{Target, Topology};

/// How long the commit of a stored body may take.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(15);
/// How often a commit is tried at most while drives are added, replaced or removed.
const EPOCHS_MAX: usize = 4;

impl Objects {
    /// Commits a stored body by the command that `command` builds. If the command is refused for certain, the
    /// shards of the body are removed.
    pub(crate) fn commit<'a, C: TypedCommand>(
        &'a self,
        stored: StoredBody,
        origin: &'a Origin,
        command: impl Fn(Written) -> C + Send + 'a,
    ) -> PendingReply<'a, C::Reply> {
        typed(self.commit_any(stored, origin, Box::new(move |body| command(body).into())))
    }

    fn commit_any<'a>(
        &'a self,
        stored: StoredBody,
        origin: &'a Origin,
        command: Box<dyn Fn(Written) -> Command + Send + 'a>,
    ) -> UntypedReply<'a> {
        Box::pin(async move {
            let StoredBody { mut written, mut shards, session: _session, .. } = stored;
            // The caller may drop this future at any `await`, also when the command is on its way. So from
            // here on the shards stay, unless the command is clearly refused.
            shards.hold();
            let deadline = Instant::now() + COMMIT_TIMEOUT;
            let mut epochs = 0;
            let result = loop {
                let result =
                    self.metadata.gateway.send_once(origin.clone(), command(written.clone()), deadline).await;
                let Err(StoreError::Rejected(Rejection::StaleEpoch { .. })) = &result else {
                    break result;
                };
                epochs += 1;
                // Drives were added, replaced or removed while the body was written. The write is still good
                // if enough of its shards are on drives that are as they were.
                let topology = match self.metadata.topology().await {
                    Ok(topology) => topology,
                    Err(error) => break Err(error),
                };
                let stands = match &mut written {
                    Written::Chunks { write, epoch, chunks } if epochs < EPOCHS_MAX => {
                        *epoch = topology.epoch;
                        let stands = strike_lost(chunks, shards.all(), &topology);
                        place_anew(*write, chunks, &topology);
                        stands
                    }
                    _ => false,
                };
                if !stands {
                    break Err(StoreError::unavailable("drives changed while the object was written"));
                }
                tracing::debug!("drives changed during a write; the write is still valid");
            };
            match &result {
                // The command can get these answers although an earlier attempt was carried out. So the
                // shards stay.
                Err(StoreError::Rejected(
                    Rejection::SessionEnded | Rejection::WriteSessionEnded | Rejection::SequenceForgotten,
                )) => {}
                Err(
                    StoreError::Rejected(_)
                    | StoreError::Unavailable { .. }
                    | StoreError::MetadataFull
                    | StoreError::Busy,
                ) => shards.give_up(),
                Ok(_) | Err(_) => {}
            }
            result
        })
    }
}

/// Records as missing the shards whose drives were replaced or removed since they were written; repair makes them
/// anew. Returns whether every chunk still has a write quorum without them.
fn strike_lost(
    chunks: &mut [ChunkRecord],
    written: impl Iterator<Item = (Target, ShardRef)>,
    topology: &Topology,
) -> bool {
    for (target, ShardRef { chunk, position }) in written {
        let record = usize::try_from(chunk.number).ok().and_then(|number| chunks.get_mut(number));
        let Some(record) = record.filter(|_| topology.target(target.drive) != Some(target)) else { continue };
        let counts = record.location(usize::from(position), topology.mapped(chunk, record));
        if counts == Some(target.drive) {
            record.exceptions.retain(|exception| exception.position != position);
            record.exceptions.push(ShardException { position, at: None });
            record.exceptions.sort_by_key(|exception| exception.position);
        }
    }
    chunks.iter().all(|record| {
        let missing = record.exceptions.iter().filter(|exception| exception.at.is_none()).count();
        record.profile.shards() - missing >= record.profile.write_quorum()
    })
}

/// Places chunks by a better table if there is one by now. The leader, which does this for chunks that were committed before,
/// may have been over them already.
fn place_anew(write: WriteId, chunks: &mut [ChunkRecord], topology: &Topology) {
    for (number, record) in (0..).zip(chunks) {
        let id = ChunkId { write, number };
        if let Some((_, table)) = topology.better_table(id, record) {
            let own = topology.mapped(id, record);
            *record = record.placed_by(table, id, own, |drive| topology.drives.contains_key(&drive));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_metadata::DriveRecord;
    use mucura_types::{DriveId, DriveSeat, NodeId, Profile, StoreId, TableId, plan_table};

    #[test]
    fn shards_on_replaced_drives_do_not_count_and_a_quorum_of_others_is_enough() {
        let store = |n: u32| StoreId([u8::try_from(n).unwrap(); 16]);
        let drives = [1, 2, 3, 4];
        let seats = drives.map(|n| DriveSeat {
            drive: DriveId(n),
            node: NodeId(u64::from(n)),
            rack: None,
            weight: 1,
        });
        let table = plan_table(TableId(1), Profile::new(2, 2), &seats, None).unwrap();
        let chunk = ChunkId::default();
        let written: Vec<_> = (0u8..)
            .zip(table.drives(chunk))
            .map(|(position, drive)| {
                let target =
                    Target { drive: *drive, node: NodeId(u64::from(drive.0)), store: store(drive.0) };
                (target, ShardRef { chunk, position })
            })
            .collect();
        let record = ChunkRecord {
            start: 0,
            len: 10,
            profile: table.profile,
            table: table.id,
            exceptions: Vec::new(),
        };
        let mut topology = Topology::default();
        for n in drives {
            let (node, store) = (NodeId(u64::from(n)), store(n));
            let drive = DriveRecord {
                node,
                store,
                weight: 1,
                path: String::new(),
                epoch: 1,
                leaves: false,
                given_up: false,
            };
            topology.drives.insert(DriveId(n), drive);
        }
        topology.tables.insert(table.id, table.clone());

        let mut chunks = [record.clone()];
        assert!(strike_lost(&mut chunks, written.iter().copied(), &topology));
        assert_eq!(chunks[0], record, "nothing was lost");
        topology.drives.get_mut(&written[2].0.drive).unwrap().store = store(9);
        assert!(strike_lost(&mut chunks, written.iter().copied(), &topology));
        assert_eq!(chunks[0].exceptions, [ShardException { position: 2, at: None }]);
        topology.drives.remove(&written[0].0.drive);
        assert!(!strike_lost(&mut chunks, written.iter().copied(), &topology), "two of four are no quorum");
    }

    #[test]
    fn a_body_whose_places_became_weak_while_it_was_written_is_placed_anew() {
        let seat = |n: u32| DriveSeat {
            drive: DriveId(n),
            node: NodeId(u64::from(n.max(2))),
            rack: None,
            weight: 1,
        };
        let mut topology = Topology::default();
        let mut grow = |table, drives: &[u32]| {
            for &drive in drives {
                let DriveSeat { drive, node, weight, .. } = seat(drive);
                let store = StoreId([1; 16]);
                topology.drives.insert(
                    drive,
                    DriveRecord {
                        node,
                        store,
                        weight,
                        path: String::new(),
                        epoch: 1,
                        leaves: false,
                        given_up: false,
                    },
                );
            }
            let seats: Vec<_> = drives.iter().copied().map(seat).collect();
            let last = topology.newest_table("default", Profile::new(1, 1));
            let table = plan_table(TableId(table), Profile::new(1, 1), &seats, last).unwrap();
            topology.tables.insert(table.id, table);
            topology.clone()
        };
        // Drives 1 and 2 are on one node. Drive 3 joins on another.
        let (small, large) = (grow(1, &[1, 2]), grow(2, &[1, 2, 3]));
        let (start, len, profile, exceptions) = (0, 1, Profile::new(1, 1), Vec::new());
        let record = ChunkRecord { start, len, profile, table: TableId(1), exceptions };
        let mut chunks = [record.clone()];
        place_anew(WriteId::default(), &mut chunks, &small);
        assert_eq!(chunks[0], record);
        place_anew(WriteId::default(), &mut chunks, &large);
        assert_eq!((chunks[0].table, chunks[0].exceptions.len()), (TableId(2), 1));
        assert!(!large.weakness(large.mapped(ChunkId::default(), &chunks[0])).is_serious(chunks[0].profile));
    }
}
