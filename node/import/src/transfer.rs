//! Copies one version, and verifies it against the ETag and checksum of the source.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use mucura_backends::{Reply, ResponseBody, S3Request};
use mucura_metadata::imports::Severity;
use mucura_metadata::{
    Attributes, Checksum as ChecksumRecord, ETag, ImportStep, ImportedBody, ImportedVersion, PartRecord,
    VersionSummary,
};
use mucura_runtime::BoxFuture;
use mucura_s3::imported::{checksum_of_parts, object_attributes};
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan, Checksum, Digests};
use mucura_s3_wire::xml::foreign::ListedEntry;
use mucura_store::encryption::CustomerKey;
use mucura_store::{Body, BodyFailed, NewVersion, SealWith, StoreError, checksum_record};
use mucura_types::{Adler32, ChecksumAlgorithm, ChecksumType, Order, UserId, WriteId};
use tokio::time::{Instant, timeout};

use crate::error::ImportError;
use crate::job::READ_TIMEOUT;
use crate::layout::{Layout, guesses};
use crate::pass::Pass;
use crate::source::{TIMEOUT, failure, request_for, timed_out};

const PARTS_AT_ONCE: usize = 8;
/// How often a version is downloaded before its bytes count as wrong.
const DOWNLOADS_MAX: usize = 3;

fn md5(bytes: &[u8]) -> [u8; 16] {
    let mut hasher = BodyHasher::new(BodyPlan::default());
    hasher.update(bytes);
    hasher.finish().md5.unwrap_or_default()
}

/// A version at the source, as its `HEAD` has shown it.
#[derive(Clone)]
struct SourceObject<'a> {
    entry: &'a ListedEntry,
    get: S3Request,
    head: S3Request,
    etag: ETagCheck,
    checksum: Option<(Checksum, ChecksumType)>,
}

/// Decides by the ETag that a download gives whether its bytes are right.
#[derive(Clone)]
struct ETagCheck {
    /// The ETag at the source, if it has the form of one that the bytes give.
    listed: Option<ETag>,
    /// Stores that encrypt an object may give it an ETag that is no MD5.
    is_encrypted: bool,
    /// The ETags of the downloads that were rejected.
    rejected: Arc<Mutex<Vec<ETag>>>,
}

impl ETagCheck {
    /// If the listed ETag need not be that of the bytes, they need a matching checksum, or must have arrived twice.
    fn accepts(&self, etag: ETag, has_checksum: bool) -> bool {
        let may_differ = self.is_encrypted || self.listed.is_none_or(|listed| listed.parts != etag.parts);
        let mut rejected = self.rejected.lock().unwrap_or_else(PoisonError::into_inner);
        let is_right =
            Some(etag) == self.listed || (may_differ && (has_checksum || rejected.contains(&etag)));
        rejected.extend((!is_right).then_some(etag));
        is_right
    }
}

/// The bytes of an object or part on their way from the source.
struct Download {
    /// `None` if there are no bytes.
    body: Option<ResponseBody>,
    algorithm: Option<ChecksumAlgorithm>,
    /// `None` for a part, which is verified with all others.
    etag: Option<ETagCheck>,
    checksum: Option<Checksum>,
    error: Option<ImportError>,
}

impl Download {
    fn fail(&mut self, error: ImportError) -> BodyFailed {
        self.error = Some(error);
        BodyFailed
    }

    fn explain(&mut self, error: StoreError) -> ImportError {
        match (self.error.take(), error) {
            (Some(cause), _) => cause,
            (None, StoreError::Body) => {
                ImportError::refused("the source sent another number of bytes than it lists")
            }
            (None, error) => error.into(),
        }
    }
}

impl Body for Download {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<Bytes>, BodyFailed>> {
        Box::pin(async {
            let Some(body) = &mut self.body else { return Ok(None) };
            let next = timeout(TIMEOUT, body.next()).await.map_err(|_| timed_out());
            next.and_then(|next| next.map_err(ImportError::of_source)).map_err(|error| self.fail(error))
        })
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan { checksum: self.algorithm, ..BodyPlan::default() }
    }

