//! Counts a bucket from before format version 5, in steps, while clients change it.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::BucketId;

use super::keys::{self, BAD_KEY};
use super::query::{bucket_usage, upload_size};
use super::record::{Amount, BucketUsage, Cursor, Phase, UploadUsage, Usage};
use super::{counters, trash_age};
use crate::codec::decode;
use crate::decide::Decided;
use crate::keys::{CURRENT_VERSION, OTHER_VERSION, TRASH, UPLOAD, after, parse_upload};
use crate::overlay::Overlay;
use crate::query::{self, Found, each};
use crate::record::{TrashedVersion, VersionSummary};
use crate::reply::Rejection;
use crate::reply_type::Completion;
use crate::view::View;

/// About how many records one command counts.
const STEP: usize = 1000;

/// Counts the next records of a bucket.
pub(crate) fn count_next(bucket: BucketId, rows: &Overlay<'_>) -> Decided<Completion> {
    let owner = query::bucket_by_id(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?.owner;
    let old = bucket_usage(rows, bucket)?;
    let start = Some(Cursor { phase: Phase::Versions, last: Bytes::new() });
    let mut counter = old.clone().unwrap_or(BucketUsage { owner, usage: Usage::default(), cursor: start });
    while let Some(Cursor { phase, last }) = counter.cursor.take() {
        let (count, next): (fn(&Page<'_>, &mut Usage) -> Found<Option<Bytes>>, _) = match phase {
            Phase::Versions => (count_versions, Some(Phase::Trash)),
            Phase::Trash => (count_trash, Some(Phase::Uploads)),
            Phase::Uploads => (count_uploads, None),
        };
        if let Some(last) = count(&Page { rows, bucket, last }, &mut counter.usage)? {
            counter.cursor = Some(Cursor { phase, last });
            break;
        }
        counter.cursor = next.map(|phase| Cursor { phase, last: Bytes::new() });
    }
    counters::store(bucket, old.as_ref(), &counter, rows)?;
    Ok(if counter.is_complete() { Completion::Done } else { Completion::More })
}

/// The records of a bucket that follow the cursor.
struct Page<'a> {
    rows: &'a Overlay<'a>,
    bucket: BucketId,
    last: Bytes,
}

impl Page<'_> {
    /// Visits records of a table until their weights add up to [`STEP`]. Returns the last key, without table and
    /// bucket, unless the table has ended before.
    fn visit(&self, table: u8, mut visit: impl FnMut(&[u8], &[u8]) -> Found<usize>) -> Found<Option<Bytes>> {
        let from = keys::of_bucket(table, self.bucket, &[&self.last[..], &[0]].concat());
        let (mut weight, mut last) = (0, None);
        each(self.rows, (from, after(&keys::of_bucket(table, self.bucket, &[]))), |key, value| {
            weight += visit(key, value)?;
            if weight < STEP {
                return Ok(ControlFlow::Continue(()));
            }
            last = Some(Bytes::copy_from_slice(keys::split(key)?.1));
            Ok(ControlFlow::Break(()))
        })?;
        Ok(last)
    }
}

fn count_versions(page: &Page<'_>, usage: &mut Usage) -> Found<Option<Bytes>> {
    let (mut found, mut ends) = (Vec::new(), Vec::new());
    for table in [CURRENT_VERSION, OTHER_VERSION] {
        ends.extend(page.visit(table, |key, value| {
            found.push((table, keys::split(key)?.1.to_vec(), VersionSummary::decode(value)?.size));
            Ok(1)
        })?);
    }
    // One cursor serves both tables, so it stops where the first of the two pages ends.
    let last = ends.into_iter().min();
    for (table, _, size) in
        found.iter().filter(|(_, key, _)| last.as_ref().is_none_or(|last| key[..] <= last[..]))
    {
        let amount = if *table == CURRENT_VERSION { &mut usage.current } else { &mut usage.old };
        *amount = amount.plus(Amount::object(*size));
    }
    Ok(last)
}

fn count_trash(page: &Page<'_>, usage: &mut Usage) -> Found<Option<Bytes>> {
    page.visit(TRASH, |key, value| {
        let trashed: TrashedVersion = decode(value)?;
        trash_age::index(page.bucket, keys::split(key)?.1, &trashed, page.rows);
        usage.trash = usage.trash.plus(Amount::object(trashed.version.summary.size));
        Ok(1)
    })
}

fn count_uploads(page: &Page<'_>, usage: &mut Usage) -> Found<Option<Bytes>> {
    let mut uploads = Vec::new();
    // Few uploads make a page, because each can have 10,000 parts.
    let last = page.visit(UPLOAD, |key, _| {
        uploads.push(parse_upload(key).ok_or(BAD_KEY)?.1);
        Ok(STEP / 8)
    })?;
    for upload in uploads {
        if page.rows.get(&keys::upload(upload))?.is_none() {
            let bytes = upload_size(page.rows, upload)?;
            page.rows.put(keys::upload(upload), &UploadUsage { bucket: page.bucket, bytes });
            usage.uploads = usage.uploads.plus(Amount::object(bytes));
        }
    }
    Ok(last)
}
