//! One request to the console: its form, its cookies, and who sent it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, header};
use http_body_util::{BodyExt as _, Limited};
use mucura_identity::{AccountError, Principal, sessions};
use mucura_people::{AccountService, ServiceError};
use mucura_s3::Connection;
use mucura_s3_wire::Query;
use tokio::time::timeout;

use crate::console::Console;

const BODY_BYTES_MAX: usize = 64 << 10;
const SKIPPED_BYTES_MAX: usize = 16 << 20;
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(crate) enum Cookie {
    Session,
    /// A sign-in at an issuer that is under way.
    Flow,
}

pub(crate) struct Visit {
    pub(crate) console: Arc<Console>,
    pub(crate) parts: Parts,
    pub(crate) body: Bytes,
}

impl Visit {
    pub(crate) async fn read(console: Arc<Console>, request: Request) -> Result<Self, ServiceError> {
        let (parts, body) = request.into_parts();
        // An upload to a drop box is redirected. A client that does not wait for `100 Continue` must be heard out first.
        if parts.method == Method::PUT {
            if !parts.headers.contains_key(header::EXPECT) {
                timeout(
                    BODY_TIMEOUT,
                    Limited::new(body, SKIPPED_BYTES_MAX)
                        .map_frame(|frame| frame.map_data(|_| Bytes::new()))
                        .collect(),
                )
                .await
                .ok();
            }
            return Ok(Self { console, parts, body: Bytes::new() });
        }
        let body = timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect())
            .await
            .ok()
            .and_then(Result::ok);
        let invalid = || {
            AccountError::Invalid(format!(
                "the request body is incomplete, or longer than {BODY_BYTES_MAX} bytes"
            ))
        };
        Ok(Self { console, parts, body: body.ok_or_else(invalid)?.to_bytes() })
    }

    pub(crate) fn service(&self) -> &AccountService {
        &self.console.service
    }

    pub(crate) fn address(&self) -> Option<IpAddr> {
        self.parts.extensions.get::<Connection>().map(|connection| connection.peer.ip())
    }

    pub(crate) fn header(&self, name: HeaderName) -> Option<&str> {
        self.parts.headers.get(name)?.to_str().ok()
    }

    pub(crate) fn query(&self, name: &str) -> Option<String> {
        Some(Query::parse(self.parts.uri.query()?).ok()?.get(name)?.to_owned())
    }

    /// A field of the form in the body; empty if there is none.
    pub(crate) fn field(&self, name: &str) -> String {
        let form = std::str::from_utf8(&self.body).ok().and_then(|body| Query::parse(body).ok());
        form.as_ref().and_then(|form| form.get(name)).unwrap_or_default().to_owned()
    }

    /// Fails unless a page of the console itself has sent the request.
    pub(crate) fn check_origin(&self) -> Result<(), AccountError> {
        let url = &self.console.config.url;
        if self.header(header::ORIGIN) == Some(url) {
            return Ok(());
        }
        Err(AccountError::Forbidden(format!(
            "this request did not come from a page of {url}; open that address"
        )))
    }

    /// The name has the site's number, so that two sites on one host do not overwrite each other's cookies.
    fn cookie_name(&self, cookie: Cookie) -> String {
        let prefix = if self.is_https() { "__Host-" } else { "" };
        let kind = match cookie {
            Cookie::Session => "session",
            Cookie::Flow => "sign-in",
        };
        format!("{prefix}mucura-{kind}-{}", self.console.config.site)
    }

    fn is_https(&self) -> bool {
        self.console.config.url.starts_with("https:")
    }

    pub(crate) fn cookie(&self, cookie: Cookie) -> Option<String> {
        let name = self.cookie_name(cookie);
        let lines =
            self.parts.headers.get_all(header::COOKIE).into_iter().filter_map(|line| line.to_str().ok());
        let mut pairs = lines.flat_map(|line| line.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(found, _)| *found == name).map(|(_, value)| value.to_owned())
    }

    /// The header that sets a cookie until the browser is closed, or removes it if the value is empty.
    pub(crate) fn set_cookie(&self, cookie: Cookie, value: &str) -> Option<(HeaderName, HeaderValue)> {
        let secure = if self.is_https() { "; Secure" } else { "" };
        let end = if value.is_empty() { "; Max-Age=0" } else { "" };
        let line =
            format!("{}={value}; Path=/; HttpOnly; SameSite=Lax{secure}{end}", self.cookie_name(cookie));
        Some((header::SET_COOKIE, HeaderValue::from_str(&line).ok()?))
    }

    /// The person who is signed in in this browser, if the session is still valid.
    pub(crate) async fn person(&self) -> Result<Option<Principal>, ServiceError> {
        let Some(cookie) = self.cookie(Cookie::Session) else { return Ok(None) };
        match self.service().read(move |accounts| sessions::browser_session(accounts, &cookie)).await {
            Err(ServiceError::Account(AccountError::Denied(_))) => Ok(None),
            found => found.map(Some),
        }
    }

    /// A text that only the pages of this session contain, for links that begin a change.
    pub(crate) fn session_proof(&self) -> String {
        let cookie = self.cookie(Cookie::Session).unwrap_or_default();
        blake3::Hash::from(blake3::derive_key("mucura 2026-12 links of a session", cookie.as_bytes()))
            .to_hex()
            .to_string()
    }
}
