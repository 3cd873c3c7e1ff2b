//! A small S3 client for the benchmark: it never retries, so that each request is measured once.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use http::header::{CONTENT_LENGTH, ETAG, RANGE};
use http::{HeaderMap, HeaderValue, Method, Request, Response, Uri};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use mucura_s3_wire::sigv4::{Credentials, Expected, PayloadMode, sign};
use mucura_types::text::escape;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rustls::ClientConfig;
use tokio::time::timeout;

use crate::clock::now_ms;
use crate::commands::bench::http_connection::{HttpClient, SentBody, http_client, whole};
use crate::commands::bench::pattern::{Pattern, PatternBody};

/// How long one request may take in all.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(600);
const DOCUMENT_BYTES_MAX: usize = 16 << 20;

/// The bucket that the benchmark uses in a store, and how it signs for it.
#[derive(Clone)]
pub(super) struct Account {
    pub(super) bucket: String,
    pub(super) region: String,
    pub(super) credentials: Credentials,
    pub(super) encryption: Encryption,
}

/// A client of one endpoint.
pub(super) struct S3Client {
    endpoint: String,
    account: Account,
    http: HttpClient,
}

/// The encryption that the client requests for new objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encryption {
    None,
    /// Encrypted with a key of the site.
    SseS3,
}

/// The query parameter that names a multipart upload.
pub(super) struct UploadQuery(String);

impl S3Client {
    pub(super) fn new(endpoint: &str, account: &Account, tls: &ClientConfig) -> anyhow::Result<Self> {
        let endpoint = endpoint.trim().trim_end_matches('/').to_owned();
        let is_url = endpoint.parse::<Uri>().is_ok_and(|uri| {
            matches!(uri.scheme_str(), Some("http" | "https"))
                && uri.host().is_some_and(|host| !host.is_empty())
        });
        ensure!(is_url, "the S3 endpoint {endpoint:?} is not a URL that begins with http:// or https://");
        Ok(Self { endpoint, account: account.clone(), http: http_client(tls) })
    }

    pub(super) fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Creates the bucket, unless it exists and the key may use it.
    pub(super) async fn make_bucket(&self) -> anyhow::Result<()> {
        if self.send(Method::HEAD, "", HeaderMap::new(), whole("")).await.is_ok() {
            return Ok(());
        }
        match self.exchange(Method::PUT, "", HeaderMap::new(), whole("")).await {
            Err(error) if error.to_string().contains("BucketAlreadyOwnedByYou") => Ok(()),
            other => other.map(drop),
        }
    }

    pub(super) async fn put(&self, key: &str, body: PatternBody) -> anyhow::Result<()> {
        self.exchange(Method::PUT, key, self.new_object_headers(), body.boxed()).await.map(drop)
    }

    pub(super) async fn begin_upload(&self, key: &str) -> anyhow::Result<UploadQuery> {
        let target = format!("{key}?uploads");
        let (_, xml) = self.exchange(Method::POST, &target, self.new_object_headers(), whole("")).await?;
        let id = element(&xml, "UploadId").context("the response has no upload ID")?;
        Ok(UploadQuery(format!("uploadId={}", utf8_percent_encode(id, NON_ALPHANUMERIC))))
    }

    /// Uploads a part and returns its ETag.
    pub(super) async fn put_part(
        &self,
        key: &str,
        upload: &UploadQuery,
        number: u64,
        body: PatternBody,
    ) -> anyhow::Result<String> {
        let target = format!("{key}?partNumber={number}&{}", upload.0);
        let (headers, _) = self.exchange(Method::PUT, &target, HeaderMap::new(), body.boxed()).await?;
        Ok(headers.get(ETAG).context("the response has no ETag")?.to_str()?.to_owned())
    }

    /// `parts` has the ETag of each part number.
    pub(super) async fn complete_upload(
        &self,
        key: &str,
        upload: &UploadQuery,
        parts: &BTreeMap<u64, String>,
    ) -> anyhow::Result<()> {
        let mut list = String::from("<CompleteMultipartUpload>");
        for (number, etag) in parts {
            write!(list, "<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")?;
        }
        list.push_str("</CompleteMultipartUpload>");
        let target = format!("{key}?{}", upload.0);
        let (_, xml) = self.exchange(Method::POST, &target, HeaderMap::new(), whole(list)).await?;
        // This operation can fail after it has sent the status 200.
        match element(&xml, "Code") {
            Some(code) => bail!("200 {}", escape(code)),
            None => Ok(()),
        }
    }

    pub(super) async fn abort_upload(&self, key: &str, upload: &UploadQuery) -> anyhow::Result<()> {
        self.delete(&format!("{key}?{}", upload.0)).await
    }

