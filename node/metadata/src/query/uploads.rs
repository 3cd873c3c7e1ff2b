//! Reads multipart uploads and their parts.

use std::ops::{ControlFlow, Range};

use bytes::Bytes;
use mucura_types::{BucketId, WriteId};

use super::listing::common_prefix;
use super::{Found, each, get, records};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys;
use crate::record::{CompletedRecord, PartRecord, UploadRecord};
use crate::view::View;

/// Finds an upload that is under way.
///
/// # Errors
/// Rows cannot be read.
pub fn upload(view: &dyn View, bucket: BucketId, key: &[u8], id: WriteId) -> Found<Option<UploadRecord>> {
    get(view, &keys::upload(bucket, key, id))
}

/// Finds the record of a completed upload, for as long as it is stored.
///
/// # Errors
/// Rows cannot be read.
pub fn completed_upload(view: &dyn View, id: WriteId) -> Found<Option<CompletedRecord>> {
    get(view, &keys::completed(id))
}

/// Finds a part of an upload, or of the object that it became.
///
/// # Errors
/// Rows cannot be read.
pub fn part(view: &dyn View, upload: WriteId, number: u16) -> Found<Option<PartRecord>> {
    get(view, &keys::part(upload, number))
}

/// Up to `max` parts behind number `after`, in order.
///
/// # Errors
/// Rows cannot be read.
pub fn parts_of_upload(
    view: &dyn View,
    upload: WriteId,
    after: u16,
    max: usize,
) -> Found<Vec<(u16, PartRecord)>> {
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    let range = (keys::part(upload, after.saturating_add(1)), keys::after(&keys::parts_of(upload)));
    each(view, range, |key, value| {
        let number = keys::parse_part(key).ok_or(ExecuteError::Key { what: "part" })?;
        found.push((number, decode(value)?));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// A place in an object that was uploaded in parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartPlace {
    /// The number of the part that ends here; 0 at the beginning.
    pub after: u16,
    /// In bytes from the beginning of the object.
    pub start: u64,
}

/// The parts of an object that have bytes in `range`, in order, and which range of each part that is. The search begins at
/// `from`, if that is not behind the range. Returns also where it can begin next time, if the range then is not before this
/// one.
///
/// # Errors
/// Rows cannot be read.
pub fn parts_within(
    view: &dyn View,
    upload: WriteId,
    range: Range<u64>,
    from: PartPlace,
) -> Found<(Vec<(PartRecord, Range<u64>)>, PartPlace)> {
    let mut place = if from.start <= range.start { from } else { PartPlace::default() };
    let (mut found, mut next) = (Vec::new(), place);
    let rows = (keys::part(upload, place.after.saturating_add(1)), keys::after(&keys::parts_of(upload)));
    each(view, rows, |row, value| {
        let number = keys::parse_part(row).ok_or(ExecuteError::Key { what: "part" })?;
        let part: PartRecord = decode(value)?;
        let (here, end) = (next.start, next.start.saturating_add(part.size));
        if here <= range.start {
            place = next;
        }
        next = PartPlace { after: number, start: end };
        let within = range.start.max(here)..range.end.min(end);
        if within.start < within.end {
            found.push((part, within.start - here..within.end - here));
        }
        Ok(if end < range.end { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok((found, place))
}

/// The number of a part, and its record.
pub type ListedPart = (u16, PartRecord);

/// A page of the parts of an upload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartPage {
    /// In order of number.
    pub parts: Vec<ListedPart>,
    /// Whether there is more.
    pub truncated: bool,
}

/// A page of at most `max` parts behind number `after`.
///
/// # Errors
/// Rows cannot be read.
pub fn list_parts(view: &dyn View, upload: WriteId, after: u16, max: usize) -> Found<PartPage> {
    let mut parts = parts_of_upload(view, upload, after, max.saturating_add(1))?;
    let truncated = parts.len() > max;
    parts.truncate(max);
    Ok(PartPage { parts, truncated })
}

/// Which uploads a page of a listing shall have.
#[derive(Clone, Debug, Default)]
pub struct UploadQuery {
    /// Only keys that begin with this.
    pub prefix: Bytes,
    /// As in a listing of objects.
    pub delimiter: Bytes,
    /// Only keys that sort after this. With an id, also the uploads of this very key that have a greater id.
    pub after: Bytes,
    pub after_id: Option<WriteId>,
    /// The most uploads and common prefixes together.
    pub max: usize,
}

/// An upload in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedUpload {
    pub key: Bytes,
    pub id: WriteId,
    pub record: UploadRecord,
}

/// A page of a listing of uploads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UploadPage {
    /// In order of key, then of id.
    pub uploads: Vec<ListedUpload>,
    /// Common prefixes in order of bytes.
    pub common_prefixes: Vec<Bytes>,
    /// Whether there is more.
    pub truncated: bool,
}

/// Lists one page of the uploads under way in a bucket. The scan seeks past a common prefix, as in a listing of
/// objects.
///
/// # Errors
/// Rows cannot be read.
pub fn list_uploads(view: &dyn View, bucket: BucketId, query: &UploadQuery) -> Found<UploadPage> {
    let mut page = UploadPage::default();
    if query.max == 0 {
        return Ok(page);
    }
    let (first, end) = keys::all(&keys::uploads_prefix(bucket, &query.prefix));
    let mut from = first.max(first_row(bucket, query));
    loop {
        // Where the scan goes on, if it met a common prefix.
        let mut skip = None;
        each(view, (from, end.clone()), |row, value| {
            if page.uploads.len() + page.common_prefixes.len() == query.max {
                page.truncated = true;
                return Ok(ControlFlow::Break(()));
            }
            let (key, id) = keys::parse_upload(row).ok_or(ExecuteError::Key { what: "upload" })?;
            if let Some(common) = common_prefix(&key, &query.prefix, &query.delimiter) {
                skip = Some(keys::after(&keys::uploads_prefix(bucket, &common)));
                page.common_prefixes.push(Bytes::from(common));
                return Ok(ControlFlow::Break(()));
            }
            page.uploads.push(ListedUpload { key: Bytes::from(key), id, record: decode(value)? });
            Ok(ControlFlow::Continue(()))
        })?;
        match skip {
            Some(next) => from = next,
            None => return Ok(page),
        }
    }
}

/// Lists up to `max` open uploads of all buckets, beginning after the upload `after`.
///
/// # Errors
/// Records cannot be read.
pub fn uploads_of_site(
    view: &dyn View,
    after: Option<&(BucketId, ListedUpload)>,
    max: usize,
) -> Found<Vec<(BucketId, ListedUpload)>> {
    let (first, end) = keys::all(&[keys::UPLOAD]);
    let from = after.map_or(first, |(bucket, last)| keys::after(&keys::upload(*bucket, &last.key, last.id)));
    let parse = |row: &[u8]| {
        Some((BucketId(u64::from_be_bytes(*row.get(1..)?.first_chunk()?)), keys::parse_upload(row)?))
    };
    let listed = |((bucket, (key, id)), record)| (bucket, ListedUpload { key: Bytes::from(key), id, record });
    Ok(records(view, (from, end), max, parse)?.into_iter().map(listed).collect())
}

/// The row at which a page begins. If `after` lies in a common prefix, the page begins behind that whole prefix.
fn first_row(bucket: BucketId, query: &UploadQuery) -> Vec<u8> {
    let UploadQuery { prefix, delimiter, after, after_id, .. } = query;
    if after.is_empty() {
        return Vec::new();
    }
    let common = after.starts_with(prefix).then(|| common_prefix(after, prefix, delimiter)).flatten();
    match (common, after_id) {
        (Some(common), _) => keys::after(&keys::uploads_prefix(bucket, &common)),
        (None, Some(id)) => keys::after(&keys::upload(bucket, after, *id)),
        (None, None) => keys::uploads_after(bucket, after),
    }
}
