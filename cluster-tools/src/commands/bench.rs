//! `mucuractl bench`: many clients put, get or list objects at once through all endpoints of the site, and
//! their throughput and latencies are reported. Another S3 store can do the same work in turn, for comparison.

mod arguments;
mod comparison;
mod cpu;
mod http_connection;
mod latency;
mod meter;
mod pattern;
mod report;
mod run;
mod s3_client;
mod target;

pub(crate) use arguments::BenchArguments;
pub(super) use run::run;
