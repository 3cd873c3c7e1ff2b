//! Creates, disables and deletes access keys.
//!
//! A key without a scope or an expiry that an operator makes is a plain key, which linked sites of every
//! release get. Every other key is an account entry.

mod info;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use mucura_metadata::accounts::{Generations, Key, KeyForm, Kind, Value, entries_of};
use mucura_metadata::{AccountStep, CreateKey, DeleteKey, NewKey, SetKeyEnabled, keys_of_user};
use mucura_types::{ScopePart, Timestamp, UserId};

pub use info::{KeyInfo, list};

use crate::accounts::{Accounts, check_text};
use crate::error::{AccountError, Denial, Message};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::standing::Standing;
use crate::users::user;
use crate::{DAY_MS, HOUR_MS};

/// How many access keys, and how many login keys, users can make for themselves.
pub const OWN_KEYS_MAX: usize = 20;
pub const LOGIN_KEY_LIFETIME_MS: u64 = 30 * DAY_MS;
/// The last use of a key is stored at most once in this time.
pub const LAST_USE_STEP_MS: u64 = HOUR_MS;
/// Begins the access keys that the login of a sync client creates.
pub(crate) const SYNC_KEY_PREFIX: &str = "MUS";
const SCOPE_PARTS_MAX: usize = 20;
const LABEL_BYTES_MAX: usize = 100;
/// An expired key is listed for this long.
const EXPIRED_KEPT_MS: u64 = 30 * DAY_MS;
/// The most steps for the keys of one user in a command. The cleanup job does the rest.
const STEPS_MAX: usize = 500;

/// What a new key is to be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRequest {
    pub label: String,
    pub lifetime_s: Option<u64>,
    pub scope: Vec<NamedScope>,
}

/// A part of a scope, with the name of its bucket or `*` for all buckets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedScope {
    pub bucket: String,
    pub prefix: String,
    pub read: bool,
    pub write: bool,
}

/// A key that was created. Its secret is never returned again, and it has no `Debug`.
#[derive(Clone)]
pub struct CreatedKey {
    pub user: UserId,
    pub access_key: String,
    pub secret_key: String,
    pub expires: Option<Timestamp>,
}

pub(crate) fn access_key_from(prefix: &str, random: [u8; 17]) -> String {
    const LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    prefix.chars().chain(random.map(|byte| char::from(LETTERS[usize::from(byte % 32)]))).collect()
}

pub(crate) fn draw(accounts: &Accounts<'_>, prefix: &str, user: UserId) -> Result<CreatedKey, AccountError> {
    let access_key = access_key_from(prefix, accounts.random()?);
    Ok(CreatedKey {
        user,
        access_key,
        secret_key: STANDARD_NO_PAD.encode(accounts.random::<30>()?),
        expires: None,
    })
}

/// Creates a key for a user at an operator's request.
pub fn create_for(plan: &mut Plan<'_>, id: UserId, request: &KeyRequest) -> Result<CreatedKey, AccountError> {
    let standing = user(plan, id)?;
    let mut key = describe(plan, request, standing.generations)?;
    if key.expires.is_some() || !key.scope.is_empty() {
        return store(plan, id, "MUC", key);
    }
    plan.check_home(id)?;
    let created = draw(plan, "MUC", id)?;
    let sealed_secret = plan.vault.seal(created.access_key.as_bytes(), created.secret_key.as_bytes())?.into();
    let new = NewKey { access_key: created.access_key.clone(), sealed_secret };
    plan.step(AccountStep::CreateKey(CreateKey { user: id, key: new }));
    if !key.label.is_empty() || !key.generations.is_empty() {
        key.form = KeyForm::Plain;
        plan.put(id, &created.access_key, Value::Key(key));
    }
    Ok(created)
}

