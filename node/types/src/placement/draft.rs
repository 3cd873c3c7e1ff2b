//! Chooses the drives of each group of a new placement table.

use std::collections::{BTreeMap, BTreeSet};

use super::{DriveSeat, PLACEMENT_GROUPS, PlacementTable};
use crate::ids::DriveId;

/// A table that is being planned. Drives are given by their index in `drives`.
pub(super) struct Draft<'a> {
    drives: Vec<DriveSeat>,
    nodes: usize,
    /// The most shards of a group that one rack should hold.
    rack_share: usize,
    /// The number of groups that each drive is in.
    load: Vec<u64>,
    /// The fill of each drive, and its fill with one place less.
    fills: Vec<(i128, i128)>,
    /// The drives of each group, in no particular order.
    groups: Vec<Vec<usize>>,
    /// For each group whose spread no other drive would improve, the highest [`Rank::beside`] of its drives.
    best_spreads: Vec<Option<usize>>,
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

impl Rank {
    fn is_spread(self) -> bool {
        (self.same, self.crowded, self.beside) == (0, 0, 0)
    }
}

impl<'a> Draft<'a> {
    /// Starts with the places of the previous table whose drives still exist.
    pub(super) fn keep(
        drives: Vec<DriveSeat>,
        groups: u16,
        rack_share: usize,
        previous: Option<&'a PlacementTable>,
    ) -> Self {
        let (load, fills) = (vec![0; drives.len()], vec![(0, 0); drives.len()]);
        let (groups, best_spreads) = (vec![Vec::new(); groups.into()], vec![None; groups.into()]);
        let nodes = drives.iter().map(|seat| seat.node).collect::<BTreeSet<_>>().len();
        let mut draft = Self { drives, nodes, rack_share, load, fills, groups, best_spreads, previous };
        for group in draft.all_groups() {
            for id in draft.before(group) {
                if let Ok(drive) = draft.drives.binary_search_by_key(id, |seat| seat.drive) {
                    draft.join(group, drive);
                }
            }
        }
        draft
    }

    /// Gives each free place to the drive with the lowest rank for it.
    pub(super) fn fill(&mut self, shards: usize) {
        for group in self.all_groups() {
            while self.members(group).len() < shards {
                let Some(drive) = self.best_drive(group) else { return };
                self.join(group, drive);
            }
        }
    }

    /// Drives of equal rank are ordered by a hash, so that each group has another combination of drives.
    fn best_drive(&self, group: u16) -> Option<usize> {
        let mut best: Option<(Rank, u64, usize)> = None;
        for (drive, &(fill, _)) in self.fills.iter().enumerate() {
            let spread = best.filter(|(rank, _, _)| rank.is_spread());
            if spread.is_some_and(|(rank, _, _)| fill > rank.fill) {
                continue;
            }
            let hash = self.tie(group, self.drives[drive].drive);
            if spread.is_none_or(|(rank, best_hash, _)| (fill, hash) < (rank.fill, best_hash)) {
                let candidate = (self.rank(drive, self.members(group).iter(), fill), hash, drive);
                best = Some(best.map_or(candidate, |best| best.min(candidate)));
            }
        }
        best.map(|(_, _, drive)| drive)
    }

    /// Improves the spread of each group by itself. [`Draft::level`] would do that too, but it searches all groups for
    /// each move, which takes too long in a large table.
    pub(super) fn spread(&mut self) {
        for group in self.all_groups() {
            while self.best_spreads[usize::from(group)].is_none() && self.replace_worst(group) {}
        }
    }

    /// Replaces the worst drive of a group if another improves the spread. Returns whether it did.
    fn replace_worst(&mut self, group: u16) -> bool {
        let ranked = |(index, &drive): (usize, &usize)| {
            (self.rank(drive, self.others(group, index), self.fills[drive].1), drive)
        };
        let Some((holder, from)) = self.members(group).iter().enumerate().map(ranked).max() else {
            return false;
        };
        self.leave(group, from);
        let improves = |&to: &usize| self.rank(to, self.members(group).iter(), i128::MAX) < holder;
        let to = self.best_drive(group).filter(improves);
        self.join(group, to.unwrap_or(from));
        to.is_some()
    }

    /// Whether a rack has more capacity than its limit of shards per group lets it use.
    pub(super) fn has_oversized_rack(&self, shards: usize) -> bool {
        let mut weights = BTreeMap::<_, u128>::new();
        for seat in &self.drives {
            *weights.entry(seat.rack).or_default() += u128::from(seat.weight);
        }
        let limit = weights.values().sum::<u128>() * self.rack_share as u128;
        weights.iter().any(|(rack, weight)| rack.is_some() && weight * shards as u128 > limit)
    }

