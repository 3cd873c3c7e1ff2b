//! The records of what was lost with another site, or by a takeover.

use bytes::Bytes;
use mucura_types::{Order, Timestamp};
use serde::{Deserialize, Serialize};

use crate::record::VersionRecord;

/// A version that was removed from its bucket because no reachable site has its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostVersion {
    pub key: Bytes,
    pub order: Order,
    pub version: VersionRecord,
    /// When it was removed.
    pub at: Timestamp,
    /// Whether an earlier version of the key is current in its place.
    pub has_fallback: bool,
    /// Whether no other site was told of the removal. The version is then put back before the bucket is
    /// replicated again to the site that wrote it, which may still have the data.
    pub is_recallable: bool,
}

/// A loss other than that of an object version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossRecord {
    pub at: Timestamp,
    /// The name of the other site.
    pub site: String,
    pub loss: Loss,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loss {
    /// The site was declared lost. What it changed after this time may not have arrived; none: the two sites
    /// were never in sync.
    ChangesAfter(Option<Timestamp>),
    /// The site took a bucket over, and its value of a setting replaced the one that this site had.
    Setting {
        bucket: String,
        setting: String,
        /// The previous value. None if the setting was absent, or too long for a record.
        previous: Option<Bytes>,
    },
    /// Two sites changed a setting of a user or group, and the change of this site did not last. From format version 15.
    Account { account: String, setting: String },
}
