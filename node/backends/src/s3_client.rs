//! Sends signed requests to one bucket of another S3 store.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderValue, Method, Request};
use mucura_runtime::Clock;
use mucura_s3_wire::encode_uri;
use mucura_s3_wire::sigv4::{Credentials, Expected, PayloadMode, sign};
use mucura_types::S3Endpoint;

use crate::backend::BackendError;
use crate::http_client::{HttpClient, Reply, ResponseBody, range_header};

#[derive(Clone)]
pub struct S3Client {
    http: HttpClient,
    endpoint: S3Endpoint,
    credentials: Credentials,
    clock: Arc<dyn Clock>,
}

#[derive(Clone)]
pub struct S3Request {
    method: Method,
    /// `None` for a request to the store itself, and an empty key for one to the bucket.
    key: Option<String>,
    query: Vec<String>,
    headers: Vec<(&'static str, String)>,
    body: Vec<Bytes>,
}

impl S3Request {
    pub fn object(method: Method, key: &str) -> Self {
        Self { method, key: Some(key.to_owned()), query: Vec::new(), headers: Vec::new(), body: Vec::new() }
    }

    pub fn get_bucket() -> Self {
        Self::object(Method::GET, "")
    }

    pub fn list_buckets() -> Self {
        Self { key: None, ..Self::get_bucket() }
    }

    pub fn is_for_object(&self) -> bool {
        self.key.as_ref().is_some_and(|key| !key.is_empty())
    }

    #[must_use]
    pub fn query(mut self, name: &str, value: &str) -> Self {
        self.query.push(format!("{name}={}", encode_uri(value.as_bytes(), false)));
        self
    }

    #[must_use]
    pub fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    /// Asks for a range that is not empty.
    #[must_use]
    pub fn range(self, range: &Range<u64>) -> Self {
        self.header("range", range_header(range))
    }

    pub(crate) fn body(self, body: Vec<Bytes>) -> Self {
        Self { body, ..self }
    }
}

impl S3Client {
    pub(crate) fn new(
        http: HttpClient,
        endpoint: &S3Endpoint,
        secret_key: &str,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let (access_key, secret_key) = (endpoint.access_key.clone(), secret_key.to_owned());
        Self {
            http,
            endpoint: endpoint.clone(),
            credentials: Credentials { access_key, secret_key, session_token: None },
            clock,
        }
    }

    pub fn endpoint(&self) -> &S3Endpoint {
        &self.endpoint
    }

    /// The same bucket with other credentials.
    #[must_use]
    pub fn with_key(&self, access_key: String, secret_key: String) -> Self {
        Self { credentials: Credentials { access_key, secret_key, session_token: None }, ..self.clone() }
    }

    /// Returns as soon as the headers of the response have arrived, whatever its status.
    pub async fn send(&self, request: S3Request) -> Result<Reply<ResponseBody>, BackendError> {
        let (endpoint, region) = (&self.endpoint, &self.endpoint.region);
        let mut uri = match (request.key.as_deref(), endpoint.virtual_host_url()) {
            (None, _) => format!("{}/", endpoint.service_url()),
            (Some(key), Some(url)) => format!("{url}/{}", encode_uri(key.as_bytes(), true)),
            (Some(key), None) => {
                let bucket = encode_uri(endpoint.bucket.as_bytes(), false);
                let slash = if key.is_empty() { "" } else { "/" };
                format!("{}/{bucket}{slash}{}", endpoint.url, encode_uri(key.as_bytes(), true))
            }
        };
        if !request.query.is_empty() {
            uri = format!("{uri}?{}", request.query.join("&"));
        }
        let built = Request::builder().method(request.method).uri(uri).body(request.body);
        let (mut head, body) = built.map_err(BackendError::failed)?.into_parts();
        head.headers.insert("user-agent", HeaderValue::from_static("Mucura"));
        for (name, value) in request.headers {
            head.headers
                .insert(name, HeaderValue::from_bytes(value.as_bytes()).map_err(BackendError::failed)?);
        }
        // Every blob is read back and authenticated, so its upload needs no hash.
        let (target, now_ms) = (Expected { region, service: "s3" }, self.clock.now_ms());
        sign(
            &self.credentials,
            target,
            &head.method,
            &head.uri,
            &mut head.headers,
            PayloadMode::Unsigned,
            now_ms,
        )
        .map_err(BackendError::failed)?;
        self.http.send(Request::from_parts(head, body)).await
    }

    /// Sends a request, and reads the whole response.
    pub async fn exchange(&self, request: S3Request) -> Result<Reply, BackendError> {
        self.send(request).await?.collect().await
    }
}
