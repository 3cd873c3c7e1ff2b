//! The ids of sites, nodes, drives, buckets, users and writes, with their text and byte forms.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The text is not an id of the expected kind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not {what}")]
pub struct ParseIdError {
    /// The expected kind, such as "a user id".
    pub what: &'static str,
    pub text: String,
}

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident, $int:ty, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $int);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl FromStr for $name {
            type Err = ParseIdError;

            fn from_str(text: &str) -> Result<Self, ParseIdError> {
                text.parse().map(Self).map_err(|_| ParseIdError { what: $what, text: text.to_owned() })
            }
        }

        impl schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                <$int>::json_schema(generator)
            }
        }
    };
}

number_id!(
    /// A site: the nodes of one centre that share one metadata cluster.
    SiteId,
    u16,
    "a site number"
);
number_id!(
    /// A node: one `mucura serve` process with its directory. Numbers are never reused.
    NodeId,
    u64,
    "a node number"
);
number_id!(
    /// A drive: one data directory of a node. Its replacement gets the same number.
    DriveId,
    u32,
    "a drive number"
);
number_id!(
    /// A Raft group. Today there is one, number 0.
    GroupId,
    u32,
    "a group number"
);
number_id!(
    /// A bucket. A new bucket gets a new id, even if it has the name of a deleted one.
    BucketId,
    u64,
    "a bucket number"
);
number_id!(
    /// A period in which one gateway writes. Commands in the log open and end it. Writes that are not
    /// committed by its end become garbage.
    SessionId,
    u64,
    "a session number"
);
number_id!(
    /// A placement table. Each chunk's record has the id of the table by which it was placed.
    TableId,
    u32,
    "a table number"
);

number_id!(
    /// An external back end, from 1. Numbers are never reused.
    BackendId,
    u32,
    "a back end number"
);

/// The ids that sites of format version 0 gave their users.
const FORMAT_0_USERS: std::ops::Range<u64> = 1000..1 << 20;

impl SiteId {
    /// The number of a new site, from 2 to 65,535, made of a random one. Number 0 marks ids that all sites
    /// share, such as that of the operator.
    #[allow(clippy::cast_possible_truncation)] // The remainder fits.
    pub fn draw(random: u64) -> Self {
        Self((random % u64::from(u16::MAX - 1)) as u16 + 2)
    }

    /// Whether a site may have this number.
    pub fn is_valid(self) -> bool {
        self.0 >= 2
    }

    /// An id that no other site assigns: the site's number, then 48 bits of `number`.
    fn prefix(self, number: u64) -> u64 {
        (u64::from(self.0) << 48) | (number & 0xffff_ffff_ffff)
    }
}

impl NodeId {
    /// The id of a node among those of several sites: the number of its site, then its own number there.
    pub fn at_site(site: SiteId, node: Self) -> Self {
        Self(site.prefix(node.0))
    }

    /// The inverse of [`NodeId::at_site`].
    #[allow(clippy::cast_possible_truncation)] // 16 bits are left.
    pub fn site_and_node(self) -> (SiteId, Self) {
        (SiteId((self.0 >> 48) as u16), Self(self.0 & 0xffff_ffff_ffff))
    }
}

impl BucketId {
    /// The id of the bucket that a site creates as its `count`th.
    pub fn new(site: SiteId, count: u64) -> Self {
        Self(site.prefix(count))
    }
}

impl UserId {
    /// The operator, whose access key is in the configuration file.
    pub const ROOT: Self = Self(1);

    /// The id of a user whom a site creates. It is random, because with consecutive ids strangers could find
    /// out who has an account.
    pub fn new(site: SiteId, random: u64) -> Self {
        Self(site.prefix(random))
    }

    /// The id that S3 clients of this site see. A user who was imported from a site of format version 0 keeps the id
    /// from there. Such an id has no site number, so internally it gets that of the importing site.
    #[must_use]
    pub fn canonical(self, site: SiteId) -> Self {
        let number = SiteId(0).prefix(self.0);
        if self.site() == site && FORMAT_0_USERS.contains(&number) { Self(number) } else { self }
    }

    /// The inverse of [`UserId::canonical`].
    #[must_use]
    pub fn internal(self, site: SiteId) -> Self {
        if FORMAT_0_USERS.contains(&self.0) { Self::new(site, self.0) } else { self }
    }

    /// The site that created the user; 0 for the users that every site has.
    #[allow(clippy::cast_possible_truncation)] // 16 bits are left.
    pub fn site(self) -> SiteId {
        SiteId((self.0 >> 48) as u16)
    }
}

/// A user of the store. As text it has 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UserId(pub u64);

impl fmt::Display for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for UserId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let error = || ParseIdError { what: "a user id", text: text.to_owned() };
        if text.len() != 16 || text.bytes().any(|b| !b.is_ascii_hexdigit()) {
            return Err(error());
        }
        u64::from_str_radix(text, 16).map(Self).map_err(|_| error())
    }
}

/// The identity of a metadata store or of a drive's directory: random, and assigned when it is formatted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StoreId(pub [u8; 16]);

