//! Writes the response to a PROPFIND, entry by entry.

use super::propfind::{DAV, Propfind};
use crate::time::{http_date, iso8601_seconds};
use crate::uri::encode;
use crate::xml::PROLOG;

pub const MULTISTATUS_END: &str = "</D:multistatus>\n";
const PROPERTIES: [&str; 7] = [
    "resourcetype",
    "getcontentlength",
    "getlastmodified",
    "creationdate",
    "getetag",
    "quota-used-bytes",
    "quota-available-bytes",
];

pub fn multistatus_start() -> String {
    format!("{PROLOG}<D:multistatus xmlns:D=\"DAV:\">\n")
}

/// Percent-encodes a path. The result needs no further escaping in XML or in a header.
pub fn encode_path(path: &str) -> String {
    encode(path.as_bytes(), true)
}

/// A file or a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The path in the URL, not encoded. That of a folder ends with a slash.
    pub path: String,
    pub modified_ms: u64,
    /// The size and the ETag of a file; `None` for a folder.
    pub file: Option<(u64, String)>,
    /// The bytes that are used, and those that a quota still allows (RFC 4331). Files never have this, because
    /// davix takes it for their size.
    pub space: Option<(u64, Option<u64>)>,
}

impl Entry {
    /// The XML of a property's value, if the entry has that property.
    fn value(&self, name: &str) -> Option<String> {
        match (name, &self.file) {
            ("resourcetype", None) => Some("<D:collection/>".to_owned()),
            ("resourcetype", Some(_)) => Some(String::new()),
            ("getcontentlength", Some((size, _))) => Some(size.to_string()),
            ("getetag", Some((_, etag))) => Some(format!("\"{etag}\"")),
            ("getlastmodified", _) => Some(http_date(self.modified_ms)),
            ("quota-used-bytes", _) => self.space.map(|(used, _)| used.to_string()),
            ("quota-available-bytes", _) => self.space?.1.map(|left| left.to_string()),
            ("creationdate", _) => Some(iso8601_seconds(self.modified_ms)),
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
        let (mut found, mut missing) = (String::new(), String::new());
        for (namespace, name) in names {
            match (self.value(name).filter(|_| namespace == DAV), request) {
                (Some(_), Propfind::Names) => found.push_str(&format!("<D:{name}/>")),
                (Some(value), _) => found.push_str(&format!("<D:{name}>{value}</D:{name}>")),
                (None, Propfind::Listed(_)) => missing.push_str(&format!("<{name} xmlns=\"{namespace}\"/>")),
                (None, _) => {}
            }
        }
        let propstat = |properties: &str, status: &str| {
            format!(
                "<D:propstat><D:prop>{properties}</D:prop><D:status>HTTP/1.1 {status}</D:status></D:propstat>"
            )
        };
        let missing = if missing.is_empty() { missing } else { propstat(&missing, "404 Not Found") };
        let (href, found) = (encode_path(&self.path), propstat(&found, "200 OK"));
        format!("<D:response><D:href>{href}</D:href>{found}{missing}</D:response>\n")
    }
}
