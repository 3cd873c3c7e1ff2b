//! Commands about buckets whose data is kept by folder.

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::keeping::{self, KeepingChange, KeptReports, SiteChoice};
use crate::record::{TrashPlace, VersionPlace};
use crate::reply_type::Completion;

commands! {
    pub enum KeepingCommand {
        SetOneSpace {
            number: 155, since: 15, reply: (),
            decide: |c, cx| keeping::set_one_space(c.peer, c.is_enabled, cx.stamps, cx.rows),
        }
        ChooseSites {
            number: 156, since: 15, reply: (),
            decide: |c, cx| keeping::choose_sites(c.bucket, (c.choice, c.by_operator), cx.stamps, cx.rows),
        }
        SpreadBucket {
            number: 157, since: 15, reply: (),
            decide: |c, cx| keeping::spread(c.bucket, c.deletions_max, cx.stamps, cx.rows),
        }
        ChangeKeeping {
            number: 158, since: 15, reply: (),
            decide: |c, cx| keeping::change(c.bucket, &c.change, cx.stamps, cx.rows),
        }
        ScanKeeping {
            number: 159, since: 15, reply: Completion,
            decide: |c, cx| keeping::scan_next(c.bucket, cx.stamps, cx.rows),
        }
        NoteKept {
            number: 160, since: 15, reply: (),
            decide: |c, cx| keeping::note_reports(c.from, &c.reports, cx.rows),
        }
        PurgeVersion {
            number: 161, since: 15, reply: (),
            decide: |c, cx| keeping::purge(c.bucket, &c.version, cx.stamps, cx.rows),
        }
        NoteForwarded {
            number: 162, since: 15, reply: (),
            decide: |c, cx| keeping::note_forwarded(c, cx),
        }
    }
}

/// Records whether this site's operator wants one space with a linked site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetOneSpace {
    pub peer: SiteId,
    pub is_enabled: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChooseSites {
    pub bucket: BucketId,
    pub choice: SiteChoice,
    /// Only then does it replace a restriction.
    pub by_operator: bool,
}

/// Sends the names of a bucket to the sites with which this one has one space, if it is to go there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SpreadBucket {
    pub bucket: BucketId,
    /// For a bucket that was never replicated.
    pub deletions_max: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeKeeping {
    pub bucket: BucketId,
    pub change: KeepingChange,
}

/// Applies changed marks to the next page of versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScanKeeping {
    pub bucket: BucketId,
}

/// Stores what a peer reports about the data that it keeps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteKept {
    pub from: SiteId,
    pub reports: KeptReports,
}

/// Removes a version whose data no site of its bucket has, because an operator says so.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PurgeVersion {
    pub bucket: BucketId,
    pub version: VersionPlace,
}

/// Notes that the keeper has renamed or restored a file for this site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteForwarded {
    pub bucket: BucketId,
    pub size: u64,
    /// Where this site's trash lists the version.
    pub restored: Option<TrashPlace>,
}
