//! How many linked sites there are, how large they are, and how far from each other.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use mucura_types::SiteId;

use crate::choices::Choices;
use crate::shape::Shape;

/// The linked sites of a run. They count from 0, and the first is the home of the bucket.
#[derive(Clone, Debug)]
pub(super) struct SitesShape {
    /// How many nodes each site has.
    nodes: Vec<usize>,
    /// The latency from one site to another, one way.
    pub(super) latency: Duration,
    /// Whether the bucket keeps versions, so that deletions leave delete markers.
    pub(super) keeps_versions: bool,
    /// Whether the last of three sites gets the bucket only while clients write at the others.
    pub(super) grows: bool,
    /// Whether the sites have one space, so that only the first keeps the keys that are not marked.
    pub(super) keeps_by_folder: bool,
    /// Whether their caches are so small that they keep dropping copies.
    pub(super) has_small_cache: bool,
    /// Whether the last site has the previous format version until it is upgraded during a round.
    pub(super) has_older_peer: bool,
    drives: usize,
    snapshot_log_bytes: u64,
}

impl SitesShape {
    pub(super) fn of(seed: u64) -> Self {
        let mut choices = Choices::new(seed, "shape of sites");
        let sites = if choices.below(3) == 0 { 3 } else { 2 };
        let mut nodes = vec![1; sites];
        if choices.below(8) == 0 {
            nodes[choices.below(sites)] = 3;
        }
        Self {
            nodes,
            latency: choices.millis(20..125),
            keeps_versions: choices.below(2) == 0,
            grows: sites == 3 && choices.below(3) == 0,
            keeps_by_folder: Choices::new(seed, "one space").below(3) == 0,
            has_small_cache: false,
            has_older_peer: false,
            drives: 1 + choices.below(2),
            snapshot_log_bytes: choices.within(8..64) << 10,
        }
    }

    pub(super) fn with_small_cache(seed: u64) -> Self {
        let has_older_peer = Choices::new(seed, "older peer").below(5) == 0;
        Self {
            nodes: vec![1; 3],
            keeps_by_folder: true,
            has_small_cache: true,
            has_older_peer,
            ..Self::of(seed)
        }
    }

    pub(super) fn sites(&self) -> usize {
        self.nodes.len()
    }

    /// How many machines all sites have together.
    pub(super) fn machines(&self) -> usize {
        self.nodes.iter().sum()
    }

    /// The machines of a site.
    pub(super) fn machines_of(&self, site: usize) -> Range<usize> {
        let first = self.nodes[..site].iter().sum();
        first..first + self.nodes[site]
    }

    pub(super) fn site_of(&self, machine: usize) -> usize {
        (0..self.sites()).find(|site| self.machines_of(*site).contains(&machine)).unwrap()
    }

    /// How many drives all machines of a site have together.
    pub(super) fn drives_of(&self, site: usize) -> usize {
        self.nodes[site] * self.drives
    }

    pub(super) fn machine(&self) -> Shape {
        let Self { drives, snapshot_log_bytes, keeps_versions, .. } = *self;
        // What comes from another site may fill a command, and a file of the log must have room for four.
        let log_segment_bytes = 4 << 20;
        Shape { nodes: 1, drives, snapshot_log_bytes, log_segment_bytes, keeps_versions }
    }
}

impl fmt::Display for SitesShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.nodes.iter().map(usize::to_string).collect();
        write!(f, "{} sites of {} nodes", self.sites(), nodes.join(" and "))
    }
}

pub(super) fn site_id(site: usize) -> SiteId {
    SiteId(u16::try_from(site).unwrap() + 2)
}

pub(super) fn site_name(site: usize) -> String {
    format!("site{}", site + 1)
}
