//! Records that a signed-in user receives the mail sent to the account's address.
//!
//! Only such an address can reset a password. An operator may have mistyped it in an invitation, or have given their own.

use mucura_metadata::accounts::{Kind, Value};
use mucura_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::accounts::Accounts;
use crate::error::{AccountError, Message};
use crate::plan::Plan;
use crate::signed::{Purpose, Signed};
use crate::standing::Standing;
use crate::{DAY_MS, users};

const LIFETIME_MS: u64 = 7 * DAY_MS;

#[derive(Serialize, Deserialize)]
struct Challenge {
    user: UserId,
    address: [u8; 32],
    expires: Timestamp,
}

pub(crate) fn hash_of(user: &Standing) -> [u8; 32] {
    blake3::hash(user.record.email.as_bytes()).into()
}

/// The record is an expired invitation under a name that no secret has. So root's reset of the password removes it too.
fn entry_name(user: &Standing) -> String {
    format!("address {}", hex::encode(hash_of(user)))
}

pub fn is_confirmed(accounts: &Accounts<'_>, user: &Standing) -> Result<bool, AccountError> {
    Ok(confirmed_at(accounts, user)?.is_some())
}

pub(crate) fn confirmed_at(
    accounts: &Accounts<'_>,
    user: &Standing,
) -> Result<Option<Timestamp>, AccountError> {
    Ok(accounts
        .entry(user.id, Kind::Invitation, &entry_name(user))?
        .map(|entry| Timestamp(entry.record.version)))
}

/// The secret that is mailed to the address, and shown nowhere else.
pub fn challenge(accounts: &Accounts<'_>, user: &Standing) -> Result<String, AccountError> {
    accounts.check_home(user.id)?;
    let challenge = Challenge { user: user.id, address: hash_of(user), expires: accounts.after(LIFETIME_MS) };
    Ok(Signed::new(accounts, Purpose::AddressChallenge, challenge)?.text)
}

/// Confirms the address of a user who is signed in and has presented that secret.
pub fn confirm(plan: &mut Plan<'_>, user: UserId, secret: &str) -> Result<(), AccountError> {
    let invalid = || {
        AccountError::NotFound(Message::because(
            "SecretExpired",
            "this confirmation has expired, or is for another account",
        ))
    };
    let challenge: Challenge = match Signed::open(plan, Purpose::AddressChallenge, secret) {
        Err(AccountError::Denied(_)) => return Err(invalid()),
        opened => opened?.value,
    };
    let user = users::user(plan, user)?;
    if challenge.user != user.id || challenge.address != hash_of(&user) || challenge.expires <= plan.now {
        return Err(invalid());
    }
    plan.put(user.id, &entry_name(&user), Value::Invitation { expires: Timestamp(0) });
    Ok(())
}