/// Creates a key for the caller, who must have signed in recently.
pub fn create_own(
    plan: &mut Plan<'_>,
    caller: &Principal,
    request: &KeyRequest,
) -> Result<CreatedKey, AccountError> {
    caller.check_recent_sign_in(plan)?;
    check_own_count(plan, caller.user)?;
    // With the caller's generations, the key is void if the caller's own credential was revoked meanwhile.
    let key = describe(plan, request, caller.credential.generations.clone())?;
    store(plan, caller.user, "MUC", Key { is_self_made: true, ..key })
}

pub(crate) fn check_own_count(plan: &mut Plan<'_>, id: UserId) -> Result<(), AccountError> {
    let own = self_made(plan, id, false)?;
    if own.len() >= OWN_KEYS_MAX {
        return Err(AccountError::Conflict(Message::about(
            "LimitReached",
            &OWN_KEYS_MAX,
            format!("you have {OWN_KEYS_MAX} access keys, which is the limit; delete one first"),
        )));
    }
    Ok(())
}

/// Creates the access key of a sync client. It does not expire, because the client would stop without being noticed.
pub(crate) fn create_for_sync(
    plan: &mut Plan<'_>,
    id: UserId,
    label: &str,
    generations: Generations,
) -> Result<CreatedKey, AccountError> {
    check_own_count(plan, id)?;
    let key = describe(plan, &KeyRequest { label: label.to_owned(), ..KeyRequest::default() }, generations)?;
    store(plan, id, SYNC_KEY_PREFIX, Key { is_self_made: true, ..key })
}

/// Creates the key that `mucuractl login` stores. If the user has too many, the oldest ones are deleted.
pub(crate) fn create_login(
    plan: &mut Plan<'_>,
    id: UserId,
    label: &str,
    generations: Generations,
) -> Result<CreatedKey, AccountError> {
    let mut logins = self_made(plan, id, true)?;
    logins.sort_by_key(|login| std::cmp::Reverse(login.key.created));
    for old in logins.iter().skip(OWN_KEYS_MAX - 1) {
        remove(plan, old)?;
    }
    let request = KeyRequest {
        label: label.to_owned(),
        lifetime_s: Some(LOGIN_KEY_LIFETIME_MS / 1000),
        scope: Vec::new(),
    };
    let (key, created) = (describe(plan, &request, generations)?, draw(plan, "MUL", id)?);
    let form = KeyForm::Login { secret_hash: blake3::hash(created.secret_key.as_bytes()).into() };
    let (expires, until) = (key.expires, keep_until(&key));
    plan.put_until(id, &created.access_key, Value::Key(Key { form, is_self_made: true, ..key }), until);
    Ok(CreatedKey { expires, ..created })
}

fn self_made(plan: &mut Plan<'_>, id: UserId, logins: bool) -> Result<Vec<KeyInfo>, AccountError> {
    plan.depend_on(id, Kind::Key);
    let mut keys = list(plan, &user(plan, id)?)?;
    keys.retain(|key| key.key.is_self_made && key.is_login() == logins);
    Ok(keys)
}

fn describe(
    accounts: &Accounts<'_>,
    request: &KeyRequest,
    generations: Generations,
) -> Result<Key, AccountError> {
    check_text("the name of a key", &request.label, LABEL_BYTES_MAX)?;
    if request.scope.len() > SCOPE_PARTS_MAX {
        return Err(AccountError::Invalid(
            format!("a scope can have at most {SCOPE_PARTS_MAX} parts").into(),
        ));
    }
    Ok(Key {
        label: request.label.clone(),
        form: KeyForm::Signing,
        created: accounts.now,
        expires: request.lifetime_s.map(|seconds| crate::users::expiry(accounts, seconds)).transpose()?,
        scope: request.scope.iter().map(|part| resolve(accounts, part)).collect::<Result<_, _>>()?,
        generations,
        enabled: true,
        is_self_made: false,
    })
}

