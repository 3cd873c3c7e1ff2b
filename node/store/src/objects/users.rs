//! Users and their access keys: creates, lists, disables and deletes them.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use mucura_identity::{ROOT_NAME, ROOT_USER};
use mucura_metadata as metadata;
use mucura_metadata::{
    AccessKeyRecord, ChangeRootKey, CreateKey, CreateUser, DeleteKey, DeleteUser, NewKey, Rejection,
    RenameUser, RootKeyRecord, SetKeyEnabled, UserRecord,
};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::store::Store;

const ACCESS_KEY_CHARS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const SECRET_CHARS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// How many random ids are tried for a new user. Even a second one is hardly ever needed.
const DRAWS_MAX: usize = 8;

/// A new access key, of a new or an existing user. The secret key is returned here and never again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewUser {
    pub id: UserId,
    pub access_key: String,
    pub secret_key: String,
}

/// An access key and its secret key.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyPair {
    pub access_key: String,
    pub secret_key: String,
}

impl NodeKeys {
    /// Decrypts the secret key of an access key.
    pub(crate) fn open_secret(&self, access_key: &str, sealed: &[u8]) -> Result<String, StoreError> {
        let secret = self.site_keys().open(access_key.as_bytes(), sealed)?;
        String::from_utf8(secret).map_err(|_| StoreError::internal("a secret is not valid UTF-8"))
    }
}

impl Store {
    /// The access key of the root user: the last that [`Store::change_root_key`] has made, as far as this node has read
    /// of it, or else the one in the configuration.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn root_key(&self) -> Result<KeyPair, StoreError> {
        let Some(root) = self.metadata().read(|view| Ok(metadata::shared_keys(view)?.root)).await? else {
            let (access_key, secret_key) =
                (self.config().root_access_key.clone(), self.config().root_secret_key.clone());
            return Ok(KeyPair { access_key, secret_key });
        };
        let secret_key = self.node_keys().open_secret(&root.access_key, &root.sealed_secret)?;
        Ok(KeyPair { access_key: root.access_key, secret_key })
    }

    /// Gives the root user a new access key. The one before counts no more, on any node.
    ///
    /// # Errors
    /// `Unavailable`, `TimedOut`.
    pub async fn change_root_key(&self, deadline: Instant) -> Result<KeyPair, StoreError> {
        let (NewKey { access_key, sealed_secret }, secret_key) = self.new_key()?;
        let record = RootKeyRecord { access_key: access_key.clone(), sealed_secret };
        self.metadata().gateway.once(ChangeRootKey(record), deadline).await?;
        Ok(KeyPair { access_key, secret_key })
    }

    /// Creates a user with a first access key.
    ///
    /// # Errors
    /// Rejected: the name is taken.
    pub fn create_user<'a>(
        &'a self,
        name: &'a str,
        email: &'a str,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<NewUser, StoreError>> {
        Box::pin(async move {
            let (key, secret_key) = self.new_key()?;
            for _ in 0..DRAWS_MAX {
                let random = self.runtime().entropy.number().map_err(StoreError::internal)?;
                let (id, key) = (UserId::new(self.config().site, random), key.clone());
                let access_key = key.access_key.clone();
                let create = CreateUser { id, name: name.to_owned(), email: email.to_owned(), key };
                match self.metadata().gateway.once(create, deadline).await {
                    Ok(id) => return Ok(NewUser { id, access_key, secret_key }),
                    Err(StoreError::Rejected(Rejection::UserIdUnusable)) => {}
                    Err(error) => return Err(error),
                }
            }
            Err(StoreError::internal("all user IDs that were generated are already taken"))
        })
    }

    /// Gives a user another name. Access keys and policies go on to mean the same user.
    ///
    /// # Errors
    /// Rejected: there is no such user, or the name is taken.
    pub async fn rename_user(&self, user: UserId, name: &str, deadline: Instant) -> Result<(), StoreError> {
        let rename = RenameUser { user, name: name.to_owned() };
        self.metadata().gateway.once(rename, deadline).await
    }

    /// Deletes a user who owns no buckets.
    ///
    /// # Errors
    /// Rejected: there is no such user, or they own buckets.
    pub async fn delete_user(&self, user: UserId, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.once(DeleteUser { user }, deadline).await
    }

    /// Gives a user another access key.
    ///
    /// # Errors
    /// Rejected: no such user.
    pub async fn create_key(&self, user: UserId, deadline: Instant) -> Result<NewUser, StoreError> {
        let (key, secret_key) = self.new_key()?;
        let access_key = key.access_key.clone();
        self.metadata().gateway.once(CreateKey { user, key }, deadline).await?;
        Ok(NewUser { id: user, access_key, secret_key })
    }

    /// Removes an access key.
    ///
    /// # Errors
    /// Rejected: no such key.
    pub async fn delete_key(&self, access_key: &str, deadline: Instant) -> Result<(), StoreError> {
        let command = DeleteKey { access_key: access_key.to_owned() };
        self.metadata().gateway.once(command, deadline).await
    }

    /// Enables or disables an access key.
    ///
    /// # Errors
    /// Rejected: no such key.
    pub async fn set_key_enabled(
        &self,
        access_key: &str,
        enabled: bool,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let command = SetKeyEnabled { access_key: access_key.to_owned(), enabled };
        self.metadata().gateway.once(command, deadline).await
    }

    fn new_key(&self) -> Result<(NewKey, String), StoreError> {
        let mut random = [0u8; 57];
        self.runtime().entropy.fill(&mut random).map_err(StoreError::internal)?;
        let (for_access, for_secret) = random.split_at(17);
        let pick = |chars: &[u8], byte: &u8| char::from(chars[usize::from(*byte) % chars.len()]);
        let access_key: String =
            "MUC".chars().chain(for_access.iter().map(|b| pick(ACCESS_KEY_CHARS, b))).collect();
        let secret_key: String = for_secret.iter().map(|b| pick(SECRET_CHARS, b)).collect();
        let sealed = self.node_keys().site_keys().seal(
            access_key.as_bytes(),
            secret_key.as_bytes(),
            &*self.runtime().entropy,
        )?;
        Ok((NewKey { access_key, sealed_secret: sealed.into() }, secret_key))
    }
}

