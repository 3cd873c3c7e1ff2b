//! The identities with which users sign in: subjects of issuers, certificates, and passwords by invitation.
//!
//! The name of an identity begins with its kind: `oidc`, `x509` or `password`.

use std::collections::BTreeMap;

use mucura_metadata::accounts::{
    Asserted, Entry, Issuer, Kind, NewAccount, SignIn, Value, entries_of, indexed,
};
use mucura_types::{Timestamp, UserId};

use crate::DAY_MS;
use crate::accounts::{Accounts, check_text, to_text};
use crate::authenticate::{credential, denial_of, principal};
use crate::certificates;
use crate::error::{AccountError, Message};
use crate::plan::Plan;
use crate::principal::{Credential, CredentialKind, Parent, Principal};
use crate::standing::Standing;
use crate::users::{self, Created};

/// The name of the identity that is a password.
pub const PASSWORD: &str = "password";
const IDENTITIES_MAX: usize = 10;
const INVITATION_LIFETIME_MS: u64 = 7 * DAY_MS;

/// An identity that belongs to a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub user: UserId,
    pub name: String,
    pub linked: Timestamp,
}

impl Link {
    fn of(entry: &Entry) -> Option<Self> {
        let Value::Identity { linked } = entry.value()? else { return None };
        Some(Self { user: entry.id.subject, name: entry.id.name.clone(), linked: *linked })
    }
}

pub(crate) fn name_at(issuer_url: &str, subject: &str) -> String {
    format!("oidc {issuer_url} {subject}")
}

pub fn of_user(accounts: &Accounts<'_>, user: UserId) -> Result<Vec<Link>, AccountError> {
    Ok(entries_of(accounts.view, user, Kind::Identity)?.iter().filter_map(Link::of).collect())
}

/// Finds the user who is this subject of an issuer. A person who enrolled at two sites during a partition has
/// two accounts, and each site prefers its own.
pub fn find(accounts: &Accounts<'_>, issuer: &Issuer, subject: &str) -> Result<Option<Link>, AccountError> {
    find_named(accounts, &names_at(issuer, subject))
}

/// The names that a subject has under the present URL of an issuer and under its former ones.
fn names_at(issuer: &Issuer, subject: &str) -> Vec<String> {
    [&issuer.url].into_iter().chain(&issuer.former_urls).map(|url| name_at(url, subject)).collect()
}

pub(crate) fn find_named(accounts: &Accounts<'_>, names: &[String]) -> Result<Option<Link>, AccountError> {
    let mut links = Vec::new();
    for name in names {
        for entry in indexed(accounts.view, Kind::Identity, Some(name))? {
            if Standing::of(accounts, entry.id.subject)?.is_some() {
                links.extend(Link::of(&entry));
            }
        }
    }
    Ok(links.into_iter().min_by_key(|link| (link.user.site() != accounts.site, link.linked, link.user)))
}

/// The names of the users who share an identity, for each identity that several users have.
pub fn duplicates(accounts: &Accounts<'_>) -> Result<Vec<Vec<String>>, AccountError> {
    let mut users = BTreeMap::<String, Vec<String>>::new();
    for entry in
        indexed(accounts.view, Kind::Identity, None)?.into_iter().filter(|entry| entry.id.name != PASSWORD)
    {
        users.entry(entry.id.name).or_default().extend(accounts.name_of(entry.id.subject)?);
    }
    Ok(users.into_values().filter(|names| names.len() > 1).collect())
}

/// Adds a subject of an issuer to a user's identities.
pub fn link(plan: &mut Plan<'_>, user: UserId, issuer: &Issuer, subject: &str) -> Result<Link, AccountError> {
    check_text("a subject", subject, 255)?;
    if subject.is_empty() {
        return Err(AccountError::Invalid("a subject must not be empty".into()));
    }
    link_named(plan, user, &names_at(issuer, subject))
}

