//! The write-ahead log as the rest of the crate uses it.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use mucura_runtime::Runtime;
use mucura_types::{GroupId, MIB};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::core::Core;
use super::error::WalError;
use super::record::{Change, RECORD_OVERHEAD};
use super::{recovery, writer};

/// The largest vote, purged id or committed id, in bytes.
const SMALL_BYTES_MAX: usize = 1024;
/// The most bytes that one group takes in a checkpoint.
const CHECKPOINT_BYTES_MAX: u64 = 3 * SMALL_BYTES_MAX as u64 + 64;
/// The smallest size of a segment.
const SEGMENT_BYTES_MIN: u64 = 64 << 10;
/// The most bytes in one frame, unless a single entry is larger.
const FRAME_BYTES: u64 = 4 << 20;

#[derive(Clone, Debug)]
pub(crate) struct WalOptions {
    /// The size of a segment: at least 64 KiB and below 4 GiB. An entry may
    /// have a quarter of it.
    pub(crate) segment_bytes: u64,
    /// How many purged segments are kept so that new ones can reuse their
    /// blocks.
    pub(crate) spares_max: usize,
    /// The most bytes that may be queued. A caller that submits more waits.
    pub(crate) queue_bytes: u32,
    /// How many bytes of recent entries stay in memory after they were written.
    pub(crate) cache_bytes: usize,
}

impl Default for WalOptions {
    fn default() -> Self {
        Self { segment_bytes: 64 * MIB as u64, spares_max: 2, queue_bytes: 32 << 20, cache_bytes: 16 * MIB }
    }
}

impl WalOptions {
    fn bounded(&self) -> Self {
        let mut bounded = self.clone();
        let blocks = bounded.segment_bytes.clamp(SEGMENT_BYTES_MIN, 1 << 31) / super::frame::BLOCK as u64;
        bounded.segment_bytes = blocks * super::frame::BLOCK as u64;
        bounded.queue_bytes = bounded.queue_bytes.max(1 << 16);
        bounded
    }
}

/// What the log contained when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Recovered {
    pub(crate) segments: usize,
    /// The number of frames.
    pub(crate) frames: u64,
    /// The number of entries, including those that were truncated or purged
    /// later.
    pub(crate) entries: u64,
    /// The file and offset of a last frame that a power cut left incomplete,
    /// and that was cut off.
    pub(crate) cut: Option<(PathBuf, u64)>,
}

/// What the log contains of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupState {
    /// The last purged index, with the id that was given with it.
    pub(crate) purged: Option<(u64, Bytes)>,
    /// The index of the first entry, if there is one.
    pub(crate) first: Option<u64>,
    /// The index of the last entry, if there is one.
    pub(crate) last: Option<u64>,
    /// The size of the log on the disk, of all groups together, without spare
    /// segments.
    pub(crate) bytes_on_disk: u64,
}

/// A handle of the log. Clones share it. If the last one is dropped, the writer
/// stops as if the process had been killed, so call [`Wal::shutdown`] before.
#[derive(Clone)]
pub(crate) struct Wal {
    pub(super) core: Arc<Core>,
    pub(super) runtime: Runtime,
    pub(super) dir: Arc<Path>,
    segment_bytes: u64,
    writer: Arc<WriterTask>,
}

struct WriterTask(Mutex<Option<JoinHandle<()>>>);

impl Drop for WriterTask {
    fn drop(&mut self) {
        if let Some(task) = self.0.get_mut().unwrap_or_else(PoisonError::into_inner).take() {
            task.abort();
        }
    }
}

