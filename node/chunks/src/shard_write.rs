//! Writes new shards to a drive, and removes the files of writes that failed.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use mucura_runtime::{File, OpenMode};

use crate::error::ChunkError;
use crate::memory_file::MemoryFile;
use crate::segment::{PACKED_BYTES_MAX, PAGE_BYTES};
use crate::segments::ignore_missing;
use crate::shard::{ShardHeader, ShardName};
use crate::shard_file::{ShardFile, WriteFault};
use crate::shard_reader::ReadFault;
use crate::trailer::FileLayout;
use crate::volume::Volume;
use crate::workers::Workers;

/// Why a shard is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteKind {
    /// It belongs to a chunk that is not committed yet.
    Upload,
    /// The metadata will place it on this drive once it is durable.
    Move,
    /// The metadata places it on this drive already, so it gets its name only when it is whole.
    Repair,
}

/// A shard that is being written. If it is dropped before
/// [`ShardWrite::finish`] has returned, no shard exists, and the next call to
/// the drive removes its file.
pub struct ShardWrite {
    writer: Option<ShardWriter>,
    workers: Workers,
    written_bytes: usize,
}

impl ShardWrite {
    pub(crate) fn new(writer: ShardWriter, workers: Workers) -> Self {
        Self { writer: Some(writer), workers, written_bytes: 0 }
    }

    /// Appends the next bytes of the shard. The cells must come in order, but
    /// the pieces may be cut anywhere.
    ///
    /// # Errors
    /// `NoSpace`, `Failed`; `Invalid`: more bytes than the header says. After
    /// an error the write is over.
    pub async fn write(&mut self, bytes: Bytes) -> Result<(), ChunkError> {
        self.written_bytes += bytes.len();
        let writer =
            self.writer.take().ok_or(ChunkError::invalid("this write has already failed or finished"))?;
        let is_in_memory = writer.packed.is_some();
        let write = move || writer.change(|file| file.write(&bytes));
        self.writer =
            Some(if is_in_memory { write()? } else { self.workers.timed("write", 1, write).await? });
        Ok(())
    }

    /// Sets the length of the chunk, which may turn out shorter than the header announced because its
    /// source ended or paused. All stripes that were written must be full, but for the last one of the
    /// chunk as it is now.
    ///
    /// # Errors
    /// `NoSpace`, `Failed`; `Invalid`: the chunk is longer than the header announced. After an error the
    /// write is over.
    pub async fn shorten(&mut self, chunk_len: u64) -> Result<(), ChunkError> {
        if self.writer.as_ref().is_some_and(|writer| writer.file.chunk_len() == chunk_len) {
            return Ok(());
        }
        let writer =
            self.writer.take().ok_or(ChunkError::invalid("this write has already failed or finished"))?;
        self.writer =
            Some(self.workers.untimed(move || writer.change(|file| file.shorten(chunk_len))).await?);
        Ok(())
    }

    /// Completes the shard. Once this returns, the shard survives a power cut,
    /// its name included.
    ///
    /// # Errors
    /// `NoSpace`, `Failed`; `Invalid`: fewer bytes than the header says. After
    /// an error there is no shard.
    pub async fn finish(mut self) -> Result<(), ChunkError> {
        let writer =
            self.writer.take().ok_or(ChunkError::invalid("this write has already failed or finished"))?;
        let mib = u32::try_from(self.written_bytes >> 20).unwrap_or(u32::MAX);
        self.workers.timed("sync", mib, move || writer.finish()).await
    }

    /// Cancels the write and removes its file.
    pub async fn abort(mut self) {
        if let Some(writer) = self.writer.take() {
            let volume = writer.volume.clone();
            drop(writer);
            // If this work does not run, the next call to the drive removes the
            // file.
            let sweep = move || {
                volume.sweep();
                Ok(())
            };
            drop(self.workers.untimed(sweep).await);
        }
    }
}

/// The blocking part of a write. It holds the claim on the shard's name. If it
/// is dropped unfinished, it leaves the name to [`Volume::sweep`].
pub(crate) struct ShardWriter {
    volume: Arc<Volume>,
    shard: ShardName,
    kind: WriteKind,
    file: ShardFile,
    /// What `file` writes to, if the shard will be packed.
    packed: Option<Arc<MemoryFile>>,
    unfinished: Unfinished,
}

/// While `armed`, dropping this hands the claimed name to [`Volume::sweep`].
struct Unfinished {
    volume: Arc<Volume>,
    shard: ShardName,
    armed: bool,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if self.armed {
            self.volume.abandon(self.shard);
        }
    }
}

