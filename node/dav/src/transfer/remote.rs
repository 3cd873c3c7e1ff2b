//! Sends the requests of a third-party copy to the other server, and follows its redirects.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri, header};
use mucura_s3_wire::dav::{StatedChecksums, ThirdParty, redirected};
use tokio::time::timeout;

use super::progress::Progress;

const REDIRECTS_MAX: usize = 5;
/// How long the other server may make no progress. Some compute the checksum of a file before they respond.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(120);

pub type RemoteResponse = Response<Body>;

/// An HTTPS client that follows no redirects, and connects only to addresses that the operator allows.
pub trait Remote: std::fmt::Debug + Send + Sync + 'static {
    /// Sends one request over a new connection, and tells `connected` the address. An error is a reason for the client.
    fn send<'a>(
        &'a self,
        request: Request<Body>,
        connected: &'a (dyn Fn(SocketAddr) + Sync),
    ) -> BoxFuture<'a, Result<RemoteResponse, String>>;
}

/// The other end of one copy.
pub(super) struct Peer {
    pub(super) remote: Arc<dyn Remote>,
    pub(super) request: ThirdParty,
    pub(super) progress: Arc<Progress>,
}

impl Peer {
    /// Sends a request to the URL of the copy. `body` is called again for each redirect. The client's headers go
    /// only to the server that it has named, because they hold its token.
    pub(super) async fn send(
        &self,
        method: Method,
        own_headers: &HeaderMap,
        body: &(dyn Fn() -> Body + Sync),
    ) -> Result<RemoteResponse, String> {
        let (mut url, mut forwarded) = (self.request.url.clone(), self.request.headers.clone());
        for _ in 0..=REDIRECTS_MAX {
            let mut request = Request::new(body());
            (*request.method_mut(), *request.uri_mut()) = (method.clone(), url.clone());
            let headers = request.headers_mut();
            headers.insert(header::USER_AGENT, HeaderValue::from_static("Mucura"));
            headers.extend(forwarded.clone());
            headers.extend(own_headers.clone());
            let response = self.progress.unless_abandoned(self.send_once(request, &url)).await??;
            if !is_redirect(response.status(), &method) {
                return Ok(response);
            }
            let (next, is_same_server) = redirected(&url, response.headers()).ok_or_else(|| {
                format!("{} redirects to a URL that is invalid or not https://", host_of(&url))
            })?;
            if !is_same_server {
                forwarded.clear();
            }
            url = next;
        }
        Err(format!("{} redirects more than {REDIRECTS_MAX} times", self.host()))
    }

    /// Waits for the response for as long as an upload makes progress.
    async fn send_once(&self, request: Request<Body>, url: &Uri) -> Result<RemoteResponse, String> {
        let connected = |address| self.progress.connected(address);
        let mut response = self.remote.send(request, &connected);
        loop {
            let before = self.progress.bytes();
            match timeout(STALL_TIMEOUT, &mut response).await {
                Ok(response) => return response,
                Err(_) if self.progress.bytes() == before => {
                    return Err(format!(
                        "{} has not responded for {} s",
                        host_of(url),
                        STALL_TIMEOUT.as_secs()
                    ));
                }
                Err(_) => {}
            }
        }
    }

    /// Sends a request without a body that asks for the Adler-32 of the file.
    pub(super) async fn ask(&self, method: Method) -> Result<RemoteResponse, String> {
        let wanted = (http::HeaderName::from_static("want-digest"), HeaderValue::from_static("adler32"));
        self.send(method, &HeaderMap::from_iter([wanted]), &Body::empty).await
    }

    /// The checksums in the other server's response to HEAD; `None` if it states only some that cannot be verified.
    pub(super) async fn checksums(&self) -> Option<StatedChecksums> {
        let response = self.ask(Method::HEAD).await.ok().filter(|response| response.status().is_success());
        StatedChecksums::of_response(
            &response.map(|response| response.into_parts().0.headers).unwrap_or_default(),
        )
    }

    /// Fails if there is no checksum to compare, and the client insists on one.
    pub(super) fn require(&self, stated: &StatedChecksums) -> Result<(), String> {
        if stated.is_empty() && self.request.needs_checksum {
            return Err(format!(
                "{} gives no Adler-32, and RequireChecksumVerification is true",
                self.host()
            ));
        }
        Ok(())
    }

    pub(super) fn host(&self) -> &str {
        host_of(&self.request.url)
    }

    /// Names only the status. The body could show the client what a server inside the site's network says.
    pub(super) fn unexpected(&self, method: &Method, status: StatusCode) -> String {
        format!("{} responded to {method} with the status {status}", self.host())
    }
}

fn host_of(url: &Uri) -> &str {
    url.host().unwrap_or_default()
}

/// After an upload, 303 means that it was accepted, and that its result is elsewhere.
fn is_redirect(status: StatusCode, method: &Method) -> bool {
    matches!(status.as_u16(), 301 | 302 | 307 | 308)
        || (status == StatusCode::SEE_OTHER && method != Method::PUT)
}
