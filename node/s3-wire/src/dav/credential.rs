//! Reads the credentials that a client sends as they are, instead of signing with them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header;

use crate::error::S3Error;
use crate::head::RequestHead;

/// The contents of an `Authorization` header. It has no `Debug`, because it holds a secret.
pub enum DirectCredential {
    Bearer(String),
    Basic { access_key: String, secret: String },
}

impl DirectCredential {
    /// Returns `None` for any other scheme. A malformed Basic credential has an empty key, which no user has.
    pub fn of(head: &RequestHead<'_>) -> Result<Option<Self>, S3Error> {
        let is_direct = |value: &http::HeaderValue| matches!(value.as_bytes().first(), Some(b'B' | b'b'));
        if !head.headers.get(header::AUTHORIZATION).is_some_and(is_direct) {
            return Ok(None);
        }
        let text = head.header("authorization")?.unwrap_or_default();
        let (scheme, value) =
            text.split_once(' ').map_or((text, ""), |(scheme, value)| (scheme, value.trim()));
        if scheme.eq_ignore_ascii_case("bearer") {
            return Ok(Some(Self::Bearer(value.to_owned())));
        }
        Ok(scheme.eq_ignore_ascii_case("basic").then(|| {
            let decoded = STANDARD.decode(value).unwrap_or_default();
            let decoded = String::from_utf8_lossy(&decoded);
            let (access_key, secret) = decoded.split_once(':').unwrap_or_default();
            // Keys that are pasted into the form of a phone often end with a space.
            Self::Basic { access_key: access_key.trim().to_owned(), secret: secret.trim().to_owned() }
        }))
    }
}

/// Whether a web page has made the browser send this request, other than by a link. Browsers add remembered
/// passwords and certificates by themselves, and any user can publish a page on the endpoint.
pub fn is_from_web_page(head: &RequestHead<'_>) -> bool {
    let is_link = head.headers.get("sec-fetch-mode").is_some_and(|mode| mode == "navigate");
    head.headers.contains_key(header::ORIGIN) || (head.headers.contains_key("sec-fetch-site") && !is_link)
}
