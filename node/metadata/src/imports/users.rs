//! Creates users with the access keys that they have at another store.

use mucura_types::UserId;

use super::record::FormerUser;
use super::{keys, query};
use crate::command::ImportUser;
use crate::decide::{Decided, check_text, users};
use crate::overlay::Overlay;
use crate::query::{user as user_by_id, user_by_key, user_by_name};
use crate::record::{AccessKeyRecord, UserRecord};
use crate::reply::Rejection;
use crate::site_clock::Stamps;

/// A repetition adds only the keys that are new.
pub(crate) fn import_user(import: &ImportUser, stamps: &Stamps, rows: &Overlay<'_>) -> Decided<UserId> {
    check_text(&import.former_id)?;
    let user = find_or_create(import, stamps, rows)?;
    users::check_home(user, stamps, rows)?;
    for key in &import.keys {
        if rows.format_version() >= crate::stewards::FORMAT_VERSION {
            users::check_home(user, stamps, rows)?;
        }
        users::check_key(&key.key)?;
        match user_by_key(rows, &key.key.access_key)? {
            Some(known) if known.user != user => return Err(Rejection::AccessKeyExists.into()),
            Some(_) => {}
            None if users::would_hide_key(&key.key.access_key, rows)? => {
                return Err(Rejection::AccessKeyExists.into());
            }
            None => {
                let (sealed_secret, created) =
                    (key.key.sealed_secret.clone(), key.created.unwrap_or(stamps.timestamp()));
                let record = AccessKeyRecord { user, sealed_secret, enabled: key.enabled, created };
                users::put_key(&key.key.access_key, &record, stamps, rows)?;
            }
        }
    }
    let access_key = import.keys.iter().find(|key| key.enabled).map(|key| key.key.access_key.clone());
    rows.put(keys::former_user(&import.former_id), &FormerUser { user, access_key });
    Ok(user)
}

fn find_or_create(import: &ImportUser, stamps: &Stamps, rows: &Overlay<'_>) -> Decided<UserId> {
    let named = user_by_name(rows, &import.name)?;
    if let Some(former) = query::former_user(rows, &import.former_id)?
        && user_by_id(rows, former.user)?.is_some()
    {
        // Two sources may use one id for different people. Only the same name or key shows that it is the same one.
        let mut is_same = named == Some(former.user);
        for key in &import.keys {
            is_same |= user_by_key(rows, &key.key.access_key)?.is_some_and(|known| known.user == former.user);
        }
        return if is_same { Ok(former.user) } else { Err(Rejection::UserIdUnusable.into()) };
    }
    if let Some(existing) = named {
        return if import.merges { Ok(existing) } else { Err(Rejection::UserExists.into()) };
    }
    users::create_without_key(import.id, &import.name, &import.email, stamps, rows)?;
    if let Some(created) = import.created {
        let record = UserRecord { name: import.name.clone(), email: import.email.clone(), created };
        users::put_user(import.id, &record, stamps, rows)?;
    }
    Ok(import.id)
}
