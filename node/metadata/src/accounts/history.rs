//! Keeps a version vector for the entries that grant access, so that a site can tell whether two stewards changed one concurrently.
//!
//! Invariants:
//! - A history is stored and sent together with its entry, and counts only while both have the same version.
//! - An entry gets a history once the accounts of its origin have moved. Until then there is only one writer.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::SiteId;
use serde::{Deserialize, Serialize};

use super::decide::write;
use super::entry::{Entry, EntryId, EntryRecord, Kind, StoredEntry};
use super::query::stored;
use super::value::Value;
use crate::overlay::Overlay;
use crate::query::Found;
use crate::view::View;

/// Stands for the writer of an entry that has no history, which is its origin.
const FIRST_WRITER: SiteId = SiteId(0);
/// Beyond this number, the writer with the oldest change is forgotten.
const WRITERS_MAX: usize = 64;

/// For each site, the version of its last change that the value of an entry takes into account.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct History(BTreeMap<SiteId, u64>);

impl History {
    /// The history of a record that was stored without one.
    pub(super) fn implied_by(record: &EntryRecord) -> Self {
        Self([(FIRST_WRITER, record.version)].into())
    }

    /// The history in a record, if it belongs to this version of its entry.
    pub(super) fn from_record(record: &EntryRecord, version: u64) -> Option<Self> {
        match &record.value {
            Some(Value::History(history)) if record.version == version => Some(history.clone()),
            _ => None,
        }
    }

    pub(super) fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|(site, version)| self.0.get(site) >= Some(version))
    }

    pub(super) fn union(mut self, other: &Self) -> Self {
        for (site, version) in &other.0 {
            let known = self.0.entry(*site).or_default();
            *known = (*known).max(*version);
        }
        let mut writers = Vec::from_iter(self.0);
        writers.sort_by_key(|(_, version)| std::cmp::Reverse(*version));
        Self(writers.into_iter().take(WRITERS_MAX).collect())
    }

    pub(super) fn last_writer(&self, origin: SiteId) -> SiteId {
        let last = self.0.iter().max_by_key(|(_, version)| **version).map(|(site, _)| *site);
        last.filter(|site| *site != FIRST_WRITER).unwrap_or(origin)
    }
}

/// The name of an entry's history, which is the same at all sites. `None` for the kinds that have no history.
pub(super) fn history_id(id: &EntryId) -> Option<EntryId> {
    let grants_access =
        matches!(id.kind, Kind::Account | Kind::Identity | Kind::Member | Kind::Mapping | Kind::BlockedKey);
    (grants_access && id.is_stewards()).then(|| {
        let name = format!("{} {:.32}", id.kind as u8, blake3::hash(id.name.as_bytes()).to_hex().as_str());
        EntryId { kind: Kind::History, name, ..*id }
    })
}

/// The stored history of an entry, in the form in which it is sent.
pub(super) fn history_entry(view: &dyn View, id: &EntryId) -> Found<Option<Entry>> {
    let Some(id) = history_id(id) else { return Ok(None) };
    Ok(stored(view, &id)?.map(|it| Entry { id, record: it.record }))
}

pub(super) fn history_of(view: &dyn View, id: &EntryId, record: &EntryRecord) -> Found<Option<History>> {
    Ok(history_entry(view, id)?.and_then(|it| History::from_record(&it.record, record.version)))
}

/// Stores the history of the entry `id`, which is being stored as `new`.
pub(super) fn store(id: &EntryId, history: History, new: &StoredEntry, rows: &Overlay<'_>) {
    if let Some(id) = history_id(id) {
        let value = Some(Value::History(history));
        let record = EntryRecord { value, sealed_secret: Bytes::new(), ..new.record };
        write(&id, None, &StoredEntry { record, position: new.position }, rows);
    }
}

/// Adds a change of the site `own` to the history of an entry. `has_moved` says whether its origin has a steward record.
pub(super) fn extend(
    id: &EntryId,
    (old, new): (Option<&EntryRecord>, &StoredEntry),
    (own, has_moved): (SiteId, bool),
    rows: &Overlay<'_>,
) -> Found<()> {
    let known = old.map_or(Ok(None), |old| history_of(rows, id, old))?;
    if has_moved || known.is_some() {
        let before = known.or(old.map(History::implied_by)).unwrap_or_default();
        store(id, before.union(&History([(own, new.record.version)].into())), new, rows);
    }
    Ok(())
}