/// Adds the first of `names` to a user's identities. The others are former names of the same identity.
pub(crate) fn link_named(plan: &mut Plan<'_>, user: UserId, names: &[String]) -> Result<Link, AccountError> {
    plan.check_home(user)?;
    match find_named(plan, names)? {
        Some(link) if link.user == user => return Ok(link),
        Some(_) => {
            return Err(AccountError::Conflict(Message::because(
                "IdentityTaken",
                "this identity already belongs to another account",
            )));
        }
        None => {}
    }
    plan.depend_on(user, Kind::Identity);
    if of_user(plan, user)?.len() >= IDENTITIES_MAX {
        return Err(AccountError::Conflict(Message::about(
            "LimitReached",
            &IDENTITIES_MAX,
            format!("a user can have at most {IDENTITIES_MAX} identities"),
        )));
    }
    let name = names.first().cloned().unwrap_or_default();
    plan.put(user, &name, Value::Identity { linked: plan.now });
    Ok(Link { user, name, linked: plan.now })
}

/// Removes an identity, which ends the sessions and tokens that came from it.
pub fn unlink(plan: &mut Plan<'_>, user: UserId, name: &str) -> Result<(), AccountError> {
    plan.check_home(user)?;
    if !plan.delete_own(user, Kind::Identity, name)? {
        return Err(AccountError::NotFound(format!("the user has no identity {name:?}").into()));
    }
    // A newer sign-in without groups overrides those that other sites have noted for this identity.
    plan.put(user, name, Value::SignIn(SignIn { at: plan.now, groups: Vec::new() }));
    Ok(())
}

/// Like [`unlink`], for the caller, who must keep a way to sign in.
pub fn unlink_own(plan: &mut Plan<'_>, caller: &Principal, name: &str) -> Result<(), AccountError> {
    caller.check_recent_sign_in(plan)?;
    plan.depend_on(caller.user, Kind::Identity);
    if of_user(plan, caller.user)?.iter().all(|link| link.name == name) {
        return Err(AccountError::Conflict(Message::because(
            "LastIdentity",
            "this is your only identity; without it you could not sign in",
        )));
    }
    unlink(plan, caller.user, name)
}

/// The principal of a person who has just proved an identity. `asserted` are the groups of a web identity
/// token, which then count instead of those of earlier sign-ins.
pub fn proved(
    accounts: &Accounts<'_>,
    link: &Link,
    asserted: Option<Vec<Asserted>>,
) -> Result<Principal, AccountError> {
    let standing = users::user(accounts, link.user)?;
    let parent = Parent::Identity { name: link.name.clone(), linked: link.linked };
    if let Some(denial) = denial_of(accounts, &standing, &parent) {
        return Err(denial.into());
    }
    let base = credential(accounts, CredentialKind::WebIdentity, parent, &standing.generations);
    principal(accounts, &standing, Credential { issued: accounts.now, asserted, ..base }, Vec::new())
}

/// Notes a sign-in, with the groups that the issuer or the VO has asserted.
pub fn note_sign_in(plan: &mut Plan<'_>, link: &Link, groups: Vec<Asserted>) -> Result<(), AccountError> {
    // A browser sends no VOMS attributes. That must not end the groups from a recent sign-in with a proxy.
    let is_bare_certificate = groups.is_empty() && link.name.starts_with(certificates::KIND);
    if !is_bare_certificate || !users::user(plan, link.user)?.has_groups_through(&link.name, plan.now) {
        plan.put(link.user, &link.name, Value::SignIn(SignIn { at: plan.now, groups }));
    }
    Ok(())
}

/// The secret of a link with which a user chooses a password. It has no `Debug`.
#[derive(Clone)]
pub struct Invitation {
    pub secret: String,
    pub expires: Timestamp,
}

/// Creates an account with a personal bucket, and invites its user to choose a password.
pub fn invite(
    plan: &mut Plan<'_>,
    name: &str,
    email: &str,
    account: &NewAccount,
) -> Result<(Created, Invitation), AccountError> {
    let created = users::create(plan, (name, email), account, false)?;
    users::check_address_is_free(plan, email, None)?;
    let invitation = invite_again(plan, created.id)?;
    Ok((created, invitation))
}

/// Invites an existing user to choose a password. Earlier invitations end; an earlier password works until then.
pub fn invite_again(plan: &mut Plan<'_>, user: UserId) -> Result<Invitation, AccountError> {
    plan.check_home(user)?;
    entries_of(plan.view, user, Kind::Invitation)?.into_iter().for_each(|entry| plan.delete(entry.id));
    let (secret, expires) = (plan.random_text()?, plan.after(INVITATION_LIFETIME_MS));
    plan.put_until(user, &invitation_name(&secret), Value::Invitation { expires }, Some(expires));
    Ok(Invitation { secret, expires })
}