impl fmt::Display for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for StoreId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let mut bytes = [0; 16];
        hex::decode_to_slice(text, &mut bytes)
            .map_err(|_| ParseIdError { what: "a store id", text: text.to_owned() })?;
        Ok(Self(bytes))
    }
}

/// The SHA-256 of a node's public key, by which the other nodes know it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PublicKeyHash(pub [u8; 32]);

impl fmt::Display for PublicKeyHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for PublicKeyHash {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let mut bytes = [0; 32];
        hex::decode_to_slice(text, &mut bytes)
            .map_err(|_| ParseIdError { what: "the hash of a public key", text: text.to_owned() })?;
        Ok(Self(bytes))
    }
}

/// The write of one body (an object or a part). The id is assigned before the bytes arrive, and is also that
/// of a multipart upload. As text it is `session-counter` in hexadecimal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WriteId {
    /// The session of the gateway that received the request.
    pub session: SessionId,
    /// Counts up within the session.
    pub counter: u64,
}

impl WriteId {
    /// The bytes are big-endian, so they sort in the order of the ids.
    pub fn to_bytes(self) -> [u8; 16] {
        ((u128::from(self.session.0) << 64) | u128::from(self.counter)).to_be_bytes()
    }

    /// The inverse of [`WriteId::to_bytes`].
    #[allow(clippy::cast_possible_truncation)] // Takes the two halves apart.
    pub fn from_bytes(bytes: [u8; 16]) -> Self {
        let both = u128::from_be_bytes(bytes);
        Self { session: SessionId((both >> 64) as u64), counter: both as u64 }
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}", self.session.0, self.counter)
    }
}

impl FromStr for WriteId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let number = |digits: &str| match digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')) {
            true => u64::from_str_radix(digits, 16).ok(),
            false => None,
        };
        text.split_once('-')
            .and_then(|(session, counter)| {
                Some(Self { session: SessionId(number(session)?), counter: number(counter)? })
            })
            .ok_or_else(|| ParseIdError { what: "a write id", text: text.to_owned() })
    }
}

/// A chunk: at most [`crate::CHUNK_BYTES_MAX`] consecutive bytes of a write. They never change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ChunkId {
    pub write: WriteId,
    /// The position of the chunk in the write, from 0.
    pub number: u32,
}

impl ChunkId {
    /// The bytes are big-endian, so they sort in the order of the ids.
    pub fn to_bytes(self) -> [u8; 20] {
        let mut bytes = [0; 20];
        bytes[..16].copy_from_slice(&self.write.to_bytes());
        bytes[16..].copy_from_slice(&self.number.to_be_bytes());
        bytes
    }

    /// The inverse of [`ChunkId::to_bytes`].
    pub fn from_bytes(bytes: [u8; 20]) -> Self {
        let (mut write, mut number) = ([0; 16], [0; 4]);
        write.copy_from_slice(&bytes[..16]);
        number.copy_from_slice(&bytes[16..]);
        Self { write: WriteId::from_bytes(write), number: u32::from_be_bytes(number) }
    }
}

impl fmt::Display for ChunkId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:x}", self.write, self.number)
    }
}

impl FromStr for ChunkId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.rsplit_once('-')
            .and_then(|(write, number)| {
                let number = u32::from_str_radix(number, 16).ok()?;
                Some(Self { write: write.parse().ok()?, number })
            })
            .ok_or_else(|| ParseIdError { what: "a chunk id", text: text.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn ids_survive_bytes_and_text_and_sort_alike(a in any::<(u64, u64, u32)>(), b in any::<(u64, u64, u32)>()) {
            let id = |(s, c, n): (u64, u64, u32)| ChunkId {
                write: WriteId { session: SessionId(s), counter: c },
                number: n,
            };
            let (a, b) = (id(a), id(b));
            prop_assert_eq!(ChunkId::from_bytes(a.to_bytes()), a);
            prop_assert_eq!(a.to_string().parse::<ChunkId>().unwrap(), a);
            prop_assert_eq!(a.write.to_string().parse::<WriteId>().unwrap(), a.write);
            prop_assert_eq!(a.to_bytes().cmp(&b.to_bytes()), a.cmp(&b));
        }

        #[test]
        fn ids_of_two_sites_never_meet(a: u64, b: u64, numbers: (u64, u64)) {
            let (one, other) = (SiteId::draw(a), SiteId::draw(b));
            prop_assert!(one.is_valid() && other.is_valid());
            prop_assume!(one != other);
            prop_assert_ne!(BucketId::new(one, numbers.0), BucketId::new(other, numbers.1));
            prop_assert_ne!(UserId::new(one, numbers.0), UserId::new(other, numbers.1));
            prop_assert_eq!(UserId::new(one, numbers.0).site(), one);
            let node = NodeId(numbers.0 % (1 << 48));
            prop_assert_eq!(NodeId::at_site(one, node).site_and_node(), (one, node));
        }

        #[test]
        fn no_text_makes_a_parser_panic(text in "\\PC*") {
            let parsed = (text.parse::<ChunkId>(), text.parse::<StoreId>(), text.parse::<UserId>());
            drop(parsed);
        }
    }
}
