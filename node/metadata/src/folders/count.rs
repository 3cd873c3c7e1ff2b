//! Builds the folder records of a bucket in steps, while clients change it.

use std::ops::ControlFlow;

use mucura_types::BucketId;

use super::record::{FolderCount, count_key, key_of, parse_key};
use super::update::{FileFacts, Update};
use crate::decide::Decided;
use crate::keys::{FOLDER_COUNT, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, ListQuery, each, get};
use crate::reply::Rejection;
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::view::View;

/// How many keys one command counts.
const STEP: usize = 1000;

/// Whether the first count of a bucket has begun.
pub fn has_folders(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(view.get(&key_of(bucket, &[]))?.is_some())
}

/// Up to `max` buckets whose first count has begun and is not complete.
pub fn uncounted_buckets(view: &dyn View, max: usize) -> Found<Vec<BucketId>> {
    let mut found = Vec::new();
    each(view, all(&[FOLDER_COUNT]), |row, _| {
        found.push(parse_key(row)?.0);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Begins the first count of a bucket, or counts its next keys.
pub(crate) fn count_next(bucket: BucketId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Completion> {
    let created = query::bucket_by_id(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?.created;
    let after = match get(rows, &count_key(bucket))? {
        Some(FolderCount(last)) => last,
        None if has_folders(rows, bucket)? => return Ok(Completion::Done),
        None => bytes::Bytes::new(),
    };
    let page = query::list_files(rows, bucket, &ListQuery { after, max: STEP, ..ListQuery::default() })?;
    let mut update = Update::new(bucket, stamps, rows);
    update.touch(&[], created)?;
    for file in &page.objects {
        update.replace(
            &file.key,
            [None, Some(FileFacts::of(file.order, &file.summary))],
            file.summary.arrived(),
        )?;
    }
    update.store()?;
    if page.truncated {
        rows.put(count_key(bucket), &FolderCount(page.last));
        return Ok(Completion::More);
    }
    rows.delete(count_key(bucket));
    Ok(Completion::Done)
}
