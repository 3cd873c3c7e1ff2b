//! The snapshots on this node: making, loading, verifying and removing them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mucura_runtime::{BlockingError, Runtime};
use mucura_snapshot::{
    Redo, SnapshotError, SnapshotItem, SnapshotReader, SnapshotWriter, list_snapshots, prune_snapshots,
    remove_unfinished_snapshots, snapshot_path,
};
use mucura_types::GroupId;

use crate::catch_up::CatchUp;
use crate::dump::{DumpError, WhenSlow};
use crate::encoding::{self, WireSnapshotMeta};
use crate::raft_types::{LogId, SnapshotMeta};
use crate::row_digest::RowDigest;
use crate::state::{Applied, State};
use crate::state_store::StoreError;

/// How many snapshots a node keeps. If the newest is damaged, the older one is
/// used, and the log reaches back to it.
const SNAPSHOTS_MAX: usize = 2;
/// The prefix of snapshots that come from the leader and are not installed yet.
const INCOMING: &str = "incoming-";

/// Why an operation on a snapshot failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SnapshotsError {
    #[error(transparent)]
    File(#[from] SnapshotError),
    /// The state store failed while the snapshot was loaded into it.
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Dump(#[from] DumpError),
    /// The metadata in the file could not be decoded.
    #[error("{path}: {detail}")]
    Meta { path: PathBuf, detail: String },
    #[error("snapshot directory: {0}")]
    Io(#[from] io::Error),
    /// The blocking work panicked or was cancelled.
    #[error(transparent)]
    Blocking(#[from] BlockingError),
}

impl SnapshotsError {
    /// Whether the file is damaged, so that another snapshot may still be good.
    fn is_damaged_file(&self) -> bool {
        matches!(self, Self::File(SnapshotError::Damaged { .. }) | Self::Meta { .. })
    }
}

/// A complete snapshot on this node.
#[derive(Clone, Debug)]
pub(crate) struct StoredSnapshot {
    path: PathBuf,
    meta: SnapshotMeta,
    digest: RowDigest,
    rows: u64,
}

impl StoredSnapshot {
    /// Reads the header and trailer of a snapshot file.
    pub(crate) fn open(runtime: &Runtime, path: PathBuf, group: GroupId) -> Result<Self, SnapshotsError> {
        let reader = SnapshotReader::open(&*runtime.disk, &path)?;
        let bad = |detail: String| SnapshotsError::Meta { path: path.clone(), detail };
        if reader.group() != group {
            return Err(bad(format!("it belongs to group {}", reader.group())));
        }
        let (meta, digest): (WireSnapshotMeta, RowDigest) =
            encoding::decode("snapshot meta", reader.meta()).map_err(|e| bad(e.to_string()))?;
        let meta = SnapshotMeta::try_from(meta).map_err(|e| bad(e.to_string()))?;
        Ok(Self { rows: reader.summary().rows, path, meta, digest })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    pub(crate) fn rows(&self) -> u64 {
        self.rows
    }

    /// The index of the last log entry that the snapshot covers.
    pub(crate) fn index(&self) -> Option<u64> {
        self.meta.last_log_id.as_ref().map(LogId::index)
    }
}

/// The snapshots of a group on this node, and how much log was applied since
/// the newest.
pub(crate) struct Snapshots {
    pub(crate) runtime: Runtime,
    pub(crate) dir: PathBuf,
    pub(crate) group: GroupId,
    /// The complete snapshots, newest first.
    complete: Mutex<Vec<StoredSnapshot>>,
    /// The snapshot that openraft will be given when it next asks for one.
    announced: Mutex<Option<StoredSnapshot>>,
    applied_bytes: AtomicU64,
    pub(crate) catch_up: CatchUp,
}

impl Snapshots {
    /// Opens the snapshots in `dir`, and renames those whose header or trailer
    /// is damaged. Blocks.
    pub(crate) fn open(runtime: Runtime, dir: PathBuf, group: GroupId) -> Result<Self, SnapshotsError> {
        let disk = runtime.disk.clone();
        remove_unfinished_snapshots(&*disk, &dir)?;
        for entry in disk.list(&dir)? {
            if entry.name.starts_with(INCOMING) {
                disk.remove_file(&dir.join(entry.name))?;
            }
        }
        let this = Self {
            runtime,
            dir,
            group,
            complete: Mutex::default(),
            announced: Mutex::default(),
            applied_bytes: AtomicU64::new(0),
            catch_up: CatchUp::default(),
        };
        for entry in list_snapshots(&*disk, &this.dir, group)? {
            match StoredSnapshot::open(&this.runtime, entry.path.clone(), group) {
                Ok(snapshot) => this.complete().push(snapshot),
                Err(error) if error.is_damaged_file() => this.set_aside(&entry.path, &error)?,
                Err(error) => return Err(error),
            }
        }
        this.complete().sort_by_key(|snapshot| std::cmp::Reverse(snapshot.index()));
        Ok(this)
    }

    pub(crate) fn newest(&self) -> Option<StoredSnapshot> {
        self.complete().first().cloned()
    }

    /// Gives openraft the newest snapshot when it next asks for one.
    pub(crate) fn announce(&self) {
        *self.announced.lock().unwrap_or_else(PoisonError::into_inner) = self.newest();
    }

    /// Returns the announced snapshot, once.
    pub(crate) fn take_announced(&self) -> Option<StoredSnapshot> {
        self.announced.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// The index up to which the log can be purged: the older of the two
    /// snapshots covers it.
    pub(crate) fn may_purge(&self) -> Option<u64> {
        self.complete().get(SNAPSHOTS_MAX - 1).and_then(StoredSnapshot::index)
    }

    /// Counts bytes of log that were applied.
    pub(crate) fn note_applied(&self, bytes: u64) {
        self.applied_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Bytes of log applied since the newest snapshot began.
    pub(crate) fn applied_bytes(&self) -> u64 {
        self.applied_bytes.load(Ordering::Relaxed)
    }

    /// Makes a snapshot of the state while writes go on.
    pub(crate) async fn create(
        self: &Arc<Self>,
        state: &Arc<State>,
    ) -> Result<StoredSnapshot, SnapshotsError> {
        let begun_at = self.applied_bytes();
        let blocking = &self.runtime.blocking;
        let (this, dumped) = (self.clone(), state.clone());
        let begin = move || {
            let dump = Arc::new(dumped.dumps.begin(WhenSlow::WritesWait));
            let path = snapshot_path(&this.dir, this.group, dumped.applied().index().unwrap_or(0));
            let file =
                SnapshotWriter::create(this.runtime.disk.clone(), &path, this.group, bytes::Bytes::new())?;
            Ok::<_, SnapshotsError>((dump, path, file))
        };
        let (dump, path, mut file) = blocking.run(begin).await??;
        let end: Applied = loop {
            let (dumped, dump) = (state.clone(), dump.clone());
            let step = move || {
                let end = dumped.dump_step(&dump, &mut file);
                (end, file)
            };
            let (reached, returned) = blocking.run(step).await?;
            file = returned;
            if let Some(end) = reached? {
                break end;
            }
            // Writes that wait get their turn here, also in a simulation, where
            // all work runs on one thread.
            tokio::task::yield_now().await;
        };
        let this = self.clone();
        let finish = move || {
            let meta = end.meta();
            let summary = file.finish(encoding::encode(&(WireSnapshotMeta::from(&meta), end.digest)))?;
            this.add(StoredSnapshot { path, meta, digest: end.digest, rows: summary.rows })
        };
        let snapshot = blocking.run(finish).await??;
        self.applied_bytes.fetch_sub(begun_at, Ordering::Relaxed);
        Ok(snapshot)
    }

    /// Replaces all rows of the state by those of a snapshot. After an error
    /// the old rows are still there. Blocks.
    pub(crate) fn load(&self, snapshot: &StoredSnapshot, state: &State) -> Result<(), SnapshotsError> {
        let reader = SnapshotReader::open(&*self.runtime.disk, &snapshot.path)?;
        let mut rows = reader.items().map(|item| {
            Ok(match item? {
                SnapshotItem::Row { key, value } | SnapshotItem::Redo(Redo::Put { key, value }) => {
                    (key, Some(value))
                }
                SnapshotItem::Redo(Redo::Delete { key }) => (key, None),
            })
        });
        state.install(&snapshot.meta, snapshot.digest, &mut rows)
    }

    /// Adds a complete snapshot under its final name, and removes the oldest
    /// ones if there are too many. Blocks.
    pub(crate) fn add(&self, mut snapshot: StoredSnapshot) -> Result<StoredSnapshot, SnapshotsError> {
        let disk = &*self.runtime.disk;
        let path = snapshot_path(&self.dir, self.group, snapshot.index().unwrap_or(0));
        if path != snapshot.path {
            disk.rename(&snapshot.path, &path)?;
            disk.sync_dir(&self.dir)?;
            snapshot.path = path;
        }
        let left = prune_snapshots(disk, &self.dir, self.group, SNAPSHOTS_MAX)?;
        let mut complete = self.complete();
        complete
            .retain(|other| other.path != snapshot.path && left.iter().any(|entry| entry.path == other.path));
        complete.push(snapshot.clone());
        complete.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.index()));
        Ok(snapshot)
    }

    /// Loads the newest snapshot if the state is behind it. If the snapshot is
    /// damaged, the older one is tried. Blocks.
    pub(crate) fn restore(&self, state: &State) -> Result<(), SnapshotsError> {
        while let Some(snapshot) = self.newest() {
            if state.applied().index() >= snapshot.index() {
                break;
            }
            match self.load(&snapshot, state) {
                Ok(()) => {
                    tracing::info!(index = snapshot.index(), "restored the state from a snapshot");
                    break;
                }
                Err(error) if error.is_damaged_file() => self.discard(&snapshot, &error)?,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Reads and checks the whole newest snapshot, and sets it aside if it is
    /// damaged. Blocks.
    pub(crate) fn verify_newest(&self) -> Result<(), SnapshotsError> {
        let Some(snapshot) = self.newest() else { return Ok(()) };
        let verified = SnapshotReader::open(&*self.runtime.disk, &snapshot.path).and_then(|r| r.verify());
        match verified.map_err(SnapshotsError::from) {
            Ok(_) => Ok(()),
            Err(error) if error.is_damaged_file() => self.discard(&snapshot, &error),
            Err(error) => Err(error),
        }
    }

    /// The file in which a snapshot from the leader is received.
    pub(crate) fn incoming(&self, meta: &SnapshotMeta) -> PathBuf {
        let index = meta.last_log_id.as_ref().map_or(0, LogId::index);
        self.dir.join(format!("{INCOMING}{index}.snap"))
    }

    fn discard(&self, snapshot: &StoredSnapshot, why: &SnapshotsError) -> Result<(), SnapshotsError> {
        self.complete().retain(|other| other.path != snapshot.path);
        self.set_aside(&snapshot.path, why)
    }

    /// Renames a damaged snapshot, so that it is not used again and people can
    /// examine it.
    fn set_aside(&self, path: &Path, why: &SnapshotsError) -> Result<(), SnapshotsError> {
        tracing::error!(path = %path.display(), error = %why, "snapshot is corrupt; it was renamed and will not be used");
        let mut name = path.as_os_str().to_owned();
        name.push(".damaged");
        self.runtime.disk.rename(path, Path::new(&name))?;
        self.runtime.disk.sync_dir(&self.dir)?;
        Ok(())
    }

    fn complete(&self) -> MutexGuard<'_, Vec<StoredSnapshot>> {
        self.complete.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
