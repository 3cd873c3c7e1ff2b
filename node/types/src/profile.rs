//! Erasure coding profiles, such as 4+2, and the choice of one for the drives of a site.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{DriveId, NodeId};
use crate::placement::DriveSeat;

/// How a chunk is erasure coded: each stripe has `data` cells and `parity` cells, one in each shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Profile {
    /// The number of data cells in a stripe, k; at least 1.
    pub data: u8,
    /// The number of parity cells in a stripe, m.
    pub parity: u8,
}

impl Profile {
    pub const fn new(data: u8, parity: u8) -> Self {
        Self { data, parity }
    }

    /// How many shards are enough to read a chunk, k.
    pub fn data(self) -> usize {
        usize::from(self.data)
    }

    /// How many shards of a chunk may be lost, m.
    pub fn parity(self) -> usize {
        usize::from(self.parity)
    }

    /// How many shards a chunk has, k + m.
    pub fn shards(self) -> usize {
        self.data() + self.parity()
    }

    /// How many shards must be on stable storage, on distinct drives, before a write is acknowledged.
    pub fn write_quorum(self) -> usize {
        self.shards().min(self.data() + 1)
    }

    /// Whether chunks of this profile stay readable on these drives, and writes go on, when any one node is lost (on a
    /// single node, any one drive).
    pub fn suits(self, drives: &[DriveSeat]) -> bool {
        drives.len() >= self.shards() && bears_a_loss(&units(drives.iter(), has_one_node(drives)), self)
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.data, self.parity)
    }
}

const PREFERENCE: [Profile; 4] =
    [Profile::new(8, 3), Profile::new(4, 2), Profile::new(2, 1), Profile::new(1, 1)];

/// The profile for new data on these drives, of which `serves` tells those that can be used now; `None`
/// without drives.
///
/// It is the first of 8+3, 4+2, 2+1 and 1+1 under which the loss of any one node (on a single node, of any
/// one drive) leaves every chunk readable, and leaves k + 1 drives to write to. That must hold when all drives
/// serve, and also for the loss of one more node now. If no profile fits, as with only two drives, it is 1+1:
/// chunks stay readable, but writes may stop. A single drive gets 1+0.
pub fn choose_profile(drives: &[DriveSeat], serves: impl Fn(DriveId) -> bool) -> Option<Profile> {
    let serving = units(drives.iter().filter(|drive| serves(drive.drive)), has_one_node(drives));
    match drives.len() {
        0 => None,
        1 => Some(Profile::new(1, 0)),
        _ => {
            let fits = |profile: &Profile| profile.suits(drives) && bears_a_loss(&serving, *profile);
            PREFERENCE.into_iter().find(fits).or(Some(Profile::new(1, 1)))
        }
    }
}

fn has_one_node(drives: &[DriveSeat]) -> bool {
    drives.iter().all(|drive| drive.node == drives[0].node)
}

/// The number of drives in each unit that may fail as a whole: a node, or on a single node a drive.
fn units<'a>(drives: impl Iterator<Item = &'a DriveSeat>, has_one_node: bool) -> Vec<usize> {
    let mut nodes: BTreeMap<NodeId, usize> = BTreeMap::new();
    for drive in drives {
        *nodes.entry(drive.node).or_default() += 1;
    }
    match has_one_node {
        true => vec![1; nodes.into_values().sum()],
        false => nodes.into_values().collect(),
    }
}

/// Whether new chunks stay readable and writes go on when any one of the units is lost. With fewer drives than
/// a chunk has shards, the others of its shards are not stored.
fn bears_a_loss(units: &[usize], profile: Profile) -> bool {
    let drives: usize = units.iter().sum();
    let largest = units.iter().copied().max().unwrap_or(0);
    let stored = drives.min(profile.shards());
    stored >= largest_share(units, stored) + profile.data() && drives - largest > profile.data()
}

/// The most shards of one chunk on any unit, if they are spread as evenly as the drives allow.
fn largest_share(units: &[usize], shards: usize) -> usize {
    let mut share = 1;
    while units.iter().map(|&drives| drives.min(share)).sum::<usize>() < shards {
        share += 1;
    }
    share
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(nodes: u64, drives: u32) -> Vec<DriveSeat> {
        (0..nodes)
            .flat_map(|n| (0..drives).map(move |d| (n, d)))
            .zip(1..)
            .map(|((n, _), id)| DriveSeat { drive: DriveId(id), node: NodeId(n + 1), rack: None, weight: 1 })
            .collect()
    }

    #[test]
    fn the_profile_follows_the_drives() {
        let chosen = |nodes, drives| choose_profile(&site(nodes, drives), |_| true).map(|p| p.to_string());
        assert_eq!(chosen(0, 0), None);
        assert_eq!(chosen(1, 1).as_deref(), Some("1+0"));
        assert_eq!(chosen(1, 2).as_deref(), Some("1+1"));
        assert_eq!(chosen(1, 3).as_deref(), Some("1+1"));
        assert_eq!(chosen(1, 4).as_deref(), Some("2+1"));
        assert_eq!(chosen(2, 1).as_deref(), Some("1+1"));
        assert_eq!(chosen(2, 2).as_deref(), Some("1+1"));
        assert_eq!(chosen(3, 1).as_deref(), Some("1+1"));
        assert_eq!(chosen(3, 2).as_deref(), Some("2+1"));
        assert_eq!(chosen(4, 2).as_deref(), Some("4+2"));
        assert_eq!(chosen(12, 1).as_deref(), Some("8+3"));
    }

    #[test]
    fn one_more_node_may_be_lost_while_another_is_down() {
        let chosen = |nodes, drives: u32, down: u32| {
            let serves = |drive: DriveId| drive.0 > down * drives;
            choose_profile(&site(nodes, drives), serves).map(|p| p.to_string())
        };
        assert_eq!(chosen(6, 2, 0).as_deref(), Some("8+3"));
        assert_eq!(chosen(6, 2, 1).as_deref(), Some("4+2"));
        assert_eq!(chosen(4, 2, 1).as_deref(), Some("2+1"));
        assert_eq!(chosen(3, 2, 1).as_deref(), Some("1+1"));
        assert_eq!(chosen(2, 1, 1).as_deref(), Some("1+1"));
    }
}