impl Wal {
    /// Opens the log in `dir`, or begins a new one if the directory is empty.
    /// Writes run on `runtime.blocking`, which the log should not share, so
    /// that a vote never waits for other work.
    ///
    /// # Errors
    /// [`WalError::Corrupt`]: the log is damaged, and the message says what to
    /// do; [`WalError::UnknownFormat`]; [`WalError::Io`], also if another
    /// process uses the log.
    pub(crate) async fn open(
        runtime: Runtime,
        dir: &Path,
        options: WalOptions,
    ) -> Result<(Self, Recovered), WalError> {
        let options = options.bounded();
        let dir: Arc<Path> = dir.into();
        let job = {
            let (runtime, dir, options) = (runtime.clone(), dir.clone(), options.clone());
            let blocking = runtime.blocking.clone();
            async move { blocking.run(move || recovery::open(runtime, &dir, &options)).await }
        };
        let opened = job.await.map_err(|error| WalError::io("open", &dir)(error.into()))?;
        let (writer, mut state, recovered) = opened?;
        state.synced = writer.points.clone();
        let frame_bytes = usize::try_from(FRAME_BYTES.min(options.segment_bytes / 4)).unwrap_or(usize::MAX);
        let core = Arc::new(Core::new(state, options.queue_bytes, frame_bytes, options.cache_bytes));
        let task = tokio::spawn(writer::run(core.clone(), writer));
        let writer = Arc::new(WriterTask(Mutex::new(Some(task))));
        Ok((Self { core, runtime, dir, segment_bytes: options.segment_bytes, writer }, recovered))
    }

    /// Submits entries, after waiting for room in the queue. Once this returns
    /// they can be read. `done` runs when they are on the disk or could not be
    /// written, in the order of submission. If this returns an error, nothing
    /// was submitted and `done` never gets a success.
    ///
    /// # Errors
    /// [`WalError::OutOfOrder`], [`WalError::TooLarge`],
    /// [`WalError::Poisoned`], [`WalError::Closed`].
    pub(crate) async fn append(
        &self,
        group: GroupId,
        entries: Vec<(u64, Bytes)>,
        done: Box<dyn FnOnce(Result<(), WalError>) + Send>,
    ) -> Result<(), WalError> {
        let limit = usize::try_from(self.segment_bytes / 4).unwrap_or(usize::MAX) - RECORD_OVERHEAD;
        if let Some((_, large)) = entries.iter().find(|(_, bytes)| bytes.len() > limit) {
            return Err(WalError::TooLarge { bytes: large.len(), limit });
        }
        self.check_group(group)?;
        let change = |(index, bytes)| Change::Append { index, bytes, at: 0 };
        self.core.submit(group, entries.into_iter().map(change).collect(), done).await
    }

    /// Saves a vote. Once this returns, it is on the disk.
    ///
    /// # Errors
    /// As [`Wal::append`].
    pub(crate) async fn save_vote(&self, group: GroupId, vote: Bytes) -> Result<(), WalError> {
        self.check_small(&vote)?;
        self.submit_and_wait(group, Change::Vote(vote)).await
    }

    /// The last saved vote, which may not be on the disk yet.
    pub(crate) fn vote(&self, group: GroupId) -> Option<Bytes> {
        self.core.state().groups.get(&group)?.point().vote.clone()
    }

    /// Removes all entries after `after`, or all if it is `None`. Once this
    /// returns, the removal is on the disk; it is always written before any
    /// later entry.
    ///
    /// # Errors
    /// As [`Wal::append`].
    pub(crate) async fn truncate_after(&self, group: GroupId, after: Option<u64>) -> Result<(), WalError> {
        let next = after.map_or(0, |after| after.saturating_add(1));
        self.submit_and_wait(group, Change::Truncate { next }).await
    }

    /// Removes all entries up to and including `upto`, and stores `id` as the
    /// id of that entry. If `upto` is past the last entry, the log is empty
    /// afterwards and continues after `upto`. Frees segments that are no longer
    /// needed.
    ///
    /// # Errors
    /// As [`Wal::append`].
    pub(crate) async fn purge(&self, group: GroupId, upto: u64, id: Bytes) -> Result<(), WalError> {
        self.check_small(&id)?;
        if upto == u64::MAX {
            return Err(WalError::OutOfOrder { group: group.0, index: upto, expected: 0 });
        }
        self.submit_and_wait(group, Change::Purge { upto, id }).await
    }

