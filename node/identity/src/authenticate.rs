//! Finds the principal behind an access key, a session token or a login key.

use mucura_access::{Capabilities, Limits};
use mucura_metadata::accounts::{Generations, KeyForm, Kind, Value};
use mucura_metadata::{UserRecord, shared_keys, user_by_key};
use mucura_types::{PlantedBug, ScopePart, SiteId, Timestamp, UserId, is_planted};

use crate::accounts::{Accounts, to_text};
use crate::error::{AccountError, Denial};
use crate::groups::memberships;
use crate::identities::PASSWORD;
use crate::keys::KeyInfo;
use crate::principal::{Credential, CredentialKind, Parent, Principal, ROOT_NAME, ROOT_USER};
use crate::sessions::{self, Token};
use crate::signed::{Purpose, Signed, Unverified};
use crate::standing::Standing;

/// The secret that a request must be signed with, and who the caller is if it was. It has no `Debug`.
pub struct Candidate {
    pub secret: String,
    principal: Principal,
    denial: Option<Denial>,
}

impl Candidate {
    /// The principal, for a client that has sent the secret itself.
    pub fn with_secret(self, secret: &str) -> Result<Principal, Denial> {
        // The comparison of two hashes takes constant time.
        if blake3::hash(self.secret.as_bytes()) != blake3::hash(secret.as_bytes()) {
            return Err(Denial::UnknownKey);
        }
        self.verified()
    }

    /// The principal, once the signature has been verified with the secret. Only then may the caller learn
    /// why a credential is not accepted.
    pub fn verified(self) -> Result<Principal, Denial> {
        self.denial.map_or(Ok(self.principal), Err)
    }

    /// Whether the credential would be denied even with a right signature.
    pub fn is_denied(&self) -> bool {
        self.denial.is_some()
    }
}

/// Looks up the access key of a signed request, and the session token that came with it.
pub fn signer(
    accounts: &Accounts<'_>,
    access_key: &str,
    token: Option<&str>,
) -> Result<Candidate, AccountError> {
    if let Some(token) = token {
        return session_signer(accounts, access_key, token);
    }
    if let Some(plain) = user_by_key(accounts.view, access_key)? {
        // The record of the user may arrive from another site after the key.
        let unnamed = || UserRecord { name: String::new(), email: String::new(), created: plain.created };
        let record = mucura_metadata::user(accounts.view, plain.user)?.unwrap_or_else(unnamed);
        let standing = Standing::read(accounts, plain.user, record)?;
        let key = KeyInfo::read(accounts, &standing, access_key, Some(plain))?.ok_or(Denial::UnknownKey)?;
        return key_signer(accounts, &standing, key);
    }
    let (root_key, root_secret) = root_key(accounts, Some(access_key))?;
    if let Some(secret) = root_secret {
        return Ok(Candidate { secret, principal: root(accounts, &root_key), denial: None });
    }
    let (standing, key) = KeyInfo::find(accounts, access_key)?.ok_or(Denial::UnknownKey)?;
    key_signer(accounts, &standing, key)
}

/// Verifies an access key whose secret was sent with it, as in Basic authentication.
pub fn with_secret(
    accounts: &Accounts<'_>,
    access_key: &str,
    secret: &str,
) -> Result<Principal, AccountError> {
    Ok(signer(accounts, access_key, None)?.with_secret(secret)?)
}

fn key_signer(accounts: &Accounts<'_>, standing: &Standing, key: KeyInfo) -> Result<Candidate, AccountError> {
    let secret = key.signing_secret(accounts)?.ok_or(Denial::UnknownKey)?;
    let (principal, denial) = of_key(accounts, standing, key, CredentialKind::AccessKey)?;
    Ok(Candidate { secret, principal, denial })
}

/// Verifies the bearer token that `mucuractl login` has stored: an access key, a dot and its secret.
pub fn login_key(accounts: &Accounts<'_>, bearer: &str) -> Result<Principal, AccountError> {
    let (access_key, secret) = bearer.split_once('.').ok_or(Denial::UnknownKey)?;
    let (standing, key) = KeyInfo::find(accounts, access_key)?.ok_or(Denial::UnknownKey)?;
    if !matches!(key.key.form, KeyForm::Login { secret_hash } if blake3::hash(secret.as_bytes()) == secret_hash)
    {
        return Err(Denial::UnknownKey.into());
    }
    let (principal, denial) = of_key(accounts, &standing, key, CredentialKind::LoginKey)?;
    denial.map_or(Ok(principal), |denial| Err(denial.into()))
}

