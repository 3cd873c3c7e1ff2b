//! Reads the headers that are stored with an object and returned with it: `Content-Type` and its like, and
//! user metadata.

use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::header_text::from_metadata;

/// The most bytes of user metadata, names and values together.
const METADATA_LEN_MAX: usize = 2_048;
const METADATA_PREFIX: &str = "x-amz-meta-";

/// The standard headers and the user metadata of an object, as the client sent them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectAttributes {
    /// `Content-Type`. An object without one is returned as `binary/octet-stream`.
    pub content_type: Option<String>,
    pub cache_control: Option<String>,
    pub content_disposition: Option<String>,
    /// `Content-Encoding` without `aws-chunked`, which concerns only the transfer of the body.
    pub content_encoding: Option<String>,
    pub content_language: Option<String>,
    /// `Expires`, as the client wrote it: it need not be a date.
    pub expires: Option<String>,
    /// Names and values, sorted by name. Names are in lower case and without `x-amz-meta-`. Values are decoded
    /// if the client sent them in the form of RFC 2047.
    pub metadata: Vec<(String, String)>,
}

impl ObjectAttributes {
    /// Reads them from the headers of a request, or from those of another store's response.
    pub fn from_head(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let text = |name: &str| text(head, name);
        Ok(Self {
            content_type: text("content-type")?,
            cache_control: text("cache-control")?,
            content_disposition: text("content-disposition")?,
            content_encoding: text("content-encoding")?.and_then(|encodings| without_aws_chunked(&encodings)),
            content_language: text("content-language")?,
            expires: text("expires")?,
            metadata: metadata(head)?,
        })
    }
}

/// The values of a header, joined by commas. `InvalidArgument` if one is not UTF-8.
fn text(head: &RequestHead<'_>, name: &str) -> Result<Option<String>, S3Error> {
    let mut joined: Option<String> = None;
    for value in head.headers.get_all(name) {
        let value = std::str::from_utf8(value.as_bytes())
            .map_err(|_| S3Error::invalid_argument("The value is not valid UTF-8", name, ""))?
            .trim();
        joined = Some(match joined {
            None => value.to_owned(),
            Some(before) => before + "," + value,
        });
    }
    Ok(joined.filter(|value| !value.is_empty()))
}

fn without_aws_chunked(encodings: &str) -> Option<String> {
    let stored: Vec<&str> = encodings
        .split(',')
        .map(str::trim)
        .filter(|encoding| !encoding.is_empty() && !encoding.eq_ignore_ascii_case("aws-chunked"))
        .collect();
    if stored.len() == encodings.split(',').count() {
        return Some(encodings.to_owned());
    }
    if stored.is_empty() { None } else { Some(stored.join(", ")) }
}

fn metadata(head: &RequestHead<'_>) -> Result<Vec<(String, String)>, S3Error> {
    let mut metadata = Vec::new();
    let mut size = 0;
    for name in head.headers.keys() {
        let Some(short) = name.as_str().strip_prefix(METADATA_PREFIX) else { continue };
        // Metadata with an empty value is stored too: its name alone may tell the client something.
        let mut values = Vec::new();
        for value in head.headers.get_all(name) {
            let value = std::str::from_utf8(value.as_bytes())
                .map_err(|_| S3Error::invalid_argument("The value is not valid UTF-8", name.as_str(), ""))?;
            values.push(value.trim());
        }
        let value = from_metadata(&values.join(",")).into_owned();
        size += short.len() + value.len();
        if size > METADATA_LEN_MAX {
            return Err(S3Error::new(ErrorCode::MetadataTooLarge)
                .field("MaxSizeAllowed", METADATA_LEN_MAX.to_string()));
        }
        metadata.push((short.to_owned(), value));
    }
    metadata.sort_unstable();
    Ok(metadata)
}
