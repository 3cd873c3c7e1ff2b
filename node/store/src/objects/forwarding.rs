//! The requests that a site passes on to the home site, because only that one can decide them.

use std::net::IpAddr;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use mucura_identity::deferred::DeferredCredential;
use mucura_s3_wire::auth::ForwardedSignature;
use mucura_types::BucketId;
use serde::{Deserialize, Serialize};

use crate::body::request_body::BodyFailed;
use crate::error::StoreError;
use crate::store::Store;

/// The body of a forwarded request. The client is asked for it only when the stream is polled.
pub type ForwardedBody<'a> = BoxStream<'a, Result<Bytes, BodyFailed>>;

/// The front end that serves a forwarded request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ForwardedApi {
    S3,
    /// S3 as the console uses it.
    Browser,
    SelfService,
    /// The body has commands for the keeper of a bucket, and the head is empty.
    Keeper,
}

/// The head of an HTTP request whose caller has been authenticated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForwardedRequest {
    pub api: ForwardedApi,
    /// Both sites log an S3 request under this id.
    pub id: Option<String>,
    pub method: String,
    /// The path and the query. An S3 request is in path style.
    pub target: String,
    pub headers: Vec<(String, Vec<u8>)>,
    pub source_ip: Option<IpAddr>,
    pub is_secure: bool,
    /// `None` for an anonymous caller.
    pub credential: Option<DeferredCredential>,
    pub signature: Option<ForwardedSignature>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForwardedResponse {
    pub status: u16,
    pub headers: Vec<(String, Vec<u8>)>,
    pub body: Bytes,
}

/// Serves the requests that linked sites forward. Implemented by the front ends.
pub trait ForwardedRequests: Send + Sync + 'static {
    /// `from` is the name of the forwarding site. Returns `None` without any effect if this node cannot serve the request.
    fn serve(
        &self,
        from: String,
        request: ForwardedRequest,
        body: ForwardedBody<'static>,
    ) -> BoxFuture<'_, Option<ForwardedResponse>>;
}

impl Store {
    /// Has the site with the name `home` serve a request. Before that, it applies this site's changes to the accounts and
    /// to `buckets`, and afterwards this site applies its changes.
    ///
    /// # Errors
    /// `Elsewhere`: that site has not accepted the request. `TimedOut`: the request may have taken effect.
    pub async fn forward(
        &self,
        (home, buckets): (&str, Vec<BucketId>),
        request: ForwardedRequest,
        body: ForwardedBody<'_>,
    ) -> Result<ForwardedResponse, StoreError> {
        self.objects().remote.other_sites()?.forward((home, buckets), request, body).await
    }
}
