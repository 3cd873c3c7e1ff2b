//! Metrics of background works: one shape for all of them, told apart by name.

use prometheus::{IntCounterVec, IntGaugeVec, Registry};

use crate::define;
use crate::node::gauge;

/// A background work of the node at the moment of a scrape.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkSample {
    pub name: String,
    /// One of a closed set of words.
    pub state: String,
    pub failures: u64,
    /// What it did since the node started, by kind of action.
    pub actions: Vec<(String, u64)>,
    /// Units that are done, of what it counts.
    pub done: Option<u64>,
    /// Units that there are to do.
    pub total: Option<u64>,
    /// Seconds until it is done, at its present speed.
    pub left_s: Option<u64>,
    /// Seconds since it last got through all there was to do.
    pub completed_age_s: Option<u64>,
}

pub(crate) struct WorkMetrics {
    state: IntGaugeVec,
    failures: IntCounterVec,
    actions: IntCounterVec,
    progress: IntGaugeVec,
    left: IntGaugeVec,
    completed_age: IntGaugeVec,
}

impl WorkMetrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        Ok(Self {
            state: define::gauges(
                registry,
                "mucura_work_state",
                "1 for the current state of a background job of the node.",
                &["work", "state"],
            )?,
            failures: define::counters(
                registry,
                "mucura_work_failures_total",
                "Failed steps of a background job; each is retried.",
                &["work"],
            )?,
            actions: define::counters(
                registry,
                "mucura_work_actions_total",
                "Actions of a background job, such as expiring objects or removing garbage.",
                &["work", "action"],
            )?,
            progress: define::gauges(
                registry,
                "mucura_work_progress_units",
                "Progress of a background job: units done, and the total if it is known.",
                &["work", "kind"],
            )?,
            left: define::gauges(
                registry,
                "mucura_work_left_seconds",
                "Estimated time until a background job is complete.",
                &["work"],
            )?,
            completed_age: define::gauges(
                registry,
                "mucura_work_completed_age_seconds",
                "Time since a background job last completed a full run.",
                &["work"],
            )?,
        })
    }

    pub(crate) fn set(&self, works: &[WorkSample]) {
        for gauges in [&self.state, &self.progress, &self.left, &self.completed_age] {
            gauges.reset();
        }
        self.failures.reset();
        self.actions.reset();
        for work in works {
            let name = work.name.as_str();
            self.state.with_label_values(&[name, work.state.as_str()]).set(1);
            self.failures.with_label_values(&[name]).inc_by(work.failures);
            for (action, count) in &work.actions {
                self.actions.with_label_values(&[name, action.as_str()]).inc_by(*count);
            }
            for (kind, units) in [("done", work.done), ("total", work.total)] {
                if let Some(units) = units {
                    self.progress.with_label_values(&[name, kind]).set(gauge(units));
                }
            }
            if let Some(left_s) = work.left_s {
                self.left.with_label_values(&[name]).set(gauge(left_s));
            }
            if let Some(age_s) = work.completed_age_s {
                self.completed_age.with_label_values(&[name]).set(gauge(age_s));
            }
        }
    }
}
