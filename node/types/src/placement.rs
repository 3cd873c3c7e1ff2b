//! Placement tables: which drives hold the shards of each placement group.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ids::{ChunkId, DriveId, NodeId, TableId};
use crate::profile::Profile;

/// The number of placement groups in a table.
pub const PLACEMENT_GROUPS: u16 = 256;

/// A placement group: the chunks whose ids have a hash with the same first byte. Chunks of one group that
/// were placed by the same table are on the same drives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PlacementGroup(pub u16);

impl PlacementGroup {
    /// The group of a chunk, which is the same in every table.
    pub fn of(chunk: ChunkId) -> Self {
        let hash = blake3::hash(&chunk.to_bytes());
        Self(u16::from(hash.as_bytes()[0]))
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
    /// The drives of a chunk's shards, in order of position. Empty if the table is damaged.
    pub fn drives(&self, chunk: ChunkId) -> &[DriveId] {
        self.groups.get(usize::from(PlacementGroup::of(chunk).0)).map_or(&[], Vec::as_slice)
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
    let drives: BTreeSet<DriveSeat> = drives.iter().copied().collect();
    if drives.is_empty() {
        return None;
    }
    let made_for = drives.iter().map(|seat| seat.drive).collect();
    let previous = previous.filter(|table| table.profile == profile);
    let rack_share = if has_enough_racks(&drives, profile) { profile.parity() } else { profile.shards() };
    let mut draft = Draft::keep(drives.into_iter().collect(), rack_share, previous);
    draft.fill(profile.shards());
    draft.level();
    Some(PlacementTable { id, profile, groups: draft.in_order(), made_for })
}

/// A table that is being planned. Drives are given by their index in `drives`.
struct Draft<'a> {
    drives: Vec<DriveSeat>,
    /// The most shards of a group that one rack should hold.
    rack_share: usize,
    /// The number of groups that each drive is in.
    load: Vec<u64>,
    /// The drives of each group, in no particular order.
    groups: Vec<Vec<usize>>,
    previous: Option<&'a PlacementTable>,
}

/// How badly a drive suits a place in a group. The drive with the lowest rank gets it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// How many other shards of the group are on the drive itself.
    same: usize,
    /// How many shards of the group the drive's rack would hold beyond its share.
    crowded: usize,
    /// How many other shards of the group are on the same node.
    beside: usize,
    /// The drive's load divided by its weight, as a fixed-point number.
    fill: i128,
}

impl<'a> Draft<'a> {
    /// Starts with the places of the previous table whose drives still exist.
    fn keep(drives: Vec<DriveSeat>, rack_share: usize, previous: Option<&'a PlacementTable>) -> Self {
        let load = vec![0; drives.len()];
        let groups = vec![Vec::new(); usize::from(PLACEMENT_GROUPS)];
        let mut draft = Self { drives, rack_share, load, groups, previous };
        for group in 0..PLACEMENT_GROUPS {
            for id in draft.before(group) {
                if let Some(drive) = draft.drives.iter().position(|seat| seat.drive == *id) {
                    draft.join(group, drive);
                }
            }
        }
        draft
    }

    /// Gives each free place to the drive with the lowest rank for it.
    fn fill(&mut self, shards: usize) {
        for group in 0..PLACEMENT_GROUPS {
            while self.members(group).len() < shards {
                let members = self.members(group);
                // Drives of equal rank are ordered by a hash, so that each group has another combination of
                // drives.
                let next = (0..self.drives.len()).min_by_key(|&drive| {
                    (self.rank(drive, members.iter(), self.load[drive]), tie(group, self.drives[drive].drive))
                });
                let Some(drive) = next else { return };
                self.join(group, drive);
            }
        }
    }

    /// Moves places, one by one, to drives with a lower rank for them, starting with the least filled drive,
    /// until no move helps. This ends, because each move makes the table more even.
    fn level(&mut self) {
        loop {
            let mut moved = false;
            // A drive that found no place to take over is tried again only after all others.
            let mut open: Vec<usize> = (0..self.drives.len()).collect();
            while let Some(to) =
                open.iter().copied().min_by_key(|&drive| self.fill_of(drive, self.load[drive]))
            {
                if let Some((group, from)) = self.best_place(to) {
                    take_one(&mut self.groups[usize::from(group)], from);
                    self.load[from] -= 1;
                    self.join(group, to);
                    moved = true;
                } else {
                    open.retain(|&drive| drive != to);
                }
            }
            if !moved {
                return;
            }
        }
    }