    /// Moves places from the fullest drives to the least filled ones, until the table is nearly even. Each move
    /// searches the groups of one drive. The last moves are left to [`Draft::level`], which searches all groups to move
    /// as little data as possible.
    pub(super) fn level_roughly(&mut self) {
        let count = self.drives.len();
        let mut groups_of = vec![Vec::new(); count];
        for group in self.all_groups() {
            self.members(group).iter().for_each(|&drive| groups_of[drive].push(group));
        }
        // For each node, the drives that may still have a place for it.
        let mut donors_by_node = BTreeMap::new();
        let mut open: Vec<usize> = (0..count).collect();
        while let Some(to) = open.iter().copied().min_by_key(|&drive| self.fills[drive].0) {
            let donors: &mut Vec<usize> =
                donors_by_node.entry(self.drives[to].node).or_insert_with(|| (0..count).collect());
            let fullest = donors.iter().copied().max_by_key(|&drive| self.fills[drive].1);
            let fill_after = self.fill_at(to, self.load[to] + 1);
            let Some(from) = fullest.filter(|&from| self.fills[from].1 > fill_after) else {
                take_one(&mut open, to);
                continue;
            };
            if let Some(group) = self.best_group(&groups_of[from], from, to) {
                self.leave(group, from);
                self.join(group, to);
                take_one(&mut groups_of[from], group);
                groups_of[to].push(group);
            } else {
                take_one(donors, from);
            }
        }
    }

    /// The best of these groups for `to` to replace `from` in. Those in which `from` has no data yet come first.
    fn best_group(&self, groups: &[u16], from: usize, to: usize) -> Option<u16> {
        let (donor, taker) = (self.drives[from].drive, self.drives[to].drive);
        let improves = |group: u16| {
            let members = self.members(group);
            let index = members.iter().position(|&member| member == from).filter(|_| !members.contains(&to));
            index.is_some_and(|index| {
                self.rank(to, self.others(group, index), self.fills[to].0)
                    < self.rank(from, self.others(group, index), self.fills[from].1)
            })
        };
        let mut best = None;
        for &group in groups {
            let candidate = Some((!self.before(group).contains(&donor), self.tie(group, taker), group));
            if candidate > best && improves(group) {
                best = candidate;
            }
        }
        best.map(|(_, _, group)| group)
    }

