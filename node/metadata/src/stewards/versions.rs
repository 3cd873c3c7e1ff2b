//! Gives users and plain keys versions, so that a new steward can merge the copies of any sites in any order.
//!
//! Invariants:
//! - Only a change at the steward, or its recovery, makes a version. Other sites store the one that came with the item.
//! - The version of a deleted item stays as a tombstone for as long as the site knows the item's origin.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use mucura_types::{SiteId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::FORMAT_VERSION;
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{ACCOUNT_VERSION, all, key};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{DirectoryItem, SentItem};
use crate::site_clock::Stamps;
use crate::view::View;

const USER: u8 = 0;
const ACCESS_KEY: u8 = 1;

/// The version of a user or a plain key. One that has not changed since its site had peers and format version 15 has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountVersion {
    pub(crate) origin: SiteId,
    /// Tells apart two keys of one name, of which the first was deleted.
    created: Timestamp,
    is_deleted: bool,
    /// At least the time of the change in milliseconds.
    pub(super) number: u64,
}

impl AccountVersion {
    fn describes(&self, item: &SentItem) -> bool {
        identity(item).map_or(self.is_deleted, |it| !self.is_deleted && it == (self.origin, self.created))
    }
}

/// The origin and the creation time of an item that exists.
fn identity(item: &SentItem) -> Option<(SiteId, Timestamp)> {
    match item {
        SentItem::User { user, record: Some(record) } => Some((user.site(), record.created)),
        SentItem::AccessKey { record: Some(record), .. } => Some((record.user.site(), record.created)),
        _ => None,
    }
}

pub(super) fn is_disabled(item: &SentItem) -> bool {
    matches!(item, SentItem::AccessKey { record: Some(key), .. } if !key.enabled)
}

/// Of two states of an item, the one with the higher precedence wins.
pub(super) fn precedence(item: &SentItem, version: Option<AccountVersion>) -> impl Ord + use<> {
    let created = identity(item).map(|(_, created)| created).or(version.map(|it| it.created));
    (created, !item.exists(), version.map(|it| it.number), is_disabled(item))
}

fn row_key(name: &DirectoryItem) -> Option<Vec<u8>> {
    match name {
        DirectoryItem::User(user) => Some(key(ACCOUNT_VERSION, &[&[USER], &user.0.to_be_bytes()])),
        DirectoryItem::AccessKey(name) => Some(key(ACCOUNT_VERSION, &[&[ACCESS_KEY], name.as_bytes()])),
        DirectoryItem::Bucket(_) | DirectoryItem::Document { .. } => None,
    }
}

fn parse_key(row: &[u8]) -> Option<DirectoryItem> {
    match row {
        [_, USER, id @ ..] => Some(DirectoryItem::User(UserId(u64::from_be_bytes(id.try_into().ok()?)))),
        [_, ACCESS_KEY, name @ ..] => Some(DirectoryItem::AccessKey(str::from_utf8(name).ok()?.to_owned())),
        _ => None,
    }
}

/// The version of an item as this site has it.
pub(super) fn version_of(view: &dyn View, item: &SentItem) -> Found<Option<AccountVersion>> {
    let Some(row) = row_key(&item.item()) else { return Ok(None) };
    Ok(query::get::<AccountVersion>(view, &row)?.filter(|version| version.describes(item)))
}

/// What is sent along with an item, if it is of one of these origins and has a version.
pub(crate) fn sent_version(
    view: &dyn View,
    item: &SentItem,
    origins: &BTreeSet<SiteId>,
) -> Found<Option<SentItem>> {
    let version = version_of(view, item)?.filter(|version| origins.contains(&version.origin));
    Ok(version.map(|version| SentItem::AccountVersion { item: item.item(), version }))
}

/// Runs `write`, which changes the item `name` at its steward, and gives the result the next version.
pub(crate) fn change_account(
    name: DirectoryItem,
    stamps: &Stamps,
    rows: &Overlay<'_>,
    write: impl FnOnce() -> Found<()>,
) -> Found<()> {
    let Some(row) = row_key(&name).filter(|_| rows.format_version() >= FORMAT_VERSION) else {
        return write();
    };
    let (before, old) = (query::account_item(rows, name.clone())?, query::get::<AccountVersion>(rows, &row)?);
    write()?;
    let after = query::account_item(rows, name)?;
    let Some((origin, created)) = identity(&after).or(identity(&before)) else { return Ok(()) };
    // An unchanged key gets a version too: resuming its user must override a suspension whose record has yet to arrive.
    let is_same_user = after == before && matches!(after, SentItem::User { .. });
    if (old.is_none() && !query::has_peers(rows)?) || is_same_user {
        return Ok(());
    }
    let number = old.map_or(0, |old| old.number).saturating_add(1).max(stamps.timestamp().0);
    rows.put(row, &AccountVersion { origin, created, is_deleted: !after.exists(), number });
    Ok(())
}

/// Stores the version that another site has sent with an item, after that item has been applied.
pub(crate) fn take_version(
    name: &DirectoryItem,
    version: &AccountVersion,
    origins: &BTreeSet<SiteId>,
    rows: &Overlay<'_>,
) -> Found<()> {
    if let Some(row) = row_key(name).filter(|_| origins.contains(&version.origin))
        && version.describes(&query::account_item(rows, name.clone())?)
    {
        rows.put(row, version);
    }
    Ok(())
}

/// Removes the version of an item that is replaced by another site's, or that goes with its user.
pub(crate) fn remove_version(name: &DirectoryItem, rows: &Overlay<'_>) {
    if let Some(row) = row_key(name).filter(|_| rows.format_version() >= FORMAT_VERSION) {
        rows.delete(row);
    }
}

/// The deleted items of these origins from `start` on, in order: at most one more than `max`.
pub(crate) fn tombstones(
    view: &dyn View,
    origins: &BTreeSet<SiteId>,
    start: Option<&DirectoryItem>,
    max: usize,
) -> Found<Vec<DirectoryItem>> {
    let (first, end) = all(&[ACCOUNT_VERSION]);
    let Some(first) = start.map_or(Some(first), row_key) else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    query::each(view, (first, end), |row, value| {
        let version: AccountVersion = decode(value)?;
        if version.is_deleted && origins.contains(&version.origin) {
            found.push(parse_key(row).ok_or(ExecuteError::Key { what: "account version" })?);
        }
        Ok(if found.len() > max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(found)
}