    fn check(&mut self, digests: &Digests) -> Result<Option<ChecksumRecord>, BodyFailed> {
        let (etag, has_checksum) =
            (digests.md5.map(|md5| ETag { md5, parts: None }), self.checksum.is_some());
        let is_accepted = |check: &ETagCheck| etag.is_some_and(|etag| check.accepts(etag, has_checksum));
        if (has_checksum && self.checksum != digests.checksum) || !self.etag.as_ref().is_none_or(is_accepted)
        {
            return Err(self.fail(ImportError::Mismatch));
        }
        Ok(digests.checksum.as_ref().map(checksum_record))
    }
}

fn checksum_in(reply: &Reply) -> Option<(Checksum, ChecksumType)> {
    ChecksumAlgorithm::ALL.iter().find_map(|algorithm| {
        let text = reply.header(algorithm.header())?;
        let (value, kind) = text
            .split_once('-')
            .map_or((text, ChecksumType::FullObject), |(value, _)| (value, ChecksumType::Composite));
        Some((Checksum::from_base64(*algorithm, value)?, kind))
    })
}

/// Repeats a copy whose bytes could not be verified.
async fn until_verified<F: Future<Output = Result<ETag, ImportError>>>(
    copy: impl Fn() -> F,
) -> Result<ETag, ImportError> {
    for _ in 1..DOWNLOADS_MAX {
        match copy().await {
            Err(ImportError::Mismatch) => {}
            done => return done,
        }
    }
    copy().await
}

fn imported(
    entry: &ListedEntry,
    above: Option<Order>,
    owner: UserId,
    attributes: Attributes,
) -> ImportedVersion {
    let summary = VersionSummary {
        delete_marker: entry.is_delete_marker,
        null: entry.version == "null",
        size: entry.size,
        etag: ETag::default(),
        modified: entry.modified,
        owner,
        checksum: None,
        adler32: Adler32::default(),
        storage_class: attributes.storage_class.clone(),
    };
    let (key, former_id) = (entry.key.clone().into(), entry.version.clone());
    let former_etag = (!entry.is_delete_marker).then(|| entry.etag.clone());
    ImportedVersion {
        key,
        above,
        former_id,
        former_etag,
        summary,
        attributes,
        body: ImportedBody::DeleteMarker,
    }
}

impl Pass {
    /// Adds a version or delete marker above the version `above`.
    pub(crate) async fn transfer(
        &self,
        entry: &ListedEntry,
        above: Option<Order>,
    ) -> Result<(), ImportError> {
        if entry.is_delete_marker {
            let marker =
                imported(entry, above, self.owner_of(entry.owner.as_deref()).await?, Attributes::default());
            return Ok(self.store().import(self.id, ImportStep::Add(Box::new(marker))).await?);
        }
        let (object, reply, seal) = self.inspect(entry).await?;
        let Attributes { headers, user, .. } =
            object_attributes(&reply.headers).map_err(|error| ImportError::refused(error.message))?;
        let (owner, attributes) = self.changeable_attributes(entry, None).await?;
        let version = imported(entry, above, owner, Attributes { headers, user, ..attributes });
        let new = self.store().prepare_version(self.id, version, seal.as_ref())?;
        let etag = match object.etag.listed.and_then(|etag| etag.parts) {
            Some(count @ 1..) => self.copy_multipart(&object, &new, count).await?,
            _ => self.copy_whole(&object, &new).await?,
        };
        if Some(etag) != object.etag.listed {
            self.report_new_etag(entry, etag);
        }
        Ok(())
    }

    /// Fails as a transfer would if the source does not send the version, but downloads one byte at most.
    pub(crate) async fn check_readable(&self, entry: &ListedEntry) -> Result<(), ImportError> {
        let (object, ..) = self.inspect(entry).await?;
        self.source.with_retries(|| self.download(&object, Some(0..entry.size.min(1)))).await.map(drop)
    }

    pub(crate) fn report_new_etag(&self, entry: &ListedEntry, etag: ETag) {
        let reason = format!(
            "its ETag is {etag} here and {} at the source, so the ETag could not verify the copy",
            entry.etag
        );
        self.report(Severity::Differs, Some(entry), reason);
    }