impl Fresh {
    /// All users.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn users(&self) -> Result<Vec<(UserId, UserRecord)>, StoreError> {
        Ok(self.read(metadata::users).await?.into_iter().collect())
    }

    /// The ids of the users who have these names. Names that nobody has are left out.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn user_ids(&self, names: BTreeSet<String>) -> Result<BTreeMap<String, UserId>, StoreError> {
        if names.is_empty() {
            return Ok(BTreeMap::new());
        }
        self.read(move |view| {
            let mut found = BTreeMap::new();
            for name in names {
                let id =
                    if name == ROOT_NAME { Some(ROOT_USER) } else { metadata::user_by_name(view, &name)? };
                found.extend(id.map(|id| (name, id)));
            }
            Ok(found)
        })
        .await
    }

    /// The names of these users. Users who do not exist are left out.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn user_names(&self, ids: BTreeSet<UserId>) -> Result<BTreeMap<UserId, String>, StoreError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        self.read(move |view| {
            let mut found = BTreeMap::new();
            for id in ids {
                let name = match id {
                    ROOT_USER => Some(ROOT_NAME.to_owned()),
                    id => metadata::user(view, id)?.map(|user| user.name),
                };
                found.extend(name.map(|name| (id, name)));
            }
            Ok(found)
        })
        .await
    }

    /// The record of a user; `None` if there is no such user.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn user(&self, id: UserId) -> Result<Option<UserRecord>, StoreError> {
        self.read(move |view| metadata::user(view, id)).await
    }

    /// The access keys of a user.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn keys(&self, id: UserId) -> Result<Vec<(String, AccessKeyRecord)>, StoreError> {
        self.read(move |view| metadata::keys_of_user(view, id)).await
    }
}
