//! Commands that write, delete and change versions of objects.

use bytes::Bytes;
use mucura_types::{
    Adler32, BucketId, CHUNK_BYTES_MAX, ChunkId, GRANTS_MAX, INLINE_BYTES_MAX, Order, Timestamp, UserId,
    WriteId,
};

use crate::codec::encoded_len;
use crate::command::{
    ChangeVersion, DeleteObject, PutObject, Rewrap, VersionChange, WriteCondition, Written,
};
use crate::decide::version::{Slot, has_tags, lock_of};
use crate::decide::{Decided, Refused, copies};
use crate::execute::ExecuteError;
use crate::hold;
use crate::keys;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    Attributes, Body, BucketRecord, ChunkRecord, ETag, Encryption, EncryptionMethod, Lineage, NullVersion,
    ObjectAction, Seal, VersionId, VersionRecord, VersionSummary, Versioning,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::{Deleted, StoredVersion};
use crate::shares::ShareSet;
use crate::site_clock::Stamps;
use crate::{operations, search, usage};

/// The longest key (S3, object keys), bytes.
const KEY_BYTES_MAX: usize = 1024;
/// The most bytes of headers and user metadata together (S3, object metadata).
const HEADER_BYTES_MAX: usize = 8 << 10;
/// The most bytes of tags: ten of the longest that S3 allows.
const TAG_BYTES_MAX: usize = 12 << 10;
/// The most bytes of the name of a storage class.
const CLASS_BYTES_MAX: usize = 64;
/// The most bytes of a wrapped data key, with the name of the key that the client asked for.
const KEY_TEXT_MAX: usize = 2 << 10;
/// How many bytes the lengths of a name and its value take in a row at most. They are counted so that many
/// empty pairs are limited, too.
const PAIR_BYTES: usize = 4;
/// How many bytes encryption adds to an inline body at most, by the site key and by the object's own key
/// together.
const SEAL_BYTES_MAX: usize = 96;

fn pairs_len(pairs: &[(String, String)]) -> usize {
    pairs.iter().map(|(name, value)| name.len() + value.len() + PAIR_BYTES).sum()
}

impl Attributes {
    /// Whether the headers and the user metadata are within their common limit.
    pub fn has_fitting_headers(&self) -> bool {
        pairs_len(&self.headers) + pairs_len(&self.user) <= HEADER_BYTES_MAX
    }
}

/// Checks the lengths of a key and of the attributes that a client gave, so that a row stays under 32 KiB.
pub(crate) fn check_attributes(key: &[u8], attributes: &Attributes) -> Result<(), Rejection> {
    let fits = !key.is_empty()
        && key.len() <= KEY_BYTES_MAX
        && attributes.has_fitting_headers()
        && pairs_len(&attributes.tags) <= TAG_BYTES_MAX
        && attributes.storage_class.as_ref().is_none_or(|class| class.len() <= CLASS_BYTES_MAX)
        && attributes.acl.as_ref().is_none_or(|acl| acl.grants.len() <= GRANTS_MAX)
        && attributes.encryption.as_ref().is_none_or(|encryption| encoded_len(encryption) <= KEY_TEXT_MAX);
    if fits { Ok(()) } else { Err(Rejection::Malformed(MalformedCommand::TextLength)) }
}