    /// Sends `HEAD`, if need be with each of the customers' keys, and finds out how the version is to be encrypted here.
    async fn inspect<'a>(
        &self,
        entry: &'a ListedEntry,
    ) -> Result<(SourceObject<'a>, Reply, Option<SealWith>), ImportError> {
        let mut refusal = None;
        for index in 0..=self.customer_keys.len() {
            let key = index.checked_sub(1).and_then(|index| self.customer_keys.get(index));
            let [get, head] = [Method::GET, Method::HEAD].map(|method| self.pinned(method, entry, key));
            let reply = self.source.exchange(head.clone().header("x-amz-checksum-mode", "ENABLED")).await?;
            match reply.status.as_u16() {
                200 => {
                    let declared = seal_of(&reply, key)?;
                    let (listed, is_encrypted) = (entry.etag.parse().ok(), declared.is_some());
                    let (etag, checksum) =
                        (ETagCheck { listed, is_encrypted, rejected: Arc::default() }, checksum_in(&reply));
                    let seal = declared.or(self.encrypts_all.then_some(SealWith::Site));
                    return Ok((SourceObject { entry, get, head, etag, checksum }, reply, seal));
                }
                404 | 412 => {
                    return Err(ImportError::refused(
                        "it has changed at the source since it was listed: run another pass",
                    ));
                }
                400 if key.is_none() => {
                    refusal = Some(ImportError::refused(
                        "it is encrypted with a customer's key (SSE-C) that was not supplied",
                    ))
                }
                400 | 403 if key.is_some() => {}
                _ => return Err(failure(&reply)),
            }
        }
        Err(refusal.unwrap_or_else(|| ImportError::refused("the source denies access to it")))
    }

    /// A request that no other version can answer.
    fn pinned(&self, method: Method, entry: &ListedEntry, customer_key: Option<&[u8; 32]>) -> S3Request {
        let mut request = request_for(method, entry, self.is_versioned());
        if entry.version == "null" {
            request = request.header("if-match", format!("\"{}\"", entry.etag));
        }
        customer_key.into_iter().fold(request, |request, key| {
            request
                .header("x-amz-server-side-encryption-customer-algorithm", "AES256")
                .header("x-amz-server-side-encryption-customer-key", STANDARD.encode(key))
                .header("x-amz-server-side-encryption-customer-key-md5", STANDARD.encode(md5(key)))
        })
    }

    async fn download(
        &self,
        object: &SourceObject<'_>,
        range: Option<Range<u64>>,
    ) -> Result<Download, ImportError> {
        let body = match range {
            Some(range) if range.is_empty() => None,
            Some(range) => Some(self.source.open(object.get.clone().range(&range)).await?.body),
            None => Some(self.source.open(object.get.clone()).await?.body),
        };
        let algorithm = object.checksum.map(|(checksum, _)| checksum.algorithm());
        Ok(Download { body, algorithm, etag: None, checksum: None, error: None })
    }

    async fn copy_whole(&self, object: &SourceObject<'_>, new: &NewVersion) -> Result<ETag, ImportError> {
        let attempt = || -> BoxFuture<'_, _> {
            Box::pin(async {
                let _turn = self.transfers.acquire().await;
                let mut download = self.download(object, None).await?;
                download.etag = Some(object.etag.clone());
                download.checksum = object
                    .checksum
                    .filter(|(_, kind)| *kind == ChecksumType::FullObject)
                    .map(|(checksum, _)| checksum);
                self.store()
                    .import_whole(self.id, new, &mut download)
                    .await
                    .map_err(|error| download.explain(error))
            })
        };
        until_verified(|| self.source.with_retries(attempt)).await
    }

    async fn copy_multipart(
        &self,
        object: &SourceObject<'_>,
        new: &NewVersion,
        count: u16,
    ) -> Result<ETag, ImportError> {
        let size = object.entry.size;
        if let Some(layout) = self.source.layout(&object.get, &object.head, count, size).await? {
            return until_verified(|| self.copy_parts(object, new, &layout)).await;
        }
        // Only the ETag can confirm a guess, so it must match even if the object is encrypted. In Ceph it does.
        let strict =
            SourceObject { etag: ETagCheck { is_encrypted: false, ..object.etag.clone() }, ..object.clone() };
        for layout in guesses(count, size) {
            match self.copy_parts(&strict, new, &layout).await {
                Err(ImportError::Mismatch) => {}
                done => return done,
            }
        }
        self.copy_whole(object, new).await
    }

    /// Fails with `Mismatch`, and stores nothing, if these parts do not give the ETag and checksum of the source.
    async fn copy_parts(
        &self,
        object: &SourceObject<'_>,
        new: &NewVersion,
        layout: &Layout,
    ) -> Result<ETag, ImportError> {
        let upload = self.store().begin_import_upload(self.id, new).await?;
        let copied = self.fill_upload(object, new, upload, layout).await;
        if copied.is_err() {
            // If this fails too, the next pass aborts the upload.
            self.store()
                .abort_upload(self.id.bucket, &object.entry.key, upload, Instant::now() + READ_TIMEOUT)
                .await
                .ok();
        }
        copied
    }

    async fn fill_upload(
        &self,
        object: &SourceObject<'_>,
        new: &NewVersion,
        upload: WriteId,
        layout: &Layout,
    ) -> Result<ETag, ImportError> {
        let (mut transfers, mut start) = (Vec::new(), 0);
        for &(number, size) in layout {
            transfers.push(self.copy_part(object, new, (upload, number), start..start + size));
            start += size;
        }
        let parts: Vec<PartRecord> = stream::iter(transfers).buffered(PARTS_AT_ONCE).try_collect().await?;
        let digests: Vec<u8> = parts.iter().flat_map(|part| part.md5).collect();
        let etag = ETag { md5: md5(&digests), parts: u16::try_from(parts.len()).ok() };
        // Some stores write a composite checksum without its number of parts.
        let kinds = [ChecksumType::FullObject, ChecksumType::Composite];
        let checksum = match object.checksum {
            None => checksum_of_parts(None, &parts),
            Some((wanted, _)) => kinds
                .into_iter()
                .filter_map(|kind| checksum_of_parts(Some((wanted.algorithm(), kind)), &parts))
                .find(|record| record.value == wanted.as_bytes()),
        };
        let has_checksum = object.checksum.is_some();
        if (has_checksum && checksum.is_none()) || !object.etag.accepts(etag, has_checksum) {
            return Err(ImportError::Mismatch);
        }
        self.store().import_parts(self.id, new, (upload, &parts), (etag, checksum)).await?;
        Ok(etag)
    }

    async fn copy_part(
        &self,
        object: &SourceObject<'_>,
        new: &NewVersion,
        (upload, number): (WriteId, u16),
        range: Range<u64>,
    ) -> Result<PartRecord, ImportError> {
        let attempt = || -> BoxFuture<'_, _> {
            Box::pin(async {
                let _turn = self.transfers.acquire().await;
                let mut download = self.download(object, Some(range.clone())).await?;
                let part = (upload, number, range.end - range.start);
                self.store()
                    .import_part(self.id, new, part, &mut download)
                    .await
                    .map_err(|error| download.explain(error))
            })
        };
        self.source.with_retries(attempt).await
    }
}

/// How the source says that it has encrypted the object.
fn seal_of(reply: &Reply, customer_key: Option<&[u8; 32]>) -> Result<Option<SealWith>, ImportError> {
    if let Some(key) = customer_key {
        return Ok(Some(SealWith::Customer {
            key: Box::new(CustomerKey::new(key).map_err(ImportError::refused)?),
            md5: md5(key),
        }));
    }
    Ok(reply.header("x-amz-server-side-encryption").map(|method| {
        match reply.header("x-amz-server-side-encryption-aws-kms-key-id") {
            Some(key_id) if method.starts_with("aws:kms") => SealWith::Kms { key_id: key_id.to_owned() },
            _ => SealWith::Site,
        }
    }))
}
