//! Definitions of all metrics, the set-up of logging, and the audit log.
//!
//! Each metric is defined once, here, as a field of a typed struct, with its
//! name (`mucura_<part>_<what>_<unit>[_total]`), its help text and its labels,
//! whose values come from closed sets. [`Metrics`] owns them and renders the
//! text that Prometheus scrapes. [`start_logging`] writes log lines to standard
//! error.
//!
//! Invariants: no metric is global; code that counts something gets the struct
//! handed in. No other crate names prometheus. This crate does not know what
//! the figures mean: they come in as plain numbers, and those that are only
//! needed for a scrape come with it, in a [`NodeSample`].

mod audit;
mod backends;
mod define;
mod dependencies;
mod integrity;
mod logging;
mod metrics;
mod node;
mod operations;
mod s3;
mod work;

pub use audit::AuditLog;
pub use backends::BackendSample;
pub use dependencies::DependencySample;
pub use integrity::IntegritySample;
pub use logging::{LogFormat, LoggingError, check_filter, start_logging};
pub use metrics::{Metrics, MetricsError};
pub use node::{CacheSample, DiskSample, DriveSample, NodeSample, OtherSiteSample, RaftSample, SiteSample};
pub use operations::OperationSample;
pub use s3::{OTHER_OPERATION, S3Metrics, S3Request, StatusClass};
pub use work::WorkSample;
