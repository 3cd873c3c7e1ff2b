//! What a handler answers, and how it becomes an HTTP response.

pub(crate) mod answer_body;
pub(crate) mod headers;
pub(crate) mod owners;
pub(crate) mod tokens;

use axum::response::Response;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use mucura_s3_wire::S3Error;

use crate::answer::answer_body::AnswerBody;
pub use crate::answer::answer_body::Content;
use crate::body::payload::Payload;
use crate::request::account::Account;
use crate::request::tasks::Tasks;

/// The answer of a handler. Headers that all answers have are added later.
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub content: Content,
    /// The code of the error, if this is one, or if one of several objects was refused.
    pub error: Option<&'static str>,
}

impl Answer {
    /// 200 without a body.
    pub fn ok() -> Self {
        Self { content: Content::Whole(Bytes::new()), ..Self::bare(StatusCode::OK) }
    }

    pub fn no_content() -> Self {
        Self::bare(StatusCode::NO_CONTENT)
    }

    /// A status without any body.
    pub fn bare(status: StatusCode) -> Self {
        Self { status, headers: HeaderMap::new(), content: Content::Nothing, error: None }
    }

    /// 200 with a document.
    pub(crate) fn xml(document: String) -> Self {
        Self::document(document.into())
    }

    /// 200 with a document that is stored as text.
    pub(crate) fn document(document: Bytes) -> Self {
        let mut answer = Self::ok();
        answer.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"));
        answer.content = Content::Whole(document);
        answer
    }

    /// 200 with a body of this media type.
    pub fn typed(content_type: &str, body: impl Into<Bytes>) -> Self {
        Self::document(body.into()).with(header::CONTENT_TYPE, content_type)
    }

    /// 201 without a body.
    pub fn created() -> Self {
        Self { status: StatusCode::CREATED, ..Self::ok() }
    }

    /// An error. Answers to HEAD, and 304, have no body.
    pub(crate) fn refusal(
        error: &S3Error,
        head: bool,
        resource: &str,
        request_id: &str,
        host_id: &str,
    ) -> Self {
        let (status, code) = (error.status(), Some(error.code.as_str()));
        if head || status == StatusCode::NOT_MODIFIED {
            return Self { error: code, ..Self::bare(status) };
        }
        Self { status, error: code, ..Self::xml(error.to_xml(resource, request_id, host_id)) }
    }

    /// Makes the response. The rest of the request's body is read and dropped, or
    /// the connection is closed, so that it is not taken for the next request.
    pub(crate) fn send(mut self, payload: Payload, mut account: Account, tasks: &Tasks) -> Response {
        account.answered(self.status.as_u16(), self.error, payload.received());
        if payload.wants_drain() {
            // The answer goes out meanwhile; a connection that is closed while
            // its client still sends would take the answer with it.
            drop(tasks.spawn(Box::pin(payload.drain())));
        } else if payload.ends_connection() {
            self.headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        let mut response = Response::new(axum::body::Body::new(AnswerBody::new(self.content, account)));
        *response.status_mut() = self.status;
        *response.headers_mut() = self.headers;
        response
    }

    /// Adds a header whose value is text; one that does not fit is left out.
    #[must_use]
    pub fn with(mut self, name: HeaderName, value: &str) -> Self {
        set(&mut self.headers, name, value);
        self
    }
}

/// Sets a header, unless the value cannot stand in one.
pub fn set(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
        headers.insert(name, value);
    }
}

/// The value of an `ETag` header.
pub fn quoted(etag: impl std::fmt::Display) -> String {
    format!("\"{etag}\"")
}

#[cfg(test)]
mod tests;
