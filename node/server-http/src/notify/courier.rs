//! Delivers event notifications to webhooks by HTTP POST.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderName, Request, Uri, header, uri::Scheme};
use http_body_util::{BodyExt as _, Full, Limited};
use mucura_backends::Outbound;
use mucura_metadata::Event;
use mucura_store::{Courier, NotDelivered, Webhook};
use ring::hmac;
use rustls::RootCertStore;
use tokio::time::timeout;

use crate::client::{HttpClient, http_client};
use crate::notify::records::to_message;

/// How long a webhook may take to answer a message.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the body of a response may take. A connection can be used again only if it was read to its end.
const ANSWER_BODY_TIMEOUT: Duration = Duration::from_secs(2);
/// The most that is read of the body of a response, bytes.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// Its value is `sha256=` and the HMAC-SHA256 of the body under the webhook's secret, in hexadecimal.
const SIGNATURE: HeaderName = HeaderName::from_static("x-mucura-signature");

/// Posts events to webhooks as JSON. A webhook acknowledges them by a status of 2xx. Redirects are not
/// followed, so that only URLs which an operator gave are ever called.
pub struct HttpCourier {
    region: String,
    http: HttpClient,
}

/// The certificate authorities that this machine trusts: those of its operating system, or those in the file
/// that `SSL_CERT_FILE` names. If there are none, calls of https webhooks fail, and the log says why.
pub fn trusted_authorities() -> RootCertStore {
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        tracing::warn!(%error, "some CA certificates cannot be read");
    }
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    roots
}

impl HttpCourier {
    /// Every record names `region`.
    ///
    /// # Errors
    /// TLS cannot be set up, which is a bug.
    pub fn new(region: String, outbound: Outbound) -> Result<Self, rustls::Error> {
        Ok(Self { region, http: http_client(outbound, usize::MAX)? })
    }

    async fn post(&self, to: &Webhook, events: &[Event]) -> Result<(), NotDelivered> {
        let failed = |error: &dyn std::fmt::Display| NotDelivered(error.to_string());
        let body = Bytes::from(to_message(events, &self.region));
        let mut request = Request::post(&to.url).header(header::CONTENT_TYPE, "application/json");
        if let Some(secret) = &to.secret {
            request = request.header(SIGNATURE, signature(secret, &body));
        }
        let request = request.body(Full::new(body)).map_err(|error| failed(&error))?;
        let answer = timeout(ANSWER_TIMEOUT, self.http.request(request))
            .await
            .map_err(|_| NotDelivered("the webhook timed out".to_owned()))?
            .map_err(|error| match error.is_connect() {
                // The root cause is what an operator can act on: an unknown host, a refused connection, or a
                // certificate that is not trusted.
                true => NotDelivered(format!(
                    "the webhook is unreachable: {}",
                    anyhow::Error::from(error).root_cause()
                )),
                false => failed(&error),
            })?;
        let status = answer.status();
        if !status.is_success() {
            return Err(NotDelivered(format!("the webhook responded with {status}")));
        }
        // The status has acknowledged the events, so an error in the rest of the response does not matter.
        timeout(ANSWER_BODY_TIMEOUT, Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect()).await.ok();
        Ok(())
    }
}

impl Courier for HttpCourier {
    fn deliver<'a>(
        &'a self,
        to: &'a Webhook,
        events: &'a [Event],
    ) -> Pin<Box<dyn Future<Output = Result<(), NotDelivered>> + Send + 'a>> {
        Box::pin(self.post(to, events))
    }
}

fn signature(secret: &[u8], body: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
    format!("sha256={}", hex::encode(hmac::sign(&key, body)))
}

/// Checks that a URL can be that of a webhook. The error says which rule it breaks.
pub fn check_url(url: &str) -> Result<(), &'static str> {
    let uri: Uri = url.parse().map_err(|_| "the URL is malformed")?;
    let authority = uri.authority().ok_or("the URL has no host")?;
    match uri.scheme() {
        Some(scheme) if *scheme == Scheme::HTTP || *scheme == Scheme::HTTPS => {}
        _ => return Err("the URL must begin with https:// or http://"),
    }
    if authority.as_str().contains('@') {
        return Err("the URL must not contain a password: use a secret instead");
    }
    Ok(())
}

#[cfg(test)]
#[path = "courier_tests.rs"]
mod tests;
