//! Issues session tokens and browser sessions, and keeps the keys that sign them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use mucura_access::policy::Policy;
use mucura_metadata::accounts::{Asserted, Generations, Kind, Value};
use mucura_s3_wire::sts::{SessionRequest, StsCode, StsError};
use mucura_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::HOUR_MS;
use crate::accounts::Accounts;
use crate::authenticate::of_token;
use crate::error::{AccountError, Denial};
use crate::keys::access_key_from;
use crate::plan::Plan;
use crate::principal::{CredentialKind, Parent, Principal, ROOT_USER};
use crate::signed::{Purpose, Signed};

/// The longest life of a session token or a browser session.
pub const LIFETIME_MAX_MS: u64 = 12 * HOUR_MS;
/// The limit for all policies of a token together, without white space. Tokens travel in headers and URLs.
const POLICY_BYTES_MAX: usize = 2048;
/// Each `AssumeRole` by a session can add a policy.
const POLICIES_MAX: usize = 8;

/// The contents of a session token or of a browser's cookie.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Token {
    pub(crate) user: UserId,
    pub(crate) parent: Parent,
    pub(crate) issued: Timestamp,
    pub(crate) expires: Timestamp,
    pub(crate) generations: Generations,
    pub(crate) session_name: String,
    pub(crate) policies: Vec<String>,
    pub(crate) asserted: Option<Vec<Asserted>>,
    pub(crate) id: [u8; 12],
}

/// Temporary credentials for S3. They have no `Debug`.
#[derive(Clone)]
pub struct TemporaryCredentials {
    pub access_key: String,
    pub secret_key: String,
    pub token: String,
    pub expires: Timestamp,
}

/// A session that the caller may have, with its policy checked.
#[derive(Clone, Debug)]
pub struct NewSession {
    lifetime_ms: u64,
    name: String,
    policy: Option<String>,
}

impl NewSession {
    /// A session without a role or a policy.
    pub fn plain(lifetime_s: u32) -> Self {
        Self { lifetime_ms: u64::from(lifetime_s) * 1000, name: String::new(), policy: None }
    }

    /// Checks the policy of a request. `caller` is known unless the request has a web identity token.
    pub fn of(request: SessionRequest, caller: Option<&Principal>) -> Result<Self, StsError> {
        let policy = request.policy.as_deref().map(compact_policy).transpose()?;
        Ok(Self { name: request.name, ..Self::limited(request.duration_s, policy, caller)? })
    }

    /// A session that adds a policy, or capabilities in their text form, to those of the caller.
    pub(crate) fn limited(
        lifetime_s: u32,
        policy: Option<String>,
        caller: Option<&Principal>,
    ) -> Result<Self, StsError> {
        let inherited = caller.map_or(&[][..], |caller| &caller.credential.policies);
        let all = || inherited.iter().chain(&policy);
        if all().map(String::len).sum::<usize>() > POLICY_BYTES_MAX || all().count() > POLICIES_MAX {
            let message = format!(
                "A session can have at most {POLICIES_MAX} policies with {POLICY_BYTES_MAX} bytes in total, without white space."
            );
            return Err(StsError::new(StsCode::PackedPolicyTooLarge, message));
        }
        Ok(Self { policy, ..Self::plain(lifetime_s) })
    }
}

fn compact_policy(text: &str) -> Result<String, StsError> {
    let malformed =
        |error: mucura_s3_wire::S3Error| StsError::new(StsCode::MalformedPolicyDocument, error.message);
    Policy::compact_session(text).map_err(malformed)
}

fn token(accounts: &Accounts<'_>, caller: &Principal, session: &NewSession) -> Result<Token, AccountError> {
    let credential = &caller.credential;
    let wanted = accounts.after(session.lifetime_ms.min(LIFETIME_MAX_MS));
    Ok(Token {
        user: caller.user,
        parent: credential.parent.clone(),
        issued: accounts.now,
        expires: credential.expires.map_or(wanted, |expires| expires.min(wanted)),
        generations: credential.generations.clone(),
        session_name: session.name.clone(),
        policies: credential.policies.iter().chain(&session.policy).cloned().collect(),
        asserted: credential.asserted.clone(),
        id: accounts.random()?,
    })
}

/// Issues temporary credentials that can do at most what the caller's credential can. Nothing is stored.
pub fn issue(
    accounts: &Accounts<'_>,
    caller: &Principal,
    session: &NewSession,
) -> Result<TemporaryCredentials, AccountError> {
    Ok(credentials(&sign(accounts, caller, session)?))
}

