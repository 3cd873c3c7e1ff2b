//! Commands about usage counters and the history of usage.

use mucura_types::{BucketId, UserId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::reply_type::Completion;
use crate::usage::{self, Traffic};

commands! {
    pub enum UsageCommand {
        CountUsage {
            number: 82, since: 5, reply: Completion,
            decide: |c, cx| usage::count_next(c.bucket, cx.rows),
        }
        AddTraffic {
            number: 83, since: 5, reply: (),
            decide: |c, cx| usage::add_traffic(&c.items, cx.stamps, cx.rows),
        }
        RecordStored {
            number: 84, since: 5, reply: (),
            decide: |c, cx| usage::record_stored(&c.buckets, cx.stamps, cx.rows),
        }
        FoldUsage {
            number: 85, since: 5, reply: Completion,
            decide: |c, cx| usage::fold(c.day, c.month, cx.rows),
        }
    }
}

/// Counts the next records of a bucket that is older than the usage counters.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CountUsage {
    pub bucket: BucketId,
}

/// Adds the traffic that a node has served to today's records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddTraffic {
    pub items: Vec<TrafficItem>,
}

/// The requests of one user to one bucket, or to none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficItem {
    pub user: UserId,
    pub bucket: Option<BucketId>,
    pub traffic: Traffic,
}

/// Copies the counters of these buckets and their owners into today's records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecordStored {
    pub buckets: Vec<BucketId>,
}

/// Moves some records of a day into those of its month. Both are given as days since 1970-01-01.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FoldUsage {
    pub day: u32,
    pub month: u32,
}
