//! How records become bytes: a version byte, then postcard.
//!
//! Each record type numbers its versions from 1. A reader accepts all of them and converts to the current
//! type. A writer uses the newest version that the site's format version allows, so that nodes of different
//! releases write the same bytes. `docs/formats/metadata.md` explains how to add a version.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::record::Lineage;

/// The version byte of version 1. Lower bytes belong to formats that were never released.
const FIRST_BYTE: u8 = 5;

type PostcardError = postcard::DeserializerError<postcard::UnexpectedEnd, std::convert::Infallible>;

/// A type that can be stored. Only such types can be written to or read from the metadata.
///
/// ```text
/// impl Record for UserRecord {
///     const NAME: &str = "user";
///     const VERSIONS: &[Version<Self>] = &[Version::older::<UserV1>(1), Version::current(2)];
/// }
/// ```
pub trait Record: Sized + 'static {
    /// The name of the type in error messages.
    const NAME: &'static str;
    /// The versions in order, beginning with version 1. Entries are only ever appended.
    const VERSIONS: &'static [Version<Self>];
}

/// A record with a field that its serde layout skips, so that the types which nest the record keep their bytes.
pub trait Extended: Serialize + DeserializeOwned {
    type Extension: Serialize + DeserializeOwned;

    fn extension(&self) -> &Self::Extension;

    fn set_extension(&mut self, extension: Self::Extension);
}

/// One version of the record type `R`.
pub struct Version<R> {
    /// The lowest format version of a site that may hold this version.
    since: u32,
    write: fn(&R, Vec<u8>) -> Vec<u8>,
    /// Also returns the number of bytes that follow the record.
    read: fn(&[u8]) -> Result<(R, usize), PostcardError>,
}

impl<R> Version<R> {
    /// The version that has the fields of `R` itself. Sites write it from format version `since` on.
    pub const fn current(since: u32) -> Self
    where
        R: Serialize + DeserializeOwned,
    {
        Self { since, write: append::<R>, read: take::<R> }
    }

    /// The version that has the serde layout of `R`, followed by its extension.
    pub const fn extended(since: u32) -> Self
    where
        R: Extended,
    {
        Self {
            since,
            write: |record, bytes| append(&(record, record.extension()), bytes),
            read: |bytes| {
                let ((mut record, extension), rest) = take::<(R, R::Extension)>(bytes)?;
                record.set_extension(extension);
                Ok((record, rest))
            },
        }
    }

    /// As [`Version::extended`] for a record with a lineage, followed by the former keys of its object version.
    pub(crate) const fn with_former_keys(since: u32) -> Self
    where
        R: Extended<Extension = Lineage>,
    {
        Self {
            since,
            write: |record, bytes| {
                append(&(record, record.extension(), record.extension().former_keys()), bytes)
            },
            read: |bytes| {
                let ((mut record, lineage, keys), rest) = take::<(R, Lineage, _)>(bytes)?;
                record.set_extension(lineage.with_former_keys(keys));
                Ok((record, rest))
            },
        }
    }

    /// An older version, whose fields are frozen in the type `Old`.
    ///
    /// `From<&R>` must give exactly what a program that knows no newer version would have written, which
    /// usually means dropping the newer fields.
    pub const fn older<Old>(since: u32) -> Self
    where
        Old: Serialize + DeserializeOwned + Into<R> + for<'a> From<&'a R>,
    {
        Self {
            since,
            write: |record, bytes| append(&Old::from(record), bytes),
            read: |bytes| take::<Old>(bytes).map(|(old, rest)| (old.into(), rest)),
        }
    }

    /// The lowest format version of a site that may hold this version.
    pub const fn since(&self) -> u32 {
        self.since
    }
}

