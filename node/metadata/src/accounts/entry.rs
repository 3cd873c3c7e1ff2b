//! The name and the record of an account entry.

use bytes::Bytes;
use mucura_types::{SiteId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::value::Value;

/// The subject of the entries that are about a site as a whole. No user has this id.
pub fn site_subject(site: SiteId) -> UserId {
    UserId::new(site, 0)
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $number:literal, $writer:ident, $indexed:literal;)+) => {
        /// What an entry is about. The numbers are part of the stored keys, and variants are only appended.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[repr(u8)]
        pub enum Kind {
            $($(#[$doc])* $name = $number,)+
        }

        impl Kind {
            pub(super) fn from_byte(byte: u8) -> Option<Self> {
                match byte {
                    $($number => Some(Self::$name),)+
                    _ => None,
                }
            }

            pub(super) fn writer(self) -> Writer {
                match self {
                    $(Self::$name => Writer::$writer,)+
                }
            }

            /// Whether entries of this kind can be found by their name alone.
            pub(super) fn is_indexed(self) -> bool {
                match self {
                    $(Self::$name => $indexed,)+
                }
            }
        }
    };
}

// The kind, its number, who writes it, and whether it is indexed. Every request reads the first five kinds
// of its user in one scan.
kinds! {
    Account = 1, Home, true;
    Ban = 2, Local, true;
    Generation = 3, AnySite, false;
    /// Named by the identity that signed in.
    SignIn = 4, AnySite, false;
    /// Marks a user record as a group.
    Group = 5, Home, true;
    /// Named by the access key.
    Key = 6, AnySite, true;
    /// Named by the access key.
    KeyUse = 7, AnySite, false;
    Identity = 8, Home, true;
    /// The subject is the group, and the name is the id of the member.
    Member = 9, Home, true;
    /// The subject is the group, and the name is an issuer with one of its groups.
    Mapping = 10, Home, true;
    /// The key of session tokens that linked sites accept.
    TokenKey = 11, Home, false;
    ConsoleUrl = 12, Home, false;
    /// Names a plain access key that is disabled only because its account is not active.
    SuspendedKey = 13, Local, false;
    /// Named by the access key.
    AdminKey = 14, Local, true;
    /// Names a browser session that has ended.
    SignOut = 15, Local, false;
    /// Named by the hash of its secret.
    Invitation = 16, Local, true;
    /// Named by the code that the user typed.
    Device = 17, Local, true;
    /// The key of browser sessions and of root's tokens, which no other site has.
    LocalKey = 18, Local, false;
    Issuer = 19, Local, false;
    /// Named by the issuer.
    IssuerMetadata = 20, Local, false;
    /// A request for an account that waits for approval.
    Enrolment = 21, Local, false;
    /// A virtual organisation of the grid, from format version 4.
    Vo = 22, Local, false;
    /// From format version 5, like all kinds below. The site's own entries are the defaults, named by their class.
    Quota = 23, Local, false;
    /// The site's own entries are the defaults, and the limits of buckets, named by their ids.
    Rate = 24, Local, true;
    /// The subject is the site that was the bucket's home, and the name is the id of the bucket.
    BucketSettings = 25, Home, true;
    /// The subject owns the bucket. The name begins with the recipient, or is the hash of a link's secret.
    Share = 26, AnySite, true;
    /// Named like the link whose openings it counts.
    LinkOpenings = 27, AnySite, false;
    /// The owner was warned that a quota is nearly used up. The name is empty, or the id of a bucket.
    QuotaWarning = 28, Local, true;
    /// From format version 9. The subject owns a replicated bucket, and the name is the id of the bucket.
    HomeQuota = 29, Home, false;
    /// From format version 11. Named like the share or link that was moved or has ended.
    SharePlace = 30, AnySite, false;
    /// From format version 13, like all kinds below. The subject is the group that owns the area's bucket.
    Area = 31, Local, true;
    /// Named by the issuer.
    IssuerOptions = 32, Local, false;
    /// Named like the enrolment that it describes.
    StatedPerson = 33, Local, false;
    /// From format version 14, like all kinds below. Root chooses the name.
    BackupKey = 34, Local, false;
    LastBackup = 35, Local, false;
    /// From format version 15, like all kinds below. Named like its share or link.
    ShareAnchor = 36, AnySite, false;
    /// Named like the suspended share or link whose owner has not been mailed yet.
    ShareNotice = 37, Local, true;
    PersonalBucket = 38, Home, false;
    /// Named like the user who was last given an admin role under this name.
    RoleHolder = 39, Local, false;
    /// Says why a plain key is disabled. It replaces `SuspendedKey`, which the next steward would not know.
    BlockedKey = 40, Home, false;
    /// The subject is the site that has moved a bucket's home, and the name is the id of the bucket.
    UsualHome = 41, Home, true;
    /// The subject has left, and the name is the id of a replicated bucket that was handed over.
    Heir = 42, AnySite, false;
    /// Named by the access key.
    Computer = 43, Local, false;
    /// Named by the access key or by the code of a login, a space, and the id of the mount.
    ComputerMount = 44, Local, false;
    /// Named by the access key.
    ComputerDeletions = 45, Local, false;
    /// The user was warned that memberships will lapse.
    LapseWarning = 46, Local, false;
    /// The version vector of another entry, named by its kind and a hash of its name. It is sent only along with that entry.
    History = 47, Local, false;
    /// Named like its link. The entry's secret is the link's secret, which its maker may ask for again.
    LinkSecret = 48, Local, false;
    /// Named by the access key.
    ComputerRenames = 49, Local, false;
    /// The subject is a site, and the name is the number of its peer.
    OneSpace = 50, Home, false;
    /// The subject is a site that is or was the bucket's home, and the name is the id of the bucket.
    SiteChoice = 51, Home, true;
}

impl Kind {
    /// The lowest format version of a site that can read entries of this kind.
    pub(crate) fn since(self) -> u32 {
        match self {
            _ if self >= Self::ShareAnchor => crate::shares::FORMAT_VERSION,
            _ if self >= Self::BackupKey => super::BACKUP_FORMAT_VERSION,
            _ if self >= Self::Area => super::AREA_FORMAT_VERSION,
            Self::SharePlace => crate::rename::FORMAT_VERSION,
            Self::HomeQuota => crate::usage::CEILINGS_FORMAT_VERSION,
            _ if self >= Self::Quota => crate::usage::FORMAT_VERSION,
            _ => super::FORMAT_VERSION,
        }
    }
}

/// Which sites write the entries of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writer {
    /// The steward of the subject, under the number of its origin.
    Home,
    /// Each site under its own number, also during a partition.
    AnySite,
    /// Each site for itself. Such entries are never sent or accepted.
    Local,
}

