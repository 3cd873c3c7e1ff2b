//! Users and their access keys.

use mucura_types::{SiteId, UserId};

use crate::accounts::{is_reserved_key, site_subject};
use crate::command::{CreateUser, NewKey};
use crate::decide::{Decided, Refused, TEXT_MAX, check_text};
use crate::execute::ExecuteError;
use crate::overlay::Overlay;
use crate::query::Found;
use crate::record::{AccessKeyRecord, DirectoryItem, UserRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::usage::CEILINGS_FORMAT_VERSION;
use crate::{query, remote_buckets, stewards};

pub(crate) fn check_key(key: &NewKey) -> Result<(), Rejection> {
    check_text(&key.access_key)?;
    match key.sealed_secret.len() <= TEXT_MAX {
        true => Ok(()),
        false => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}

/// Whether a plain key of this name, which comes from another store or site, would hide a key of this site.
pub(crate) fn would_hide_key(access_key: &str, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    Ok(rows.format_version() >= CEILINGS_FORMAT_VERSION && is_reserved_key(rows, access_key)?)
}

pub(crate) fn create(create: &CreateUser, stamps: &Stamps, rows: &Overlay<'_>) -> Decided<UserId> {
    check_text(&create.name)?;
    check_key(&create.key)?;
    if create.email.len() > TEXT_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    if query::user_by_name(rows, &create.name)?.is_some() {
        return Err(Rejection::UserExists.into());
    }
    if query::user_by_key(rows, &create.key.access_key)?.is_some() {
        return Err(Rejection::AccessKeyExists.into());
    }
    if create.id.site() != stamps.site() || query::user(rows, create.id)?.is_some() {
        return Err(Rejection::UserIdUnusable.into());
    }
    check_home(create.id, stamps, rows)?;
    let created = stamps.timestamp();
    let record = UserRecord { name: create.name.clone(), email: create.email.clone(), created };
    put_user(create.id, &record, stamps, rows)?;
    put_new_key(create.id, &create.key, stamps, rows)?;
    Ok(create.id)
}

/// Creates a user who signs in with an identity, or a group.
pub(crate) fn create_without_key(
    id: UserId,
    name: &str,
    email: &str,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    check_text(name)?;
    if email.len() > TEXT_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    if query::user_by_name(rows, name)?.is_some() {
        return Err(Rejection::UserExists.into());
    }
    if id.site() != stamps.site() || id == site_subject(id.site()) || query::user(rows, id)?.is_some() {
        return Err(Rejection::UserIdUnusable.into());
    }
    check_home(id, stamps, rows)?;
    let record = UserRecord { name: name.to_owned(), email: email.to_owned(), created: stamps.timestamp() };
    Ok(put_user(id, &record, stamps, rows)?)
}

pub(crate) fn put_user(id: UserId, record: &UserRecord, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    stewards::change_account(DirectoryItem::User(id), stamps, rows, || {
        rows.put_user(id, record);
        Ok(())
    })
}

pub(crate) fn rename(id: UserId, name: &str, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    check_text(name)?;
    let Some(user) = query::user(rows, id)? else {
        return Err(Rejection::NoSuchUser.into());
    };
    check_home(id, stamps, rows)?;
    if query::user_by_name(rows, name)?.is_some_and(|holder| holder != id) {
        return Err(Rejection::UserExists.into());
    }
    Ok(stewards::change_account(DirectoryItem::User(id), stamps, rows, || {
        rows.rename_user(id, &user, name.to_owned());
        Ok(())
    })?)
}

pub(crate) fn set_email(id: UserId, email: &str, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    if email.len() > TEXT_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    let user = query::user(rows, id)?.ok_or(Rejection::NoSuchUser)?;
    check_home(id, stamps, rows)?;
    Ok(put_user(id, &UserRecord { email: email.to_owned(), ..user }, stamps, rows)?)
}

pub(crate) fn delete(id: UserId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let Some(user) = query::user(rows, id)? else {
        return Err(Rejection::NoSuchUser.into());
    };
    check_home(id, stamps, rows)?;
    if !query::buckets_of(rows, id, 1)?.is_empty() || !remote_buckets::of_owner(rows, id)?.is_empty() {
        return Err(Rejection::UserOwnsBuckets.into());
    }
    Ok(stewards::change_account(DirectoryItem::User(id), stamps, rows, || remove(id, &user, rows))?)
}

/// Removes a user with all access keys. One who still owns buckets stays, but cannot sign any more.
pub(super) fn remove(id: UserId, user: &UserRecord, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    for (access_key, _) in query::keys_of_user(rows, id)? {
        rows.remove_access_key(&access_key, id);
        stewards::remove_version(&DirectoryItem::AccessKey(access_key), rows);
    }
    if query::buckets_of(rows, id, 1)?.is_empty() {
        rows.remove_user(id, user);
    }
    Ok(())
}

/// Users and their access keys are changed at their steward, which tells the others.
pub(crate) fn check_home(user: UserId, stamps: &Stamps, rows: &Overlay<'_>) -> Result<(), Refused> {
    let home = stewards::managing_site(rows, stamps.site(), user.site())?;
    if home == SiteId(0) || home == stamps.site() {
        return Ok(());
    }
    Err(Rejection::ManagedElsewhere { home: query::site_name(rows, home)? }.into())
}

pub(crate) fn create_key(user: UserId, key: &NewKey, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    check_key(key)?;
    check_home(user, stamps, rows)?;
    if query::user(rows, user)?.is_none() {
        return Err(Rejection::NoSuchUser.into());
    }
    if query::user_by_key(rows, &key.access_key)?.is_some() {
        return Err(Rejection::AccessKeyExists.into());
    }
    Ok(put_new_key(user, key, stamps, rows)?)
}

fn put_new_key(user: UserId, key: &NewKey, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let (sealed_secret, created) = (key.sealed_secret.clone(), stamps.timestamp());
    put_key(&key.access_key, &AccessKeyRecord { user, sealed_secret, enabled: true, created }, stamps, rows)
}

pub(crate) fn put_key(
    access_key: &str,
    record: &AccessKeyRecord,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    stewards::change_account(DirectoryItem::AccessKey(access_key.to_owned()), stamps, rows, || {
        rows.put_access_key(access_key, record);
        Ok(())
    })
}

pub(crate) fn delete_key(access_key: &str, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let Some(record) = query::user_by_key(rows, access_key)? else {
        return Err(Rejection::NoSuchAccessKey.into());
    };
    check_home(record.user, stamps, rows)?;
    Ok(stewards::change_account(DirectoryItem::AccessKey(access_key.to_owned()), stamps, rows, || {
        rows.remove_access_key(access_key, record.user);
        Ok(())
    })?)
}

pub(crate) fn set_key_enabled(
    access_key: &str,
    enabled: bool,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let Some(record) = query::user_by_key(rows, access_key)? else {
        return Err(Rejection::NoSuchAccessKey.into());
    };
    check_home(record.user, stamps, rows)?;
    Ok(put_key(access_key, &AccessKeyRecord { enabled, ..record }, stamps, rows)?)
}
