//! Reads and verifies a snapshot file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use mucura_runtime::{Disk, File, OpenMode, read_exact_at};
use mucura_types::GroupId;

use crate::error::SnapshotError;
use crate::layout::{
    CHECK, Check, FOOTER, FRAME_HEAD, FrameHead, HEADER_FIXED, Header, Kind, Trailer, take_bytes, trailer_at,
};
use crate::scan::Scan;
use crate::writer::{Redo, SnapshotSummary};

/// One row or write of a snapshot. They must be applied in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotItem {
    /// A row. Rows come in the order of their keys.
    Row { key: Bytes, value: Bytes },
    /// What became of a row that came before.
    Redo(Redo),
}

/// An open snapshot file. Its header and trailer were verified.
pub struct SnapshotReader {
    path: PathBuf,
    file: Arc<dyn File>,
    len: u64,
    header: Header,
    header_check: Check,
    frames_at: u64,
    trailer: Trailer,
    trailer_at: u64,
    /// The number of frames, with the trailer.
    pub(crate) frames: u64,
    hash: Check,
    damage: Option<SnapshotError>,
}

/// A frame that matches its checksum.
pub(crate) struct Frame {
    pub(crate) head: FrameHead,
    pub(crate) check: Check,
    pub(crate) payload: Bytes,
}

impl SnapshotReader {
    /// Opens a snapshot and verifies header and trailer.
    ///
    /// # Errors
    /// [`SnapshotError::Damaged`], [`SnapshotError::UnknownFormat`],
    /// [`SnapshotError::Io`].
    pub fn open(disk: &dyn Disk, path: &Path) -> Result<Self, SnapshotError> {
        let file = disk.open(path, OpenMode::Read).map_err(SnapshotError::io("open", path))?;
        let len = file.len().map_err(SnapshotError::io("measure", path))?;
        Self::open_until(path, file, len)
    }

    /// Opens a snapshot that more was written to after it had been complete. It ends where it was complete last, or before
    /// the first damage. This reads the whole file.
    ///
    /// # Errors
    /// As [`SnapshotReader::open`].
    pub fn open_grown(disk: &dyn Disk, path: &Path) -> Result<Self, SnapshotError> {
        let file = disk.open(path, OpenMode::Read).map_err(SnapshotError::io("open", path))?;
        let Scan { intact, damage } = Scan::of_file(path, &*file, None)?;
        Ok(Self { damage, ..Self::open_until(path, file, intact.bytes)? })
    }

    /// Why [`SnapshotReader::open_grown`] has left out the end of the file, if it has.
    pub fn damage(&self) -> Option<&SnapshotError> {
        self.damage.as_ref()
    }

    fn open_until(path: &Path, file: Arc<dyn File>, len: u64) -> Result<Self, SnapshotError> {
        let io = |op| SnapshotError::io(op, path);
        let (header, header_check) = read_header(path, &*file, len)?;
        let frames_at = header.bytes();
        if frames_at + (FRAME_HEAD + FOOTER) as u64 > len {
            return Err(SnapshotError::damaged(path, len, "the file is truncated"));
        }
        let footer_at = len - FOOTER as u64;
        let mut footer = [0; FOOTER];
        read_exact_at(&*file, &mut footer, footer_at).map_err(io("read"))?;
        let bad = || SnapshotError::damaged(path, footer_at, "the footer is corrupt");
        let trailer_at = trailer_at(&footer).filter(|at| *at >= frames_at).ok_or_else(bad)?;
        let frame = read_frame(path, &*file, trailer_at, footer_at)?;
        let whole = trailer_at + (FRAME_HEAD + frame.payload.len()) as u64 == footer_at;
        if !whole || frame.head.kind != Kind::Trailer {
            return Err(bad());
        }
        let trailer = Trailer::decode(frame.payload)
            .ok_or_else(|| SnapshotError::damaged(path, trailer_at, "the trailer is invalid"))?;
        Ok(Self {
            path: path.to_owned(),
            file,
            len,
            header,
            header_check,
            frames_at,
            trailer,
            trailer_at,
            frames: frame.head.sequence.saturating_add(1),
            hash: frame.check,
            damage: None,
        })
    }

    /// The Raft group of the snapshot.
    pub fn group(&self) -> GroupId {
        self.header.group
    }

    /// The metadata from the header.
    #[cfg(test)]
    pub fn header_meta(&self) -> &Bytes {
        &self.header.meta
    }

    /// The metadata from the trailer.
    pub fn meta(&self) -> &Bytes {
        &self.trailer.meta
    }

    /// The counts and the hash from the trailer. Only
    /// [`SnapshotReader::verify`] checks that the file matches them.
    pub fn summary(&self) -> SnapshotSummary {
        SnapshotSummary { rows: self.trailer.rows, redo: self.trailer.redo, bytes: self.len, hash: self.hash }
    }

    /// Reads the rows and writes, in order. Each frame is
    /// verified before any of it is returned. After an error the iterator ends:
    /// what it returned before is correct but incomplete, so use it only where
    /// a part can be undone.
    pub fn items(&self) -> SnapshotItems<'_> {
        SnapshotItems {
            reader: self,
            at: self.frames_at,
            sequence: 0,
            previous: self.header_check,
            kind: Kind::Rows,
            payload: Bytes::new(),
            payload_at: 0,
            last_key: None,
            rows: 0,
            redo: 0,
            ended: false,
        }
    }

    /// Reads and verifies the whole file.
    ///
    /// # Errors
    /// [`SnapshotError::Damaged`], [`SnapshotError::Io`].
    pub fn verify(&self) -> Result<SnapshotSummary, SnapshotError> {
        for item in self.items() {
            item?;
        }
        Ok(self.summary())
    }

    fn damaged(&self, offset: u64, what: &'static str) -> SnapshotError {
        SnapshotError::damaged(&self.path, offset, what)
    }
}

