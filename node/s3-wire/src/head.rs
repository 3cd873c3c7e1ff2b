//! The head of an HTTP request: method, URI and headers. Routing and signatures look at nothing else.

use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

use crate::error::{ErrorCode, S3Error};

/// Method, URI and headers of a request, borrowed.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead<'a> {
    pub method: &'a Method,
    /// The URI as it was received; the path must not have been normalised.
    pub uri: &'a Uri,
    /// The headers as they were received; nothing may have been added or changed.
    pub headers: &'a HeaderMap,
}

impl<'a> From<&'a http::request::Parts> for RequestHead<'a> {
    fn from(parts: &'a http::request::Parts) -> Self {
        Self { method: &parts.method, uri: &parts.uri, headers: &parts.headers }
    }
}

impl<'a, B> From<&'a http::Request<B>> for RequestHead<'a> {
    fn from(request: &'a http::Request<B>) -> Self {
        Self { method: request.method(), uri: request.uri(), headers: request.headers() }
    }
}

impl<'a> RequestHead<'a> {
    /// The value of a header, without surrounding spaces. `InvalidArgument` if it is not UTF-8, or if the
    /// header is repeated with different values: to take one of them could drop a condition or a checksum.
    pub(crate) fn header(&self, name: &str) -> Result<Option<&'a str>, S3Error> {
        let mut values = self.headers.get_all(name).iter();
        let Some(value) = values.next() else { return Ok(None) };
        if values.any(|other| other != value) {
            return Err(S3Error::with_message(
                ErrorCode::InvalidArgument,
                "Header was given more than once, with different values",
            )
            .field("ArgumentName", name));
        }
        match std::str::from_utf8(value.as_bytes()) {
            Ok(text) => Ok(Some(text.trim())),
            Err(_) => Err(S3Error::with_message(ErrorCode::InvalidArgument, "Header value is not UTF-8")
                .field("ArgumentName", name)),
        }
    }

    /// Like [`RequestHead::header`], but an empty value counts as none. Proxies pass on headers, such as
    /// `If-Match`, with an empty value if their own client sent none.
    pub(crate) fn filled_header(&self, name: &str) -> Result<Option<&'a str>, S3Error> {
        Ok(self.header(name)?.filter(|value| !value.is_empty()))
    }

    /// The host that the client addressed, with the port if the client gave one. If the request target is a
    /// whole URL, its host counts and not that of the `Host` header (RFC 9112, section 3.2.2).
    pub fn host(&self) -> Option<&'a str> {
        match self.uri.authority() {
            Some(authority) => Some(authority.as_str()),
            None => self.headers.get(http::header::HOST).and_then(|host| host.to_str().ok()),
        }
    }

    /// The raw query, empty when there is none.
    pub fn query(&self) -> &'a str {
        self.uri.query().unwrap_or("")
    }
}

/// Returns the headers without those that have an empty value; none if there is no such header. Proxies and some SDKs send
/// an optional header empty instead of leaving it out. The signature must have been verified before.
pub fn without_empty_headers(headers: &HeaderMap) -> Option<HeaderMap> {
    let is_dropped = |(name, value): &(&HeaderName, &HeaderValue)| {
        // Metadata may be empty. Without its source, a copy would become an upload that empties the object.
        let is_kept = name.as_str().starts_with("x-amz-meta-") || *name == "x-amz-copy-source";
        value.as_bytes().trim_ascii().is_empty() && !is_kept
    };
    let kept = headers
        .iter()
        .filter(|header| !is_dropped(header))
        .map(|(name, value)| (name.clone(), value.clone()));
    headers.iter().any(|header| is_dropped(&header)).then(|| kept.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_that_comes_again_with_another_value_is_refused() {
        let request = http::Request::builder()
            .header("if-match", " \"a\"")
            .header("if-match", " \"a\"")
            .header("content-md5", "a")
            .header("content-md5", "b")
            .body(())
            .unwrap();
        let head = RequestHead::from(&request);
        assert_eq!(head.header("if-match").unwrap(), Some("\"a\""));
        assert_eq!(head.header("content-md5").unwrap_err().code, ErrorCode::InvalidArgument);
        assert_eq!(head.header("expires").unwrap(), None);
    }

    #[test]
    fn the_host_of_an_absolute_target_counts_more_than_the_header() {
        let host = |target: &str| {
            let request = http::Request::builder().uri(target).header("host", "site").body(()).unwrap();
            RequestHead::from(&request).host().map(str::to_owned)
        };
        assert_eq!(host("http://site:9000/b/k").as_deref(), Some("site:9000"));
        assert_eq!(host("/b/k").as_deref(), Some("site"));
    }
}
