//! The operations that imports need: they store versions with the dates and attributes of another store.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use mucura_identity::ROOT_USER;
use mucura_metadata::imports::{self, ImportSource};
use mucura_metadata::{
    Attributes, CancelImport, Checksum, CreateUpload, ETag, Encryption, Event, ExecuteError, FinishImport,
    Import, ImportEvents, ImportStep, ImportUser, ImportedBody, ImportedKey, ImportedVersion, NewKey, Origin,
    PartRecord, PutPart, StartImport, View, Written, user_by_key,
};
use mucura_runtime::BoxFuture;
use mucura_types::{BucketId, S3Endpoint, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::body::digest::Sums;
use crate::body::note::BodyOf;
use crate::body::request_body::{Body, BodySize};
use crate::chunk_io::write::Label;
use crate::encryption::DataKey;
use crate::encryption::encrypted::SealWith;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::users::KeyPair;
use crate::store::Store;

const TIMEOUT: Duration = Duration::from_secs(30);
/// The purpose for which the site key encrypts [`ImportSecrets`].
const SECRETS_PURPOSE: &[u8] = b"import";

#[derive(Clone, Serialize, Deserialize)]
pub struct ImportSecrets {
    pub secret_key: String,
    /// The keys that are tried for SSE-C objects.
    pub customer_keys: Vec<[u8; 32]>,
}

/// One pass over an importing bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImportPass {
    pub bucket: BucketId,
    pub pass: u32,
}

/// A version on its way into the bucket. Its ETag and checksums are filled in from its bytes.
pub struct NewVersion {
    pub version: ImportedVersion,
    data_key: Option<DataKey>,
}

pub struct UserToImport {
    pub former_id: String,
    pub name: String,
    pub email: String,
    pub created: Option<Timestamp>,
    pub keys: Vec<KeyToImport>,
    pub merges: bool,
}

pub struct KeyToImport {
    pub pair: KeyPair,
    pub enabled: bool,
    pub created: Option<Timestamp>,
}

impl Store {
    /// Creates a bucket in the importing state, or begins another pass over it.
    pub async fn start_import(
        &self,
        (name, owner): (&str, UserId),
        endpoint: S3Endpoint,
        secrets: &ImportSecrets,
        users: BTreeMap<String, UserId>,
        skips_policy: bool,
    ) -> Result<BucketId, StoreError> {
        let (keys, plain) = (self.node_keys(), postcard::to_vec(secrets).map_err(StoreError::internal)?);
        let sealed_secrets = keys.site_keys().seal(SECRETS_PURPOSE, &plain, &*keys.entropy)?.into();
        let start = StartImport {
            name: name.to_owned(),
            owner,
            source: ImportSource { endpoint, sealed_secrets, users, skips_policy },
        };
        self.metadata().gateway.once(start, Instant::now() + TIMEOUT).await
    }

    /// The buckets that are importing or were imported, by this node's copy of the metadata.
    pub async fn imports(&self) -> Result<Vec<(BucketId, imports::ImportProgress)>, StoreError> {
        self.metadata().read(imports::all_imports).await
    }

    pub fn import_secrets(&self, source: &ImportSource) -> Result<ImportSecrets, StoreError> {
        let plain = self.node_keys().site_keys().open(SECRETS_PURPOSE, &source.sealed_secrets)?;
        postcard::from_bytes(&plain).map_err(StoreError::internal)
    }

    pub async fn import(
        &self,
        ImportPass { bucket, pass }: ImportPass,
        step: ImportStep,
    ) -> Result<(), StoreError> {
        self.metadata().gateway.once(Import { bucket, pass, step }, Instant::now() + TIMEOUT).await
    }

    pub async fn finish_import(&self, ImportPass { bucket, pass }: ImportPass) -> Result<(), StoreError> {
        self.metadata().gateway.once(FinishImport { bucket, pass }, Instant::now() + TIMEOUT).await
    }

    pub async fn cancel_import(&self, bucket: BucketId) -> Result<(), StoreError> {
        self.metadata().gateway.once(CancelImport { bucket }, Instant::now() + TIMEOUT).await
    }

