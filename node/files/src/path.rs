//! Finds out whether a path is a file or a folder, as far as the caller may know.

use bytes::Bytes;
use http::Method;
use mucura_access::Intent;
use mucura_metadata::{ListPage, ListQuery};
use mucura_s3::front_end::{Bucket, Call, Failure, Granted, Key, Step, clash_error};
use mucura_s3_wire::request::{Address, OperationName};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;
use mucura_types::Timestamp;

use crate::facts::FolderFacts;

/// A path in a bucket. The key is empty for the bucket itself.
#[derive(Clone, Debug)]
pub struct Path {
    pub bucket: String,
    pub key: String,
    /// Set if the sync endpoint lists the path as a folder, which it may do even if no key has that prefix.
    pub listed: Option<FolderFacts>,
    /// Set if a sync client deletes this folder, and has none of the files that arrived after this time.
    pub known_through: Option<Timestamp>,
}

pub enum Resource {
    File(Box<ObjectInfo>),
    Folder(Folder),
}

/// A bucket, or a prefix that at least one key has.
pub struct Folder {
    /// The date of the first object in the tree, or else that of the bucket. It is shown if the folder has no record.
    pub modified_ms: u64,
}

impl Path {
    pub fn new(bucket: &str, key: &str) -> Self {
        Self { bucket: bucket.to_owned(), key: key.to_owned(), listed: None, known_through: None }
    }

    pub fn of(address: &Address) -> Option<Self> {
        Some(Self::new(address.bucket.as_deref()?, address.key.as_deref().unwrap_or_default()))
    }

    /// The path with repeated slashes as one, unless a file or folder has just this name.
    pub async fn resolved(self, call: &Call<'_>) -> Result<Self, Failure> {
        if !self.key.contains("//") && !self.key.starts_with('/') {
            return Ok(self);
        }
        match Box::pin(self.find(call)).await {
            Ok(_) => return Ok(self),
            // One who cannot see which of the two names exists must not delete the other.
            Err(failure) if failure.is_denial() && call.incoming.head.method == Method::DELETE => {
                return Ok(self);
            }
            Err(failure) if failure.is_missing() || failure.is_denial() => {}
            Err(failure) => return Err(failure),
        }
        let names: Vec<&str> = self.key.split('/').filter(|name| !name.is_empty()).collect();
        let end = if self.is_folder() && !names.is_empty() { "/" } else { "" };
        Ok(Self { key: names.join("/") + end, ..self })
    }

    /// Fails if the path has a name that listings leave out.
    pub fn check_names(&self) -> Result<(), Failure> {
        match self.key.split('/').any(|name| name == "." || name == "..") {
            true => {
                Err(S3Error::with_message(ErrorCode::BadRequest, "A file or folder cannot be named . or ..")
                    .into())
            }
            false => Ok(()),
        }
    }

    /// Fails if a listing could not show a new object at this path, or if the object would hide something.
    pub async fn check_new(&self, call: &Call<'_>, key: &Granted<Key>) -> Result<(), Failure> {
        if let Err(failure) = self.check_names()
            && key.find(&call.fresh, None).await?.is_none()
        {
            return Err(failure);
        }
        call.name_clash(&key.bucket, &key.name).await?.map_or(Ok(()), |clash| Err(clash_error(&clash)))
    }

    /// As [`Path::check_new`], before the upload is authorised.
    pub async fn check_upload(&self, call: &Call<'_>) -> Result<(), Failure> {
        let step = Step::new(call, OperationName::PutObject, &self.bucket, &self.key);
        let key = step.authorise().await?.2.key()?;
        self.check_new(call, &key).await
    }

    /// Whether the path cannot be a file by its form.
    pub fn is_folder(&self) -> bool {
        self.key.is_empty() || self.key.ends_with('/')
    }

    /// The key without a slash at its end.
    pub fn name(&self) -> &str {
        self.key.trim_end_matches('/')
    }

    /// The prefix of the keys in the folder with this path.
    pub fn prefix(&self) -> String {
        if self.is_folder() { self.key.clone() } else { format!("{}/", self.key) }
    }

    /// Finds the file or the folder. A file hides a folder of the same name, unless the path ends with a slash.
    pub async fn find(&self, call: &Call<'_>) -> Result<Resource, Failure> {
        if self.is_folder() {
            return self.folder_or(call, ErrorCode::AccessDenied.into()).await.map(Resource::Folder);
        }
        let step =
            Step::new(call, OperationName::HeadObject, &self.bucket, &self.key).intending(Intent::Stat);
        match step.authorise().await.and_then(|(_, _, subject)| subject.object()) {
            Ok(object) => Ok(Resource::File(Box::new(object.into_inner().info))),
            Err(failure) if failure.is_missing() || failure.is_denial() => {
                self.folder_or(call, failure).await.map(Resource::Folder)
            }
            Err(failure) => Err(failure),
        }
    }

    /// Finds the folder with this path. `of_file` says why there is no file, and counts if the folder is denied.
    pub async fn folder_or(&self, call: &Call<'_>, of_file: Failure) -> Result<Folder, Failure> {
        let bucket = match self.stat_folder(call).await {
            Err(failure) if failure.is_denial() => return Err(of_file),
            granted => granted?,
        };
        if let Some(listed) = &self.listed {
            return Ok(Folder { modified_ms: listed.modified_ms });
        }
        let first = self.first_keys(call, &bucket, 1).await?.objects.pop();
        let is_implied = self.key.is_empty() || bucket.leads_to_share(&self.key);
        match first.map(|object| object.summary.modified).or(is_implied.then_some(bucket.record.created)) {
            Some(modified) => Ok(Folder { modified_ms: modified.0 }),
            None if of_file.is_missing() || self.may_know_of_file(call).await? => Err(of_file),
            None => Err(S3Error::new(ErrorCode::NoSuchKey).field("Key", &self.key).into()),
        }
    }

    /// The grant to learn whether the folder has any keys.
    pub async fn stat_folder(&self, call: &Call<'_>) -> Result<Granted<Bucket>, Failure> {
        Step::listing(call, &self.bucket, &self.prefix(), false)?
            .intending(Intent::Stat)
            .authorise()
            .await?
            .2
            .bucket()
    }

    /// Whether the caller may list a file with this path. One who may list only the folder is told that nothing is
    /// there, whether or not such a file exists.
    async fn may_know_of_file(&self, call: &Call<'_>) -> Result<bool, Failure> {
        match Step::listing(call, &self.bucket, &self.key, false)?.authorise().await {
            Err(failure) if !failure.is_denial() => Err(failure),
            listed => Ok(listed.is_ok() && !self.is_folder()),
        }
    }

    /// Lists up to `max` objects of the folder's whole tree.
    pub async fn first_keys(
        &self,
        call: &Call<'_>,
        bucket: &Granted<Bucket>,
        max: usize,
    ) -> Result<ListPage, Failure> {
        let query =
            ListQuery { prefix: self.prefix().into(), delimiter: Bytes::new(), after: Bytes::new(), max };
        Ok(bucket.list(&call.fresh, query).await?)
    }
}

pub fn invalid(message: impl Into<String>) -> Failure {
    S3Error::with_message(ErrorCode::InvalidRequest, message.into()).into()
}

pub(crate) fn denied(message: &'static str) -> Failure {
    S3Error::with_message(ErrorCode::AccessDenied, message).into()
}