fn of_key(
    accounts: &Accounts<'_>,
    standing: &Standing,
    key: KeyInfo,
    kind: CredentialKind,
) -> Result<(Principal, Option<Denial>), AccountError> {
    // A suspension also disables plain keys, but is the more useful reason. A deleted key reveals nothing.
    let of_key = key.denial(accounts.now);
    let denial =
        of_key.filter(|denial| *denial == Denial::UnknownKey).or(standing.denial(accounts.now)).or(of_key);
    let credential = Credential {
        site: key.author,
        issued: key.key.created,
        expires: key.key.expires,
        ..credential(accounts, kind, Parent::Key(key.access_key), &standing.generations)
    };
    Ok((principal(accounts, standing, credential, key.key.scope)?, denial))
}

/// The root user's access key, and the secret if that key is `claimed`.
fn root_key(
    accounts: &Accounts<'_>,
    claimed: Option<&str>,
) -> Result<(String, Option<String>), AccountError> {
    let Some(root) = shared_keys(accounts.view)?.root else {
        let (access_key, secret) = accounts.vault.configured_root();
        return Ok((access_key.to_owned(), (claimed == Some(access_key)).then(|| secret.to_owned())));
    };
    let open = || to_text(accounts.vault.open(root.access_key.as_bytes(), &root.sealed_secret)?);
    let secret = (claimed == Some(&root.access_key)).then(open).transpose()?;
    Ok((root.access_key, secret))
}

fn root_parent(access_key: &str) -> Parent {
    let mut hash = [0; 16];
    blake3::Hasher::new().update(access_key.as_bytes()).finalize_xof().fill(&mut hash);
    Parent::Root(hash)
}

pub(crate) fn root(accounts: &Accounts<'_>, access_key: &str) -> Principal {
    let credential =
        credential(accounts, CredentialKind::AccessKey, root_parent(access_key), &Generations::new());
    Principal {
        user: ROOT_USER,
        name: ROOT_NAME.to_owned(),
        groups: Vec::new(),
        limits: Limits::default(),
        credential,
    }
}

fn session_signer(accounts: &Accounts<'_>, access_key: &str, token: &str) -> Result<Candidate, AccountError> {
    let signed = open_token(accounts, token)?;
    if sessions::access_key(&signed) != access_key {
        return Err(Denial::InvalidToken.into());
    }
    let secret = sessions::secret_key(&signed);
    let (principal, denial) = of_token(accounts, signed, CredentialKind::SessionToken)?;
    Ok(Candidate { secret, principal, denial })
}

/// Verifies that this site or a linked one has issued a session token.
pub(crate) fn open_token(accounts: &Accounts<'_>, token: &str) -> Result<Signed<Token>, AccountError> {
    let unverified = Unverified::parse(token).ok_or(Denial::InvalidToken)?;
    let purpose = if unverified.is_for(Purpose::RootToken) { Purpose::RootToken } else { Purpose::UserToken };
    let signed: Signed<Token> = unverified.verify(accounts, purpose)?;
    // Linked sites have the key of user tokens, and must not be able to act as this site's root.
    if (signed.value.user == ROOT_USER) != (purpose == Purpose::RootToken) {
        return Err(Denial::InvalidToken.into());
    }
    Ok(signed)
}

/// The principal of a session whose signature is right, with the present state of its parent.
pub(crate) fn of_token(
    accounts: &Accounts<'_>,
    signed: Signed<Token>,
    kind: CredentialKind,
) -> Result<(Principal, Option<Denial>), AccountError> {
    of_contents(accounts, (signed.site, signed.value), kind)
}

/// As [`of_token`], for the contents of a token that `site` has issued.
pub(crate) fn of_contents(
    accounts: &Accounts<'_>,
    (site, token): (SiteId, Token),
    kind: CredentialKind,
) -> Result<(Principal, Option<Denial>), AccountError> {
    let Token { user, parent, issued, expires, generations, session_name, policies, asserted, .. } = token;
    if expires <= accounts.now {
        return Err(Denial::TokenExpired.into());
    }
    let expires = Some(expires);
    let credential =
        Credential { kind, site, issued, expires, session_name, parent, generations, policies, asserted };
    if user == ROOT_USER {
        let root = root(accounts, &root_key(accounts, None)?.0);
        let denial = (root.credential.parent != credential.parent).then_some(Denial::TokenRevoked);
        return Ok((
            Principal { limits: limits(accounts, &credential, Vec::new())?, credential, ..root },
            denial,
        ));
    }
    if matches!(credential.parent, Parent::Vo { .. }) {
        return crate::vos::delegate(accounts, credential);
    }
    if matches!(credential.parent, Parent::Link { .. }) {
        return Ok((crate::links::principal(accounts, credential)?, None));
    }
    let standing = Standing::of(accounts, user)?.ok_or(Denial::TokenRevoked)?;
    let (is_valid, mut scope) = parent_state(accounts, &standing, &credential.parent)?;
    if is_planted(PlantedBug::TokenWithoutScope) {
        scope.clear();
    }
    let is_revoked = !is_valid || standing.has_revoked(&credential.generations);
    let denial =
        denial_of(accounts, &standing, &credential.parent).or(is_revoked.then_some(Denial::TokenRevoked));
    Ok((principal(accounts, &standing, credential, scope)?, denial))
}

