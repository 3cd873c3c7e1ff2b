//! Reads for a request: they see everything that was committed before the request arrived.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_consensus::ConsensusError;
use mucura_identity::authenticate::{Candidate, signer};
use mucura_identity::{AccountError, Denial};
use mucura_metadata as metadata;
use mucura_metadata::{BucketDocument, BucketRecord, ExecuteError, VersionId, View};
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::object::ObjectInfo;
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

/// The names in a request for which [`Fresh::look_up`] reads the rows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Names<'a> {
    /// The access key that signed the request; `None` if the request is anonymous.
    pub access_key: Option<&'a str>,
    pub session_token: Option<&'a str>,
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
    /// Another reader for a later step of the same request. It remembers no records, and waits for nothing.
    pub fn fork(&self, deadline: Instant) -> Self {
        Self { store: self.store.clone(), deadline, found: FoundRows::default() }
    }

    /// The time by which the request must be done with the metadata.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Reads all rows that a request names at once, and remembers them: [`Fresh::bucket`], [`Fresh::policy`]
    /// and [`Fresh::object`] then answer from memory for these names, and read the metadata for others.
    /// Returns the candidate for the access key, or why it is not accepted; `None` for an anonymous request.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub fn look_up<'a>(
        &'a mut self,
        names: Names<'a>,
    ) -> BoxFuture<'a, Result<Option<Result<Candidate, Denial>>, StoreError>> {
        Box::pin(async move {
            let [access_key, token, bucket, key] =
                [names.access_key, names.session_token, names.bucket, names.key]
                    .map(|name| name.map(str::to_owned));
            let store = self.store.clone();
            let (signer, found) = self
                .store
                .metadata()
                .look_up(move |view| {
                    let signer = access_key.map(|key| signer(&store.accounts(view), &key, token.as_deref()));
                    Ok((signer, FoundRows::read(view, bucket, key)?))
                })
                .await?;
            self.found = found;
            match signer {
                None => Ok(None),
                Some(Ok(candidate)) => Ok(Some(Ok(candidate))),
                Some(Err(AccountError::Denied(denial))) => Ok(Some(Err(denial))),
                Some(Err(AccountError::Metadata(error))) => Err(error.into()),
                Some(Err(error)) => Err(StoreError::internal(error)),
            }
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
        self.store.metadata().look_up(move |view| metadata::bucket(view, &name)).await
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
