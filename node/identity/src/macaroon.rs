//! Issues and verifies the bearer tokens that gfal2 asks for with a macaroon request.
//!
//! Clients treat them as opaque, so they are session tokens with capabilities and not real macaroons. A session
//! token alone proves nothing, as presigned URLs show it. The bearer token therefore adds a derived secret.

use mucura_access::{Ability, Capabilities, Capability};
use mucura_s3_wire::dav::{Activity, MacaroonRequest};
use mucura_types::{BucketId, Timestamp};

use crate::accounts::Accounts;
use crate::authenticate::{of_token, open_token};
use crate::error::{AccountError, Denial};
use crate::principal::{CredentialKind, Principal};
use crate::sessions::{self, NewSession, Token};
use crate::signed::Signed;

const SEPARATOR: char = '~';
const SECRET_LABEL: &str = "bearer secret";

/// Returns a token for the requested activities on `path`, and its expiry. It allows no more than the caller may.
pub fn issue(
    accounts: &Accounts<'_>,
    caller: &Principal,
    (bucket, path): (BucketId, &str),
    request: &MacaroonRequest,
) -> Result<(String, Timestamp), AccountError> {
    let abilities = request.activities.iter().filter_map(|activity| match activity {
        Activity::Download => Some(Ability::Read),
        Activity::List => Some(Ability::List),
        Activity::Upload => Some(Ability::Create),
        Activity::Delete => Some(Ability::Delete),
        Activity::Manage => Some(Ability::Move),
        Activity::Metadata => None,
    });
    let capabilities =
        Capabilities::new(bucket, [(bucket, Capability(path.to_owned(), abilities.collect()))]);
    let session = NewSession::limited(request.validity_s, Some(capabilities.to_text()), Some(caller));
    let signed = sessions::sign(
        accounts,
        caller,
        &session.map_err(|error| AccountError::Invalid(error.message.into()))?,
    )?;
    Ok((bearer(&signed), signed.value.expires))
}

pub(crate) fn bearer(signed: &Signed<Token>) -> String {
    format!("{}{SEPARATOR}{}", signed.text, signed.derive_text(SECRET_LABEL))
}

/// Whether a bearer token has the form of a macaroon, and not that of a JSON Web Token.
pub fn is_macaroon(bearer: &str) -> bool {
    bearer.contains(SEPARATOR)
}

/// The session token in a bearer token whose secret is right.
pub(crate) fn open(accounts: &Accounts<'_>, bearer: &str) -> Result<Signed<Token>, AccountError> {
    let (token, secret) = bearer.split_once(SEPARATOR).ok_or(Denial::InvalidToken)?;
    let mut signed = open_token(accounts, token)?;
    token.clone_into(&mut signed.text);
    // The comparison of two hashes takes constant time.
    if blake3::hash(signed.derive_text(SECRET_LABEL).as_bytes()) != blake3::hash(secret.as_bytes()) {
        return Err(Denial::InvalidToken.into());
    }
    Ok(signed)
}

pub fn verify(accounts: &Accounts<'_>, bearer: &str) -> Result<Principal, AccountError> {
    let (principal, denial) = of_token(accounts, open(accounts, bearer)?, CredentialKind::SessionToken)?;
    denial.map_or(Ok(principal), |denial| Err(denial.into()))
}
