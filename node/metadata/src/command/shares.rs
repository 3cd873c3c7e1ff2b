//! Commands that keep shares with their files.

use bytes::Bytes;
use mucura_types::{BucketId, Order, SiteId};
use serde::{Deserialize, Serialize};

use super::ClientId;
use super::declaration::commands;
use crate::merge::Dot;
use crate::reply_type::Completion;
use crate::shares::{self, PathPage};

commands! {
    pub enum ShareCommand {
        TakePaths {
            number: 135, since: 15, reply: (),
            decide: |c, cx| shares::take(c, cx.stamps, cx.rows),
        }
        ReviewShares {
            number: 136, since: 15, reply: (),
            decide: |c, cx| Ok(shares::review(c.bucket, cx.stamps, cx.rows)?),
        }
        TrimDepartures {
            number: 137, since: 15, reply: Completion,
            decide: |c, cx| Ok(shares::trim(c.bucket, cx.stamps, cx.rows)?),
        }
        CompleteSave {
            number: 143, since: 15, reply: (),
            decide: |c, cx| Ok(shares::complete_save(c, cx)?),
        }
    }
}

/// Applies the anchors and departures that another site has sent ahead of its versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakePaths {
    pub bucket: BucketId,
    pub from: SiteId,
    pub page: PathPage,
    /// The renames in the page that take keys out of a `Deny` of this site's policy.
    pub lifting_deny: Vec<Dot>,
}

/// Checks the next versions under the shares of a bucket that are waiting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReviewShares {
    pub bucket: BucketId,
}

/// Removes departures that neither a peer nor the trash needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrimDepartures {
    pub bucket: BucketId,
}

/// Returns the shares that have followed a file to its backup `KEY~`, because this client has uploaded the new file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompleteSave {
    pub bucket: BucketId,
    pub key: Bytes,
    pub version: Order,
    pub client: ClientId,
}
