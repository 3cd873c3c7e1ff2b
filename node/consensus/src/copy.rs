//! Copies of all rows on other disks, which follow the log closely. From one of them a site is recovered whose nodes have all
//! lost their metadata (restore.rs).

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use mucura_runtime::Runtime;
use mucura_snapshot::{PieceHashes, Redo, SnapshotError, SnapshotItem, SnapshotWriter, snapshot_path};

use crate::consensus::{Consensus, LogIndex};
use crate::dump::{Dump, DumpError, DumpSink, WhenSlow};
use crate::encoding::{self, WireSnapshotMeta};
use crate::error::ConsensusError;
use crate::state::State;
use crate::supervisor::make_dir;

/// Why a copy ended. Another one can be begun.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The rows of this node were replaced, or the disk of the copy is slower than the writes.
    #[error("the metadata was replaced, or changed faster than the copy could be written")]
    Overtaken,
    #[error("the metadata copy cannot be written: {0}")]
    Disk(String),
    #[error("the metadata copy is damaged: {0}")]
    Damaged(String),
}

impl From<DumpError> for CopyError {
    fn from(error: DumpError) -> Self {
        match error {
            DumpError::Superseded => Self::Overtaken,
            other => Self::Disk(other.to_string()),
        }
    }
}

impl From<SnapshotError> for CopyError {
    fn from(error: SnapshotError) -> Self {
        Self::Disk(error.to_string())
    }
}

/// How far a copy is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyProgress {
    /// The copy is on stable storage up to this log index; none until it is whole for the first time.
    pub reached: Option<LogIndex>,
    /// Whether the copy had all that was written when this step began.
    pub is_current: bool,
    pub bytes: u64,
    /// How many bytes the copy had when it was whole for the first time.
    pub first_bytes: u64,
}

/// A copy that is being written. It ends when this is dropped, and its file stays.
pub struct MetadataCopy {
    state: Arc<State>,
    dump: Arc<Dump>,
    reader: CopyReader,
    /// None after a step that failed or was given up.
    file: Option<SnapshotWriter>,
    progress: CopyProgress,
}

/// Reads a copy while it grows, and verifies every byte.
#[derive(Clone)]
pub struct CopyReader {
    runtime: Runtime,
    path: PathBuf,
    hashes: PieceHashes,
    damage: Arc<OnceLock<String>>,
}

impl CopyReader {
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn is_damaged(&self) -> bool {
        self.damage.get().is_some()
    }

    /// Returns up to 4 MiB from `offset` on, and the length at which the copy was last complete.
    ///
    /// # Errors
    /// `Damaged`. The copy then ends at its next step.
    pub async fn read(&self, offset: u64) -> Result<(Bytes, u64), CopyError> {
        let Self { runtime, path, hashes, damage } = self.clone();
        let read = runtime.blocking.run(move || hashes.read(&*runtime.disk, &path, offset)).await;
        let read = read.map_err(|error| CopyError::Disk(error.to_string()))?;
        read.map_err(|error| CopyError::Damaged(damage.get_or_init(|| error.to_string()).clone()))
    }
}

impl Consensus {
    /// Begins a copy of all rows in a directory of another disk. [`MetadataCopy::step`] writes it, on the threads of `runtime`:
    /// these hang if the disk does.
    ///
    /// # Errors
    /// `Disk`.
    pub async fn begin_copy(&self, runtime: &Runtime, dir: &Path) -> Result<MetadataCopy, CopyError> {
        let not_running = |error: ConsensusError| CopyError::Disk(error.to_string());
        let running = self.shared.require_running().map_err(not_running)?;
        let (state, group) = (running.state.clone(), self.shared.parts.config.group);
        let path = snapshot_path(dir, group, state.applied().index().unwrap_or(0));
        let blocking = runtime.blocking.clone();
        let (disk, dir, file) = (runtime.disk.clone(), dir.to_owned(), path.clone());
        let reader = CopyReader {
            runtime: runtime.clone(),
            path,
            hashes: PieceHashes::default(),
            damage: Arc::default(),
        };
        let hashes = Some(reader.hashes.clone());
        let begin = move || {
            make_dir(&*disk, &dir).map_err(|e| CopyError::Disk(format!("create {}: {e}", dir.display())))?;
            Ok::<_, CopyError>(SnapshotWriter::create_hashed(disk, &file, group, Bytes::new(), hashes)?)
        };
        let file = blocking.run(begin).await.map_err(|e| CopyError::Disk(e.to_string()))??;
        let dump = Arc::new(state.dumps.begin(WhenSlow::GiveUp));
        Ok(MetadataCopy { state, dump, reader, file: Some(file), progress: CopyProgress::default() })
    }
}

impl MetadataCopy {
    pub fn path(&self) -> &Path {
        &self.reader.path
    }

    pub fn reader(&self) -> &CopyReader {
        &self.reader
    }

    /// Writes some more rows. Call it again at once until the copy is current, and then from time to time.
    ///
    /// # Errors
    /// `Overtaken`, `Disk`, `Damaged`. The copy has then ended.
    pub async fn step(&mut self) -> Result<CopyProgress, CopyError> {
        let (state, dump, before) = (self.state.clone(), self.dump.clone(), self.progress);
        let Some(mut file) = self.file.take() else { return Err(CopyError::Overtaken) };
        let CopyReader { runtime, path, damage, .. } = self.reader.clone();
        if let Some(damage) = damage.get() {
            return Err(CopyError::Damaged(damage.clone()));
        }
        let step = move || {
            // Writes to an open file still succeed after it was deleted.
            if before.reached.is_some() && matches!(runtime.disk.exists(&path), Ok(false)) {
                return Err(CopyError::Damaged(format!("{} is missing", path.display())));
            }
            let progress = write_some(&state, &dump, &mut file, before)?;
            Ok::<_, CopyError>((progress, file))
        };
        let (progress, file) =
            runtime.blocking.run(step).await.map_err(|e| CopyError::Disk(e.to_string()))??;
        (self.progress, self.file) = (progress, Some(file));
        Ok(progress)
    }
}

fn write_some(
    state: &State,
    dump: &Dump,
    file: &mut SnapshotWriter,
    before: CopyProgress,
) -> Result<CopyProgress, CopyError> {
    let mut piece = Piece(Vec::new());
    let end = state.dump_step(dump, &mut piece)?;
    for item in piece.0 {
        match item {
            SnapshotItem::Row { key, value } => file.row(&key, &value)?,
            SnapshotItem::Redo(redo) => file.redo(&redo)?,
        }
    }
    let Some(end) = end else { return Ok(CopyProgress { is_current: false, ..before }) };
    let reached = end.index().map(LogIndex);
    if reached == before.reached {
        return Ok(CopyProgress { is_current: true, ..before });
    }
    let written = file.complete(encoding::encode(&(WireSnapshotMeta::from(&end.meta()), end.digest)))?;
    let first_bytes = if before.reached.is_none() { written.bytes } else { before.first_bytes };
    Ok(CopyProgress { reached, is_current: true, bytes: written.bytes, first_bytes })
}

/// The rows of one step. They are written to the disk of the copy only when writes of the metadata no longer wait for them.
struct Piece(Vec<SnapshotItem>);

impl DumpSink for Piece {
    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), SnapshotError> {
        let (key, value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
        self.0.push(SnapshotItem::Row { key, value });
        Ok(())
    }

    fn redo(&mut self, redo: Redo) -> Result<(), SnapshotError> {
        self.0.push(SnapshotItem::Redo(redo));
        Ok(())
    }
}
