//! Counters of S3 requests: how many, how long, how many bytes, by operation.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus::{HistogramVec, IntCounterVec, IntGauge, Registry};

use crate::define;

/// The label of requests whose operation was not declared to
/// [`crate::Metrics::new`].
pub const OTHER_OPERATION: &str = "other";

/// Upper bounds of the duration buckets in seconds, from a small look-up to an
/// object of several GiB.
const DURATIONS: [f64; 14] =
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0, 60.0, 600.0];

/// The metrics of the S3 front end.
pub struct S3Metrics {
    operations: Vec<&'static str>,
    requests: IntCounterVec,
    durations: HistogramVec,
    received: IntCounterVec,
    sent: IntCounterVec,
    under_way: IntGauge,
    throttled: IntCounterVec,
    sums: Sums,
}

/// A request whose response, body included, was sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct S3Request {
    /// One of the names declared to [`crate::Metrics::new`].
    pub operation: &'static str,
    /// The HTTP status; 499 if the client went away.
    pub status: u16,
    /// From the head of the request to the last byte of the response.
    pub duration: Duration,
    pub bytes_in: u64,
    pub bytes_out: u64,
}

/// What the S3 front end has answered since the node started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct S3Traffic {
    pub requests: u64,
    /// Of these, those that were answered with an error of the server.
    pub failures: u64,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    /// Requests that are under way.
    pub open: u64,
}

/// The class of an HTTP status, used as a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusClass {
    Success,
    Redirect,
    Client,
    /// 5xx, and numbers that are no valid status.
    Server,
}

impl StatusClass {
    pub fn of(status: u16) -> Self {
        match status {
            100..=299 => Self::Success,
            300..=399 => Self::Redirect,
            // 507 tells a WebDAV client that its quota is full, which is no failure of the site.
            400..=499 | 507 => Self::Client,
            _ => Self::Server,
        }
    }

    fn label(self) -> &'static str {
        match self {
            Self::Success => "2xx",
            Self::Redirect => "3xx",
            Self::Client => "4xx",
            Self::Server => "5xx",
        }
    }
}

/// The sums of the counters below over all operations.
#[derive(Default)]
struct Sums {
    requests: AtomicU64,
    failures: AtomicU64,
    received: AtomicU64,
    sent: AtomicU64,
}

impl S3Metrics {
    pub(crate) fn new(registry: &Registry, operations: &[&'static str]) -> Result<Self, prometheus::Error> {
        Ok(Self {
            operations: operations.to_vec(),
            requests: define::counters(
                registry,
                "mucura_s3_requests_total",
                "Completed S3 requests.",
                &["operation", "status"],
            )?,
            durations: define::histograms(
                registry,
                "mucura_s3_request_duration_seconds",
                "Time from the headers of an S3 request to the last byte of its response.",
                &["operation"],
                &DURATIONS,
            )?,
            received: define::counters(
                registry,
                "mucura_s3_received_bytes_total",
                "Bytes received in S3 request bodies.",
                &["operation"],
            )?,
            sent: define::counters(
                registry,
                "mucura_s3_sent_bytes_total",
                "Bytes sent in S3 response bodies.",
                &["operation"],
            )?,
            under_way: define::gauge(registry, "mucura_s3_open_requests", "S3 requests in progress.")?,
            throttled: define::counters(
                registry,
                "mucura_s3_throttled_requests_total",
                "S3 requests that a limit on traffic has delayed or rejected.",
                &["outcome"],
            )?,
            sums: Sums::default(),
        })
    }

    /// What was answered, over all operations.
    pub fn traffic(&self) -> S3Traffic {
        let get = |sum: &AtomicU64| sum.load(Ordering::Relaxed);
        S3Traffic {
            requests: get(&self.sums.requests),
            failures: get(&self.sums.failures),
            received_bytes: get(&self.sums.received),
            sent_bytes: get(&self.sums.sent),
            open: u64::try_from(self.under_way.get()).unwrap_or_default(),
        }
    }

    /// Counts a request as open. [`S3Metrics::ended`] must follow.
    pub fn begun(&self) {
        self.under_way.inc();
    }

    /// Counts a request that a limit on traffic has `delayed` or `rejected`.
    pub fn throttled(&self, outcome: &'static str) {
        self.throttled.with_label_values(&[outcome]).inc();
    }

    /// Takes a request off the open ones.
    pub fn ended(&self) {
        self.under_way.dec();
    }

    /// Records the operation, status, duration and size of a request that is
    /// over.
    pub fn finished(&self, request: &S3Request) {
        let add = |sum: &AtomicU64, count| sum.fetch_add(count, Ordering::Relaxed);
        add(&self.sums.requests, 1);
        add(&self.sums.failures, u64::from(StatusClass::of(request.status) == StatusClass::Server));
        add(&self.sums.received, request.bytes_in);
        add(&self.sums.sent, request.bytes_out);
        let known = self.operations.iter().find(|name| **name == request.operation);
        let operation = known.copied().unwrap_or(OTHER_OPERATION);
        self.requests.with_label_values(&[operation, StatusClass::of(request.status).label()]).inc();
        self.durations.with_label_values(&[operation]).observe(request.duration.as_secs_f64());
        self.received.with_label_values(&[operation]).inc_by(request.bytes_in);
        self.sent.with_label_values(&[operation]).inc_by(request.bytes_out);
    }
}