impl ShardWriter {
    /// Creates the file, unless the shard will be packed. An incomplete shard of that name is replaced.
    pub(crate) fn begin(
        volume: &Arc<Volume>,
        header: &ShardHeader,
        kind: WriteKind,
    ) -> Result<Self, ChunkError> {
        volume.ready()?;
        volume.sweep();
        let shard = header.shard;
        let encoded = header.encode()?;
        let layout = FileLayout { header_len: encoded.len(), shard_len: header.layout.shard_len() };
        volume.check_room(layout.file_len())?;
        let claim = volume.claim(shard)?;
        // Checks the state a second time, now that the name is claimed. A
        // concurrent [`Volume::close`] either ran before, so that this check
        // fails, or sees the claim and does not mark the drive as cleanly
        // closed.
        volume.ready()?;
        if volume.entry(shard)?.is_some() {
            remove_incomplete(volume, header)?;
        }
        let packed = (volume.packs() && layout.shard_len <= PACKED_BYTES_MAX).then(|| {
            let padded = layout.file_len().next_multiple_of(PAGE_BYTES.into());
            Arc::new(MemoryFile::with_capacity(usize::try_from(padded).unwrap_or(0)))
        });
        let file = match &packed {
            Some(memory) => memory.clone(),
            None => create_file(volume, header, kind)?,
        };
        claim.leave_claimed();
        let unfinished = Unfinished { volume: volume.clone(), shard, armed: true };
        match ShardFile::begin(file, header, &encoded) {
            Ok(file) => Ok(Self { volume: volume.clone(), shard, kind, file, packed, unfinished }),
            Err(error) => {
                drop(unfinished);
                Err(fail_write(volume, "write shard", WriteFault::Disk(error)))
            }
        }
    }

    /// Writes to the file. After an error the write is over, and its file removed.
    fn change(
        mut self,
        write: impl FnOnce(&mut ShardFile) -> Result<(), WriteFault>,
    ) -> Result<Self, ChunkError> {
        match self.volume.ready().map(|()| write(&mut self.file)) {
            Ok(Ok(())) => Ok(self),
            // This does not run on a thread of the drive, so it leaves the name to the next sweep.
            Ok(Err(WriteFault::Caller(error))) if self.packed.is_some() => Err(error),
            Ok(Err(fault)) => {
                let volume = self.volume.clone();
                drop(self);
                Err(fail_write(&volume, "write shard", fault))
            }
            Err(error) => Err(error),
        }
    }

    fn finish(self) -> Result<(), ChunkError> {
        let Self { volume, shard, kind, file, packed, mut unfinished } = self;
        volume.ready()?;
        let store = || match packed {
            Some(memory) => volume.segments.append(shard, memory.take(), kind == WriteKind::Repair).map(Some),
            None => {
                if kind == WriteKind::Repair {
                    volume.disk.rename(&volume.temporary_path(shard), &volume.path(shard))?;
                }
                volume.dir_syncs.sync(&*volume.disk, &volume.leaf(shard)).map(|()| None)
            }
        };
        let syncs_once = kind == WriteKind::Repair || volume.syncs_once.load(Ordering::Relaxed);
        let record = match file.seal(syncs_once).and_then(|()| store().map_err(WriteFault::Disk)) {
            Ok(record) => record,
            Err(fault) => {
                drop(unfinished);
                // This gives a disk that is no longer mounted as the reason.
                if matches!(&fault, WriteFault::Disk(error) if error.kind() == io::ErrorKind::NotFound) {
                    volume.check_present()?;
                }
                return Err(fail_write(&volume, "sync shard", fault));
            }
        };
        unfinished.armed = false;
        volume.with_inventory(|inventory| {
            let inserted = inventory.insert(shard, record);
            inventory.release(shard);
            inserted
        })?;
        volume.written_sessions().extend((kind == WriteKind::Upload).then_some(shard.chunk.write.session));
        Ok(())
    }
}

fn create_file(volume: &Volume, header: &ShardHeader, kind: WriteKind) -> Result<Arc<dyn File>, ChunkError> {
    let create = || match kind {
        WriteKind::Repair => volume.disk.open(&volume.temporary_path(header.shard), OpenMode::Truncate),
        WriteKind::Upload | WriteKind::Move => {
            volume.disk.open(&volume.path(header.shard), OpenMode::CreateNew)
        }
    };
    let created = match create() {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            remove_incomplete(volume, header)?;
            create()
        }
        other => other,
    };
    created.map_err(|error| match volume.check_present() {
        Ok(()) => volume.disk_error("create shard", error),
        Err(gone) => gone,
    })
}

/// Turns a failed write into an error for the caller, and removes its file. The
/// writer must have been dropped before.
fn fail_write(volume: &Volume, op: &str, fault: WriteFault) -> ChunkError {
    let error = match fault {
        WriteFault::Caller(error) => error,
        WriteFault::Disk(error) => volume.disk_error(op, error),
    };
    volume.sweep();
    error
}

/// Handles an existing file or record under a claimed name: removes it, unless it is a
/// whole shard.
fn remove_incomplete(volume: &Volume, header: &ShardHeader) -> Result<(), ChunkError> {
    let shard = header.shard;
    let (record, verified) =
        volume.entry(shard)?.map_or((None, false), |entry| (entry.record, entry.verified));
    match volume.open_file(shard, record, verified) {
        Ok(reader) if reader.header() == header => {
            if !verified {
                volume.with_inventory(|inventory| inventory.insert(shard, record))?;
            }
            Err(ChunkError::Exists { shard })
        }
        Ok(_) => Err(ChunkError::invalid("another shard has this name")),
        Err(ReadFault::Disk(error)) => Err(volume.disk_error("open shard", error)),
        Err(ReadFault::Missing | ReadFault::Corrupt(_)) => {
            volume.with_inventory(|inventory| inventory.remove(shard))?;
            volume.open_shards().remove(shard);
            ignore_missing(volume.unlink(shard, record))
                .map_err(|error| volume.disk_error("remove incomplete shard", error))
        }
    }
}
