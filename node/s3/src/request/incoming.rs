//! A request as it reached the node, before it is known who sent it.

use std::net::IpAddr;

use http::{HeaderMap, Method};
use mucura_s3_wire::request::with_request_fields;
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};
use mucura_store::{Fresh, StoreError};
use tokio::time::Instant;

use crate::answer::headers::BUCKET_REGION;
use crate::answer::{Answer, set};
use crate::errors::Failure;
use crate::forward::ForwardedCaller;
use crate::front_end::Options;
use crate::request::connection::{BrowserUser, ClientChain, Connection};
use crate::request::sender::Sender;
use crate::request::shared::Shared;

/// The most bytes of all header names and values (S3, REST request headers).
const HEADERS_BYTES_MAX: usize = 8 << 10;
/// The most bytes of a query: a prefix, a marker and a token of the longest keys.
const QUERY_BYTES_MAX: usize = 16 << 10;

#[derive(Clone, Copy)]
pub struct Incoming<'a> {
    pub shared: &'a Shared,
    pub request_id: &'a str,
    pub head: RequestHead<'a>,
    pub source_ip: Option<IpAddr>,
    /// Whether it came over TLS.
    pub secure: bool,
    pub chain: Option<&'a ClientChain>,
    /// Set if the caller has authenticated the request already.
    pub user: Option<&'a BrowserUser>,
    /// Set if another site has authenticated it.
    pub forwarded: Option<&'a ForwardedCaller>,
    pub options: Options,
    pub sender: &'a Sender,
}

impl<'a> Incoming<'a> {
    pub fn new(
        shared: &'a Shared,
        request_id: &'a str,
        head: RequestHead<'a>,
        connection: Option<&Connection>,
        sender: &'a Sender,
    ) -> Self {
        let source_ip = connection.map(|connection| connection.peer.ip());
        let secure = connection.is_some_and(|connection| connection.secure);
        Self {
            shared,
            request_id,
            head,
            source_ip,
            secure,
            chain: None,
            user: None,
            forwarded: None,
            options: Options::default(),
            sender,
        }
    }

    /// Whether passwords and bearer tokens are accepted.
    pub fn accepts_passwords(&self) -> bool {
        self.secure || (self.options.trusts_loopback && self.source_ip.is_some_and(|ip| ip.is_loopback()))
    }

    /// `RequestHeaderSectionTooLarge` for a head that is longer than S3 takes.
    pub fn check_size(&self) -> Result<(), S3Error> {
        let headers = self.head.headers.iter();
        let headers: usize = headers.map(|(name, value)| name.as_str().len() + value.len()).sum();
        let query = self.head.uri.query().map_or(0, str::len);
        for (part, len, max) in
            [("header section", headers, HEADERS_BYTES_MAX), ("query", query, QUERY_BYTES_MAX)]
        {
            if len > max {
                let message = format!("Your request {part} exceeds the maximum allowed size of {max} bytes.");
                let error = S3Error::with_message(ErrorCode::RequestHeaderSectionTooLarge, message);
                return Err(error.field("MaxSizeAllowed", max.to_string()));
            }
        }
        Ok(())
    }

    /// The URL that was requested, without its query.
    pub(crate) fn url(&self) -> String {
        let host = self.head.host().unwrap_or("");
        let scheme = if self.secure { "https" } else { "http" };
        format!("{scheme}://{host}{}", self.head.uri.path())
    }

    /// When reads and changes of metadata that begin now must be over.
    pub(crate) fn metadata_deadline(&self) -> Instant {
        Instant::now() + self.shared.config.metadata_timeout
    }

    /// Begins a read that sees everything committed before now.
    pub async fn fresh(&self) -> Result<Fresh, StoreError> {
        self.shared.store.fresh(self.metadata_deadline()).await
    }

    /// The answer that a result becomes. `cors` are the headers that allow
    /// the page of another origin to read it, also if it is an error.
    pub(crate) fn answer(&self, result: Result<Answer, Failure>, cors: HeaderMap) -> Answer {
        let mut answer = result.unwrap_or_else(|failure| self.refuse(failure));
        answer.headers.extend(cors);
        answer
    }

    /// The error as its sender may see it, and the headers that go with it.
    pub fn describe(&self, failure: Failure) -> (S3Error, HeaderMap) {
        let mut headers = failure.headers();
        let config = &self.shared.config;
        let mut error = with_request_fields(failure.into_s3(), &self.head, &config.domains);
        if let Some(why) = self.sender.why_anonymous().filter(|_| error.code == ErrorCode::AccessDenied) {
            error.message = format!("Access Denied: {why}.").into();
        }
        if error.code == ErrorCode::QuotaExceeded && self.sender.is_guest() {
            error.message = "Quota exceeded: the bucket has no space for this upload. Tell its owner.".into();
            error.fields.clear();
        }
        // Clients that signed for another region sign again for this one. The body of the error names it too,
        // but answers to HEAD have none.
        if error.code != ErrorCode::NoSuchBucket {
            set(&mut headers, BUCKET_REGION, &config.region);
        }
        tracing::debug!(code = error.code.as_str(), message = %error.message, "refuse");
        (error, headers)
    }

    fn refuse(&self, failure: Failure) -> Answer {
        let ((error, headers), is_head) = (self.describe(failure), self.head.method == Method::HEAD);
        let (path, host_id) = (self.head.uri.path(), &self.shared.config.host_id);
        let mut answer = Answer::refusal(&error, is_head, path, self.request_id, host_id);
        if let Some(status) = self.sender.quota_status().filter(|_| error.code == ErrorCode::QuotaExceeded) {
            answer.status = status;
        }
        answer.headers.extend(headers);
        answer
    }
}
