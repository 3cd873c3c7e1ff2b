//! Records that consist of one value. Each has a type of its own, so that it has its own versions.

use std::collections::BTreeMap;

use mucura_types::{Order, SiteId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::record::DirectoryItem;

/// The directory items that one command changed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DirectoryChange(pub Vec<DirectoryItem>);

/// When an invitation expires, and the site that has used it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Invitation(pub Timestamp, pub Option<SiteId>);

/// The number of the last change of the directory.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LastDirectoryChange(pub u64);

/// The sites that were declared lost, and whether each has returned.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LostSites(pub BTreeMap<SiteId, bool>);

/// When the maintenance of a node ends.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MaintenanceEnd(pub Timestamp);

/// How many bodies of a bucket are still to be fetched, and their size in bytes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MissingSum(pub u64, pub u64);

/// The order of the version `null` of a key.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NullVersion(pub Order);

/// The ranges of change numbers that the site skipped: the last number before each, and the first after it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NumberGaps(pub Vec<(u64, u64)>);

/// States that a user owns a queue. Both are in the row's key.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct QueueOfUser;

/// The value of a site setting.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SettingValue(pub u64);

/// The user who has the name in the row's key.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct UserOfName(pub UserId);

/// How many events of a bucket wait for a target.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WaitingEvents(pub u64);
