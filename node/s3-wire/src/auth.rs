//! Authentication: reads who a request claims to be from, in Signature Version 4 or 2, and verifies it.

use http::{Method, Uri};
use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::sigv4::{ChunkSigner, Expected, PayloadMode};
use crate::uri::Query;
use crate::{sigv2, sigv4};

/// How policy conditions name Signature Version 2.
pub(crate) const VERSION_2: &str = "AWS";
const VERSION_4: &str = "AWS4-HMAC-SHA256";
/// How they name a signature in the header `Authorization`.
const IN_HEADER: &str = "REST-HEADER";
const IN_QUERY: &str = "REST-QUERY-STRING";

/// Who the head of a request says it is from. It proves nothing until [`Claim::verify`] has succeeded.
#[derive(Clone, Debug)]
pub struct Claim {
    /// The signature over the request as it was sent.
    as_sent: Signature,
    /// The same signature over other requests that the client may have meant.
    others: Vec<(Plus, Signature)>,
}

#[derive(Clone, Debug)]
enum Signature {
    /// Signature Version 4, in the header or presigned.
    V4(Box<sigv4::Claim>),
    /// Signature Version 2, in the header or presigned.
    V2(sigv2::Claim),
}

/// What a `+` in the path of a request stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plus {
    Plus,
    Space,
}

/// What a verified claim says about the request.
#[derive(Clone, Debug)]
pub struct Verified {
    /// The access key that signed.
    pub access_key: String,
    /// The session token of temporary credentials; the caller must check it.
    pub session_token: Option<String>,
    /// How the signature covers the body.
    pub payload: PayloadMode,
    /// Checks the signatures of the chunks of the body. `None` for Signature Version 2, which has none.
    pub chunk_signer: Option<ChunkSigner>,
    /// What a `+` in the path stands for. If it is a space, the key of the object must be read again from the
    /// path of [`with_plus_as_space`].
    pub plus: Plus,
}

/// What another site needs to know of a verified signature, to check the body and to evaluate policies.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForwardedSignature {
    access_key: String,
    payload: PayloadMode,
    /// Only a body with signed chunks needs the signing key.
    chunk_signer: Option<ChunkSigner>,
    is_version_2: bool,
    is_in_header: bool,
    signed_ms: Option<u64>,
}

impl ForwardedSignature {
    pub fn new(verified: &Verified, form: SignatureForm) -> Self {
        let Verified { access_key, payload, chunk_signer, .. } = verified.clone();
        Self {
            access_key,
            payload,
            chunk_signer: chunk_signer.filter(|_| payload.needs_signature()),
            is_version_2: form.version == VERSION_2,
            is_in_header: form.is_in_header(),
            signed_ms: form.signed_ms,
        }
    }

    pub fn into_parts(self) -> (Verified, SignatureForm) {
        let Self { access_key, payload, chunk_signer, is_version_2, is_in_header, signed_ms } = self;
        let version = if is_version_2 { VERSION_2 } else { VERSION_4 };
        let form = SignatureForm { version, way: if is_in_header { IN_HEADER } else { IN_QUERY }, signed_ms };
        (Verified { access_key, session_token: None, payload, chunk_signer, plus: Plus::Plus }, form)
    }
}

/// How a request is signed, in the words of policy conditions (`s3:signatureversion`, `s3:authType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SignatureForm {
    pub version: &'static str,
    pub way: &'static str,
    /// When the request was signed, in milliseconds since 1970. Presigned URLs of version 2 do not say so.
    pub signed_ms: Option<u64>,
}

impl SignatureForm {
    /// A signature of this version in a header, made at `signed_ms`.
    pub fn in_header(version: &str, signed_ms: u64) -> Self {
        let version = if version == VERSION_2 { VERSION_2 } else { VERSION_4 };
        Self { version, way: IN_HEADER, signed_ms: Some(signed_ms) }
    }

    /// Whether the signature is in a header, and not in a URL or a form.
    pub fn is_in_header(&self) -> bool {
        self.way == IN_HEADER
    }

    /// Fails with `InvalidRequest` if the signature is of version 2.
    pub fn require_version_4(&self) -> Result<(), S3Error> {
        if self.version == VERSION_2 { Err(sigv4::old_mechanism()) } else { Ok(()) }
    }
}

