//! Reads what sites tell each other of their users, access keys and buckets.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use mucura_types::{BucketId, SiteId, UserId};

use super::{
    Found, bucket_by_id, bucket_document, bucket_name, each, get, number, site_clock, user, user_by_key,
};
use crate::accounts::{Kind, entries_named, is_deleted};
use crate::codec::{decode, encoded_len};
use crate::command::{DirectoryChanges, DirectoryRange, Notification};
use crate::execute::ExecuteError;
use crate::keeping::keeping;
use crate::keys;
use crate::record::{
    AccessKeyRecord, BucketDocument, BucketRecord, DirectoryChange, DirectoryItem, FollowedDirectory,
    LastDirectoryChange, NamedBucket, Scope, SentItem,
};
use crate::stewards;
use crate::view::View;

/// The most items in one answer.
const ITEMS_MAX: usize = 2000;

/// A site that asks for the directory, and the format version whose items it can read.
#[derive(Clone, Copy, Debug)]
pub struct Recipient {
    pub site: SiteId,
    pub format_version: u32,
}

impl From<SiteId> for Recipient {
    fn from(site: SiteId) -> Self {
        Self { site, format_version: crate::FIRST_LEVEL }
    }
}

/// How far the site follows the directory of another; none if it has not begun.
///
/// # Errors
/// Rows cannot be read.
pub fn followed_directory(view: &dyn View, peer: SiteId) -> Found<Option<FollowedDirectory>> {
    get(view, &keys::followed_directory(peer))
}

/// The number of the last change of this site's directory, since it has peers.
///
/// # Errors
/// Rows cannot be read.
pub fn last_directory_change(view: &dyn View) -> Found<u64> {
    Ok(get(view, keys::LAST_DIRECTORY_CHANGE)?.map_or(0, |LastDirectoryChange(number)| number))
}

