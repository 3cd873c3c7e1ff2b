//! Reads for a request: they see everything that was committed before the request arrived.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_consensus::ConsensusError;
use mucura_metadata as metadata;
use mucura_metadata::{AccessKeyRecord, BucketDocument, BucketRecord, ExecuteError, VersionId, View};
use mucura_types::{BucketId, UserId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::object::ObjectInfo;
use crate::objects::users::{ROOT_NAME, ROOT_USER};
use crate::site::metadata::Read;
use crate::site::settings::{ENCRYPT_ALL, SiteSettings};
use crate::store::Store;

/// Reads metadata for one request. This node has applied everything that was committed before the request
/// arrived, so what is read here is linearizable.
pub struct Fresh {
    pub(crate) store: Store,
    pub(crate) deadline: Instant,
    found: FoundRows,
}

/// The user whose access key signed a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    pub user: UserId,
    pub name: String,
    /// The secret key, with which the client made its signature.
    pub secret: String,
}

/// The names in a request for which [`Fresh::look_up`] reads the rows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Names<'a> {
    /// The access key that signed the request; `None` if the request is anonymous.
    pub access_key: Option<&'a str>,
    pub bucket: Option<&'a str>,
    /// The key of an object in `bucket`, if the request will need its newest version.
    pub key: Option<&'a str>,
}

impl Store {
    /// Waits until this node has applied everything that was committed before this call, and returns the
    /// reader for a request.
    ///
    /// # Errors
    /// `Unavailable`: no quorum answered before the deadline.
    pub fn fresh(&self, deadline: Instant) -> BoxFuture<'_, Result<Fresh, StoreError>> {
        Box::pin(async move {
            // Nothing was changed, so every error here is `Unavailable`: the client may try again.
            let limit = deadline.saturating_duration_since(Instant::now());
            let no_quorum = |error| match error {
                ConsensusError::Timeout => {
                    StoreError::unavailable("no quorum: a majority of the voters did not respond in time")
                }
                other => StoreError::unavailable(other),
            };
            self.metadata().consensus.linearize(limit).await.map_err(no_quorum)?;
            Ok(Fresh { store: self.clone(), deadline, found: FoundRows::default() })
        })
    }
}

impl Fresh {
    /// The time by which the request must be done with the metadata.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Reads all rows that a request names at once, and remembers them: [`Fresh::bucket`], [`Fresh::policy`]
    /// and [`Fresh::object`] then answer from memory for these names, and read the metadata for others.
    /// Returns the user of the access key; `None` if there is no such key or it is disabled.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub fn look_up<'a>(
        &'a mut self,
        names: Names<'a>,
    ) -> BoxFuture<'a, Result<Option<Principal>, StoreError>> {
        Box::pin(async move {
            let access_key = names.access_key.map(str::to_owned);
            let (bucket, key) = (names.bucket.map(str::to_owned), names.key.map(str::to_owned));
            let (signer, found) = self
                .read(move |view| {
                    let signer = access_key.map(|key| signer(view, &key)).transpose()?.flatten();
                    Ok((signer, FoundRows::read(view, bucket, key)?))
                })
                .await?;
            self.found = found;
            let (Some(signer), Some(access_key)) = (signer, names.access_key) else { return Ok(None) };
            Ok(match signer {
                Signer::Known { user, name, sealed_secret } => Some(Principal {
                    user,
                    name,
                    secret: self.store.node_keys().open_secret(access_key, &sealed_secret)?,
                }),
                Signer::AsConfigured => {
                    (access_key == self.store.config().root_access_key).then(|| Principal {
                        user: ROOT_USER,
                        name: ROOT_NAME.to_owned(),
                        secret: self.store.config().root_secret_key.clone(),
                    })
                }
            })
        })
    }

    /// Whether the site encrypts every new object.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn encrypts_all(&self) -> Result<bool, StoreError> {
        Ok(self.settings().await?.is_on(&ENCRYPT_ALL))
    }

    /// The settings that hold at the site now.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn settings(&self) -> Result<SiteSettings, StoreError> {
        self.store.metadata().settings().await
    }

    /// The record of a bucket. It costs no read if [`Fresh::look_up`] found it.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn bucket(&self, name: &str) -> Result<Option<BucketRecord>, StoreError> {
        if let Some((found_name, record)) = &self.found.bucket
            && found_name == name
        {
            return Ok(record.clone());
        }
        let name = name.to_owned();
        self.read(move |view| metadata::bucket(view, &name)).await
    }

    /// The policy document of a bucket. It costs no read if [`Fresh::look_up`] found it.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn policy(&self, bucket: &BucketRecord) -> Result<Option<Bytes>, StoreError> {
        match &self.found.policy {
            Some((of, policy)) if *of == bucket.id => Ok(Some(policy.clone())),
            _ => self.document(bucket, BucketDocument::Policy).await,
        }
    }

    /// A version of an object, or its newest one, which may be a delete marker. The newest version costs no
    /// read if [`Fresh::look_up`] found it.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn object(
        &self,
        bucket: BucketId,
        key: &str,
        version: Option<VersionId>,
    ) -> Result<Option<ObjectInfo>, StoreError> {
        if let Some((of, found_key, object)) = &self.found.object
            && *of == bucket
            && found_key == key
            && version.is_none()
        {
            return Ok(object.clone());
        }
        let key = key.to_owned();
        self.read(move |view| object_of(view, bucket, &key, version)).await
    }

    pub(crate) fn read<T, R>(&self, read: R) -> Read<'_, T>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        self.store.metadata().read(read)
    }
}

