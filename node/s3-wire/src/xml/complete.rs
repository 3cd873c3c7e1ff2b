//! `CompleteMultipartUpload`: reads the list of parts that make up the object.

use mucura_types::ChecksumAlgorithm;

use crate::checksum::Checksum;
use crate::conditions::strip_etag;
use crate::error::{ErrorCode, S3Error};
use crate::request::parse_part_number;
use crate::xml::COMPLETE_LEN_MAX;
use crate::xml::reader::{Element, ListLimit, malformed, parse_list};

const PARTS_MAX: usize = 10_000;
const PARTS: ListLimit = ListLimit {
    name: "Part",
    max: PARTS_MAX,
    error: || {
        S3Error::with_message(
            ErrorCode::MalformedXml,
            format!("An upload may have at most {PARTS_MAX} parts."),
        )
    },
};

/// One part of the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletedPart {
    /// From 1 to 10,000.
    pub part_number: u16,
    /// The entity tag, without quotes.
    pub etag: String,
    /// The checksum that the client expects the part to have. The caller refuses a part with another one
    /// (`InvalidPart`).
    pub checksum: Option<Checksum>,
}

/// Reads the body of a `CompleteMultipartUpload`: 1 to 10,000 parts by ascending number.
///
/// Fails with `InvalidPartOrder` if the numbers do not ascend, with `InvalidArgument` for a number out of
/// range, with `InvalidPart` for a malformed checksum, and with `MalformedXML` for everything else.
pub fn parse_complete(body: &[u8]) -> Result<Vec<CompletedPart>, S3Error> {
    let root = parse_list(body, COMPLETE_LEN_MAX, "CompleteMultipartUpload", Some(&PARTS))?;
    let mut parts: Vec<CompletedPart> = Vec::new();
    for child in &root.children {
        if child.name != "Part" {
            return Err(malformed());
        }
        let part = parse_part(child)?;
        if parts.last().is_some_and(|last| last.part_number >= part.part_number) {
            return Err(ErrorCode::InvalidPartOrder.into());
        }
        parts.push(part);
    }
    if parts.is_empty() { Err(malformed()) } else { Ok(parts) }
}

fn parse_part(element: &Element) -> Result<CompletedPart, S3Error> {
    let (mut part_number, mut etag, mut checksum) = (None, None, None);
    for child in &element.children {
        let text = child.leaf()?.trim();
        match child.name.as_str() {
            "PartNumber" if part_number.is_none() => {
                part_number = Some(parse_part_number(text).ok_or_else(|| {
                    S3Error::invalid_argument(
                        "PartNumber must be an integer between 1 and 10000, inclusive",
                        "partNumber",
                        text,
                    )
                })?);
            }
            "ETag" if etag.is_none() => etag = Some(strip_etag(text).to_owned()),
            name if checksum.is_none() => {
                let algorithm = ChecksumAlgorithm::ALL
                    .iter()
                    .copied()
                    .find(|algorithm| algorithm.element() == name)
                    .ok_or_else(malformed)?;
                let value = Checksum::from_base64(algorithm, text).ok_or(ErrorCode::InvalidPart)?;
                checksum = Some(value);
            }
            _ => return Err(malformed()),
        }
    }
    Ok(CompletedPart {
        part_number: part_number.ok_or_else(malformed)?,
        etag: etag.ok_or_else(malformed)?,
        checksum,
    })
}
