//! Reads what the head of a request says about its body: length, framing, and the digests that it must have.

use crate::checksum::{BodyChecksum, ContentMd5, ExpectedChecksum};
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::request::Target;
use crate::sigv4::PayloadMode;

/// The most bytes of an object or a part that one request uploads: 5 GiB.
pub const OBJECT_PART_LEN_MAX: u64 = 5 << 30;
/// The most bytes of a file that a WebDAV request uploads or copies: 10,000 parts of 5 GiB.
pub const FILE_LEN_MAX: u64 = 50_000 << 30;

/// The length of the payload, without framing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyLen {
    Exactly(u64),
    /// The length is not known before the body ends (`Transfer-Encoding: chunked`); this is the most that is
    /// accepted.
    UpTo(u64),
}

impl BodyLen {
    pub fn most(self) -> u64 {
        match self {
            Self::Exactly(len) | Self::UpTo(len) => len,
        }
    }
}

/// What the head says about the body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestBody {
    pub len: BodyLen,
    /// Framing and signature, from `x-amz-content-sha256`. The verified claim has the same value.
    pub payload: PayloadMode,
    pub md5: Option<ContentMd5>,
    pub checksum: Option<BodyChecksum>,
}

impl RequestBody {
    /// The body of an upload. Fails with `EntityTooLarge`, and with `MissingContentLength` if the head says
    /// in no way where the body ends.
    pub(super) fn of_upload(target: &Target<'_>, max_len: u64) -> Result<Self, S3Error> {
        let body = Self::read(target, BodyChecksum::from_head(target.head)?)?;
        let len = match body.len {
            Some(len) => BodyLen::Exactly(len),
            None if is_framed(target.head) => BodyLen::UpTo(max_len),
            None => return Err(ErrorCode::MissingContentLength.into()),
        };
        if len.most() > max_len {
            return Err(too_large(len.most(), max_len));
        }
        Ok(body.with_len(len))
    }

    /// A body that is a document, such as XML, or empty. Fails with `MaxMessageLengthExceeded` if it has more
    /// than `max_len` bytes.
    pub(super) fn of_document(
        target: &Target<'_>,
        checksum: Option<BodyChecksum>,
        max_len: usize,
    ) -> Result<Self, S3Error> {
        let body = Self::read(target, checksum)?;
        let len = match body.len {
            Some(len) => len,
            None if is_framed(target.head) => return Err(ErrorCode::MissingContentLength.into()),
            None => 0,
        };
        if usize::try_from(len).map_or(true, |len| len > max_len) {
            return Err(S3Error::document_too_long(max_len));
        }
        Ok(body.with_len(BodyLen::Exactly(len)))
    }

    fn read(target: &Target<'_>, checksum: Option<BodyChecksum>) -> Result<Unmeasured, S3Error> {
        let head = target.head;
        let payload = match head.header("x-amz-content-sha256")? {
            Some(value) => PayloadMode::parse(value)?,
            None => PayloadMode::Unsigned,
        };
        let len = if payload.is_chunked() {
            let len = length(head, "x-amz-decoded-content-length")?;
            Some(len.ok_or(ErrorCode::MissingContentLength)?)
        } else {
            length(head, "content-length")?
        };
        let trailer = matches!(checksum, Some(BodyChecksum { expected: ExpectedChecksum::Trailer, .. }));
        let has_trailers =
            matches!(payload, PayloadMode::StreamingSignedTrailer | PayloadMode::StreamingUnsignedTrailer);
        if trailer && !has_trailers {
            return Err(S3Error::with_message(
                ErrorCode::InvalidRequest,
                "x-amz-content-sha256 does not allow the trailers that x-amz-trailer announces.",
            ));
        }
        Ok(Unmeasured { len, payload, md5: ContentMd5::from_head(head)?, checksum })
    }
}

/// A body whose length was not compared with any limit. The length is `None` if no header gives it.
struct Unmeasured {
    len: Option<u64>,
    payload: PayloadMode,
    md5: Option<ContentMd5>,
    checksum: Option<BodyChecksum>,
}

impl Unmeasured {
    fn with_len(self, len: BodyLen) -> RequestBody {
        RequestBody { len, payload: self.payload, md5: self.md5, checksum: self.checksum }
    }
}

/// Whether the framing of HTTP marks the end of the body, so that no header needs to give its length.
fn is_framed(head: &RequestHead<'_>) -> bool {
    head.headers.contains_key(http::header::TRANSFER_ENCODING)
}

/// The error for an upload of `len` bytes.
fn too_large(len: u64, max_len: u64) -> S3Error {
    S3Error::new(ErrorCode::EntityTooLarge)
        .field("ProposedSize", len.to_string())
        .field("MaxSizeAllowed", max_len.to_string())
}

fn length(head: &RequestHead<'_>, name: &'static str) -> Result<Option<u64>, S3Error> {
    let Some(text) = head.header(name)? else { return Ok(None) };
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(S3Error::invalid_argument("The length is not a number", name, text));
    }
    // A length that exceeds `u64` also exceeds every limit, so it becomes the largest `u64`.
    Ok(Some(text.parse().unwrap_or(u64::MAX)))
}
