//! Continues a snapshot with the writes that another snapshot of the same state has appended.

use std::path::Path;
use std::sync::Arc;

use mucura_runtime::{Disk, OpenMode};

use crate::error::SnapshotError;
use crate::layout::{FOOTER, FRAME_HEAD, Kind, Trailer};
use crate::reader::{read_frame, take_redo};
use crate::writer::SnapshotWriter;

/// Appends the writes in `changes` to the snapshot at `path`. A failure can leave an incomplete end.
///
/// `changes` has the bytes between two checkpoints of the other snapshot: one that is no newer than the state at `path`,
/// and one that is no older. Only the last trailer is kept, because the overlapping writes undo newer ones until then.
pub fn splice(disk: Arc<dyn Disk>, path: &Path, changes: &Path) -> Result<(), SnapshotError> {
    let file = disk.open(changes, OpenMode::Read).map_err(SnapshotError::io("open", changes))?;
    let len = file.len().map_err(SnapshotError::io("measure", changes))?;
    let mut writer = SnapshotWriter::reopen(disk, path)?;
    let (mut at, mut previous) = (0, None);
    loop {
        let mut frame = read_frame(changes, &*file, at, len)?;
        let invalid = move || SnapshotError::damaged(changes, at, "a frame does not continue the changes");
        if previous.replace(frame.check).is_some_and(|check| check != frame.head.previous) {
            return Err(invalid());
        }
        at += (FRAME_HEAD + frame.payload.len()) as u64;
        match frame.head.kind {
            Kind::Rows => return Err(invalid()),
            Kind::Redo => {
                while !frame.payload.is_empty() {
                    writer.redo(&take_redo(&mut frame.payload).ok_or_else(invalid)?)?;
                }
            }
            Kind::Trailer if at + FOOTER as u64 == len => {
                return writer.finish(Trailer::decode(frame.payload).ok_or_else(invalid)?.meta).map(drop);
            }
            Kind::Trailer => at += FOOTER as u64,
        }
    }
}