/// The full name of an entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EntryId {
    pub subject: UserId,
    pub kind: Kind,
    pub name: String,
    pub author: SiteId,
}

impl EntryId {
    /// The entry that the site `own` writes for this subject, kind and name.
    pub fn new(own: SiteId, subject: UserId, kind: Kind, name: impl Into<String>) -> Self {
        let author = if kind.writer() == Writer::Home { subject.site() } else { own };
        Self { subject, kind, name: name.into(), author }
    }

    /// Whether only the steward of the subject writes this entry. A site keeps its own settings, and its quotas.
    pub(super) fn is_stewards(&self) -> bool {
        self.kind.writer() == Writer::Home
            && self.kind != Kind::HomeQuota
            && self.subject != site_subject(self.subject.site())
    }

    /// What the entry's secret is bound to when it is encrypted, so that it cannot be moved to another entry.
    pub fn purpose(&self) -> Vec<u8> {
        super::keys::entry(self)
    }
}

/// The contents of an entry, which are the same at all sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryRecord {
    /// Grows with each change. It is at least the time of the change in milliseconds, so a site that was
    /// rolled back does not repeat a version. Its highest bits are the epoch of the steward that wrote it.
    pub version: u64,
    /// The number of the change at the site that wrote this version.
    pub change: u64,
    /// `None` marks a deleted entry, so that other sites learn of the deletion.
    pub value: Option<Value>,
    /// Encrypted with the site key; empty if the entry has no secret.
    pub sealed_secret: Bytes,
    /// After this time every site may drop the entry by itself.
    pub keep_until: Option<Timestamp>,
}

/// The bits of a version below the epoch. They hold times up to the year 2500.
const TIME_BITS: u32 = 44;

impl EntryRecord {
    pub(super) fn version_at(epoch: u64, time: Timestamp) -> u64 {
        (epoch << TIME_BITS).saturating_add(time.0)
    }

    pub(super) fn epoch(&self) -> u64 {
        self.version >> TIME_BITS
    }

    /// The time of the last change, or a little later.
    pub fn written(&self) -> Timestamp {
        Timestamp(self.version % (1 << TIME_BITS))
    }
}

/// An entry as this site stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredEntry {
    pub(crate) record: EntryRecord,
    /// The number of the change by which this site stored this version.
    pub(crate) position: u64,
}

/// An entry with its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub id: EntryId,
    pub record: EntryRecord,
}

impl Entry {
    pub fn value(&self) -> Option<&Value> {
        self.record.value.as_ref()
    }
}
