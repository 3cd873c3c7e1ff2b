//! The metrics of external back ends.

use prometheus::{IntGaugeVec, Registry};

use crate::define;
use crate::operations::{OperationMetrics, OperationSample};

/// A back end as one node sees it at the moment of a scrape.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackendSample {
    pub name: String,
    pub up: bool,
    pub writable: bool,
    pub stored_bytes: u64,
    pub backlog_bytes: u64,
    pub damaged_blobs: u64,
    pub lost_blobs: u64,
    /// Each has the labels back end and operation.
    pub requests: Vec<OperationSample>,
}

pub(crate) struct BackendMetrics {
    up: IntGaugeVec,
    writable: IntGaugeVec,
    stored_bytes: IntGaugeVec,
    backlog_bytes: IntGaugeVec,
    damaged_blobs: IntGaugeVec,
    lost_blobs: IntGaugeVec,
    requests: OperationMetrics,
}

impl BackendMetrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        Ok(Self {
            up: define::gauges(
                registry,
                "mucura_backend_up",
                "1 if the node can read from the back end.",
                &["backend"],
            )?,
            writable: define::gauges(
                registry,
                "mucura_backend_writable",
                "1 if the back end has this site's owner marker.",
                &["backend"],
            )?,
            stored_bytes: define::gauges(
                registry,
                "mucura_backend_stored_bytes",
                "Size of the site's blobs on the back end.",
                &["backend"],
            )?,
            backlog_bytes: define::gauges(
                registry,
                "mucura_backend_backlog_bytes",
                "Size of the new objects that wait on the drives for the back end.",
                &["backend"],
            )?,
            damaged_blobs: define::gauges(
                registry,
                "mucura_backend_damaged_blobs",
                "Blobs that were missing or corrupt when they were last read.",
                &["backend"],
            )?,
            lost_blobs: define::gauges(
                registry,
                "mucura_backend_lost_blobs",
                "Damaged blobs that count as lost.",
                &["backend"],
            )?,
            requests: OperationMetrics::new(
                registry,
                "mucura_backend_request",
                "Requests to back ends",
                &["backend", "operation"],
            )?,
        })
    }

    pub(crate) fn set(&self, backends: &[BackendSample]) {
        let set = |gauge: &IntGaugeVec, read: fn(&BackendSample) -> u64| {
            gauge.reset();
            for backend in backends {
                gauge
                    .with_label_values(&[&backend.name])
                    .set(i64::try_from(read(backend)).unwrap_or(i64::MAX));
            }
        };
        set(&self.up, |backend| backend.up.into());
        set(&self.writable, |backend| backend.writable.into());
        set(&self.stored_bytes, |backend| backend.stored_bytes);
        set(&self.backlog_bytes, |backend| backend.backlog_bytes);
        set(&self.damaged_blobs, |backend| backend.damaged_blobs);
        set(&self.lost_blobs, |backend| backend.lost_blobs);
        self.requests.set(&Vec::from_iter(backends.iter().flat_map(|backend| backend.requests.clone())));
    }
}