    /// Moves places, one by one, to drives with a lower rank for them, starting with the least filled drive,
    /// until no move helps. This ends, because each move makes the table more even.
    pub(super) fn level(&mut self) {
        loop {
            let mut moved = false;
            // A drive that found no place to take over is tried again only after all others.
            let mut open: Vec<usize> = (0..self.drives.len()).collect();
            while let Some(to) = open.iter().copied().min_by_key(|&drive| self.fills[drive].0) {
                if let Some((group, from)) = self.best_place(to) {
                    self.leave(group, from);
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
        let (mut best, own_fill) = (None, self.fills[to].0);
        for group in self.all_groups() {
            let (spread, node) = (self.best_spreads[usize::from(group)], self.drives[to].node);
            let on_node =
                self.members(group).iter().filter(|&&member| self.drives[member].node == node).count();
            let (is_spread, is_node_full) = (spread.is_some(), spread.is_some_and(|most| on_node > most));
            for (index, &from) in self.members(group).iter().enumerate() {
                let fill_gain = self.fills[from].1 - own_fill;
                if (is_spread && fill_gain <= 0) || (is_node_full && self.drives[from].node != node) {
                    continue;
                }
                let new = !self.before(group).contains(&self.drives[from].drive);
                // Ranks take long to compute, and in such a group a move can only improve the fill.
                let is_worse = |((spread, was_new, gain, _), _, _)| {
                    ((0, 0, 0), new, fill_gain) < (spread, was_new, gain)
                };
                if (is_spread && best.is_some_and(is_worse)) || self.members(group).contains(&to) {
                    continue;
                }
                let holder = self.rank(from, self.others(group, index), self.fills[from].1);
                let taker = self.rank(to, self.others(group, index), own_fill);
                if taker < holder {
                    let spread = (
                        holder.same,
                        holder.crowded.saturating_sub(taker.crowded),
                        holder.beside.saturating_sub(taker.beside),
                    );
                    let gain = (spread, new, fill_gain, self.tie(group, self.drives[to].drive));
                    best = best.max(Some((gain, group, from)));
                }
            }
        }
        best.map(|(_, group, from)| (group, from))
    }

    /// The drives of each group in order of position. Those that were in the group before keep their
    /// position.
    pub(super) fn in_order(&self) -> Vec<Vec<DriveId>> {
        let row = |group| {
            let mut row: Vec<DriveId> =
                self.members(group).iter().map(|&drive| self.drives[drive].drive).collect();
            let before = self.before(group).iter().copied().enumerate();
            let stayed: Vec<(usize, DriveId)> =
                before.filter(|(_, drive)| take_one(&mut row, *drive)).collect();
            // The position decides whether a drive holds data or parity. Sorted by a hash, it does not depend
            // on how full the drives are.
            row.sort_by_key(|&drive| self.tie(group ^ 0x8000, drive));
            for (position, drive) in stayed {
                row.insert(position, drive);
            }
            row
        };
        self.all_groups().map(row).collect()
    }

    fn rank<'o>(&self, drive: usize, others: impl Iterator<Item = &'o usize>, fill: i128) -> Rank {
        let DriveSeat { node, rack, .. } = self.drives[drive];
        let (mut same, mut beside, mut in_rack) = (0, 0, 0);
        for &other in others {
            same += usize::from(other == drive);
            beside += usize::from(self.drives[other].node == node);
            in_rack += usize::from(rack.is_some() && self.drives[other].rack == rack);
        }
        let crowded = (in_rack.max(beside) + 1).saturating_sub(self.rack_share);
        Rank { same, crowded, beside, fill }
    }

    fn fill_at(&self, drive: usize, load: u64) -> i128 {
        (i128::from(load) << 64) / i128::from(self.drives[drive].weight.max(1))
    }

    fn set_load(&mut self, drive: usize, load: u64) {
        self.load[drive] = load;
        self.fills[drive] = (self.fill_at(drive, load), self.fill_at(drive, load.saturating_sub(1)));
    }

    fn all_groups(&self) -> std::ops::Range<u16> {
        0..u16::try_from(self.groups.len()).unwrap_or(u16::MAX)
    }

    /// The drives of a group without the one at `index`.
    fn others(&self, group: u16, index: usize) -> impl Iterator<Item = &usize> {
        self.members(group).iter().enumerate().filter(move |(at, _)| *at != index).map(|(_, drive)| drive)
    }

    fn members(&self, group: u16) -> &[usize] {
        &self.groups[usize::from(group)]
    }

    fn before(&self, group: u16) -> &'a [DriveId] {
        let parent =
            |table: &'a PlacementTable| table.groups.get(usize::from(group).checked_rem(table.groups.len())?);
        self.previous.and_then(parent).map_or(&[], Vec::as_slice)
    }

    fn leave(&mut self, group: u16, drive: usize) {
        take_one(&mut self.groups[usize::from(group)], drive);
        self.set_load(drive, self.load[drive] - 1);
    }

    fn join(&mut self, group: u16, drive: usize) {
        self.groups[usize::from(group)].push(drive);
        self.set_load(drive, self.load[drive] + 1);
        self.best_spreads[usize::from(group)] = self.best_spread(group);
    }

    /// A spread is the best if no drive or rack has too many shards of the group, and no node has two more than another.
    fn best_spread(&self, group: u16) -> Option<usize> {
        let members = self.members(group);
        let (mut least, mut most) = (usize::MAX, 0);
        for (index, &member) in members.iter().enumerate() {
            let rank = self.rank(member, self.others(group, index), 0);
            if (rank.same, rank.crowded) != (0, 0) {
                return None;
            }
            (least, most) = (least.min(rank.beside), most.max(rank.beside));
        }
        let nodes = || members.iter().map(|&member| self.drives[member].node).collect::<BTreeSet<_>>().len();
        (most == 0 || (most - least <= 1 && nodes() == self.nodes)).then_some(most)
    }

    /// A hash that orders the drives differently in each group. A large table needs millions, so it gets the cheaper
    /// finaliser of SplitMix64.
    fn tie(&self, group: u16, drive: DriveId) -> u64 {
        let input = u64::from(group) << 32 | u64::from(drive.0);
        if self.groups.len() == usize::from(PLACEMENT_GROUPS) {
            let hash = blake3::hash(&input.to_be_bytes()[2..]);
            return hash.as_bytes().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        }
        let mixed = (input ^ input >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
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
