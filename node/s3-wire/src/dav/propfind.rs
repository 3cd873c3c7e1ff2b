//! Reads which properties a PROPFIND asks for, and to which depth.

use super::elements::{self, DAV, Element, children};
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::xml::reader::malformed;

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
        let Some(elements) = elements::parse(body, "propfind")? else { return Ok(Self::All) };
        for (child, inner) in children(&elements).filter(|(child, _)| child.namespace == DAV) {
            match child.name.as_str() {
                "allprop" => return Ok(Self::All),
                "propname" => return Ok(Self::Names),
                "prop" => {
                    let mut list = Vec::new();
                    inner.iter().filter(|it| it.depth == 2).try_for_each(|it| push_name(&mut list, it))?;
                    return Ok(Self::Listed(list));
                }
                _ => {}
            }
        }
        Err(malformed())
    }

    /// Whether the request names this property itself.
    pub fn names(&self, name: &str) -> bool {
        matches!(self, Self::Listed(_)) && self.asks_for(name)
    }

    /// Whether the request names this property and no other.
    pub fn names_only(&self, name: &str) -> bool {
        matches!(self, Self::Listed(names) if names.len() == 1) && self.asks_for(name)
    }

    /// Whether the response may need a property of this name.
    pub fn asks_for(&self, name: &str) -> bool {
        !matches!(self, Self::Listed(names) if names.iter().all(|(_, listed)| listed != name))
    }
}

/// Accepts only names that can be written into the response as they are.
pub(super) fn push_name(
    list: &mut Vec<(String, String)>,
    Element { namespace, name, .. }: &Element,
) -> Result<(), S3Error> {
    if list.len() == PROPERTIES_MAX || name.len().max(namespace.len()) > NAME_BYTES_MAX {
        let message =
            format!("A request can name {PROPERTIES_MAX} properties of up to {NAME_BYTES_MAX} bytes.");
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
