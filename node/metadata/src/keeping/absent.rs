//! Counts the versions whose data this site does not have, and purges those that no site can send.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use super::scan::page_of_bodies;
use super::{FORMAT_VERSION, keeping, keys, other_keeper};
use crate::cache::{SpareSums, spare_sums};
use crate::codec::{decode, decode_prefix};
use crate::command::{Execution, NoteForwarded};
use crate::decide::{Decided, losses, trash};
use crate::keys::{CURRENT_VERSION, MISSING_BODY, OTHER_VERSION, TRASH};
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{
    Body, BucketRecord, MissingBody, TrashedVersion, VersionPlace, VersionRecord, VersionSummary,
};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::usage::{Allowance, Amount, Usage};
use crate::view::View;

/// The number of [`Body::Elsewhere`] in a record. Reading only that number saves decoding an inline body.
const ELSEWHERE_VARIANT: u32 = 3;

/// What a bucket lacks besides the data that is being fetched, which `MissingSum` counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AbsentSums {
    /// The versions that are far, or were given up.
    versions: Amount,
    trash: Amount,
}

/// The part of a bucket's usage whose data is not at this site. Older versions count as current here.
pub fn absent(view: &dyn View, bucket: BucketId) -> Found<Usage> {
    let AbsentSums { versions, trash } = get(view, &keys::absent(bucket))?.unwrap_or_default();
    let missing = query::missing_sum(view, bucket)?;
    Ok(Usage { current: versions.plus(missing), trash, ..Usage::default() })
}

/// What is [`absent`] or only cached in the buckets of an owner that have a keeper.
pub(crate) fn absent_of_owner(view: &dyn View, owner: UserId) -> Found<Usage> {
    let mut sum = Usage::default();
    for (_, bucket) in query::buckets_of(view, owner, usize::MAX)? {
        if bucket.replication.is_some() && keeping(view, bucket.id)?.is_some() {
            let SpareSums { cached: current, cached_trash: trash, .. } = spare_sums(view, bucket.id)?;
            sum = sum.plus(absent(view, bucket.id)?).plus(Usage { current, trash, ..Usage::default() });
        }
    }
    Ok(sum)
}

