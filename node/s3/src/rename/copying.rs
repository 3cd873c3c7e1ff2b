//! The steps that copy an object to another name, and that delete the source of a move afterwards.

use futures_util::TryStreamExt as _;
use http::{HeaderName, HeaderValue};
use md5::{Digest as _, Md5};
use mucura_access::Intent;
use mucura_metadata::merge::Dot;
use mucura_metadata::{EncryptionMethod, VersionRecord, VersionSummary};
use mucura_s3_wire::dav::encode_path;
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;
use mucura_types::Order;

use crate::answer::quoted;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::step::Step;

const COPY_SOURCE: HeaderName = HeaderName::from_static("x-amz-copy-source");
const SOURCE_IF_MATCH: HeaderName = HeaderName::from_static("x-amz-copy-source-if-match");
const STORAGE_CLASS: HeaderName = HeaderName::from_static("x-amz-storage-class");
const ENCRYPTION: HeaderName = HeaderName::from_static("x-amz-server-side-encryption");
/// Each header of a customer's key, and the one that gives the same for the source of a copy.
const CUSTOMER_KEY: [(&str, &str); 3] = [
    (
        "x-amz-server-side-encryption-customer-algorithm",
        "x-amz-copy-source-server-side-encryption-customer-algorithm",
    ),
    ("x-amz-server-side-encryption-customer-key", "x-amz-copy-source-server-side-encryption-customer-key"),
    (
        "x-amz-server-side-encryption-customer-key-md5",
        "x-amz-copy-source-server-side-encryption-customer-key-md5",
    ),
];

/// One object with its present and its new key.
pub struct Item {
    from: String,
    to: String,
    summary: VersionSummary,
    order: Order,
    file: Dot,
    is_encrypted: bool,
    has_customer_key: bool,
}

pub fn intent(is_move: bool, to: &str) -> Intent<'_> {
    if is_move { Intent::Move { to } } else { Intent::Plain }
}

/// Whether the request names a storage class or an encryption for the destination, which a rename cannot change.
pub fn asks_for_copy(call: &Call<'_>) -> bool {
    let headers = call.facts.head.headers;
    headers.contains_key(STORAGE_CLASS) || headers.contains_key(ENCRYPTION) || brings_customer_key(call)
}

fn brings_customer_key(call: &Call<'_>) -> bool {
    CUSTOMER_KEY.iter().any(|(name, _)| call.facts.head.headers.contains_key(*name))
}

pub fn has_customer_key(version: &VersionRecord) -> bool {
    let encryption = version.attributes.encryption.as_ref();
    encryption.is_some_and(|encryption| matches!(encryption.method, EncryptionMethod::SseC { .. }))
}

/// Fails if the version can be copied only with a customer's key, which a rename does not have.
pub fn refuse_customer_key(key: &str, version: &VersionRecord) -> Result<(), S3Error> {
    if !has_customer_key(version) {
        return Ok(());
    }
    let message = format!(
        "{key} is encrypted with a customer's key. Send that key with a WebDAV MOVE, or copy the file with an S3 client."
    );
    Err(S3Error::with_message(ErrorCode::InvalidRequest, message))
}

impl Item {
    /// Keeps only the summary, because the record of a small object includes its data.
    pub fn new(from: String, to: String, ObjectInfo { order, record }: &ObjectInfo) -> Self {
        let is_encrypted = record.attributes.encryption.is_some();
        Self {
            from,
            to,
            summary: record.summary.clone(),
            order: *order,
            file: record.file(*order),
            is_encrypted,
            has_customer_key: has_customer_key(record),
        }
    }

    pub fn size(&self) -> u64 {
        self.summary.size
    }

    /// Unlike a plain CopyObject, this keeps the storage class and the encryption, and a move keeps the file's identity.
    /// A customer's key in the request encrypts the copy, and decrypts a source that needs one.
    pub fn copy<'a>(&'a self, call: &'a Call<'a>, [from, to]: [&str; 2], is_move: bool) -> Step<'a> {
        let mut step = Step::new(call, OperationName::CopyObject, to, &self.to)
            .intending(intent(is_move, &self.to))
            .moving_file(is_move.then_some(self.file))
            .with(COPY_SOURCE, &encode_path(&format!("/{from}/{}", self.from)))
            .with(SOURCE_IF_MATCH, &quoted(self.summary.etag));
        if let Some(class) = &self.summary.storage_class {
            step = step.with(STORAGE_CLASS, class);
        }
        for (name, of_source) in CUSTOMER_KEY {
            if self.has_customer_key
                && let Some(Ok(value)) = call.facts.head.headers.get(name).map(HeaderValue::to_str)
            {
                step = step.with(HeaderName::from_static(of_source), value);
            }
        }
        if self.is_encrypted && !brings_customer_key(call) { step.with(ENCRYPTION, "AES256") } else { step }
    }

    /// Fails if the source was replaced while it was copied, as deleting it would lose that write.
    pub fn deletion<'a>(&'a self, call: &'a Call<'a>, bucket: &str) -> Step<'a> {
        Step::new(call, OperationName::DeleteObject, bucket, &self.from)
            .intending(intent(true, &self.to))
            .only_of_version(self.order)
    }

    /// Whether this version is the same file, as the copy that an interrupted move has made is.
    pub fn is_same_file(&self, ObjectInfo { order, record }: &ObjectInfo) -> bool {
        record.file(*order) == self.file
    }
}

/// Whether the metadata of two versions allows that they have the same bytes.
pub fn may_have_same_bytes([one, other]: [&ObjectInfo; 2]) -> bool {
    let (one, other) = (&one.record.summary, &other.record.summary);
    let has_parts = one.etag.parts.or(other.etag.parts).is_some();
    (one.size, one.adler32) == (other.size, other.adler32) && (has_parts || one.etag == other.etag)
}

/// Whether two versions have the same bytes, so that a move may delete one of them.
///
/// Adler-32 often misses a small change, and the ETag of a multipart upload differs from that of its copy. Such versions
/// are therefore read. Nothing of them may be shown to the caller.
pub async fn have_same_bytes(
    call: &Call<'_>,
    [one, other]: [(&Bucket, &str, &ObjectInfo); 2],
) -> Result<bool, Failure> {
    if !may_have_same_bytes([one.2, other.2]) {
        return Ok(false);
    }
    Ok(one.2.record.summary.etag == other.2.record.summary.etag
        || md5_of(call, one).await? == md5_of(call, other).await?)
}

async fn md5_of(
    call: &Call<'_>,
    (bucket, key, info): (&Bucket, &str, &ObjectInfo),
) -> Result<[u8; 16], Failure> {
    let summary = &info.record.summary;
    if summary.etag.parts.is_none() {
        return Ok(summary.etag.md5);
    }
    let reader = call.fresh.reader_with_replicas(&bucket.record, key, info, None)?;
    let (mut stream, mut md5) = (reader.open(0..summary.size).await?, Md5::new());
    while let Some(piece) = stream.try_next().await? {
        md5 = call
            .shared
            .runtime
            .blocking
            .run(move || md5.chain_update(piece))
            .await
            .map_err(|_| ErrorCode::InternalError)?;
    }
    Ok(md5.finalize().into())
}
