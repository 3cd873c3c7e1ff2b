//! A cross-origin request, and the headers that allow it (<https://fetch.spec.whatwg.org>, section 3.2).

use http::{HeaderMap, HeaderName, HeaderValue, header};

use crate::config::cors::{CorsMethod, CorsRule};
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;

/// The most headers that one preflight request may name; browsers name a handful.
const HEADERS_MAX: usize = 100;

/// The request that a page of another origin sends, or announces in a preflight request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CorsRequest {
    /// The origin of the page, such as `https://example.org`.
    pub origin: String,
    pub method: CorsMethod,
    /// The request headers that the page wants to set. Only a preflight request names them.
    pub headers: Vec<String>,
}

impl CorsRequest {
    /// Reads a request that is no preflight; `None` without an origin, or with a method that no rule can
    /// allow.
    ///
    /// The method in a header `Access-Control-Request-Method` counts instead of the request's own.
    pub fn actual(head: &RequestHead<'_>) -> Option<Self> {
        let origin = head.header("origin").ok()??.to_owned();
        let requested = head.header("access-control-request-method").ok()?;
        let method = requested.unwrap_or(head.method.as_str()).parse().ok()?;
        Some(Self { origin, method, headers: Vec::new() })
    }

    /// Reads the request that a preflight request (`OPTIONS`) announces. Fails with `BadRequest` unless
    /// origin and method are named.
    pub fn preflight(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let bad = |message: String| S3Error::with_message(ErrorCode::BadRequest, message);
        let Some(origin) = head.header("origin")?.filter(|origin| !origin.is_empty()) else {
            return Err(bad("Insufficient information. Origin request header needed.".to_owned()));
        };
        let requested = head.header("access-control-request-method")?;
        let method = requested.and_then(|name| name.parse::<CorsMethod>().ok()).ok_or_else(|| {
            bad(format!("Invalid Access-Control-Request-Method: {}", requested.unwrap_or("null")))
        })?;
        let names = head.header("access-control-request-headers")?.unwrap_or("");
        let headers: Vec<String> = names
            .split(',')
            .map(|name| name.trim().to_ascii_lowercase())
            .filter(|name| !name.is_empty())
            .take(HEADERS_MAX + 1)
            .collect();
        if headers.len() > HEADERS_MAX {
            return Err(bad("Too many Access-Control-Request-Headers".to_owned()));
        }
        Ok(Self { origin: origin.to_owned(), method, headers })
    }

    /// The response headers by which `rule` allows this request; `None` if it does not.
    pub(super) fn allowed_by(&self, rule: &CorsRule) -> Option<CorsHeaders> {
        let origin = rule.allowed_origins.iter().find(|origin| origin.matches(&self.origin))?;
        let header_allowed = |header: &String| {
            rule.allowed_headers.iter().any(|allowed| allowed.matches_ignoring_case(header))
        };
        if !rule.allowed_methods.contains(&self.method) || !self.headers.iter().all(header_allowed) {
            return None;
        }
        let methods: Vec<&str> = rule.allowed_methods.iter().map(|method| method.as_str()).collect();
        Some(CorsHeaders {
            allow_origin: if origin.is_any() { "*".to_owned() } else { self.origin.clone() },
            allow_credentials: !origin.is_any(),
            allow_methods: methods.join(", "),
            allow_headers: self.headers.join(", "),
            expose_headers: rule.expose_headers.join(", "),
            max_age_seconds: rule.max_age_seconds,
        })
    }
}

/// The response headers for a request that a rule allows. Those with an empty text are not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CorsHeaders {
    /// `*` if the rule allows every origin, otherwise the origin of the request.
    pub allow_origin: String,
    /// Whether the page may send credentials: not if the rule allows every origin.
    pub allow_credentials: bool,
    /// All methods of the rule.
    pub allow_methods: String,
    /// The headers that the preflight request named.
    pub allow_headers: String,
    /// The response headers that scripts of the page may read.
    pub expose_headers: String,
    /// How long browsers may cache the response to a preflight request, in seconds.
    pub max_age_seconds: Option<i32>,
}

impl CorsHeaders {
    /// Sets these headers in a response. A `Vary` header that is already there stays beside the new one.
    pub fn insert_into(&self, headers: &mut HeaderMap) {
        let max_age = self.max_age_seconds.map(|seconds| seconds.to_string()).unwrap_or_default();
        let credentials = if self.allow_credentials { "true" } else { "" };
        for (name, value) in [
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, self.allow_origin.as_str()),
            (header::ACCESS_CONTROL_ALLOW_METHODS, &self.allow_methods),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, &self.allow_headers),
            (header::ACCESS_CONTROL_EXPOSE_HEADERS, &self.expose_headers),
            (header::ACCESS_CONTROL_MAX_AGE, &max_age),
            (header::ACCESS_CONTROL_ALLOW_CREDENTIALS, credentials),
        ] {
            insert(headers, name, value);
        }
        headers.append(
            header::VARY,
            HeaderValue::from_static("Origin, Access-Control-Request-Headers, Access-Control-Request-Method"),
        );
    }
}

/// Sets a header unless its value is empty or invalid.
fn insert(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_bytes(value.as_bytes())
        && !value.is_empty()
    {
        headers.insert(name, value);
    }
}
