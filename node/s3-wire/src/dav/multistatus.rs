//! Writes the response to a PROPFIND, entry by entry.

use http::StatusCode;

use super::elements::{DAV, escaped};
use super::lock::SUPPORTED_LOCKS;
use super::propfind::Propfind;
use crate::time::{http_date, iso8601_seconds};
use crate::uri::encode;
use crate::xml::PROLOG;

const PROPERTIES: [&str; 9] = [
    "resourcetype",
    "getcontentlength",
    "getlastmodified",
    "creationdate",
    "getetag",
    "quota-used-bytes",
    "quota-available-bytes",
    "supportedlock",
    "lockdiscovery",
];

/// The namespaces of ownCloud's and Nextcloud's properties. These and our own are sent only if a client names them.
pub const OWNCLOUD: &str = "http://owncloud.org/ns";
pub const NEXTCLOUD: &str = "http://nextcloud.org/ns";
const MUCURA: &str = "urn:x-mucura";

/// The prefixes of a response. Nextcloud's libraries look for elements by their literal names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    #[default]
    Plain,
    Nextcloud,
}

impl Dialect {
    pub fn start(self) -> String {
        match self {
            Self::Plain => format!("{PROLOG}<D:multistatus xmlns:D=\"DAV:\">\n"),
            // The XML of locks has the prefix D in both dialects.
            Self::Nextcloud => format!(
                "{PROLOG}<d:multistatus xmlns:d=\"DAV:\" xmlns:D=\"DAV:\" xmlns:oc=\"{OWNCLOUD}\" xmlns:nc=\"{NEXTCLOUD}\">\n"
            ),
        }
    }

    pub fn end(self) -> &'static str {
        match self {
            Self::Plain => "</D:multistatus>\n",
            Self::Nextcloud => "</d:multistatus>\n",
        }
    }

    fn dav_prefix(self) -> &'static str {
        if self == Self::Plain { "D" } else { "d" }
    }

    fn property(self, (namespace, name): (&str, &str), value: &str) -> String {
        let prefix = match (namespace, self) {
            (DAV, _) => Some(self.dav_prefix()),
            (OWNCLOUD, Self::Nextcloud) => Some("oc"),
            (NEXTCLOUD, Self::Nextcloud) => Some("nc"),
            _ => None,
        };
        match prefix {
            Some(prefix) => format!("<{prefix}:{name}>{value}</{prefix}:{name}>"),
            None => format!("<{name} xmlns=\"{namespace}\">{value}</{name}>"),
        }
    }

    pub(super) fn propstat(self, properties: &str, status: StatusCode) -> String {
        let d = self.dav_prefix();
        format!(
            "<{d}:propstat><{d}:prop>{properties}</{d}:prop><{d}:status>HTTP/1.1 {status}</{d}:status></{d}:propstat>"
        )
    }
}

/// Percent-encodes a path. The result needs no further escaping in XML or in a header.
pub fn encode_path(path: &str) -> String {
    encode(path.as_bytes(), true)
}

/// A file or a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The path in the URL, not encoded. That of a folder ends with a slash.
    pub path: String,
    pub modified_ms: u64,
    pub is_file: bool,
    /// A folder has the following only if its bucket has folder records.
    pub id: Option<String>,
    pub etag: Option<String>,
    /// The size of a file, or of all files below a folder.
    pub bytes: Option<u64>,
    /// The number of files below a folder.
    pub files: Option<u64>,
    /// The bytes that are used, and those that a quota still allows (RFC 4331). Files never have this, because
    /// davix takes it for their size.
    pub space: Option<(u64, Option<u64>)>,
    /// The locks that cover the entry, as XML.
    pub locks: String,
    /// Properties that only the sync endpoint has: namespace, name and XML.
    pub others: Vec<(&'static str, &'static str, String)>,
    /// Whether to leave out the list of missing properties, which would triple the size of a sync client's listing.
    pub is_brief: bool,
    pub dialect: Dialect,
    pub content_type: Option<String>,
}

impl Entry {
    /// The XML of a property's value, if the entry has that property.
    fn value(&self, namespace: &str, name: &str) -> Option<String> {
        if let Some((.., value)) = self.others.iter().find(|it| (it.0, it.1) == (namespace, name)) {
            return Some(value.clone());
        }
        let number = |number: Option<u64>| number.map(|number| number.to_string());
        match (namespace, name) {
            (DAV, "resourcetype") => Some(if self.is_file {
                String::new()
            } else {
                format!("<{}:collection/>", self.dialect.dav_prefix())
            }),
            (DAV, "getcontenttype") => self.content_type.as_deref().map(escaped),
            (DAV, "getcontentlength") => number(self.bytes.filter(|_| self.is_file)),
            (DAV, "getetag") => self.etag.as_ref().map(|etag| format!("\"{etag}\"")),
            (DAV, "getlastmodified") => Some(http_date(self.modified_ms)),
            (DAV, "quota-used-bytes") => number(self.space.map(|(used, _)| used)),
            (DAV, "quota-available-bytes") => number(self.space?.1),
            (DAV, "creationdate") => Some(iso8601_seconds(self.modified_ms)),
            (DAV, "supportedlock") => Some(SUPPORTED_LOCKS.to_owned()),
            (DAV, "lockdiscovery") => Some(self.locks.clone()),
            (OWNCLOUD, "id") => self.id.clone(),
            (OWNCLOUD, "size") => number(self.bytes),
            (MUCURA, "file-count") => number(self.files),
            _ => None,
        }
    }

    /// The `response` element with the requested properties.
    pub fn to_xml(&self, request: &Propfind) -> String {
        let names: Vec<(&str, &str)> = match request {
            Propfind::All | Propfind::Names => PROPERTIES.iter().map(|name| (DAV, *name)).collect(),
            Propfind::Listed(names) => {
                names.iter().map(|(space, name)| (space.as_str(), name.as_str())).collect()
            }
        };
        let (mut found, mut missing, d) = (String::new(), String::new(), self.dialect.dav_prefix());
        for (namespace, name) in names {
            match (self.value(namespace, name), request) {
                (Some(_), Propfind::Names) => found.push_str(&format!("<{d}:{name}/>")),
                (Some(value), _) => found.push_str(&self.dialect.property((namespace, name), &value)),
                (None, Propfind::Listed(_)) if !self.is_brief => {
                    missing.push_str(&format!("<{name} xmlns=\"{namespace}\"/>"))
                }
                (None, _) => {}
            }
        }
        let missing =
            if missing.is_empty() { missing } else { self.dialect.propstat(&missing, StatusCode::NOT_FOUND) };
        let (href, found) = (encode_path(&self.path), self.dialect.propstat(&found, StatusCode::OK));
        format!("<{d}:response><{d}:href>{href}</{d}:href>{found}{missing}</{d}:response>\n")
    }
}