    /// Records the committed id. It is written with the next submission or at
    /// the shutdown, so after a crash an older one may be found.
    ///
    /// # Errors
    /// [`WalError::TooLarge`], [`WalError::Poisoned`], [`WalError::Closed`].
    pub(crate) fn save_committed(&self, group: GroupId, id: Bytes) -> Result<(), WalError> {
        self.check_small(&id)?;
        self.check_group(group)?;
        self.core.submit_lazily(group, &Change::Committed(id))
    }

    /// The last recorded committed id.
    pub(crate) fn committed(&self, group: GroupId) -> Option<Bytes> {
        self.core.state().groups.get(&group)?.point().committed.clone()
    }

    /// What the log contains of a group, including what is not on the disk yet.
    pub(crate) fn state(&self, group: GroupId) -> GroupState {
        let state = self.core.state();
        let bytes_on_disk = state.bytes_on_disk;
        let Some(point) = state.groups.get(&group).map(super::group::Group::point) else {
            return GroupState { bytes_on_disk, ..GroupState::default() };
        };
        let last = point.last();
        GroupState { purged: point.purged.clone(), first: last.map(|_| point.first), last, bytes_on_disk }
    }

    /// The vote and the index of the last entry, purged or not, that are on stable storage.
    pub(crate) fn synced(&self, group: GroupId) -> (Option<Bytes>, Option<u64>) {
        let state = self.core.state();
        let Some(point) = state.synced.get(&group) else { return (None, None) };
        (point.vote.clone(), point.last().max(point.purged.as_ref().map(|(index, _)| *index)))
    }

    pub(crate) async fn last(&self, group: GroupId) -> Result<Option<(u64, Bytes)>, WalError> {
        match self.state(group).last {
            None => Ok(None),
            Some(last) => Ok(self.read(group, last..last + 1, usize::MAX).await?.pop()),
        }
    }

    /// Waits until the log fails, and returns why. The process must then stop,
    /// because entries that it counts as written may not be on the disk.
    pub(crate) fn poisoned(&self) -> impl Future<Output = WalError> + Send + 'static {
        let mut failure = self.core.failure();
        async move {
            match failure.wait_for(Option::is_some).await.map(|error| error.clone()) {
                Ok(Some(error)) => error,
                _ => std::future::pending().await,
            }
        }
    }

    /// Writes everything that is queued and the committed ids, and stops the
    /// writer. This takes as long as the disk needs; the caller sets a
    /// deadline.
    ///
    /// # Errors
    /// [`WalError::Poisoned`]: a write has failed, now or earlier.
    pub(crate) async fn shutdown(&self) -> Result<(), WalError> {
        self.core.close();
        let task = self.writer.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(task) = task
            && task.await.is_err()
        {
            return Err(WalError::Closed);
        }
        match self.core.failure().borrow().clone() {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    async fn submit_and_wait(&self, group: GroupId, change: Change) -> Result<(), WalError> {
        self.check_group(group)?;
        let (done, wait) = oneshot::channel();
        let done = Box::new(move |result| {
            // Fails only if the caller is gone.
            done.send(result).ok();
        });
        self.core.submit(group, vec![change], done).await?;
        wait.await.unwrap_or(Err(WalError::Closed))
    }

    fn check_small(&self, bytes: &Bytes) -> Result<(), WalError> {
        if bytes.len() > SMALL_BYTES_MAX {
            return Err(WalError::TooLarge { bytes: bytes.len(), limit: SMALL_BYTES_MAX });
        }
        Ok(())
    }

    /// Refuses a new group if the checkpoint of all groups would no longer fit
    /// a segment.
    fn check_group(&self, group: GroupId) -> Result<(), WalError> {
        let state = self.core.state();
        let limit = usize::try_from(self.segment_bytes / 4 / CHECKPOINT_BYTES_MAX).unwrap_or(usize::MAX);
        if !state.groups.contains_key(&group) && state.groups.len() >= limit {
            return Err(WalError::TooLarge { bytes: state.groups.len() + 1, limit });
        }
        Ok(())
    }
}
