//! Reads what was lost with another site, or by a takeover.

use std::ops::ControlFlow;

use mucura_types::{BucketId, SiteId};

use super::{Found, each};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys;
use crate::merge::Dot;
use crate::record::{LossRecord, LostVersion};
use crate::view::View;

/// The losses other than object versions, oldest first.
///
/// # Errors
/// Rows cannot be read.
pub fn losses(view: &dyn View) -> Found<Vec<LossRecord>> {
    let mut found = Vec::new();
    each(view, keys::all(keys::ALL_LOSSES), |_, value| {
        found.push(decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Up to `max` lost versions of all buckets, after the one that this change made in this bucket.
///
/// # Errors
/// Rows cannot be read.
pub fn lost_versions(
    view: &dyn View,
    after: Option<(BucketId, Dot)>,
    max: usize,
) -> Found<Vec<(BucketId, LostVersion)>> {
    let (first, end) = keys::all(keys::ALL_LOST_VERSIONS);
    let from = after.map_or(first, |(bucket, dot)| keys::after(&keys::lost_version(bucket, dot)));
    let mut found = Vec::new();
    each(view, (from, end), |key, value| {
        if found.len() == max {
            return Ok(ControlFlow::Break(()));
        }
        let bucket = key.get(1..).and_then(<[u8]>::first_chunk);
        let bucket = bucket.ok_or(ExecuteError::Key { what: "lost version" })?;
        found.push((BucketId(u64::from_be_bytes(*bucket)), decode(value)?));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Up to `max` lost versions of a bucket that `site` wrote, and that must be put back before it gets the bucket.
///
/// # Errors
/// Rows cannot be read.
pub fn recallable_versions(
    view: &dyn View,
    bucket: BucketId,
    site: SiteId,
    max: usize,
) -> Found<Vec<LostVersion>> {
    let row = |sequence| keys::lost_version(bucket, Dot { site, sequence });
    let mut found = Vec::new();
    each(view, (row(0), keys::after(&row(u64::MAX))), |_, value| {
        found.extend(Some(decode::<LostVersion>(value)?).filter(|lost| lost.is_recallable));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}
