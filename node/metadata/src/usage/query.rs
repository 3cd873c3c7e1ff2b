//! Reads the counters, and recounts a bucket to check them.

use std::ops::ControlFlow;

use mucura_types::{BucketId, UserId, WriteId};

use super::keys::{self, BAD_KEY};
use super::record::{Amount, BucketUsage, SmallParts, Usage};
use super::reservation::Reservation;
use crate::codec::decode;
use crate::keys::{
    CURRENT_VERSION, OTHER_VERSION, OWNER_USAGE, TRASH, UPLOAD, after, all, parse_upload, parts_of,
};
use crate::query::{Found, each, get};
use crate::record::{PartRecord, TrashedVersion, VersionSummary};
use crate::view::View;

/// The counter of a bucket; `None` if its first count has not begun.
pub fn bucket_usage(view: &dyn View, bucket: BucketId) -> Found<Option<BucketUsage>> {
    get(view, &keys::bucket(bucket))
}

/// The sum over all buckets of a user or group.
pub fn owner_usage(view: &dyn View, owner: UserId) -> Found<Usage> {
    Ok(get(view, &keys::owner(owner))?.unwrap_or_default())
}

/// Up to `max` owners who store something, from the id `first` on.
pub fn owner_usages(view: &dyn View, first: UserId, max: usize) -> Found<Vec<(UserId, Usage)>> {
    let mut found = Vec::new();
    each(view, (keys::owner(first), after(&[OWNER_USAGE])), |key, value| {
        found.push((UserId(keys::split(key)?.0), decode(value)?));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Adds up all records of a bucket, without looking at any counter.
pub fn recount(view: &dyn View, bucket: BucketId) -> Found<Usage> {
    let of = |table| keys::of_bucket(table, bucket, &[]);
    let version = |value: &[u8]| Ok(VersionSummary::decode(value)?.size);
    let mut uploads = Vec::new();
    each(view, all(&of(UPLOAD)), |key, _| {
        uploads.push(parse_upload(key).ok_or(BAD_KEY)?.1);
        Ok(ControlFlow::Continue(()))
    })?;
    let add_upload = |sum: Amount, upload| Found::Ok(sum.plus(upload_amount(view, upload)?));
    Ok(Usage {
        current: sum(view, &of(CURRENT_VERSION), version)?,
        old: sum(view, &of(OTHER_VERSION), version)?,
        uploads: uploads.into_iter().try_fold(Amount::default(), add_upload)?,
        trash: sum(view, &of(TRASH), |value| Ok(decode::<TrashedVersion>(value)?.version.summary.size))?,
    })
}

fn upload_amount(view: &dyn View, upload: WriteId) -> Found<Amount> {
    let is_small = |value: &[u8]| Ok(u64::from(SmallParts::is_small(decode::<PartRecord>(value)?.size)));
    let count = || sum(view, &parts_of(upload), is_small).map(|small| SmallParts(small.bytes));
    let small = view.get(&keys::small_parts(upload))?.map(|_| count()).transpose()?;
    Ok(SmallParts::amount(small, Reservation::of(view, upload)?.counted(upload_size(view, upload)?)))
}

pub(super) fn upload_size(view: &dyn View, upload: WriteId) -> Found<u64> {
    Ok(sum(view, &parts_of(upload), |value| Ok(decode::<PartRecord>(value)?.size))?.bytes)
}

fn sum(view: &dyn View, prefix: &[u8], size: impl Fn(&[u8]) -> Found<u64>) -> Found<Amount> {
    let mut sum = Amount::default();
    each(view, all(prefix), |_, value| {
        sum = sum.plus(Amount::object(size(value)?));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(sum)
}
