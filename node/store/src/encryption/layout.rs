//! Where the bytes of a body lie in its encrypted form, which consists of segments.

use std::ops::Range;

/// Bytes of plaintext in a segment; the last segment may have fewer.
pub const SEGMENT_BYTES: usize = 64 << 10;
/// The longest plaintext, bytes: well above the largest object of S3.
pub const PLAIN_BYTES_MAX: u64 = 1 << 50;

/// Bytes of the tag that authenticates a segment.
pub(super) const TAG_BYTES: usize = 16;
/// Bytes of a full segment as it is stored, with its tag.
pub(super) const SEALED_SEGMENT_BYTES: usize = SEGMENT_BYTES + TAG_BYTES;
/// Segments that are encrypted or decrypted in one go: half a millisecond of work.
pub(super) const BATCH_SEGMENTS: u64 = 4;
/// Fewer bytes than this are encrypted or decrypted in the task itself, and not on the threads for blocking
/// work.
pub(super) const BLOCKING_BYTES_MIN: usize = 16 << 10;

const SEGMENT: u64 = SEGMENT_BYTES as u64;
const SEALED_SEGMENT: u64 = SEALED_SEGMENT_BYTES as u64;
const TAG: u64 = TAG_BYTES as u64;

/// How a body lies in its sealed (encrypted) form: segment by segment, each followed by its tag. An empty
/// body is one empty segment, so that even its emptiness is authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SealedLayout {
    plain_len: u64,
}

impl SealedLayout {
    /// The layout of a body of `plain_len` bytes; `None` if it is longer than [`PLAIN_BYTES_MAX`].
    pub fn of_plain(plain_len: u64) -> Option<Self> {
        (plain_len <= PLAIN_BYTES_MAX).then_some(Self { plain_len })
    }

    /// The layout whose sealed form has this length, if there is one.
    pub fn of_sealed(sealed_len: u64) -> Option<Self> {
        Self::of_plain(sealed_len.checked_sub(sealed_len.div_ceil(SEALED_SEGMENT) * TAG)?)
            .filter(|layout| layout.sealed_len() == sealed_len)
    }

    /// Bytes of the plaintext.
    pub fn plain_len(self) -> u64 {
        self.plain_len
    }

    /// Bytes of its sealed form.
    pub fn sealed_len(self) -> u64 {
        self.plain_len + self.segments() * TAG
    }

    /// How many segments there are: at least one.
    pub(super) fn segments(self) -> u64 {
        self.plain_len.div_ceil(SEGMENT).max(1)
    }

    /// The place of the bytes `range` of the body; `None` if the range goes beyond its end.
    pub fn span(self, range: Range<u64>) -> Option<SealedSpan> {
        if range.start > range.end || range.end > self.plain_len {
            return None;
        }
        let segments = match self.plain_len {
            0 => 0..1,
            _ if range.is_empty() => 0..0,
            _ => range.start / SEGMENT..range.end.div_ceil(SEGMENT),
        };
        Some(SealedSpan { layout: self, segments, plain: range })
    }

    /// The bytes of the sealed form that `segments` take.
    pub(super) fn sealed_range(self, segments: Range<u64>) -> Range<u64> {
        let start = |segment: u64| (segment * SEALED_SEGMENT).min(self.sealed_len());
        start(segments.start)..start(segments.end)
    }

    /// The bytes of the plaintext that are in a segment.
    pub(super) fn plain_range(self, segment: u64) -> Range<u64> {
        let start = |segment: u64| (segment * SEGMENT).min(self.plain_len);
        start(segment)..start(segment + 1)
    }

    /// Whether a segment is the last.
    pub(super) fn is_last(self, segment: u64) -> bool {
        segment + 1 == self.segments()
    }
}

/// A range of a body, and the segments that must be decrypted for it: those that it touches. For an empty
/// body that is its one segment; for an empty range of any other body there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealedSpan {
    pub(super) layout: SealedLayout,
    pub(super) segments: Range<u64>,
    pub(super) plain: Range<u64>,
}

impl SealedSpan {
    /// The bytes of the sealed form that must be read.
    pub fn sealed(&self) -> Range<u64> {
        self.layout.sealed_range(self.segments.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn lengths_are_those_of_the_format() {
        for (plain, sealed) in
            [(0, 16), (1, 17), (65535, 65551), (65536, 65552), (65537, 65569), (131072, 131104)]
        {
            assert_eq!(SealedLayout::of_plain(plain).unwrap().sealed_len(), sealed);
        }
        assert_eq!(SealedLayout::of_plain(u64::MAX), None);
    }

    proptest! {
        #[test]
        fn a_span_is_the_fewest_segments_that_hold_the_range(plain in 1..1u64 << 22, start: u64, len: u64) {
            let layout = SealedLayout::of_plain(plain).unwrap();
            let start = start % plain;
            let end = start + 1 + len % (plain - start);
            let span = layout.span(start..end).unwrap();
            let (first, last) = (span.segments.start, span.segments.end - 1);
            prop_assert!(layout.plain_range(first).contains(&start));
            prop_assert!(layout.plain_range(last).contains(&(end - 1)));
            prop_assert!(span.sealed().end <= layout.sealed_len());
            prop_assert_eq!(layout.is_last(last), span.sealed().end == layout.sealed_len());
        }

        #[test]
        fn no_range_makes_it_panic(plain: u64, start: u64, end: u64) {
            if let Some(layout) = SealedLayout::of_plain(plain) {
                prop_assert_eq!(layout.span(start..end).is_some(), start <= end && end <= plain);
            }
        }
    }
}
