//! The metrics of the checks that look for silent damage.

use prometheus::{IntGaugeVec, Registry};

use crate::define;
use crate::dependencies::set;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IntegritySample {
    pub has_different_metadata: bool,
}

pub(crate) struct IntegrityMetrics {
    metadata_differs: IntGaugeVec,
}

impl IntegrityMetrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        Ok(Self {
            metadata_differs: define::gauges(
                registry,
                "mucura_metadata_differs_state",
                "1 if the node's metadata differs from that of at least half of the nodes.",
                &[],
            )?,
        })
    }

    pub(crate) fn set(&self, now: &IntegritySample) {
        set(&self.metadata_differs, [([], now.has_different_metadata.into())]);
    }
}
