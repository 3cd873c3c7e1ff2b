//! One request to the console: its form, its cookies, and who sent it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, header};
use http_body_util::{BodyExt as _, Limited};
use mucura_access::{Context, RequestFacts, context_of};
use mucura_identity::operators::Power;
use mucura_identity::{AccountError, Message, Principal, sessions};
use mucura_people::{AccountService, ServiceError};
use mucura_s3::Connection;
use mucura_s3_wire::{Query, RequestHead};
use tokio::time::timeout;

use crate::console::Console;

const BODY_BYTES_MAX: usize = 64 << 10;
const SKIPPED_BYTES_MAX: usize = 16 << 20;
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// A page of another origin cannot send this header without a preflight, which is never allowed.
const FROM_SCRIPT: HeaderName = HeaderName::from_static("x-mucura-request");

#[derive(Clone, Copy)]
pub(crate) enum Cookie {
    Session,
    /// The session of somebody who has signed in with the root key or an admin key.
    Operator,
    /// A sign-in at an issuer that is under way.
    Flow,
    /// The request of a sync client that waits for approval.
    SyncLogin,
}

#[derive(Clone)]
pub(crate) struct Visit {
    pub(crate) console: Arc<Console>,
    pub(crate) parts: Parts,
    pub(crate) body: Bytes,
}

impl Visit {
    pub(crate) async fn read_body(&mut self, body: Body) -> Result<(), ServiceError> {
        // An upload to a drop box is redirected. A client that does not wait for `100 Continue` must be heard out first.
        if self.parts.method == Method::PUT {
            if !self.parts.headers.contains_key(header::EXPECT) {
                let skipped =
                    Limited::new(body, SKIPPED_BYTES_MAX).map_frame(|frame| frame.map_data(|_| Bytes::new()));
                timeout(BODY_TIMEOUT, skipped.collect()).await.ok();
            }
            return Ok(());
        }
        let limit = crate::api::higher_body_limit(self).await.unwrap_or(BODY_BYTES_MAX);
        let body = timeout(BODY_TIMEOUT, Limited::new(body, limit).collect()).await.ok().and_then(Result::ok);
        let invalid = || {
            AccountError::Invalid(
                format!("the request body is incomplete, or longer than {limit} bytes").into(),
            )
        };
        self.body = body.ok_or_else(invalid)?.to_bytes();
        Ok(())
    }

    pub(crate) fn service(&self) -> &AccountService {
        &self.console.service
    }

    pub(crate) fn address(&self) -> Option<IpAddr> {
        self.parts.extensions.get::<Connection>().map(|connection| connection.peer.ip())
    }

    /// What the conditions of a bucket policy see of a call. The client's other headers have no effect, so they are left out.
    pub(crate) fn policy_context(&self, caller: &Principal) -> Result<Context, AccountError> {
        let facts = RequestFacts {
            source_ip: self.address(),
            secure: self.parts.extensions.get::<Connection>().is_some_and(|connection| connection.secure),
            signed: None,
            now_ms: self.service().now().0,
        };
        let head =
            RequestHead { method: &Method::POST, uri: &Uri::default(), headers: &self.client_headers() };
        context_of(&head, caller.requester(), &facts)
            .map_err(|error| AccountError::Invalid(error.message.into_owned().into()))
    }

    /// The headers that describe the browser, and not what it asks for.
    pub(crate) fn client_headers(&self) -> HeaderMap {
        let kept = self
            .parts
            .headers
            .iter()
            .filter(|(name, _)| [header::USER_AGENT, header::REFERER].contains(name));
        kept.map(|(name, value)| (name.clone(), value.clone())).collect()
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
        Err(AccountError::Forbidden(Message::about(
            "WrongOrigin",
            &url,
            format!("this request did not come from a page of {url}; open that address"),
        )))
    }

    /// Fails unless a script of the console has sent the request. Browsers send no `Origin` with a GET.
    pub(crate) fn check_script(&self) -> Result<(), AccountError> {
        if self.parts.method != Method::GET {
            self.check_origin()?;
        }
        let missing =
            || AccountError::Forbidden("a call with a cookie needs the header x-mucura-request".into());
        self.header(FROM_SCRIPT).map(drop).ok_or_else(missing)
    }

    /// The name has the site's number, so that two sites on one host do not overwrite each other's cookies.
    fn cookie_name(&self, cookie: Cookie) -> String {
        let prefix = if self.is_https() { "__Host-" } else { "" };
        let kind = match cookie {
            Cookie::Session => "session",
            Cookie::Operator => "operator",
            Cookie::Flow => "sign-in",
            Cookie::SyncLogin => "sync-login",
        };
        format!("{prefix}mucura-{kind}-{}", self.console.config.site)
    }

    fn is_https(&self) -> bool {
        self.console.config.url.starts_with("https:")
    }

    pub(crate) fn cookie(&self, cookie: Cookie) -> Option<String> {
        self.named_cookie(&self.cookie_name(cookie))
    }

    pub(crate) fn named_cookie(&self, name: &str) -> Option<String> {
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
        Some((header::SET_COOKIE, HeaderValue::from_bytes(line.as_bytes()).ok()?))
    }

    /// The person who is signed in in this browser, if the session is still valid.
    pub(crate) async fn person(&self) -> Result<Option<Principal>, ServiceError> {
        let Some(cookie) = self.cookie(Cookie::Session) else { return Ok(None) };
        match self.service().read(move |accounts| sessions::browser_session(accounts, &cookie)).await {
            Err(ServiceError::Account(AccountError::Denied(_))) => Ok(None),
            found => found.map(Some),
        }
    }

    /// Whose files this browser shows: those of the signed-in user, or else all files if root has signed in.
    pub(crate) async fn owner_of_files(&self) -> Result<Option<Principal>, ServiceError> {
        if let Some(person) = self.person().await? {
            return Ok(Some(person));
        }
        Ok(match crate::operator::of(self).await?.map(|operator| operator.power) {
            Some(Power::Root(root)) => Some(*root),
            Some(Power::Role(_)) | None => None,
        })
    }

    /// A text that only the pages of this session contain, for links that begin a change.
    pub(crate) fn session_proof(&self) -> String {
        let cookie = self.cookie(Cookie::Session).unwrap_or_default();
        blake3::Hash::from(blake3::derive_key("mucura 2026-12 links of a session", cookie.as_bytes()))
            .to_hex()
            .to_string()
    }
}