/// The rows that [`Fresh::look_up`] found, each with the name or id that it was looked up by.
#[derive(Default)]
struct FoundRows {
    bucket: Option<(String, Option<BucketRecord>)>,
    policy: Option<(BucketId, Bytes)>,
    object: Option<(BucketId, String, Option<ObjectInfo>)>,
}

impl FoundRows {
    fn read(view: &dyn View, bucket: Option<String>, key: Option<String>) -> Result<Self, ExecuteError> {
        let Some(name) = bucket else { return Ok(Self::default()) };
        let record = metadata::bucket(view, &name)?;
        let (mut policy, mut object) = (None, None);
        if let Some(bucket) = &record {
            if bucket.has(BucketDocument::Policy) {
                let text = metadata::bucket_document(view, bucket.id, BucketDocument::Policy)?;
                policy = text.map(|text| (bucket.id, text));
            }
            if let Some(key) = key {
                let found = object_of(view, bucket.id, &key, None)?;
                object = Some((bucket.id, key, found));
            }
        }
        Ok(Self { bucket: Some((name, record)), policy, object })
    }
}

/// Who signs with an access key.
enum Signer {
    Known {
        user: UserId,
        name: String,
        sealed_secret: Bytes,
    },
    /// The root user, if the key is the one in the configuration: no other has taken its place.
    AsConfigured,
}

/// Finds who has an access key; `None` if nobody has it, or if it is disabled.
fn signer(view: &dyn View, access_key: &str) -> Result<Option<Signer>, ExecuteError> {
    if let Some(AccessKeyRecord { user, enabled, sealed_secret, .. }) =
        metadata::user_by_key(view, access_key)?
    {
        let name = metadata::user(view, user)?.map(|user| user.name).unwrap_or_default();
        return Ok(enabled.then_some(Signer::Known { user, name, sealed_secret }));
    }
    Ok(match metadata::shared_keys(view)?.root {
        None => Some(Signer::AsConfigured),
        Some(root) => (root.access_key == access_key).then(|| Signer::Known {
            user: ROOT_USER,
            name: ROOT_NAME.to_owned(),
            sealed_secret: root.sealed_secret,
        }),
    })
}

fn object_of(
    view: &dyn View,
    bucket: BucketId,
    key: &str,
    version: Option<VersionId>,
) -> Result<Option<ObjectInfo>, ExecuteError> {
    let found = match version {
        Some(id) => metadata::version(view, bucket, key.as_bytes(), id)?,
        None => metadata::newest_version(view, bucket, key.as_bytes())?,
    };
    Ok(found.map(|(order, record)| ObjectInfo { order, record }))
}
