//! Lists a user's computers, and changes what they show.

use mucura_metadata::accounts::computer::OfferedMount;
use mucura_metadata::accounts::{Kind, Value};
use mucura_s3_wire::dav::sync::ClientKind;
use mucura_types::{Timestamp, UserId};

use super::offers::{self, Offers};
use super::{FORMAT_VERSION, PERSONAL_ID, Tree, deletions, mount_entry_name, stored_offers, tree, update};
use crate::accounts::Accounts;
use crate::authenticate::supposed;
use crate::error::AccountError;
use crate::keys::{self, KeyInfo, SYNC_KEY_PREFIX};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::{mounts, users};

/// The most mounts that one request shows or hides.
pub const CHOICES_MAX: usize = 200;

/// The keys that were made for a sync client or used at the sync endpoint, each with its tree.
pub fn list(accounts: &Accounts<'_>, user: UserId) -> Result<Vec<(KeyInfo, Tree)>, AccountError> {
    let mut found = Vec::new();
    for key in keys::list(accounts, &users::user(accounts, user)?)? {
        let has = |kind| accounts.entry(user, kind, &key.access_key).map(|entry| entry.is_some());
        if key.access_key.starts_with(SYNC_KEY_PREFIX)
            || has(Kind::Computer)?
            || has(Kind::ComputerDeletions)?
        {
            let (holder, _) = supposed(accounts, user, Some(&key.access_key), None)?;
            found.push((key, tree(accounts, &holder, ClientKind::Desktop, true)?));
        }
    }
    Ok(found)
}

/// What a user changes about a computer. Mounts are given by their ids.
#[derive(Clone, Debug, Default)]
pub struct Choices {
    pub show: Vec<String>,
    pub hide: Vec<String>,
    pub allow_deletions: Option<bool>,
    pub end_recovery: bool,
}

pub fn change(
    plan: &mut Plan<'_>,
    caller: &Principal,
    access_key: &str,
    choices: &Choices,
) -> Result<(), AccountError> {
    caller.check_signed_in_here(plan)?;
    plan.require_format(FORMAT_VERSION, "the settings of computers")?;
    let (holder, _) = supposed(plan, caller.user, Some(access_key), None)?;
    let tree = tree(plan, &holder, ClientKind::Desktop, true)?;
    let ids = || choices.show.iter().chain(&choices.hide);
    if ids().count() > CHOICES_MAX
        || ids().enumerate().any(|(index, id)| ids().take(index).any(|other| other == id))
    {
        return Err(AccountError::Invalid(
            format!("name at most {CHOICES_MAX} folders, and each only once").into(),
        ));
    }
    let is_closed = |id: &str| tree.closed.iter().any(|closed| closed.id == id);
    let drops_personal = is_closed(PERSONAL_ID) && choices.hide.iter().any(|id| id == PERSONAL_ID);
    for id in ids().filter(|id| !(drops_personal && *id == PERSONAL_ID)) {
        let missing = || AccountError::NotFound("the computer has no folder with this ID".into());
        let (offer, is_hidden) = (tree.offers.get(id).ok_or_else(missing)?, choices.hide.contains(id));
        let name = mount_entry_name(access_key, id);
        // A closed mount is forgotten, so that the folder appears again if it is shared again.
        if !(is_hidden && is_closed(id) && plan.delete_own(caller.user, Kind::ComputerMount, &name)?) {
            plan.put(
                caller.user,
                &name,
                Value::ComputerMount(Box::new(OfferedMount { is_hidden, ..offer.clone() })),
            );
        }
    }
    if let Some(is_allowed) = choices.allow_deletions {
        deletions::decide(plan, (caller.user, access_key), is_allowed)?;
    }
    update(plan, &holder, |computer| {
        computer.has_personal &= !drops_personal;
        if let Some(recovery) = computer.recovery.as_mut().filter(|_| choices.end_recovery) {
            // The entry stays, because the computer has yet to see one more change of the fingerprint.
            (recovery.begun, recovery.until) = Default::default();
        }
    })
}

fn group_offers(accounts: &Accounts<'_>, caller: &Principal) -> Result<Offers, AccountError> {
    if mucura_metadata::format_version(accounts.view)? < FORMAT_VERSION {
        return Ok(Offers::new());
    }
    let mut mounts = mounts::read(accounts, caller, true)?.shared;
    let mut offers = offers::settle(&mut mounts, Offers::new(), accounts.now);
    mounts.retain(|mount| caller.groups.iter().any(|membership| membership.group == mount.bucket.owner));
    Ok(mounts.iter().filter_map(|mount| offers.remove_entry(&mount.id)).take(CHOICES_MAX).collect())
}

/// The ids and names of the groups' buckets, among which the user chooses for a new computer.
pub fn group_mounts(
    accounts: &Accounts<'_>,
    caller: &Principal,
) -> Result<Vec<(String, String)>, AccountError> {
    let mut found =
        Vec::from_iter(group_offers(accounts, caller)?.into_iter().map(|(id, offer)| (id, offer.name)));
    found.sort_by(|one, other| one.1.cmp(&other.1));
    Ok(found)
}

/// Keeps the user's choice under the code of a login, until the client collects its key.
pub(crate) fn hide_for_login(
    plan: &mut Plan<'_>,
    caller: &Principal,
    (code, expires): (&str, Timestamp),
    hidden: &[String],
) -> Result<(), AccountError> {
    for (id, offer) in group_offers(plan, caller)?.into_iter().filter(|(id, _)| hidden.contains(id)) {
        let value = Value::ComputerMount(Box::new(OfferedMount { is_hidden: true, ..offer }));
        plan.put_until(caller.user, &mount_entry_name(code, &id), value, Some(expires));
    }
    Ok(())
}

pub(crate) fn copy_from_login(
    plan: &mut Plan<'_>,
    user: UserId,
    code: &str,
    access_key: &str,
) -> Result<(), AccountError> {
    for (id, offer) in stored_offers(plan, user, code)? {
        plan.put(user, &mount_entry_name(access_key, &id), Value::ComputerMount(Box::new(offer)));
    }
    Ok(())
}