/// Why bytes cannot be decoded: they are damaged, or were written by a later release.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The record has a version that is newer than all that this program knows.
    #[error(
        "the {record} record has version {found}, but the newest version that this program reads is \
         {newest}: a later release wrote the record, or it is corrupt"
    )]
    UnknownVersion { record: &'static str, found: u8, newest: usize },
    /// The bytes do not parse.
    #[error("the {record} record is corrupt: {detail}")]
    Malformed { record: &'static str, detail: String },
}

/// Encodes a record in the newest version that a site of this format version may hold.
pub fn encode<R: Record>(record: &R, format_version: u32) -> Vec<u8> {
    const { assert!(is_valid(R::VERSIONS), "versions must begin at format version 1 and ascend") };
    let (mut byte, mut chosen) = (FIRST_BYTE, &R::VERSIONS[0]);
    for newer in R::VERSIONS[1..].iter().take_while(|version| version.since <= format_version) {
        (byte, chosen) = (byte + 1, newer);
    }
    (chosen.write)(record, vec![byte])
}

/// Encodes a record whose type has one version only, for a writer that does not know the site's format
/// version. The call stops compiling when the type gets a second version.
pub fn encode_single_version<R: Record>(record: &R) -> Vec<u8> {
    const { assert!(R::VERSIONS.len() == 1, "use `encode` with the format version of the site") };
    encode(record, crate::FIRST_LEVEL)
}

/// Decodes any known version of a record.
///
/// # Errors
/// The bytes are damaged (also if some are left over), or were written by a later release.
pub fn decode<R: Record>(bytes: &[u8]) -> Result<R, DecodeError> {
    let (index, body) = split_version(R::NAME, R::VERSIONS.len(), bytes)?;
    match (R::VERSIONS[index].read)(body) {
        Ok((record, 0)) => Ok(record),
        Ok((_, rest)) => Err(malformed(R::NAME, &format_args!("{rest} bytes left over"))),
        Err(error) => Err(malformed(R::NAME, &postcard_cause(&error))),
    }
}

/// Decodes only the fields `P` with which every version of `R` begins.
pub(crate) fn decode_prefix<R: Record, P: DeserializeOwned>(bytes: &[u8]) -> Result<P, DecodeError> {
    let (_, body) = split_version(R::NAME, R::VERSIONS.len(), bytes)?;
    take(body).map(|(prefix, _)| prefix).map_err(|error| malformed(R::NAME, &postcard_cause(&error)))
}

/// The size of a value in postcard, plus one byte for a version. Size limits are checked against this.
pub(crate) fn encoded_len(value: &impl Serialize) -> usize {
    1 + postcard::serialized_size(value).unwrap_or(0)
}

/// Whether every site may write the first version, and each later one needs a newer format version.
const fn is_valid<R>(versions: &[Version<R>]) -> bool {
    if versions.is_empty() || versions.len() > (u8::MAX - FIRST_BYTE) as usize {
        return false;
    }
    let mut index = 1;
    while index < versions.len() && versions[index - 1].since < versions[index].since {
        index += 1;
    }
    versions[0].since == crate::FIRST_LEVEL && index == versions.len()
}

/// Returns the index of the record's version among the `known` ones, and the bytes after the version byte.
fn split_version<'a>(
    record: &'static str,
    known: usize,
    bytes: &'a [u8],
) -> Result<(usize, &'a [u8]), DecodeError> {
    let Some((byte, body)) = bytes.split_first() else { return Err(malformed(record, &"it is empty")) };
    match byte.checked_sub(FIRST_BYTE) {
        Some(index) if usize::from(index) < known => Ok((usize::from(index), body)),
        Some(index) => Err(DecodeError::UnknownVersion { record, found: index + 1, newest: known }),
        None => Err(malformed(record, &format_args!("no release writes the version byte {byte}"))),
    }
}

/// Describes an error for operators, because postcard prints only the name of its variant.
pub fn postcard_cause(error: &PostcardError) -> String {
    match error {
        PostcardError::Decode(postcard::DecodeError::Pop(_)) => "it ends too early".to_owned(),
        other => format!("it holds an invalid value: {other}"),
    }
}

fn malformed(record: &'static str, detail: &dyn std::fmt::Display) -> DecodeError {
    DecodeError::Malformed { record, detail: detail.to_string() }
}

fn append<T: Serialize>(value: &T, mut bytes: Vec<u8>) -> Vec<u8> {
    // Serialising into memory fails only for types that postcard cannot carry (maps of unknown length).
    // Records are plain structs, and tests encode each.
    postcard::to_extend(value, &mut bytes).map(|()| bytes).unwrap_or_default()
}

fn take<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize), PostcardError> {
    postcard::take_from_bytes(bytes).map(|(value, rest)| (value, rest.len()))
}
