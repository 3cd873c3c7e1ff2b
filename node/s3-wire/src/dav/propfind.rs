//! Reads which properties a PROPFIND asks for, and to which depth.

use quick_xml::NsReader;
use quick_xml::events::Event;
use quick_xml::name::ResolveResult;

use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::xml::reader::malformed;

pub(super) const DAV: &str = "DAV:";
/// Each requested name is repeated for every entry of a folder.
const PROPERTIES_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 128;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    Itself,
    Children,
}

impl Depth {
    /// Without the header the depth is 1. Infinite depth is refused, as RFC 4918 allows.
    pub fn of(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        match head.filled_header("depth")? {
            Some("0") => Ok(Self::Itself),
            Some("1") | None => Ok(Self::Children),
            Some(text) if text.eq_ignore_ascii_case("infinity") => Err(S3Error::with_message(
                ErrorCode::AccessDenied,
                "PROPFIND supports only the depths 0 and 1 (propfind-finite-depth).",
            )),
            Some(text) => Err(S3Error::invalid_argument("The depth must be 0 or 1.", "Depth", text)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Propfind {
    All,
    /// The names of all properties, without their values.
    Names,
    /// These properties, each with its namespace and its name.
    Listed(Vec<(String, String)>),
}

impl Propfind {
    /// An empty body asks for all properties.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let text = std::str::from_utf8(body).map_err(|_| malformed())?.trim_start_matches('\u{feff}');
        if text.trim().is_empty() {
            return Ok(Self::All);
        }
        let mut reader = NsReader::from_str(text);
        let (mut found, mut depth, mut is_in_list) = (None, 0_usize, false);
        loop {
            let (namespace, event) = reader.read_resolved_event().map_err(|_| malformed())?;
            let start = match &event {
                Event::Start(start) | Event::Empty(start) => start,
                Event::End(_) => {
                    depth = depth.checked_sub(1).ok_or_else(malformed)?;
                    continue;
                }
                Event::Eof if depth == 0 => return found.ok_or_else(malformed),
                Event::Eof | Event::DocType(_) => return Err(malformed()),
                _ => continue,
            };
            let namespace = match namespace {
                ResolveResult::Bound(namespace) => namespace.into_inner(),
                ResolveResult::Unbound => "",
                ResolveResult::Unknown(_) => return Err(malformed()),
            };
            let name = start.local_name().into_inner();
            is_in_list &= depth > 1;
            match (depth, namespace, name, &mut found) {
                (0, DAV, "propfind", None) => {}
                (0, ..) => return Err(malformed()),
                (1, DAV, "allprop", None) => found = Some(Self::All),
                (1, DAV, "propname", None) => found = Some(Self::Names),
                (1, DAV, "prop", None) => (found, is_in_list) = (Some(Self::Listed(Vec::new())), true),
                (2, _, _, Some(Self::Listed(list))) if is_in_list => push(list, namespace, name)?,
                _ => {}
            }
            depth += usize::from(matches!(event, Event::Start(_)));
        }
    }
}

/// Accepts only names that can be written into the response as they are.
fn push(list: &mut Vec<(String, String)>, namespace: &str, name: &str) -> Result<(), S3Error> {
    if list.len() == PROPERTIES_MAX || name.len().max(namespace.len()) > NAME_BYTES_MAX {
        let message =
            format!("A PROPFIND can name {PROPERTIES_MAX} properties of up to {NAME_BYTES_MAX} bytes.");
        return Err(S3Error::with_message(ErrorCode::InvalidRequest, message));
    }
    let is_name = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    if !is_name || !namespace.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>&\"".contains(&byte)) {
        return Err(malformed());
    }
    list.push((namespace.to_owned(), name.to_owned()));
    Ok(())
}
