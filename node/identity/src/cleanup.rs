//! Drops entries that are no longer needed, and keeps plain keys in line with their accounts.

use std::collections::BTreeSet;

use mucura_metadata::AccountStep;
use mucura_metadata::accounts::{Entry, EntryId, Kind, Value, entries_from, is_known_site, site_subject};
use mucura_types::{BucketId, UserId};

use crate::DAY_MS;
use crate::error::AccountError;

use crate::plan::Plan;
use crate::standing::Standing;
use crate::{keys, shares};

const PAGE_ENTRIES: usize = 500;
const STEPS_MAX: usize = 500;
/// The entries of a missing user stay at least this long after they were written. They may have arrived from
/// another site before the user did.
const ORPHAN_MS: u64 = 30 * DAY_MS;

/// The result of one page.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// The last entry that was looked at; `None` at the end of all entries.
    pub last: Option<EntryId>,
    /// The users that have entries but no record.
    pub missing: BTreeSet<UserId>,
}

/// Cleans up the entries after `last`. The entries of a missing user are dropped only if the user is among
/// those that were `missing_before`, in an earlier pass.
pub fn page(
    plan: &mut Plan<'_>,
    last: Option<&EntryId>,
    missing_before: &BTreeSet<UserId>,
) -> Result<Page, AccountError> {
    let entries = entries_from(plan.view, last, PAGE_ENTRIES)?;
    let (mut page, mut settled) = (Page::default(), None);
    let (mut is_last_page, mut dropped) = (entries.len() < PAGE_ENTRIES, Vec::new());
    for entry in entries {
        if plan.len() >= STEPS_MAX {
            is_last_page = false;
            break;
        }
        page.last = Some(entry.id.clone());
        let subject = entry.id.subject;
        let is_missing = subject != site_subject(subject.site()) && plan.name_of(subject)?.is_none();
        page.missing.extend(is_missing.then_some(subject));
        if entry.id.kind == Kind::Account {
            crate::personal::record(plan, subject)?;
        }
        if matches!(entry.value(), Some(Value::AdminKey(_))) {
            crate::admin_keys::note_holder(plan, subject)?;
        }
        let is_orphan = is_missing
            && missing_before.contains(&subject)
            && plan.now.since_ms(entry.record.written()) > ORPHAN_MS;
        let has_ended = entry.record.keep_until.is_some_and(|until| until <= plan.now)
            && !shares::is_needed_place(plan, &entry)?;
        if has_ended
            || is_orphan
            || is_of_removed_bucket(plan, &entry)?
            || !is_known_site(plan.view, plan.site, subject.site())?
            || (entry.id.kind == Kind::Share && shares::clean_up(plan, &entry)?)
            || shares::is_unused_place(plan, &entry)?
            || crate::links::is_unused_secret(plan, &entry)?
            || crate::computers::is_of_removed_key(plan, &entry)?
        {
            dropped.push(entry.id);
        } else if entry.id.kind == Kind::Heir {
            crate::heirs::complete(plan, &entry)?;
        } else if settled != Some(subject)
            && let Some(standing) = unsettled(plan, &entry)?
        {
            keys::settle(plan, &standing)?;
            settled = Some(subject);
        }
    }
    // Drops come last, because the steps before may delete the same entries and need them to exist.
    dropped.into_iter().for_each(|id| plan.step(AccountStep::Drop(id)));
    Ok(Page { last: page.last.filter(|_| !is_last_page), ..page })
}

/// Whether this site has written the entry about a bucket that it does not have any more.
fn is_of_removed_bucket(plan: &Plan<'_>, entry: &Entry) -> Result<bool, AccountError> {
    let bucket = match entry.value() {
        _ if entry.id.author != plan.site => None,
        Some(Value::Share(share)) => Some(share.bucket),
        Some(Value::BucketSettings(_) | Value::UsualHome(_) | Value::Rate(_)) => {
            entry.id.name.parse().ok().map(BucketId)
        }
        _ => None,
    };
    Ok(bucket.map(|id| mucura_metadata::bucket_name(plan.view, id)).transpose()? == Some(None))
}

/// The account, if the entry suggests that its keys may need a change.
fn unsettled(plan: &Plan<'_>, entry: &Entry) -> Result<Option<Standing>, AccountError> {
    let is_account = entry.id.kind == Kind::Account;
    let concerns_keys = |value: &Value| {
        *value == Value::KeyRevoked
            || matches!(value.kind(), Kind::Generation | Kind::SuspendedKey | Kind::BlockedKey)
    };
    if !is_account && !entry.value().is_some_and(concerns_keys) {
        return Ok(None);
    }
    let standing = Standing::of(plan, entry.id.subject)?;
    Ok(standing.filter(|standing| !is_account || standing.denial_everywhere(plan.now).is_some()))
}
