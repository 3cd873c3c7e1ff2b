//! Adapts requests and responses to the habits of the sync clients.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use mucura_metadata::VersionRecord;
use mucura_s3::front_end::{Answer, checksums, set};
use mucura_s3_wire::dav::Dialect;
use mucura_s3_wire::dav::sync::{SyncUrl, checksum_text, error_body, is_sync_client};
use mucura_s3_wire::{ErrorCode, S3Error};

use super::SyncEndpoint;
use crate::endpoint::XML;

/// Marks the response for a folder that cannot be listed yet.
const NOT_READY: HeaderName = HeaderName::from_static("x-mucura-not-ready");

const ERROR_TEXT: HeaderName = HeaderName::from_static("oc-errorstring");
const ERROR_TEXT_CHARS_MAX: usize = 300;

pub(crate) async fn serve(endpoint: Arc<SyncEndpoint>, mut request: Request) -> Response {
    normalise(&mut request);
    let lists_subfolder = is_sync_client(request.headers())
        && request.method() == "PROPFIND"
        && request.headers().get("depth").is_none_or(|depth| depth != "0")
        && matches!(SyncUrl::parse(request.uri().path()), Ok(SyncUrl::Files { path, .. }) if !path.is_empty());
    let response = endpoint.0.s3().serve(request, endpoint.clone()).await;
    // After an error status the client would skip the subfolder, store its parent's ETag, and miss the change.
    // Unfinished XML makes it fail and try again.
    if lists_subfolder && response.status().is_server_error() && !response.headers().contains_key(NOT_READY) {
        let (mut parts, _) = response.into_parts();
        parts.status = StatusCode::MULTI_STATUS;
        set(&mut parts.headers, header::CONTENT_TYPE, XML);
        return (parts, Dialect::Nextcloud.start()).into_response();
    }
    response
}

fn normalise(request: &mut Request) {
    // Parameters and headers of S3 have no effect here, so they must not satisfy the conditions of a policy either.
    *request.uri_mut() = request.uri().path().parse().unwrap_or_default();
    let (is_put, headers) = (request.method() == Method::PUT, request.headers_mut());
    let of_s3: Vec<_> = headers.keys().filter(|name| name.as_str().starts_with("x-amz-")).cloned().collect();
    // Last-Modified is the time that a client has stated, which says nothing about which contents are newer.
    for name in of_s3.into_iter().chain([header::IF_MODIFIED_SINCE]) {
        headers.remove(name);
    }
    // The sync client sets no condition if it knows of no file, and would overwrite one that has just appeared.
    if is_sync_client(headers) && !headers.contains_key(header::IF_MATCH) && !headers.contains_key("if") {
        match is_put {
            true => headers.insert(header::IF_NONE_MATCH, HeaderValue::from_static("*")),
            false => headers.insert("overwrite", HeaderValue::from_static("F")),
        };
    }
}

/// The response for an error.
pub(super) fn refusal(error: &S3Error, method: &Method) -> Answer {
    let status = match error.code {
        // S3 says this if the file of an If-Match is gone.
        ErrorCode::NoSuchKey if method == Method::PUT => StatusCode::PRECONDITION_FAILED,
        ErrorCode::QuotaExceeded => StatusCode::INSUFFICIENT_STORAGE,
        _ => error.status(),
    };
    let answer =
        if method == Method::HEAD { Answer::bare(status) } else { Answer::typed(XML, error_body(error)) };
    let answer = Answer { status, error: Some(error.code.as_str()), ..answer };
    // The desktop client shows the body only for transfers.
    if matches!(*method, Method::GET | Method::HEAD | Method::PUT) {
        return answer;
    }
    let plain = |letter: char| if letter.is_ascii_graphic() { letter } else { ' ' };
    answer.with(ERROR_TEXT, &error.message.chars().take(ERROR_TEXT_CHARS_MAX).map(plain).collect::<String>())
}

/// The client skips such a folder and goes on with the others. It comes back, as the folder's ETag changes when it is ready.
pub(super) fn not_ready() -> Answer {
    let message =
        "This folder is still being counted, renamed or copied to this site. Try again in a moment.";
    refusal(&S3Error::with_message(ErrorCode::ServiceUnavailable, message), &Method::GET)
        .with(NOT_READY, "true")
}

/// The modification time, within the range that the clients accept.
pub(super) fn mtime_ms(version: &VersionRecord) -> u64 {
    version.mtime().0.min(u64::from(u32::MAX - 1) * 1000)
}

pub(super) fn checksums_of(version: &VersionRecord) -> Option<String> {
    checksum_text(checksums::known(&version.summary).md5, version.summary.adler32, version.summary.size)
}

/// Sets the header with which a client verifies a downloaded file. Returns the date that the client gives the file.
pub(crate) fn describe_download(version: &VersionRecord, headers: &mut HeaderMap) -> u64 {
    if let Some(checksum) = checksums_of(version) {
        set(headers, HeaderName::from_static("oc-checksum"), &checksum);
    }
    mtime_ms(version)
}