/// Whether the parent of a session is still valid, and its scope.
fn parent_state(
    accounts: &Accounts<'_>,
    standing: &Standing,
    parent: &Parent,
) -> Result<(bool, Vec<ScopePart>), AccountError> {
    Ok(match parent {
        Parent::Root(_) | Parent::Vo { .. } | Parent::Link { .. } => (false, Vec::new()),
        Parent::Key(access_key) => match KeyInfo::of_user(accounts, standing, access_key)? {
            Some(key) => (key.denial(accounts.now).is_none(), key.key.scope),
            None => (false, Vec::new()),
        },
        Parent::Identity { name, linked } => {
            let current = accounts.value(standing.id, Kind::Identity, name)?;
            (current == Some(Value::Identity { linked: *linked }), Vec::new())
        }
    })
}

/// Why the account does not accept this parent. An issuer that vouches for the user overrides a lapse.
pub(crate) fn denial_of(accounts: &Accounts<'_>, standing: &Standing, parent: &Parent) -> Option<Denial> {
    let is_of_issuer = matches!(parent, Parent::Identity { name, .. } if name != PASSWORD);
    standing.denial(accounts.now).filter(|denial| !(is_of_issuer && *denial == Denial::Lapsed))
}

/// A credential that this site accepts now, without limits.
pub(crate) fn credential(
    accounts: &Accounts<'_>,
    kind: CredentialKind,
    parent: Parent,
    generations: &Generations,
) -> Credential {
    Credential {
        kind,
        site: accounts.site,
        issued: Timestamp::default(),
        expires: None,
        session_name: String::new(),
        parent,
        generations: generations.clone(),
        policies: Vec::new(),
        asserted: None,
    }
}

pub(crate) fn principal(
    accounts: &Accounts<'_>,
    standing: &Standing,
    credential: Credential,
    scope: Vec<ScopePart>,
) -> Result<Principal, AccountError> {
    if standing.is_group {
        return Err(Denial::UnknownKey.into());
    }
    let asserted = credential.asserted.clone().unwrap_or_else(|| standing.asserted(accounts.now));
    let groups = memberships(accounts, standing.id, &asserted)?;
    let limits = Limits {
        read_only: crate::areas::read_only(accounts, &groups)?,
        ..limits(accounts, &credential, scope)?
    };
    Ok(Principal { user: standing.id, name: standing.record.name.clone(), groups, limits, credential })
}

pub(crate) fn limits(
    accounts: &Accounts<'_>,
    credential: &Credential,
    scope: Vec<ScopePart>,
) -> Result<Limits, Denial> {
    let mut limits = Limits { scope, ..Limits::default() };
    for text in &credential.policies {
        match Capabilities::from_text(text) {
            Some(capabilities) => limits.capabilities.push(capabilities),
            // A site with a later release may have accepted a policy that this one cannot evaluate.
            None => limits.policies.push(accounts.policies.parse(text).map_err(|_| Denial::InvalidToken)?),
        }
    }
    Ok(limits)
}

/// The principal that a request of this user would have, and why it would be denied, for `policy explain`.
/// Without an access key or a session policy, the user has a login.
pub fn supposed(
    accounts: &Accounts<'_>,
    user: UserId,
    access_key: Option<&str>,
    session_policy: Option<&str>,
) -> Result<(Principal, Option<Denial>), AccountError> {
    let (mut principal, denial) = if user == ROOT_USER {
        (root(accounts, ""), None)
    } else {
        let standing = crate::users::user(accounts, user)?;
        match access_key {
            Some(access_key) => {
                let missing =
                    || AccountError::NotFound(format!("the user has no access key {access_key}").into());
                let key = KeyInfo::of_user(accounts, &standing, access_key)?.ok_or_else(missing)?;
                of_key(accounts, &standing, key, CredentialKind::AccessKey)?
            }
            None => {
                let kind = if session_policy.is_some() {
                    CredentialKind::SessionToken
                } else {
                    CredentialKind::LoginKey
                };
                let parent = Parent::Key(String::new());
                let credential = credential(accounts, kind, parent, &standing.generations);
                (principal(accounts, &standing, credential, Vec::new())?, standing.denial(accounts.now))
            }
        }
    };
    if let Some(text) = session_policy {
        let invalid = |error: mucura_s3_wire::S3Error| {
            AccountError::Invalid(format!("the session policy is invalid: {}", error.message).into())
        };
        principal.limits.policies.push(accounts.policies.parse(text).map_err(invalid)?);
    }
    Ok((principal, denial))
}
