//! Takes over users, access keys and buckets of another site.
//!
//! Invariant: each of them is changed at its home alone, and the others have what the home sent last. So there is nothing
//! to merge.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId, Timestamp, UserId};

use crate::command::{DirectoryRange, Notification, TakeDirectory};
use crate::decide::{Decided, Refused, bucket, copies, feed, losses, notification, users};
use crate::execute::ExecuteError;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    BucketDocument, BucketRecord, DirectoryItem, FollowedDirectory, LostSites, NamedBucket, NotificationRule,
    Scope, ScopeRecord, SentItem, UserRecord,
};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::{accounts, changes, keeping, remote_buckets, search, stewards};

/// The longest name of a bucket that S3 clients accept.
const BUCKET_NAME_LEN_MAX: usize = 63;

/// A site whose items are applied, with the origins of the users and keys that it decides over.
struct Source {
    site: SiteId,
    origins: BTreeSet<SiteId>,
}

pub(crate) fn take(take: &TakeDirectory, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let TakeDirectory { from, changes, acknowledged } = take;
    if !query::peers(rows)?.contains_key(from) {
        return Err(Rejection::NoSuchPeer.into());
    }
    let mut lost = query::lost_sites(rows)?;
    match lost.remove(from) {
        None => {}
        // It came back, and has not taken over yet how this site managed its users meanwhile.
        Some(false) => return Err(Rejection::OutOfTurn.into()),
        Some(true) => rows.put(keys::LOST_SITES, &LostSites(lost)),
    }
    let followed = query::followed_directory(rows, *from)?;
    let follows_on = match (&followed, &changes.range) {
        (None, range) => range.as_ref().is_some_and(|range| range.start.is_none()),
        // The feed of the other site does not reach back, so the comparison begins anew.
        (Some(known), Some(DirectoryRange { start: None, .. })) => changes.through > known.through,
        (Some(known), range) => {
            let start = range.as_ref().and_then(|range| range.start.as_ref());
            changes.after == known.through && known.next.as_ref() == start
        }
    };
    // An answer that was proposed twice may come after later ones, and would undo them.
    if !follows_on {
        return Err(Rejection::OutOfTurn.into());
    }
    if rows.format_version() >= 2 {
        losses::note_replaced_settings(&changes.items, *from, stamps, rows)?;
    }
    // Users come before what belongs to them, and go after it.
    let mut items: Vec<&SentItem> = changes.items.iter().collect();
    items.sort_by_cached_key(|item| item.item());
    let (versions, items): (Vec<_>, Vec<_>) = items
        .into_iter()
        .partition(|item| matches!(item, SentItem::AccountVersion { .. } | SentItem::Keeping { .. }));
    let (new, gone): (Vec<_>, Vec<_>) = items.into_iter().partition(|item| item.exists());
    // A site that hands a bucket over tells its documents along with that, and does not decide over them afterwards.
    let is_document = |item: &&SentItem| matches!(item.item(), DirectoryItem::Document { .. });
    let documents: Vec<_> = new.iter().copied().filter(is_document).collect();
    let mut gone: Vec<_> = gone.into_iter().rev().collect();
    gone.sort_by_key(|item| removal_rank(&item.item(), rows));
    let source = Source { site: *from, origins: stewards::followed_origins(rows, stamps.site(), *from)? };
    for item in gone.into_iter().chain(documents).chain(new).chain(versions) {
        replace(item, &source, stamps, rows)?;
    }
    if let Some(range) = &changes.range {
        remove_others(&changes.items, range, &source, stamps, rows)?;
    }
    let next = changes.range.as_ref().and_then(|range| range.end.clone());
    if next.is_none() {
        stewards::note_followed(&source.origins, changes.through, rows)?;
    }
    let record = FollowedDirectory { through: changes.through, next };
    rows.put(keys::followed_directory(*from), &record);
    if let Some(through) = acknowledged {
        feed::acknowledge_directory(*from, *through, stamps, rows)?;
    }
    // Each site tells its own directory, so that no other hears of this from here.
    changes::forget(stamps.site(), rows);
    Ok(())
}

/// Sorts buckets before the other items that are gone. A copy is detached first, so that it keeps its documents.
fn removal_rank(item: &DirectoryItem, rows: &Overlay<'_>) -> bool {
    rows.format_version() < 2 || !matches!(item, DirectoryItem::Bucket(_))
}

