//! Writes whose conditions any site decides for itself, and the change of a file's modification time.

use bytes::Bytes;
use mucura_types::BucketId;

use super::conflicts;
use crate::command::{Execution, PutLocally, PutObject, SetMtime, WriteCondition};
use crate::decide::Decided;
use crate::decide::object;
use crate::decide::version::Slot;
use crate::overlay::Overlay;
use crate::record::{BucketRecord, MTIME_METADATA};
use crate::rename::{renamable_bucket, replace_in_place};
use crate::reply::Rejection;
use crate::reply_type::StoredVersion;

/// Checks a condition against what this site has. Another site may accept the same, so the loser of a
/// conflict with this write becomes a file.
pub(super) fn check_locally(
    (bucket, key): (BucketId, &Bytes),
    condition: &WriteCondition,
    rows: &Overlay<'_>,
) -> Decided<BucketRecord> {
    let bucket = renamable_bucket(bucket, false, rows)?;
    Slot::open(&bucket, key, rows)?.check_write(condition)?;
    conflicts::watch(&bucket, rows)?;
    Ok(bucket)
}

pub(crate) fn put_locally(
    PutLocally { put, file }: &PutLocally,
    cx: &mut Execution<'_>,
) -> Decided<StoredVersion> {
    check_locally((put.bucket, &put.key), &put.condition, cx.rows)?;
    let put = PutObject { condition: WriteCondition::default(), ..put.clone() };
    object::put(&put, (None, *file), cx.stamps, cx.rows)
}

pub(crate) fn set_mtime(set: &SetMtime, cx: &mut Execution<'_>) -> Decided {
    let bucket = renamable_bucket(set.bucket, false, cx.rows)?;
    let slot = Slot::open(&bucket, &set.key, cx.rows)?;
    let old = slot.current().filter(|_| slot.newest_order() == Some(set.version));
    let old = old.ok_or(Rejection::PreconditionFailed)?;
    let mut new = old.clone();
    let metadata = &mut new.attributes.user;
    metadata.retain(|(name, _)| name != MTIME_METADATA);
    metadata.push((MTIME_METADATA.to_owned(), set.seconds.to_string()));
    metadata.sort();
    replace_in_place(&slot, (set.version, old), new, cx).map(drop)
}
