//! What the header of every shard says of its object besides bucket, owner and key, so that objects which the metadata does
//! not know can be brought back.

use bytes::Bytes;
use mucura_chunks::NOTE_BYTES_MAX;
use mucura_metadata::search::{self, KeyState, ReplicaDetails, ReplicaOf, UploadEnd};
use mucura_metadata::{
    Attributes, DecodeError, FIRST_LEVEL, PartRecord, Record, Version, VersionRecord, decode, encode, hold,
};
use mucura_types::{Order, Timestamp, WriteId};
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
    /// The number of a change that the site made before it committed the body's version. From format version 8.
    pub(crate) after: Option<u64>,
    /// From format version 15, which alone has the next field too.
    pub(crate) key_state: Option<KeyState>,
    pub(crate) part: Option<PartNote>,
    /// Stored as [`BodyOf::DetailedReplica`] or [`BodyOf::Replica`].
    #[serde(skip)]
    pub(crate) replica: Option<Box<Replica>>,
}

/// The version of another site to which a body belongs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Replica {
    pub(crate) of: ReplicaOf,
    pub(crate) details: Option<ReplicaDetails>,
}

impl Replica {
    pub(crate) fn new(version: (Order, &VersionRecord), part: Option<(u16, PartRecord)>) -> Box<Self> {
        Box::new(Self { of: ReplicaOf::new(version, part), details: Some(ReplicaDetails::new(version.1)) })
    }
}

/// What a part, or a moved copy of one, needs to be assembled with the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartNote {
    pub(crate) upload: WriteId,
    pub(crate) number: u16,
    pub(crate) end: UploadEnd,
    pub(crate) attributes: Attributes,
}

pub(crate) mod v1 {
    use super::{BodyOf, Deserialize, Serialize, Timestamp};

    #[derive(Debug, Serialize, Deserialize)]
    pub(crate) struct BodyNote {
        begun: Timestamp,
        size: Option<u64>,
        salt: Option<[u8; 16]>,
        of: BodyOf,
    }

    impl From<BodyNote> for super::BodyNote {
        fn from(BodyNote { begun, size, salt, of }: BodyNote) -> Self {
            Self { salt, ..Self::new(begun, size, of) }
        }
    }

    impl From<&super::BodyNote> for BodyNote {
        fn from(note: &super::BodyNote) -> Self {
            Self { begun: note.begun, size: note.size, salt: note.salt, of: note.of.clone() }
        }
    }
}

/// The fields of version 1, and `after`.
#[derive(Serialize, Deserialize)]
struct BodyNoteV2(v1::BodyNote, Option<u64>);

impl From<BodyNoteV2> for BodyNote {
    fn from(BodyNoteV2(first, after): BodyNoteV2) -> Self {
        Self { after, ..first.into() }
    }
}

impl From<&BodyNote> for BodyNoteV2 {
    fn from(note: &BodyNote) -> Self {
        Self(note.into(), note.after)
    }
}

impl Record for BodyNote {
    const NAME: &str = "shard note";
    const VERSIONS: &[Version<Self>] = &[
        Version::older::<v1::BodyNote>(1),
        Version::older::<BodyNoteV2>(hold::FORMAT_VERSION),
        Version::current(search::FORMAT_VERSION),
    ];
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
    /// The stored form of `OtherSite`, or of `Moved` for this body, together with [`BodyNote::replica`]. From format version 15.
    Replica(Box<ReplicaOf>, Option<WriteId>),
    /// As `Replica`, with what the version needs to enter the trash.
    DetailedReplica(Box<ReplicaOf>, Option<WriteId>, Box<ReplicaDetails>),
}

impl BodyNote {
    pub(crate) fn new(begun: Timestamp, size: Option<u64>, of: BodyOf) -> Self {
        Self { begun, size, salt: None, of, after: None, key_state: None, part: None, replica: None }
    }

