//! The device flow (RFC 8628), by which `mucuractl login` gets a key on a machine without a browser.
//!
//! The user code is derived from the device code, so nothing is stored until a signed-in person types it.

use mucura_metadata::accounts::{Generations, Kind, Value, entries_of, indexed};
use mucura_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::MINUTE_MS;
use crate::accounts::Accounts;
use crate::error::{AccountError, Denial, Message};
use crate::keys::{self, CreatedKey};
use crate::plan::Plan;
use crate::principal::{CredentialKind, Principal};
use crate::signed::{Purpose, Signed};
use crate::standing::Standing;

pub const LIFETIME_MS: u64 = 10 * MINUTE_MS;
/// No vowels, so that codes form no words, and no letters that look like digits.
const LETTERS: &[u8; 20] = b"BCDFGHJKLMNPQRSTVWXZ";
const RANDOM_LETTERS: usize = 10;
/// How many codes one user may type within their lifetime.
const APPROVALS_MAX: usize = 30;

#[derive(Serialize, Deserialize)]
struct DeviceCode {
    expires: Timestamp,
    /// Becomes the name of the login key.
    label: String,
    random: [u8; 16],
}

/// Returns the device code, which the program keeps, and the user code, which the person types.
pub fn begin(accounts: &Accounts<'_>, label: &str) -> Result<(String, String), AccountError> {
    let label = label.chars().filter(|letter| !letter.is_control()).take(24).collect();
    let code = DeviceCode { expires: accounts.after(LIFETIME_MS), label, random: accounts.random()? };
    let signed = Signed::new(accounts, Purpose::DeviceCode, code)?;
    let letters = user_code(&signed);
    let groups: Vec<_> = letters.as_bytes().chunks(4).map(String::from_utf8_lossy).collect();
    Ok((signed.text, groups.join("-")))
}

fn user_code(signed: &Signed<DeviceCode>) -> String {
    with_check_letters(&signed.derive::<RANDOM_LETTERS>("user code").map(letter).iter().collect::<String>())
}

fn letter(byte: u8) -> char {
    char::from(LETTERS[usize::from(byte) % LETTERS.len()])
}

/// No stored code exists to compare with, so two more letters reveal typing errors.
fn with_check_letters(letters: &str) -> String {
    let [first, second, ..] = *blake3::hash(letters.as_bytes()).as_bytes();
    format!("{letters}{}{}", letter(first), letter(second))
}

/// Lets the program that shows this code collect a login key for the caller.
pub fn approve(plan: &mut Plan<'_>, caller: &Principal, typed: &str) -> Result<(), AccountError> {
    check_approver(plan, caller)?;
    let code: String =
        typed.chars().filter(|letter| letter.is_alphanumeric()).collect::<String>().to_uppercase();
    if code.get(..RANDOM_LETTERS).is_none_or(|letters| with_check_letters(letters) != code) {
        return Err(AccountError::Invalid(Message::because(
            "WrongCode",
            "this is not a valid code; compare it with the one in your terminal",
        )));
    }
    if is_approved(plan, &code)? {
        return Err(AccountError::Conflict(Message::because(
            "WrongCode",
            "this code was already used; run `mucuractl login` again",
        )));
    }
    store_approval(plan, caller, &code)
}

pub(crate) fn check_approver(plan: &Plan<'_>, caller: &Principal) -> Result<(), AccountError> {
    if !matches!(caller.credential.kind, CredentialKind::BrowserSession { .. }) {
        return Err(AccountError::Forbidden(Message::because(
            "WrongCode",
            "a code must be confirmed in a browser",
        )));
    }
    caller.check_recent_sign_in(plan)
}

pub(crate) fn is_approved(accounts: &Accounts<'_>, code: &str) -> Result<bool, AccountError> {
    Ok(!indexed(accounts.view, Kind::Device, Some(code))?.is_empty())
}

pub(crate) fn store_approval(
    plan: &mut Plan<'_>,
    caller: &Principal,
    code: &str,
) -> Result<(), AccountError> {
    let entries = entries_of(plan.view, caller.user, Kind::Device)?;
    if entries.iter().filter(|entry| entry.record.keep_until > Some(plan.now)).count() >= APPROVALS_MAX {
        return Err(AccountError::Conflict(Message::because(
            "TooManyAttempts",
            "you have confirmed too many codes; wait ten minutes",
        )));
    }
    let (generations, expires) = (caller.credential.generations.clone(), plan.after(LIFETIME_MS));
    plan.put_until(
        caller.user,
        code,
        Value::Device { generations, expires, is_collected: false },
        Some(expires),
    );
    Ok(())
}

/// What a program learns when it asks with its device code.
#[derive(Clone)]
pub enum Collected {
    Pending,
    /// The key was handed out before.
    Used,
    Key(CreatedKey),
}

/// Hands out the login key once, if a person has confirmed the code.
pub fn collect(plan: &mut Plan<'_>, device_code: &str) -> Result<Collected, AccountError> {
    let signed: Signed<DeviceCode> = Signed::open(plan, Purpose::DeviceCode, device_code)?;
    if signed.value.expires <= plan.now {
        return Err(Denial::TokenExpired.into());
    }
    redeem(plan, &user_code(&signed), &signed.value.label, keys::create_login)
}

/// Creates a key with this label once, if a person has approved the code.
pub(crate) fn redeem(
    plan: &mut Plan<'_>,
    code: &str,
    label: &str,
    create: fn(&mut Plan<'_>, UserId, &str, Generations) -> Result<CreatedKey, AccountError>,
) -> Result<Collected, AccountError> {
    let Some(entry) = indexed(plan.view, Kind::Device, Some(code))?.pop() else {
        return Ok(Collected::Pending);
    };
    let Some(Value::Device { generations, expires, is_collected: false }) = entry.record.value else {
        return Ok(Collected::Used);
    };
    let user = Standing::of(plan, entry.id.subject)?.filter(|user| !user.has_revoked(&generations));
    let user = user.ok_or(Denial::TokenRevoked)?;
    if let Some(denial) = user.denial(plan.now) {
        return Err(denial.into());
    }
    let key = create(plan, user.id, label, generations.clone())?;
    plan.put_until(user.id, code, Value::Device { generations, expires, is_collected: true }, Some(expires));
    Ok(Collected::Key(key))
}
