//! The steps that copy an object to another name, and that delete the source of a move afterwards.

use http::HeaderName;
use mucura_access::Intent;
use mucura_metadata::VersionSummary;
use mucura_metadata::merge::Dot;
use mucura_s3_wire::dav::encode_path;
use mucura_s3_wire::request::OperationName;
use mucura_store::ObjectInfo;
use mucura_types::Order;

use crate::answer::quoted;
use crate::request::call::Call;
use crate::request::step::Step;

const COPY_SOURCE: HeaderName = HeaderName::from_static("x-amz-copy-source");
const SOURCE_IF_MATCH: HeaderName = HeaderName::from_static("x-amz-copy-source-if-match");
pub(crate) const STORAGE_CLASS: HeaderName = HeaderName::from_static("x-amz-storage-class");
pub(crate) const ENCRYPTION: HeaderName = HeaderName::from_static("x-amz-server-side-encryption");

/// One object with its present and its new key.
pub(crate) struct Item {
    from: String,
    to: String,
    summary: VersionSummary,
    order: Order,
    file: Dot,
    is_encrypted: bool,
}

pub(crate) fn intent(is_move: bool, to: &str) -> Intent<'_> {
    if is_move { Intent::Move { to } } else { Intent::Plain }
}

impl Item {
    /// Keeps only the summary, because the record of a small object includes its data.
    pub(crate) fn new(from: String, to: String, ObjectInfo { order, record }: &ObjectInfo) -> Self {
        let is_encrypted = record.attributes.encryption.is_some();
        Self {
            from,
            to,
            summary: record.summary.clone(),
            order: *order,
            file: record.file(*order),
            is_encrypted,
        }
    }

    /// Unlike a plain CopyObject, this keeps the storage class and the encryption, and a move keeps the file's identity.
    pub(crate) fn copy<'a>(&'a self, call: &'a Call<'a>, [from, to]: [&str; 2], is_move: bool) -> Step<'a> {
        let mut step = Step::new(call, OperationName::CopyObject, to, &self.to)
            .intending(intent(is_move, &self.to))
            .moving_file(is_move.then_some(self.file))
            .with(COPY_SOURCE, &encode_path(&format!("/{from}/{}", self.from)))
            .with(SOURCE_IF_MATCH, &quoted(self.summary.etag));
        if let Some(class) = &self.summary.storage_class {
            step = step.with(STORAGE_CLASS, class);
        }
        if self.is_encrypted { step.with(ENCRYPTION, "AES256") } else { step }
    }

    /// Fails if the source was replaced while it was copied, as deleting it would lose that write.
    pub(crate) fn deletion<'a>(&'a self, call: &'a Call<'a>, bucket: &str) -> Step<'a> {
        Step::new(call, OperationName::DeleteObject, bucket, &self.from)
            .intending(intent(true, &self.to))
            .only_of_version(self.order)
    }

    /// Whether this version is the copy that an interrupted move has made.
    pub(crate) fn is_copied_as(&self, ObjectInfo { order, record }: &ObjectInfo) -> bool {
        let (own, other) = (&self.summary, &record.summary);
        record.file(*order) == self.file && (other.size, other.adler32) == (own.size, own.adler32)
    }
}