    pub async fn import_events(&self, queue: String, events: Vec<Event>) -> Result<(), StoreError> {
        self.metadata()
            .gateway
            .once(ImportEvents { queue, owner: ROOT_USER, events }, Instant::now() + TIMEOUT)
            .await
    }

    /// Gives a version its data key, if it is to be encrypted.
    pub fn prepare_version(
        &self,
        pass: ImportPass,
        mut version: ImportedVersion,
        seal: Option<&SealWith>,
    ) -> Result<NewVersion, StoreError> {
        let key = String::from_utf8_lossy(&version.key);
        let wrapped = seal.map(|with| self.node_keys().new_data_key(with, pass.bucket, &key)).transpose()?;
        let (data_key, encryption): (Option<DataKey>, Option<Encryption>) = wrapped.unzip();
        version.attributes.encryption = encryption;
        Ok(NewVersion { version, data_key })
    }

    /// Stores and commits a version of one body. `body` must check the digests. An ETag that differs from the one in
    /// `former_etag` is kept as the former one. Returns the ETag.
    pub fn import_whole<'a>(
        &'a self,
        pass: ImportPass,
        new: &'a NewVersion,
        body: &'a mut dyn Body,
    ) -> BoxFuture<'a, Result<ETag, StoreError>> {
        Box::pin(async move {
            let (size, mut version) = (new.version.summary.size, new.version.clone());
            let (stored, seal, digests) = self
                .objects()
                .store_body(
                    body,
                    BodySize::Exact(size),
                    new.data_key.as_ref(),
                    self.import_label(pass, new, size),
                )
                .await?;
            let Sums { md5, sums, checksum } = Sums::of(&digests, body.check(&digests)?)?;
            let etag = ETag { md5, parts: None };
            set_digests(&mut version, etag, Some(checksum));
            version.summary.adler32 = sums.adler32;
            let command = |written: Written| {
                let version =
                    ImportedVersion { body: ImportedBody::Whole { written, seal }, ..version.clone() };
                Import { bucket: pass.bucket, pass: pass.pass, step: ImportStep::Add(Box::new(version)) }
            };
            self.objects().commit(stored, &Origin::default(), command).await.map(|()| etag)
        })
    }

    /// Begins the upload that collects the parts of a version.
    pub async fn begin_import_upload(
        &self,
        pass: ImportPass,
        new: &NewVersion,
    ) -> Result<WriteId, StoreError> {
        let upload = self.metadata().gateway.session(Instant::now() + TIMEOUT).await?.next_write();
        let (key, owner) = (new.version.key.clone(), new.version.summary.owner);
        let create = CreateUpload {
            bucket: pass.bucket,
            key,
            upload,
            initiator: owner,
            owner,
            attributes: Attributes::default(),
            checksum: None,
        };
        self.import(pass, ImportStep::BeginUpload(create)).await.map(|()| upload)
    }

    pub fn import_part<'a>(
        &'a self,
        pass: ImportPass,
        new: &'a NewVersion,
        (upload, number, size): (WriteId, u16, u64),
        body: &'a mut dyn Body,
    ) -> BoxFuture<'a, Result<PartRecord, StoreError>> {
        Box::pin(async move {
            let (stored, seal, digests) = self
                .objects()
                .store_body(
                    body,
                    BodySize::Exact(size),
                    new.data_key.as_ref(),
                    self.import_label(pass, new, size),
                )
                .await?;
            let Sums { md5, sums, checksum } = Sums::of(&digests, body.check(&digests)?)?;
            let command = |body: Written| {
                let (bucket, key, checksum) = (pass.bucket, new.version.key.clone(), Some(checksum.clone()));
                let part = PutPart { bucket, key, upload, number, size, md5, checksum, sums, body, seal };
                Import { bucket, pass: pass.pass, step: ImportStep::Part(part) }
            };
            self.objects().commit(stored, &Origin::default(), command).await?;
            let (modified, body) =
                (new.version.summary.modified, mucura_metadata::Body::Inline(Bytes::new()));
            Ok(PartRecord { size, md5, modified, checksum: Some(checksum), sums, body, seal })
        })
    }

    /// Commits a version whose parts are stored.
    pub async fn import_parts(
        &self,
        pass: ImportPass,
        new: &NewVersion,
        (upload, parts): (WriteId, &[PartRecord]),
        (etag, checksum): (ETag, Option<Checksum>),
    ) -> Result<(), StoreError> {
        let mut version = ImportedVersion { body: ImportedBody::Parts(upload), ..new.version.clone() };
        set_digests(&mut version, etag, checksum);
        version.summary.adler32 =
            parts.iter().fold(Default::default(), |sum: mucura_types::Adler32, part| {
                sum.followed_by(part.sums.adler32, part.size)
            });
        self.import(pass, ImportStep::Add(Box::new(version))).await
    }

    fn import_label(&self, pass: ImportPass, new: &NewVersion, size: u64) -> Label {
        let ImportedVersion { key, summary, .. } = &new.version;
        // A rebuilt site must not take these shards for a new object: another pass copies them again.
        let note = self.objects().body_note(BodySize::Exact(size), BodyOf::OtherSite);
        let (key, class) = (String::from_utf8_lossy(key).into_owned(), summary.storage_class.clone());
        Label { bucket: pass.bucket, owner: summary.owner, key, note, class }
    }

    /// Creates a user with existing keys. A user of a site of format version 0 keeps the id that S3 clients see.
    pub async fn import_user(&self, user: UserToImport) -> Result<UserId, StoreError> {
        let (site, keys) = (self.config().site, self.node_keys());
        let seal = |KeyToImport { pair, enabled, created }| {
            let sealed = keys.site_keys().seal(
                pair.access_key.as_bytes(),
                pair.secret_key.as_bytes(),
                &*keys.entropy,
            )?;
            Ok(ImportedKey {
                key: NewKey { access_key: pair.access_key, sealed_secret: sealed.into() },
                enabled,
                created,
            })
        };
        let UserToImport { former_id, name, email, created, merges, .. } = user;
        let kept = former_id.parse::<UserId>().ok().filter(|former| former.internal(site) != *former);
        let id = match kept {
            Some(former) => former.internal(site),
            None => UserId::new(site, keys.entropy.number().map_err(StoreError::internal)?),
        };
        let keys = user.keys.into_iter().map(seal).collect::<Result<_, StoreError>>()?;
        self.metadata()
            .gateway
            .once(ImportUser { id, former_id, name, email, created, keys, merges }, Instant::now() + TIMEOUT)
            .await
    }
}

