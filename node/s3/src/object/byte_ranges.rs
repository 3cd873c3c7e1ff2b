//! Several ranges in one answer: `multipart/byteranges` (RFC 9110, section 14.6).

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use mucura_metadata::VersionRecord;
use mucura_s3_wire::range::ByteSpan;
use mucura_s3_wire::to_header_text;
use mucura_store::{ObjectReader, ObjectStream, SHORT_RANGE_BYTES, StoreError};

use crate::object::attributes::content_type;

/// A range, with the headers that precede it.
type Part = (Bytes, ByteSpan);

/// Ranges of an object, each with the headers that precede it in the answer.
pub(crate) struct ByteRanges {
    boundary: String,
    parts: Vec<Part>,
    end: Bytes,
}

impl ByteRanges {
    /// `boundary` must not occur in the object: it is made at random.
    pub(crate) fn new(spans: Vec<ByteSpan>, record: &VersionRecord, boundary: String) -> Self {
        let of = to_header_text("content-type", content_type(&record.attributes));
        let size = record.summary.size;
        let parts = spans.into_iter().map(|span| {
            let range = span.content_range(size);
            let head = format!("\r\n--{boundary}\r\nContent-Type: {of}\r\nContent-Range: {range}\r\n\r\n");
            (Bytes::from(head), span)
        });
        Self { parts: parts.collect(), end: format!("\r\n--{boundary}--\r\n").into(), boundary }
    }

    pub(crate) fn content_type(&self) -> String {
        format!("multipart/byteranges; boundary={}", self.boundary)
    }

    /// Bytes of the whole answer.
    pub(crate) fn byte_len(&self) -> u64 {
        let parts = self.parts.iter().map(|(head, span)| head.len() as u64 + span.byte_len());
        parts.sum::<u64>() + self.end.len() as u64
    }

    /// The bytes of the answer. The first group of ranges is opened before the answer begins, so that an object that
    /// cannot be read gives an error status; the others are opened when their turn comes.
    pub(crate) async fn open(self, reader: ObjectReader) -> Result<ObjectStream, StoreError> {
        let mut groups = group_short_parts(self.parts).into_iter();
        let Some(first) = groups.next() else { return Ok(Box::pin(stream::empty())) };
        let first = open_group(&reader, first).await?;
        let rest = stream::iter(groups).then(move |group| {
            let reader = reader.clone();
            async move {
                open_group(&reader, group).await.unwrap_or_else(|error| Box::pin(stream::iter([Err(error)])))
            }
        });
        Ok(Box::pin(first.chain(rest.flatten()).chain(stream::iter([Ok(self.end)]))))
    }
}

/// Groups consecutive ranges, so that each group has a single range or fits in memory.
fn group_short_parts(parts: Vec<Part>) -> Vec<Vec<Part>> {
    let (mut groups, mut bytes): (Vec<Vec<Part>>, u64) = (Vec::new(), 0);
    for part in parts {
        let len = part.1.byte_len();
        bytes = bytes.saturating_add(len);
        match groups.last_mut() {
            Some(group) if bytes <= SHORT_RANGE_BYTES => group.push(part),
            _ => {
                groups.push(vec![part]);
                bytes = len;
            }
        }
    }
    groups
}

async fn open_group(reader: &ObjectReader, group: Vec<Part>) -> Result<ObjectStream, StoreError> {
    if let [(head, span)] = &group[..] {
        let bytes = reader.open_for_client(span.start..span.end).await?;
        return Ok(Box::pin(stream::iter([Ok(head.clone())]).chain(bytes)));
    }
    let read = reader.read_ranges(group.iter().map(|(_, span)| span.start..span.end).collect()).await?;
    let pieces = group.into_iter().zip(read).flat_map(|((head, _), bytes)| [Ok(head), Ok(bytes)]);
    Ok(Box::pin(stream::iter(pieces)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_of_several_ranges_fits_in_memory() {
        let half = SHORT_RANGE_BYTES / 2;
        let lengths = [10, half, half - 10, 1, 3 * half, 5, half];
        let parts = lengths.map(|len| (Bytes::new(), ByteSpan { start: 0, end: len }));
        let groups = group_short_parts(parts.into());
        let groups: Vec<Vec<u64>> =
            groups.iter().map(|group| group.iter().map(|part| part.1.end).collect()).collect();
        assert_eq!(groups, [vec![10, half, half - 10], vec![1], vec![3 * half], vec![5, half]]);
    }
}
