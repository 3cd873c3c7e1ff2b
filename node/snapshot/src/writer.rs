//! Writes a snapshot file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use mucura_runtime::{Disk, File, OpenMode};
use mucura_types::GroupId;

use crate::error::SnapshotError;
use crate::folder::part_path;
use crate::layout::{
    Check, FRAME_BYTES, Header, Kind, PIECE_BYTES_MAX, Trailer, footer, frame_head, put_bytes,
};
use crate::pieces::PieceHashes;
use crate::reader::SnapshotReader;

/// A write to a row that the dump had passed. It must be applied after that
/// row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Redo {
    /// Sets the value of a key.
    Put { key: Bytes, value: Bytes },
    /// Removes a key.
    Delete { key: Bytes },
}

/// The size and hash of a complete snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotSummary {
    pub rows: u64,
    /// The number of writes after the rows.
    pub redo: u64,
    pub bytes: u64,
    /// A blake3 hash that covers the whole file.
    pub hash: [u8; 32],
}

/// Writes a snapshot: rows in the order of their keys, and in between what became of earlier ones. If it
/// is dropped before [`SnapshotWriter::finish`], it leaves a `.part` file.
pub struct SnapshotWriter {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    part: PathBuf,
    file: Arc<dyn File>,
    end: u64,
    sequence: u64,
    previous: Check,
    kind: Kind,
    payload: Vec<u8>,
    last_key: Option<Vec<u8>>,
    rows: u64,
    redo: u64,
    /// Whether the file has its final name.
    is_published: bool,
    hashes: Option<PieceHashes>,
}

impl SnapshotWriter {
    /// Begins the snapshot of `group` that will be at `path`. `meta` is stored
    /// in the header.
    ///
    /// # Errors
    /// [`SnapshotError::TooLarge`], [`SnapshotError::Io`].
    pub fn create(
        disk: Arc<dyn Disk>,
        path: &Path,
        group: GroupId,
        meta: Bytes,
    ) -> Result<Self, SnapshotError> {
        Self::create_hashed(disk, path, group, meta, None)
    }

    /// As [`SnapshotWriter::create`], and adds every byte of the file to `hashes`.
    pub fn create_hashed(
        disk: Arc<dyn Disk>,
        path: &Path,
        group: GroupId,
        meta: Bytes,
        hashes: Option<PieceHashes>,
    ) -> Result<Self, SnapshotError> {
        check_size(meta.len())?;
        let part = part_path(path);
        let file = disk.open(&part, OpenMode::Truncate).map_err(SnapshotError::io("create", &part))?;
        let (header, check) = Header { group, meta }.encode();
        file.write_at(&header, 0).map_err(SnapshotError::io("write", &part))?;
        hashes.iter().for_each(|hashes| hashes.append(&header));
        Ok(Self {
            disk,
            path: path.to_owned(),
            part,
            file,
            end: header.len() as u64,
            sequence: 0,
            previous: check,
            kind: Kind::Rows,
            payload: Vec::new(),
            last_key: None,
            rows: 0,
            redo: 0,
            is_published: false,
            hashes,
        })
    }

    /// Opens a complete file, to add writes to it.
    pub(crate) fn reopen(disk: Arc<dyn Disk>, path: &Path) -> Result<Self, SnapshotError> {
        let reader = SnapshotReader::open(&*disk, path)?;
        let SnapshotSummary { rows, redo, bytes, hash } = reader.summary();
        Ok(Self {
            file: disk.open(path, OpenMode::ReadWrite).map_err(SnapshotError::io("open", path))?,
            disk,
            path: path.to_owned(),
            part: path.to_owned(),
            end: bytes,
            sequence: reader.frames,
            previous: hash,
            kind: Kind::Redo,
            payload: Vec::new(),
            last_key: None,
            rows,
            redo,
            is_published: true,
            hashes: None,
        })
    }