/// What has changed in this site's directory after the change with this number, for the site `peer`. None if the feed
/// does not reach back so far: the peer must then compare the whole directory, by [`directory_page`].
///
/// # Errors
/// Rows cannot be read.
pub fn directory_after(
    view: &dyn View,
    peer: impl Into<Recipient>,
    after: u64,
    max_bytes: usize,
) -> Found<Option<DirectoryChanges>> {
    let peer = peer.into();
    if after < super::scope(view, Scope::Directory)?.trimmed {
        return Ok(None);
    }
    let mut through = site_clock(view)?.sequence.max(after);
    let (mut items, mut sent, mut bytes) = (BTreeSet::new(), Vec::new(), 0);
    let own = super::site(view)?.map_or(SiteId(0), |site| site.site);
    let origins = stewards::sent_origins(view, own, peer.site)?;
    let range = (
        keys::change(Scope::Directory, after.saturating_add(1)),
        keys::after(&keys::change(Scope::Directory, u64::MAX)),
    );
    each(view, range, |key, value| {
        let number = keys::parse_change(key).ok_or(ExecuteError::Key { what: "change" })?;
        let mut changed = decode::<DirectoryChange>(value)?.0;
        if peer.format_version >= 2 {
            changed.extend(unshared_buckets(view, &changed, peer.site)?);
        }
        for item in changed {
            if items.insert(item.clone()) {
                let item = sent_item(view, item, peer)?;
                let user = match &item {
                    SentItem::User { user, .. } => Some(*user),
                    SentItem::AccessKey { record, .. } => record.as_ref().map(|key| key.user),
                    _ => None,
                };
                if user.is_none_or(|user| origins.contains(&user.site())) {
                    bytes += push_with_version(view, item, peer, &origins, &mut sent)?;
                }
            }
        }
        if bytes < max_bytes && sent.len() < ITEMS_MAX {
            return Ok(ControlFlow::Continue(()));
        }
        through = number;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(Some(DirectoryChanges { after, through, items: sent, range: None }))
}

/// Appends an item, and its version or its keeper if the peer can read that. Returns their size.
fn push_with_version(
    view: &dyn View,
    item: SentItem,
    peer: Recipient,
    origins: &BTreeSet<SiteId>,
    sent: &mut Vec<SentItem>,
) -> Found<usize> {
    let (version, item) = match peer.format_version >= stewards::FORMAT_VERSION {
        true => match item {
            SentItem::Bucket { bucket, record: Some(_) } => {
                (keeping(view, bucket)?.map(|keeping| SentItem::Keeping { bucket, keeping }), item)
            }
            _ => (stewards::sent_version(view, &item, origins)?, item),
        },
        false => (None, disabled_if_blocked(view, item)?),
    };
    let bytes = encoded_len(&item) + version.as_ref().map_or(0, encoded_len);
    sent.extend([item].into_iter().chain(version));
    Ok(bytes)
}

/// Earlier releases read only the record of a plain key, which a merge of two stewards' changes may have left enabled.
fn disabled_if_blocked(view: &dyn View, mut item: SentItem) -> Found<SentItem> {
    if let SentItem::AccessKey { access_key, record: Some(key) } = &mut item {
        key.enabled &= entries_named(view, key.user, Kind::BlockedKey, access_key)?.is_empty();
    }
    Ok(item)
}

/// The buckets of these documents that the peer no longer gets. It must learn that before it hears that the documents
/// are gone, or its detached copy would lose its policy.
fn unshared_buckets(view: &dyn View, items: &[DirectoryItem], peer: SiteId) -> Found<Vec<DirectoryItem>> {
    let mut found = Vec::new();
    for item in items {
        if let DirectoryItem::Document { bucket, .. } = item
            && !super::is_shared(view, *bucket, peer)?
        {
            found.push(DirectoryItem::Bucket(*bucket));
        }
    }
    Ok(found)
}

/// A range of this site's directory, for the site `peer` that compares it with what it has. `since` is the last change
/// that came with the page before; none with the first page. Gives none if the feed does not reach back to it: the
/// comparison must then begin again.
///
/// # Errors
/// Rows cannot be read.
pub fn directory_page(
    view: &dyn View,
    peer: impl Into<Recipient>,
    start: Option<DirectoryItem>,
    since: Option<u64>,
    max_bytes: usize,
) -> Found<Option<DirectoryChanges>> {
    let peer = peer.into();
    let last = site_clock(view)?.sequence;
    let Some(mut page) = directory_after(view, peer, since.unwrap_or(last), max_bytes)? else {
        return Ok(None);
    };
    let known: BTreeSet<DirectoryItem> = page.items.iter().map(SentItem::item).collect();
    let home = super::site(view)?.map_or(SiteId(0), |site| site.site);
    let (mut bytes, mut end) = (0, None);
    let origins = stewards::sent_origins(view, home, peer.site)?;
    let mut items = accounts_and_tombstones(view, &origins, start.as_ref(), ITEMS_MAX)?;
    if items.len() <= ITEMS_MAX {
        items.extend(buckets_from(view, home, true, start.as_ref(), ITEMS_MAX)?);
    }
    for (place, item) in items.into_iter().enumerate() {
        if bytes >= max_bytes || place == ITEMS_MAX {
            end = Some(item);
            break;
        }
        if !known.contains(&item) {
            bytes += push_with_version(view, sent_item(view, item, peer)?, peer, &origins, &mut page.items)?;
        }
    }
    page.range = Some(DirectoryRange { start, end });
    Ok(Some(page))
}

/// The users and keys that the site `home` has created, and the buckets whose home it is, from `start` on, in order: at most
/// `max`, and then one more that tells where the next begin. `with_buckets`: also all other buckets.
pub(crate) fn items_from(
    view: &dyn View,
    home: SiteId,
    with_buckets: bool,
    start: Option<&DirectoryItem>,
    max: usize,
) -> Found<Vec<DirectoryItem>> {
    let mut found = accounts_from(view, &[home].into(), start, max)?;
    if let Some(rest) = max.checked_sub(found.len()) {
        found.extend(buckets_from(view, home, with_buckets, start, rest)?);
    }
    Ok(found)
}

/// Collects the items from `start` on, until there is one more than `max`.
fn collector<'a>(
    found: &'a mut Vec<DirectoryItem>,
    start: Option<&'a DirectoryItem>,
    max: usize,
) -> impl FnMut(DirectoryItem) -> ControlFlow<()> + 'a {
    move |item| {
        if found.len() > max {
            return ControlFlow::Break(());
        }
        if start.is_none_or(|start| item >= *start) {
            found.push(item);
        }
        ControlFlow::Continue(())
    }
}

/// As [`items_from`], for the users and keys that these sites have created.
pub(crate) fn accounts_from(
    view: &dyn View,
    origins: &BTreeSet<SiteId>,
    start: Option<&DirectoryItem>,
    max: usize,
) -> Found<Vec<DirectoryItem>> {
    let mut found = Vec::new();
    let mut add = collector(&mut found, start, max);
    for &origin in origins {
        let (first, last) = (keys::user(UserId::new(origin, 0)), keys::user(UserId::new(origin, u64::MAX)));
        each(view, (first.to_vec(), keys::after(&last)), |key, _| {
            Ok(add(DirectoryItem::User(UserId(u64::from_be_bytes(number("user", key)?)))))
        })?;
    }
    each(view, keys::all(keys::ALL_ACCESS_KEYS), |key, value| {
        let record: AccessKeyRecord = decode(value)?;
        if !origins.contains(&record.user.site()) {
            return Ok(ControlFlow::Continue(()));
        }
        let name = std::str::from_utf8(&key[1..]).map_err(|_| ExecuteError::Key { what: "access key" })?;
        Ok(add(DirectoryItem::AccessKey(name.to_owned())))
    })?;
    drop(add);
    Ok(found)
}

/// As [`accounts_from`], with the deleted ones that have a version.
pub(crate) fn accounts_and_tombstones(
    view: &dyn View,
    origins: &BTreeSet<SiteId>,
    start: Option<&DirectoryItem>,
    max: usize,
) -> Found<Vec<DirectoryItem>> {
    let mut names = BTreeSet::from_iter(accounts_from(view, origins, start, max)?);
    names.extend(stewards::tombstones(view, origins, start, max)?);
    Ok(names.into_iter().take(max + 1).collect())
}