/// Removes what another site had in a range and has no more.
fn remove_others(
    there: &[SentItem],
    range: &DirectoryRange,
    source: &Source,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    let there: BTreeSet<DirectoryItem> = there.iter().map(SentItem::item).collect();
    let (from, start) = (source.site, range.start.as_ref());
    let mut here = query::accounts_from(rows, &source.origins, start, usize::MAX)?;
    let first_bucket = DirectoryItem::Bucket(BucketId(0));
    here.extend(query::items_from(rows, from, false, start.max(Some(&first_bucket)), usize::MAX)?);
    let offered = query::incoming_buckets(rows)?.into_iter().filter(|(_, incoming)| incoming.from == from);
    let offered = offered
        .map(|(bucket, _)| bucket)
        .chain(remote_buckets::of_site(rows, from)?)
        .map(DirectoryItem::Bucket);
    here.extend(offered.filter(|item| range.start.as_ref().is_none_or(|start| item >= start)));
    here.retain(|item| range.end.as_ref().is_none_or(|end| item < end));
    here.reverse();
    here.sort_by_key(|item| removal_rank(item, rows));
    for item in here {
        if !there.contains(&item) {
            replace(&SentItem::gone(item), source, stamps, rows)?;
        }
    }
    Ok(())
}

/// Removes all access keys of the users of a site that is linked no more: nobody must sign with them from now on.
pub(crate) fn forget_keys(site: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    for item in query::items_from(rows, site, false, None, usize::MAX)? {
        if let DirectoryItem::AccessKey(access_key) = item
            && let Some(record) = query::user_by_key(rows, &access_key)?
        {
            rows.remove_access_key(&access_key, record.user);
            stewards::remove_version(&DirectoryItem::AccessKey(access_key), rows);
        }
    }
    for item in stewards::tombstones(rows, &[site].into(), None, usize::MAX)? {
        stewards::remove_version(&item, rows);
    }
    // There may be too many for one row of the feed, and each site tells its own.
    changes::forget(stamps.site(), rows);
    Ok(())
}

