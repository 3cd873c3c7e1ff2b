//! HTTP for the S3 and Swift drivers.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::ops::Range;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, Uri};
use http_body::{Frame, SizeHint};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use mucura_s3_wire::xml::foreign::{RESPONSE_BYTES_MAX, parse_error};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::backend::BackendError;
use crate::dialer::Dialer;
use crate::https::Outbound;

/// Shorter than the time after which common servers close an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
const IDLE_CONNECTIONS_MAX: usize = 32;
/// How much of another server's message is shown.
const MESSAGE_CHARS_MAX: usize = 200;
/// The errors with which Huawei OBS and Alibaba OSS refuse a bucket in the path.
const VIRTUAL_HOST_CODES: [&str; 2] = ["VirtualHostDomainRequired", "SecondLevelDomainForbidden"];

/// Splits `https://host:port/bucket` into the URL of the store and the bucket, which may be missing.
pub fn parse_bucket_url(text: &str) -> Result<(String, Option<String>), BackendError> {
    let invalid =
        || BackendError::failed("the URL must have the form https://HOST[:PORT]/BUCKET, without credentials");
    let uri: Uri = text.trim().parse().map_err(|_| invalid())?;
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err(invalid());
    };
    if let Some(domain) = authority.host().strip_prefix("*.")
        && domain.parse::<std::net::Ipv4Addr>().is_ok()
    {
        return Err(BackendError::failed("virtual-hosted addressing needs a host name, not an IP address"));
    }
    let bucket = uri.path().trim_matches('/');
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
    if authority.as_str().contains('@')
        || authority.host().is_empty()
        || uri.query().is_some()
        || !bucket.bytes().all(is_plain)
    {
        return Err(invalid());
    }
    Ok((format!("{scheme}://{authority}"), Some(bucket.to_owned()).filter(|bucket| !bucket.is_empty())))
}

#[derive(Clone)]
pub(crate) struct HttpClient(Client<HttpsConnector<Dialer>, Pieces>);

impl HttpClient {
    pub(crate) fn new(mut outbound: Outbound, more: Option<&str>) -> Result<Self, BackendError> {
        if let Some(pem) = more
            && outbound
                .authorities
                .add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten())
                .0
                == 0
        {
            return Err(BackendError::failed("the CA file contains no certificate in PEM"));
        }
        let connector = outbound.connector().map_err(BackendError::failed)?;
        let mut builder = Client::builder(TokioExecutor::new());
        Ok(Self(
            builder
                .pool_idle_timeout(IDLE_TIMEOUT)
                .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
                .build(connector),
        ))
    }

    pub(crate) async fn send(
        &self,
        request: Request<Vec<Bytes>>,
    ) -> Result<Reply<ResponseBody>, BackendError> {
        let host = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let response = self.0.request(request.map(|pieces| Pieces(pieces.into()))).await;
        let (head, body) = response
            .map_err(|error| BackendError::failed(format_args!("{host}: {}", root_cause(&error))))?
            .into_parts();
        Ok(Reply { status: head.status, headers: head.headers, body: ResponseBody(body) })
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

/// A request body whose length is known.
struct Pieces(VecDeque<Bytes>);

impl http_body::Body for Pieces {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.0.pop_front().map(|piece| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.0.iter().map(|piece| piece.len() as u64).sum())
    }
}

pub struct Reply<B = Bytes> {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: B,
}

pub struct ResponseBody(Incoming);

impl ResponseBody {
    /// The next bytes; `None` at the end.
    pub async fn next(&mut self) -> Result<Option<Bytes>, BackendError> {
        while let Some(frame) = self.0.frame().await {
            if let Ok(bytes) = frame.map_err(|error| BackendError::failed(root_cause(&error)))?.into_data() {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }
}

impl<B> Reply<B> {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

impl Reply<ResponseBody> {
    /// Reads the whole body, which must not be larger than a document may be.
    pub async fn collect(mut self) -> Result<Reply, BackendError> {
        let announced = self.header("content-length").and_then(|len| len.parse().ok());
        let mut body = Vec::with_capacity(announced.filter(|len| *len <= RESPONSE_BYTES_MAX).unwrap_or(0));
        while let Some(piece) = self.body.next().await? {
            if body.len() + piece.len() > RESPONSE_BYTES_MAX {
                return Err(BackendError::failed(format_args!(
                    "a response is longer than {RESPONSE_BYTES_MAX} bytes"
                )));
            }
            body.extend_from_slice(&piece);
        }
        Ok(Reply { status: self.status, headers: self.headers, body: body.into() })
    }
}

impl Reply {
    /// The code of an S3 error.
    pub fn code(&self) -> Option<String> {
        parse_error(&self.body).map(|(code, _)| code)
    }

    /// Describes a response that was not expected.
    pub fn to_error(&self) -> BackendError {
        let short = |text: String| text.chars().take(MESSAGE_CHARS_MAX).collect::<String>();
        let text = match parse_error(&self.body) {
            Some((code, message)) => format!("{} {}: {}", self.status.as_u16(), short(code), short(message)),
            None => self.status.to_string(),
        };
        let may_be_region = self.status.is_redirection() || self.status == StatusCode::BAD_REQUEST;
        let hint = match self.header("x-amz-bucket-region").filter(|_| may_be_region) {
            Some(region) => format!(" (the bucket is in the region {})", short(region.to_owned())),
            None if self.code().is_some_and(|code| VIRTUAL_HOST_CODES.contains(&&*code)) => {
                " (use --virtual-hosted)".to_owned()
            }
            None => String::new(),
        };
        BackendError::failed(text + &hint)
    }

    /// Whether the same request may succeed later.
    pub fn is_transient_failure(&self) -> bool {
        (self.status.is_server_error() && self.status != StatusCode::NOT_IMPLEMENTED)
            || matches!(self.status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
    }

    pub(crate) fn success(self) -> Result<Self, BackendError> {
        if self.status.is_success() { Ok(self) } else { Err(self.to_error()) }
    }

    /// The bytes of a response to a request for `range`.
    pub(crate) fn into_range(self, range: &Range<u64>) -> Result<Bytes, BackendError> {
        let fits = self.body.len() as u64 <= range.end - range.start;
        match self.status {
            StatusCode::RANGE_NOT_SATISFIABLE => Ok(Bytes::new()),
            StatusCode::PARTIAL_CONTENT if fits => Ok(self.body),
            StatusCode::OK if fits && range.start == 0 => Ok(self.body),
            status if status.is_success() => Err(BackendError::failed("the server ignores byte ranges")),
            _ => Err(self.to_error()),
        }
    }
}

pub(crate) fn range_header(range: &Range<u64>) -> String {
    format!("bytes={}-{}", range.start, range.end.saturating_sub(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_as_people_type_them() {
        let store = "https://s3.example.org:9000".to_owned();
        assert_eq!(
            parse_bucket_url(" https://s3.example.org:9000/runs/ "),
            Ok((store.clone(), Some("runs".to_owned())))
        );
        assert_eq!(parse_bucket_url("https://s3.example.org:9000/"), Ok((store, None)));
        for text in [
            "s3.example.org/runs",
            "s3://runs",
            "http://key:secret@host/runs",
            "http://host/runs/folder",
            "http://host/a?b",
            "http://*.10.0.0.1/runs",
            "",
        ] {
            assert!(!parse_bucket_url(text).unwrap_err().to_string().contains("secret"), "{text}");
        }
    }
}