/// How much more marked data of a bucket the site `own` fetches. `None` if it is the keeper, or the owner has no quota.
pub fn guest_room(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<Option<Amount>> {
    let Some(record) = query::bucket_by_id(view, bucket)?.filter(|it| it.owner.site() != own) else {
        return Ok(None);
    };
    if other_keeper(view, own, &record)?.is_none() {
        return Ok(None);
    }
    let Allowance { quota, usage } = Allowance::of_owner(view, own, record.owner)?;
    let limit = Amount { bytes: quota.bytes.unwrap_or(u64::MAX), objects: quota.objects.unwrap_or(u64::MAX) };
    Ok(quota.bytes.or(quota.objects).map(|_| limit.minus(usage.total())))
}

/// What one command adds to each bucket's sums, and what it subtracts.
#[derive(Default)]
pub(crate) struct AbsentChanges(BTreeMap<BucketId, [AbsentSums; 2]>);

impl AbsentChanges {
    /// Notes a record as it was before the command, and as it is afterwards.
    pub(crate) fn note(&mut self, key: &[u8], [old, new]: [Option<&Bytes>; 2]) -> Found<()> {
        for (value, is_removed) in [(old, true), (new, false)] {
            let Some(value) = value else { continue };
            let (size, is_subtracted) = match key[0] {
                CURRENT_VERSION | OTHER_VERSION => {
                    let (summary, body) = decode_prefix::<VersionRecord, (VersionSummary, u32)>(value)?;
                    ((body == ELSEWHERE_VARIANT).then_some(summary.size), is_removed)
                }
                MISSING_BODY => {
                    let missing: MissingBody = decode(value)?;
                    ((!missing.is_given_up).then_some(missing.bytes), !is_removed)
                }
                TRASH => {
                    let (_, summary, body) =
                        decode_prefix::<TrashedVersion, (u64, VersionSummary, u32)>(value)?;
                    ((body == ELSEWHERE_VARIANT).then_some(summary.size), is_removed)
                }
                _ => return Ok(()),
            };
            if let Some(size) = size {
                let sums =
                    &mut self.0.entry(query::bucket_of_row(key)?).or_default()[usize::from(is_subtracted)];
                let amount = if key[0] == TRASH { &mut sums.trash } else { &mut sums.versions };
                *amount = amount.plus(Amount::object(size));
            }
        }
        Ok(())
    }

    pub(crate) fn store(self, rows: &Overlay<'_>) -> Found<()> {
        for (bucket, [added, subtracted]) in self.0 {
            if added == subtracted
                || rows.format_version() < FORMAT_VERSION
                || keeping(rows, bucket)?.is_none()
            {
                continue;
            }
            let old: AbsentSums = get(rows, &keys::absent(bucket))?.unwrap_or_default();
            let versions = old.versions.plus(added.versions).minus(subtracted.versions);
            let trash = old.trash.plus(added.trash).minus(subtracted.trash);
            rows.put(keys::absent(bucket), &AbsentSums { versions, trash });
        }
        Ok(())
    }
}

/// Whether no site of the bucket can send the data of a version that this site lacks.
fn is_unobtainable(view: &dyn View, bucket: &BucketRecord, place: &VersionPlace) -> Found<bool> {
    Ok(!bucket.replication.as_ref().is_some_and(|it| it.has_peers())
        || query::missing_body(view, bucket.id, place.order)?.is_some_and(|it| it.is_given_up))
}

fn is_keeper(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<bool> {
    Ok(!bucket.is_detached() && keeping(view, bucket.id)?.is_some_and(|it| it.keeper == own))
}

/// The versions that an operator of the keeper `own` can purge with their sizes, in one page of a bucket, and where to go on.
pub fn purgeable(
    view: &dyn View,
    own: SiteId,
    bucket: &BucketRecord,
    start: Option<VersionPlace>,
) -> Found<(Vec<(VersionPlace, u64)>, Option<VersionPlace>)> {
    if !is_keeper(view, own, bucket)? {
        return Ok((Vec::new(), None));
    }
    let ((versions, next), mut found) = (page_of_bodies(view, bucket.id, &Bytes::new(), start)?, Vec::new());
    for (place, size, _) in versions.into_iter().filter(|(.., body)| *body == Body::Elsewhere) {
        found.extend(is_unobtainable(view, bucket, &place)?.then_some((place, size)));
    }
    Ok((found, next))
}

pub(crate) fn purge(
    bucket: BucketId,
    place: &VersionPlace,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let bucket = query::bucket_by_id(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?;
    if query::is_searching(rows)? || query::is_incomplete(rows, bucket.id)? {
        return Err(Rejection::BucketRecovers.into());
    }
    let version = query::version_at(rows, bucket.id, &place.key, place.order)?;
    let version = version.filter(|it| it.body == Body::Elsewhere).ok_or(Rejection::NoSuchVersion)?;
    if !is_keeper(rows, stamps.site(), &bucket)? || !is_unobtainable(rows, &bucket, place)? {
        return Err(Rejection::NoSuchVersion.into());
    }
    crate::sync::renew_fingerprint(stamps, rows)?;
    Ok(losses::remove_version(&bucket, &place.key, (place.order, version), stamps, rows)?)
}

/// Counts a change for the caller's operation, and removes this site's entry of a version that the keeper has restored.
pub(crate) fn note_forwarded(done: &NoteForwarded, cx: &mut Execution<'_>) -> Decided {
    if let Some(place) = &done.restored
        && let Some(trashed) = query::trashed(cx.rows, done.bucket, place)?
        && trashed.version.body == Body::Elsewhere
    {
        trash::take_out(done.bucket, place, &trashed.version, cx.rows)?;
    }
    if let Some(id) = cx.origin.kind.operation() {
        crate::operations::add_progress(id, Amount::object(done.size), cx.stamps, cx.rows)?;
    }
    Ok(())
}
