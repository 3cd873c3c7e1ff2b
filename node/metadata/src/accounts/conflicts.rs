//! Merges an entry that two stewards have changed. The change that removes access wins.
//!
//! The later steward's version is always the higher one, so only the former steward sees both changes, and merges them.

use mucura_types::SiteId;

use super::entry::{Entry, EntryRecord, Kind, StoredEntry};
use super::value::{Account, Value};
use crate::decide::losses;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::Loss;
use crate::site_clock::Stamps;
use crate::stewards::Steward;

/// The record to store for a peer's newer version of an entry, if that is not the peer's own record.
pub(super) fn restated(
    (from, new): (SiteId, &Entry),
    old: Option<&StoredEntry>,
    steward: &Steward,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<Option<EntryRecord>> {
    let own = stamps.site();
    let was_unsent = |old: &&StoredEntry| {
        old.record.change == old.position
            && old.record.epoch() < new.record.epoch()
            && steward.taken_from.is_some_and(|(site, arrived)| site == own && old.position > arrived)
    };
    let Some(mine) =
        old.filter(was_unsent).map(|old| &old.record).filter(|mine| mine.value != new.record.value)
    else {
        // A steward restates a late change, which tells the former one that it does not conflict with later changes.
        let version = EntryRecord::version_at(steward.epoch, new.record.written());
        let is_late = steward.site == own && new.record.epoch() < steward.epoch;
        return Ok(is_late.then(|| EntryRecord { version, ..new.record.clone() }));
    };
    let name_of = |id| Found::Ok(query::user(rows, id)?.map_or_else(|| id.to_string(), |user| user.name));
    let setting = match (new.id.kind, new.id.name.parse()) {
        (Kind::Account, _) => "suspension and expiry".to_owned(),
        (Kind::Member, Ok(member)) => format!("member {}", name_of(member)?),
        (Kind::Identity, _) => format!("identity {}", new.id.name),
        (Kind::Mapping, _) => format!("mapping {}", new.id.name),
        _ => return Ok(None),
    };
    let value = stricter(mine.value.as_ref(), new.value());
    let loser = if value == new.record.value { own } else { from };
    losses::note(loser, Loss::Account { account: name_of(new.id.subject)?, setting }, stamps, rows)?;
    let sealed_secret =
        Some(new.record.sealed_secret.clone()).filter(|_| value.is_some()).unwrap_or_default();
    let version = new.record.version.saturating_add(1);
    Ok((loser == from).then(|| EntryRecord { version, value, sealed_secret, ..new.record.clone() }))
}

fn stricter(mine: Option<&Value>, theirs: Option<&Value>) -> Option<Value> {
    Some(match (mine?, theirs?) {
        (Value::Account(mine), Value::Account(theirs)) => Value::Account(Account {
            suspended: theirs.suspended.clone().or_else(|| mine.suspended.clone()),
            expires: mine.expires.into_iter().chain(theirs.expires).min(),
            needs_sign_in: mine.needs_sign_in || theirs.needs_sign_in,
        }),
        (Value::Member(mine), Value::Member(theirs)) => Value::Member(*mine.min(theirs)),
        (Value::Mapping(mine), Value::Mapping(theirs)) => Value::Mapping(*mine.min(theirs)),
        (_, theirs) => theirs.clone(),
    })
}
