//! Rate, errors and duration of operations that lower layers count themselves: on drives, between nodes, of operators.

use std::time::Duration;

use prometheus::{CounterVec, Opts, Registry};

/// The sums over all operations of one kind since the node started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OperationSample {
    /// One value for each label of the metric, in its order.
    pub labels: Vec<String>,
    pub count: u64,
    pub failures: u64,
    pub time: Duration,
}

/// The counters `NAMEs_total`, `NAME_failures_total` and `NAME_seconds_total`.
pub(crate) struct OperationMetrics([CounterVec; 3]);

impl OperationMetrics {
    pub(crate) fn new(
        registry: &Registry,
        name: &str,
        what: &str,
        labels: &[&str],
    ) -> Result<Self, prometheus::Error> {
        let define = |suffix: &str, help: &str| {
            let metric =
                CounterVec::new(Opts::new(format!("{name}{suffix}"), format!("{what}: {help}.")), labels)?;
            registry.register(Box::new(metric.clone())).map(|()| metric)
        };
        Ok(Self([
            define("s_total", "number completed")?,
            define("_failures_total", "number failed")?,
            define("_seconds_total", "total duration")?,
        ]))
    }

    pub(crate) fn set(&self, samples: &[OperationSample]) {
        self.0.iter().for_each(CounterVec::reset);
        for sample in samples {
            let values = [sample.count as f64, sample.failures as f64, sample.time.as_secs_f64()];
            for (metric, value) in self.0.iter().zip(values) {
                metric.with_label_values(&sample.labels).inc_by(value);
            }
        }
    }
}
