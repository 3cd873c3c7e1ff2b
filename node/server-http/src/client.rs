//! The HTTP client of a node. It follows no redirects, so it calls only the URLs that it is given.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Method, Request, Response, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use mucura_backends::{Dialer, Outbound};
use mucura_people::{Web, WebRequest};
use tokio::time::timeout;

/// How long an unused connection stays open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// An admin call that adds an issuer makes two requests within its ten seconds.
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(5);
const PROVIDER_BYTES_MAX: usize = 256 << 10;

pub(crate) type HttpClient = Client<HttpsConnector<Dialer>, Full<Bytes>>;

/// At most `idle_max` connections to each host are kept for later requests.
pub(crate) fn http_client(outbound: Outbound, idle_max: usize) -> Result<HttpClient, rustls::Error> {
    let connector = outbound.connector()?;
    let mut builder = Client::builder(TokioExecutor::new());
    Ok(builder.pool_idle_timeout(IDLE_TIMEOUT).pool_max_idle_per_host(idle_max).build(connector))
}

/// Calls identity providers.
pub struct WebClient(HttpClient);

impl WebClient {
    /// Fails only if TLS cannot be set up, which is a bug.
    pub fn new(outbound: Outbound) -> Result<Self, rustls::Error> {
        // A code can be redeemed only once, so its request must not meet a connection that is being closed.
        http_client(outbound, 0).map(Self)
    }

    async fn exchange(&self, request: WebRequest) -> anyhow::Result<(u16, Bytes)> {
        let WebRequest { url, authorization, form } = request;
        let mut builder = Request::builder()
            .uri(url)
            .header(header::ACCEPT, "application/json")
            .header(header::USER_AGENT, "Mucura");
        if let Some(authorization) = authorization {
            builder = builder.header(header::AUTHORIZATION, authorization.as_bytes());
        }
        if form.is_some() {
            builder = builder
                .method(Method::POST)
                .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let response = self.request(builder.body(form.unwrap_or_default().into())?).await?;
        Ok((response.status().as_u16(), response.into_body()))
    }

    /// Sends any request, and reads a short response. The caller sets the time limit.
    pub async fn request(&self, request: Request<Bytes>) -> anyhow::Result<Response<Bytes>> {
        let (head, body) = self.0.request(request.map(Full::new)).await?.into_parts();
        let body = Limited::new(body, PROVIDER_BYTES_MAX).collect().await;
        Ok(Response::from_parts(head, body.map_err(anyhow::Error::from_boxed)?.to_bytes()))
    }
}

impl Web for WebClient {
    fn send(&self, request: WebRequest) -> BoxFuture<'_, Result<(u16, Bytes), String>> {
        Box::pin(async move {
            let exchanged = timeout(PROVIDER_TIMEOUT, self.exchange(request)).await;
            let exchanged =
                exchanged.map_err(|_| format!("no response within {} s", PROVIDER_TIMEOUT.as_secs()))?;
            exchanged.map_err(|error| error.root_cause().to_string())
        })
    }
}
