//! Background work of the leader of a site that was rebuilt from a copy of its metadata. It compares what all drives hold with
//! the copy, notes where shards have gone since, and brings back objects that are newer than the copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use mucura_chunks::ShardHeader;
use mucura_metadata::search::{FORMAT_VERSION, has_obsolete_notes};
use mucura_metadata::{
    ChunkRecord, Completion, ExecuteError, ForgetSearchNotes, FoundObject, FoundPlaces, FoundShards,
    FoundWhat, MOVED_CHUNKS_MAX, NewPlaces, PlaceShards, RebuildRecord, Record, SearchStage, ShardException,
    Version, View, bucket, chunk, chunks_from, format_version, garbage_of_write, recovery, unended_rebuild,
};
use mucura_types::{BackendId, ChunkId, DriveId, SessionId, WriteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::Objects;
use crate::shards::{ShardFault, ShardRef, encode};
use crate::site::metadata::SiteMetadata;
use crate::site::topology::Topology;
use crate::site::unreadable::{UnreadableObject, versions_needing};
use crate::upkeep::found_bodies::{FoundBody, Strays, sort_for_recovery};
use crate::upkeep::found_uploads::OpenUpload;
use crate::upkeep::recover_body::Attempt;
use crate::upkeep::recover_upload::PendingUpload;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// The most chunk records that are compared at once.
const ROWS_MAX: usize = 20_000;
/// The most lost objects that one command names for the report, and that all do.
const LISTED_AT_ONCE: usize = 100;
const LISTED_MAX: usize = 1000;
/// The most objects that are remembered while the drives are compared.
const BODIES_MAX: usize = 50_000;
/// Time between two looks whether other drives have come.
const LOOK: Duration = Duration::from_secs(5);
const PARTS_AT_ONCE: usize = 8;
const NOT_YET: &str = "some objects cannot be recovered yet: the import of their bucket must be finished again, \
    or other sites have not reported which changes this site has lost";
const LIST_TIMEOUT: Duration = Duration::from_secs(30);
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
pub(super) const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Compares all drives with the metadata, and stores the objects that it finds again.
#[derive(Clone)]
pub(crate) struct ShardFinder {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) objects: Arc<Objects>,
    pub(crate) part_bytes_max: u64,
}

pub(crate) struct FindShards {
    finder: ShardFinder,
    search: Option<Search>,
    /// Whether an operator has asked for another search, which has not begun yet.
    is_requested: bool,
}

/// A digest of the drives and back ends that a search reads. If they change, another search begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Sources([u8; 32]);

impl Record for Sources {
    const NAME: &str = "searched sources";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl Sources {
    fn of(topology: &Topology, left_out: &BTreeSet<DriveId>) -> Self {
        let drives = topology.targets().filter(|target| !left_out.contains(&target.drive));
        let drives: Vec<_> = drives.map(|target| (target.drive, target.node, target.store)).collect();
        let backends = topology.backends.iter().filter(|(_, record)| !record.is_given_up);
        let backends: Vec<_> = backends.map(|(id, record)| (id, &record.endpoint)).collect();
        Self(blake3::hash(&encode(&(drives, backends))).into())
    }
}

/// One comparison of all drives with the metadata.
struct Search {
    sources: Sources,
    /// Drives that are being emptied and did not answer.
    left_out: BTreeSet<DriveId>,
    stage: Stage,
    /// Where it goes on: behind this chunk.
    after: Option<ChunkId>,
    total: FoundShards,
    /// Chunks with too few shards. They are no loss if a newer copy of their body is found.
    lost: BTreeMap<ChunkId, Option<FoundObject>>,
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
    /// The uploads that are to be assembled, the oldest last, and those that cannot be yet.
    uploads: Vec<PendingUpload>,
    later_uploads: Vec<PendingUpload>,
    /// The keys of which parts were found. Their later objects wait for the assembly, because a version cannot always be
    /// inserted between two recovered ones. Short hashes bound the set, and a collision only makes an object wait.
    keys_with_parts: BTreeSet<[u8; 3]>,
    /// These objects, the oldest first.
    after_uploads: Vec<FoundBody>,
    /// The last open upload that was examined.
    last_upload: Option<OpenUpload>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Compares,
    SearchesBackends,
    BringsBack,
    AssemblesUploads,
    Done,
}

/// Which drives hold the shards of a chunk, by position.
pub(crate) type Holders = BTreeMap<u8, Vec<DriveId>>;

impl FindShards {
    pub(crate) fn new(finder: ShardFinder) -> Self {
        Self { finder, search: None, is_requested: false }
    }

