//! The arguments of `mucuractl bench`.

use std::path::PathBuf;

use anyhow::ensure;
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
    /// Upload one object after the other in parts; --concurrency parts are in flight.
    Multipart,
    /// Download byte ranges of objects that were uploaded before the measurement.
    Range,
}

#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  mucuractl bench put --size 64MiB --concurrency 8 --duration 30\n  \
    mucuractl bench mixed --size 4KiB --count 10000 --verify --json\n  \
    mucuractl bench get --size 256MiB --objects 4 --against https://minio.example.org:9000\n\n\
    With --against, set MUCURA_AGAINST_ACCESS_KEY and MUCURA_AGAINST_SECRET_KEY to a key of the other store.")]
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
    /// Read the objects that an earlier run with --keep has left under this prefix, with the same --size and --objects.
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["against", "verify"])]
    pub(crate) existing: Option<String>,
    /// Size of each part of a multipart upload.
    #[arg(long, default_value = "8MiB", value_parser = parse_size)]
    pub(crate) part_size: u64,
    /// Size of each byte range.
    #[arg(long, default_value = "1MiB", value_parser = parse_size)]
    pub(crate) range_size: u64,
    /// PEM file of a CA that is trusted for HTTPS, besides those of this machine. May be repeated.
    #[arg(long, value_name = "FILE")]
    pub(crate) ca_file: Vec<PathBuf>,
    /// Do the same work on another S3 store in turn, and compare. Its endpoints are separated by commas.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    pub(crate) against: Vec<String>,
    /// Region of the other store; by default the same as --region.
    #[arg(long, value_name = "REGION", requires = "against")]
    pub(crate) against_region: Option<String>,
    /// IDs of the other store's processes on this machine, separated by commas.
    #[arg(long, value_name = "PIDS", value_delimiter = ',', requires = "against")]
    pub(crate) against_pids: Vec<u32>,
    /// Number of times that each of the two stores is measured.
    #[arg(long, default_value_t = 5, requires = "against", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) rounds: u32,
}

/// The limits of S3 for multipart uploads.
const PART_BYTES_MIN: u64 = 5 << 20;
const PARTS_MAX: u64 = 10_000;

impl BenchArguments {
    /// Rejects sizes with which every request would fail.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        if let Some(prefix) = &self.existing {
            let uploads = matches!(self.workload, Workload::Put | Workload::Multipart | Workload::Mixed);
            ensure!(!uploads, "--existing works only with get, range, head and list");
            let is_plain =
                prefix.chars().all(|letter| letter.is_ascii_alphanumeric() || "/-_.".contains(letter));
            ensure!(is_plain, "the prefix of --existing may contain only letters, digits, and / - _ .");
        }
        if self.workload == Workload::Multipart {
            ensure!(self.part_size >= PART_BYTES_MIN, "--part-size must be at least 5MiB");
            let parts = self.size.div_ceil(self.part_size);
            ensure!(
                parts <= PARTS_MAX,
                "an object would have {parts} parts, but S3 allows {PARTS_MAX}: raise --part-size"
            );
        }
        if self.workload == Workload::Range {
            ensure!(
                self.size > 0 && self.range_size > 0,
                "--size and --range-size must be at least one byte"
            );
        }
        Ok(())
    }
}