/// The iterator that [`SnapshotReader::items`] returns.
pub struct SnapshotItems<'a> {
    reader: &'a SnapshotReader,
    at: u64,
    sequence: u64,
    previous: Check,
    kind: Kind,
    payload: Bytes,
    payload_at: u64,
    last_key: Option<Bytes>,
    rows: u64,
    redo: u64,
    ended: bool,
}

impl Iterator for SnapshotItems<'_> {
    type Item = Result<SnapshotItem, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let item = self.step();
        self.ended = !matches!(item, Ok(Some(_)));
        item.transpose()
    }
}

impl SnapshotItems<'_> {
    fn step(&mut self) -> Result<Option<SnapshotItem>, SnapshotError> {
        while self.payload.is_empty() {
            if self.kind == Kind::Trailer {
                return Ok(None);
            }
            self.next_frame()?;
        }
        let bad = self.reader.damaged(self.payload_at, "a frame contains no records");
        match self.kind {
            Kind::Rows => {
                let (key, value) = take_pair(&mut self.payload).ok_or(bad)?;
                if self.last_key.as_ref().is_some_and(|last| *last >= key) {
                    return Err(self.reader.damaged(self.payload_at, "records out of order"));
                }
                self.last_key = Some(key.clone());
                self.rows += 1;
                Ok(Some(SnapshotItem::Row { key, value }))
            }
            Kind::Redo => {
                self.redo += 1;
                Ok(Some(SnapshotItem::Redo(take_redo(&mut self.payload).ok_or(bad)?)))
            }
            Kind::Trailer => Ok(None),
        }
    }

    fn next_frame(&mut self) -> Result<(), SnapshotError> {
        let reader = self.reader;
        let frame = read_frame(&reader.path, &*reader.file, self.at, reader.len - FOOTER as u64)?;
        if frame.head.sequence != self.sequence || frame.head.previous != self.previous {
            return Err(reader.damaged(self.at, "a frame does not follow the one before"));
        }
        self.kind = frame.head.kind;
        self.previous = frame.check;
        self.sequence += 1;
        self.payload_at = self.at;
        let next = self.at + (FRAME_HEAD + frame.payload.len()) as u64;
        if self.kind == Kind::Trailer {
            let counted = Trailer::decode(frame.payload).map(|trailer| (trailer.rows, trailer.redo));
            if counted != Some((self.rows, self.redo)) {
                return Err(reader.damaged(self.at, "the record count in the trailer is wrong"));
            }
            if self.at != reader.trailer_at {
                // The file was complete here once, and grew.
                self.kind = Kind::Redo;
                self.at = next + FOOTER as u64;
            }
            return Ok(());
        }
        self.at = next;
        self.payload = frame.payload;
        Ok(())
    }
}

/// Reads and verifies the header, and returns it with its check.
pub(crate) fn read_header(path: &Path, file: &dyn File, len: u64) -> Result<(Header, Check), SnapshotError> {
    let io = |op| SnapshotError::io(op, path);
    let short = || SnapshotError::damaged(path, len, "the file is truncated");
    let mut fixed = [0; HEADER_FIXED];
    if len < (HEADER_FIXED + CHECK) as u64 {
        return Err(short());
    }
    read_exact_at(file, &mut fixed, 0).map_err(io("read"))?;
    let meta_len = Header::meta_len(&fixed).map_err(|version| match version {
        Some(version) => SnapshotError::UnknownFormat { path: path.to_owned(), version },
        None => SnapshotError::damaged(path, 0, "the file is not a snapshot"),
    })?;
    let header_len = HEADER_FIXED + meta_len + CHECK;
    if (header_len as u64) > len {
        return Err(short());
    }
    let mut header = vec![0; header_len];
    read_exact_at(file, &mut header, 0).map_err(io("read"))?;
    Header::decode(&header.into())
        .ok_or_else(|| SnapshotError::damaged(path, 0, "the header does not match its checksum"))
}

pub(crate) fn read_frame(path: &Path, file: &dyn File, at: u64, end: u64) -> Result<Frame, SnapshotError> {
    let bad = |what| SnapshotError::damaged(path, at, what);
    let room = end.checked_sub(at).filter(|room| *room >= FRAME_HEAD as u64);
    let room = room.ok_or_else(|| bad("the file is truncated"))?;
    let mut head = [0; FRAME_HEAD];
    read_exact_at(file, &mut head, at).map_err(SnapshotError::io("read", path))?;
    let decoded = FrameHead::decode(&head).filter(|head| (FRAME_HEAD + head.payload) as u64 <= room);
    let decoded = decoded.ok_or_else(|| bad("a frame is missing or corrupt"))?;
    let mut payload = vec![0; decoded.payload];
    read_exact_at(file, &mut payload, at + FRAME_HEAD as u64).map_err(SnapshotError::io("read", path))?;
    let check = decoded.verify(&head, &payload).ok_or_else(|| bad("a frame does not match its checksum"))?;
    Ok(Frame { head: decoded, check, payload: payload.into() })
}

pub(crate) fn take_redo(payload: &mut Bytes) -> Option<Redo> {
    match payload.try_get_u8() {
        Ok(1) => take_pair(payload).map(|(key, value)| Redo::Put { key, value }),
        Ok(2) => take_bytes(payload).map(|key| Redo::Delete { key }),
        _ => None,
    }
}

fn take_pair(payload: &mut Bytes) -> Option<(Bytes, Bytes)> {
    Some((take_bytes(payload)?, take_bytes(payload)?))
}
