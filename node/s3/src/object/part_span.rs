//! Which bytes of an object are a part of it (`partNumber` of GetObject).

use mucura_metadata::{Body, Checksum, PartRecord};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::range::ByteSpan;
use mucura_store::{ObjectInfo, ObjectReader, StoreError};

use crate::errors::Failure;
use crate::request::call::Call;

const PAGE: usize = 1000;

pub(crate) struct PartOfObject {
    /// Its bytes within the object; none if it is empty.
    pub(crate) span: Option<ByteSpan>,
    /// How many parts the object has, if it was uploaded in parts.
    pub(crate) count: Option<u16>,
    pub(crate) checksum: Option<Checksum>,
}

/// The size and checksum of a part.
pub(crate) struct Part {
    pub(crate) size: u64,
    pub(crate) checksum: Option<Checksum>,
}

impl From<(u16, PartRecord)> for Part {
    fn from((_, PartRecord { size, checksum, .. }): (u16, PartRecord)) -> Self {
        Self { size, checksum }
    }
}

/// Finds one part of an object, counted from 1 in the order of its parts
/// (whatever numbers they were uploaded under). An object that was stored at
/// once is its own first part.
pub(crate) async fn part_span(
    call: &Call<'_>,
    object: &ObjectInfo,
    reader: &ObjectReader,
    number: u16,
) -> Result<PartOfObject, Failure> {
    let summary = &object.record.summary;
    let count = summary.etag.parts;
    if number > count.unwrap_or(1) {
        return Err(ErrorCode::InvalidPartNumber.into());
    }
    let (mut start, mut end, mut checksum) = (0_u64, summary.size, summary.checksum.clone());
    if let Some(mut parts) = first_parts(call, object, reader, number).await? {
        // The object was overwritten after its record was read.
        let gone = || StoreError::Unavailable { reason: "the parts of an object no longer exist".to_owned() };
        let last = parts.pop().filter(|_| parts.len() + 1 == usize::from(number)).ok_or_else(gone)?;
        start = parts.iter().map(|part| part.size).sum();
        (end, checksum) = (start + last.size, last.checksum);
    }
    let span = Some(ByteSpan { start, end }).filter(|span| span.start < span.end);
    Ok(PartOfObject { span, count, checksum })
}

/// Up to `max` of the first parts of an object; none if it was not uploaded in parts.
pub(crate) async fn first_parts(
    call: &Call<'_>,
    object: &ObjectInfo,
    reader: &ObjectReader,
    max: u16,
) -> Result<Option<Vec<Part>>, Failure> {
    let max = usize::from(max);
    if let Some(parts) = reader.parts_at_other_site().await? {
        return Ok(Some(parts.into_iter().take(max).map(Part::from).collect()));
    }
    let Body::Parts(upload) = object.record.body else { return Ok(None) };
    let (mut parts, mut after) = (Vec::new(), 0);
    while parts.len() < max {
        let page = call.fresh.parts(upload, after, PAGE.min(max - parts.len())).await?;
        after = page.parts.last().map_or(after, |(number, _)| *number);
        parts.extend(page.parts.into_iter().map(Part::from));
        if !page.truncated {
            break;
        }
    }
    Ok(Some(parts))
}
