//! Background work of the leader of a site that was rebuilt from a copy of its metadata. It compares what all drives hold with
//! the copy, notes where shards have gone since, and brings back objects that are newer than the copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use mucura_chunks::ShardHeader;
use mucura_metadata::{
    ChunkRecord, ExecuteError, FoundObject, FoundPlaces, FoundShards, FoundWhat, MOVED_CHUNKS_MAX, NewPlaces,
    PlaceShards, RebuildRecord, SearchStage, ShardException, View, chunks_from, garbage_of_write, rebuild,
    recovery,
};
use mucura_types::{BackendId, ChunkId, DriveId, SessionId, Timestamp, WriteId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::Objects;
use crate::shards::{ShardFault, ShardRef};
use crate::site::metadata::SiteMetadata;
use crate::site::settings::GC_GRACE_S;
use crate::site::topology::Topology;
use crate::upkeep::found_bodies::{Brought, FoundBody, Stray, Strays};
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// The most chunk records that are compared at once.
const ROWS_MAX: usize = 20_000;
/// The most objects that one command names for the report, and that the commands of one step do.
const LISTED_AT_ONCE: usize = 100;
const LISTED_MAX: usize = 1000;
/// The most objects that are remembered while the drives are compared.
const BODIES_MAX: usize = 50_000;
/// Time between two looks whether other drives have come.
const LOOK: Duration = Duration::from_secs(5);
const LIST_TIMEOUT: Duration = Duration::from_secs(30);
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Compares all drives with the metadata, and stores the objects that it finds again.
#[derive(Clone)]
pub(crate) struct ShardFinder {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) objects: Arc<Objects>,
}

pub(crate) struct FindShards {
    finder: ShardFinder,
    search: Option<Search>,
}

/// One comparison of all drives with the metadata.
struct Search {
    /// The drives of the site when it began. If they are others now, another search begins.
    epoch: u64,
    /// Drives that are being emptied and did not answer. If they answer after the search, another one begins.
    left_out: BTreeSet<DriveId>,
    stage: Stage,
    /// Where it goes on: behind this chunk.
    after: Option<ChunkId>,
    total: FoundShards,
    unknown: BTreeSet<FoundObject>,
    strays: Strays,
    /// Objects that are to be brought back, the oldest last.
    bodies: Vec<FoundBody>,
    /// Those that cannot be brought back yet.
    later: Vec<FoundBody>,
    /// From which write on there are more than were remembered. They come later.
    more_from: Option<WriteId>,
    /// Whether chunks are compared a second time, to find these.
    is_again: bool,
    /// The back end and the folder that are searched next; none once all were.
    next_folder: Option<(BackendId, u8)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Compares,
    SearchesBackends,
    BringsBack,
    Done,
}

/// Which drives hold the shards of a chunk, by position.
pub(crate) type Holders = BTreeMap<u8, Vec<DriveId>>;

impl FindShards {
    pub(crate) fn new(finder: ShardFinder) -> Self {
        Self { finder, search: None }
    }

    async fn begin(&self, record: &RebuildRecord, epoch: u64) -> Result<Search, StoreError> {
        let total = FoundShards { lost: 0, unknown: 0, ..record.found };
        self.finder.note_found(Vec::new(), &[], total, SearchStage::Begins).await?;
        Ok(Search {
            epoch,
            left_out: BTreeSet::new(),
            stage: Stage::Compares,
            after: None,
            total,
            unknown: BTreeSet::new(),
            strays: Strays::default(),
            bodies: Vec::new(),
            later: Vec::new(),
            more_from: None,
            is_again: false,
            next_folder: Some((BackendId(0), 0)),
        })
    }
}