fn set_digests(version: &mut ImportedVersion, etag: ETag, checksum: Option<Checksum>) {
    version.former_etag.take_if(|former| former.parse() == Ok(etag));
    (version.summary.etag, version.summary.checksum) = (etag, checksum);
}

impl Fresh {
    /// Reads the metadata for an import, which compares whole histories.
    pub async fn scan<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    ) -> Result<T, StoreError> {
        self.store.metadata().scan(read).await
    }

    /// The id of the version that had the id `former` before it was imported.
    pub async fn imported_version_id(
        &self,
        bucket: &str,
        key: &str,
        former: &str,
    ) -> Result<Option<String>, StoreError> {
        let Some(bucket) = self.bucket(bucket).await?.filter(|_| !former.is_empty() && former != "null")
        else {
            return Ok(None);
        };
        let (key, former) = (key.to_owned(), former.to_owned());
        let found = self
            .store
            .metadata()
            .look_up(move |view| imports::former_version(view, bucket.id, key.as_bytes(), &former));
        Ok(found.await?.map(|version| version.order.to_string()))
    }

    /// An enabled key that was imported with the user who had this id at the source.
    pub async fn imported_key(&self, former_id: &str) -> Result<Option<KeyPair>, StoreError> {
        let former_id = former_id.to_owned();
        let read = self.read(move |view| {
            let Some(access_key) = imports::former_user(view, &former_id)?.and_then(|user| user.access_key)
            else {
                return Ok(None);
            };
            Ok(user_by_key(view, &access_key)?
                .filter(|record| record.enabled)
                .map(|record| (access_key, record)))
        });
        let Some((access_key, record)) = read.await? else { return Ok(None) };
        Ok(Some(KeyPair {
            secret_key: self.store.node_keys().open_secret(&access_key, &record.sealed_secret)?,
            access_key,
        }))
    }
}
