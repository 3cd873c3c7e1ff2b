//! Exchanges account entries between sites.
//!
//! An entry travels between the origin or the steward of its subject and their peers, in both directions. So a site that was
//! rolled back gets its own entries again. An entry also goes straight from its author to the other peers of the origin, and
//! a revocation to all peers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::conflicts::{State, merge};
use super::decide::{is_well_formed, write};
use super::entry::{Entry, EntryRecord, Kind, StoredEntry, Writer};
use super::history::{self, History, history_entry, history_id, history_of};
use super::keys;
use super::query::{BAD_KEY, entries_named, stored};
use super::value::Value;
use crate::codec::encoded_len;
use crate::command::TakeEntries;
use crate::decide::Decided;
use crate::decide::recovery::note_revoked;
use crate::keys::after;
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::{DirectoryItem, RecoveryRecord};
use crate::reply::Rejection;
use crate::search::{Fate, note_removed_again};
use crate::site_clock::Stamps;
use crate::stewards::{self, Cause, Steward};
use crate::view::View;

/// The most entries that are read for one page, unless a single command wrote more.
const PAGE_ENTRIES_MAX: usize = 1000;
/// The format versions whose cursors a site may still have after an upgrade.
const EARLIER_CURSORS: [u32; 4] = [
    super::FORMAT_VERSION,
    crate::usage::FORMAT_VERSION,
    crate::usage::CEILINGS_FORMAT_VERSION,
    crate::rename::FORMAT_VERSION,
];

/// The entries that a site has stored in a range of its changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryPage {
    /// The position that the receiver asked from.
    pub after: u64,
    /// The position that the receiver asks from next.
    pub through: u64,
    pub entries: Vec<Entry>,
}

impl EntryPage {
    /// Leaves out the entries that a site at this format version cannot read.
    pub fn restrict_to(&mut self, format_version: u32) {
        self.entries.retain(|entry| entry.id.kind.since() <= format_version);
    }
}

/// How far this site has applied the entries of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EntryCursor {
    through: u64,
    /// Identifies the last rollback of this site. After another one, all entries are fetched again.
    recovery: u64,
}

/// The position from which to ask a peer for entries. `None` if the peer has never sent a page, as is the
/// case with a release that has no accounts.
pub fn followed_entries(view: &dyn View, peer: SiteId) -> Found<Option<u64>> {
    let recovery = query::recovery(view)?.through;
    match get::<EntryCursor>(view, &keys::cursor(peer, query::format_version(view)?))? {
        Some(cursor) => Ok(Some(if cursor.recovery == recovery { cursor.through } else { 0 })),
        None => {
            let [first, second, third, fourth] =
                EARLIER_CURSORS.map(|version| view.get(&keys::cursor(peer, version)));
            Ok(first?.or(second?).or(third?).or(fourth?).map(|_| 0))
        }
    }
}

pub(crate) fn forget_cursor(peer: SiteId, rows: &Overlay<'_>) {
    if rows.format_version() >= super::FORMAT_VERSION {
        let earlier = EARLIER_CURSORS.into_iter().filter(|version| *version <= rows.format_version());
        earlier.for_each(|version| rows.delete(keys::cursor(peer, version)));
        rows.delete(keys::cursor(peer, rows.format_version()));
    }
}

/// Has this site fetch all entries of a peer again.
pub(crate) fn rewind_cursor(peer: SiteId, rows: &Overlay<'_>) -> Found<()> {
    if followed_entries(rows, peer)?.is_some() {
        rows.put(keys::cursor(peer, rows.format_version()), &EntryCursor { through: 0, recovery: 0 });
    }
    Ok(())
}

/// Whether this site has stored an entry after the position `cursor`, and not after `last`.
pub fn has_entries_between(view: &dyn View, cursor: u64, last: u64) -> Found<bool> {
    let mut is_found = false;
    if cursor < last {
        each(view, (keys::position_prefix(cursor + 1), after(&keys::position_prefix(last))), |_, _| {
            is_found = true;
            Ok(ControlFlow::Break(()))
        })?;
    }
    Ok(is_found)
}

/// The stewards that have merged, or will merge, what other sites know of their accounts.
fn merging_stewards(view: &dyn View) -> Found<BTreeMap<SiteId, Steward>> {
    let all = stewards::moved(view)?.into_iter().map(|(origin, it)| (origin, it.steward));
    Ok(all.filter(|(_, steward)| steward.cause != Cause::Return).collect())
}

