//! What the two WebDAV endpoints have in common, and where they differ.

use bytes::BytesMut;
use http::{HeaderName, header};
use mucura_s3::front_end::{Answer, Call, Failure, Payload};
use mucura_s3_wire::dav::{ALLOW, BODY_BYTES_MAX};
use mucura_s3_wire::{ErrorCode, S3Error};

pub(crate) const XML: &str = "application/xml; charset=utf-8";
const DAV: HeaderName = HeaderName::from_static("dav");

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Endpoint {
    /// On the ports of S3, with buckets as its top folders.
    Drive,
    /// On the port of the console, with one tree for each user.
    Sync,
}

pub(crate) fn options() -> Answer {
    Answer::ok()
        .with(DAV, "1, 2")
        .with(header::ALLOW, ALLOW)
        .with(HeaderName::from_static("ms-author-via"), "DAV")
}

pub(crate) async fn check_format_version(call: &Call<'_>) -> Result<(), Failure> {
    let message =
        "Locks and the sync endpoint are available once the operator has completed the upgrade of this site.";
    match call.fresh.can_sync().await? {
        true => Ok(()),
        false => Err(S3Error::with_message(ErrorCode::NotImplemented, message).into()),
    }
}

pub(crate) async fn read_body(call: &Call<'_>, payload: &mut Payload) -> Result<BytesMut, Failure> {
    let body =
        payload.read_small(BODY_BYTES_MAX, call.shared.config.idle_timeout).await.map_err(S3Error::from)?;
    Ok(body.ok_or(ErrorCode::MaxMessageLengthExceeded)?)
}
