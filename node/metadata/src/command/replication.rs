//! Commands that apply the changes of other sites.

use bytes::Bytes;
use mucura_types::{BucketId, Order, SiteId, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{WithLineages, Written};
use crate::decide::{directory, exchange, feed, merger, missing, object};
use crate::merge::{Context, Dot};
use crate::record::{Acknowledged, DirectoryItem, PartRecord, Scope, SentItem, SentVersion, VersionPlace};
use crate::reply_type::Completion;

commands! {
    pub enum ReplicationCommand {
        TrimFeed {
            number: 42, since: 1, reply: Completion,
            decide: |c, cx| feed::trim_feed(c.scope, c.through, cx.rows),
        }
        TakeDirectory {
            number: 43, since: 1, reply: (),
            content_since: |c| SentItem::since_of_all(&c.changes.items),
            decide: |c, cx| directory::take(c, cx.stamps, cx.rows),
        }
        TakeChanges {
            number: 44, since: 1, reply: (),
            decide: |c, cx| merger::take_changes(c, false, cx.stamps, cx.rows),
        }
        TakeBody {
            number: 45, since: 1, reply: (),
            decide: |c, cx| missing::take_body(c, cx.stamps, cx.rows),
        }
        TakePage {
            number: 46, since: 1, reply: (),
            decide: |c, cx| merger::take_page(c, false, cx.stamps, cx.rows),
        }
        HoldChanges {
            number: 51, since: 1, reply: (),
            decide: |c, cx| exchange::hold(c.bucket, c.from, cx.stamps, cx.rows),
        }
        ReleaseChanges {
            number: 52, since: 1, reply: (),
            decide: |c, cx| exchange::release(c.bucket, c.until, cx.rows),
        }
        RenewVersion {
            number: 59, since: 1, reply: (),
            decide: |c, cx| object::renew(c.bucket, &c.key, c.order, cx.stamps, cx.rows),
        }
        GiveUpBody {
            number: 61, since: 1, reply: (),
            decide: |c, cx| missing::give_up(c.bucket, &c.version, &c.asked, cx.stamps, cx.rows),
        }
        TakeChangesV2 {
            number: 121, since: 11, reply: (),
            decide: |c, cx| merger::take_changes(&c.0.0, true, cx.stamps, cx.rows),
        }
        TakePageV2 {
            number: 122, since: 11, reply: (),
            decide: |c, cx| merger::take_page(&c.0.0, true, cx.stamps, cx.rows),
        }
    }
}

/// As [`TakeChanges`], and the versions keep their lineage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeChangesV2(pub WithLineages<TakeChanges>);

/// As [`TakePage`], and the versions keep their lineage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakePageV2(pub WithLineages<TakePage>);

/// Removes the changes of this site up to `through` from a feed, though not all other sites have taken them.
/// These will compare the whole scope. Answers [`Completion::More`] while some are left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrimFeed {
    pub scope: Scope,
    pub through: u64,
}

/// Takes over changes that another site made in its directory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeDirectory {
    pub from: SiteId,
    pub changes: DirectoryChanges,
    /// The last change of this site's directory that the other site has taken, if it says so.
    pub acknowledged: Option<u64>,
}

/// Takes over changes that another site made in a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeChanges {
    pub bucket: BucketId,
    pub from: SiteId,
    pub changes: SiteChanges,
    /// What the other site itself has taken of the bucket. It says so when it has nothing more to send.
    pub acknowledged: Option<Acknowledged>,
    /// The most keys of the bucket that other sites may have emptied within ten minutes after this.
    pub deletions_max: u64,
}

/// Notes that the bytes of a version have come from another site, or one part of them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeBody {
    pub bucket: BucketId,
    pub key: Bytes,
    pub order: Order,
    /// Which part of the version it is; none: all of it.
    pub part: Option<TakenPart>,
    /// The bytes as this site has stored them.
    pub body: Written,
}

/// Compares a part of a bucket with what another site has there, and takes over what is new.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakePage {
    pub bucket: BucketId,
    pub from: SiteId,
    pub page: SentPage,
    /// As in [`TakeChanges`].
    pub deletions_max: u64,
}

/// Has the changes that another site makes in a bucket wait, because it deletes so much that it may be a
/// mistake.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HoldChanges {
    pub bucket: BucketId,
    pub from: SiteId,
}

/// Takes over such changes after all, and does not hold any more until a time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReleaseChanges {
    pub bucket: BucketId,
    pub until: Timestamp,
}

/// Tells other sites once more of a version that they lack, though they should have it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RenewVersion {
    pub bucket: BucketId,
    pub key: Bytes,
    pub order: Order,
}

/// Waits no more for the bytes of a version that no site with the bucket has.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GiveUpBody {
    pub bucket: BucketId,
    pub version: VersionPlace,
    /// The other sites that said so. If one more has the bucket by now, the command is refused.
    pub asked: Vec<SiteId>,
}

/// Changes that a site made in its directory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DirectoryChanges {
    /// The number of the change after which they begin.
    pub after: u64,
    /// The number of the last.
    pub through: u64,
    /// All items that they touched, and all in the range.
    pub items: Vec<SentItem>,
    /// The part of the directory that is compared with this; none: the site follows the changes alone.
    pub range: Option<DirectoryRange>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DirectoryRange {
    /// None: from the first item, with which the comparison begins.
    pub start: Option<DirectoryItem>,
    /// The first item behind the range; none: the range is the last.
    pub end: Option<DirectoryItem>,
}

/// Changes that a site made in a bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteChanges {
    /// The number of the change after which they begin.
    pub after: u64,
    /// The number of the last.
    pub through: u64,
    /// All versions that they touched.
    pub versions: Vec<SentVersion>,
    /// The last change of the site's directory when it read the versions. They must not be served under the
    /// policy of before.
    pub directory: u64,
}

/// A part of a version that was uploaded in parts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakenPart {
    /// A new id, under which the parts are stored. If another part has come before, its id counts.
    pub upload: WriteId,
    pub number: u16,
    /// What the other site says of the part. Where it has the bytes does not count.
    pub record: PartRecord,
    /// Whether all parts are here with this one.
    pub is_last: bool,
}

/// What a site has in one range of a bucket's versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SentPage {
    /// Where the range begins. None: at the first version, with which the comparison begins.
    pub start: Option<VersionPlace>,
    /// The first version behind the range; none: the range is the last.
    pub end: Option<VersionPlace>,
    /// All versions in the range, in order.
    pub versions: Vec<SentVersion>,
    /// What the site had taken when it read the range.
    pub context: Context,
    pub early_removals: Vec<Dot>,
    /// The site's own changes since the page before.
    pub changes: SiteChanges,
}
