//! The bytes that clients store. A body begins with a line that says who wrote it, from which all of the rest follows.

use std::ops::Range;

use md5::{Digest as _, Md5};
use rand::{Rng, RngExt as _};

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;
/// All parts of an upload but the last must have this size at least.
pub(super) const PART_BYTES: usize = 5 * MIB;
/// A body of this size has its whole first line, and so differs from all others.
const UNIQUE_BYTES: usize = 160;
/// Where a site changes how it stores: in the metadata, one hash group, one group in each of four shards, a cell, a stripe.
const BOUNDARIES: [usize; 5] = [8 * KIB, 64 * KIB, 256 * KIB, MIB, 4 * MIB];
const CHUNK_BYTES: usize = 64 * MIB;

#[derive(Clone, Debug)]
pub(super) struct Body {
    pub(super) first_line: String,
    pub(super) size: usize,
}

impl Body {
    pub(super) fn bytes(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.size];
        blake3::Hasher::new().update(self.first_line.as_bytes()).finalize_xof().fill(&mut bytes);
        bytes.iter_mut().zip(self.first_line.bytes().chain(*b"\n")).for_each(|(byte, sign)| *byte = sign);
        bytes
    }

    /// Says how the bytes that a client has read differ from a range of this body. The range may reach beyond its end.
    pub(super) fn difference(&self, range: &Range<usize>, read: &[u8]) -> Option<String> {
        let all = self.bytes();
        let stored = all.get(range.start..range.end.min(self.size)).unwrap_or_default();
        if stored == read {
            return None;
        }
        Some(match stored.iter().zip(read).position(|(stored, read)| stored != read) {
            Some(place) => format!("byte {} is not what was stored", range.start + place),
            None => format!("received {} bytes instead of {}", read.len(), stored.len()),
        })
    }
}

pub(super) fn etag(bytes: &[u8]) -> String {
    hex::encode(Md5::digest(bytes))
}

pub(super) fn multipart_etag(bytes: &[u8]) -> String {
    let digests: Vec<u8> = bytes.chunks(PART_BYTES).flat_map(Md5::digest).collect();
    format!("{}-{}", etag(&digests), bytes.len().div_ceil(PART_BYTES))
}

/// Mostly small, so that a drill makes many requests, and often within a byte of a boundary.
pub(super) fn any_size(random: &mut impl Rng) -> usize {
    let boundary = match random.random_range(0..200) {
        0..70 => return random.random_range(UNIQUE_BYTES..8 * KIB),
        70..140 => return random.random_range(8 * KIB..60 * KIB),
        140..170 => BOUNDARIES[0],
        170..190 => BOUNDARIES[1],
        190..197 => BOUNDARIES[2],
        197..199 => BOUNDARIES[3],
        _ => BOUNDARIES[4],
    };
    random.random_range(boundary - 1..=boundary + 1)
}

/// The sizes of the objects that each site gets before the first fault.
pub(super) fn first_sizes() -> impl Iterator<Item = usize> {
    let around = BOUNDARIES.into_iter().flat_map(|boundary| boundary - 1..=boundary + 1);
    [0, 1, CHUNK_BYTES + 1].into_iter().chain(around).chain((20..60).map(|kib| kib * KIB))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_that_is_changed_shifted_or_short_differs_from_the_body() {
        let body = Body { first_line: "request 7".to_owned(), size: 1000 };
        let mut bytes = body.bytes();
        assert!(bytes.starts_with(b"request 7\n"));
        assert_eq!(body.difference(&(900..2000), &bytes[900..]), None);
        assert!(body.difference(&(900..950), &bytes[901..951]).is_some());
        assert!(body.difference(&(0..1000), &bytes[..999]).is_some());
        bytes[950] ^= 1;
        assert_eq!(body.difference(&(900..1000), &bytes[900..]).unwrap(), "byte 950 is not what was stored");
    }
}
