//! The private buckets for found files that cannot return to their names. Each owner gets one for each rebuild.

use bytes::Bytes;
use mucura_types::{BucketId, Ownership, UserId, WriteId};
use serde::{Deserialize, Serialize};

use super::findings::{Fate, Finding};
use crate::command::{NewBucket, OpenLostAndFound, OverwrittenFile, RecoverFile};
use crate::decide::version::Slot;
use crate::decide::{Decided, bucket, trash};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{BucketDocument, Lineage, Lock, ObjectAction, RebuildRecord, VersionRecord, Versioning};
use crate::rename::rewrapped;
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::usage::is_group;
use crate::view::View;

/// With this many characters of the owner's name, a bucket's name stays within the 63 of S3.
const OWNER_CHARS_MAX: usize = 28;
/// Leaves space for a suffix within the 1,024 bytes of a key.
const KEY_BYTES_MAX: usize = 980;

/// Why a file cannot return to its name. Variants are only appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Doubt {
    /// Nothing shows whether its upload was complete.
    Unverified,
    /// Only its beginning was found.
    Truncated,
    /// Another file has its name.
    NameTaken,
    NoBucket,
    /// Its bucket is a detached copy, or lacks Object Lock.
    NotWritable,
    /// A found file has its name. It may have been renamed during the upload of that file, which no shard shows.
    Overwritten,
    /// No linked site has its version. A rolled-back site serves clients before it notices, and does not know what they deleted.
    RolledBack,
}

/// A free key in the lost-and-found bucket `target` for a file of this bucket and key.
pub fn lost_and_found_key(
    view: &dyn View,
    target: BucketId,
    (bucket, key): (BucketId, &str),
    (doubt, write): (Doubt, WriteId),
) -> Found<Bytes> {
    let folder = match doubt {
        Doubt::Unverified => "unverified",
        Doubt::Truncated => "truncated",
        Doubt::Overwritten => "overwritten",
        Doubt::NameTaken | Doubt::NoBucket | Doubt::NotWritable | Doubt::RolledBack => "complete",
    };
    let bucket = query::bucket_name(view, bucket)?.unwrap_or_else(|| format!("bucket-{bucket}"));
    let mut key = format!("{folder}/{bucket}/{key}");
    key.truncate(key.floor_char_boundary(KEY_BYTES_MAX));
    let is_taken = query::newest_version(view, target, key.as_bytes())?.is_some();
    Ok(if is_taken { format!("{key}~{write}") } else { key }.into())
}

/// The user or group that may certainly read the file, with its name.
fn owner_of(
    file: &OpenLostAndFound,
    rebuild: &RebuildRecord,
    view: &dyn View,
) -> Found<Option<(UserId, String)>> {
    let bucket = query::bucket_by_id(view, file.bucket)?;
    let owner = bucket.as_ref().map_or(file.owner, |bucket| bucket.owner);
    // A policy may have kept members of a group from the file.
    if is_group(view, owner)? && bucket.as_ref().is_none_or(|bucket| bucket.has(BucketDocument::Policy)) {
        return Ok(None);
    }
    // A user who has enrolled since the rebuild may have the number of one that the metadata copy lacks.
    let user = query::user(view, owner)?.filter(|user| bucket.is_some() || user.created < rebuild.begun);
    Ok(user.map(|user| (owner, user.name)))
}

pub(crate) fn open_lost_and_found(
    file: &OpenLostAndFound,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided<BucketId> {
    let rebuild = query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    let (owner, owner_name) = owner_of(file, &rebuild, rows)?.unwrap_or((UserId::ROOT, "root".to_owned()));
    let letters = owner_name.chars().filter(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit());
    let mut name =
        format!("lost-found-{}-{}", String::from_iter(letters.take(OWNER_CHARS_MAX)), rebuild.begun.0 / 1000);
    if let Some((_, bucket)) =
        query::buckets_of(rows, owner, usize::MAX)?.iter().find(|(own, _)| own.starts_with(&name))
    {
        return Ok(bucket.id);
    }
    if query::bucket(rows, &name)?.is_some() {
        name = format!("{name}-{:x}", stamps.timestamp().0);
    }
    let settings =
        NewBucket { acl: None, ownership: Some(Ownership::BucketOwnerEnforced), lock: false, tags: None };
    bucket::create(&name, owner, u32::MAX, &settings, stamps, rows)
}

/// Stores a version under a free key of a lost-and-found bucket, without its ACL, its lock and its history.
pub(super) fn put_aside(
    slot: &Slot<'_>,
    mut version: VersionRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if slot.newest_order().is_some() {
        return Err(Rejection::PreconditionFailed.into());
    }
    let order = stamps.version_order(None);
    version.summary.owner = slot.bucket().owner;
    version.summary.null = slot.bucket().versioning != Versioning::Enabled;
    (version.attributes.acl, version.attributes.lock) = (None, Lock::default());
    (version.merge, version.lineage) = (None, Lineage::default());
    version.seen = slot.seen(stamps, rows)?;
    slot.put(order, &version, ObjectAction::Put, Vec::new(), rows);
    Ok(())
}

/// Moves the version that `found` has just replaced out of the trash, where it would expire.
pub(super) fn keep_overwritten(
    found: &RecoverFile,
    earlier: &OverwrittenFile,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Finding> {
    let trashed = query::trashed_at(rows, found.bucket, &found.key, earlier.order)?;
    let (place, trashed) = trashed.ok_or(Rejection::PreconditionFailed)?;
    let target = query::bucket_by_id(rows, earlier.bucket)?.ok_or(Rejection::PreconditionFailed)?;
    let version = rewrapped(&trashed.version, &earlier.key, earlier.wrapped_key.as_ref(), stamps)?;
    trash::take_out(found.bucket, &place, &trashed.version, rows)?;
    // Sites know a version by the number of its change, so each needs its own.
    stamps.end_change();
    put_aside(&Slot::open(&target, &earlier.key, rows)?, version, stamps, rows)?;
    Ok(Finding {
        fate: Fate::LostAndFound { doubt: Doubt::Overwritten, bucket: target.id, key: earlier.key.clone() },
        bucket: found.bucket,
        key: found.key.clone(),
        write: found.data.write(),
        size: Some(trashed.version.summary.size),
        written: Some(trashed.version.summary.modified),
    })
}