fn resolve(accounts: &Accounts<'_>, part: &NamedScope) -> Result<ScopePart, AccountError> {
    let NamedScope { bucket, prefix, read, write } = part.clone();
    check_text("a prefix", &prefix, 1024)?;
    if !read && !write {
        return Err(AccountError::Invalid("each part of a scope must allow reading or writing".into()));
    }
    if prefix.contains('*') {
        let message = format!(
            "the prefix {prefix} contains *; a prefix has no wildcards, and covers all that begins with it"
        );
        return Err(AccountError::Invalid(Message::because("WildcardInPrefix", message)));
    }
    let find = || -> Result<_, AccountError> {
        let record = mucura_metadata::bucket(accounts.view, &bucket)?;
        Ok(record.ok_or_else(|| AccountError::NotFound(format!("there is no bucket {bucket}").into()))?.id)
    };
    Ok(ScopePart { bucket: (bucket != "*").then(find).transpose()?, prefix, read, write })
}

fn keep_until(key: &Key) -> Option<Timestamp> {
    key.expires.map(|expires| Timestamp(expires.0.saturating_add(EXPIRED_KEPT_MS)))
}

fn store(plan: &mut Plan<'_>, id: UserId, prefix: &str, key: Key) -> Result<CreatedKey, AccountError> {
    let (created, until) = (CreatedKey { expires: key.expires, ..draw(plan, prefix, id)? }, keep_until(&key));
    plan.put_secret(id, &created.access_key, Value::Key(key), created.secret_key.as_bytes(), until)?;
    Ok(created)
}

fn existing(accounts: &Accounts<'_>, id: UserId, access_key: &str) -> Result<KeyInfo, AccountError> {
    let key = KeyInfo::of_user(accounts, &user(accounts, id)?, access_key)?.filter(|key| !key.is_revoked);
    key.ok_or_else(|| AccountError::NotFound(format!("there is no access key {access_key}").into()))
}

/// Deletes a key of a user. Any site can, also during a partition.
pub fn delete(plan: &mut Plan<'_>, id: UserId, access_key: &str) -> Result<(), AccountError> {
    let key = existing(plan, id, access_key)?;
    remove(plan, &key)
}

fn remove(plan: &mut Plan<'_>, key: &KeyInfo) -> Result<(), AccountError> {
    let (id, name) = (key.user, key.access_key.as_str());
    let is_plain = key.key.form == KeyForm::Plain;
    if is_plain && plan.is_home_of(id)? {
        plan.step(AccountStep::DeleteKey(DeleteKey { access_key: name.to_owned() }));
        unmark_blocked(plan, id, name)?;
        plan.delete_own(id, Kind::Key, name)?;
    } else if !is_plain && key.author == plan.site {
        plan.delete_own(id, Kind::Key, name)?;
    } else {
        plan.put_until(id, name, Value::KeyRevoked, keep_until(&key.key));
    }
    plan.delete_own(id, Kind::KeyUse, name).map(drop)
}

/// Disables a key or enables it again. A key that a site has disabled can be enabled only there.
pub fn set_enabled(
    plan: &mut Plan<'_>,
    id: UserId,
    access_key: &str,
    enabled: bool,
) -> Result<(), AccountError> {
    let key = existing(plan, id, access_key)?;
    if key.key.form == KeyForm::Plain {
        // The operator's word replaces what a suspension has noted.
        plan.check_home(id)?;
        if enabled || !has_stewards(plan)? {
            unmark_blocked(plan, id, access_key)?;
        } else {
            plan.delete_own(id, Kind::SuspendedKey, access_key)?;
            plan.put(id, access_key, Value::DisabledPlainKey);
        }
        plan.step(AccountStep::SetKeyEnabled(SetKeyEnabled { access_key: access_key.to_owned(), enabled }));
        return Ok(());
    }
    if enabled && let Some(site) = key.disabled_by.iter().find(|site| **site != plan.site) {
        let site = plan.site_name(*site)?;
        return Err(AccountError::Conflict(
            format!("the site {site} has disabled the key; enable it there").into(),
        ));
    }
    let until = keep_until(&key.key);
    if key.author != plan.site {
        match enabled {
            true => drop(plan.delete_own(id, Kind::Key, access_key)?),
            false => plan.put_until(id, access_key, Value::KeyDisabled, until),
        }
        return Ok(());
    }
    let value = Value::Key(Key { enabled, ..key.key.clone() });
    match key.signing_secret(plan)? {
        Some(secret) => plan.put_secret(id, access_key, value, secret.as_bytes(), until)?,
        None => plan.put_until(id, access_key, value, until),
    }
    Ok(())
}

