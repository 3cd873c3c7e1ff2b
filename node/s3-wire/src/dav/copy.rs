//! Reads the headers of COPY and MOVE, and writes the progress of a third-party copy.

use std::net::SocketAddr;

use http::{HeaderMap, HeaderName, Uri};

use super::digest::StatedChecksums;
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::request::Address;

const TRANSFER_HEADER: &str = "transferheader";
/// These describe the connection or select bytes, so a client must not set them for the other server.
const RESERVED_HEADERS: [&str; 13] = [
    "accept-encoding",
    "connection",
    "content-length",
    "content-range",
    "expect",
    "host",
    "keep-alive",
    "proxy-connection",
    "range",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Where a COPY or a MOVE goes. It has no `Debug`, because URLs and headers may hold tokens.
pub enum CopyRequest {
    /// The destination is on the same endpoint, and is written with the caller's own credential.
    Local(Address),
    ThirdParty(ThirdParty),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// This server downloads the URL.
    Pull,
    /// This server uploads to the URL.
    Push,
}

/// A copy between this server and another.
pub struct ThirdParty {
    pub direction: Direction,
    pub url: Uri,
    /// The headers for the other server, which usually hold its token.
    pub headers: HeaderMap,
    /// Whether the copy must fail if the other server gives no checksum.
    pub needs_checksum: bool,
    /// What the client says that the file has.
    pub checksums: StatedChecksums,
}

fn invalid(message: &'static str) -> S3Error {
    S3Error::with_message(ErrorCode::InvalidRequest, message)
}

impl CopyRequest {
    /// `domains` are the host names of this site that clients may put a bucket's name in front of.
    pub fn parse(head: &RequestHead<'_>, domains: &[String]) -> Result<Self, S3Error> {
        let (direction, text) = match (head.filled_header("source")?, head.filled_header("destination")?) {
            (Some(source), None) => (Direction::Pull, source),
            (None, Some(destination)) => (Direction::Push, destination),
            _ => return Err(invalid("The request needs exactly one of the headers Source and Destination.")),
        };
        let url: Uri = text.parse().map_err(|_| invalid("The Source or Destination is not a valid URL."))?;
        let (headers, credential) = (transfer_headers(head.headers), head.filled_header("credential")?);
        let has_own_credential = !headers.is_empty() || url.query().is_some();
        let is_here =
            url.authority().is_none_or(|there| head.host().is_some_and(|here| is_same(here, there.as_str())));
        if direction == Direction::Push && is_here && !has_own_credential {
            return Address::of_webdav(&RequestHead { uri: &url, ..*head }, domains).map(Self::Local);
        }
        if credential.is_some_and(|kind| !kind.eq_ignore_ascii_case("none")) && !has_own_credential {
            return Err(invalid(
                "Credential delegation is not supported. Send a token in TransferHeaderAuthorization, or a presigned URL.",
            ));
        }
        let url = as_https(url)
            .ok_or_else(|| invalid("The other server must have an https:// URL without a user name."))?;
        let required = head.header("requirechecksumverification")?;
        let needs_checksum = required.is_some_and(|flag| flag.eq_ignore_ascii_case("true"));
        let checksums = StatedChecksums::of_request(head.headers, &StatedChecksums::OF_FILE)?;
        Ok(Self::ThirdParty(ThirdParty { direction, url, headers, needs_checksum, checksums }))
    }
}

/// Compares two hosts, of which one may spell out the default port.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|host| host.strip_suffix(":443").unwrap_or(host));
    one.eq_ignore_ascii_case(other)
}

fn transfer_headers(headers: &HeaderMap) -> HeaderMap {
    let forwarded = headers.iter().filter_map(|(name, value)| {
        let name =
            name.as_str().strip_prefix(TRANSFER_HEADER).filter(|name| !RESERVED_HEADERS.contains(name))?;
        Some((name.parse::<HeaderName>().ok()?, value.clone()))
    });
    forwarded.collect()
}

/// Accepts `https://` and its synonym `davs://`.
pub(super) fn as_https(url: Uri) -> Option<Uri> {
    let is_secure =
        ["https", "davs"].contains(&url.scheme_str()?) && !url.authority()?.as_str().contains('@');
    let mut parts = url.into_parts();
    parts.scheme = Some(http::uri::Scheme::HTTPS);
    Uri::from_parts(parts).ok().filter(|_| is_secure)
}

/// Reads the header `Overwrite`, whose default is `T`.
pub fn may_overwrite(head: &RequestHead<'_>) -> Result<bool, S3Error> {
    match head.filled_header("overwrite")? {
        None | Some("T" | "t") => Ok(true),
        Some("F" | "f") => Ok(false),
        Some(other) => Err(S3Error::invalid_argument("Overwrite must be T or F.", "Overwrite", other)),
    }
}

/// Reads `X-OC-Mtime`, the modification time in decimal seconds that sync clients and rclone send.
pub fn stated_mtime<'a>(head: &RequestHead<'a>) -> Result<Option<&'a str>, S3Error> {
    let is_number = |text: &str| text.len() <= 32 && text.parse::<f64>().is_ok_and(f64::is_finite);
    match head.filled_header("x-oc-mtime")? {
        Some(text) if !is_number(text) => Err(S3Error::invalid_argument(
            "X-OC-Mtime must be a number of seconds since 1970.",
            "X-OC-Mtime",
            text,
        )),
        stated => Ok(stated),
    }
}

/// A performance marker, by which FTS sees that a copy is alive.
#[derive(Clone, Copy, Debug)]
pub struct Marker {
    pub now_ms: u64,
    pub bytes: u64,
    pub peer: Option<SocketAddr>,
}

impl Marker {
    pub fn to_text(self) -> String {
        let peer = self.peer.map(|peer| format!("RemoteConnections: tcp:{peer}\n")).unwrap_or_default();
        format!(
            "Perf Marker\nTimestamp: {}\nStripe Index: 0\nStripe Bytes Transferred: {}\nTotal Stripe Count: 1\n{peer}End\n",
            self.now_ms / 1000,
            self.bytes
        )
    }
}

/// The last line of the response to a third-party copy.
pub fn outcome_line(outcome: Result<(), &str>) -> String {
    match outcome {
        Ok(()) => "success: Created\n".to_owned(),
        Err(reason) => format!("failure: {}\n", reason.replace(char::is_control, " ")),
    }
}
