//! Background work that keeps copies of all metadata on this node's drives, so that a site can be recovered whose nodes have
//! all lost theirs.

mod earlier;
mod reading;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use mucura_chunks::{Drive, DriveState};
use mucura_consensus::{Consensus, CopyProgress, MetadataCopy};
use mucura_metadata::rebuild;
use mucura_runtime::Runtime;
use mucura_types::{MIB, StoreId, Timestamp};
use tokio::time::{Instant, timeout};

use crate::shards::Keeper;
use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

pub use reading::CopyPiece;
pub(crate) use reading::WholeCopies;

/// The name of this work.
pub const METADATA_COPIES: &str = "metadata-copies";
/// The directory of a drive that holds copies of the metadata.
pub const COPIES_DIR: &str = "metadata";
/// Begins the name of a directory beside it, which keeps the copies from before a rebuild until its hold ends.
pub const EARLIER_COPIES_PREFIX: &str = "metadata-before-";
/// How old a copy may become while the metadata changes.
const PERIOD: Duration = Duration::from_secs(1);
/// How long a disk may take for one step of a copy.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a disk that took longer is left alone, if there is another one.
const AVOIDED: Duration = Duration::from_secs(600);
/// How long the steps of one copy go on before the others get their turn.
const TURN: Duration = Duration::from_secs(2);
/// From so many nodes on, one copy on each is enough; with fewer, each node has two.
const NODES_FOR_ONE: usize = 3;
/// A copy grows by what changes. It is written anew when it has become so much larger than twice its first size.
const GROWTH_BYTES: u64 = 64 * MIB as u64;

pub(crate) struct CopyMetadata {
    metadata: Arc<SiteMetadata>,
    runtime: Runtime,
    keeper: Arc<Keeper>,
    whole: Arc<WholeCopies>,
    /// By the id of the drive's directory: a replacement has another one.
    drives: BTreeMap<StoreId, Copies>,
}

/// The copies on one drive.
struct Copies {
    drive: Drive,
    /// The machine, but with a thread for this drive alone, as its disk may hang.
    runtime: Runtime,
    current: Option<Copy>,
    /// Takes the place of the current one once it is whole.
    next: Option<Copy>,
    /// Until then, other drives are taken rather than this one, which was too slow.
    avoided_until: Option<Instant>,
    /// The last rebuild for which the earlier copies were set aside or removed, and whether its hold had ended.
    handled_rebuild: Option<(Timestamp, bool)>,
}

struct Copy {
    file: MetadataCopy,
    progress: CopyProgress,
}

impl CopyMetadata {
    pub(crate) fn new(
        metadata: Arc<SiteMetadata>,
        runtime: Runtime,
        keeper: Arc<Keeper>,
        whole: Arc<WholeCopies>,
    ) -> Self {
        Self { metadata, runtime, keeper, whole, drives: BTreeMap::new() }
    }

    /// Chooses the drives that are to have a copy, and ends the copies on others. Those that have one already come first.
    async fn choose_drives(&mut self) -> Result<Vec<StoreId>, StepFailed> {
        let topology = self.metadata.topology().await?;
        let nodes: BTreeSet<_> = topology.drives.values().map(|record| record.node).collect();
        let wanted = if nodes.len() < NODES_FOR_ONE { 2 } else { 1 };
        let served: BTreeMap<StoreId, Drive> = self
            .keeper
            .drives()
            .into_iter()
            .filter(|drive| !drive.is_read_only())
            .map(|drive| (drive.identity().store, drive))
            .collect();
        self.drives.retain(|store, copies| {
            served.contains_key(store) && !matches!(copies.drive.state(), DriveState::Failed { .. })
        });
        for (store, drive) in served {
            self.drives.entry(store).or_insert_with(|| {
                let blocking = self.runtime.blocking.separate(1);
                Copies::new(drive, Runtime { blocking, ..self.runtime.clone() })
            });
        }
        // A full drive has room for a copy in its reserve, and is better than none.
        let order = |(store, copies): (&StoreId, &Copies)| {
            let has_none = copies.current.is_none();
            (copies.is_avoided(), has_none && copies.drive.state() == DriveState::Full, has_none, *store)
        };
        let mut all: Vec<(bool, bool, bool, StoreId)> = self.drives.iter().map(order).collect();
        all.sort();
        all.truncate(wanted);
        if all.first().is_some_and(|(is_slow, ..)| !is_slow) {
            all.retain(|(is_slow, ..)| !is_slow);
        }
        let chosen: Vec<StoreId> = all.into_iter().map(|(.., store)| store).collect();
        for (store, copies) in &mut self.drives {
            if !chosen.contains(store) {
                (copies.current, copies.next) = (None, None);
            }
        }
        Ok(chosen)
    }
}

impl Copies {
    fn new(drive: Drive, runtime: Runtime) -> Self {
        Self { drive, runtime, current: None, next: None, avoided_until: None, handled_rebuild: None }
    }

    fn is_avoided(&self) -> bool {
        self.avoided_until.is_some_and(|until| Instant::now() < until)
    }

    /// Brings the copy up to date, or some way towards it. Returns whether it is.
    async fn keep_up(&mut self, consensus: &Consensus) -> Result<bool, StepFailed> {
        let mut current = match self.current.take() {
            Some(current) => current,
            None => self.begin(consensus).await?,
        };
        let was_whole = current.progress.reached.is_some();
        self.in_time(current.catch_up()).await?;
        let (is_current, is_whole) = (current.progress.is_current, current.progress.reached.is_some());
        let is_long = current.is_long();
        let path = self.current.insert(current).file.path().to_owned();
        if is_whole && !was_whole {
            self.clean(move |found| found != path).await?;
        }
        if is_long || self.next.is_some() {
            self.renew(consensus).await?;
        }
        Ok(is_current)
    }

