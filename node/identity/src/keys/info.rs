//! Combines what all sites have written about one access key.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_metadata::accounts::{
    EntryId, Generations, Key, KeyForm, Kind, Value, entries_named, entries_of, indexed,
};
use mucura_metadata::{AccessKeyRecord, keys_of_user, user_by_key};
use mucura_types::{PlantedBug, SiteId, Timestamp, UserId, is_planted};

use super::{NamedScope, is_marked_disabled};
use crate::accounts::{Accounts, to_text};
use crate::error::{AccountError, Denial};
use crate::standing::Standing;

/// An access key in its present state.
#[derive(Clone, Debug)]
pub struct KeyInfo {
    pub user: UserId,
    pub access_key: String,
    pub key: Key,
    /// The site that made the key.
    pub author: SiteId,
    pub(crate) disabled_by: Vec<SiteId>,
    pub(crate) is_revoked: bool,
    sealed_secret: Bytes,
}

impl KeyInfo {
    /// Finds a key and its user by the access key alone.
    pub fn find(accounts: &Accounts<'_>, access_key: &str) -> Result<Option<(Standing, Self)>, AccountError> {
        let mut users: Vec<UserId> = match user_by_key(accounts.view, access_key)? {
            Some(plain) => vec![plain.user],
            None => indexed(accounts.view, Kind::Key, Some(access_key))?
                .iter()
                .map(|entry| entry.id.subject)
                .collect(),
        };
        // A linked site must not be able to hide a key of this site behind one of the same name.
        users.sort_by_key(|user| user.site() != accounts.site);
        for user in users {
            if let Some(standing) = Standing::of(accounts, user)?
                && let Some(key) = Self::of_user(accounts, &standing, access_key)?
            {
                return Ok(Some((standing, key)));
            }
        }
        Ok(None)
    }

    pub(crate) fn of_user(
        accounts: &Accounts<'_>,
        standing: &Standing,
        access_key: &str,
    ) -> Result<Option<Self>, AccountError> {
        let plain = user_by_key(accounts.view, access_key)?.filter(|plain| plain.user == standing.id);
        Self::read(accounts, standing, access_key, plain)
    }

    pub(crate) fn read(
        accounts: &Accounts<'_>,
        standing: &Standing,
        access_key: &str,
        plain: Option<AccessKeyRecord>,
    ) -> Result<Option<Self>, AccountError> {
        let (user, mut described) = (standing.id, None);
        let (mut disabled_by, mut is_revoked) = (Vec::new(), false);
        for entry in entries_named(accounts.view, user, Kind::Key, access_key)? {
            let author = entry.id.author;
            if is_planted(PlantedBug::PeerRevocationIgnored)
                && author != accounts.site
                && entry.value() == Some(&Value::KeyRevoked)
            {
                continue;
            }
            match entry.record.value {
                Some(Value::KeyRevoked) => is_revoked = true,
                Some(Value::KeyDisabled) => disabled_by.push(author),
                // What this site has written itself is never overridden by another site's description.
                Some(Value::Key(key))
                    if (key.form == KeyForm::Plain) == plain.is_some()
                        && (described.is_none() || author == accounts.site) =>
                {
                    described = Some((key, author, entry.record.sealed_secret));
                }
                _ => {}
            }
        }
        let (key, author, sealed_secret) = match (plain, described) {
            (Some(plain), described) => {
                (of_plain(&plain, described.map(|(key, ..)| key)), user.site(), plain.sealed_secret)
            }
            (None, Some(described)) => described,
            (None, None) => return Ok(None),
        };
        if !key.enabled || (key.form == KeyForm::Plain && is_marked_disabled(accounts, user, access_key)?) {
            disabled_by.push(author);
        }
        is_revoked |= standing.has_revoked(&key.generations);
        Ok(Some(Self {
            user,
            access_key: access_key.to_owned(),
            key,
            author,
            disabled_by,
            is_revoked,
            sealed_secret,
        }))
    }

    /// Why the key itself is not accepted, if it is not.
    pub fn denial(&self, now: Timestamp) -> Option<Denial> {
        if self.is_revoked {
            Some(Denial::UnknownKey)
        } else if !self.is_enabled() {
            Some(Denial::KeyDisabled)
        } else {
            self.key.expires.is_some_and(|expires| expires <= now).then_some(Denial::KeyExpired)
        }
    }

    pub fn is_enabled(&self) -> bool {
        self.disabled_by.is_empty()
    }

    pub fn is_login(&self) -> bool {
        matches!(self.key.form, KeyForm::Login { .. })
    }

    /// The secret key; `None` for a login key, which cannot sign.
    pub(crate) fn signing_secret(&self, accounts: &Accounts<'_>) -> Result<Option<String>, AccountError> {
        let purpose = match self.key.form {
            KeyForm::Plain => self.access_key.as_bytes().to_vec(),
            KeyForm::Signing => EntryId::new(self.author, self.user, Kind::Key, &self.access_key).purpose(),
            KeyForm::Login { .. } => return Ok(None),
        };
        to_text(accounts.vault.open(&purpose, &self.sealed_secret)?).map(Some)
    }

    /// When the key, or a token that came from it, was last used at any site.
    pub fn last_use(&self, accounts: &Accounts<'_>) -> Result<Option<Timestamp>, AccountError> {
        let entries = entries_named(accounts.view, self.user, Kind::KeyUse, &self.access_key)?;
        let times = entries.into_iter().filter_map(|entry| match entry.record.value {
            Some(Value::KeyUse(at)) => Some(at),
            _ => None,
        });
        Ok(times.max())
    }

    /// The scope with the names that its buckets have at this site.
    pub fn named_scope(&self, accounts: &Accounts<'_>) -> Result<Vec<NamedScope>, AccountError> {
        let mut scope = Vec::new();
        for part in &self.key.scope {
            let bucket = match part.bucket {
                None => "*".to_owned(),
                Some(id) => mucura_metadata::bucket_name(accounts.view, id)?
                    .unwrap_or_else(|| format!("(bucket {id})")),
            };
            scope.push(NamedScope {
                bucket,
                prefix: part.prefix.clone(),
                read: part.read,
                write: part.write,
            });
        }
        Ok(scope)
    }
}

/// Of the description of a plain key, only the name and the generations count.
fn of_plain(plain: &AccessKeyRecord, described: Option<Key>) -> Key {
    let (label, generations) =
        described.map_or((String::new(), Generations::new()), |key| (key.label, key.generations));
    Key {
        label,
        form: KeyForm::Plain,
        created: plain.created,
        expires: None,
        scope: Vec::new(),
        generations,
        enabled: plain.enabled,
        is_self_made: false,
    }
}

/// The keys of a user that were not deleted or revoked, by access key.
pub fn list(accounts: &Accounts<'_>, standing: &Standing) -> Result<Vec<KeyInfo>, AccountError> {
    let mut names: BTreeSet<String> =
        keys_of_user(accounts.view, standing.id)?.into_iter().map(|(name, _)| name).collect();
    names.extend(entries_of(accounts.view, standing.id, Kind::Key)?.into_iter().map(|entry| entry.id.name));
    let mut keys = Vec::new();
    for name in names {
        keys.extend(KeyInfo::of_user(accounts, standing, &name)?.filter(|key| !key.is_revoked));
    }
    Ok(keys)
}
