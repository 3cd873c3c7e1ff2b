//! An HTTP request to one of a node's routers, and its response.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::pin::Pin;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::stream::{self, StreamExt as _};
use http::{HeaderMap, HeaderName, Method, Uri, header};
use http_body_util::BodyExt as _;
use hyper::body::Frame;
use mucura_runtime::{Clock as _, SystemClock};
use mucura_s3::Connection;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::request::route;
use mucura_s3_wire::sigv4::{Credentials, Expected, PayloadMode, sign};
use mucura_s3_wire::xml::foreign::parse_error;
use ring::digest::{SHA256, digest};
use serde_json::Value;
use tokio::sync::Barrier;
use tower_service::Service as _;

/// Awaiting a request sends it. To the node, it comes from loopback over TLS.
#[must_use]
pub(crate) struct Request {
    router: Router,
    method: Method,
    url: Uri,
    headers: HeaderMap,
    body: Bytes,
    signer: Option<(Credentials, Expected<'static>)>,
    /// The last byte of the body is held back between two waits at this barrier.
    pause: Option<Arc<Barrier>>,
}

impl Request {
    pub(super) fn new(router: &Router, method: &str, url: &str) -> Self {
        let url: Uri = url.parse().unwrap();
        let host = url.authority().unwrap().as_str().parse().unwrap();
        Self {
            router: router.clone(),
            method: method.parse().unwrap(),
            url,
            headers: HeaderMap::from_iter([(header::HOST, host)]),
            body: Bytes::new(),
            signer: None,
            pause: None,
        }
    }

    /// Replaces an earlier header of this name.
    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.insert(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
        self
    }

    pub(crate) fn body(self, body: impl AsRef<[u8]>) -> Self {
        Self { body: Bytes::copy_from_slice(body.as_ref()), ..self }
    }

    /// Adds the checksum of the body, which S3 requires for settings.
    pub(crate) fn checked(self) -> Self {
        let sum = BASE64_STANDARD.encode(digest(&SHA256, &self.body));
        self.header("x-amz-checksum-sha256", &sum)
    }

    /// Sends all but the last byte. Returns when the node asks for that byte, with a future that completes the request.
    pub(crate) async fn begin(self) -> impl Future<Output = Response> + use<> {
        let pause = Arc::new(Barrier::new(2));
        let sending = tokio::spawn(Self { pause: Some(pause.clone()), ..self }.send());
        pause.wait().await;
        async move {
            pause.wait().await;
            sending.await.unwrap()
        }
    }

    /// The S3 operation that the request is routed to.
    pub(crate) fn operation(&self) -> &'static str {
        route(&RequestHead { method: &self.method, uri: &self.url, headers: &self.headers }, &[])
            .unwrap()
            .name
            .as_str()
    }

    pub(super) fn signed(self, key: &Credentials, target: Expected<'static>) -> Self {
        Self { signer: Some((key.clone(), target)), ..self }
    }

    pub(super) fn basic(self, key: &Credentials) -> Self {
        let encoded = BASE64_STANDARD.encode(format!("{}:{}", key.access_key, key.secret_key));
        self.header("authorization", &format!("Basic {encoded}"))
    }

    async fn send(self) -> Response {
        self.head().await.await
    }

    /// Returns when the response has begun, with a future that reads its body.
    pub(crate) async fn head(self) -> impl Future<Output = Response> + use<> {
        let Self { mut router, method, url, mut headers, mut body, signer, pause } = self;
        if !headers.contains_key(header::TRANSFER_ENCODING) {
            headers.entry(header::CONTENT_LENGTH).or_insert(body.len().into());
        }
        if let Some((key, target)) = signer {
            let payload = PayloadMode::Signed(digest(&SHA256, &body).as_ref().try_into().unwrap());
            sign(&key, target, &method, &url, &mut headers, payload, SystemClock.now_ms()).unwrap();
        }
        let request = http::Request::builder().method(&method).uri(url.path_and_query().unwrap().as_str());
        let connection = Connection { peer: (Ipv4Addr::LOCALHOST, 0).into(), secure: true };
        let body = match pause {
            None => Body::from(body),
            Some(pause) => {
                let first = body.split_to(body.len() - 1);
                let last = async move {
                    pause.wait().await;
                    pause.wait().await;
                    body
                };
                Body::from_stream(stream::iter([first]).chain(stream::once(last)).map(Ok::<_, Infallible>))
            }
        };
        let mut request = request.extension(connection).body(body).unwrap();
        *request.headers_mut() = headers;
        let (head, body) = router.call(request).await.unwrap().into_parts();
        // A node sends more only when the earlier pieces of a download have been dropped.
        let copy = |frame: Frame<Bytes>| frame.map_data(|piece| Bytes::copy_from_slice(&piece));
        body.map_frame(copy).collect().map(move |collected| Response {
            request: format!("{method} {url}"),
            status: head.status.as_u16(),
            headers: head.headers,
            body: collected.map(|body| body.to_bytes()).map_err(|error| error.to_string()),
        })
    }
}

impl IntoFuture for Request {
    type Output = Response;
    type IntoFuture = Pin<Box<dyn Future<Output = Response> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

#[derive(Debug)]
#[must_use = "check the status with `expect`"]
pub(crate) struct Response {
    /// The method and the URL, for the message of a failed test.
    request: String,
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    /// An error if the node broke off the body.
    pub(crate) body: Result<Bytes, String>,
}

impl Response {
    /// Fails the test unless the response has this status.
    #[track_caller]
    pub(crate) fn expect(&self, status: u16) -> &Self {
        assert_eq!(self.status, status, "{}: {}", self.request, self.text());
        self
    }

    /// Fails the test unless the response is this S3 error.
    #[track_caller]
    pub(crate) fn expect_error(&self, status: u16, code: &str) {
        let found = parse_error(self.expect(status).bytes()).map(|(code, _)| code);
        assert_eq!(found.as_deref(), Some(code), "{}: {}", self.request, self.text());
    }

    #[track_caller]
    pub(crate) fn header(&self, name: &str) -> &str {
        let Some(value) = self.headers.get(name) else { panic!("{}: no header {name}", self.request) };
        value.to_str().unwrap()
    }

    #[track_caller]
    pub(crate) fn bytes(&self) -> &[u8] {
        self.body.as_ref().expect(&self.request)
    }

    #[track_caller]
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(self.bytes()).into_owned()
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(self.bytes()).expect(&self.request)
    }

    /// The text of all XML elements with this name, in any namespace.
    pub(crate) fn elements(&self, name: &str) -> Vec<String> {
        let text = self.text();
        let mut reader = quick_xml::Reader::from_str(&text);
        let mut found = Vec::new();
        loop {
            match reader.read_event().unwrap() {
                quick_xml::events::Event::Start(start) if start.local_name().into_inner() == name => {
                    found.push(reader.read_text(start.name()).unwrap().to_string());
                }
                quick_xml::events::Event::Eof => return found,
                _ => {}
            }
        }
    }
}
