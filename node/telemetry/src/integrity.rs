//! The metrics of the checks that look for silent damage.

use prometheus::{IntGaugeVec, Registry};

use crate::define;
use crate::dependencies::set;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IntegritySample {
    pub has_different_metadata: bool,
    /// These lists have the number of a drive with its value.
    pub scrub_ages_s: Vec<(String, u64)>,
    pub corrupt_shards: Vec<(String, u64)>,
}

pub(crate) struct IntegrityMetrics {
    metadata_differs: IntGaugeVec,
    scrub_age: IntGaugeVec,
    corrupt_shards: IntGaugeVec,
}

impl IntegrityMetrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        Ok(Self {
            scrub_age: define::gauges(
                registry,
                "mucura_drive_scrub_age_seconds",
                "Seconds since the scrub last finished the drive or, until it has, since it first met the drive.",
                &["drive"],
            )?,
            corrupt_shards: define::gauges(
                registry,
                "mucura_drive_corrupt_shards",
                "Corrupt or missing shards that the scrub has ever found on the disk.",
                &["drive"],
            )?,
            metadata_differs: define::gauges(
                registry,
                "mucura_metadata_differs_state",
                "1 if the node's metadata differs from that of at least half of the nodes.",
                &[],
            )?,
        })
    }

    pub(crate) fn set(&self, now: &IntegritySample) {
        set(&self.scrub_age, now.scrub_ages_s.iter().map(|(drive, age)| ([drive.as_str()], *age)));
        set(&self.corrupt_shards, now.corrupt_shards.iter().map(|(drive, count)| ([drive.as_str()], *count)));
        set(&self.metadata_differs, [([], now.has_different_metadata.into())]);
    }
}
