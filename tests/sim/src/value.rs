//! The values that clients write. Each can be recognised by its bytes and by its entity tag.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use md5::{Digest, Md5};
use mucura_metadata::ETag;
use mucura_types::INLINE_BYTES_MAX;

/// The number of a written value. No two puts of a run write the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ValueId(pub(crate) u32);

/// The bytes of a value. They follow from its number, and no two values have a stretch of bytes in common.
pub(crate) fn bytes_of(value: ValueId, size: usize) -> Bytes {
    let mut bytes = vec![0; size];
    blake3::Hasher::new().update(&value.0.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes.into()
}

/// The entity tag of an object put in one piece.
fn tag_of(bytes: &[u8]) -> ETag {
    ETag { md5: Md5::digest(bytes).into(), parts: None }
}

/// The entity tag of an object made of parts.
fn tag_of_parts(parts: &[Bytes]) -> ETag {
    let mut whole = Md5::new();
    parts.iter().for_each(|part| whole.update(Md5::digest(part)));
    ETag { md5: whole.finalize().into(), parts: u16::try_from(parts.len()).ok() }
}

/// What is known of a written value.
pub(crate) struct Origin {
    pub(crate) bytes: Bytes,
    pub(crate) tag: ETag,
    /// Who wrote the value, for reports.
    pub(crate) description: String,
    /// The keys that the value was written or copied to.
    keys: BTreeSet<String>,
}

impl Origin {
    /// Whether other sites get the bytes with the metadata. Parts always lie in chunks.
    pub(crate) fn is_in_metadata(&self) -> bool {
        self.tag.parts.is_none() && self.bytes.len() <= INLINE_BYTES_MAX
    }
}

/// All values that were ever written, to recognise what is read.
#[derive(Default)]
pub(crate) struct Written {
    values: BTreeMap<ValueId, Origin>,
    tags: BTreeMap<String, ValueId>,
}

impl Written {
    /// Makes a new value for a key, to be put in one piece.
    pub(crate) fn draw(&mut self, key: &str, size: usize, who: &str) -> (ValueId, Bytes) {
        let value = self.next();
        let bytes = bytes_of(value, size);
        self.insert(value, key, bytes.clone(), tag_of(&bytes), format!("value {} of {who}", value.0));
        (value, bytes)
    }

    /// Makes a new value for a key, to be put in parts.
    pub(crate) fn draw_parts(&mut self, key: &str, sizes: &[usize], who: &str) -> (ValueId, Vec<Bytes>) {
        let value = self.next();
        let mut rest = bytes_of(value, sizes.iter().sum());
        let bytes = rest.clone();
        let parts: Vec<Bytes> = sizes.iter().map(|size| rest.split_to(*size)).collect();
        self.insert(value, key, bytes, tag_of_parts(&parts), format!("value {} of {who}", value.0));
        (value, parts)
    }

    /// The value that a copy of `value` to `key` has. That is another value if the original was put in parts:
    /// a copy is written in one piece, so its entity tag differs.
    pub(crate) fn copied(&mut self, value: ValueId, key: &str) -> ValueId {
        let bytes = self.origin(value).bytes.clone();
        let tag = tag_of(&bytes);
        let copy = match self.tags.get(&tag.to_string()) {
            Some(copy) => *copy,
            None => {
                let (copy, description) =
                    (self.next(), format!("a copy of {}", self.origin(value).description));
                self.insert(copy, key, bytes, tag, description);
                copy
            }
        };
        if let Some(origin) = self.values.get_mut(&copy) {
            origin.keys.insert(key.to_owned());
        }
        copy
    }

    fn next(&self) -> ValueId {
        ValueId(u32::try_from(self.values.len()).unwrap() + 1)
    }

    fn insert(&mut self, value: ValueId, key: &str, bytes: Bytes, tag: ETag, description: String) {
        let keys = BTreeSet::from([key.to_owned()]);
        self.values.insert(value, Origin { bytes, tag, description, keys });
        self.tags.insert(tag.to_string(), value);
    }

    pub(crate) fn origin(&self, value: ValueId) -> &Origin {
        &self.values[&value]
    }

    /// Finds the value of a key by its entity tag and size.
    ///
    /// # Errors
    /// Why no value fits.
    pub(crate) fn by_tag(&self, key: &str, tag: ETag, size: u64) -> Result<ValueId, String> {
        let value = *self.tags.get(&tag.to_string()).ok_or_else(|| format!("nobody wrote {tag}"))?;
        let origin = self.origin(value);
        if !origin.keys.contains(key) {
            return Err(format!("{} was never put to {key}", origin.description));
        }
        if origin.bytes.len() as u64 != size {
            return Err(format!("{} has {} bytes, not {size}", origin.description, origin.bytes.len()));
        }
        Ok(value)
    }

    pub(crate) fn value_of(&self, tag: ETag) -> Option<ValueId> {
        self.tags.get(&tag.to_string()).copied()
    }

    /// Says who wrote the value with this tag.
    pub(crate) fn describe_tag(&self, tag: ETag) -> Option<String> {
        self.tags.get(&tag.to_string()).map(|value| self.origin(*value).description.clone())
    }

    /// Checks that `bytes` are those in `range` of a value.
    ///
    /// # Errors
    /// How the bytes differ.
    pub(crate) fn verify(&self, value: ValueId, range: &Range<u64>, bytes: &[u8]) -> Result<(), String> {
        let origin = self.origin(value);
        let end = usize::try_from(range.end).unwrap_or(usize::MAX).min(origin.bytes.len());
        let expected = &origin.bytes[usize::try_from(range.start).unwrap_or(0).min(end)..end];
        if bytes == expected {
            return Ok(());
        }
        let wrong = bytes.iter().zip(expected).filter(|(a, b)| a != b).count();
        let first = bytes.iter().zip(expected).position(|(a, b)| a != b).unwrap_or(expected.len());
        Err(format!(
            "{} bytes of {}, {} expected, {wrong} of them wrong, the first at {first}",
            bytes.len(),
            origin.description,
            expected.len()
        ))
    }
}
