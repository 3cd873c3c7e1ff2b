//! The browser sessions of root, operators and auditors.
//!
//! They begin with the root key or an admin key, and never with a user's sign-in. A linked site can change the
//! password of a user, and must not get that user's role at this site.

use mucura_metadata::accounts::{AdminRole, Kind, Value};
use mucura_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::accounts::Accounts;
use crate::error::{AccountError, Denial, Message};
use crate::plan::Plan;
use crate::principal::{CredentialKind, Principal, ROOT_USER};
use crate::sessions::LIFETIME_MAX_MS;
use crate::signed::{Purpose, Signed};
use crate::{DAY_MS, admin_keys, authenticate};

/// The longest time for which a sign-in link can be valid.
pub const LINK_LIFETIME_MAX_MS: u64 = 7 * DAY_MS;

/// The contents of the cookie.
#[derive(Serialize, Deserialize)]
struct Session {
    access_key: String,
    issued: Timestamp,
    expires: Timestamp,
    id: [u8; 12],
}

/// Somebody who has signed in with the root key or an admin key.
#[derive(Clone, Debug)]
pub struct Operator {
    pub name: String,
    pub power: Power,
    id: [u8; 12],
    expires: Timestamp,
}

#[derive(Clone, Debug)]
pub enum Power {
    /// Root can also reach all objects, as this principal.
    Root(Box<Principal>),
    Role(AdminRole),
}

/// How somebody shows that they have the secret of a key.
#[derive(Clone)]
pub enum KeyProof {
    Secret(String),
    /// The result of [`link_proof`] for this end of the link's validity.
    Link {
        until: Timestamp,
        proof: String,
    },
}

/// Signs a link that begins a session, without putting the secret key into the browser's history.
pub fn link_proof(secret_key: &str, until: Timestamp) -> String {
    let key = blake3::derive_key("mucura 2026-12 sign-in link of an operator", secret_key.as_bytes());
    blake3::keyed_hash(&key, &until.0.to_be_bytes()).to_hex().to_string()
}

/// Verifies the proof, and returns the operator and the cookie of a new session.
pub fn sign_in(
    accounts: &Accounts<'_>,
    access_key: &str,
    proof: &KeyProof,
) -> Result<(Operator, String), AccountError> {
    let wrong = || {
        AccountError::Forbidden(match proof {
            KeyProof::Secret(_) => Message::because(
                "OperatorKeyRejected",
                "this is not the root key or an active admin key of this site",
            ),
            KeyProof::Link { .. } => {
                Message::because("SecretExpired", "this sign-in link has expired, or belongs to another site")
            }
        })
    };
    let session = Session {
        access_key: access_key.to_owned(),
        issued: accounts.now,
        expires: accounts.after(LIFETIME_MAX_MS),
        id: accounts.random()?,
    };
    let (secret, operator) = match holder(accounts, &session) {
        Err(AccountError::Denied(_)) => return Err(wrong()),
        found => found?,
    };
    let (expected, given) = match proof {
        KeyProof::Secret(given) => (secret, given),
        KeyProof::Link { until, .. }
            if *until <= accounts.now || *until > accounts.after(LINK_LIFETIME_MAX_MS) =>
        {
            return Err(wrong());
        }
        KeyProof::Link { until, proof } => (link_proof(&secret, *until), proof),
    };
    // The comparison of two hashes takes constant time.
    if blake3::hash(expected.as_bytes()) != blake3::hash(given.as_bytes()) {
        return Err(wrong());
    }
    Ok((operator, Signed::new(accounts, Purpose::OperatorSession, session)?.text))
}

/// The operator of a cookie. The session ends with the key that began it.
pub fn session(accounts: &Accounts<'_>, cookie: &str) -> Result<Operator, AccountError> {
    let session: Session = Signed::open(accounts, Purpose::OperatorSession, cookie)?.value;
    if session.expires <= accounts.now {
        return Err(Denial::TokenExpired.into());
    }
    if accounts.entry(accounts.own_subject(), Kind::SignOut, &hex::encode(session.id))?.is_some() {
        return Err(Denial::TokenRevoked.into());
    }
    Ok(holder(accounts, &session)?.1)
}

pub fn sign_out(plan: &mut Plan<'_>, operator: &Operator) {
    plan.put_until(plan.own_subject(), &hex::encode(operator.id), Value::SignOut, Some(operator.expires));
}

/// The secret of the session's key, and who holds it.
fn holder(accounts: &Accounts<'_>, session: &Session) -> Result<(String, Operator), AccountError> {
    let (secret, mut principal) = match admin_keys::signer(accounts, &session.access_key) {
        Err(AccountError::Denied(Denial::UnknownKey)) => {
            let candidate = authenticate::signer(accounts, &session.access_key, None)?;
            (candidate.secret.clone(), candidate.verified()?)
        }
        found => found?,
    };
    let (name, id, expires) = (principal.name.clone(), session.id, session.expires);
    let power = match principal.credential.kind {
        CredentialKind::AdminKey(role) => Power::Role(role),
        _ if principal.user == ROOT_USER => {
            let credential = &mut principal.credential;
            (credential.kind, credential.issued, credential.expires) =
                (CredentialKind::BrowserSession { id }, session.issued, Some(expires));
            Power::Root(Box::new(principal))
        }
        _ => return Err(Denial::UnknownKey.into()),
    };
    Ok((secret, Operator { name, power, id, expires }))
}
