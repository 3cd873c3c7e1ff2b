//! The keys with which auditors and operators call the admin API.
//!
//! A role belongs to such a key and not to the user, because linked sites know the user's other secrets.

use mucura_metadata::accounts::{AdminKey, AdminRole, Kind, Value, entries_of, indexed};
use mucura_types::{Timestamp, UserId};

use crate::accounts::{Accounts, to_text};
use crate::authenticate::{credential, principal};
use crate::error::{AccountError, Denial};
use crate::keys::{CreatedKey, draw};
use crate::plan::Plan;
use crate::principal::{CredentialKind, Parent, Principal};
use crate::standing::Standing;

/// A user who has a role at this site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleHolder {
    pub user: String,
    pub role: AdminRole,
    pub access_key: String,
    pub granted: Timestamp,
}

/// Gives a user a role and a new key for it. A key that the user had before stops working.
pub fn grant(plan: &mut Plan<'_>, user: &Standing, role: AdminRole) -> Result<CreatedKey, AccountError> {
    if role == AdminRole::HelpDesk {
        plan.require_format(mucura_metadata::shares::FORMAT_VERSION, "keys of a help desk")?;
    }
    revoke(plan, user.id)?;
    note_holder(plan, user.id)?;
    let created = draw(plan, "MUA", user.id)?;
    let key = AdminKey { role, created: plan.now, generations: user.generations.clone() };
    plan.put_secret(user.id, &created.access_key, Value::AdminKey(key), created.secret_key.as_bytes(), None)?;
    Ok(created)
}

/// Takes a user's role away. Returns whether the user had one.
pub fn revoke(plan: &mut Plan<'_>, user: UserId) -> Result<bool, AccountError> {
    plan.depend_on(user, Kind::AdminKey);
    let entries = entries_of(plan.view, user, Kind::AdminKey)?;
    let had_one = !entries.is_empty();
    entries.into_iter().for_each(|entry| plan.delete(entry.id));
    Ok(had_one)
}

pub fn holders(accounts: &Accounts<'_>) -> Result<Vec<RoleHolder>, AccountError> {
    let mut holders = Vec::new();
    for entry in indexed(accounts.view, Kind::AdminKey, None)? {
        if let Some(Value::AdminKey(key)) = entry.record.value
            && let Some(user) =
                Standing::of(accounts, entry.id.subject)?.filter(|user| !user.has_revoked(&key.generations))
        {
            let (user, access_key) = (user.record.name, entry.id.name);
            holders.push(RoleHolder { user, role: key.role, access_key, granted: key.created });
        }
    }
    holders.sort_by(|a, b| a.user.cmp(&b.user));
    Ok(holders)
}

/// The secret of an admin key and its holder. The key works only while the holder's account is active.
pub fn signer(accounts: &Accounts<'_>, access_key: &str) -> Result<(String, Principal), AccountError> {
    let entry = indexed(accounts.view, Kind::AdminKey, Some(access_key))?.pop().ok_or(Denial::UnknownKey)?;
    let standing = Standing::of(accounts, entry.id.subject)?.ok_or(Denial::UnknownKey)?;
    let Some(Value::AdminKey(key)) = entry.value() else { return Err(Denial::UnknownKey.into()) };
    if let Some(denial) =
        standing.has_revoked(&key.generations).then_some(Denial::UnknownKey).or(standing.denial(accounts.now))
    {
        return Err(denial.into());
    }
    let (kind, parent) = (CredentialKind::AdminKey(key.role), Parent::Key(access_key.to_owned()));
    let credential = credential(accounts, kind, parent, &key.generations);
    Ok((to_text(accounts.secret(&entry)?)?, principal(accounts, &standing, credential, Vec::new())?))
}

/// Records which account has a role under its present name.
pub(crate) fn note_holder(plan: &mut Plan<'_>, user: UserId) -> Result<(), AccountError> {
    if mucura_metadata::format_version(plan.view)? >= mucura_metadata::shares::FORMAT_VERSION
        && let Some(name) = plan.name_of(user)?
        && plan.value(plan.own_subject(), Kind::RoleHolder, &name)? != Some(Value::RoleHolder(user))
    {
        plan.put(plan.own_subject(), &name, Value::RoleHolder(user));
    }
    Ok(())
}

/// Whether the account that had a role under this name was deleted or renamed, so that the name means somebody else now.
pub fn has_holder_left(accounts: &Accounts<'_>, name: &str) -> Result<bool, AccountError> {
    let present = mucura_metadata::user_by_name(accounts.view, name)?.map(Value::RoleHolder);
    Ok(accounts
        .value(accounts.own_subject(), Kind::RoleHolder, name)?
        .is_some_and(|holder| Some(holder) != present))
}
