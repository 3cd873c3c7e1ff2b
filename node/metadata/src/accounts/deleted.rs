//! Marks a user whom the home site has deleted, and whose record stays at this site as the owner of buckets.
//!
//! The mark is a ban under a name of its own, so every request already reads it.

use mucura_types::{SiteId, UserId};

use super::decide::{put_own, remove};
use super::entry::{EntryId, Kind};
use super::query::{entries_named, stored};
use super::value::Value;
use crate::overlay::Overlay;
use crate::query::Found;
use crate::shares::FORMAT_VERSION;
use crate::site_clock::Stamps;
use crate::view::View;

const NAME: &str = "deleted";

pub fn is_deleted(view: &dyn View, user: UserId) -> Found<bool> {
    Ok(!entries_named(view, user, Kind::Ban, NAME)?.is_empty())
}

pub(crate) fn mark_deleted(user: UserId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION || is_deleted(rows, user)? {
        return Ok(());
    }
    let ban = Value::Ban { reason: "the account was deleted at its home site".to_owned() };
    put_own(user, NAME, (ban, stamps.timestamp().0), stamps, rows)
}

pub(crate) fn unmark_deleted(user: UserId, own: SiteId, rows: &Overlay<'_>) -> Found<()> {
    let id = EntryId::new(own, user, Kind::Ban, NAME);
    if let Some(old) = stored(rows, &id)? {
        remove(&id, &old, rows);
    }
    Ok(())
}