    /// Writes the copy anew while the current one is still kept up.
    async fn renew(&mut self, consensus: &Consensus) -> Result<(), StepFailed> {
        let mut next = match self.next.take() {
            Some(next) => next,
            None => self.begin(consensus).await?,
        };
        self.in_time(next.catch_up()).await?;
        if next.progress.reached.is_none() {
            self.next = Some(next);
            return Ok(());
        }
        let path = self.current.insert(next).file.path().to_owned();
        self.clean(move |found| found != path).await
    }

    async fn begin(&mut self, consensus: &Consensus) -> Result<Copy, StepFailed> {
        self.check_mounted().await?;
        // What broke off is of no use, and would fill the drive.
        self.clean(|found| found.extension().is_some_and(|extension| extension == "part")).await?;
        let (dir, runtime) = (self.drive.dir().join(COPIES_DIR), self.runtime.clone());
        let begin = async { consensus.begin_copy(&runtime, &dir).await.map_err(StepFailed::new) };
        Ok(Copy { file: self.in_time(begin).await?, progress: CopyProgress::default() })
    }

    /// A disk that was unmounted leaves a directory in which nothing may be written.
    async fn check_mounted(&mut self) -> Result<(), StepFailed> {
        let (dir, runtime) = (self.drive.dir().to_owned(), self.runtime.clone());
        let found =
            self.in_time(async { Drive::identify(&runtime, &dir).await.map_err(StepFailed::new) }).await?;
        if found.store != self.drive.identity().store {
            return Err(StepFailed::new(format!("{} is another drive", dir.display())));
        }
        Ok(())
    }

    /// Removes copies on the drive.
    async fn clean(&mut self, is_old: impl Fn(&Path) -> bool + Send + 'static) -> Result<(), StepFailed> {
        let (disk, dir) = (self.runtime.disk.clone(), self.drive.dir().join(COPIES_DIR));
        let clean = move || {
            if !disk.exists(&dir)? {
                return Ok(());
            }
            for entry in disk.list(&dir)?.into_iter().filter(|entry| !entry.is_dir) {
                let path = dir.join(entry.name);
                if is_old(&path) {
                    disk.remove_file(&path)?;
                }
            }
            disk.sync_dir(&dir)
        };
        self.on_disk(clean).await
    }

    async fn on_disk(
        &mut self,
        work: impl FnOnce() -> std::io::Result<()> + Send + 'static,
    ) -> Result<(), StepFailed> {
        let blocking = self.runtime.blocking.clone();
        self.in_time(async move { blocking.run(work).await.map_err(StepFailed::new) })
            .await?
            .map_err(StepFailed::new)
    }

    /// Waits for the disk, but not for ever. One that is too slow is left alone for a while.
    async fn in_time<T>(
        &mut self,
        work: impl Future<Output = Result<T, StepFailed>>,
    ) -> Result<T, StepFailed> {
        match timeout(STEP_TIMEOUT, work).await {
            Ok(done) => done,
            Err(_) => {
                self.avoided_until = Some(Instant::now() + AVOIDED);
                (self.current, self.next) = (None, None);
                let (dir, seconds) = (self.drive.dir().display(), STEP_TIMEOUT.as_secs());
                Err(StepFailed::new(format!("writing to {dir} timed out after {seconds} s")))
            }
        }
    }
}

impl Copy {
    async fn catch_up(&mut self) -> Result<(), StepFailed> {
        let until = Instant::now() + TURN;
        loop {
            self.progress = self.file.step().await.map_err(StepFailed::new)?;
            if self.progress.is_current || Instant::now() >= until {
                return Ok(());
            }
        }
    }

    fn is_long(&self) -> bool {
        self.progress.reached.is_some() && self.progress.bytes > 2 * self.progress.first_bytes + GROWTH_BYTES
    }
}

impl Work for CopyMetadata {
    const KIND: WorkKind = WorkKind {
        name: METADATA_COPIES,
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "a site that lost its metadata could not be recovered" },
        rest_max: Duration::from_secs(60),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let next = Instant::now() + PERIOD;
        let chosen = self.choose_drives().await?;
        let (mut done, mut failed) = (0, None);
        let rebuild =
            self.metadata.read(rebuild).await?.map(|rebuild| (rebuild.begun, rebuild.ended.is_some()));
        for (store, copies) in &mut self.drives {
            let is_usable = !(copies.drive.is_hung() || copies.is_avoided());
            if (is_usable || chosen.contains(store))
                && let Err(error) = copies.handle_rebuild(rebuild).await
            {
                failed = Some(error);
            }
        }
        for store in &chosen {
            let Some(copies) = self.drives.get_mut(store).filter(|it| it.handled_rebuild == rebuild) else {
                continue;
            };
            match copies.keep_up(&self.metadata.consensus).await {
                Ok(is_current) => done += u64::from(is_current),
                Err(error) => failed = Some(error),
            }
        }
        let whole = self.drives.values().filter_map(|copies| copies.current.as_ref());
        self.whole.set(
            whole.filter_map(|copy| Some((copy.file.reader().clone(), copy.progress.reached?))).collect(),
        );
        let wanted = chosen.len() as u64;
        run.begin("copies", done, Some(wanted));
        match failed {
            // The others are kept up all the same.
            Some(error) if done > 0 => {
                run.note_failure(error.reason());
                Ok(Next::Idle(next))
            }
            Some(error) => Err(error),
            // No drive is in service yet.
            None if wanted == 0 => Ok(Next::Idle(next)),
            None if done < wanted => Ok(Next::now()),
            None => {
                run.completed(self.metadata.clock.now_ms());
                Ok(Next::Idle(next))
            }
        }
    }
}
