//! What the header of every shard says of its object besides bucket, owner and key, so that objects which the metadata does
//! not know can be brought back.

use bytes::Bytes;
use mucura_chunks::NOTE_BYTES_MAX;
use mucura_metadata::{Attributes, DecodeError, Record, Version, decode, encode_single_version};
use mucura_types::{Timestamp, WriteId};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BodyNote {
    /// When the body began to come, by the gateway's clock.
    pub(crate) begun: Timestamp,
    /// How many bytes the body has; none if this was not known at its beginning.
    pub(crate) size: Option<u64>,
    /// The salt of the key that the body is sealed by; none: it is not sealed.
    pub(crate) salt: Option<[u8; 16]>,
    pub(crate) of: BodyOf,
}

impl Record for BodyNote {
    const NAME: &str = "shard note";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

/// What a body belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BodyOf {
    Object(Attributes),
    Part {
        upload: WriteId,
        number: u16,
    },
    /// Another site has the object, and can send it again.
    OtherSite,
    /// A copy that the mover made. `begun` is the modification time of its version.
    Moved {
        /// The write by which the metadata names the body.
        body: WriteId,
        /// `None` for a part, and for an object of another site.
        attributes: Option<Attributes>,
    },
}

impl BodyOf {
    /// The attributes with which a body that the metadata lacks becomes an object again.
    pub(crate) fn attributes(&self) -> Option<&Attributes> {
        match self {
            Self::Object(attributes) => Some(attributes),
            Self::Moved { attributes, .. } => attributes.as_ref(),
            Self::Part { .. } | Self::OtherSite => None,
        }
    }
}

impl BodyNote {
    /// Encodes the note. If that is too long for a header, only what the object cannot be read or kept without stays of its
    /// attributes.
    pub(crate) fn encode(&self) -> Bytes {
        let whole = encode_single_version(self);
        let encoded = match self.of.attributes() {
            Some(attributes) if whole.len() > NOTE_BYTES_MAX => {
                let Attributes { encryption, lock, .. } = attributes.clone();
                let short = Attributes { encryption, lock, ..Attributes::default() };
                let of = match self.of {
                    BodyOf::Moved { body, .. } => BodyOf::Moved { body, attributes: Some(short) },
                    _ => BodyOf::Object(short),
                };
                encode_single_version(&Self { of, ..self.clone() })
            }
            _ => whole,
        };
        encoded.into()
    }

    pub(crate) fn decode(note: &[u8]) -> Result<Self, DecodeError> {
        decode(note)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_reads_back_and_fits_its_place() {
        let user = |len| vec![("name".to_owned(), "x".repeat(len))];
        let headers = vec![("content-type".to_owned(), "text/plain".to_owned())];
        for (len, expected) in [(10, user(10)), (NOTE_BYTES_MAX, vec![])] {
            let attributes =
                Attributes { user: user(len), headers: headers.clone(), ..Attributes::default() };
            let of = BodyOf::Object(attributes);
            let note = BodyNote { begun: Timestamp(7), size: Some(9), salt: Some([1; 16]), of };
            let encoded = note.encode();
            assert!(encoded.len() <= NOTE_BYTES_MAX);
            let BodyOf::Object(read) = BodyNote::decode(&encoded).unwrap().of else { panic!() };
            assert_eq!(read.user, expected);
        }
        assert!(BodyNote::decode(b"").is_err());
    }
}