    async fn begin(
        &mut self,
        record: &RebuildRecord,
        sources: Sources,
        left_out: BTreeSet<DriveId>,
    ) -> Result<Search, StoreError> {
        let total = FoundShards { moved: record.found.moved, ..FoundShards::default() };
        self.finder.note_found(Vec::new(), &[], total, SearchStage::Begins).await?;
        while self.finder.forget_notes().await? == Completion::More {}
        self.finder.note_open_uploads(record).await?;
        self.is_requested = false;
        Ok(Search {
            sources,
            left_out,
            stage: Stage::Compares,
            after: None,
            total,
            lost: BTreeMap::new(),
            strays: Strays::default(),
            bodies: Vec::new(),
            later: Vec::new(),
            more_from: None,
            is_again: false,
            next_folder: Some((BackendId(0), 0)),
            uploads: Vec::new(),
            later_uploads: Vec::new(),
            keys_with_parts: BTreeSet::new(),
            after_uploads: Vec::new(),
            last_upload: None,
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
        let metadata = self.finder.metadata.clone();
        let read =
            |view: &dyn View| Ok((unended_rebuild(view)?, recovery(view)?.pending, format_version(view)?));
        let (state, others, format_version) = metadata.read(read).await?;
        let Some(state) = state else {
            let has_more = metadata.read(has_obsolete_notes).await?
                && self.finder.forget_notes().await? == Completion::More;
            return Ok(if has_more { Next::now() } else { Next::Finished });
        };
        self.is_requested |= run.is_requested();
        if format_version < FORMAT_VERSION {
            return Err(StepFailed::new("the search needs format version 15: upgrade all nodes"));
        }
        if !others.is_empty() {
            return Err(StepFailed::new(
                "waiting for other sites to report which changes this site has lost",
            ));
        }
        let topology = metadata.topology().await?;
        // Drives that are being emptied may be lost: nobody waits for them.
        let silent = topology.targets().filter(|target| !self.finder.objects.chunks.health.readable(*target));
        let leaves = |drive: &DriveId| topology.drives.get(drive).is_some_and(|drive| drive.leaves);
        let (silent, absent): (BTreeSet<DriveId>, BTreeSet<DriveId>) =
            silent.map(|target| target.drive).partition(leaves);
        let sources = Sources::of(&topology, &silent);
        self.search
            .take_if(|search| search.sources != sources || search.stage == Stage::Done || self.is_requested);
        if let Some(searched) = state.searched.filter(|_| self.search.is_none() && !self.is_requested)
            && metadata.noted_or_anew(Self::KIND.name).await? == Some(sources)
        {
            run.completed(searched.0);
            return Ok(Next::after(LOOK));
        }
        if !absent.is_empty() {
            let absent: Vec<String> = absent.iter().map(DriveId::to_string).collect();
            return Err(StepFailed::new(format!(
                "drives {} are still missing. Join their machines again, or drain the drives that are lost",
                absent.join(", ")
            )));
        }
        let mut search = match self.search.take() {
            Some(search) => search,
            None => self.begin(&state, sources, silent).await?,
        };
        let done = match search.stage {
            Stage::Compares => self.finder.compare(&mut search, &state, &topology, run).await,
            Stage::SearchesBackends => self.finder.search_next_folder(&mut search, &state, &topology).await,
            Stage::BringsBack => self.finder.bring_next_back(&mut search).await,
            Stage::AssemblesUploads | Stage::Done => self.finder.assemble_next(&mut search, &state).await,
        };
        self.search = Some(search);
        done.map(|()| Next::now())
    }
}

impl ShardFinder {
    async fn forget_notes(&self) -> Result<Completion, StoreError> {
        self.metadata.gateway.repeatable(ForgetSearchNotes, Instant::now() + PROPOSE_TIMEOUT).await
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
            sort_for_recovery(&mut search.bodies);
            search.stage = Stage::BringsBack;
            return Ok(());
        };
        search.bodies.extend(self.search_folder(backend, folder, state).await?);
        search.next_folder =
            Some(folder.checked_add(1).map_or((BackendId(backend.0 + 1), 0), |next| (backend, next)));
        Ok(())
    }

    /// Brings the next object or the next parts back, or goes on to the next stage.
    async fn bring_next_back(&self, search: &mut Search) -> Result<(), StepFailed> {
        let name = |body: &FoundBody| {
            let [first, second, third, ..] =
                *blake3::hash(&encode(&(body.label.bucket, &body.label.key))).as_bytes();
            [first, second, third]
        };
        if let Some(next) = search.bodies.last() {
            // The order matters only among whole objects.
            let parts = search
                .bodies
                .iter()
                .rev()
                .take(PARTS_AT_ONCE)
                .take_while(|body| body.part(self.part_bytes_max).is_some())
                .count();
            if parts == 0
                && search.after_uploads.len() < BODIES_MAX
                && search.keys_with_parts.contains(&name(next))
            {
                search.after_uploads.extend(search.bodies.pop());
                return Ok(());
            }
            search.keys_with_parts.extend(search.bodies.iter().rev().take(parts).map(name));
            let (mut bodies, mut result) =
                (search.bodies.split_off(search.bodies.len() - parts.max(1)), Ok(()));
            let attempts = join_all(Vec::from_iter(bodies.iter_mut().map(|body| self.recover(body)))).await;
            for (body, attempt) in bodies.into_iter().zip(attempts) {
                match attempt {
                    Ok(Attempt::Done) => {}
                    Ok(Attempt::Later) => search.later.push(body),
                    Err(error) => {
                        search.bodies.push(body);
                        result = Err(error.into());
                    }
                }
            }
            return result;
        }
        if !search.later.is_empty() {
            search.bodies = search.later.drain(..).rev().collect();
            return Err(StepFailed::new(NOT_YET));
        }
        if search.next_folder.is_some() {
            search.stage = Stage::SearchesBackends;
        } else if let Some(write) = search.more_from.take() {
            let from = before(ChunkId { write, number: 0 });
            (search.stage, search.after, search.is_again) = (Stage::Compares, Some(from), true);
        } else {
            (search.uploads, search.stage) = (self.pending_uploads().await?, Stage::AssemblesUploads);
            search.after_uploads.sort_by_key(|body| body.written);
            search.bodies = search.after_uploads.drain(..).rev().collect();
        }
        Ok(())
    }

    /// Makes a file of the oldest upload or waiting object, or ends the search if there is none.
    async fn assemble_next(&self, search: &mut Search, state: &RebuildRecord) -> Result<(), StepFailed> {
        if let Some(body) = search.bodies.last_mut()
            && search.uploads.last().is_none_or(|upload| body.written < upload.written)
        {
            let attempt = self.recover(body).await?;
            search.later.extend(search.bodies.pop().filter(|_| attempt == Attempt::Later));
            return Ok(());
        }
        if let Some(upload) = search.uploads.last_mut() {
            let attempt = Box::pin(self.recover_upload(upload, state)).await?;
            search.later_uploads.extend(search.uploads.pop().filter(|_| attempt == Attempt::Later));
            return Ok(());
        }
        if !search.later_uploads.is_empty() || !search.later.is_empty() {
            search.bodies = search.later.drain(..).rev().collect();
            search.uploads = search.later_uploads.drain(..).rev().collect();
            return Err(StepFailed::new(NOT_YET));
        }
        search.last_upload = self.report_open_uploads(search.last_upload.clone(), state).await?;
        if search.last_upload.is_none() {
            self.finish(search).await?;
        }
        Ok(())
    }

    /// Names the objects whose chunks are still needed and lost, and notes that the search is complete.
    async fn finish(&self, search: &mut Search) -> Result<(), StoreError> {
        let mut lost = search.lost.clone();
        let still_lost = move |view: &dyn View| {
            for id in Vec::from_iter(lost.keys().copied()) {
                if garbage_of_write(view, id.write)?.is_some() || chunk(view, id)?.is_none() {
                    lost.remove(&id);
                }
            }
            Ok(lost)
        };
        let lost = self.metadata.scan(still_lost).await?;
        let replaced = (search.lost.len() - lost.len()) as u64;
        let total = FoundShards { lost: search.total.lost.saturating_sub(replaced), ..search.total };
        let writes =
            BTreeSet::from_iter(lost.iter().filter(|(_, name)| name.is_none()).map(|(chunk, _)| chunk.write));
        let mut objects: BTreeSet<FoundObject> = lost.into_values().flatten().collect();
        // Without any shard, only the versions tell the names.
        if !writes.is_empty() {
            for UnreadableObject { bucket: name, key, .. } in
                versions_needing(&self.metadata, writes, BTreeSet::new()).await?.1
            {
                let record = self.metadata.read(move |view| bucket(view, &name)).await?;
                objects.extend(record.map(|record| FoundObject {
                    what: FoundWhat::Lost,
                    bucket: record.id,
                    key,
                }));
            }
        }
        for objects in Vec::from_iter(objects.into_iter().take(LISTED_MAX)).chunks(LISTED_AT_ONCE) {
            self.note_found(Vec::new(), objects, total, SearchStage::GoesOn).await?;
        }
        self.metadata.note(FindShards::KIND.name, &search.sources).await?;
        self.note_found(Vec::new(), &[], total, SearchStage::Whole).await?;
        tracing::info!("the recovery of objects that are newer than the copy is complete");
        search.stage = Stage::Done;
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
pub(super) fn place(mapped: &[DriveId], record: &ChunkRecord, holders: &Holders) -> Vec<ShardException> {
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

    #[test]
    fn the_note_of_a_finished_search_keeps_its_bytes() {
        mucura_recorded::replay!("store", Postcard: Sources);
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
