//! The keys that can only download metadata backups, and the time of the last backup.
//!
//! Such a key belongs to the site and to no user, so neither S3 nor the console can accept it.

use mucura_metadata::accounts::{BACKUP_FORMAT_VERSION, Entry, Kind, Value, entries_of};
use mucura_types::Timestamp;

use crate::accounts::{Accounts, to_text};
use crate::error::AccountError;
use crate::keys::{CreatedKey, draw};
use crate::plan::Plan;

const BACKUP_KEYS_MAX: usize = 20;

fn keys(accounts: &Accounts<'_>) -> Result<Vec<Entry>, AccountError> {
    Ok(entries_of(accounts.view, accounts.own_subject(), Kind::BackupKey)?)
}

pub fn key_names(accounts: &Accounts<'_>) -> Result<Vec<String>, AccountError> {
    Ok(keys(accounts)?.into_iter().map(|entry| entry.id.name).collect())
}

/// Creates a key. An earlier key of this name stops working.
pub fn create_key(plan: &mut Plan<'_>, name: &str) -> Result<CreatedKey, AccountError> {
    plan.require_format(BACKUP_FORMAT_VERSION, "backup keys")?;
    crate::vos::check_name("a backup key", name)?;
    let subject = plan.own_subject();
    plan.depend_on(subject, Kind::BackupKey);
    if key_names(plan)?.iter().filter(|other| *other != name).count() >= BACKUP_KEYS_MAX {
        return Err(AccountError::Conflict(
            format!("a site can have at most {BACKUP_KEYS_MAX} backup keys").into(),
        ));
    }
    let created = draw(plan, "MUB", subject)?;
    let value = Value::BackupKey { access_key: created.access_key.clone() };
    plan.put_secret(subject, name, value, created.secret_key.as_bytes(), None)?;
    Ok(created)
}

pub fn delete_key(plan: &mut Plan<'_>, name: &str) -> Result<(), AccountError> {
    match plan.delete_own(plan.own_subject(), Kind::BackupKey, name)? {
        true => Ok(()),
        false => Err(AccountError::NotFound(
            format!("there is no backup key {name}; `mucuractl metadata` lists them").into(),
        )),
    }
}

/// The name and the secret of a backup key.
pub fn signer(accounts: &Accounts<'_>, access_key: &str) -> Result<Option<(String, String)>, AccountError> {
    let wanted = Value::BackupKey { access_key: access_key.to_owned() };
    let found = keys(accounts)?.into_iter().find(|entry| entry.value() == Some(&wanted));
    found.map(|entry| Ok((entry.id.name.clone(), to_text(accounts.secret(&entry)?)?))).transpose()
}

/// Notes that a backup is on stable storage. A site that is still being upgraded notes nothing.
pub fn confirm(plan: &mut Plan<'_>) -> Result<(), AccountError> {
    if mucura_metadata::format_version(plan.view)? >= BACKUP_FORMAT_VERSION {
        plan.put(plan.own_subject(), "", Value::LastBackup(plan.now));
    }
    Ok(())
}

pub fn last(accounts: &Accounts<'_>) -> Result<Option<Timestamp>, AccountError> {
    Ok(match accounts.value(accounts.own_subject(), Kind::LastBackup, "")? {
        Some(Value::LastBackup(at)) => Some(at),
        _ => None,
    })
}

/// Seconds since the last backup or, without one, since the site was created.
pub fn age_s(accounts: &Accounts<'_>) -> Result<u64, AccountError> {
    let created = mucura_metadata::site(accounts.view)?.map_or(accounts.now, |site| site.created);
    Ok(accounts.now.0.saturating_sub(last(accounts)?.unwrap_or(created).0) / 1000)
}
