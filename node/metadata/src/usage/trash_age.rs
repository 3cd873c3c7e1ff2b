//! The index of each bucket's trash by the time of removal, and the protection of the trash.

use std::ops::{ControlFlow, Range};

use mucura_types::{BucketId, SiteId, Timestamp};

use super::keys::{self, BAD_KEY};
use super::quota::bucket_settings;
use super::record::TrashAge;
use crate::codec::decode;
use crate::keys::{TRASH, parse_trash, trash};
use crate::overlay::Overlay;
use crate::query::{Found, bucket_by_id_is_empty, each, list_trash};
use crate::record::{TrashPlace, TrashedVersion};
use crate::view::View;

/// A version in the trash, as the index knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgedTrash {
    pub removed: Timestamp,
    pub place: TrashPlace,
    pub bytes: u64,
    pub was_conflict: bool,
}

pub(super) fn index(bucket: BucketId, rest: &[u8], trashed: &TrashedVersion, rows: &Overlay<'_>) {
    let age = TrashAge { bytes: trashed.version.summary.size, was_conflict: trashed.was_conflict() };
    rows.put(keys::trash_age(bucket, trashed.removed, rest), &age);
}

/// Up to `max` versions that were removed within `times`, the oldest first, and after `last` if that is given.
pub fn oldest_trash(
    view: &dyn View,
    bucket: BucketId,
    times: Range<Timestamp>,
    last: Option<&AgedTrash>,
    max: usize,
) -> Found<Vec<AgedTrash>> {
    let mut from = keys::trash_age(bucket, times.start, &[]);
    if let Some(last) = last {
        let rest = [keys::split(&trash(bucket, &last.place))?.1, &[0]].concat();
        from = from.max(keys::trash_age(bucket, last.removed, &rest));
    }
    let mut found = Vec::new();
    each(view, (from, keys::trash_age(bucket, times.end, &[])), |key, value| {
        let (removed, rest) = keys::split(key)?.1.split_first_chunk().ok_or(BAD_KEY)?;
        let (_, place) = parse_trash(&keys::of_bucket(TRASH, bucket, rest)).ok_or(BAD_KEY)?;
        let TrashAge { bytes, was_conflict } = decode(value)?;
        found.push(AgedTrash {
            removed: Timestamp(u64::from_be_bytes(*removed)),
            place,
            bytes,
            was_conflict,
        });
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Whether only its trash keeps a bucket from being deleted: it has a trash period, and no objects outside the trash.
pub fn has_protected_trash(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<bool> {
    Ok(bucket_settings(view, own, bucket)?.trash_days > 0
        && bucket_by_id_is_empty(view, bucket)?
        && !list_trash(view, bucket, &[], None, 1)?.is_empty())
}
