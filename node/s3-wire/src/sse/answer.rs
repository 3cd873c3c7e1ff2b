//! The headers with which a response tells how an object is encrypted.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderName, HeaderValue};

use crate::sse::headers::{BUCKET_KEY, CUSTOMER_ALGORITHM, CUSTOMER_KEY_MD5, KMS_KEY, METHOD};
use crate::sse::{CustomerKey, KmsMethod};

/// How an object or multipart upload is encrypted, as far as the client is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppliedSse<'a> {
    /// The client is not told of any encryption.
    None,
    /// With keys of the site.
    SseS3,
    /// With a key of KMS.
    SseKms {
        method: KmsMethod,
        key_id: &'a str,
        /// Whether a key of the bucket, itself encrypted by KMS, encrypts the objects (S3 Bucket Keys).
        bucket_key: bool,
    },
    /// With the key that the client sent with the request.
    SseC {
        /// The MD5 of the client's key, which tells the client which key was used.
        key_md5: [u8; 16],
    },
}

impl From<&CustomerKey> for AppliedSse<'_> {
    fn from(key: &CustomerKey) -> Self {
        Self::SseC { key_md5: key.md5() }
    }
}

impl AppliedSse<'_> {
    /// The headers for the response to a write, a part, a completion or a read.
    pub fn headers(self) -> Vec<(HeaderName, HeaderValue)> {
        let name = HeaderName::from_static;
        let text = HeaderValue::from_static;
        match self {
            Self::None => Vec::new(),
            Self::SseS3 => vec![(name(METHOD), text("AES256"))],
            Self::SseKms { method, key_id, bucket_key } => {
                let method = (name(METHOD), text(method.as_str()));
                // The id may come from the bucket's configuration document and have characters that no header
                // can hold. The header is left out then.
                let key_id = HeaderValue::from_bytes(key_id.as_bytes()).ok().map(|id| (name(KMS_KEY), id));
                let bucket_key = bucket_key.then(|| (name(BUCKET_KEY), text("true")));
                [Some(method), key_id, bucket_key].into_iter().flatten().collect()
            }
            Self::SseC { key_md5 } => {
                let md5 = HeaderValue::from_bytes(STANDARD.encode(key_md5).as_bytes()).ok();
                let algorithm = (name(CUSTOMER_ALGORITHM), text("AES256"));
                [Some(algorithm), md5.map(|md5| (name(CUSTOMER_KEY_MD5), md5))]
                    .into_iter()
                    .flatten()
                    .collect()
            }
        }
    }
}
