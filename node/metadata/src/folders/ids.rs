//! Moves the ids of folders with a rename, and removes the records of empty folders.
//!
//! A folder whose last key an S3 client removes keeps its record for a while. Such clients rename by copying and
//! deleting, and a sync client that saw the folder vanish would delete the edits that it has not uploaded yet.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Timestamp};

use super::count::has_folders;
use super::record::{DEPTH_MAX, FolderRecord, ancestors, depth_of, folders_of, key_of, parse_key};
use super::removals::{FORMAT_VERSION, carry, note_deletion, note_rename};
use super::update::Update;
use crate::codec::decode;
use crate::keys::{FOLDER, after};
use crate::overlay::Overlay;
use crate::query::{Found, each, get};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::view::View;

/// For how long the record of an empty folder stays.
pub const EMPTY_FOLDER_MS: u64 = 30 * 86_400_000;
/// The most folders that one command moves or removes. Each of 1,000 keys can be in folders of its own, so a small
/// rename can need more than one command for its ids.
const STEP: usize = 2000;

/// Gives the next folders under the new name the ids that they had under the old one. Returns the last path that was
/// looked at, unless there are no more.
pub(crate) fn move_ids(
    bucket: BucketId,
    [from, to]: [&[u8]; 2],
    last: &[u8],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<Option<Bytes>> {
    if !has_folders(rows, bucket)? {
        return Ok(None);
    }
    let page = folders_of(rows, bucket, (from, last), (STEP, |_| true))?;
    let (mut update, keeps_records) =
        (Update::new(bucket, stamps, rows), rows.format_version() >= FORMAT_VERSION);
    for (path, old) in &page {
        let new_path = [to, path.get(from.len()..).unwrap_or_default()].concat();
        let has_moved = old.keys == 0 || rows.get(&key_of(bucket, &new_path))?.is_some();
        if has_moved && depth_of(&new_path) <= DEPTH_MAX.into() {
            for above in ancestors(&new_path) {
                update.touch(above, old.changed)?;
            }
            let new = update.touch(&new_path, old.changed)?;
            let unused = std::mem::replace(&mut new.id, old.id);
            if keeps_records {
                new.changed = if new.keys == 0 { old.changed } else { new.changed };
                carry(bucket, [from, to], [path, &new_path], rows)?;
            }
            // Keys that stay behind make up a new folder.
            update.touch(path, old.changed)?.id = unused;
            update.touch_above(path)?;
        }
        if old.keys == 0 && !keeps_records {
            update.remove(path)?;
        }
    }
    if let Some((_, top)) = page.first().filter(|(path, _)| keeps_records && path == from) {
        note_rename(bucket, [from, to], top, stamps, rows);
        update.touch_above(from)?;
    }
    update.store()?;
    Ok(page.into_iter().nth(STEP - 1).map(|(path, _)| path))
}

/// Hides the empty folders at and below a path that a user has deleted. Earlier format versions remove their records.
pub(crate) fn remove_empty(
    bucket: BucketId,
    path: &[u8],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<Completion> {
    if rows.format_version() >= FORMAT_VERSION {
        return note_deletion((bucket, path), None, stamps, rows).map(|()| Completion::Done);
    }
    let page = folders_of(rows, bucket, (path, &[]), (STEP, |record| record.keys == 0))?;
    if !page.is_empty() {
        let mut update = Update::new(bucket, stamps, rows);
        page.iter().try_for_each(|(path, _)| update.remove(path))?;
        update.store()?;
    }
    Ok(if page.len() == STEP { Completion::More } else { Completion::Done })
}

fn is_expired(path: &[u8], record: &FolderRecord, now: Timestamp) -> bool {
    !path.is_empty() && record.keys == 0 && now.since_ms(record.changed) > EMPTY_FOLDER_MS
}

/// A folder of a bucket.
type Place = (BucketId, Bytes);

/// The folders that have been empty for long, among `max` records after `last`. Also returns the last record that was
/// looked at, unless there are no more.
pub fn expired_folders(
    view: &dyn View,
    last: Option<&Place>,
    max: usize,
    now: Timestamp,
) -> Found<(Vec<Place>, Option<Place>)> {
    let start = last.map_or_else(|| vec![FOLDER], |(bucket, path)| [key_of(*bucket, path), vec![0]].concat());
    let (mut found, mut next, mut count) = (Vec::new(), None, 0);
    each(view, (start, after(&[FOLDER])), |row, value| {
        let (bucket, path) = parse_key(row)?;
        if is_expired(path, &decode(value)?, now) {
            found.push((bucket, Bytes::copy_from_slice(path)));
        }
        count += 1;
        next = (count == max).then(|| (bucket, Bytes::copy_from_slice(path)));
        Ok(if next.is_none() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok((found, next))
}

/// Removes those of these records that are still expired.
pub(crate) fn forget_expired(folders: &[Place], stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    for (bucket, path) in folders {
        if get(rows, &key_of(*bucket, path))?.is_some_and(|it| is_expired(path, &it, stamps.settled())) {
            let mut update = Update::new(*bucket, stamps, rows);
            update.remove(path)?;
            update.store()?;
        }
    }
    Ok(())
}
