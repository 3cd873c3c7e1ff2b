//! Executes the changes that this site makes to accounts.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{SiteId, UserId};

use super::entry::{EntryId, EntryRecord, Kind, StoredEntry, Writer, site_subject};
use super::query::{entries_named, entries_of, indexed, stored};
use super::value::Value;
use super::{history, keys};
use crate::codec::{decode, encoded_len};
use crate::command::{AccountStep, BucketChange, ChangeAccounts, Execution, PutEntry};
use crate::decide::{Decided, bucket, users};
use crate::execute::ExecuteError;
use crate::keys::all;
use crate::overlay::Overlay;
use crate::query::{self, each};
use crate::record::{BucketDocument, BucketRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::{shares, stewards};

const NAME_BYTES_MAX: usize = 1024;
const MOUNT_ID_BYTES_MAX: usize = 64;
/// Keeps every stored value under 32 KiB.
const ENTRY_BYTES_MAX: usize = 30 << 10;

pub(crate) fn change(command: &ChangeAccounts, cx: &mut Execution<'_>) -> Decided {
    let rows = cx.rows;
    for (subject, kind) in &command.unchanged {
        check_unchanged(*subject, *kind, command.read_at, rows)?;
    }
    let position = cx.stamps.end_change();
    let has_anchors = rows.format_version() >= shares::FORMAT_VERSION;
    for step in &command.steps {
        match step {
            AccountStep::Put(PutEntry { id, value: Some(Value::SharePlace(_)), .. }) if has_anchors => {
                shares::restate_anchor((id.subject, &id.name), cx.stamps, rows)?;
            }
            AccountStep::Put(put @ PutEntry { id, value: Some(Value::Share(_)), .. })
                if has_anchors && stored(rows, id)?.is_none() =>
            {
                self::put(put, command.read_at, position, cx.stamps, rows)?;
                shares::anchor_share((id.subject, &id.name), None, cx.stamps, rows)?;
            }
            AccountStep::Put(put) => self::put(put, command.read_at, position, cx.stamps, rows)?,
            AccountStep::Drop(id) => {
                if let Some(old) = stored(rows, id)?.filter(|old| old.position <= command.read_at) {
                    drop_entry(id, &old, rows)?;
                }
            }
            AccountStep::CreateUser { id, name, email } => {
                users::create_without_key(*id, name, email, cx.stamps, rows)?;
            }
            AccountStep::SetEmail { user, email } => users::set_email(*user, email, cx.stamps, rows)?,
            AccountStep::CreateKey(create) => users::create_key(create.user, &create.key, cx.stamps, rows)?,
            AccountStep::DeleteKey(delete) => users::delete_key(&delete.access_key, cx.stamps, rows)?,
            AccountStep::SetKeyEnabled(set) => {
                users::set_key_enabled(&set.access_key, set.enabled, cx.stamps, rows)?;
            }
            AccountStep::CreateBucket { bucket: new, replication } => {
                let id = bucket::create(&new.name, new.owner, new.limit, &new.settings, cx.stamps, rows)?;
                if has_anchors && writes_account(command, new.owner) {
                    let value = (Value::PersonalBucket(Some(id)), cx.stamps.timestamp().0);
                    put_own(new.owner, "", value, cx.stamps, rows)?;
                }
                if let Some(replication) = replication {
                    let change = BucketChange::Replication(replication.clone());
                    bucket::change(id, &change, cx.origin, cx.stamps, rows)?;
                }
            }
            AccountStep::GiveBucket { bucket, owner } => {
                bucket::give(*bucket, *owner, cx.stamps, rows)?;
                // An earlier owner may have shares that another site made during the first hand-over.
                if has_anchors && let Some(bucket) = query::bucket_by_id(rows, *bucket)? {
                    revoke_shares(&bucket, cx.stamps, rows)?;
                }
            }
            AccountStep::ResumeShare { subject, name, path } => {
                shares::anchor_share((*subject, name), Some(path), cx.stamps, rows)?;
            }
            AccountStep::ReinstateShare { subject, name } if has_anchors => {
                shares::anchor_share((*subject, name), None, cx.stamps, rows)?;
            }
            AccountStep::ReinstateShare { subject, name } => {
                super::places::reinstate(*subject, name, cx.stamps, rows)?;
            }
            AccountStep::CountDeletions { user, access_key, mount, count }
            | AccountStep::CountDeletionsIn { user, access_key, mount, count, .. } => {
                if access_key.contains('\0')
                    || access_key.len() > NAME_BYTES_MAX
                    || mount.len() > MOUNT_ID_BYTES_MAX
                {
                    return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
                }
                let folder =
                    if let AccountStep::CountDeletionsIn { folder, .. } = step { folder } else { "" };
                super::computer::count_deletions(
                    (*user, access_key),
                    (mount, folder, *count),
                    cx.stamps,
                    rows,
                )?;
            }
            AccountStep::SetUpBucket { name, settings, lifecycle } => {
                let bucket = query::bucket(rows, name)?.ok_or(Rejection::NoSuchBucket)?.id;
                let rules = BucketChange::Document {
                    document: BucketDocument::Lifecycle,
                    text: Some(lifecycle.clone()),
                };
                bucket::change(bucket, &rules, cx.origin, cx.stamps, rows)?;
                let own = cx.stamps.site();
                let id = EntryId::new(own, site_subject(own), Kind::BucketSettings, bucket.0.to_string());
                let value = Some(Value::BucketSettings(*settings));
                let entry = PutEntry { id, value, sealed_secret: Bytes::new(), keep_until: None };
                put(&entry, command.read_at, position, cx.stamps, rows)?;
            }
        }
    }
    Ok(())
}

/// Revokes the shares and links of a bucket that is being deleted, so that they end at every site.
pub(crate) fn revoke_shares(bucket: &BucketRecord, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    for entry in entries_of(rows, bucket.owner, Kind::Share)? {
        if let Some(Value::Share(share)) =
            entry.value().filter(|_| entry.record.keep_until.is_none_or(|until| until > stamps.timestamp()))
            && share.bucket == bucket.id
        {
            let id = EntryId { author: stamps.site(), ..entry.id.clone() };
            let revocation = PutEntry {
                id,
                value: Some(Value::ShareRevoked),
                sealed_secret: Bytes::new(),
                keep_until: entry.record.keep_until,
            };
            let position = stamps.end_change();
            put(&revocation, u64::MAX, position, stamps, rows)?;
        }
    }
    Ok(())
}

fn check_unchanged(subject: UserId, kind: Kind, read_at: u64, rows: &Overlay<'_>) -> Decided {
    let mut newest = 0;
    each(rows, all(&keys::of_kind(subject, kind)), |_, value| {
        newest = newest.max(decode::<StoredEntry>(value)?.position);
        Ok(ControlFlow::Continue(()))
    })?;
    if newest > read_at { Err(Rejection::OutOfTurn.into()) } else { Ok(()) }
}

fn put(put: &PutEntry, read_at: u64, position: u64, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let PutEntry { id, value, sealed_secret, keep_until } = put;
    check_author(id, stamps.site(), rows)?;
    let old = stored(rows, id)?;
    let is_outdated = old.as_ref().map_or(value.is_none(), |old| old.position > read_at);
    if is_outdated || is_name_taken(put, rows)? {
        return Err(Rejection::OutOfTurn.into());
    }
    if let Some(old) = old.as_ref().filter(|_| value.is_none() && id.kind.writer() == Writer::Local) {
        remove(id, old, rows);
        return Ok(());
    }
    let before = old.as_ref().map(|old| &old.record);
    let mut replaced = before.map(|before| before.version);
    if id.kind == Kind::BucketSettings && rows.format_version() >= shares::FORMAT_VERSION {
        // The newest entry of any home site counts, and an earlier one may have had a clock that was ahead.
        replaced =
            replaced.max(indexed(rows, id.kind, Some(&id.name))?.iter().map(|it| it.record.version).max());
    }
    let steward = if id.is_stewards() { stewards::steward(rows, id.subject.site())? } else { None };
    let epoch = steward.map(|steward| steward.epoch);
    let lowest = EntryRecord::version_at(epoch.unwrap_or(0), stamps.timestamp());
    let record = EntryRecord {
        version: replaced.map_or(0, |version| version.saturating_add(1)).max(lowest),
        change: position,
        value: value.clone(),
        sealed_secret: sealed_secret.clone(),
        // A site that has only the earlier version keeps it until its own time, so this must not be earlier.
        keep_until: match before {
            Some(before) => before.keep_until.zip(*keep_until).map(|(before, new)| before.max(new)),
            None => *keep_until,
        },
    };
    if !is_well_formed(id, &record) {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    let new = StoredEntry { record, position };
    history::extend(id, (before, &new), (stamps.site(), epoch.is_some()), rows)?;
    write(id, old.as_ref(), &new, rows);
    Ok(())
}

fn check_author(id: &EntryId, own: SiteId, rows: &Overlay<'_>) -> Decided {
    if *id != EntryId::new(own, id.subject, id.kind, &id.name) {
        return Err(Rejection::Malformed(MalformedCommand::SiteNumber).into());
    }
    if id.is_stewards() || id.author != own {
        let home = stewards::managing_site(rows, own, id.author)?;
        if home != own {
            return Err(Rejection::ManagedElsewhere { home: query::site_name(rows, home)? }.into());
        }
    }
    Ok(())
}

/// Whether another user of the same site has this identity, or any other user has typed this device code.
/// Passwords have a secret, and all have the same name.
fn is_name_taken(put: &PutEntry, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    let id = &put.id;
    if !matches!(put.value, Some(Value::Identity { .. } | Value::Device { .. }))
        || !put.sealed_secret.is_empty()
    {
        return Ok(false);
    }
    for other in indexed(rows, id.kind, Some(&id.name))? {
        let is_rival = other.id.subject != id.subject && other.id.author == id.author;
        if is_rival && query::user(rows, other.id.subject)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) fn is_well_formed(id: &EntryId, record: &EntryRecord) -> bool {
    id.name.len() <= NAME_BYTES_MAX
        && !id.name.contains('\0')
        && id.subject.site() != SiteId(0)
        && record.value.as_ref().is_none_or(|value| value.kind() == id.kind)
        && encoded_len(record) <= ENTRY_BYTES_MAX
}

/// Stores an entry with its index records, in place of `old`.
pub(super) fn write(id: &EntryId, old: Option<&StoredEntry>, new: &StoredEntry, rows: &Overlay<'_>) {
    if let Some(old) = old {
        remove(id, old, rows);
    }
    rows.put(keys::entry(id), new);
    shares::index_anchor(keys::entry(id), new, rows);
    if id.kind.is_indexed() && new.record.value.is_some() {
        rows.put_empty(keys::index(id));
    }
    if id.kind.writer() != Writer::Local {
        rows.put_empty(keys::position(new.position, id));
    }
}

pub(super) fn remove(id: &EntryId, old: &StoredEntry, rows: &Overlay<'_>) {
    rows.delete(keys::entry(id));
    rows.delete(keys::index(id));
    shares::unindex_anchor(old, None, rows);
    rows.delete(keys::position(old.position, id));
}

/// A bucket that is created together with its owner's account is the personal one.
fn writes_account(command: &ChangeAccounts, user: UserId) -> bool {
    let is_account = |id: &EntryId| (id.subject, id.kind) == (user, Kind::Account);
    command.steps.iter().any(|step| matches!(step, AccountStep::Put(put) if is_account(&put.id)))
}

/// Removes an entry for good. The anchors of a share go with its last entry.
fn drop_entry(id: &EntryId, old: &StoredEntry, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    remove(id, old, rows);
    shares::unindex_anchor(old, Some(id), rows);
    if id.kind == Kind::Share && entries_named(rows, id.subject, Kind::Share, &id.name)?.is_empty() {
        for anchor in entries_named(rows, id.subject, Kind::ShareAnchor, &id.name)? {
            stored(rows, &anchor.id)?.map_or(Ok(()), |old| drop_entry(&anchor.id, &old, rows))?;
        }
    }
    Ok(())
}

/// Writes an entry of this site with this value and version, as a change of its own.
pub(crate) fn put_own(
    subject: UserId,
    name: &str,
    (value, version): (Value, u64),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let (id, position) = (EntryId::new(stamps.site(), subject, value.kind(), name), stamps.end_change());
    let record = EntryRecord {
        version,
        change: position,
        value: Some(value),
        sealed_secret: Bytes::new(),
        keep_until: None,
    };
    write(&id, stored(rows, &id)?.as_ref(), &StoredEntry { record, position }, rows);
    Ok(())
}
