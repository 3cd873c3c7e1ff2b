//! Background work of the leader of a site that was rebuilt from a copy of its metadata, or rolled back. It compares all drives with
//! the copy, notes where shards have gone since, and brings back objects that are newer than the copy.

mod compare;
mod dropped;
mod recovery_order;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::search::{FORMAT_VERSION, has_obsolete_notes};
use mucura_metadata::{
    Completion, ForgetSearchNotes, FoundObject, FoundPlaces, FoundShards, FoundWhat, NewPlaces, PlaceShards,
    RebuildRecord, Record, SearchStage, Version, View, bucket, chunk, format_version, garbage_of_write,
    peers, recovery, unended_rebuild,
};
use mucura_types::{BackendId, ChunkId, DriveId, SessionId, WriteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::Objects;
use crate::shards::encode;
use crate::site::metadata::SiteMetadata;
use crate::site::topology::Topology;
use crate::site::unreadable::{UnreadableObject, versions_needing};
use crate::upkeep::found_bodies::{FoundBody, Strays};
use crate::upkeep::found_uploads::OpenUpload;
use crate::upkeep::recover_upload::PendingUpload;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
pub(super) use compare::place;

/// The most lost objects that one command names for the report, and that all do.
const LISTED_AT_ONCE: usize = 100;
const LISTED_MAX: usize = 1000;
/// The most objects that are remembered while the drives are compared.
const BODIES_MAX: usize = 50_000;
/// Time between two looks whether other drives have come.
const LOOK: Duration = Duration::from_secs(5);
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
    sessions_from: SessionId,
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
            sessions_from: record.sessions_from,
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
            // A linked site may still reveal a rollback.
            let idle =
                if metadata.read(peers).await?.is_empty() { Next::Finished } else { Next::after(LOOK) };
            return Ok(if has_more { Next::now() } else { idle });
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
        // A rollback adds sessions to those whose data is searched for.
        let is_outdated =
            |search: &Search| (search.sources, search.sessions_from) != (sources, state.sessions_from);
        self.search.take_if(|search| is_outdated(search) || search.stage == Stage::Done || self.is_requested);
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

    /// Names the objects whose chunks are still needed and lost, and notes that the search is complete.
    async fn finish(&self, search: &mut Search) -> Result<(), StoreError> {
        self.forget_dropped(search).await?;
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_note_of_a_finished_search_keeps_its_bytes() {
        mucura_recorded::replay!("store", Postcard: Sources);
    }
}
