//! Passes a request that only the home site can decide on to it, and takes such requests from other sites.
//!
//! A request is first tried here, so this site authorises it too. It is forwarded if it fails for want of the home site,
//! before the client has sent a body that is not kept.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::Request as HttpRequest;
use axum::response::Response;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use mucura_identity::deferred::DeferredCredential;
use mucura_identity::{CredentialKind, Principal, ROOT_USER};
use mucura_metadata::Rejection;
use mucura_s3_wire::auth::{ForwardedSignature, Verified};
use mucura_s3_wire::dav::{DirectCredential, encode_path};
use mucura_s3_wire::request::{Operation, Request};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{ForwardedApi, ForwardedBody, ForwardedRequest, ForwardedResponse, StoreError};

use crate::access::grant::Target;
use crate::answer::{Answer, Content};
use crate::body::payload::Payload;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::connection::Connection;
use crate::request::signer::Signer;

/// No bucket and no web site has this host name, so the path alone names the object.
const HOST: &str = "forwarded.invalid";
const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// The caller of a request that another site has forwarded. It stands in the extensions of the request, so only code in
/// this process can put it there.
#[derive(Clone)]
pub struct ForwardedCaller {
    /// The name of the forwarding site.
    pub site: String,
    pub(crate) request_id: Option<String>,
    pub signer: Option<Signer>,
    pub(crate) verified: Option<Verified>,
}

/// What must be remembered of a request to forward it after it has been tried here.
pub(crate) struct Forwardable {
    bucket: String,
    key: String,
    source_bucket: Option<String>,
}

impl Forwardable {
    /// Returns `None` for a request that is never forwarded.
    pub(crate) fn of(
        call: &Call<'_>,
        request: &Request,
        target: &Target,
        payload: &mut Payload,
    ) -> Option<Self> {
        let source_bucket = match &request.operation {
            Operation::CopyObject(copy) => Some(copy.source.bucket.clone()),
            Operation::PutBucketSetting(_) => {
                payload.keep_copy();
                None
            }
            Operation::PutObject(_)
            | Operation::DeleteObject(_)
            | Operation::RenameObject(_)
            | Operation::DeleteBucketSetting(_) => None,
            _ => return None,
        };
        let Target { bucket, key, .. } = target;
        call.incoming.forwarded.is_none().then(|| Self {
            bucket: bucket.clone(),
            key: key.clone(),
            source_bucket,
        })
    }

    /// Returns the response of the home site, or else `failure`.
    pub(crate) async fn instead_of(
        self,
        failure: Failure,
        call: &Call<'_>,
        payload: &mut Payload,
    ) -> Result<Answer, Failure> {
        let Failure::Store(StoreError::Rejected(
            Rejection::DecidedElsewhere { home } | Rejection::ManagedElsewhere { home },
        )) = &failure
        else {
            return Err(failure);
        };
        let body = payload.replay(call.shared.config.idle_timeout).filter(|_| may_leave_the_site(call));
        let Some(body) = body else { return Err(failure) };
        let mut buckets = Vec::new();
        for name in [&self.bucket].into_iter().chain(&self.source_bucket) {
            buckets.push(Bucket::find(call, name, None).await?.record.id);
        }
        match call.store().forward((home, buckets), self.describe(call), body).await {
            Ok(response) => {
                let (status, headers) = head_of(&response);
                let content = match status {
                    StatusCode::NO_CONTENT => Content::Nothing,
                    _ => Content::Whole(response.body),
                };
                Ok(Answer { status, headers, content, error: None })
            }
            Err(StoreError::Elsewhere) => Err(failure),
            Err(StoreError::TimedOut) => {
                let message = format!(
                    "Service Unavailable: the home site {home} has not confirmed the request in time. It may have taken effect."
                );
                Err(S3Error::with_message(ErrorCode::ServiceUnavailable, message).into())
            }
            Err(error) => Err(error.into()),
        }
    }

