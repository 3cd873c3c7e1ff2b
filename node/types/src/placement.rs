//! Placement tables: which drives hold the shards of each placement group.

mod draft;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ids::{ChunkId, DriveId, NodeId, TableId};
use crate::placement::draft::Draft;
use crate::profile::Profile;

/// The fewest placement groups in a table. Their number is always a power of two.
pub const PLACEMENT_GROUPS: u16 = 256;
/// The most placement groups in a table. A whole table must fit one log entry.
pub const PLACEMENT_GROUPS_MAX: u16 = 8192;
/// The format version from which a table may have more than [`PLACEMENT_GROUPS`].
pub const SPLIT_TABLES_FORMAT: u32 = 10;
/// In how many groups each drive should be. So many other drives share its rebuild.
const GROUPS_PER_DRIVE: usize = 80;
/// A table is split even though its drives are the same if one of them is so much fuller than its share.
const IMBALANCE_PERCENT_MAX: u128 = 3;

/// A placement group of one table. Its chunks are on the same drives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PlacementGroup(pub u16);

impl PlacementGroup {
    /// The group of a chunk in a table with `count` groups: the low bits of the hash of its id. In a table with twice as
    /// many, the chunks of group g are in g and in g + `count`.
    pub fn of(chunk: ChunkId, count: u16) -> Self {
        let [low, high, ..] = *blake3::hash(&chunk.to_bytes()).as_bytes();
        Self(u16::from_le_bytes([low, high]) % count.max(PLACEMENT_GROUPS))
    }
}

/// What placement knows about a drive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DriveSeat {
    pub drive: DriveId,
    pub node: NodeId,
    /// A number that the drives of one rack share. None: the node counts as a rack of its own.
    pub rack: Option<u64>,
    /// The drive's share of the shards, relative to the weights of the others: its capacity in GiB, at least
    /// 1.
    pub weight: u64,
}

impl DriveSeat {
    /// The same value for all drives that are lost together with this one when its rack fails.
    fn failure_domain(&self) -> (Option<u64>, Option<NodeId>) {
        (self.rack, self.rack.is_none().then_some(self.node))
    }
}

/// Whether there are enough racks to give none of them more shards of a chunk than the chunk can lose.
fn has_enough_racks(drives: &BTreeSet<DriveSeat>, profile: Profile) -> bool {
    let mut racks = BTreeMap::<_, usize>::new();
    drives.iter().for_each(|seat| *racks.entry(seat.failure_domain()).or_default() += 1);
    racks.into_values().map(|drives| drives.min(profile.parity())).sum::<usize>() >= profile.shards()
}

/// The drives that hold the shards of each placement group. The shard at position p of a chunk is on the
/// drive `groups[pg][p]`, unless the chunk's record names another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacementTable {
    /// The id that is stored with each chunk that was placed by this table.
    pub id: TableId,
    /// How the chunks that are placed by this table are coded.
    pub profile: Profile,
    /// For each placement group the k + m drives, in order of position.
    pub groups: Vec<Vec<DriveId>>,
    /// All drives that took new data when the table was made, in order.
    pub made_for: Vec<DriveId>,
}

impl PlacementTable {
    pub fn group_of(&self, chunk: ChunkId) -> PlacementGroup {
        PlacementGroup::of(chunk, u16::try_from(self.groups.len()).unwrap_or(0))
    }

    /// The drives of a chunk's shards, in order of position. Empty if the table is damaged.
    pub fn drives(&self, chunk: ChunkId) -> &[DriveId] {
        self.groups.get(usize::from(self.group_of(chunk).0)).map_or(&[], Vec::as_slice)
    }