fn invitation_name(secret: &str) -> String {
    blake3::hash(secret.as_bytes()).to_hex().to_string()
}

/// The user whom an invitation is for, if it is still valid.
pub fn invited(accounts: &Accounts<'_>, secret: &str) -> Result<Standing, AccountError> {
    let invalid = || {
        AccountError::NotFound(Message::because(
            "SecretExpired",
            "the invitation has expired or was already used; ask for a new one",
        ))
    };
    let entry = indexed(accounts.view, Kind::Invitation, Some(&invitation_name(secret)))?
        .pop()
        .ok_or_else(invalid)?;
    if !matches!(entry.value(), Some(Value::Invitation { expires }) if *expires > accounts.now) {
        return Err(invalid());
    }
    let standing = Standing::of(accounts, entry.id.subject)?.ok_or_else(invalid)?;
    standing.denial(accounts.now).map_or(Ok(standing), |denial| Err(denial.into()))
}

/// Uses up an invitation, and stores the hash of the password.
pub fn accept_invitation(plan: &mut Plan<'_>, secret: &str, hash: &str) -> Result<Link, AccountError> {
    let user = invited(plan, secret)?.id;
    set_password(plan, user, hash)
}

/// Replaces the caller's password, which ends the sessions that began with the old one.
pub fn change_password(plan: &mut Plan<'_>, caller: &Principal, hash: &str) -> Result<Link, AccountError> {
    caller.check_recent_sign_in(plan)?;
    if plan.entry(caller.user, Kind::Identity, PASSWORD)?.is_none() {
        return Err(AccountError::Forbidden(Message::because(
            "NoPassword",
            "your account has no password; only an invitation can add one",
        )));
    }
    set_password(plan, caller.user, hash)
}

pub(crate) fn set_password(plan: &mut Plan<'_>, user: UserId, hash: &str) -> Result<Link, AccountError> {
    plan.check_home(user)?;
    // Open invitations end. The confirmation of the address, which is stored as an expired one, stays.
    for entry in entries_of(plan.view, user, Kind::Invitation)? {
        if matches!(entry.value(), Some(Value::Invitation { expires }) if *expires > plan.now) {
            plan.delete(entry.id);
        }
    }
    plan.put_secret(user, PASSWORD, Value::Identity { linked: plan.now }, hash.as_bytes(), None)?;
    Ok(Link { user, name: PASSWORD.to_owned(), linked: plan.now })
}

pub(crate) fn password_identity(accounts: &Accounts<'_>, user: UserId) -> Result<Option<Link>, AccountError> {
    Ok(accounts.entry(user, Kind::Identity, PASSWORD)?.as_ref().and_then(Link::of))
}

/// The password identity of the user with this name in lower case, or else those of the users with this mail address.
pub(crate) fn with_password(accounts: &Accounts<'_>, text: &str) -> Result<Vec<Link>, AccountError> {
    let mut found = Vec::new();
    if let Some(user) = mucura_metadata::user_by_name(accounts.view, text)? {
        found.extend(password_identity(accounts, user)?);
    }
    if found.is_empty() && text.contains('@') {
        return with_password_at(accounts, text);
    }
    Ok(found)
}

/// The password identities of the users with this mail address.
pub(crate) fn with_password_at(accounts: &Accounts<'_>, address: &str) -> Result<Vec<Link>, AccountError> {
    users::with_address(accounts, address)?
        .iter()
        .filter_map(|user| password_identity(accounts, user.id).transpose())
        .collect()
}

/// The password identity of the one user with this name or mail address, and the hash to verify.
pub fn password_of(accounts: &Accounts<'_>, name: &str) -> Result<Option<(Link, String)>, AccountError> {
    let [Link { user, .. }] = with_password(accounts, name)?[..] else { return Ok(None) };
    let Some(entry) = accounts.entry(user, Kind::Identity, PASSWORD)? else { return Ok(None) };
    let link = Standing::of(accounts, user)?.and(Link::of(&entry));
    link.map(|link| Ok((link, to_text(accounts.secret(&entry)?)?))).transpose()
}
