//! Reads a PROPPATCH and writes its response. The only property that is stored is the modification time.

use http::StatusCode;

use super::elements::{self, DAV, Element, children};
use super::multistatus::{Dialect, OWNCLOUD, encode_path};
use super::propfind::push_name;
use crate::error::S3Error;
use crate::time::parse_http_date;
use crate::xml::reader::malformed;

const MICROSOFT: &str = "urn:schemas-microsoft-com:";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    /// Seconds since 1970.
    Mtime(u32),
    /// Clients send these together with the time, which a refusal would prevent.
    Ignored,
    Refused(StatusCode),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Proppatch {
    /// The namespace and the name of each change's property.
    names: Vec<(String, String)>,
    changes: Vec<Change>,
}

impl Proppatch {
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let (elements, mut patch) =
            (elements::parse(body, "propertyupdate")?.unwrap_or_default(), Self::default());
        for (action, inner) in
            children(&elements).filter(|(action, _)| action.is("set") || action.is("remove"))
        {
            for property in inner.iter().filter(|element| element.depth == 3) {
                push_name(&mut patch.names, property)?;
                patch.changes.push(change(action.is("set"), property));
            }
        }
        if patch.changes.is_empty() { Err(malformed()) } else { Ok(patch) }
    }

    fn is_refused(&self) -> bool {
        self.changes.iter().any(|change| matches!(change, Change::Refused(_)))
    }

    /// The modification time to store. A PROPPATCH is atomic, so there is none if any change is refused.
    pub fn mtime(&self) -> Option<u32> {
        let seconds =
            |change: &Change| if let Change::Mtime(seconds) = change { Some(*seconds) } else { None };
        self.changes.iter().rev().find_map(seconds).filter(|_| !self.is_refused())
    }

    pub fn refuse_mtime(&mut self) {
        for change in self.changes.iter_mut().filter(|change| matches!(change, Change::Mtime(_))) {
            *change = Change::Refused(StatusCode::FORBIDDEN);
        }
    }

    /// The body of the response for the resource with this path in its URL.
    pub fn response(&self, path: &str) -> String {
        let of_others = if self.is_refused() { StatusCode::FAILED_DEPENDENCY } else { StatusCode::OK };
        let results = self.names.iter().zip(&self.changes).map(|((namespace, name), change)| {
            let status = if let Change::Refused(status) = change { *status } else { of_others };
            Dialect::Plain.propstat(&format!("<{name} xmlns=\"{namespace}\"/>"), status)
        });
        let (start, href, results) = (Dialect::Plain.start(), encode_path(path), results.collect::<String>());
        format!("{start}<D:response><D:href>{href}</D:href>{results}</D:response>\n{}", Dialect::Plain.end())
    }
}

fn change(is_set: bool, Element { namespace, name, text, .. }: &Element) -> Change {
    match (namespace.as_str(), name.as_str()) {
        (DAV, "getlastmodified" | "lastmodified") | (MICROSOFT, "Win32LastModifiedTime") if is_set => {
            let seconds =
                text.trim().parse().ok().or_else(|| u32::try_from(parse_http_date(text.trim())? / 1000).ok());
            seconds
                .filter(|seconds| *seconds > 0)
                .map_or(Change::Refused(StatusCode::CONFLICT), Change::Mtime)
        }
        (MICROSOFT, "Win32CreationTime" | "Win32LastAccessTime" | "Win32FileAttributes")
        | (OWNCLOUD, "checksums") => Change::Ignored,
        (namespace, _) if is_set || namespace == DAV => Change::Refused(StatusCode::FORBIDDEN),
        // Removing a property that does not exist is no error.
        _ => Change::Ignored,
    }
}
