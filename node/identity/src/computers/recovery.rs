//! Keeps a computer in recovery after the site has lost changes, and notes its refusals.
//!
//! A sync client uploads the files that the site lacks only in the run in which it first sees a fingerprint. In the
//! next run it deletes those whose upload has failed. So each run of a recovery gets another fingerprint.

use mucura_metadata::accounts::Value;
use mucura_metadata::accounts::computer::{Computer, OfferedMount, Recovery, Refusal};
use mucura_metadata::sync::{computers_since, last_loss};
use mucura_s3_wire::dav::sync::ClientKind;
use mucura_types::Timestamp;

use super::{Tree, mount_entry_name, tree, update};
use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::mounts::{MOUNTS_MAX, short_hash};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::{DAY_MS, HOUR_MS};

/// The site does not see the uploads that a proxy refuses, so they get this long.
const RECOVERY_MS: u64 = DAY_MS;
/// For how long after its beginning a refused upload restarts a recovery.
const RESTARTS_MS: u64 = 30 * DAY_MS;
const NAME_BYTES_MAX: usize = 255;
const TEXT_BYTES_MAX: usize = 600;

fn can_restart(recovery: &Recovery, now: Timestamp) -> bool {
    now.since_ms(recovery.begun) <= RESTARTS_MS
}

/// Begins a recovery if the computer may know an earlier fingerprint.
pub(super) fn show_fingerprint(
    accounts: &Accounts<'_>,
    caller: &Principal,
    fingerprint: &str,
    computer: &mut Computer,
) -> Result<(), AccountError> {
    let has_changed = match computer.fingerprint.replace(fingerprint.to_owned()) {
        Some(earlier) => earlier != fingerprint,
        // The entry may have been lost together with the files.
        None => {
            let loss = last_loss(accounts.view)?;
            loss > caller.credential.issued.max(computers_since(accounts.view)?)
        }
    };
    if has_changed {
        computer.recovery = Some(Recovery { begun: accounts.now, until: accounts.after(RECOVERY_MS) });
    }
    Ok(())
}

impl Tree {
    /// The end of the recovery, if one is running.
    pub fn recovery_end(&self, now: Timestamp) -> Option<Timestamp> {
        Some(self.computer.as_ref()?.recovery?.until).filter(|until| now < *until)
    }

    /// The data fingerprint for a listing of the desktop client.
    pub fn fingerprint_at(&self, now: Timestamp) -> String {
        match self.recovery_end(now) {
            Some(_) => format!("{}-{:x}", self.fingerprint, now.0),
            None => self.fingerprint.clone(),
        }
    }
}

fn shortened(text: &str) -> String {
    text.get(..text.floor_char_boundary(TEXT_BYTES_MAX)).unwrap_or_default().to_owned()
}

/// Notes a refused request. A repeated refusal changes the entry once an hour.
pub fn note_refusal(
    plan: &mut Plan<'_>,
    caller: &Principal,
    [path, message]: [&str; 2],
    is_upload: bool,
) -> Result<(), AccountError> {
    let (now, until) = (plan.now, plan.after(RECOVERY_MS));
    let new = Refusal { at: now, path: shortened(path), message: shortened(message) };
    update(plan, caller, |computer| {
        if let Some(recovery) = computer.recovery.as_mut().filter(|it| is_upload && can_restart(it, now))
            && until.since_ms(recovery.until) > HOUR_MS
        {
            recovery.until = until;
        }
        let is_repeated = |old: &Refusal| {
            (&old.path, &old.message) == (&new.path, &new.message) && now.since_ms(old.at) < HOUR_MS
        };
        if !computer.refusal.as_ref().is_some_and(is_repeated) {
            computer.refusal = Some(new);
        }
    })
}

/// A computer in recovery has tried to create this entry of `Shared/`, whose share the site has lost. As a closed mount,
/// its files stay on the computer until the folder is shared again.
pub fn keep_lost_mount(plan: &mut Plan<'_>, caller: &Principal, name: &str) -> Result<(), AccountError> {
    let (tree, id) = (tree(plan, caller, ClientKind::Desktop, true)?, short_hash(name));
    let recovery = tree.computer.as_ref().and_then(|computer| computer.recovery);
    if let Some(access_key) = caller.parent_key()
        && recovery.is_some_and(|recovery| can_restart(&recovery, plan.now))
        && name.len() <= NAME_BYTES_MAX
        && tree.offers.len() < MOUNTS_MAX
        && tree
            .offers
            .iter()
            .all(|(other, offer)| *other != id && offer.name.to_lowercase() != name.to_lowercase())
    {
        let offer = OfferedMount { name: name.to_owned(), place: None, since: plan.now, is_hidden: false };
        plan.put(caller.user, &mount_entry_name(access_key, &id), Value::ComputerMount(Box::new(offer)));
    }
    Ok(())
}
