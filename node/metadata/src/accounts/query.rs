//! Reads account entries. Deleted entries are left out, except by [`entries_from`].

use std::ops::ControlFlow;

use mucura_types::{SiteId, UserId};

use super::entry::{Entry, EntryId, Kind, StoredEntry};
use super::keys;
use super::value::{KeyForm, Value};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{after, all};
use crate::query::{Found, each, get};
use crate::stewards;
use crate::view::View;

pub(super) const BAD_KEY: ExecuteError = ExecuteError::Key { what: "account entry" };

pub(super) fn stored(view: &dyn View, id: &EntryId) -> Found<Option<StoredEntry>> {
    get(view, &keys::entry(id))
}

/// Finds one entry by its full name.
pub fn entry(view: &dyn View, id: EntryId) -> Found<Option<Entry>> {
    let found = stored(view, &id)?.filter(|stored| stored.record.value.is_some());
    Ok(found.map(|stored| Entry { id, record: stored.record }))
}

/// Finds an entry by the key of its record.
pub(crate) fn entry_at(view: &dyn View, key: &[u8]) -> Found<Option<Entry>> {
    entry(view, keys::parse_entry(key).ok_or(BAD_KEY)?)
}

/// The entries that all sites have written under one name.
pub fn entries_named(view: &dyn View, subject: UserId, kind: Kind, name: &str) -> Found<Vec<Entry>> {
    live(view, all(&keys::named(subject, kind, name)))
}

/// All entries of one kind about a subject, by name.
pub fn entries_of(view: &dyn View, subject: UserId, kind: Kind) -> Found<Vec<Entry>> {
    live(view, all(&keys::of_kind(subject, kind)))
}

/// As [`entries_of`], for the names that begin with this text.
pub fn entries_by_prefix(view: &dyn View, subject: UserId, kind: Kind, prefix: &str) -> Found<Vec<Entry>> {
    live(view, all(&[&keys::of_kind(subject, kind), prefix.as_bytes()].concat()))
}

/// The entries that every request of a user depends on: account, ban, generations, sign-ins and group mark.
pub fn standing_entries(view: &dyn View, user: UserId) -> Found<Vec<Entry>> {
    live(view, (keys::of_kind(user, Kind::Account), after(&keys::of_kind(user, Kind::Group))))
}

fn live(view: &dyn View, range: (Vec<u8>, Vec<u8>)) -> Found<Vec<Entry>> {
    let mut found = Vec::new();
    each(view, range, |key, value| {
        let StoredEntry { record, .. } = decode(value)?;
        if record.value.is_some() {
            found.push(Entry { id: keys::parse_entry(key).ok_or(BAD_KEY)?, record });
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// The entries of an indexed kind that have this name, whatever their subject; without a name, all of them.
pub fn indexed(view: &dyn View, kind: Kind, name: Option<&str>) -> Found<Vec<Entry>> {
    in_index(view, &keys::index_prefix(kind, name))
}

/// The entries of an indexed kind whose names begin with this text.
pub fn indexed_by_prefix(view: &dyn View, kind: Kind, prefix: &str) -> Found<Vec<Entry>> {
    in_index(view, &[&keys::index_prefix(kind, None), prefix.as_bytes()].concat())
}

fn in_index(view: &dyn View, prefix: &[u8]) -> Found<Vec<Entry>> {
    let mut ids = Vec::new();
    each(view, all(prefix), |key, _| {
        ids.push(keys::parse_index(key).ok_or(BAD_KEY)?);
        Ok(ControlFlow::Continue(()))
    })?;
    ids.into_iter().filter_map(|id| entry(view, id).transpose()).collect()
}

/// Up to `max` entries after `last` in the order of their names, including deleted ones.
pub fn entries_from(view: &dyn View, last: Option<&EntryId>, max: usize) -> Found<Vec<Entry>> {
    let (first, end) = all(keys::ALL_ENTRIES);
    let mut found = Vec::new();
    each(view, (last.map_or(first, |id| after(&keys::entry(id))), end), |key, value| {
        let StoredEntry { record, .. } = decode(value)?;
        found.push(Entry { id: keys::parse_entry(key).ok_or(BAD_KEY)?, record });
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Whether the site `own` is the steward of the subject.
pub fn is_managed_here(view: &dyn View, own: SiteId, subject: UserId) -> Found<bool> {
    Ok(stewards::managing_site(view, own, subject.site())? == own)
}

/// Whether the users of `site` count at the site `own`: it is that site or a linked one, or one of these has adopted them.
pub fn is_known_site(view: &dyn View, own: SiteId, site: SiteId) -> Found<bool> {
    Ok(site == own
        || view.get(&crate::keys::peer(site))?.is_some()
        || stewards::managing_site(view, own, site)? != site)
}

/// Whether an account entry holds this access key. A plain key of the same name would hide it.
pub fn is_reserved_key(view: &dyn View, access_key: &str) -> Found<bool> {
    let is_rival = |entry: &Entry| match entry.value() {
        Some(Value::Key(key)) => key.form != KeyForm::Plain,
        _ => false,
    };
    Ok(indexed(view, Kind::Key, Some(access_key))?.iter().any(is_rival)
        || !indexed(view, Kind::AdminKey, Some(access_key))?.is_empty())
}
