//! The browser login of sync clients, which gives a client an access key of its own.
//!
//! The client polls with a secret token, and opens a page with a request that is derived from it. As in the device
//! flow, nothing is stored until a signed-in person approves.

use std::net::IpAddr;

use mucura_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::accounts::Accounts;
use crate::computers::choices;
use crate::device::{self, Collected, LIFETIME_MS};
use crate::error::{AccountError, Denial};
use crate::keys;
use crate::plan::Plan;
use crate::principal::Principal;
use crate::signed::{Purpose, Signed};

/// With an IPv6 address, this fits the name of a key.
const DEVICE_BYTES_MAX: usize = 50;

/// What the person is asked to approve.
#[derive(Clone, Serialize, Deserialize)]
pub struct LoginRequest {
    /// What the client calls itself. Nothing verifies it.
    pub device: String,
    pub address: Option<IpAddr>,
    expires: Timestamp,
    /// Names the approval. It has digits and lower-case letters, so nobody can type it as a code of the device flow.
    code: String,
}

/// Returns the token with which the client polls, and the request for the browser.
pub fn begin(
    accounts: &Accounts<'_>,
    device: &str,
    address: Option<IpAddr>,
) -> Result<[String; 2], AccountError> {
    let is_plain =
        |letter: &char| letter.is_alphanumeric() || letter.is_ascii_punctuation() || *letter == ' ';
    let mut device: String = device.chars().filter(is_plain).collect();
    device.truncate(device.floor_char_boundary(DEVICE_BYTES_MAX));
    let code = hex::encode(accounts.random::<16>()?);
    let request = LoginRequest { device, address, expires: accounts.after(LIFETIME_MS), code };
    let token = Signed::new(accounts, Purpose::SyncPoll, request.clone())?.text;
    Ok([token, Signed::new(accounts, Purpose::SyncRequest, request)?.text])
}

fn open(accounts: &Accounts<'_>, purpose: Purpose, text: &str) -> Result<LoginRequest, AccountError> {
    let request = Signed::<LoginRequest>::open(accounts, purpose, text)?.value;
    if request.expires <= accounts.now { Err(Denial::TokenExpired.into()) } else { Ok(request) }
}

/// Verifies the request that a browser has brought; `None` if it is invalid, has expired or was approved already.
pub fn pending(accounts: &Accounts<'_>, text: &str) -> Result<Option<LoginRequest>, AccountError> {
    match open(accounts, Purpose::SyncRequest, text) {
        Ok(request) => Ok((!device::is_approved(accounts, &request.code)?).then_some(request)),
        Err(AccountError::Denied(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// `hidden` has the ids of the mounts that the computer is not to show.
pub fn approve(
    plan: &mut Plan<'_>,
    caller: &Principal,
    text: &str,
    hidden: &[String],
) -> Result<(), AccountError> {
    device::check_approver(plan, caller)?;
    let request = pending(plan, text)?.ok_or(Denial::TokenExpired)?;
    // The client would not show this error.
    keys::check_own_count(plan, caller.user)?;
    choices::hide_for_login(plan, caller, (&request.code, request.expires), hidden)?;
    device::store_approval(plan, caller, &request.code)
}

/// Hands out the access key once, if a person has approved the request.
pub fn collect(plan: &mut Plan<'_>, token: &str) -> Result<Collected, AccountError> {
    let request = open(plan, Purpose::SyncPoll, token)?;
    let place = request.address.map(|address| format!(" at {address}")).unwrap_or_default();
    let label = format!("Sync: {}{place}", request.device);
    let collected = device::redeem(plan, &request.code, label.trim(), keys::create_for_sync)?;
    if let Collected::Key(key) = &collected {
        choices::copy_from_login(plan, key.user, &request.code, &key.access_key)?;
    }
    Ok(collected)
}

/// Deletes the key of a client that removes its account, unless the user has made that key for other purposes too.
pub fn log_out(plan: &mut Plan<'_>, caller: &Principal, access_key: &str) -> Result<(), AccountError> {
    match access_key.starts_with(keys::SYNC_KEY_PREFIX) {
        true => keys::delete(plan, caller.user, access_key),
        false => Err(AccountError::Forbidden("this access key was not created for a sync client".into())),
    }
}
