//! Commands about this site's copies of the buckets of other sites, and about what was lost with those sites.

use std::collections::BTreeMap;

use mucura_types::{BucketId, SiteId, Timestamp};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::{copies, losses};
use crate::record::{CopyNote, ReplicationDocument};
use crate::reply_type::Completion;

commands! {
    pub enum CopyCommand {
        ApproveCopy {
            number: 73, since: 2, reply: (),
            decide: |c, cx| copies::approve(c.bucket, cx.stamps, cx.rows),
        }
        DetachCopy {
            number: 74, since: 2, reply: (),
            decide: |c, cx| copies::refuse(c.bucket, cx.stamps, cx.rows),
        }
        RemoveCopy {
            number: 75, since: 2, reply: (),
            decide: |c, cx| copies::remove(c.bucket, c.locked_until, cx.stamps, cx.rows),
        }
        NoteCopies {
            number: 76, since: 2, reply: (),
            decide: |c, cx| copies::note(c.site, &c.notes, cx.rows),
        }
        SetReplicationDocument {
            number: 77, since: 2, reply: (),
            stores_data: true,
            decide: |c, cx| copies::set_document(c.bucket, c.document.as_ref(), cx.rows),
        }
        RecallVersions {
            number: 78, since: 2, reply: Completion,
            decide: |c, cx| losses::recall(c.bucket, c.site, cx.stamps, cx.rows),
        }
    }
}

/// Accepts a bucket of another site that waits for approval, or that an operator has refused or detached.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ApproveCopy {
    pub bucket: BucketId,
}

/// Stops replicating a bucket of another site until it is approved again. The copy stays, read-only.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DetachCopy {
    pub bucket: BucketId,
}

/// Removes a detached copy with all its versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoveCopy {
    pub bucket: BucketId,
    /// When the last retention period of its versions ends. The sender has read all versions to find it, which a
    /// command cannot do, and has found no legal hold.
    pub locked_until: Timestamp,
}

/// Replaces what another site has reported about its copies of this site's buckets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteCopies {
    pub site: SiteId,
    pub notes: BTreeMap<BucketId, CopyNote>,
}

/// Stores or removes the text of a bucket's replication configuration. The replication itself is not changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetReplicationDocument {
    pub bucket: BucketId,
    pub document: Option<ReplicationDocument>,
}

/// Puts back the lost versions that a site wrote, before the bucket is replicated to that site again. Answers
/// [`Completion::More`] while some are left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecallVersions {
    pub bucket: BucketId,
    pub site: SiteId,
}
