//! Tells the requests that only WebDAV has from those of S3.

use http::header;

use crate::head::RequestHead;

pub const ALLOW: &str =
    "OPTIONS, GET, HEAD, PUT, POST, DELETE, PROPFIND, MKCOL, MOVE, COPY, PROPPATCH, LOCK, UNLOCK";
const MACAROON_REQUEST: &str = "application/macaroon-request";
/// Parts of the names by which file managers and WebDAV libraries call themselves.
const DAV_AGENTS: [&str; 6] = ["dav", "gvfs", "neon", "kio", "microsoft office", "libreoffice"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DavMethod {
    Options,
    Propfind,
    Mkcol,
    Move,
    Copy,
    Macaroon,
    Proppatch,
    Lock,
    Unlock,
}

impl DavMethod {
    pub const ALL: [Self; 9] = [
        Self::Options,
        Self::Propfind,
        Self::Mkcol,
        Self::Move,
        Self::Copy,
        Self::Macaroon,
        Self::Proppatch,
        Self::Lock,
        Self::Unlock,
    ];

    /// `has_certificate` says whether the client has shown a certificate.
    pub fn of(head: &RequestHead<'_>, has_certificate: bool) -> Option<Self> {
        let is_macaroon = || {
            head.header("content-type").ok().flatten().is_some_and(|kind| kind.starts_with(MACAROON_REQUEST))
        };
        match head.method.as_str() {
            "PROPFIND" => Some(Self::Propfind),
            "MKCOL" => Some(Self::Mkcol),
            "MOVE" => Some(Self::Move),
            "COPY" => Some(Self::Copy),
            "PROPPATCH" => Some(Self::Proppatch),
            "LOCK" => Some(Self::Lock),
            "UNLOCK" => Some(Self::Unlock),
            "POST" if head.query().is_empty() && is_macaroon() => Some(Self::Macaroon),
            "OPTIONS"
                if !head.headers.contains_key(header::ORIGIN)
                    && (has_certificate || is_from_dav_client(head)) =>
            {
                Some(Self::Options)
            }
            _ => None,
        }
    }

    /// The name under which requests are counted and logged.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Options => "DavOptions",
            Self::Propfind => "DavPropfind",
            Self::Mkcol => "DavMkcol",
            Self::Move => "DavMove",
            Self::Copy => "DavCopy",
            Self::Macaroon => "RequestMacaroon",
            Self::Proppatch => "DavProppatch",
            Self::Lock => "DavLock",
            Self::Unlock => "DavUnlock",
        }
    }
}

/// S3 rejects an OPTIONS without an origin as a faulty preflight, and its clients may rely on that.
fn is_from_dav_client(head: &RequestHead<'_>) -> bool {
    let authorization = lower_case(head, "authorization");
    ["/", "*"].contains(&head.uri.path())
        || ["basic ", "bearer "].iter().any(|scheme| authorization.starts_with(scheme))
        || is_dav_agent(head)
}

/// Whether the `User-Agent` is that of a WebDAV client.
pub fn is_dav_agent(head: &RequestHead<'_>) -> bool {
    // The name of Rust's runtime contains that of KDE's library.
    let agent = lower_case(head, "user-agent").replace("tokio", "");
    DAV_AGENTS.iter().any(|name| agent.contains(name))
}

/// Whether the request comes from Microsoft Office, or from the WebDAV client of Windows that Office may use.
pub fn is_office(head: &RequestHead<'_>) -> bool {
    lower_case(head, "user-agent").starts_with("microsoft")
}

fn lower_case(head: &RequestHead<'_>, name: &str) -> String {
    head.header(name).ok().flatten().unwrap_or_default().to_ascii_lowercase()
}