    /// Adds a row. Its key must be greater than that of every row before.
    ///
    /// # Errors
    /// [`SnapshotError::OutOfOrder`]: the key is not greater;
    /// [`SnapshotError::TooLarge`], [`SnapshotError::Io`].
    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), SnapshotError> {
        check_size(key.len().saturating_add(value.len()))?;
        if self.kind != Kind::Rows {
            self.write_frame()?;
            self.kind = Kind::Rows;
        }
        if self.last_key.as_deref().is_some_and(|last| last >= key) {
            return Err(self.out_of_order("records must be written in the order of their keys"));
        }
        let last = self.last_key.get_or_insert_default();
        last.clear();
        last.extend_from_slice(key);
        put_bytes(&mut self.payload, key);
        put_bytes(&mut self.payload, value);
        self.rows += 1;
        self.write_if_full()
    }

    /// Adds a write that must be applied after all that was added before.
    ///
    /// # Errors
    /// [`SnapshotError::TooLarge`], [`SnapshotError::Io`].
    pub fn redo(&mut self, redo: &Redo) -> Result<(), SnapshotError> {
        if self.kind == Kind::Rows {
            self.write_frame()?;
            self.kind = Kind::Redo;
        }
        match redo {
            Redo::Put { key, value } => {
                check_size(key.len().saturating_add(value.len()))?;
                self.payload.put_u8(1);
                put_bytes(&mut self.payload, key);
                put_bytes(&mut self.payload, value);
            }
            Redo::Delete { key } => {
                check_size(key.len())?;
                self.payload.put_u8(2);
                put_bytes(&mut self.payload, key);
            }
        }
        self.redo += 1;
        self.write_if_full()
    }

    /// Completes the file and gives it its final name. Once this returns, the
    /// snapshot survives a power cut. `meta` is stored in the trailer.
    ///
    /// # Errors
    /// [`SnapshotError::TooLarge`], [`SnapshotError::Io`].
    pub fn finish(mut self, meta: Bytes) -> Result<SnapshotSummary, SnapshotError> {
        self.complete(meta)
    }

    /// As [`SnapshotWriter::finish`], but more writes can follow, after which the file has to be completed again. What a
    /// power cut then leaves is read by [`SnapshotReader::open_grown`].
    ///
    /// # Errors
    /// [`SnapshotError::TooLarge`], [`SnapshotError::Io`].
    pub fn complete(&mut self, meta: Bytes) -> Result<SnapshotSummary, SnapshotError> {
        check_size(meta.len())?;
        self.write_frame()?;
        let trailer_at = self.end;
        self.kind = Kind::Trailer;
        self.payload = Trailer { rows: self.rows, redo: self.redo, meta }.encode();
        self.write_frame()?;
        let footer = footer(trailer_at);
        self.file.write_at(&footer, self.end).map_err(SnapshotError::io("write", &self.part))?;
        self.end += footer.len() as u64;
        self.kind = Kind::Redo;
        if self.is_published {
            self.file.sync().map_err(SnapshotError::io("sync", &self.path))?;
        } else {
            publish(&*self.disk, &*self.file, &self.part, &self.path)?;
            self.is_published = true;
        }
        if let Some(hashes) = &self.hashes {
            hashes.append(&footer);
            hashes.mark_complete(self.end);
        }
        Ok(SnapshotSummary { rows: self.rows, redo: self.redo, bytes: self.end, hash: self.previous })
    }

    fn write_if_full(&mut self) -> Result<(), SnapshotError> {
        if self.payload.len() >= FRAME_BYTES { self.write_frame() } else { Ok(()) }
    }

    fn write_frame(&mut self) -> Result<(), SnapshotError> {
        if self.payload.is_empty() {
            return Ok(());
        }
        let (head, check) = frame_head(self.kind, self.sequence, &self.previous, &self.payload);
        let payload_at = self.end + head.len() as u64;
        self.file.write_at(&head, self.end).map_err(SnapshotError::io("write", &self.part))?;
        self.file.write_at(&self.payload, payload_at).map_err(SnapshotError::io("write", &self.part))?;
        if let Some(hashes) = &self.hashes {
            hashes.append(&head);
            hashes.append(&self.payload);
        }
        self.end = payload_at + self.payload.len() as u64;
        self.sequence += 1;
        self.previous = check;
        self.payload.clear();
        Ok(())
    }

    fn out_of_order(&self, what: &'static str) -> SnapshotError {
        SnapshotError::OutOfOrder { path: self.part.clone(), what }
    }
}

/// Gives a complete file its final name, and syncs file and directory.
pub(super) fn publish(
    disk: &dyn Disk,
    file: &dyn File,
    part: &Path,
    path: &Path,
) -> Result<(), SnapshotError> {
    file.sync().map_err(SnapshotError::io("sync", part))?;
    disk.rename(part, path).map_err(SnapshotError::io("rename", part))?;
    let dir = path.parent().unwrap_or_else(|| Path::new("."));
    disk.sync_dir(dir).map_err(SnapshotError::io("sync", dir))
}

fn check_size(bytes: usize) -> Result<(), SnapshotError> {
    if bytes > PIECE_BYTES_MAX {
        return Err(SnapshotError::TooLarge { bytes, limit: PIECE_BYTES_MAX });
    }
    Ok(())
}