    /// Whether the table was made for these drives, and fills none of them much more than its weight says.
    fn is_even_for(&self, drives: &BTreeSet<DriveSeat>) -> bool {
        let mut places = BTreeMap::<DriveId, u128>::new();
        self.groups.iter().flatten().for_each(|drive| *places.entry(*drive).or_default() += 1);
        let all_places: u128 = places.values().sum();
        let all_weight: u128 = drives.iter().map(|seat| u128::from(seat.weight)).sum();
        let is_even = |seat: &DriveSeat| {
            let own = places.get(&seat.drive).copied().unwrap_or(0);
            own * all_weight * 100 <= all_places * u128::from(seat.weight) * (100 + IMBALANCE_PERCENT_MAX)
        };
        self.made_for.iter().eq(drives.iter().map(|seat| &seat.drive)) && drives.iter().all(is_even)
    }
}

/// Makes a table for `drives`, which must not repeat a drive. `None` without drives. The same arguments give the
/// same table, whatever the order of `drives`.
///
/// - The drives of a group are distinct, and spread over the nodes as evenly as possible. Only if there are
///   fewer drives than shards, some drives hold several shards of a chunk. That happens to old chunks whose
///   profile no longer suits the drives that are left.
/// - If there are enough racks, none gets more shards of a group than a chunk can lose; this comes before the even
///   spread over nodes. With too few racks they are ignored, as they would only make drives fill unevenly.
/// - Drives are filled in proportion to their weights: if a drive gave up a place, it would not be fuller
///   than any drive that could take the place without spoiling the spread.
/// - `previous` is the last table. If it has the same profile, drives keep their places and positions,
///   except for those places that are moved, one by one, to make the spread or the fill more even. If it has
///   another profile, its positions hold other shards, so everything is laid out anew.
pub fn plan_table(
    id: TableId,
    profile: Profile,
    drives: &[DriveSeat],
    previous: Option<&PlacementTable>,
) -> Option<PlacementTable> {
    plan(id, profile, drives, previous, PLACEMENT_GROUPS)
}

/// As [`plan_table`], but many drives get more groups. Each new group starts with the drives of the group that it was
/// split from, so the split itself moves no data. A table that still suits its drives is not split.
pub fn plan_split_table(
    id: TableId,
    profile: Profile,
    drives: &[DriveSeat],
    previous: Option<&PlacementTable>,
) -> Option<PlacementTable> {
    let suits = previous.is_some_and(|table| {
        table.profile == profile && table.is_even_for(&drives.iter().copied().collect())
    });
    let wanted = (drives.len() * GROUPS_PER_DRIVE).div_ceil(profile.shards().max(1)).next_power_of_two();
    let wanted = u16::try_from(wanted).unwrap_or(u16::MAX).clamp(PLACEMENT_GROUPS, PLACEMENT_GROUPS_MAX);
    plan(id, profile, drives, previous, if suits { PLACEMENT_GROUPS } else { wanted })
}

/// Makes a table with at least `groups` groups, and with no fewer than the previous one.
fn plan(
    id: TableId,
    profile: Profile,
    drives: &[DriveSeat],
    previous: Option<&PlacementTable>,
    groups: u16,
) -> Option<PlacementTable> {
    let drives: BTreeSet<DriveSeat> = drives.iter().copied().collect();
    if drives.is_empty() {
        return None;
    }
    let made_for = drives.iter().map(|seat| seat.drive).collect();
    let previous = previous.filter(|table| table.profile == profile);
    let groups = previous.and_then(|table| u16::try_from(table.groups.len()).ok()).unwrap_or(0).max(groups);
    let rack_share = if has_enough_racks(&drives, profile) { profile.parity() } else { profile.shards() };
    let mut draft = Draft::keep(drives.into_iter().collect(), groups, rack_share, previous);
    draft.fill(profile.shards());
    if groups > PLACEMENT_GROUPS {
        draft.spread();
        // With such a rack, the faster search moves about 5% more data than necessary.
        if !draft.has_oversized_rack(profile.shards()) {
            draft.level_roughly();
        }
    }
    draft.level();
    Some(PlacementTable { id, profile, groups: draft.in_order(), made_for })
}

#[cfg(test)]
mod tests;
