//! Reads the requests LOCK and UNLOCK, and writes the descriptions of locks (RFC 4918, sections 9.10 and 9.11).

use super::elements::{self, children, escaped};
use super::multistatus::encode_path;
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::xml::PROLOG;
use crate::xml::reader::malformed;

/// The longest time for which a lock is granted or refreshed.
pub const LOCK_SECONDS_MAX: u64 = 3600;
const OWNER_BYTES_MAX: usize = 1024;
const SCHEME: &str = "opaquelocktoken:";

pub(super) const SUPPORTED_LOCKS: &str = "<D:lockentry><D:lockscope><D:exclusive/></D:lockscope>\
    <D:locktype><D:write/></D:locktype></D:lockentry><D:lockentry><D:lockscope><D:shared/></D:lockscope>\
    <D:locktype><D:write/></D:locktype></D:lockentry>";

/// The request for a new lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockRequest {
    pub is_exclusive: bool,
    pub is_deep: bool,
    /// The text or the link by which the client describes itself, as XML.
    pub owner: String,
}

impl LockRequest {
    /// Returns `None` for an empty body, which refreshes a lock.
    pub fn parse(head: &RequestHead<'_>, body: &[u8]) -> Result<Option<Self>, S3Error> {
        let Some(elements) = elements::parse(body, "lockinfo")? else { return Ok(None) };
        let child = |name| children(&elements).find(|(child, _)| child.is(name));
        let has = |name, value| child(name).is_some_and(|(_, inner)| inner.iter().any(|it| it.is(value)));
        let is_exclusive = has("lockscope", "exclusive");
        if !has("locktype", "write") || is_exclusive == has("lockscope", "shared") {
            return Err(malformed());
        }
        let owner = match child("owner") {
            Some((_, [link, ..])) if link.is("href") => {
                format!("<D:href>{}</D:href>", escaped(link.text.trim()))
            }
            Some((owner, inner)) => {
                [owner].into_iter().chain(inner).map(|it| escaped(it.text.trim())).collect()
            }
            None => String::new(),
        };
        if owner.len() > OWNER_BYTES_MAX {
            let message = format!("The owner of a lock can have {OWNER_BYTES_MAX} bytes.");
            return Err(S3Error::with_message(ErrorCode::InvalidRequest, message));
        }
        let is_deep = match head.filled_header("depth")? {
            Some("0") => false,
            Some(text) if !text.eq_ignore_ascii_case("infinity") => {
                return Err(S3Error::invalid_argument(
                    "The depth of a lock must be 0 or infinity.",
                    "Depth",
                    text,
                ));
            }
            _ => true,
        };
        Ok(Some(Self { is_exclusive, is_deep, owner }))
    }
}

/// The seconds that `Timeout` asks for, up to the limit.
pub fn lock_seconds(head: &RequestHead<'_>) -> Result<u64, S3Error> {
    let first = head.filled_header("timeout")?.and_then(|list| list.split(',').next()).unwrap_or_default();
    let seconds = first.trim().split_once('-').and_then(|(_, seconds)| seconds.parse().ok());
    Ok(seconds.unwrap_or(LOCK_SECONDS_MAX).clamp(1, LOCK_SECONDS_MAX))
}

/// A token as a URI with a UUID.
pub fn lock_token_text(token: [u8; 16]) -> String {
    let groups = [&token[..4], &token[4..6], &token[6..8], &token[8..10], &token[10..]];
    format!("{SCHEME}{}", groups.map(hex::encode).join("-"))
}

/// Returns `None` for a token that this server cannot have issued. Windows omits the angle brackets.
pub fn parse_lock_token(text: &str) -> Option<[u8; 16]> {
    let uuid = text.trim_matches(['<', '>', ' ']).strip_prefix(SCHEME)?;
    hex::decode(uuid.replace('-', "")).ok()?.try_into().ok()
}

/// A lock that is held.
pub struct ActiveLock<'a> {
    pub request: LockRequest,
    pub token: [u8; 16],
    pub seconds_left: u64,
    /// The path in the URL of the locked resource, not encoded.
    pub root: &'a str,
}

impl ActiveLock<'_> {
    pub fn to_xml(&self) -> String {
        let LockRequest { is_exclusive, is_deep, owner } = &self.request;
        format!(
            "<D:activelock><D:locktype><D:write/></D:locktype><D:lockscope><D:{}/></D:lockscope>\
             <D:depth>{}</D:depth><D:owner>{owner}</D:owner><D:timeout>Second-{}</D:timeout>\
             <D:locktoken><D:href>{}</D:href></D:locktoken><D:lockroot><D:href>{}</D:href></D:lockroot></D:activelock>",
            if *is_exclusive { "exclusive" } else { "shared" },
            if *is_deep { "infinity" } else { "0" },
            self.seconds_left,
            lock_token_text(self.token),
            encode_path(self.root),
        )
    }
}

/// The body of the response to LOCK, from the XML of the lock.
pub fn lock_response(lock: &str) -> String {
    format!("{PROLOG}<D:prop xmlns:D=\"DAV:\"><D:lockdiscovery>{lock}</D:lockdiscovery></D:prop>\n")
}
