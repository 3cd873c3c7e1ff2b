//! Signature Version 4, as S3 uses it: in the `Authorization` header, in the query of a presigned URL, and in
//! the chunks of a body, where each signature covers the one before.
//!
//! [`Claim::parse`] reads who a request claims to be from, for which it needs no secret. [`Claim::verify`]
//! then checks the signature with the secret of the access key, and the time. A claim proves nothing before
//! that. The signature must cover `host` and every `x-amz-*` header.

mod canonical;
mod claim;
mod credential;
mod key;
mod mismatch;
mod payload;
mod sign;

pub use claim::{Claim, Verified};
pub(crate) use claim::{
    authorization, check_skew, header_date, is_presigned, old_mechanism, several_mechanisms,
};
pub(crate) use credential::{Place, parse_credential};
pub(crate) use key::parse_digest;
pub use key::{ChunkSigner, Scope, SigningKey};
pub(crate) use mismatch::mismatch;
pub use payload::PayloadMode;
pub use sign::{Credentials, SignError, presign, sign, sign_form};

/// The only signature algorithm that is served.
pub(crate) const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// How far the clock of a client may differ from that of the server, in milliseconds.
pub(crate) const SKEW_MS_MAX: u64 = 15 * 60 * 1_000;
/// The longest time for which a presigned URL may be valid, in seconds: a week.
pub(crate) const EXPIRES_S_MAX: u64 = 7 * 24 * 3_600;

/// The region and service that requests to this endpoint must be signed for.
#[derive(Clone, Copy, Debug)]
pub struct Expected<'a> {
    pub region: &'a str,
    /// `s3`, or the name of another API that uses the same signatures.
    pub service: &'a str,
}
