//! The lines that requests leave in the audit log.

use std::net::IpAddr;
use std::sync::Arc;

use mucura_runtime::Clock;
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::time::iso8601;
use mucura_telemetry::AuditLog;
use serde::Serialize;

use crate::request::sender::Sender;

/// The longest text of a sender in a line. A key has up to 1,024 bytes, each of which may take six.
const TEXT_BYTES_MAX: usize = 256;
/// Operations that change who may do what. They are noted even if they are served.
const RIGHTS: [&str; 11] = [
    "PutBucketAcl",
    "PutObjectAcl",
    "PutBucketPolicy",
    "DeleteBucketPolicy",
    "PutPublicAccessBlock",
    "DeletePublicAccessBlock",
    "PutBucketOwnershipControls",
    "DeleteBucketOwnershipControls",
    "PutObjectLockConfiguration",
    "PutBucketReplication",
    "DeleteBucketReplication",
];

/// Which requests are noted, and where.
#[derive(Clone, Debug)]
pub struct RequestAudit {
    pub log: Arc<AuditLog>,
    /// Whether all requests are noted, and not only those that change rights or were refused for want of one.
    pub everything: bool,
}

/// A request on its way into the audit log.
pub(crate) struct AuditNote {
    pub(crate) audit: RequestAudit,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) request_id: String,
    pub(crate) address: Option<IpAddr>,
    pub(crate) forwarded_by: Option<String>,
    pub(crate) sender: Arc<Sender>,
    /// None as long as the request was not understood.
    pub(crate) operation: Option<&'static str>,
    pub(crate) bucket: Option<String>,
    pub(crate) key: Option<String>,
    /// The code of the error that it was answered with, in whole or for one of several objects.
    pub(crate) error: Option<&'static str>,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    request_id: &'a str,
    address: Option<IpAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forwarded_by: Option<&'a str>,
    access_key: Option<&'a str>,
    user: Option<&'a str>,
    user_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    identity: Option<&'a str>,
    operation: &'a str,
    bucket: Option<&'a str>,
    key: Option<&'a str>,
    status: u16,
    error: Option<&'a str>,
    bytes_in: u64,
    bytes_out: u64,
}

impl AuditNote {
    /// Notes how the request ended, if it is one of those that are noted.
    pub(crate) fn finish(&self, operation: &str, status: u16, bytes_in: u64, bytes_out: u64) {
        // A deletion of several objects is answered with 200 even if none may be deleted.
        let is_refusal = matches!(status, 401 | 403) || self.error == Some(ErrorCode::AccessDenied.as_str());
        if !self.audit.everything && !is_refusal && !RIGHTS.contains(&operation) {
            return;
        }
        let (user, now_ms) = (self.sender.user(), self.clock.now_ms());
        let line = Line {
            time: iso8601(now_ms),
            request_id: &self.request_id,
            address: self.address,
            forwarded_by: self.forwarded_by.as_deref(),
            access_key: self.sender.access_key().map(short),
            user: user.map(|(_, name)| name.as_str()),
            user_id: user.map(|(id, _)| id.to_string()),
            identity: self.sender.identity(),
            operation,
            bucket: self.bucket.as_deref().map(short),
            key: self.key.as_deref().map(short),
            status,
            error: self.error,
            bytes_in,
            bytes_out,
        };
        match user {
            Some(_) => self.audit.log.note(&line),
            None => self.audit.log.note_stranger(now_ms, &line),
        }
    }
}

/// The beginning of a text that the sender chose.
fn short(text: &str) -> &str {
    text.get(..text.floor_char_boundary(TEXT_BYTES_MAX)).unwrap_or_default()
}
