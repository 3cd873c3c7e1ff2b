//! Bounds the records of empty folders in a bucket by its quota of objects.

use bytes::Bytes;
use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::record::{FolderRecord, folders_of, key_of};
use super::update::Update;
use crate::command::TrimEmptyFolders;
use crate::keys::{EMPTIED_FOLDERS, key};
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::site_clock::Stamps;
use crate::usage::limits_of;
use crate::view::View;
use crate::{rename, shares};

/// The bounds of the ceiling. The upper one also applies without a quota.
const CEILING_MIN: u64 = 100;
const CEILING_MAX: u64 = 100_000;
/// All paths of a command must fit one log entry.
const PATHS_PER_COMMAND: usize = 400;

/// An upper bound on the empty folders of a bucket. Uploads do not lower it, so they need not read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EmptiedFolders(u64);

fn counter_key(bucket: BucketId) -> Vec<u8> {
    key(EMPTIED_FOLDERS, &[&bucket.0.to_be_bytes()])
}

fn estimate(view: &dyn View, bucket: BucketId) -> Found<u64> {
    Ok(get(view, &counter_key(bucket))?.map_or(0, |EmptiedFolders(count)| count))
}

pub(super) fn note_emptied(bucket: BucketId, count: u64, rows: &Overlay<'_>) -> Found<()> {
    if count > 0 && rows.format_version() >= shares::FORMAT_VERSION {
        rows.put(counter_key(bucket), &EmptiedFolders(estimate(rows, bucket)?.saturating_add(count)));
    }
    Ok(())
}

/// The commands that bring the first bucket above its ceiling back to three quarters of it, oldest folders first.
pub fn surplus_folders(view: &dyn View, own: SiteId) -> Found<Vec<TrimEmptyFolders>> {
    for bucket in query::buckets_in(view, EMPTIED_FOLDERS)? {
        let estimated = estimate(view, bucket)?;
        if estimated <= CEILING_MIN {
            continue;
        }
        let Some(record) = query::bucket_by_id(view, bucket)? else { continue };
        let quota =
            limits_of(view, own, bucket, record.owner)?.iter().filter_map(|it| it.quota.objects).min();
        let ceiling = quota.unwrap_or(CEILING_MAX).clamp(CEILING_MIN, CEILING_MAX);
        // A running rename still needs the records of the folders that it has emptied.
        if estimated > ceiling && rename::intents(view, Some(bucket), 1)?.is_empty() {
            return plan(view, bucket, estimated, usize::try_from(ceiling).unwrap_or(usize::MAX));
        }
    }
    Ok(Vec::new())
}

fn plan(view: &dyn View, bucket: BucketId, estimated: u64, ceiling: usize) -> Found<Vec<TrimEmptyFolders>> {
    let max = ceiling + 100 * PATHS_PER_COMMAND;
    let mut empty = folders_of(view, bucket, (&[], &[]), (max, |record| record.keys == 0))?;
    let is_complete = empty.len() < max;
    empty.sort_by_key(|(path, record)| (record.changed, std::cmp::Reverse(path.len())));
    let kept = if empty.len() > ceiling { ceiling / 4 * 3 } else { empty.len() };
    let paths: Vec<Bytes> = empty.iter().take(empty.len() - kept).map(|(path, _)| path.clone()).collect();
    let removals = paths.chunks(PATHS_PER_COMMAND).map(|paths| (paths.to_vec(), 0));
    let correction = is_complete.then(|| (Vec::new(), estimated.saturating_sub(kept as u64)));
    Ok(removals
        .chain(correction)
        .map(|(paths, overcount)| TrimEmptyFolders { bucket, paths, overcount })
        .collect())
}

pub(crate) fn trim_empty(trim: &TrimEmptyFolders, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let (estimated, mut update) = (estimate(rows, trim.bucket)?, Update::new(trim.bucket, stamps, rows));
    for path in trim.paths.iter().filter(|path| !path.is_empty()) {
        if get::<FolderRecord>(rows, &key_of(trim.bucket, path))?.is_some_and(|record| record.keys == 0) {
            update.remove(path)?;
        }
    }
    update.store()?;
    match estimated.saturating_sub(trim.overcount) {
        0 => rows.delete(counter_key(trim.bucket)),
        count => rows.put(counter_key(trim.bucket), &EmptiedFolders(count)),
    }
    Ok(())
}