/// The entries for `peer` that have changed after the position `cursor`, about `max_bytes` of them.
pub fn entries_after(view: &dyn View, peer: SiteId, cursor: u64, max_bytes: usize) -> Found<EntryPage> {
    let own = query::site(view)?.map_or(SiteId(0), |site| site.site);
    // A position that this site has never assigned is from before a rollback, and says nothing about what the
    // peer lacks.
    let from = if query::gap_around(view, cursor)?.is_some() { 0 } else { cursor };
    let mut page = EntryPage { after: cursor, through: from, entries: Vec::new() };
    let (mut read, mut bytes, stewards) = (0, 0, merging_stewards(view)?);
    let range = (keys::position_prefix(from.saturating_add(1)), after(keys::ALL_POSITIONS));
    each(view, range, |key, _| {
        let (position, id) = keys::parse_position(key).ok_or(BAD_KEY)?;
        if position != page.through && (read >= PAGE_ENTRIES_MAX || bytes >= max_bytes) {
            return Ok(ControlFlow::Break(()));
        }
        (page.through, read) = (position, read + 1);
        let entry = Entry { record: stored(view, &id)?.ok_or(BAD_KEY)?.record, id };
        if is_sent(view, &entry, (own, peer), &stewards)? {
            for entry in companions_of(view, &entry)?.into_iter().chain([entry]) {
                bytes += encoded_len(&entry);
                page.entries.push(entry);
            }
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(page)
}

fn is_sent(
    view: &dyn View,
    entry: &Entry,
    (own, peer): (SiteId, SiteId),
    stewards: &BTreeMap<SiteId, Steward>,
) -> Found<bool> {
    let (origin, author) = (entry.id.subject.site(), entry.id.author);
    if origin == own || origin == peer {
        return Ok(true);
    }
    let speaks_for_author = author == own || stewards.contains_key(&author);
    let is_between_stewards =
        stewards.get(&origin).is_some_and(|steward| [own, peer].contains(&steward.site));
    Ok((speaks_for_author && is_revocation(entry))
        || ((author == own || is_between_stewards)
            && entry.id.kind != Kind::TokenKey
            && stewards::may_have(view, peer, origin)?))
}

/// What goes into the same page as this entry: its history, or the anchors without which its share would be in force unchecked.
fn companions_of(view: &dyn View, entry: &Entry) -> Found<Vec<Entry>> {
    match entry.value() {
        Some(Value::Share(_) | Value::SharePlace(_)) => {
            entries_named(view, entry.id.subject, Kind::ShareAnchor, &entry.id.name)
        }
        _ => Ok(Vec::from_iter(history_entry(view, &entry.id)?)),
    }
}

fn anchored_bucket(record: &EntryRecord) -> Option<BucketId> {
    if let Some(Value::ShareAnchor(anchor)) = &record.value { Some(anchor.bucket) } else { None }
}

/// Stores an anchor of any author, which a site that has the bucket has sent.
pub(crate) fn take_anchor(
    bucket: BucketId,
    entry: &Entry,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let (Entry { id, record }, old) = (entry, stored(rows, &entry.id)?);
    let is_of_bucket = |record| anchored_bucket(record) == Some(bucket);
    let is_newer =
        old.as_ref().is_none_or(|old| is_of_bucket(&old.record) && record.version > old.record.version);
    if is_newer && is_of_bucket(record) && is_well_formed(id, record) && record.sealed_secret.is_empty() {
        write(id, old.as_ref(), &StoredEntry { record: record.clone(), position: stamps.end_change() }, rows);
    }
    Ok(())
}

/// Whether the entry can only take access away, or give back what its own author took away.
fn is_revocation(entry: &Entry) -> bool {
    match entry.value() {
        Some(value) => matches!(
            value,
            Value::Generation(_) | Value::KeyRevoked | Value::KeyDisabled | Value::ShareRevoked
        ),
        None => entry.id.kind == Kind::Key,
    }
}

pub(crate) fn take(take: &TakeEntries, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let TakeEntries { from, page } = take;
    if !query::peers(rows)?.contains_key(from) {
        return Err(Rejection::NoSuchPeer.into());
    }
    if followed_entries(rows, *from)?.unwrap_or(0) != page.after {
        return Err(Rejection::OutOfTurn.into());
    }
    let (own, recovery) = (stamps.site(), query::recovery(rows)?);
    // The state to which the site was rolled back may itself have lacked the changes of an earlier rollback.
    let mut lost = query::number_gaps(rows)?;
    lost.retain(|(last, _)| *last < recovery.through);
    lost.push((recovery.last, recovery.through.saturating_add(1)));
    let (mut anchored, stewards) = (BTreeSet::new(), merging_stewards(rows)?);
    let is_history = |it: &&Entry| it.id.kind == Kind::History && is_well_formed(&it.id, &it.record);
    let histories =
        BTreeMap::from_iter(page.entries.iter().filter(is_history).map(|it| (&it.id, &it.record)));
    let linked = stewards::statement_of(rows, *from)?.map(|statement| statement.peers).unwrap_or_default();
    let sender = Sender { site: *from, linked, stewards };
    for entry in page.entries.iter().filter(|entry| is_believed(entry, &sender, own, &recovery, &lost)) {
        let sent = history_id(&entry.id).and_then(|id| histories.get(&id).copied());
        let history = sent.and_then(|sent| History::from_record(sent, entry.record.version));
        let kept = take_entry(entry, history, stamps, rows)?;
        anchored.extend(kept.as_ref().and_then(anchored_bucket));
        // Peers of earlier releases learn of this entry from the key's record, which they get from its origin.
        if kept.is_some() && entry.id.kind == Kind::BlockedKey && entry.id.subject.site() == own {
            crate::changes::announce(DirectoryItem::AccessKey(entry.id.name.clone()), stamps, rows)?;
        }
    }
    anchored.into_iter().try_for_each(|bucket| crate::shares::review(bucket, stamps, rows))?;
    let cursor = EntryCursor { through: page.through, recovery: recovery.through };
    rows.put(keys::cursor(*from, rows.format_version()), &cursor);
    Ok(())
}

/// Stores a peer's entry if it is newer than this site's, and returns the stored record.
fn take_entry(
    entry: &Entry,
    history: Option<History>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<Option<EntryRecord>> {
    let (id, mut new) = (&entry.id, State { record: entry.record.clone(), history });
    let old = stored(rows, id)?;
    if let Some(old) = &old {
        let mine = State { record: old.record.clone(), history: history_of(rows, id, &old.record)? };
        if !new.is_newer_than(&mine) {
            return Ok(None);
        }
        if id.author == stamps.site() {
            report_revoked(entry, old, rows)?;
        }
        new = merge(id, (mine, new), stamps, rows)?;
    } else if entry.record.keep_until.is_some_and(|until| until <= stamps.timestamp()) {
        return Ok(None);
    }
    // Each entry gets a position of its own, so that a page can end after any of them.
    let position = stamps.end_change();
    let change = if new.record.version == entry.record.version { entry.record.change } else { position };
    let kept = StoredEntry { record: EntryRecord { change, ..new.record }, position };
    write(id, old.as_ref(), &kept, rows);
    if let Some(history) = new.history {
        history::store(id, history, &kept, rows);
    }
    Ok(Some(kept.record))
}

/// Reports a key or a share that the metadata copy had, if `entry` brings back this site's own revocation of it.
fn report_revoked(entry: &Entry, old: &StoredEntry, rows: &Overlay<'_>) -> Found<()> {
    match (&old.record.value, entry.value()) {
        (Some(Value::Key(_)), Some(Value::Key(new))) if new.enabled => Ok(()),
        (Some(Value::Key(key)), _) if key.enabled => note_revoked(&entry.id.name, rows),
        (Some(Value::Share(share)), None | Some(Value::ShareRevoked)) => {
            let name = (share.bucket, share.path.as_bytes(), old.position);
            note_removed_again(Fate::ShareRevoked, name, Some(share.created), rows)
        }
        _ => Ok(()),
    }
}

/// A peer that sends entries.
struct Sender {
    site: SiteId,
    /// Its own peers.
    linked: BTreeSet<SiteId>,
    stewards: BTreeMap<SiteId, Steward>,
}

/// Whether the site `own` accepts this entry from a peer. Changes of its own that it may have lost lie
/// strictly between the two numbers of a pair in `lost`.
fn is_believed(
    entry: &Entry,
    sender: &Sender,
    own: SiteId,
    recovery: &RecoveryRecord,
    lost: &[(u64, u64)],
) -> bool {
    let (id, home, from) = (&entry.id, entry.id.subject.site(), sender.site);
    let has_valid_author = match id.kind.writer() {
        Writer::Home => id.author == home,
        Writer::AnySite => true,
        Writer::Local => false,
    };
    if !has_valid_author || !is_well_formed(id, &entry.record) {
        return false;
    }
    // Any peer may have a change of an earlier steward that the present one lacks.
    if sender.stewards.contains_key(&home)
        && (id.is_stewards() || (id.author != own && id.kind != Kind::TokenKey))
    {
        return true;
    }
    if id.author == own {
        // No peer may speak for this site, except to return what a rollback has lost, or what it changed
        // while it managed the users of this site.
        let was_lost =
            lost.iter().any(|(last, next)| *last < entry.record.change && entry.record.change < *next);
        return was_lost || (recovery.managed_by.contains(&from) && !recovery.only_revokes);
    }
    // What a lost site has sent only to a third one is in force there, so its users must see it at their home site too.
    let is_of_lost_site = sender.stewards.get(&id.author).is_some_and(|it| it.cause == Cause::Loss);
    home == from
        || (home == own && is_of_lost_site && id.kind != Kind::TokenKey)
        || (id.author == from && (home == own || sender.linked.contains(&home)))
        || ((id.author == from || sender.stewards.contains_key(&id.author)) && is_revocation(entry))
}
