//! Verifies every byte of a file that may have grown since it was first complete.

use std::path::Path;

use mucura_runtime::{Disk, File, OpenMode, read_exact_at};

use crate::error::SnapshotError;
use crate::layout::{Check, FOOTER, FRAME_HEAD, Kind, trailer_at};
use crate::reader::{read_frame, read_header};

/// A length at which a file is complete and verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    pub bytes: u64,
    check: Check,
}

#[derive(Debug)]
pub struct Scan {
    /// The end of the part that can be used.
    pub intact: Checkpoint,
    /// Why the rest cannot be used, if the file is longer.
    pub damage: Option<SnapshotError>,
}

impl Scan {
    /// Reads the file from its start, or from a checkpoint of an earlier scan. Fails if no part of it can be used.
    pub fn of(disk: &dyn Disk, path: &Path, from: Option<Checkpoint>) -> Result<Self, SnapshotError> {
        let file = disk.open(path, OpenMode::Read).map_err(SnapshotError::io("open", path))?;
        Self::of_file(path, &*file, from)
    }

    pub(crate) fn of_file(
        path: &Path,
        file: &dyn File,
        from: Option<Checkpoint>,
    ) -> Result<Self, SnapshotError> {
        let len = file.len().map_err(SnapshotError::io("measure", path))?;
        let mut intact = match from {
            Some(from) if from.bytes > len => {
                return Err(SnapshotError::damaged(path, len, "the file is truncated"));
            }
            Some(from) => from,
            None => {
                let (header, check) = read_header(path, file, len)?;
                next_checkpoint(path, file, (header.bytes(), check), len)?
            }
        };
        while intact.bytes < len {
            match next_checkpoint(path, file, (intact.bytes, intact.check), len) {
                Ok(next) => intact = next,
                Err(damage) => return Ok(Self { intact, damage: Some(damage) }),
            }
        }
        Ok(Self { intact, damage: None })
    }

    /// Fails unless the file is intact to its last byte.
    pub fn whole(self) -> Result<Checkpoint, SnapshotError> {
        self.damage.map_or(Ok(self.intact), Err)
    }
}

fn next_checkpoint(
    path: &Path,
    file: &dyn File,
    (mut at, mut check): (u64, Check),
    len: u64,
) -> Result<Checkpoint, SnapshotError> {
    loop {
        let (start, frame) = (at, read_frame(path, file, at, len)?);
        if frame.head.previous != check {
            return Err(SnapshotError::damaged(path, at, "a frame does not follow the one before"));
        }
        (at, check) = (at + (FRAME_HEAD + frame.payload.len()) as u64, frame.check);
        if frame.head.kind == Kind::Trailer {
            let (mut footer, bytes) = ([0; FOOTER], at + FOOTER as u64);
            if bytes > len {
                return Err(SnapshotError::damaged(path, at, "the file is truncated"));
            }
            read_exact_at(file, &mut footer, at).map_err(SnapshotError::io("read", path))?;
            return match trailer_at(&footer) == Some(start) {
                true => Ok(Checkpoint { bytes, check }),
                false => Err(SnapshotError::damaged(path, at, "the footer is corrupt")),
            };
        }
    }
}
