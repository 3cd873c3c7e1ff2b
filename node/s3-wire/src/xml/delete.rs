//! `DeleteObjects`: reads the list of objects to delete, and writes the result for each.

use crate::conditions::strip_etag;
use crate::error::{ErrorCode, S3Error};
use crate::xml::DELETE_LEN_MAX;
use crate::xml::escape::XmlWriter;
use crate::xml::reader::{Element, ListLimit, malformed, parse_list};

/// The most keys of one request.
const KEYS_MAX: usize = 1_000;
const KEYS: ListLimit = ListLimit {
    name: "Object",
    max: KEYS_MAX,
    error: || {
        S3Error::with_message(
            ErrorCode::MalformedXml,
            format!("A request may delete at most {KEYS_MAX} keys."),
        )
    },
};

/// The body of a `DeleteObjects`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteRequest {
    /// Whether the response is to list only failures.
    pub quiet: bool,
    /// 1 to 1,000 objects, in the order of the request. Their keys may be too long: the caller checks each
    /// with [`crate::request::check_key`], whose error then belongs to that key alone.
    pub keys: Vec<DeleteKey>,
}

/// One object to delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteKey {
    /// Its key, never empty.
    pub key: String,
    /// The id of the version to delete, if the client names one.
    pub version: Option<String>,
    /// The entity tag that the object must have to be deleted, without quotes; `*` for any.
    pub etag: Option<String>,
}

/// Reads the body of a `DeleteObjects`.
///
/// Fails with `MalformedXML` for no key or more than 1,000, and with `NotImplemented` for conditions other
/// than the entity tag.
pub fn parse_delete(body: &[u8]) -> Result<DeleteRequest, S3Error> {
    let root = parse_list(body, DELETE_LEN_MAX, "Delete", Some(&KEYS))?;
    let mut request = DeleteRequest { quiet: false, keys: Vec::new() };
    for child in &root.children {
        match child.name.as_str() {
            "Quiet" => request.quiet = parse_bool(child.leaf()?)?,
            "Object" => request.keys.push(parse_object(child)?),
            _ => return Err(malformed()),
        }
    }
    if request.keys.is_empty() { Err(malformed()) } else { Ok(request) }
}

fn parse_object(element: &Element) -> Result<DeleteKey, S3Error> {
    let mut key = None;
    let mut etag = None;
    let mut version = None;
    for child in &element.children {
        let text = child.leaf()?;
        match child.name.as_str() {
            "Key" if key.is_none() => key = Some(text.to_owned()),
            "ETag" if etag.is_none() => etag = Some(strip_etag(text).to_owned()),
            "VersionId" if version.is_none() => version = Some(text.trim().to_owned()),
            "LastModifiedTime" | "Size" => {
                return Err(S3Error::new(ErrorCode::NotImplemented).field("Element", child.name.clone()));
            }
            _ => return Err(malformed()),
        }
    }
    let key = key.filter(|key| !key.is_empty()).ok_or_else(malformed)?;
    let version = version.filter(|version| !version.is_empty());
    // An empty one is no condition, as in a header.
    let etag = etag.filter(|etag| !etag.is_empty());
    Ok(DeleteKey { key, version, etag })
}

fn parse_bool(text: &str) -> Result<bool, S3Error> {
    match text.trim() {
        "true" | "1" => Ok(true),
        "false" | "0" => Ok(false),
        _ => Err(malformed()),
    }
}

/// The result for one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedKey {
    pub key: String,
    /// The id of the version that the request named.
    pub version: Option<String>,
    /// The version id of the delete marker that was added or deleted.
    pub marker: Option<String>,
    /// Why the object was not deleted; `None` if it was.
    pub error: Option<S3Error>,
}

/// The response to `DeleteObjects`. With `quiet`, it lists only failures.
pub fn delete_result(keys: &[DeletedKey], quiet: bool) -> String {
    let mut xml = XmlWriter::document();
    xml.open_root("DeleteResult");
    for deleted in keys {
        match &deleted.error {
            None if quiet => {}
            None => {
                xml.open("Deleted");
                xml.text("Key", &deleted.key);
                xml.optional("VersionId", deleted.version.as_deref());
                if let Some(marker) = &deleted.marker {
                    xml.flag("DeleteMarker", true);
                    xml.text("DeleteMarkerVersionId", marker);
                }
                xml.close("Deleted");
            }
            Some(error) => {
                xml.open("Error");
                xml.text("Key", &deleted.key);
                xml.optional("VersionId", deleted.version.as_deref());
                xml.text("Code", error.code.as_str());
                xml.text("Message", &error.message);
                xml.close("Error");
            }
        }
    }
    xml.close("DeleteResult");
    xml.finish()
}