    /// The best place for `to` to take over: a group, and the drive that gives it up. Moves that improve the
    /// spread over nodes come first, then those from drives that are new in the group, then those from the
    /// fullest drive.
    fn best_place(&self, to: usize) -> Option<(u16, usize)> {
        let mut best = None;
        for group in (0..PLACEMENT_GROUPS).filter(|&group| !self.members(group).contains(&to)) {
            let hash = tie(group, self.drives[to].drive);
            for (index, &from) in self.members(group).iter().enumerate() {
                let others =
                    || self.members(group).iter().enumerate().filter(|(i, _)| *i != index).map(|(_, d)| d);
                let holder = self.rank(from, others(), self.load[from] - 1);
                let taker = self.rank(to, others(), self.load[to]);
                if taker < holder {
                    let new = !self.before(group).contains(&self.drives[from].drive);
                    let spread = (
                        holder.same,
                        holder.crowded.saturating_sub(taker.crowded),
                        holder.beside.saturating_sub(taker.beside),
                    );
                    let gain = (spread, new, holder.fill - taker.fill, hash);
                    best = best.max(Some((gain, group, from)));
                }
            }
        }
        best.map(|(_, group, from)| (group, from))
    }

    /// The drives of each group in order of position. Those that were in the group before keep their
    /// position.
    fn in_order(&self) -> Vec<Vec<DriveId>> {
        let row = |group| {
            let mut row: Vec<DriveId> =
                self.members(group).iter().map(|&drive| self.drives[drive].drive).collect();
            let before = self.before(group).iter().copied().enumerate();
            let stayed: Vec<(usize, DriveId)> =
                before.filter(|(_, drive)| take_one(&mut row, *drive)).collect();
            // The position decides whether a drive holds data or parity. Sorted by a hash, it does not depend
            // on how full the drives are.
            row.sort_by_key(|&drive| tie(group ^ 0x8000, drive));
            for (position, drive) in stayed {
                row.insert(position, drive);
            }
            row
        };
        (0..PLACEMENT_GROUPS).map(row).collect()
    }

    fn rank<'o>(&self, drive: usize, others: impl Iterator<Item = &'o usize>, load: u64) -> Rank {
        let DriveSeat { node, rack, .. } = self.drives[drive];
        let (mut same, mut beside, mut in_rack) = (0, 0, 0);
        for &other in others {
            same += usize::from(other == drive);
            beside += usize::from(self.drives[other].node == node);
            in_rack += usize::from(rack.is_some() && self.drives[other].rack == rack);
        }
        let crowded = (in_rack.max(beside) + 1).saturating_sub(self.rack_share);
        Rank { same, crowded, beside, fill: self.fill_of(drive, load) }
    }

    fn fill_of(&self, drive: usize, load: u64) -> i128 {
        (i128::from(load) << 64) / i128::from(self.drives[drive].weight.max(1))
    }

    fn members(&self, group: u16) -> &[usize] {
        &self.groups[usize::from(group)]
    }

    fn before(&self, group: u16) -> &'a [DriveId] {
        self.previous.and_then(|table| table.groups.get(usize::from(group))).map_or(&[], Vec::as_slice)
    }

    fn join(&mut self, group: u16, drive: usize) {
        self.groups[usize::from(group)].push(drive);
        self.load[drive] += 1;
    }
}

/// Takes one occurrence of a value out of a list. Returns whether there was one.
fn take_one<T: PartialEq>(list: &mut Vec<T>, value: T) -> bool {
    let found = list.iter().position(|other| *other == value);
    found.is_some_and(|index| {
        list.remove(index);
        true
    })
}

fn tie(group: u16, drive: DriveId) -> [u8; 8] {
    let mut input = [0; 6];
    input[..2].copy_from_slice(&group.to_be_bytes());
    input[2..].copy_from_slice(&drive.0.to_be_bytes());
    let mut out = [0; 8];
    out.copy_from_slice(&blake3::hash(&input).as_bytes()[..8]);
    out
}

#[cfg(test)]
mod tests;
