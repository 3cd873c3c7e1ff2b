//! The calls between sites, in postcard (`docs/formats/sites.md`).

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::shares::{PathCursor, PathPage};
use mucura_metadata::stewards::{CopyRank, Statement};
use mucura_metadata::{
    Acknowledged, CopyNote, DirectoryChanges, DirectoryItem, Exchanged, FollowedDirectory, HoldsVersions,
    PeerRecord, SentItem, SentPage, SentVersion, SiteChanges, VersionPlace,
};
use mucura_types::{BucketId, Order, SiteId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::SitesError;

/// Asks for what has changed in the directory. It is urgent, as a key may have been disabled.
pub(crate) const DIRECTORY: u16 = 1;
/// Asks whether all other sites have what was written to a bucket at the one that answers.
pub(crate) const HANDED_OVER: u16 = 2;
/// Asks what another site knows of the caller's own directory, after the caller was set back to an old state.
pub(crate) const OWN_DIRECTORY: u16 = 3;
/// Has another site tell a version once more, which the caller lacks though it should have it.
pub(crate) const TELL_AGAIN: u16 = 4;
/// Asks whether another site has a version, but waits for its bytes, too.
pub(crate) const LACKS_BODY: u16 = 5;
/// Tells where the nodes of the caller's site are.
pub(crate) const NODES: u16 = 6;
/// As [`DIRECTORY`], from a site at format version 2. The answer is a [`DirectoryNews2`].
pub(crate) const DIRECTORY_2: u16 = 7;
/// Asks for the account entries that have changed. Both sites must be at format version 3.
pub(crate) const ACCOUNTS: u16 = 8;
/// As [`DIRECTORY_2`], with unreplicated buckets and adopted accounts. A [`Statement`] follows the response. This call and the
/// next two need format version 15 at both sites.
pub(crate) const DIRECTORY_3: u16 = 9;
/// Asks for the copy of accounts whose steward the caller has become.
pub(crate) const ACCOUNT_COPY: u16 = 10;
/// Asks how much of the caller's accounts the other site has.
pub(crate) const ACCOUNT_PROGRESS: u16 = 11;
/// Asks for what has changed in the buckets that both sites have.
pub(crate) const BUCKETS: u16 = 256;

/// Asks for the bytes of a version. The answer is the list of its bodies, and then these one after another.
pub(crate) const BODY: u16 = 257;

/// Asks for a range of a version as clients get it. The answer is whether it comes, and then the bytes.
pub(crate) const READ: u16 = 258;

/// Asks for the digest of a range of the versions of a bucket.
pub(crate) const DIGEST: u16 = 259;

/// As [`BUCKETS`], from a site at format version 11. Each item of the response has the lineages of its versions.
pub(crate) const BUCKETS_2: u16 = 260;
/// As [`BUCKETS_2`], with the anchors and departures that go ahead. Both sites must be at format version 15.
pub(crate) const BUCKETS_3: u16 = 261;

/// Asks which data the other site lacks, in the buckets after the one in the request. It needs format version 15.
pub(crate) const GAPS: u16 = 262;

/// Has the home site serve a client's request. It needs format version 15.
pub(crate) const FORWARD: u16 = 263;

/// Sends zeros, to measure the speed of the link.
pub(crate) const SPEED_TEST: u16 = 264;

/// Asks the keeper of a bucket whether it has versions with their data. It needs format version 15.
pub(crate) const HOLDS: u16 = 265;

/// As [`BODY`], for the cache. It has the priority of [`READ`], whose further calls it is to save. It needs format version 15.
pub(crate) const CACHE_BODY: u16 = 266;

/// Follows the [`AskBuckets`] of such a call. A bucket that is missing is at the beginning.
pub(crate) type PathCursors = BTreeMap<BucketId, PathCursor>;

/// Follows the news in the response, and must be applied before them.
pub(crate) type PathPages = Vec<(BucketId, PathPage)>;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskOwnDirectory {
    /// None: from the first item.
    pub(crate) start: Option<DirectoryItem>,
    pub(crate) room: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct OwnDirectory {
    /// The last change of the caller that this site has taken; 0 if it has not taken all items once.
    pub(crate) through: u64,
    pub(crate) items: Vec<SentItem>,
    /// The first item behind these; none: there is no more.
    pub(crate) end: Option<DirectoryItem>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskVersion {
    pub(crate) bucket: BucketId,
    pub(crate) key: Bytes,
    pub(crate) order: Order,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskRead {
    pub(crate) bucket: BucketId,
    pub(crate) key: Bytes,
    pub(crate) order: Order,
    pub(crate) start: u64,
    pub(crate) end: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskBody {
    pub(crate) bucket: BucketId,
    pub(crate) key: Bytes,
    pub(crate) order: Order,
    /// The number of the last part that the caller has; 0 if it has none.
    pub(crate) after: u16,
    /// How many bytes the caller has of the body that follows.
    pub(crate) start: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskHandedOver {
    pub(crate) bucket: BucketId,
    /// The change of the caller by which the other site takes no more writes.
    pub(crate) change: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskDirectory {
    /// How far the caller follows the directory.
    pub(crate) followed: Option<FollowedDirectory>,
    /// How long the answer may wait until something has changed.
    pub(crate) wait_ms: u32,
    /// About how many bytes one command of the caller may take over.
    pub(crate) room: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DirectoryNews {
    pub(crate) changes: DirectoryChanges,
    /// The last change of the caller's directory that this site has taken.
    pub(crate) acknowledged: Option<u64>,
    /// What the caller is to know of this site.
    pub(crate) about: PeerRecord,
    /// For how long the caller has lacked something of this site; none: it compares a bucket, and nobody can say.
    pub(crate) behind_ms: Option<u64>,
    /// What this site has taken from the caller so far.
    pub(crate) taken: Exchanged,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DirectoryNews2 {
    /// Its items include notification rules.
    pub(crate) news: DirectoryNews,
    /// What this site reports about its copies of the caller's buckets.
    pub(crate) copies: BTreeMap<BucketId, CopyNote>,
}

/// The response is a page of entries.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskAccounts {
    /// `None` if the caller has no page yet. It then gets one at once.
    pub(crate) after: Option<u64>,
    /// The caller's format version, so that a later release can leave out what the caller cannot read.
    pub(crate) format_version: u32,
    pub(crate) wait_ms: u32,
    pub(crate) bytes_max: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskAccountCopy {
    pub(crate) statement: Statement,
    /// The last change of the other site's directory that the caller has.
    pub(crate) seen: Option<u64>,
    pub(crate) origin: SiteId,
    pub(crate) merged: CopyRank,
    pub(crate) start: Option<DirectoryItem>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AccountProgress {
    pub(crate) statement: Statement,
    /// The position up to which the other site has the caller's entries.
    pub(crate) entries: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskBuckets {
    pub(crate) positions: Vec<(BucketId, Position)>,
    /// Whether the answer is to have also the buckets in which nothing has changed, so that their positions move on.
    pub(crate) all: bool,
    pub(crate) wait_ms: u32,
    /// About how many bytes one command of the caller may take over.
    pub(crate) room: u32,
}

/// The most bytes that a site asks for by one command. They grow when they are sealed, and the last item may be long.
pub(crate) const ROOM_MAX: u32 = 384 << 10;

/// How far the caller has taken the changes of a bucket.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Position {
    /// It has compared nothing yet.
    Beginning,
    Changes {
        after: u64,
    },
    /// A comparison is under way: the next page begins at a place, and the last brought the changes up to `since`.
    Comparison {
        next: VersionPlace,
        since: u64,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum BucketNews {
    Changes {
        changes: SiteChanges,
        /// What this site has of the bucket itself.
        acknowledged: Option<Acknowledged>,
    },
    Page(SentPage),
}

impl HoldsVersions for BucketNews {
    fn lists(&self) -> Vec<&Vec<SentVersion>> {
        match self {
            Self::Changes { changes, .. } => changes.lists(),
            Self::Page(page) => page.lists(),
        }
    }

    fn lists_mut(&mut self) -> Vec<&mut Vec<SentVersion>> {
        match self {
            Self::Changes { changes, .. } => changes.lists_mut(),
            Self::Page(page) => page.lists_mut(),
        }
    }
}

impl BucketNews {
    /// The position behind this, if there is no more for now.
    pub(crate) fn end(&self) -> Position {
        let (Self::Changes { changes, .. } | Self::Page(SentPage { changes, .. })) = self;
        Position::Changes { after: changes.through }
    }

    /// The position from which the other site can go on at once; none if there is no more.
    pub(crate) fn goes_on_at(&self) -> Option<Position> {
        match self {
            Self::Changes { changes, .. } => {
                (!changes.versions.is_empty()).then_some(Position::Changes { after: changes.through })
            }
            Self::Page(page) => {
                Some(Position::Comparison { next: page.end.clone()?, since: page.changes.through })
            }
        }
    }
}

/// What a site tells of itself before it is linked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AboutSite {
    pub(crate) site: SiteId,
    pub(crate) record: PeerRecord,
}

/// The answer to a site that asks for a link.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Linked {
    pub(crate) about: AboutSite,
    /// Whether this site took the other one for lost, and manages its users until that one has taken over how they are now.
    pub(crate) managed_you: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskLink {
    /// The secret of the invitation.
    pub(crate) secret: [u8; 16],
    /// The site that asks. None: it only asks who answers.
    pub(crate) from: Option<AboutSite>,
    /// The sites that the one that asks took for lost, and whose users it manages.
    pub(crate) manages: Vec<SiteId>,
}

pub(crate) fn encode(message: &impl Serialize) -> Bytes {
    // Writing to a vector does not fail. If it did, the other side would refuse the empty message.
    postcard::to_vec(message).unwrap_or_default().into()
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, SitesError> {
    postcard::from_bytes(bytes).map_err(|_| SitesError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::{AskDigest, RangeDigest};

    #[test]
    fn the_messages_of_version_1_are_understood() {
        mucura_recorded::replay!("sites", Postcard:
            AskOwnDirectory, OwnDirectory, AskVersion, AskRead, AskBody, AskHandedOver, AskDirectory, DirectoryNews,
            AskBuckets, BucketNews, Linked, AskLink, AskDigest, RangeDigest, mucura_store::SentBody, DirectoryNews2,
            PathPage, AskAccounts, mucura_metadata::accounts::EntryPage, mucura_metadata::Lineage,
            mucura_metadata::cache::HoldsRequest,
        );
    }
}