impl Work for FindShards {
    const KIND: WorkKind = WorkKind {
        name: "find-shards",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never {
            because: "the site does not know where all its data is until this job is complete",
        },
        rest_max: Duration::from_secs(10),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (state, others) =
            self.finder.metadata.read(|view| Ok((rebuild(view)?, recovery(view)?.pending))).await?;
        let Some(state) = state.filter(|state| state.ended.is_none()) else { return Ok(Next::Finished) };
        if !others.is_empty() {
            return Err(StepFailed::new(
                "waiting for other sites to report which changes this site has lost",
            ));
        }
        let topology = self.finder.metadata.topology().await?;
        // Drives that are being emptied may be lost: nobody waits for them.
        let silent = topology.targets().filter(|target| !self.finder.objects.chunks.health.readable(*target));
        let leaves = |drive: &DriveId| topology.drives.get(drive).is_some_and(|drive| drive.leaves);
        let (silent, absent): (BTreeSet<DriveId>, BTreeSet<DriveId>) =
            silent.map(|target| target.drive).partition(leaves);
        if !absent.is_empty() {
            let absent: Vec<String> = absent.iter().map(DriveId::to_string).collect();
            return Err(StepFailed::new(format!(
                "drives {} are still missing. Join their machines again, or drain the drives that are lost",
                absent.join(", ")
            )));
        }
        let goes_on = |search: &Search| {
            search.epoch == topology.epoch
                && (search.stage != Stage::Done || search.left_out.is_subset(&silent))
        };
        let mut search = match self.search.take().filter(goes_on) {
            Some(search) => search,
            None => self.begin(&state, topology.epoch).await?,
        };
        if search.stage == Stage::Compares {
            search.left_out.extend(silent);
        }
        let done = self.finder.go_on(&mut search, &state, &topology, run).await;
        self.search = Some(search);
        done
    }
}

impl ShardFinder {
    async fn go_on(
        &self,
        search: &mut Search,
        state: &RebuildRecord,
        topology: &Topology,
        run: &WorkRun,
    ) -> Result<Next, StepFailed> {
        match search.stage {
            Stage::Compares => self.compare(search, state, topology, run).await?,
            Stage::SearchesBackends => self.search_next_folder(search, state, topology).await?,
            Stage::BringsBack => self.bring_next_back(search, state).await?,
            Stage::Done => {
                // Shards that nothing knows are removed later. Until then, a drive may come that was forgotten.
                let now = Timestamp(self.metadata.consensus.clock().now_ms());
                let age_ms = state.searched.map_or(0, |searched| now.since_ms(searched));
                if Duration::from_millis(age_ms) < self.metadata.settings().await?.seconds(&GC_GRACE_S) {
                    return Ok(Next::after(LOOK));
                }
                self.note_found(Vec::new(), &[], state.found, SearchStage::Ends).await?;
                return Ok(Next::Finished);
            }
        }
        if search.stage == Stage::Done {
            run.completed(self.metadata.clock.now_ms());
        }
        Ok(Next::now())
    }

    /// Notes in the metadata what was found.
    async fn note_found(
        &self,
        chunks: Vec<NewPlaces>,
        objects: &[FoundObject],
        total: FoundShards,
        stage: SearchStage,
    ) -> Result<(), StoreError> {
        let command = PlaceShards(FoundPlaces { chunks, objects: objects.to_vec(), total, stage });
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }

    /// Compares the next chunks, by their ids, with what the drives hold of them.
    async fn compare(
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

        let (mut total, mut chunks, mut lost) = (search.total, Vec::new(), Vec::new());
        for (id, record, is_garbage) in rows.into_iter().filter(|(id, ..)| *id < end) {
            let holders = held.remove(&id).unwrap_or_default();
            run.advance(1);
            if is_garbage || topology.mapped(id, &record).is_empty() {
                continue;
            }
            if holders.len() < record.profile.data() {
                total.lost += u64::from(!search.is_again);
                let header = self.any_header(id, &holders, topology).await?;
                let object = header.map(|header| object(&header, FoundWhat::Lost));
                tracing::warn!(chunk = %id, ?object, "too few shards of a chunk are left");
                lost.extend(object);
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
        let mut unknown = Vec::new();
        // Nothing is noted before this has succeeded, so that the step can be repeated.
        for stray in self.read_strays(whole, topology, state).await? {
            match stray {
                Stray::Body(body) if search.bodies.len() < BODIES_MAX => search.bodies.push(*body),
                Stray::Body(body) => {
                    search.more_from.get_or_insert(body.write());
                }
                Stray::Unknown(object) => {
                    if !search.unknown.contains(&object) {
                        total.unknown += 1;
                        tracing::warn!(bucket = %object.bucket, key = %String::from_utf8_lossy(&object.key), "an object is newer than the copy and cannot be reassembled");
                        unknown.push(object.clone());
                    }
                    if search.unknown.len() < BODIES_MAX {
                        search.unknown.insert(object);
                    }
                }
            }
        }
        search.strays = strays;
        // Only so many fit one entry of the log.
        while !chunks.is_empty() {
            let rest = chunks.split_off(chunks.len().min(MOVED_CHUNKS_MAX));
            self.note_found(std::mem::replace(&mut chunks, rest), &[], total, SearchStage::GoesOn).await?;
        }
        for objects in [lost, unknown].concat().chunks(LISTED_AT_ONCE).take(LISTED_MAX / LISTED_AT_ONCE) {
            self.note_found(Vec::new(), objects, total, SearchStage::GoesOn).await?;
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

    /// Searches the next folder of the back ends, or goes on to bring back what was found.
    async fn search_next_folder(
        &self,
        search: &mut Search,
        state: &RebuildRecord,
        topology: &Topology,
    ) -> Result<(), StepFailed> {
        let in_use = |(from, folder): (BackendId, u8)| {
            let (id, _) = topology.backends.range(from..).find(|(_, record)| !record.is_given_up)?;
            Some((*id, folder))
        };
        search.next_folder = search.next_folder.and_then(in_use);
        let Some((backend, folder)) = search.next_folder.filter(|_| search.bodies.len() < BODIES_MAX) else {
            search.bodies.sort_by_key(FoundBody::origin);
            search.bodies.dedup_by_key(|body| body.origin());
            search.bodies.sort_by_key(|body| std::cmp::Reverse(body.begun()));
            search.stage = Stage::BringsBack;
            return Ok(());
        };
        for stray in self.search_folder(backend, folder, state).await? {
            match stray {
                Stray::Body(body) => search.bodies.push(*body),
                Stray::Unknown(object) if search.unknown.contains(&object) => {}
                Stray::Unknown(object) => {
                    search.total.unknown += 1;
                    self.note_found(
                        Vec::new(),
                        std::slice::from_ref(&object),
                        search.total,
                        SearchStage::GoesOn,
                    )
                    .await?;
                    search.unknown.extend((search.unknown.len() < BODIES_MAX).then_some(object));
                }
            }
        }
        search.next_folder =
            Some(folder.checked_add(1).map_or((BackendId(backend.0 + 1), 0), |next| (backend, next)));
        Ok(())
    }

    /// Brings the next object back, or ends the search if there is none.
    async fn bring_next_back(&self, search: &mut Search, state: &RebuildRecord) -> Result<(), StepFailed> {
        let Some(body) = search.bodies.last_mut() else {
            if !search.later.is_empty() {
                search.bodies = search.later.drain(..).rev().collect();
                return Err(StepFailed::new(
                    "some objects cannot be recovered yet: drives are full, the import of their bucket must be \
                     finished again, or other sites have not reported which changes this site has lost",
                ));
            }
            if search.next_folder.is_some() {
                search.stage = Stage::SearchesBackends;
                return Ok(());
            }
            if let Some(write) = search.more_from.take() {
                let from = before(ChunkId { write, number: 0 });
                (search.stage, search.after, search.is_again) = (Stage::Compares, Some(from), true);
                return Ok(());
            }
            self.note_found(Vec::new(), &[], search.total, SearchStage::Whole).await?;
            let FoundShards { objects, unknown, .. } = search.total;
            tracing::info!(
                objects,
                unknown,
                "the recovery of objects that are newer than the copy is complete"
            );
            search.stage = Stage::Done;
            return Ok(());
        };
        let outcome = self.bring_back(body, state).await?;
        let Some(body) = search.bodies.pop() else { return Ok(()) };
        let what = match outcome {
            Brought::Back => FoundWhat::CameBack,
            Brought::Never => FoundWhat::Unknown,
            Brought::Replaced => return Ok(()),
            Brought::Later => {
                search.later.push(body);
                return Ok(());
            }
        };
        match what {
            FoundWhat::CameBack => search.total.objects += 1,
            FoundWhat::Lost | FoundWhat::Unknown => search.total.unknown += 1,
        }
        Ok(self.note_found(Vec::new(), &[body.object(what)], search.total, SearchStage::GoesOn).await?)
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

/// The object that a shard belongs to.
pub(crate) fn object(header: &ShardHeader, what: FoundWhat) -> FoundObject {
    FoundObject { what, bucket: header.bucket, key: header.key.clone().into() }
}

/// The exceptions of a chunk whose shards are on these drives.
fn place(mapped: &[DriveId], record: &ChunkRecord, holders: &Holders) -> Vec<ShardException> {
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
fn before(ChunkId { write: WriteId { session, counter }, number }: ChunkId) -> ChunkId {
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
