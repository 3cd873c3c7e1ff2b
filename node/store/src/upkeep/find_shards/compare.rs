//! Compares the shards on all drives with the chunk records of the metadata copy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::try_join_all;
use mucura_chunks::ShardHeader;
use mucura_metadata::{
    ChunkRecord, ExecuteError, FoundObject, FoundWhat, MOVED_CHUNKS_MAX, NewPlaces, RebuildRecord,
    SearchStage, ShardException, View, chunks_from, garbage_of_write,
};
use mucura_types::{ChunkId, DriveId, SessionId, WriteId};
use tokio::time::Instant;

use super::{BODIES_MAX, Holders, Search, ShardFinder, Stage};
use crate::shards::{ShardFault, ShardRef};
use crate::site::topology::Topology;
use crate::work::{StepFailed, WorkRun};

/// The most chunk records that are compared at once.
const ROWS_MAX: usize = 20_000;
const LIST_TIMEOUT: Duration = Duration::from_secs(30);
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

impl ShardFinder {
    /// Compares the next chunks, by their ids, with what the drives hold of them.
    pub(super) async fn compare(
        &self,
        search: &mut Search,
        state: &RebuildRecord,
        topology: &Topology,
        run: &WorkRun,
    ) -> Result<(), StepFailed> {
        // What was written since the site was rebuilt is where the metadata says.
        let first_new = ChunkId { write: WriteId { session: state.sessions_from, counter: 0 }, number: 0 };
        let (mut held, mut end) = self.list_shards(search, topology, first_new).await?;
        let after = search.after;
        let read = move |view: &dyn View| {
            let rows = chunks_from(view, after, ROWS_MAX)?;
            let known = |(id, row): (ChunkId, ChunkRecord)| {
                Ok((id, row, garbage_of_write(view, id.write)?.is_some()))
            };
            rows.into_iter().map(known).collect::<Result<Vec<_>, ExecuteError>>()
        };
        let rows = self.metadata.scan(read).await?;
        if rows.len() == ROWS_MAX
            && let Some((last, ..)) = rows.last()
        {
            end = end.min(*last);
        }
        held.retain(|id, _| *id < end);

        let (mut total, mut chunks) = (search.total, Vec::new());
        for (id, record, is_garbage) in rows.into_iter().filter(|(id, ..)| *id < end) {
            let holders = held.remove(&id).unwrap_or_default();
            run.advance(1);
            if is_garbage || topology.mapped(id, &record).is_empty() {
                continue;
            }
            if holders.len() < record.profile.data() {
                total.lost += u64::from(!search.is_again);
                let header = self.any_header(id, &holders, topology).await?;
                let object = header.map(|header| FoundObject {
                    what: FoundWhat::Lost,
                    bucket: header.bucket,
                    key: header.key.into(),
                });
                tracing::warn!(chunk = %id, ?object, "too few shards of a chunk are left");
                search.lost.extend((search.lost.len() < BODIES_MAX).then_some((id, object)));
            }
            let exceptions = place(topology.mapped(id, &record), &record, &holders);
            if exceptions != record.exceptions {
                total.moved += u64::from(exceptions.iter().any(|exception| exception.at.is_some()));
                chunks.push(NewPlaces { chunk: id, before: record.exceptions, after: exceptions });
            }
        }
        // What is left, the metadata does not know.
        let mut strays = search.strays.clone();
        strays.add(held);
        let whole = strays.take_before(end.write);
        // Nothing is noted before this has succeeded, so that the step can be repeated.
        for body in self.read_strays(whole, topology, state).await? {
            match search.bodies.len() < BODIES_MAX {
                true => search.bodies.push(body),
                false => search.more_from = search.more_from.or(Some(body.write)),
            }
        }
        search.strays = strays;
        // Only so many fit one entry of the log.
        while !chunks.is_empty() {
            let rest = chunks.split_off(chunks.len().min(MOVED_CHUNKS_MAX));
            self.note_found(std::mem::replace(&mut chunks, rest), &[], total, SearchStage::GoesOn).await?;
        }
        (search.total, search.after) = (total, Some(before(end)));
        if end == first_new {
            self.note_found(Vec::new(), &[], total, SearchStage::Compared).await?;
            search.stage = Stage::SearchesBackends;
            tracing::info!(
                moved = total.moved,
                lost = total.lost,
                "all drives were compared with the metadata copy"
            );
        }
        Ok(())
    }