/// Adds a version. It counts as written now, unless `written` says when. It continues the file that it overwrites,
/// unless `file` names another.
pub(crate) fn put(
    put: &PutObject,
    (written, file): (Option<Timestamp>, Option<Dot>),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<StoredVersion> {
    check_attributes(&put.key, &put.attributes)?;
    let bucket = writable_bucket(put.bucket, put.condition != WriteCondition::default(), rows)?;
    let slot = Slot::open(&bucket, &put.key, rows)?;
    slot.check_write(&put.condition)?;
    let lock = lock_of(&bucket, put.attributes.lock, stamps.timestamp())?;
    let body = store_body(&put.body, put.size, put.seal, rows)?;
    let null = slot.make_room(stamps, rows)?;
    let order = stamps.version_order(slot.newest_order());
    let modified = written.unwrap_or_else(|| stamps.timestamp());
    let seen = slot.seen(stamps, rows)?;
    let mut record = VersionRecord {
        summary: VersionSummary {
            delete_marker: false,
            null,
            size: put.size,
            etag: put.etag,
            modified,
            owner: put.owner,
            checksum: put.checksum.clone(),
            adler32: put.adler32,
            storage_class: put.attributes.storage_class.clone(),
        },
        body,
        seal: put.seal,
        attributes: Attributes { lock, storage_class: None, ..put.attributes.clone() },
        merge: None,
        seen,
        lineage: Lineage { file: file.or(slot.inherited(rows).file), renamed: None },
    };
    record.note_restore(slot.inherited_restore(rows).filter(|_| file.is_none()));
    slot.put(order, &record, ObjectAction::Put, Vec::new(), rows);
    Ok(StoredVersion { order, modified, null })
}

pub(crate) fn delete(delete: &DeleteObject, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Deleted> {
    let bucket = writable_bucket(delete.bucket, delete.condition.if_match.is_some(), rows)?;
    let slot = Slot::open(&bucket, &delete.key, rows)?;
    // The changes that this site has lost, and that a linked site is about to send back, could undo the deletion.
    if rows.format_version() >= hold::FORMAT_VERSION && query::is_incomplete(rows, bucket.id)? {
        return Err(Rejection::BucketRecovers.into());
    }
    if delete.version.is_none_or(|id| id == VersionId::Null) {
        search::note_removal(bucket.id, &delete.key, stamps.timestamp(), rows)?;
    }
    match delete.version {
        Some(id) => delete_version(&slot, id, delete, stamps, rows),
        None => delete_current(&slot, &bucket, delete, stamps, rows),
    }
}

/// Finds the bucket of a write. Some buckets take writes, or those with a condition, at one site alone.
pub(crate) fn writable_bucket(
    id: BucketId,
    is_conditional: bool,
    rows: &Overlay<'_>,
) -> Result<BucketRecord, Refused> {
    let Some(bucket) = query::bucket_by_id(rows, id)? else {
        return Err(Rejection::NoSuchBucket.into());
    };
    match query::refusal_of_write(rows, &bucket, is_conditional)? {
        Some(refusal) => Err(refusal.into()),
        None => Ok(bucket),
    }
}

/// Deletes an object: for good, or else by adding a delete marker.
fn delete_current(
    slot: &Slot<'_>,
    bucket: &BucketRecord,
    delete: &DeleteObject,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Deleted> {
    check_key(&delete.key)?;
    slot.check_delete(&delete.condition, slot.newest().filter(|(_, v)| !v.summary.delete_marker), rows)?;
    let existed = slot.current().is_some();
    if !existed && is_useless_marker_over_quota(slot, stamps, rows)? {
        return Ok(Deleted { existed, version: None, marker: false });
    }
    let null = slot.make_room(stamps, rows)?;
    // Another site may have sent versions before the setting that made it keep them. These must be hidden.
    let hides = bucket.replication.is_some() && query::has_versions(rows, bucket.id, &delete.key, 1)?;
    if bucket.versioning == Versioning::Never && !hides {
        return Ok(Deleted { existed, version: None, marker: false });
    }
    let (order, marker) = add_marker(slot, delete.by, (null, Lineage::default()), stamps, rows)?;
    if null && slot.newest_order() > Some(order) {
        // The marker of another site for the same version sorts above this one, which is found by this row alone.
        rows.put(keys::null_version(bucket.id, &delete.key), &NullVersion(order));
    }
    Ok(Deleted { existed, version: Some(marker), marker: true })
}

/// Adds a delete marker above the newest version, which the caller has retired or removed.
pub(crate) fn add_marker(
    slot: &Slot<'_>,
    owner: UserId,
    (null, lineage): (bool, Lineage),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(Order, VersionId), ExecuteError> {
    let order = stamps.marker_order(slot.newest_order());
    let seen = slot.seen(stamps, rows)?;
    let mut attributes = Attributes::default();
    if let Some(id) = stamps.actor.and_then(|actor| actor.operation) {
        operations::mark(&mut attributes, stamps.site(), id);
    }
    let marker = VersionRecord {
        summary: VersionSummary {
            delete_marker: true,
            null,
            size: 0,
            etag: ETag::default(),
            modified: stamps.timestamp(),
            owner,
            checksum: None,
            adler32: Adler32::default(),
            storage_class: None,
        },
        body: Body::Inline(Bytes::new()),
        seal: None,
        attributes,
        merge: None,
        seen,
        lineage,
    };
    slot.put(order, &marker, ObjectAction::AddMarker, Vec::new(), rows);
    Ok((order, marker.id(order)))
}

/// Whether deleting a key without a current version would only add a delete marker that passes a quota.
fn is_useless_marker_over_quota(
    slot: &Slot<'_>,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<bool, ExecuteError> {
    let removes_nothing = || match slot.bucket().versioning {
        Versioning::Never => Ok(false),
        Versioning::Enabled => Ok(true),
        Versioning::Suspended => slot.replaceable(rows).map(|versions| versions.is_empty()),
    };
    Ok(rows.format_version() >= usage::FORMAT_VERSION
        && removes_nothing()?
        && usage::is_at_object_limit(rows, stamps.site(), slot.bucket())?)
}

/// Deletes one version for good.
fn delete_version(
    slot: &Slot<'_>,
    id: VersionId,
    delete: &DeleteObject,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Deleted> {
    let found = slot.find(id, rows)?;
    slot.check_delete(&delete.condition, found.as_ref(), rows)?;
    let Some((order, version)) = found else {
        return Ok(Deleted { existed: false, version: Some(id), marker: false });
    };
    if !version.attributes.lock.allows_deletion(stamps.settled(), delete.bypass) {
        return Err(Rejection::Locked.into());
    }
    slot.remove((order, &version), stamps, rows)?;
    let next = slot.promote_after(order, rows)?;
    if slot.bucket().replication.is_some() {
        let is_elsewhere = next.as_ref().is_some_and(|(_, version)| version.body == Body::Elsewhere);
        // Another site may be deleting a version whose bytes are there alone. The new dot would keep it without them.
        if let Some(next) = next.filter(|_| !is_elsewhere) {
            // Who deleted the one above meant to have this one: a rule at another site that had not seen that must not remove
            // it as an old version.
            slot.reopened(rows)?.renew(next, stamps, rows)?;
        }
        slot.reopened(rows)?.settle_null(rows)?;
        if is_elsewhere {
            ShareSet::load(slot.bucket(), rows)?.note_uncovered(&delete.key, stamps, rows)?;
        }
    }
    let marker = version.summary.delete_marker;
    Ok(Deleted { existed: true, version: Some(id), marker })
}

/// Changes an attribute of a version.
pub(crate) fn change(change: &ChangeVersion, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<VersionId> {
    let bucket = match &change.change {
        // Each site wraps data keys by its own.
        VersionChange::Rewrap(_) => {
            query::bucket_by_id(rows, change.bucket)?.ok_or(Rejection::NoSuchBucket)?
        }
        // Otherwise a legal hold would keep a detached copy for ever.
        VersionChange::Retention { .. } | VersionChange::LegalHold(_)
            if let Some(copy) =
                query::bucket_by_id(rows, change.bucket)?.filter(BucketRecord::is_detached) =>
        {
            copy
        }
        _ => writable_bucket(change.bucket, false, rows)?,
    };
    let slot = Slot::open(&bucket, &change.key, rows)?;
    let (order, mut version) = slot.named(change.version, rows)?;
    if change.at.is_some_and(|at| at != order) {
        return Err(Rejection::PreconditionFailed.into());
    }
    let attributes = &mut version.attributes;
    let action = match &change.change {
        VersionChange::Tags(tags) => {
            attributes.tags.clone_from(tags);
            ObjectAction::SetTags
        }
        VersionChange::RemoveTags => {
            attributes.tags.clear();
            ObjectAction::RemoveTags
        }
        VersionChange::Acl(acl) => {
            attributes.acl.clone_from(acl);
            ObjectAction::SetAcl
        }
        VersionChange::Retention { .. } | VersionChange::LegalHold(_) if bucket.lock.is_none() => {
            return Err(Rejection::NoObjectLock.into());
        }
        // Another site may delete the version just now. The lock brings it back, and the bytes must be somewhere then.
        VersionChange::Retention { .. } | VersionChange::LegalHold(_) if version.body == Body::Elsewhere => {
            return Err(Rejection::BytesElsewhere.into());
        }
        VersionChange::Retention { retention, bypass } => {
            if !attributes.lock.allows_change(*retention, stamps.settled(), *bypass) {
                return Err(Rejection::Locked.into());
            }
            attributes.lock.retention = *retention;
            ObjectAction::SetRetention
        }
        VersionChange::LegalHold(hold) => {
            attributes.lock.legal_hold = Some(*hold);
            ObjectAction::SetLegalHold
        }
        VersionChange::StorageClass { from, tags, to } => {
            if version.summary.storage_class != *from || !has_tags(attributes, tags) {
                return Err(Rejection::PreconditionFailed.into());
            }
            check_attributes(
                &change.key,
                &Attributes { storage_class: to.clone(), ..Attributes::default() },
            )?;
            version.summary.storage_class.clone_from(to);
            ObjectAction::SetStorageClass
        }
        VersionChange::Rewrap(change) => {
            rewrap(attributes, change)?;
            ObjectAction::Rewrap
        }
    };
    check_attributes(&change.key, &version.attributes)?;
    if matches!(action, ObjectAction::SetRetention | ObjectAction::SetLegalHold) {
        copies::note_lock(&bucket, (&change.key, order), rows);
    }
    let ended = match bucket.replication {
        Some(_) => note_change(&slot, (order, &mut version), action, stamps, rows)?,
        None => Vec::new(),
    };
    slot.put(order, &version, action, ended, rows);
    Ok(version.id(order))
}

/// Notes in a version what other sites need to merge a change of it. Gives the dots that the change ends.
fn note_change(
    slot: &Slot<'_>,
    (order, version): (Order, &mut VersionRecord),
    action: ObjectAction,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<Vec<Dot>, ExecuteError> {
    let mut state = version.merge_state(order);
    // A value is later than the one that it replaces, whatever the clocks say.
    match action {
        ObjectAction::SetTags | ObjectAction::RemoveTags => {
            state.tags = stamps.version_order(Some(state.tags))
        }
        ObjectAction::SetAcl => state.acl = stamps.version_order(Some(state.acl)),
        ObjectAction::SetStorageClass => {
            state.storage_class = stamps.version_order(Some(state.storage_class));
        }
        // A lock gives the version a new dot, so that no deletion reaches it whose maker had not seen the lock.
        ObjectAction::SetRetention | ObjectAction::SetLegalHold => {
            let lock = version.attributes.lock;
            return slot.replace_dots((order, version), lock, stamps, rows);
        }
        _ => return Ok(Vec::new()),
    }
    version.set_merge_state(order, state);
    Ok(Vec::new())
}

/// Replaces a wrapped data key. The site must have wrapped it, and it must be the one that the sender
/// expects.
pub(super) fn rewrap(attributes: &mut Attributes, change: &Rewrap) -> Result<(), Rejection> {
    match &mut attributes.encryption {
        Some(Encryption {
            method: EncryptionMethod::SseS3 | EncryptionMethod::SseKms { .. },
            wrapped_key,
        }) if *wrapped_key == change.replaces => {
            wrapped_key.clone_from(&change.wrapped_key);
            Ok(())
        }
        _ => Err(Rejection::PreconditionFailed),
    }
}

fn check_key(key: &[u8]) -> Result<(), Rejection> {
    check_attributes(key, &Attributes::default())
}

/// Checks a stored body and writes the rows of its chunks.
pub(crate) fn store_body(
    body: &Written,
    size: u64,
    seal: Option<Seal>,
    rows: &Overlay<'_>,
) -> Result<Body, Refused> {
    let (write, chunks, epoch) = match body {
        Written::Inline(sealed) if sealed.len() > INLINE_BYTES_MAX + SEAL_BYTES_MAX => {
            return Err(Rejection::Malformed(MalformedCommand::InlineLength).into());
        }
        Written::Inline(sealed) => return Ok(Body::Inline(sealed.clone())),
        Written::Chunks { write, chunks, epoch } => (*write, chunks, *epoch),
    };
    // Only while the session lasts, the shards are safe from being collected as garbage.
    if query::session(rows, write.session)?.is_none() {
        return Err(Rejection::WriteSessionEnded.into());
    }
    store_chunks((write, chunks, epoch), seal.map_or(size, |seal| seal.stored), rows)?;
    Ok(Body::Chunks(write))
}

/// Writes the records of chunks that were placed in `epoch`, and that hold `stored` bytes together.
pub(crate) fn store_chunks(
    (write, chunks, epoch): (WriteId, &[ChunkRecord], u64),
    stored: u64,
    rows: &Overlay<'_>,
) -> Decided {
    match query::site(rows)? {
        None => return Err(Rejection::NotInitialised.into()),
        Some(site) if site.epoch != epoch => return Err(Rejection::StaleEpoch { current: site.epoch }.into()),
        Some(_) => {}
    }
    // Each chunk begins where the one before ends, and together they are the whole body.
    let mut end = 0;
    let sound = chunks.iter().all(|chunk| {
        let follows = chunk.start == end;
        end += u64::from(chunk.len);
        follows && chunk.len > 0 && usize::try_from(chunk.len).is_ok_and(|len| len <= CHUNK_BYTES_MAX)
    });
    if !sound || chunks.is_empty() || end != stored {
        return Err(Rejection::Malformed(MalformedCommand::ChunkSizes).into());
    }
    if chunks.iter().any(|c| c.exceptions.iter().any(|e| usize::from(e.position) >= c.profile.shards())) {
        return Err(Rejection::Malformed(MalformedCommand::ShardPosition).into());
    }
    for (number, record) in (0u32..).zip(chunks) {
        let id = ChunkId { write, number };
        rows.put(keys::chunk(id), record);
        if !record.exceptions.is_empty() {
            rows.put_empty(keys::chunk_at_risk(id));
        }
    }
    Ok(())
}

/// Has other sites get a version that they lack, though they should have it.
pub(crate) fn renew(
    bucket: BucketId,
    key: &Bytes,
    order: Order,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(bucket) = query::bucket_by_id(rows, bucket)? else { return Err(Rejection::NoSuchBucket.into()) };
    match query::version_at(rows, bucket.id, key, order)? {
        Some(version) if version.body != Body::Elsewhere && bucket.replication.is_some() => {
            Slot::open(&bucket, key, rows)?.renew((order, version), stamps, rows)?;
            Ok(())
        }
        _ => Err(Rejection::NoSuchVersion.into()),
    }
}