    /// The attributes with which a body that the metadata lacks becomes an object, or a part of one, again.
    pub(crate) fn attributes(&self) -> Option<&Attributes> {
        match &self.of {
            BodyOf::Object(attributes) | BodyOf::Moved { attributes: Some(attributes), .. } => {
                Some(attributes)
            }
            _ => self.part.as_ref().map(|part| &part.attributes),
        }
    }

    /// Encodes the note. If that is too long for a header, only what the object cannot be read or kept without stays of its
    /// attributes.
    pub(crate) fn encode(&self) -> Bytes {
        if let Some(replica) = self.replica.clone() {
            let moved = if let BodyOf::Moved { body, .. } = self.of { Some(body) } else { None };
            let of = match replica.details {
                Some(details) => BodyOf::DetailedReplica(Box::new(replica.of), moved, Box::new(details)),
                None => BodyOf::Replica(Box::new(replica.of), moved),
            };
            return Self { of, replica: None, ..self.clone() }.encode();
        }
        let format_version = match (self.key_state, self.after) {
            (Some(_), _) => search::FORMAT_VERSION,
            (None, Some(_)) => hold::FORMAT_VERSION,
            (None, None) => FIRST_LEVEL,
        };
        let whole = encode(self, format_version);
        if whole.len() <= NOTE_BYTES_MAX {
            return whole.into();
        }
        let mut note = self.clone();
        let attributes = match (&mut note.of, &mut note.part) {
            (BodyOf::DetailedReplica(_, _, details), _) => &mut details.attributes,
            (BodyOf::Object(attributes) | BodyOf::Moved { attributes: Some(attributes), .. }, _)
            | (_, Some(PartNote { attributes, .. })) => attributes,
            _ => return whole.into(),
        };
        let Attributes { encryption, lock, .. } = std::mem::take(attributes);
        *attributes = Attributes { encryption, lock, ..Attributes::default() };
        encode(&note, format_version).into()
    }

    pub(crate) fn decode(note: &[u8]) -> Result<Self, DecodeError> {
        let note: Self = decode(note)?;
        let (replica, moved) = match note.of {
            BodyOf::Replica(of, moved) => (Replica { of: *of, details: None }, moved),
            BodyOf::DetailedReplica(of, moved, details) => {
                (Replica { of: *of, details: Some(*details) }, moved)
            }
            _ => return Ok(note),
        };
        let of = moved.map_or(BodyOf::OtherSite, |body| BodyOf::Moved { body, attributes: None });
        Ok(Self { of, replica: Some(Box::new(replica)), ..note })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_additions_of_format_version_15_keep_their_bytes() {
        mucura_recorded::replay!("store", Postcard: PartNote, KeyState, ReplicaOf, ReplicaDetails);
    }

    #[test]
    fn a_note_reads_back_and_fits_its_place() {
        let user = |len| vec![("name".to_owned(), "x".repeat(len))];
        let headers = vec![("content-type".to_owned(), "text/plain".to_owned())];
        for (len, expected) in [(10, user(10)), (NOTE_BYTES_MAX, vec![])] {
            let attributes =
                Attributes { user: user(len), headers: headers.clone(), ..Attributes::default() };
            let of = BodyOf::Object(attributes);
            let note =
                BodyNote { salt: Some([1; 16]), after: Some(3), ..BodyNote::new(Timestamp(7), Some(9), of) };
            let encoded = note.encode();
            assert!(encoded.len() <= NOTE_BYTES_MAX);
            let BodyOf::Object(read) = BodyNote::decode(&encoded).unwrap().of else { panic!() };
            assert_eq!(read.user, expected);
        }
        assert!(BodyNote::decode(b"").is_err());
    }

    #[test]
    fn a_note_without_a_change_has_the_version_that_older_releases_read() {
        let note = |after| BodyNote { after, ..BodyNote::new(Timestamp(7), None, BodyOf::OtherSite) };
        for (after, bytes) in [(None, &[5, 7, 0, 0, 2][..]), (Some(9), &[6, 7, 0, 0, 2, 1, 9])] {
            assert_eq!(note(after).encode(), bytes);
            assert_eq!(BodyNote::decode(bytes).unwrap(), note(after));
        }
    }
}