pub(crate) fn credentials(signed: &Signed<Token>) -> TemporaryCredentials {
    let (access_key, secret_key) = (access_key(signed), secret_key(signed));
    TemporaryCredentials { access_key, secret_key, token: signed.text.clone(), expires: signed.value.expires }
}

pub(crate) fn sign(
    accounts: &Accounts<'_>,
    caller: &Principal,
    session: &NewSession,
) -> Result<Signed<Token>, AccountError> {
    if matches!(caller.credential.kind, CredentialKind::BrowserSession { .. } | CredentialKind::AdminKey(_)) {
        // Other sites do not learn when a browser signs out, so the token would outlive its parent there.
        return Err(AccountError::Forbidden("temporary credentials need `mucuractl login`".into()));
    }
    let purpose = if caller.user == ROOT_USER { Purpose::RootToken } else { Purpose::UserToken };
    Signed::new(accounts, purpose, token(accounts, caller, session)?)
}

pub(crate) fn access_key(signed: &Signed<Token>) -> String {
    access_key_from("MUT", signed.derive("access key"))
}

pub(crate) fn secret_key(signed: &Signed<Token>) -> String {
    STANDARD_NO_PAD.encode(signed.derive::<30>("secret key"))
}

/// The cookie of a person who has just proved an identity.
pub fn begin_browser_session(accounts: &Accounts<'_>, person: &Principal) -> Result<String, AccountError> {
    let session = NewSession { lifetime_ms: LIFETIME_MAX_MS, name: String::new(), policy: None };
    Ok(Signed::new(accounts, Purpose::BrowserSession, token(accounts, person, &session)?)?.text)
}

/// The principal of a browser's cookie.
pub fn browser_session(accounts: &Accounts<'_>, cookie: &str) -> Result<Principal, AccountError> {
    let signed: Signed<Token> = Signed::open(accounts, Purpose::BrowserSession, cookie)?;
    let (user, id) = (signed.value.user, signed.value.id);
    if accounts.entry(user, Kind::SignOut, &hex::encode(id))?.is_some() {
        return Err(Denial::TokenRevoked.into());
    }
    let (principal, denial) = of_token(accounts, signed, CredentialKind::BrowserSession { id })?;
    denial.map_or(Ok(principal), |denial| Err(denial.into()))
}

/// Ends the browser session, or deletes the login key, that the caller used.
pub fn sign_out(plan: &mut Plan<'_>, caller: &Principal) -> Result<(), AccountError> {
    match (caller.credential.kind, caller.parent_key()) {
        (CredentialKind::BrowserSession { id }, _) => {
            plan.put_until(caller.user, &hex::encode(id), Value::SignOut, caller.credential.expires);
            Ok(())
        }
        (CredentialKind::LoginKey, Some(access_key)) => crate::keys::delete(plan, caller.user, access_key),
        _ => Err(AccountError::Invalid("this credential has no session to end".into())),
    }
}

/// Creates the keys that sign tokens. After the site key was rotated, a thief may have them; after a rebuild
/// of the metadata, revocations may be lost. In both cases the keys are replaced, which ends all sessions.
pub fn keep_keys(plan: &mut Plan<'_>) -> Result<(), AccountError> {
    let (subject, number) = (plan.own_subject(), plan.vault.site_key_number());
    let last_rebuild = mucura_metadata::rebuild(plan.view)?.map(|rebuild| rebuild.begun).unwrap_or_default();
    let is_current = matches!(
        plan.value(subject, Kind::TokenKey, "")?,
        Some(Value::TokenKey { site_key, rebuilt }) if site_key >= number && rebuilt == last_rebuild
    );
    if !is_current || plan.entry(subject, Kind::LocalKey, "")?.is_none() {
        let value = Value::TokenKey { site_key: number, rebuilt: last_rebuild };
        plan.put_secret(subject, "", value, &plan.random::<32>()?, None)?;
        plan.put_secret(subject, "", Value::LocalKey, &plan.random::<32>()?, None)?;
    }
    Ok(())
}

/// Tells linked sites where this site's users sign in.
pub fn publish_console_url(plan: &mut Plan<'_>, url: &str) -> Result<(), AccountError> {
    let (subject, value) = (plan.own_subject(), Value::ConsoleUrl(url.to_owned()));
    if plan.value(subject, Kind::ConsoleUrl, "")?.as_ref() != Some(&value) {
        plan.put(subject, "", value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn tokens_that_other_releases_have_issued_are_understood() {
        mucura_recorded::replay!("tokens", Postcard: super::Token);
    }
}