/// Notes that a key was used, unless a recent use is already stored.
pub fn note_use(
    plan: &mut Plan<'_>,
    id: UserId,
    access_key: &str,
    at: Timestamp,
) -> Result<(), AccountError> {
    let Some(standing) = Standing::of(plan, id)? else { return Ok(()) };
    let Some(key) = KeyInfo::of_user(plan, &standing, access_key)? else { return Ok(()) };
    if !key.is_revoked && key.last_use(plan)?.is_none_or(|last| at.since_ms(last) >= LAST_USE_STEP_MS) {
        plan.put_until(id, access_key, Value::KeyUse(at), keep_until(&key.key));
    }
    Ok(())
}

fn has_stewards(accounts: &Accounts<'_>) -> Result<bool, AccountError> {
    Ok(mucura_metadata::format_version(accounts.view)? >= mucura_metadata::stewards::FORMAT_VERSION)
}

/// Whether an entry disables a plain key. A merge of two stewards' changes may have left its record enabled.
fn is_marked_disabled(accounts: &Accounts<'_>, id: UserId, access_key: &str) -> Result<bool, AccountError> {
    Ok(accounts.value(id, Kind::BlockedKey, access_key)? == Some(Value::DisabledPlainKey))
}

/// Removes the note that says why a plain key is disabled. Returns whether it had one.
fn unmark_blocked(plan: &mut Plan<'_>, id: UserId, access_key: &str) -> Result<bool, AccountError> {
    Ok(plan.delete_own(id, Kind::SuspendedKey, access_key)?
        | plan.delete_own(id, Kind::BlockedKey, access_key)?)
}

/// Removes the revoked keys that this site is responsible for. At the user's home, it also disables or enables
/// the plain keys to match the account, because linked sites of older releases know only these keys.
pub(crate) fn settle(plan: &mut Plan<'_>, standing: &Standing) -> Result<(), AccountError> {
    let (id, is_home, begun) = (standing.id, plan.is_home_of(standing.id)?, plan.len());
    let is_blocked = standing.denial_everywhere(plan.now).is_some();
    let mark = if has_stewards(plan)? { Value::BlockedKey } else { Value::SuspendedKey };
    let mut names: Vec<String> =
        entries_of(plan.view, id, Kind::Key)?.into_iter().map(|entry| entry.id.name).collect();
    names.extend(keys_of_user(plan.view, id)?.into_iter().map(|(name, _)| name));
    names.sort_unstable();
    names.dedup();
    for name in names {
        let Some(key) = KeyInfo::of_user(plan, standing, &name)? else { continue };
        let is_plain = key.key.form == KeyForm::Plain;
        if plan.len() - begun >= STEPS_MAX || if is_plain { !is_home } else { key.author != plan.site } {
            continue;
        }
        let set_enabled =
            |enabled| AccountStep::SetKeyEnabled(SetKeyEnabled { access_key: name.clone(), enabled });
        if key.is_revoked {
            remove(plan, &key)?;
        } else if is_plain && is_marked_disabled(plan, id, &name)? {
            if key.key.enabled {
                plan.depend_on(id, Kind::BlockedKey);
                plan.step(set_enabled(false));
            }
        } else if is_plain && is_blocked && key.denial(plan.now) != Some(Denial::KeyDisabled) {
            plan.put(id, &name, mark.clone());
            plan.step(set_enabled(false));
        } else if is_plain && !is_blocked && unmark_blocked(plan, id, &name)? {
            plan.step(set_enabled(true));
        } else if is_plain && mark == Value::BlockedKey && plan.delete_own(id, Kind::SuspendedKey, &name)? {
            plan.put(id, &name, Value::BlockedKey);
        }
    }
    Ok(())
}
