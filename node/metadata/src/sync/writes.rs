//! Writes whose conditions any site decides for itself, and the change of a file's modification time.

use bytes::Bytes;
use mucura_types::BucketId;

use super::conflicts;
use crate::changes;
use crate::command::{Execution, PutLocally, PutObject, SetMtime, WriteCondition};
use crate::decide::Decided;
use crate::decide::object::{self, check_attributes};
use crate::decide::version::Slot;
use crate::overlay::Overlay;
use crate::record::{BucketRecord, Lineage, MTIME_METADATA, ObjectAction, Renamed};
use crate::rename::{Obstacle, renamable_bucket};
use crate::reply::Rejection;
use crate::reply_type::StoredVersion;
use crate::shares::ShareSet;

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

/// Sites never merge user metadata, so the version is renamed to its own key. Other sites then replace it without
/// fetching its data.
pub(crate) fn set_mtime(set: &SetMtime, cx: &mut Execution<'_>) -> Decided {
    let (stamps, rows) = (&mut *cx.stamps, cx.rows);
    let bucket = renamable_bucket(set.bucket, false, rows)?;
    let slot = Slot::open(&bucket, &set.key, rows)?;
    let old = slot.current().filter(|_| slot.newest_order() == Some(set.version));
    let old = old.ok_or(Rejection::PreconditionFailed)?;
    if Obstacle::of(old, stamps.settled()).is_some() {
        return Err(Rejection::NotRenamable.into());
    }
    let mut new = old.clone();
    let metadata = &mut new.attributes.user;
    metadata.retain(|(name, _)| name != MTIME_METADATA);
    metadata.push((MTIME_METADATA.to_owned(), set.seconds.to_string()));
    metadata.sort();
    check_attributes(&set.key, &new.attributes)?;

    let body_of = old.body_of(set.version);
    let history = old.lineage.renamed.as_ref().and_then(|renamed| renamed.history.clone());
    let renamed = Renamed { body_of, at: stamps.timestamp(), history, token: None, former_keys: Vec::new() };
    new.lineage = Lineage { file: Some(old.file(set.version)), renamed: Some(Box::new(renamed)) };
    new.inherit_keys(old, None);
    ShareSet::load(&bucket, rows)?.check_source([&set.key, &set.key], (set.version, old), stamps, rows)?;
    (new.merge, new.seen) = (None, slot.seen(stamps, rows)?);
    slot.detach((set.version, old), stamps, rows)?;
    slot.put(stamps.version_order(Some(set.version)), &new, ObjectAction::Put, Vec::new(), rows);
    Ok(changes::close_rename(cx.origin, body_of, stamps, rows)?)
}
