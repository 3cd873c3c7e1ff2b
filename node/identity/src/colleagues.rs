//! Suggests the people with whom a user may want to share, and finds those who are to be told of a share.

use std::collections::BTreeSet;

use mucura_metadata::accounts::{Kind, entries_of};
use mucura_types::UserId;

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::principal::Principal;
use crate::standing::Standing;
use crate::{groups, names};

const SUGGESTIONS_MAX: usize = 8;
/// Memberships that an issuer asserts have no index, so only this many users with a fitting name are examined.
const EXAMINED_MAX: usize = 200;
/// A share with a larger group is mailed only to its managers.
const MAILED_MEMBERS_MAX: usize = 50;

/// The caller's groups and their active members whose names contain `text`. Nobody else is revealed.
pub fn suggest(
    accounts: &Accounts<'_>,
    caller: &Principal,
    text: &str,
) -> Result<Vec<Standing>, AccountError> {
    let own: BTreeSet<UserId> = caller.groups.iter().map(|membership| membership.group).collect();
    let (mut named, mut has_mappings) = (own.clone(), false);
    for group in &own {
        named.extend(groups::members(accounts, *group)?.into_iter().map(|(member, _)| member));
        has_mappings |= !entries_of(accounts.view, *group, Kind::Mapping)?.is_empty();
    }
    let text = text.trim().to_lowercase();
    let mut fitting = Vec::from_iter(mucura_metadata::users(accounts.view)?);
    fitting.retain(|(id, user)| {
        *id != caller.user && user.name.contains(&text) && (has_mappings || named.contains(id))
    });
    fitting.sort_by_cached_key(|(id, user)| {
        (!named.contains(id), !user.name.starts_with(&text), user.name.clone())
    });
    let mut found = Vec::new();
    for (id, _) in fitting.into_iter().take(EXAMINED_MAX) {
        let Some(user) = Standing::of(accounts, id)?.filter(|user| user.denial(accounts.now).is_none())
        else {
            continue;
        };
        if named.contains(&id)
            || groups::memberships(accounts, id, &user.asserted(accounts.now))?
                .iter()
                .any(|it| own.contains(&it.group))
        {
            found.push(user);
        }
        if found.len() == SUGGESTIONS_MAX {
            break;
        }
    }
    Ok(found)
}

/// The mail addresses of the recipient of a share, or of the members that were added to it by name.
pub fn addresses(
    accounts: &Accounts<'_>,
    recipient: &str,
    maker: UserId,
) -> Result<Vec<String>, AccountError> {
    let recipient = names::resolve(accounts, recipient)?.id;
    let members = groups::members(accounts, recipient)?;
    if members.len() > MAILED_MEMBERS_MAX {
        return groups::addresses(accounts, recipient);
    }
    let mut found = Vec::new();
    for id in members.into_iter().map(|(id, _)| id).chain([recipient]).filter(|id| *id != maker) {
        let active = Standing::of(accounts, id)?.filter(|user| user.denial(accounts.now).is_none());
        found.extend(active.map(|user| user.record.email).filter(|address| !address.is_empty()));
    }
    Ok(found)
}
