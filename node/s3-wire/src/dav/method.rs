//! Tells the requests that only WebDAV has from those of S3.

use http::header;

use crate::head::RequestHead;

pub const ALLOW: &str = "OPTIONS, GET, HEAD, PUT, POST, DELETE, PROPFIND, MKCOL, MOVE, COPY";
const MACAROON_REQUEST: &str = "application/macaroon-request";
/// Parts of the names by which file managers and WebDAV libraries call themselves.
const DAV_AGENTS: [&str; 4] = ["dav", "gvfs", "neon", "kio"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DavMethod {
    Options,
    Propfind,
    Mkcol,
    Move,
    Copy,
    Macaroon,
}

impl DavMethod {
    pub const ALL: [Self; 6] =
        [Self::Options, Self::Propfind, Self::Mkcol, Self::Move, Self::Copy, Self::Macaroon];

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
        }
    }
}

/// S3 rejects an OPTIONS without an origin as a faulty preflight, and its clients may rely on that.
fn is_from_dav_client(head: &RequestHead<'_>) -> bool {
    let text = |name: &str| head.header(name).ok().flatten().unwrap_or_default().to_ascii_lowercase();
    let (agent, authorization) = (text("user-agent"), text("authorization"));
    ["/", "*"].contains(&head.uri.path())
        || ["basic ", "bearer "].iter().any(|scheme| authorization.starts_with(scheme))
        || DAV_AGENTS.iter().any(|name| agent.contains(name))
}
