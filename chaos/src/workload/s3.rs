//! Signs and sends one S3 request, once. SDKs repeat requests by themselves, which would hide errors and double writes.

use std::sync::Arc;
use std::time::Duration;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings, sign,
};
use aws_sigv4::sign::v4::SigningParams;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use http::Method;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use md5::{Digest as _, Md5};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::deployment::{Machine, Site};

const ANSWER_TIME_MAX: Duration = Duration::from_secs(20);
const ANSWER_BYTES_MAX: usize = 80 << 20;

pub(super) struct S3(Client<HttpsConnector<HttpConnector>, Full<Bytes>>);

pub(super) struct Call {
    method: Method,
    /// The path and the query. Keys of drills have no signs that need encoding.
    target: String,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
    /// `None` for the root key.
    key: Option<Key>,
}

#[derive(Clone, Deserialize)]
pub(super) struct Key {
    access_key: String,
    secret_key: String,
}

pub(super) struct Answer(http::Response<Bytes>);

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("not sent: {0:#}")]
    NotSent(anyhow::Error),
    #[error("no response: {0:#}")]
    NoAnswer(anyhow::Error),
    #[error("{status} {code}: {message}")]
    Error { status: u16, code: String, message: String },
    /// The answer says that all went well, and cannot be right.
    #[error("{0}")]
    Flaw(String),
}

impl Call {
    pub(super) fn new(method: Method, path: &str) -> Self {
        Self { method, target: path.to_owned(), headers: Vec::new(), body: Bytes::new(), key: None }
    }

    pub(super) fn key(self, key: Key) -> Self {
        Self { key: Some(key), ..self }
    }

    pub(super) fn query(mut self, name: &str, value: &str) -> Self {
        let separator = if self.target.contains('?') { '&' } else { '?' };
        self.target += &format!("{separator}{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC));
        self
    }

    pub(super) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(super) fn body(self, body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// Sends one setting of a bucket or an object, with the checksum that S3 demands for most of them.
    pub(super) fn setting(self, name: &str, xml: &str) -> Self {
        self.query(name, "")
            .header("content-md5", BASE64_STANDARD.encode(Md5::digest(xml)))
            .body(xml.to_owned())
    }

    fn signed(self, site: &Site, endpoint: &str) -> anyhow::Result<http::Request<Full<Bytes>>> {
        let url = format!("{}{}", endpoint.trim_end_matches('/'), self.target);
        let root = (&site.profile.access_key, &site.profile.secret_key);
        let (access_key, secret_key) =
            self.key.as_ref().map_or(root, |key| (&key.access_key, &key.secret_key));
        let identity = Credentials::new(access_key, secret_key, None, None, "drill").into();
        let mut settings = SigningSettings::default();
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
        let parameters = SigningParams::builder().identity(&identity).region(&site.region).name("s3");
        let parameters = parameters.time(crate::timing::wall_time()).settings(settings).build()?.into();
        let headers = self.headers.iter().map(|(name, value)| (*name, value.as_str()));
        let signable =
            SignableRequest::new(self.method.as_str(), &url, headers.clone(), SignableBody::UnsignedPayload)?;
        let (instructions, _) = sign(signable, &parameters)?.into_parts();
        let request =
            http::Request::builder().method(&self.method).uri(&url).header("content-length", self.body.len());
        let mut request = headers
            .fold(request, |request, (name, value)| request.header(name, value))
            .body(Full::new(self.body))?;
        instructions.apply_to_request_http1x(&mut request);
        Ok(request)
    }
}

impl S3 {
    /// It trusts the authorities of this machine, or those of `SSL_CERT_FILE`.
    pub(super) fn new() -> anyhow::Result<Self> {
        let mut authorities = rustls::RootCertStore::empty();
        authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        #[expect(deprecated, reason = "the nodes use ring too, and offer no post-quantum key exchange")]
        let provider = rustls::crypto::ring::default_provider();
        let tls = rustls::ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(authorities)
            .with_no_client_auth();
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.enforce_http(false);
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        // A connection that is idle for longer could be closed by the node just as a request is sent on it.
        let idle = Duration::from_secs(5);
        Ok(Self(
            Client::builder(TokioExecutor::new())
                .retry_canceled_requests(false)
                .pool_idle_timeout(idle)
                .build(connector),
        ))
    }

    pub(super) async fn send(&self, site: &Site, machine: &Machine, call: Call) -> Result<Answer, Failure> {
        let request = call.signed(site, &machine.addresses.s3).map_err(Failure::NotSent)?;
        let exchange = async {
            let response = self.0.request(request).await.map_err(|error| match error.is_connect() {
                true => Failure::NotSent(error.into()),
                false => Failure::NoAnswer(error.into()),
            })?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
            let body = body.map_err(|error| Failure::NoAnswer(anyhow::anyhow!(error)))?;
            Ok(Answer(http::Response::from_parts(head, body.to_bytes())))
        };
        tokio::time::timeout(ANSWER_TIME_MAX, Box::pin(exchange))
            .await
            .map_err(|late| Failure::NoAnswer(late.into()))?
    }
}

impl Answer {
    pub(super) fn status(&self) -> u16 {
        self.0.status().as_u16()
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.0.headers().get(name)?.to_str().ok()
    }

    pub(super) fn body(&self) -> &[u8] {
        self.0.body()
    }

    pub(super) fn xml<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        quick_xml::de::from_reader(self.body())
            .map_err(|error| Failure::Flaw(format!("the XML cannot be read: {error}")))
    }

    /// A copy or a completion that takes long is answered with 200, and may then have an error as its body.
    pub(super) fn successful(self) -> Result<Self, Failure> {
        #[derive(Default, Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Error {
            code: String,
            message: String,
        }
        let is_xml = self.header("content-type") == Some("application/xml");
        let error = is_xml.then(|| self.xml::<Error>().ok()).flatten();
        if self.0.status().is_success() && error.is_none() {
            return Ok(self);
        }
        let Error { code, message } = error.unwrap_or_default();
        let status = if code == "ServiceUnavailable" || code == "SlowDown" { 503 } else { self.status() };
        Err(Failure::Error { status, code, message })
    }
}
