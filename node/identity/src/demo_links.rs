//! The links with which `mucura demo` signs in its sample researchers. Only the root key can make one.

use mucura_types::Timestamp;

use crate::accounts::Accounts;
use crate::authenticate;
use crate::error::{AccountError, Message};
use crate::identities::{self, Link};
use crate::operators::LINK_LIFETIME_MAX_MS;
use crate::principal::ROOT_USER;

/// Signs the link for this user.
pub fn proof(root_secret: &str, user: &str, until: Timestamp) -> blake3::Hash {
    let key = blake3::derive_key("mucura 2026-12 sign-in link of a demo", root_secret.as_bytes());
    blake3::Hasher::new_keyed(&key).update(&until.0.to_be_bytes()).update(user.as_bytes()).finalize()
}

/// The identity that a link signs in. A rotation of the root key ends all links.
pub fn verify(
    accounts: &Accounts<'_>,
    user: &str,
    until: Timestamp,
    given: &str,
) -> Result<Link, AccountError> {
    let wrong = || {
        AccountError::Forbidden(Message::because(
            "SecretExpired",
            "this sign-in link has expired, or belongs to another site",
        ))
    };
    let root = match authenticate::signer(accounts, accounts.vault.configured_root().0, None) {
        Err(AccountError::Denied(_)) => return Err(wrong()),
        found => found?,
    };
    // The comparison of two hashes takes constant time.
    let is_valid = blake3::Hash::from_hex(given).is_ok_and(|given| given == proof(&root.secret, user, until))
        && (accounts.now..=accounts.after(LINK_LIFETIME_MAX_MS)).contains(&until)
        && root.verified()?.user == ROOT_USER;
    if !is_valid {
        return Err(wrong());
    }
    identities::with_password(accounts, user)?.pop().ok_or_else(wrong)
}