/// Detaches or removes up to `max` of the buckets and users of a site that is linked no more, and gives their number. Users
/// who own buckets here stay.
pub(super) fn forget(
    site: SiteId,
    max: usize,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<usize, Refused> {
    // The two sites were linked again, and the site compares what the other one has.
    if query::peers(rows)?.contains_key(&site) {
        return Ok(0);
    }
    let mut count = 0;
    // A steward has kept its users valid here.
    let is_adopted = stewards::steward(rows, site)?.is_some_and(|steward| steward.site != site);
    let source = Source { site, origins: [site].into() };
    // A user goes after the buckets that belong to it.
    for item in query::items_from(rows, site, false, None, usize::MAX)?.into_iter().rev() {
        let is_due = match &item {
            DirectoryItem::User(user) => !is_adopted && query::buckets_of(rows, *user, 1)?.is_empty(),
            DirectoryItem::Bucket(bucket) => {
                query::bucket_by_id(rows, *bucket)?.is_some_and(|copy| !copy.is_detached())
            }
            // They went with the link, or go with their bucket.
            DirectoryItem::AccessKey(_) | DirectoryItem::Document { .. } => false,
        };
        if is_due && count < max {
            replace(&SentItem::gone(item), &source, stamps, rows)?;
            count += 1;
        }
    }
    changes::forget(stamps.site(), rows);
    Ok(count)
}

/// Puts an item of another site in the place of what is here. What that site does not decide over stays.
fn replace(item: &SentItem, source: &Source, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<(), Refused> {
    let from = source.site;
    match item {
        SentItem::User { .. } | SentItem::AccessKey { .. } => {
            // The origin passes its steward's changes on to the peers that do not follow the steward.
            if replace_account(item, &source.origins, stamps, rows)? == Some(stamps.site()) {
                changes::announce(item.item(), stamps, rows)?;
            }
            Ok(())
        }
        SentItem::AccountVersion { item, version } => {
            Ok(stewards::take_version(item, version, &source.origins, rows)?)
        }
        SentItem::Keeping { bucket, keeping: sent } => {
            // Each site passes it on. Its peers then have it before any acknowledgement that leaves out far versions.
            if keeping::take(*bucket, from, sent, stamps.site(), rows)? {
                changes::announce(item.item(), stamps, rows)?;
                search::note_keeper(from, stamps, rows)?;
            }
            Ok(())
        }
        SentItem::Bucket { bucket, record } => {
            let had_to_announce = must_announce(*bucket, stamps.site(), rows)?;
            replace_bucket(*bucket, record.as_ref(), from, stamps, rows)?;
            if !had_to_announce && must_announce(*bucket, stamps.site(), rows)? {
                changes::announce(item.item(), stamps, rows)?;
            }
            let sent = record.as_ref().filter(|named| is_home(&named.record, from));
            Ok(remote_buckets::note(*bucket, from, sent.map(|it| (it.name.as_str(), it.record.owner)), rows)?)
        }
        SentItem::RemoteBucket { bucket, name, owner } => {
            replace_bucket(*bucket, None, from, stamps, rows)?;
            Ok(remote_buckets::note(*bucket, from, Some((name, *owner)), rows)?)
        }
        SentItem::Document { bucket, document, text } => {
            replace_document(*bucket, *document, text.as_ref(), &[], from, stamps, rows)
        }
        SentItem::Notification { bucket, settings: Notification { text, rules } } => {
            replace_document(*bucket, BucketDocument::Notification, Some(text), rules, from, stamps, rows)
        }
    }
}

/// Whether this site is the bucket's home, and has a peer without a replica. That peer learns the name only from the home.
fn must_announce(bucket: BucketId, own: SiteId, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    if rows.format_version() < stewards::FORMAT_VERSION {
        return Ok(false);
    }
    let replication = query::bucket_by_id(rows, bucket)?.and_then(|record| record.replication);
    let Some(replication) = replication.filter(|it| it.home == own) else { return Ok(false) };
    Ok(query::peers(rows)?.keys().any(|peer| !replication.sites.contains(peer)))
}

/// Replaces a user or a plain key if it is of one of these origins, and returns that origin.
pub(crate) fn replace_account(
    item: &SentItem,
    origins: &BTreeSet<SiteId>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<Option<SiteId>, ExecuteError> {
    match item {
        SentItem::User { user, record } if origins.contains(&user.site()) => {
            replace_user(*user, record.as_ref(), stamps, rows)?;
            stewards::remove_version(&item.item(), rows);
            Ok(Some(user.site()))
        }
        SentItem::AccessKey { access_key, record } => {
            let before = query::user_by_key(rows, access_key)?;
            if before.as_ref().is_some_and(|before| !origins.contains(&before.user.site())) {
                return Ok(None);
            }
            if let Some(before) = &before {
                rows.remove_access_key(access_key, before.user);
            }
            let record = record.as_ref().filter(|record| origins.contains(&record.user.site()));
            if let Some(record) = record
                && !users::would_hide_key(access_key, rows)?
            {
                rows.put_access_key(access_key, record);
            }
            let origin = record.or(before.as_ref()).map(|key| key.user.site());
            if origin.is_some() {
                stewards::remove_version(&item.item(), rows);
            }
            Ok(origin)
        }
        _ => Ok(None),
    }
}

fn replace_document(
    bucket: BucketId,
    document: BucketDocument,
    text: Option<&Bytes>,
    rules: &[NotificationRule],
    from: SiteId,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    let Some(name) = query::bucket_name(rows, bucket)? else { return Ok(()) };
    let is_updated = |record: &BucketRecord| is_home(record, from) && !record.is_detached();
    let Some(mut record) = query::bucket(rows, &name)?.filter(is_updated) else { return Ok(()) };
    if document == BucketDocument::Notification && rows.format_version() >= 2 {
        notification::copy_rules(&record, rules, stamps, rows)?;
    }
    bucket::replace_document(&mut record, document, text, rows)?;
    rows.put_bucket(&name, &record);
    Ok(())
}

fn replace_user(
    user: UserId,
    record: Option<&UserRecord>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let before = query::user(rows, user)?;
    let Some(record) = record else {
        before.map_or(Ok(()), |before| users::remove(user, &before, rows))?;
        return query::user(rows, user)?.map_or(Ok(()), |_| accounts::mark_deleted(user, stamps, rows));
    };
    accounts::unmark_deleted(user, stamps.site(), rows)?;
    match before {
        Some(before) if before.created == record.created => rows.remove_user(user, &before),
        // The id belonged to somebody else, whose access keys must not come to the new user.
        Some(before) => users::remove(user, &before, rows)?,
        None => {}
    }
    let name = settle_name(&record.name, (record.created, user), rows)?;
    rows.put_user(user, &UserRecord { name, ..record.clone() });
    Ok(())
}

/// The name that a user of another site gets here. If two sites have users of one name, the older of them keeps it at all
/// sites, and the other one gets the number of the own site.
fn settle_name(
    wanted: &str,
    (created, user): (Timestamp, UserId),
    rows: &Overlay<'_>,
) -> Result<String, ExecuteError> {
    let numbered = |user: UserId| {
        free_name(wanted, user.site(), usize::MAX, |name| Ok(query::user_by_name(rows, name)?.is_none()))
    };
    let Some(holder) = query::user_by_name(rows, wanted)? else { return Ok(wanted.to_owned()) };
    match query::user(rows, holder)? {
        Some(record) if (created, user) < (record.created, holder) => {
            rows.rename_user(holder, &record, numbered(holder)?);
            Ok(wanted.to_owned())
        }
        _ => numbered(user),
    }
}

fn replace_bucket(
    id: BucketId,
    named: Option<&NamedBucket>,
    from: SiteId,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    let before = match query::bucket_name(rows, id)? {
        Some(name) => query::bucket(rows, &name)?.map(|record| (name, record)),
        None => None,
    };
    let is_later = match (named, &before) {
        (Some(NamedBucket { record, .. }), Some((_, before))) => {
            match (&record.replication, &before.replication) {
                (Some(new), Some(old)) => new.is_later_than(old),
                _ => false,
            }
        }
        _ => false,
    };
    if named.is_none() {
        copies::withdraw(id, from, rows)?;
    }
    if !is_later && before.as_ref().is_some_and(|(_, record)| !is_home(record, from)) {
        return Ok(());
    }
    // The new home site sent this before it became that, and a third site has reported the move meanwhile.
    let is_outdated = !is_later && named.is_some_and(|named| !is_home(&named.record, from));
    if is_outdated && rows.format_version() >= keeping::FORMAT_VERSION {
        return Ok(());
    }
    let named = named.filter(|_| !is_outdated);
    let is_attached = before.as_ref().is_some_and(|(_, record)| !record.is_detached());
    if let Some(named) = named.filter(|_| !is_attached)
        && let Some(replication) = &named.record.replication
        && !copies::admit(named, replication.home, stamps, rows)?
    {
        return Ok(());
    }
    match (named, before) {
        (Some(named), Some((name, mut before))) => {
            // The documents are sent one by one. Those that only an earlier home or a detached copy had go. A new home with
            // an older release has no notification rules, so these stay.
            for document in before.documents.clone() {
                let is_notification = document == BucketDocument::Notification;
                if !named.record.has(document) && (!is_attached || (is_later && !is_notification)) {
                    if is_notification {
                        notification::remove_rules(id, rows)?;
                    }
                    bucket::replace_document(&mut before, document, None, rows)?;
                }
            }
            match &named.record.replication {
                Some(new) if is_attached => {
                    feed::change_sites(id, before.replication.as_ref(), new, stamps, rows)?
                }
                Some(new) => copies::attach(&before, new, stamps, rows)?,
                None => {}
            }
            if !is_attached || is_later {
                copies::note_accepted(named, &name, from, stamps, rows);
            }
            rows.change_bucket_owner(&name, before.owner, named.record.owner);
            rows.put_bucket(&name, &BucketRecord { documents: before.documents, ..named.record.clone() });
        }
        (Some(_), None) if query::scope(rows, Scope::Bucket(id))?.is_leftover => {
            return Err(Rejection::BucketLeaves.into());
        }
        (Some(named), None) => {
            let len_max = if rows.format_version() >= 2 { BUCKET_NAME_LEN_MAX } else { usize::MAX };
            let name =
                free_name(&named.name, from, len_max, |name| Ok(query::bucket(rows, name)?.is_none()))?;
            copies::note_accepted(named, &name, from, stamps, rows);
            rows.create_bucket(&name, &BucketRecord { documents: Vec::new(), ..named.record.clone() });
            let record = ScopeRecord { lost_through: stamps.clock().sequence, ..ScopeRecord::default() };
            rows.put(keys::scope(Scope::Bucket(id)), &record);
        }
        (None, Some((name, before))) => copies::end(&name, &before, stamps, rows)?,
        (None, None) => {}
    }
    Ok(())
}

fn is_home(record: &BucketRecord, site: SiteId) -> bool {
    record.replication.as_ref().is_some_and(|replication| replication.home == site)
}

/// The name that something of another site gets here. If the name is taken, the number of the site is added, and then a
/// count: the two are not the same user or bucket. The name is shortened if the result would exceed `len_max` bytes.
fn free_name(
    name: &str,
    site: SiteId,
    len_max: usize,
    is_free: impl Fn(&str) -> Result<bool, ExecuteError>,
) -> Result<String, ExecuteError> {
    if is_free(name)? {
        return Ok(name.to_owned());
    }
    let with = |suffix: String| match name.get(..len_max.saturating_sub(suffix.len())) {
        // A dot must not stand next to a hyphen in the name of a bucket.
        Some(start) if start.len() < name.len() => format!("{}{suffix}", start.trim_end_matches('.')),
        _ => format!("{name}{suffix}"),
    };
    let mut numbered = with(format!("--{site}"));
    for count in 2u32.. {
        if is_free(&numbered)? {
            break;
        }
        numbered = with(format!("--{site}-{count}"));
    }
    Ok(numbered)
}