    /// Fetches an object or a range of it, and returns the number of bytes. If `expected` is given, every byte is
    /// compared with it.
    pub(super) async fn get(
        &self,
        key: &str,
        range: Option<Range<u64>>,
        expected: Option<(&Pattern, u64)>,
    ) -> anyhow::Result<u64> {
        let mut headers = HeaderMap::new();
        if let Some(range) = &range {
            headers.insert(RANGE, format!("bytes={}-{}", range.start, range.end.saturating_sub(1)).parse()?);
        }
        let start = range.map_or(0, |range| range.start);
        let read = async {
            let mut body = self.send(Method::GET, key, headers, whole("")).await?.into_body();
            let mut count = 0;
            while let Some(frame) = body.frame().await {
                let Ok(data) = frame.context("incomplete response body")?.into_data() else { continue };
                if let Some((pattern, number)) = expected
                    && !pattern.matches(number, start + count, &data)
                {
                    bail!("wrong data");
                }
                count += data.len() as u64;
            }
            Ok(count)
        };
        timeout(REQUEST_TIMEOUT, read).await.context("timed out")?
    }

    /// Requests the headers of an object, and returns the size that they report.
    pub(super) async fn head(&self, key: &str) -> anyhow::Result<Option<u64>> {
        let (headers, _) = self.exchange(Method::HEAD, key, HeaderMap::new(), whole("")).await?;
        Ok(headers.get(CONTENT_LENGTH).and_then(|size| size.to_str().ok()?.parse().ok()))
    }

    /// Lists one page, and returns the number of its keys.
    pub(super) async fn list(&self, prefix: &str) -> anyhow::Result<u64> {
        let target = format!("?list-type=2&max-keys=1000&prefix={prefix}");
        let (_, page) = self.exchange(Method::GET, &target, HeaderMap::new(), whole("")).await?;
        Ok(page.matches("<Key>").count() as u64)
    }

    pub(super) async fn delete(&self, key: &str) -> anyhow::Result<()> {
        self.exchange(Method::DELETE, key, HeaderMap::new(), whole("")).await.map(drop)
    }

    fn new_object_headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        if self.account.encryption == Encryption::SseS3 {
            headers.insert("x-amz-server-side-encryption", HeaderValue::from_static("AES256"));
        }
        headers
    }

    /// Sends a request and reads the whole response, so that the connection can be used again.
    async fn exchange(
        &self,
        method: Method,
        target: &str,
        headers: HeaderMap,
        body: SentBody,
    ) -> anyhow::Result<(HeaderMap, String)> {
        let (head, body) = self.send(method, target, headers, body).await?.into_parts();
        Ok((head.headers, text_of(body).await?))
    }

    /// `target` is a key, a query, or both.
    async fn send(
        &self,
        method: Method,
        target: &str,
        mut headers: HeaderMap,
        body: SentBody,
    ) -> anyhow::Result<Response<Incoming>> {
        let Account { bucket, region, credentials, .. } = &self.account;
        let uri: Uri = format!("{}/{bucket}/{target}", self.endpoint).parse().context("endpoint")?;
        if matches!(method, Method::PUT | Method::POST)
            && let Some(length) = hyper::body::Body::size_hint(&body).exact()
        {
            headers.insert(CONTENT_LENGTH, HeaderValue::from(length));
        }
        let scope = Expected { region, service: "s3" };
        sign(credentials, scope, &method, &uri, &mut headers, PayloadMode::Unsigned, now_ms())?;
        let mut request = Request::builder().method(method).uri(uri).body(body)?;
        *request.headers_mut() = headers;
        let response = timeout(REQUEST_TIMEOUT, self.http.request(request))
            .await
            .context("timed out waiting for the response")?;
        let response = response.map_err(|e| anyhow::anyhow!("connection: {}", connection_failure(&e)))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status().as_u16();
        let xml = text_of(response.into_body()).await.with_context(|| status.to_string())?;
        bail!("{status} {}", escape(element(&xml, "Code").unwrap_or_default()))
    }
}

async fn text_of(body: Incoming) -> anyhow::Result<String> {
    let body = timeout(REQUEST_TIMEOUT, Limited::new(body, DOCUMENT_BYTES_MAX).collect()).await;
    let body = body.context("timed out")?.map_err(|e| anyhow::anyhow!("response: {e}"))?;
    Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
}

fn connection_failure(error: &dyn std::error::Error) -> String {
    let mut deepest = error;
    while let Some(source) = deepest.source() {
        deepest = source;
    }
    match deepest.to_string() {
        cause if cause.contains("UnknownIssuer") => {
            "the certificate is signed by an unknown CA; name the CA's certificate with --ca-file".to_owned()
        }
        cause => cause,
    }
}

/// The text of the first element with this name.
fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_code_of_an_error_is_found() {
        assert_eq!(
            element("<Error><Code>SlowDown</Code><Message>x</Message></Error>", "Code"),
            Some("SlowDown")
        );
        assert_eq!(element("not xml", "Code"), None);
    }
}