impl Claim {
    /// Reads the claim of a request; `None` if it is anonymous. `domains` are the host names of this site
    /// that clients may put a bucket's name in front of.
    ///
    /// Fails with the error that AWS gives if the claim is malformed, or made for another region or service.
    pub fn parse(
        head: &RequestHead<'_>,
        expected: Expected<'_>,
        domains: &[String],
    ) -> Result<Option<Self>, S3Error> {
        let Some(as_sent) = Signature::parse(head, expected, domains)? else { return Ok(None) };
        // A URL that was presigned for GET also serves HEAD, which tells less.
        let get = (as_sent.is_presigned() && head.method == Method::HEAD).then_some(&Method::GET);
        // S3 reads a `+` in a path as a space. Clients that were tried with other stores alone mean a plus.
        let spaced = with_plus_as_space(head.uri);
        let mut others = Vec::new();
        for (plus, uri) in [(Plus::Plus, Some(head.uri)), (Plus::Space, spaced.as_ref())] {
            for method in [Some(head.method), get] {
                let (Some(uri), Some(method)) = (uri, method) else { continue };
                if plus == Plus::Plus && method == head.method {
                    continue;
                }
                let other = RequestHead { method, uri, headers: head.headers };
                if let Ok(Some(signature)) = Signature::parse(&other, expected, domains) {
                    others.push((plus, signature));
                }
            }
        }
        Ok(Some(Self { as_sent, others }))
    }

    /// The access key, whose secret the caller must look up.
    pub fn access_key(&self) -> &str {
        match &self.as_sent {
            Signature::V4(claim) => &claim.access_key,
            Signature::V2(claim) => &claim.access_key,
        }
    }

    /// The session token of temporary credentials.
    pub fn session_token(&self) -> Option<&str> {
        match &self.as_sent {
            Signature::V4(claim) => claim.session_token.as_deref(),
            Signature::V2(claim) => claim.session_token.as_deref(),
        }
    }

    pub fn form(&self) -> SignatureForm {
        let (version, signed_ms) = match &self.as_sent {
            Signature::V4(claim) => (VERSION_4, Some(claim.signed_at_ms())),
            Signature::V2(claim) => (VERSION_2, claim.signed_at_ms()),
        };
        let way = if self.as_sent.is_presigned() { IN_QUERY } else { IN_HEADER };
        SignatureForm { version, way, signed_ms }
    }

    /// Verifies time and signature against the secret of [`Claim::access_key`].
    ///
    /// Fails with `RequestTimeTooSkewed`, `AccessDenied` (expired, or not yet valid) or
    /// `SignatureDoesNotMatch`.
    pub fn verify(self, secret_key: &str, now_ms: u64) -> Result<Verified, S3Error> {
        let refusal = match self.as_sent.verify(secret_key, now_ms) {
            Err(error) if error.code == ErrorCode::SignatureDoesNotMatch => error,
            result => return result,
        };
        for (plus, signature) in self.others {
            if let Ok(verified) = signature.verify(secret_key, now_ms) {
                return Ok(Verified { plus, ..verified });
            }
        }
        Err(refusal)
    }
}

impl Signature {
    fn parse(
        head: &RequestHead<'_>,
        expected: Expected<'_>,
        domains: &[String],
    ) -> Result<Option<Self>, S3Error> {
        let query = Query::parse(head.query())?;
        let authorization = sigv4::authorization(head, &query)?.map(|value| value.to_str().unwrap_or(""));
        if let Some(text) = authorization.and_then(sigv2::Claim::in_header) {
            return sigv2::Claim::from_header(head, text, &query, domains).map(|claim| Some(Self::V2(claim)));
        }
        if let Some(claim) = sigv4::Claim::parse(head, expected)? {
            return Ok(Some(Self::V4(Box::new(claim))));
        }
        if sigv2::Claim::is_in(&query) {
            return sigv2::Claim::parse(head, &query, domains).map(|claim| Some(Self::V2(claim)));
        }
        Ok(None)
    }

    fn is_presigned(&self) -> bool {
        match self {
            Self::V4(claim) => claim.is_presigned(),
            Self::V2(claim) => claim.is_presigned(),
        }
    }

    fn verify(self, secret_key: &str, now_ms: u64) -> Result<Verified, S3Error> {
        match self {
            Self::V4(claim) => {
                let sigv4::Verified { access_key, session_token, payload, chunk_signer } =
                    claim.verify(secret_key, now_ms)?;
                let chunk_signer = Some(chunk_signer);
                Ok(Verified { access_key, session_token, payload, chunk_signer, plus: Plus::Plus })
            }
            Self::V2(claim) => claim.verify(secret_key, now_ms),
        }
    }
}

/// The URI with each `+` of its path written as the space `%20`; `None` if the path has none.
pub fn with_plus_as_space(uri: &Uri) -> Option<Uri> {
    if !uri.path().contains('+') {
        return None;
    }
    let mut target = uri.path().replace('+', "%20");
    if let Some(query) = uri.query() {
        target.push('?');
        target.push_str(query);
    }
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.parse().ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
#[path = "auth_tests.rs"]
mod tests;
