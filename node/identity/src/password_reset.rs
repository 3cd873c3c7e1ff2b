//! Lets a user replace a forgotten password, with a link that is mailed to the address of the account.
//!
//! The link is signed and not stored, so a stranger's request changes nothing. It names the password that it replaces,
//! and therefore works once.

use mucura_metadata::accounts::Generations;
use mucura_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::HOUR_MS;
use crate::accounts::Accounts;
use crate::addresses::{self, hash_of};
use crate::error::{AccountError, Message};
use crate::identities::{self, Link};
use crate::plan::Plan;
use crate::signed::{Purpose, Signed};
use crate::standing::Standing;

/// Several accounts can have one address.
const ACCOUNTS_MAX: usize = 5;

#[derive(Serialize, Deserialize)]
struct Ticket {
    user: UserId,
    /// When the password to be replaced was chosen.
    linked: Timestamp,
    /// A hash of the address that the link was sent to.
    address: [u8; 32],
    generations: Generations,
    expires: Timestamp,
}

/// What is to be mailed to one account.
pub struct Offer {
    pub user: String,
    pub address: String,
    pub way: Way,
}

pub enum Way {
    /// The secret of the link.
    Secret(String),
    /// Only the home site of the account can change its password. This is its URL or its name.
    AtHome(String),
}

/// The offers for the active accounts with this name or address, if they have a password and a confirmed address.
pub fn offers(accounts: &Accounts<'_>, text: &str) -> Result<Vec<Offer>, AccountError> {
    let mut offers = Vec::new();
    // Whoever has an address comes before a user who is only named like it.
    let is_address = text.contains('@') && !crate::users::with_address(accounts, text)?.is_empty();
    let find = if is_address { identities::with_password_at } else { identities::with_password };
    for Link { user, linked, .. } in find(accounts, text)?.into_iter().take(ACCOUNTS_MAX) {
        let is_reachable =
            |found: &Standing| found.denial(accounts.now).is_none() && !found.record.email.is_empty();
        let Some(found) = Standing::of(accounts, user)?.filter(is_reachable) else { continue };
        let way = match accounts.check_home(user) {
            Ok(()) if !addresses::is_confirmed(accounts, &found)? => continue,
            Ok(()) => Way::Secret(sign(accounts, &found, linked)?),
            Err(AccountError::Elsewhere { home, url }) => Way::AtHome(url.unwrap_or(home)),
            Err(error) => return Err(error),
        };
        offers.push(Offer { user: found.record.name, address: found.record.email, way });
    }
    Ok(offers)
}

/// The secret of a link for this user, if an offer would have one. Otherwise the error tells a help desk why not.
pub fn secret_for(accounts: &Accounts<'_>, user: &Standing) -> Result<String, AccountError> {
    let refuse = |why: &str| {
        AccountError::Conflict(format!("no link is sent, because {} {why}", user.record.name).into())
    };
    accounts.check_home(user.id)?;
    let password = identities::password_identity(accounts, user.id)?;
    let password =
        password.ok_or_else(|| refuse("has no password, and signs in in another way or not at all"))?;
    if user.denial(accounts.now).is_some() {
        return Err(refuse("is suspended, expired or banned"));
    }
    if user.record.email.is_empty() || !addresses::is_confirmed(accounts, user)? {
        return Err(refuse("has no confirmed mail address; root can run `mucuractl user reset-password`"));
    }
    sign(accounts, user, password.linked)
}

fn sign(accounts: &Accounts<'_>, user: &Standing, linked: Timestamp) -> Result<String, AccountError> {
    let (address, expires) = (hash_of(user), accounts.after(HOUR_MS));
    let ticket = Ticket { user: user.id, linked, address, generations: user.generations.clone(), expires };
    Ok(Signed::new(accounts, Purpose::PasswordReset, ticket)?.text)
}

/// The user whose password a link replaces, if the link is still valid.
pub fn holder(accounts: &Accounts<'_>, secret: &str) -> Result<Standing, AccountError> {
    let invalid = || {
        AccountError::NotFound(Message::because(
            "SecretExpired",
            "this link for a new password has expired or was already used",
        ))
    };
    let ticket: Ticket = match Signed::open(accounts, Purpose::PasswordReset, secret) {
        Err(AccountError::Denied(_)) => return Err(invalid()),
        opened => opened?.value,
    };
    let user = Standing::of(accounts, ticket.user)?.ok_or_else(invalid)?;
    let is_valid = accounts.now < ticket.expires
        && identities::password_identity(accounts, user.id)?.is_some_and(|link| link.linked == ticket.linked)
        && hash_of(&user) == ticket.address
        // A new address and root's reset both remove the confirmation. The clocks of two nodes may differ a little.
        && addresses::confirmed_at(accounts, &user)?
            .is_some_and(|at| ticket.expires.since_ms(at) >= HOUR_MS - crate::MINUTE_MS)
        && !user.has_revoked(&ticket.generations);
    if !is_valid {
        return Err(invalid());
    }
    user.denial(accounts.now).map_or(Ok(user), |denial| Err(denial.into()))
}

/// Stores the hash of the new password, which ends the sessions that began with the old one.
pub fn complete(plan: &mut Plan<'_>, secret: &str, hash: &str) -> Result<Link, AccountError> {
    let user = holder(plan, secret)?.id;
    identities::set_password(plan, user, hash)
}