    /// The next shards on all drives, by chunk, and the chunk before which none is missing from this list.
    async fn list_shards(
        &self,
        search: &Search,
        topology: &Topology,
        first_new: ChunkId,
    ) -> Result<(BTreeMap<ChunkId, Holders>, ChunkId), StepFailed> {
        let after = search.after.map(|chunk| ShardRef { chunk, position: u8::MAX });
        let deadline = Instant::now() + LIST_TIMEOUT;
        let asked = topology.targets().filter(|target| !search.left_out.contains(&target.drive));
        let lists = asked.map(|target| async move {
            let names = self.objects.chunks.shards.list(target, after, deadline).await;
            names.map(|names| (target.drive, names)).map_err(|fault| {
                StepFailed::new(format!("list the shards on drive {}: {fault}", target.drive))
            })
        });
        let (mut held, mut end) = (BTreeMap::<ChunkId, Holders>::new(), first_new);
        for (drive, names) in try_join_all(lists).await? {
            end = end.min(names.next.map_or(first_new, |next| next.chunk));
            for ShardRef { chunk, position } in names.shards {
                held.entry(chunk).or_default().entry(position).or_default().push(drive);
            }
        }
        Ok((held, end))
    }

    /// The header of a shard of a chunk; none if no drive can read one.
    pub(crate) async fn any_header(
        &self,
        chunk: ChunkId,
        holders: &Holders,
        topology: &Topology,
    ) -> Result<Option<ShardHeader>, StepFailed> {
        let mut failed = None;
        for (position, drives) in holders {
            for target in drives.iter().filter_map(|drive| topology.target(*drive)) {
                let shard = ShardRef { chunk, position: *position };
                let header =
                    self.objects.chunks.shards.header(target, shard, Instant::now() + HEADER_TIMEOUT).await;
                match header {
                    Ok(header) => return Ok(Some(header)),
                    Err(ShardFault::NotFound | ShardFault::Corrupt) => {}
                    // One that is being emptied may be gone.
                    Err(_) if topology.drives.get(&target.drive).is_some_and(|drive| drive.leaves) => {}
                    Err(fault) => failed = Some(format!("read a shard on drive {}: {fault}", target.drive)),
                }
            }
        }
        failed.map_or(Ok(None), |reason| Err(StepFailed::new(reason)))
    }
}

/// The exceptions of a chunk whose shards are on these drives.
pub(crate) fn place(mapped: &[DriveId], record: &ChunkRecord, holders: &Holders) -> Vec<ShardException> {
    let positions = (0u8..).zip(mapped);
    positions
        .filter_map(|(position, home)| {
            let drives: BTreeSet<DriveId> = holders.get(&position).into_iter().flatten().copied().collect();
            if drives.contains(home) {
                return None;
            }
            let known = record.exception(usize::from(position)).and_then(|exception| exception.at);
            let at = known.filter(|drive| drives.contains(drive)).or_else(|| drives.first().copied());
            Some(ShardException { position, at })
        })
        .collect()
}

/// The greatest id below this one, which must not be the first of all.
pub(super) fn before(ChunkId { write: WriteId { session, counter }, number }: ChunkId) -> ChunkId {
    let of = |session, counter, number| ChunkId { write: WriteId { session, counter }, number };
    if let Some(number) = number.checked_sub(1) {
        return of(session, counter, number);
    }
    match counter.checked_sub(1) {
        Some(counter) => of(session, counter, u32::MAX),
        None => of(SessionId(session.0.saturating_sub(1)), u64::MAX, u32::MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_types::{Profile, TableId};
    use proptest::prelude::*;

    #[test]
    fn shards_are_placed_where_they_were_found() {
        let mapped = [1, 2, 3].map(DriveId);
        let exception = |position, at: Option<u32>| ShardException { position, at: at.map(DriveId) };
        let record = ChunkRecord {
            start: 0,
            len: 1,
            profile: Profile::new(2, 1),
            table: TableId(1),
            exceptions: vec![exception(0, Some(9)), exception(1, Some(7))],
        };
        let holders = |held: &[(u8, &[u32])]| -> Holders {
            held.iter().map(|(position, at)| (*position, at.iter().copied().map(DriveId).collect())).collect()
        };
        let placed = |held| place(&mapped, &record, &holders(held));
        assert_eq!(placed(&[(0, &[1]), (1, &[8, 2]), (2, &[3])]), []);
        assert_eq!(
            placed(&[(0, &[1]), (1, &[4, 7]), (2, &[5])]),
            [exception(1, Some(7)), exception(2, Some(5))]
        );
        assert_eq!(placed(&[(0, &[1]), (2, &[3])]), [exception(1, None)]);
    }

    proptest! {
        #[test]
        fn nothing_lies_between_a_chunk_and_the_one_before(ids in any::<(u64, u64, u32)>(), other in any::<(u64, u64, u32)>()) {
            let id = |(session, counter, number)| ChunkId {
                write: WriteId { session: SessionId(session), counter }, number
            };
            prop_assume!(ids != (0, 0, 0));
            let (this, other) = (id(ids), id(other));
            prop_assert!(before(this) < this);
            prop_assert!(other <= before(this) || other >= this);
        }
    }
}