fn buckets_from(
    view: &dyn View,
    home: SiteId,
    with_buckets: bool,
    start: Option<&DirectoryItem>,
    max: usize,
) -> Found<Vec<DirectoryItem>> {
    let mut found = Vec::new();
    let mut add = collector(&mut found, start, max);
    let mut documents = Vec::new();
    each(view, keys::all(keys::ALL_BUCKET_IDS), |key, _| {
        let bucket = BucketId(u64::from_be_bytes(number("bucket", key)?));
        let Some(record) = bucket_by_id(view, bucket)? else { return Ok(ControlFlow::Continue(())) };
        match record.replication {
            Some(replication) if replication.home == home => {}
            _ if with_buckets => return Ok(add(DirectoryItem::Bucket(bucket))),
            _ => return Ok(ControlFlow::Continue(())),
        }
        documents.extend(
            record.documents.into_iter().map(|document| DirectoryItem::Document { bucket, document }),
        );
        Ok(add(DirectoryItem::Bucket(bucket)))
    })?;
    for document in documents {
        if add(document).is_break() {
            break;
        }
    }
    drop(add);
    Ok(found)
}

/// A user or a plain key as it is now.
pub(crate) fn account_item(view: &dyn View, item: DirectoryItem) -> Found<SentItem> {
    sent_item(view, item, SiteId(0).into())
}

/// An item as it is by now. What is not for the peer is as good as gone.
fn sent_item(view: &dyn View, item: DirectoryItem, peer: Recipient) -> Found<SentItem> {
    let is_replicated =
        |record: &BucketRecord| record.replication.as_ref().is_some_and(|it| it.sites.contains(&peer.site));
    Ok(match item {
        // A home site that was rolled back must not get the user again.
        DirectoryItem::User(id) if is_deleted(view, id)? => SentItem::User { user: id, record: None },
        DirectoryItem::User(id) => SentItem::User { user: id, record: user(view, id)? },
        DirectoryItem::AccessKey(access_key) => {
            let record = user_by_key(view, &access_key)?;
            SentItem::AccessKey { access_key, record }
        }
        DirectoryItem::Bucket(bucket) => match (bucket_by_id(view, bucket)?, bucket_name(view, bucket)?) {
            (Some(record), Some(name)) if is_replicated(&record) => {
                SentItem::Bucket { bucket, record: Some(NamedBucket { name, record }) }
            }
            (Some(record), Some(name))
                if peer.format_version >= stewards::FORMAT_VERSION && is_home(view, &record)? =>
            {
                SentItem::RemoteBucket { bucket, name, owner: record.owner }
            }
            _ => SentItem::Bucket { bucket, record: None },
        },
        DirectoryItem::Document { bucket, document } => {
            let is_notification = document == BucketDocument::Notification;
            let is_sent = (!is_notification || peer.format_version >= 2)
                && bucket_by_id(view, bucket)?.is_some_and(|it| is_replicated(&it));
            match if is_sent { bucket_document(view, bucket, document)? } else { None } {
                Some(text) if is_notification => {
                    let rules = super::notification_rules(view, bucket)?;
                    SentItem::Notification { bucket, settings: Notification { text, rules } }
                }
                text => SentItem::Document { bucket, document, text },
            }
        }
    })
}

fn is_home(view: &dyn View, bucket: &BucketRecord) -> Found<bool> {
    let own = super::site(view)?.map(|site| site.site);
    Ok(bucket.replication.as_ref().is_none_or(|it| Some(it.home) == own))
}

/// What this site knows of the directory of the site `peer`, for that site: items from `start` on, and the first one behind
/// them; none if there is no more. What has another home by now is among it.
///
/// # Errors
/// Rows cannot be read.
pub fn directory_of(
    view: &dyn View,
    peer: SiteId,
    start: Option<&DirectoryItem>,
    max_bytes: usize,
) -> Found<(Vec<SentItem>, Option<DirectoryItem>)> {
    let (mut found, mut bytes) = (Vec::new(), 0);
    for (place, item) in items_from(view, peer, true, start, ITEMS_MAX)?.into_iter().enumerate() {
        if bytes >= max_bytes || place == ITEMS_MAX {
            return Ok((found, Some(item)));
        }
        let item = disabled_if_blocked(view, sent_item(view, item, peer.into())?)?;
        if item.exists() {
            bytes += encoded_len(&item);
            found.push(item);
        }
    }
    Ok((found, None))
}

/// The items of this site's directory that were changed after the change with this number.
pub(crate) fn directory_changed_since(view: &dyn View, after: u64) -> Found<BTreeSet<DirectoryItem>> {
    let mut found = BTreeSet::new();
    let first = keys::change(Scope::Directory, after.saturating_add(1));
    each(view, (first, keys::after(&keys::change(Scope::Directory, u64::MAX))), |_, value| {
        found.extend(decode::<DirectoryChange>(value)?.0);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}
