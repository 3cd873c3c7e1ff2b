//! The private buckets for found files that cannot return to their names. Each owner gets one for each rebuild.

use bytes::Bytes;
use mucura_types::{BucketId, Ownership, UserId, WriteId};
use serde::{Deserialize, Serialize};

use crate::command::{NewBucket, OpenLostAndFound};
use crate::decide::{Decided, bucket};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{BucketDocument, RebuildRecord};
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
        Doubt::NameTaken | Doubt::NoBucket | Doubt::NotWritable => "complete",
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
