//! Commands that make, change and delete buckets.

use bytes::Bytes;
use mucura_types::{BucketId, GRANTS_MAX, PlantedBug, SiteId, UserId, is_planted};

use crate::command::{BucketChange, NewBucket};
use crate::decide::garbage::{discard, discard_upload};
use crate::decide::{Decided, Refused, check_text, next_number};
use crate::decide::{feed, notification, users};
use crate::execute::ExecuteError;
use crate::overlay::Overlay;
use crate::query::{self, UploadQuery};
use crate::record::{
    Acl, BucketDocument, BucketRecord, Garbage, GarbageClass, Grantee, ObjectLock, Origin, Ownership,
    Replication, SITES_MAX, Scope, ScopeRecord, Versioning, WritingSites,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::usage::{CEILINGS_FORMAT_VERSION, has_protected_trash};
use crate::{accounts, folders, imports, keeping, keys, search};

/// The most uploads under way that a deletion of their bucket aborts.
const UPLOADS_ABORTED_MAX: usize = 1000;
/// The longest document, bytes: a lifecycle of a thousand rules.
const DOCUMENT_BYTES_MAX: usize = 240 << 10;

pub(crate) fn create(
    name: &str,
    owner: UserId,
    limit: u32,
    settings: &NewBucket,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided<BucketId> {
    check_text(name)?;
    check_acl(settings.acl.as_ref(), settings.ownership)?;
    // Users whose id has no site are predefined: every site has them, and they have no rows.
    if owner.site() != SiteId(0) && query::user(rows, owner)?.is_none() {
        return Err(Rejection::NoSuchUser.into());
    }
    if let Some(bucket) = query::bucket(rows, name)? {
        return Err(Rejection::BucketExists { by_you: bucket.owner == owner }.into());
    }
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if query::buckets_of(rows, owner, limit)?.len() >= limit {
        return Err(Rejection::TooManyBuckets.into());
    }
    let count = next_number(rows, |c| {
        c.bucket += 1;
        c.bucket
    })?;
    let id = BucketId::new(stamps.site(), count);
    let mut record = BucketRecord {
        id,
        owner,
        created: stamps.timestamp(),
        versioning: if settings.lock { Versioning::Enabled } else { Versioning::Never },
        lock: settings.lock.then(ObjectLock::default),
        acl: settings.acl.clone(),
        ownership: settings.ownership,
        public_access: None,
        replication: None,
        documents: Vec::new(),
    };
    if let Some(tags) = &settings.tags {
        set_document(&mut record, BucketDocument::Tagging, Some(tags), rows)?;
    }
    rows.create_bucket(name, &record);
    Ok(id)
}

pub(crate) fn delete(
    name: &str,
    id: BucketId,
    origin: &Origin,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(bucket) = query::bucket(rows, name)?.filter(|b| b.id == id) else {
        return Err(Rejection::NoSuchBucket.into());
    };
    check_home(&bucket, stamps, rows)?;
    check_not_importing(id, rows)?;
    if bucket
        .replication
        .as_ref()
        .is_some_and(|sites| sites.has_peers() && sites.writes != WritingSites::Home)
    {
        return Err(Rejection::WrittenAtSites.into());
    }
    if !query::bucket_by_id_is_empty(rows, id)? {
        return Err(Rejection::BucketNotEmpty.into());
    }
    if rows.format_version() >= CEILINGS_FORMAT_VERSION {
        check_trash(id, origin, stamps, rows)?;
        accounts::revoke_shares(&bucket, stamps, rows)?;
    }
    let query = UploadQuery { max: UPLOADS_ABORTED_MAX, ..UploadQuery::default() };
    let page = query::list_uploads(rows, id, &query)?;
    if page.truncated {
        return Err(Rejection::BucketNotEmpty.into());
    }
    for upload in page.uploads {
        rows.delete(keys::upload(id, &upload.key, upload.id));
        discard_upload(upload.id, stamps, rows);
    }
    remove(name, &bucket, stamps, rows)?;
    if accounts::is_deleted(rows, bucket.owner)?
        && let Some(owner) = query::user(rows, bucket.owner)?
    {
        // The record goes with the last bucket.
        users::remove(bucket.owner, &owner, rows)?;
    }
    Ok(())
}

fn check_trash(bucket: BucketId, origin: &Origin, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    if is_planted(PlantedBug::TrashCheckedBeforeDeletion) {
        return Ok(());
    }
    match origin.user != Some(UserId::ROOT) && has_protected_trash(rows, stamps.site(), bucket)? {
        true => Err(Rejection::TrashProtected.into()),
        false => Ok(()),
    }
}

/// Removes a bucket with its settings. What other sites know of it is removed later, step by step.
pub(crate) fn remove(
    name: &str,
    bucket: &BucketRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    notification::remove_rules(bucket.id, rows)?;
    for document in &bucket.documents {
        rows.put_document(bucket.id, *document, None)?;
    }
    rows.remove_bucket(name, bucket);
    search::forget_renames(bucket.id, rows);
    keeping::forget(bucket, rows)?;
    let was_imported = imports::forget(bucket.id, rows)?;
    if bucket.replication.is_some() {
        let record = ScopeRecord { is_leftover: true, ..ScopeRecord::default() };
        rows.put(keys::scope(Scope::Bucket(bucket.id)), &record);
        discard(GarbageClass::AtOnce, Garbage::Bucket(bucket.id), stamps, rows);
    } else if !query::list_trash(rows, bucket.id, &[], None, 1)?.is_empty() {
        // Until then the trash counts for the owner, so deleting buckets is no way around its ceiling.
        discard(GarbageClass::AfterGrace, Garbage::Bucket(bucket.id), stamps, rows);
    } else if was_imported || folders::has_folders(rows, bucket.id)? {
        discard(GarbageClass::AtOnce, Garbage::Bucket(bucket.id), stamps, rows);
    }
    Ok(())
}

fn check_not_importing(bucket: BucketId, rows: &Overlay<'_>) -> Decided {
    if imports::is_importing(rows, bucket)? { Err(Rejection::Importing.into()) } else { Ok(()) }
}

/// The settings of a bucket are changed at its home, which tells the other sites.
pub(crate) fn check_home(bucket: &BucketRecord, stamps: &Stamps, rows: &Overlay<'_>) -> Result<(), Refused> {
    match &bucket.replication {
        Some(replication) if replication.is_detached() => Err(Rejection::Detached.into()),
        Some(Replication { home, .. }) if *home != stamps.site() => {
            Err(Rejection::ManagedElsewhere { home: query::site_name(rows, *home)? }.into())
        }
        _ => Ok(()),
    }
}

/// Changes a setting for a client.
pub(crate) fn change(
    id: BucketId,
    change: &BucketChange,
    origin: &Origin,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    check_not_importing(id, rows)?;
    apply_change(id, change, origin, stamps, rows)
}

pub(crate) fn apply_change(
    id: BucketId,
    change: &BucketChange,
    origin: &Origin,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(name) = query::bucket_name(rows, id)? else { return Err(Rejection::NoSuchBucket.into()) };
    let Some(mut bucket) = query::bucket(rows, &name)? else { return Err(Rejection::NoSuchBucket.into()) };
    check_home(&bucket, stamps, rows)?;
    let is_moving = |replication: &Replication| matches!(replication.writes, WritingSites::Moving { .. });
    if bucket.replication.as_ref().is_some_and(is_moving) && !matches!(change, BucketChange::Replication(_)) {
        // The next home has all settings before it decides over them.
        return Err(Rejection::BucketMoves.into());
    }
    match change {
        BucketChange::Versioning(Versioning::Never) => return Err(Rejection::BucketState.into()),
        // Without versioning, writes would replace versions that are locked.
        BucketChange::Versioning(Versioning::Suspended) if bucket.lock.is_some() => {
            return Err(Rejection::BucketState.into());
        }
        BucketChange::Versioning(versioning) => {
            bucket.versioning = *versioning;
        }
        BucketChange::Lock(_) if bucket.versioning != Versioning::Enabled => {
            return Err(Rejection::BucketState.into());
        }
        BucketChange::Lock(default) => {
            bucket.lock = Some(ObjectLock { default: *default });
        }
        BucketChange::Acl(acl) => {
            check_acl(acl.as_ref(), bucket.ownership)?;
            bucket.acl.clone_from(acl);
        }
        BucketChange::Ownership(Some(Ownership::BucketOwnerEnforced)) if grants_to_others(&bucket) => {
            return Err(Rejection::AclNotPrivate.into());
        }
        BucketChange::Ownership(ownership) => {
            bucket.ownership = *ownership;
        }
        BucketChange::PublicAccess(block) => {
            bucket.public_access = *block;
        }
        BucketChange::Replication(new) => {
            check_replication(new, stamps.site())?;
            keeping::check_sites(&bucket, new, stamps.site(), rows)?;
            let leaves = |site: &SiteId| !new.sites.contains(site);
            if query::is_incomplete(rows, id)?
                && bucket.replication.as_ref().is_some_and(|before| before.sites.iter().any(leaves))
            {
                // It may have the only copy of what this one still gets back.
                return Err(Rejection::BucketRecovers.into());
            }
            let had =
                |site: &SiteId| bucket.replication.as_ref().is_some_and(|before| before.sites.contains(site));
            for site in new.sites.iter().filter(|site| !had(site)) {
                if !query::recallable_versions(rows, id, *site, 1)?.is_empty() {
                    return Err(Rejection::OutOfTurn.into());
                }
            }
            feed::change_sites(id, bucket.replication.as_ref(), new, stamps, rows)?;
            // A site that is left out may remove its copy. If it gets the bucket again, it may have nothing of it.
            for site in bucket.replication.iter().flat_map(|before| &before.sites) {
                if !new.sites.contains(site) {
                    crate::replicas::forget_peer(id, *site, rows);
                }
            }
            let epoch = bucket
                .replication
                .as_ref()
                .map_or(0, |before| before.epoch + u64::from(before.home != new.home));
            bucket.replication = Some(Replication { epoch, ..new.clone() });
            rows.tell_documents(&bucket);
        }
        BucketChange::Notification(new) => {
            let rules = new.as_ref().map_or(&[][..], |new| &new.rules);
            notification::set_rules(id, (&name, bucket.owner), rules, origin, stamps, rows)?;
            let text = new.as_ref().map(|new| &new.text);
            set_document(&mut bucket, BucketDocument::Notification, text, rows)?;
        }
        BucketChange::Document { document, text } => {
            if *document == BucketDocument::Notification {
                // The command has only the text of the document, so the rules of the last one go.
                notification::set_rules(id, (&name, bucket.owner), &[], origin, stamps, rows)?;
            }
            set_document(&mut bucket, *document, text.as_ref(), rows)?;
        }
    }
    rows.put_bucket(&name, &bucket);
    Ok(())
}

/// Gives a bucket to another owner. Its ACLs are disabled, because the objects name the former owner.
pub(crate) fn give(id: BucketId, owner: UserId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let name = query::bucket_name(rows, id)?.ok_or(Rejection::NoSuchBucket)?;
    let bucket = query::bucket(rows, &name)?.ok_or(Rejection::NoSuchBucket)?;
    check_home(&bucket, stamps, rows)?;
    if bucket.replication.as_ref().is_some_and(|sites| matches!(sites.writes, WritingSites::Moving { .. })) {
        return Err(Rejection::BucketMoves.into());
    }
    query::user(rows, owner)?.ok_or(Rejection::NoSuchUser)?;
    rows.change_bucket_owner(&name, bucket.owner, owner);
    let ownership = Some(Ownership::BucketOwnerEnforced);
    rows.put_bucket(&name, &BucketRecord { owner, ownership, acl: None, ..bucket });
    Ok(())
}

fn check_replication(new: &Replication, site: SiteId) -> Result<(), Rejection> {
    let Replication { sites, home, .. } = new;
    let is_sound = sites.len() <= SITES_MAX
        && sites.is_sorted_by(|a, b| a < b)
        && sites.contains(home)
        && sites.contains(&site);
    if is_sound { Ok(()) } else { Err(Rejection::Malformed(MalformedCommand::Sites)) }
}

fn check_document(text: &Bytes) -> Result<(), Rejection> {
    match text.len() <= DOCUMENT_BYTES_MAX {
        true => Ok(()),
        false => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}

fn check_acl(acl: Option<&Acl>, ownership: Option<Ownership>) -> Result<(), Rejection> {
    match acl {
        Some(acl) if acl.grants.len() > GRANTS_MAX => Err(Rejection::Malformed(MalformedCommand::TextLength)),
        Some(_) if ownership == Some(Ownership::BucketOwnerEnforced) => Err(Rejection::AclsDisabled),
        _ => Ok(()),
    }
}

fn grants_to_others(bucket: &BucketRecord) -> bool {
    let owner = Grantee::User(bucket.owner);
    bucket.acl.iter().flat_map(|acl| &acl.grants).any(|grant| grant.grantee != owner)
}

fn set_document(
    bucket: &mut BucketRecord,
    document: BucketDocument,
    text: Option<&Bytes>,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    text.map_or(Ok(()), check_document)?;
    Ok(replace_document(bucket, document, text, rows)?)
}

pub(super) fn replace_document(
    bucket: &mut BucketRecord,
    document: BucketDocument,
    text: Option<&Bytes>,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    rows.put_document(bucket.id, document, text)?;
    bucket.documents.retain(|there| *there != document);
    if text.is_some() {
        bucket.documents.push(document);
        bucket.documents.sort_unstable();
    }
    Ok(())
}
