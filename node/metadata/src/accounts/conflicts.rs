//! Merges an entry that two stewards have changed concurrently. The change that removes access wins.
//!
//! Only a site that has the lower version merges, when it receives the higher one. The result has a still higher version and the
//! union of both histories, so every other site takes it as it is.

use super::entry::{EntryId, EntryRecord, Kind};
use super::history::History;
use super::value::{Account, Value};
use crate::decide::losses;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::Loss;
use crate::site_clock::Stamps;

/// One state of an entry.
pub(super) struct State {
    pub(super) record: EntryRecord,
    pub(super) history: Option<History>,
}

impl State {
    /// Two sites can give different merges the same version. All sites put these into the same order.
    pub(super) fn is_newer_than(&self, old: &Self) -> bool {
        let rank = |state: &Self| (state.history.clone(), postcard::to_vec(&state.record.value).ok());
        self.record.version > old.record.version
            || (self.record.version == old.record.version && self.history.is_some() && rank(self) > rank(old))
    }
}

/// The state to store when a peer has sent a newer one. The change that loses is listed among the site's losses.
pub(super) fn merge(
    id: &EntryId,
    (old, new): (State, State),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<State> {
    // A later steward's entry lacks its history only if it arrived before this site had format version 15.
    if old.history.is_none() && old.record.epoch() > 0 {
        return Ok(new);
    }
    let mine = old.history.unwrap_or_else(|| History::implied_by(&old.record));
    let Some(theirs) = new.history.as_ref().filter(|theirs| !theirs.includes(&mine)) else { return Ok(new) };
    let value = stricter(id.kind, old.record.value.as_ref(), new.record.value.as_ref());
    if old.record.value != new.record.value
        && let Some(loss) = describe(id, value.as_ref(), rows)?
    {
        let loser = if value == new.record.value { &mine } else { theirs };
        losses::note(loser.last_writer(id.subject.site()), loss, stamps, rows)?;
    }
    let sealed_secret = value.as_ref().map(|_| new.record.sealed_secret.clone()).unwrap_or_default();
    let version = new.record.version.saturating_add(1);
    let record = EntryRecord { version, value, sealed_secret, ..new.record };
    Ok(State { record, history: Some(mine.union(theirs)) })
}

/// `None` for a key that is only blocked, because that follows from the state of the account.
fn describe(id: &EntryId, winner: Option<&Value>, rows: &Overlay<'_>) -> Found<Option<Loss>> {
    let name_of = |id| Found::Ok(query::user(rows, id)?.map_or_else(|| id.to_string(), |user| user.name));
    let setting = match (id.kind, id.name.parse()) {
        (Kind::Account, _) => "suspension and expiry".to_owned(),
        (Kind::Member, Ok(member)) => format!("member {}", name_of(member)?),
        (Kind::Identity, _) => format!("identity {}", id.name),
        (Kind::Mapping, _) => format!("mapping {}", id.name),
        (Kind::BlockedKey, _) if winner == Some(&Value::DisabledPlainKey) => {
            format!("access key {}", id.name)
        }
        _ => return Ok(None),
    };
    Ok(Some(Loss::Account { account: name_of(id.subject)?, setting }))
}

fn stricter(kind: Kind, mine: Option<&Value>, theirs: Option<&Value>) -> Option<Value> {
    if kind == Kind::BlockedKey {
        // Unlike the other kinds, this one removes access by existing.
        return mine.into_iter().chain(theirs).max_by_key(|it| **it == Value::DisabledPlainKey).cloned();
    }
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
