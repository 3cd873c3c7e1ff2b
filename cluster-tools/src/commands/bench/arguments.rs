//! The arguments of `mucuractl bench`.

use clap::{Args, ValueEnum};
use mucura_types::units::parse_size;

use crate::units::parse_seconds;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Workload {
    /// Upload new objects.
    Put,
    /// Download objects that were uploaded before the measurement.
    Get,
    /// Request only the headers of such objects.
    Head,
    /// List pages of up to 1,000 such objects.
    List,
    /// Of ten requests, six are downloads, three are uploads, and one is a listing.
    Mixed,
}

#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  mucuractl bench put --size 64MiB --concurrency 8 --duration 30\n  \
    mucuractl bench mixed --size 4KiB --count 10000 --verify --json")]
pub(crate) struct BenchArguments {
    /// The type of requests to send.
    pub(crate) workload: Workload,
    /// Size of each object, such as 4KiB or 64MiB.
    #[arg(long, default_value = "1MiB", value_parser = parse_size)]
    pub(crate) size: u64,
    /// Number of concurrent clients.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) concurrency: u32,
    /// Duration of the measurement, such as 30s or 1m; 10s unless --count is given.
    #[arg(long, conflicts_with = "count", value_parser = parse_seconds)]
    pub(crate) duration: Option<u32>,
    /// Total number of requests of all clients.
    #[arg(long)]
    pub(crate) count: Option<u64>,
    /// Number of objects that are uploaded before the measurement, to be downloaded or listed.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) objects: u32,
    /// Compare all downloaded data with the uploaded data.
    #[arg(long)]
    pub(crate) verify: bool,
    /// S3 endpoints, separated by commas; by default those of all nodes.
    #[arg(long, value_delimiter = ',')]
    pub(crate) endpoint: Vec<String>,
    /// Region of the site.
    #[arg(long, default_value = "us-east-1")]
    pub(crate) region: String,
    /// Bucket for the objects; created if it does not exist.
    #[arg(long, default_value = "mucura-bench")]
    pub(crate) bucket: String,
    /// Request server-side encryption (SSE-S3).
    #[arg(long)]
    pub(crate) sse: bool,
    /// Keep the objects after the measurement.
    #[arg(long)]
    pub(crate) keep: bool,
    /// IDs of processes on this machine whose CPU time is reported, separated by commas.
    #[arg(long, value_delimiter = ',')]
    pub(crate) pids: Vec<u32>,
}