    fn describe(&self, call: &Call<'_>) -> ForwardedRequest {
        let (incoming, mut headers) = (&call.incoming, call.incoming.head.headers.clone());
        if !matches!(DirectCredential::of(&incoming.head), Ok(None)) {
            headers.remove(header::AUTHORIZATION);
        }
        headers.remove(header::COOKIE);
        let path = match self.key.as_str() {
            "" => encode_path(&self.bucket),
            key => encode_path(&format!("{}/{key}", self.bucket)),
        };
        let query = incoming.head.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let form = call.signer.as_ref().and_then(|signer| signer.form);
        ForwardedRequest {
            api: if incoming.user.is_some() { ForwardedApi::Browser } else { ForwardedApi::S3 },
            id: Some(incoming.request_id.to_owned()),
            method: incoming.head.method.to_string(),
            target: format!("/{path}{query}"),
            headers: to_pairs(&headers),
            source_ip: incoming.source_ip,
            is_secure: incoming.secure,
            credential: call.principal().map(DeferredCredential::of),
            signature: call
                .verified
                .as_ref()
                .zip(form)
                .map(|(verified, form)| ForwardedSignature::new(verified, form)),
        }
    }
}

/// The keys of operators and of SSE-C stay at their site. The header `If` names WebDAV locks, which only this site knows.
fn may_leave_the_site(call: &Call<'_>) -> bool {
    let is_of_operator = |caller: &Principal| {
        caller.user == ROOT_USER || matches!(caller.credential.kind, CredentialKind::AdminKey(_))
    };
    let is_local =
        |name: &HeaderName| name == "if" || name.as_str().contains("server-side-encryption-customer");
    !call.principal().is_some_and(is_of_operator) && !call.facts.head.headers.keys().any(is_local)
}

pub fn to_pairs(headers: &HeaderMap) -> Vec<(String, Vec<u8>)> {
    headers.iter().map(|(name, value)| (name.to_string(), value.as_bytes().to_vec())).collect()
}

fn to_map(pairs: &[(String, Vec<u8>)]) -> HeaderMap {
    let parse = |(name, value): &(String, Vec<u8>)| {
        HeaderName::from_bytes(name.as_bytes()).ok().zip(HeaderValue::from_bytes(value).ok())
    };
    pairs.iter().filter_map(parse).collect()
}

/// The status and the headers of the home site's response.
pub fn head_of(response: &ForwardedResponse) -> (StatusCode, HeaderMap) {
    (StatusCode::from_u16(response.status).unwrap_or(StatusCode::BAD_GATEWAY), to_map(&response.headers))
}

/// The request as this site's front ends take it. `None` if it is malformed.
pub fn to_http(
    site: String,
    forwarded: ForwardedRequest,
    caller: Option<Principal>,
    body: ForwardedBody<'static>,
) -> Option<HttpRequest> {
    let ForwardedRequest { id, method, target, headers, source_ip, is_secure, signature, .. } = forwarded;
    let body = futures_util::TryStreamExt::map_err(body, |_| {
        std::io::Error::other("the forwarded body is incomplete")
    });
    let mut request = HttpRequest::new(Body::from_stream(body));
    (*request.method_mut(), *request.uri_mut()) = (method.parse().ok()?, target.parse().ok()?);
    *request.headers_mut() = to_map(&headers);
    request.headers_mut().insert(header::HOST, HeaderValue::from_static(HOST));
    // A body that nobody reads then stays at the other site.
    request.headers_mut().insert(header::EXPECT, HeaderValue::from_static("100-continue"));
    let (verified, form) = signature.map(ForwardedSignature::into_parts).unzip();
    let signer = caller.map(|principal| Signer { principal: Arc::new(principal), form });
    request.extensions_mut().insert(ForwardedCaller { site, request_id: id, signer, verified });
    if let Some(ip) = source_ip {
        request.extensions_mut().insert(Connection { peer: SocketAddr::new(ip, 0), secure: is_secure });
    }
    Some(request)
}

/// The response as it goes back, without the headers that describe one connection.
pub async fn from_http(response: Response) -> ForwardedResponse {
    let (mut parts, body) = response.into_parts();
    for name in [header::CONNECTION, header::CONTENT_LENGTH] {
        parts.headers.remove(name);
    }
    let (status, body) = match to_bytes(body, RESPONSE_BYTES_MAX).await {
        Ok(body) => (parts.status, body),
        Err(_) => (StatusCode::INTERNAL_SERVER_ERROR, bytes::Bytes::new()),
    };
    ForwardedResponse { status: status.as_u16(), headers: to_pairs(&parts.headers), body }
}
