//! Gauges of the node itself: its log, drives, buffers and peers, set at each
//! scrape.

use prometheus::{IntGauge, IntGaugeVec, Registry};
use std::collections::BTreeMap;

use crate::backends::{BackendMetrics, BackendSample};
use crate::define;
use crate::dependencies::{DependencyMetrics, DependencySample};
use crate::integrity::{IntegrityMetrics, IntegritySample};
use crate::operations::{OperationMetrics, OperationSample};
use crate::work::{WorkMetrics, WorkSample};

/// The state of a node at the moment of a scrape.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSample {
    pub version: String,
    /// Whether the node is ready: its metadata can be read and its drives work.
    pub ready: bool,
    /// The node's part in the metadata log; `None` while consensus is not
    /// running.
    pub raft: Option<RaftSample>,
    /// The disk that holds the metadata; `None` if it cannot be read.
    pub metadata_disk: Option<DiskSample>,
    pub drives: Vec<DriveSample>,
    /// Bytes of upload and download buffers in use.
    pub buffers_used_bytes: u64,
    /// Bytes that the buffers may take in all.
    pub buffers_bytes: u64,
    /// Other nodes that the mesh knows.
    pub peers_known: u64,
    /// Other nodes that are connected now.
    pub peers_connected: u64,
    /// By how much the node's clock is ahead of the right time, rounded towards 0; `None` until it was compared.
    pub clock_ahead_s: Option<i64>,
    /// By how much clocks differ of which nobody can say which is right.
    pub clock_disputed_s: u64,
    /// Within how many seconds the scrub must verify all data; `None` if the settings cannot be read.
    pub scrub_period_s: Option<u64>,
    /// Lines of the audit log that could not be written.
    pub audit_lines_lost: u64,
    /// Whether the node's certificate for the other nodes is valid by its dates.
    pub certificate_valid: bool,
    /// Seconds until the certificate of the S3 endpoint expires; `None` without HTTPS.
    pub s3_certificate_left_s: Option<u64>,
    /// The state of the site; `None` if this node could not count it, as
    /// without a majority.
    pub site: Option<SiteSample>,
    /// Whether deletions are on hold; `None` if the metadata cannot be read.
    pub has_hold: Option<bool>,
    /// Other sites, if this node leads.
    pub other_sites: Vec<OtherSiteSample>,
    /// The cache for the files of other sites, if this node leads.
    pub cache: Option<CacheSample>,
    pub works: Vec<WorkSample>,
    pub backends: Vec<BackendSample>,
    pub dependencies: DependencySample,
    pub integrity: IntegritySample,
    /// Labelled by drive and operation.
    pub drive_operations: Vec<OperationSample>,
    /// Labelled by the number of the method.
    pub mesh_calls: Vec<OperationSample>,
    /// Labelled by the name of the call.
    pub admin_calls: Vec<OperationSample>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheSample {
    pub used_bytes: u64,
    pub limit_bytes: u64,
    /// The requests of today and yesterday.
    pub hits: u64,
    pub misses: u64,
}

/// How far another site is behind this one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OtherSiteSample {
    pub name: String,
    /// Whether any node of it is connected.
    pub connected: bool,
    /// For how long it has lacked something; `None` while it compares a bucket.
    pub behind_s: Option<u64>,
    /// Bytes of objects that it does not have yet.
    pub behind_bytes: u64,
    /// Buckets whose changes of that site wait for an operator, because it deletes so much.
    pub held_buckets: u64,
    /// Of the buckets whose keeper it is, the bytes that this site stores, and those that it does not.
    pub kept_bytes: u64,
    pub far_bytes: u64,
}

/// The state of the site, as one node sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteSample {
    /// Stripes that could not bear every further failure.
    pub stripes_at_risk: u64,
    /// Stripes of which too few shards can be read.
    pub unreadable_stripes: u64,
    /// How many stripes can lose so many more shards.
    pub stripes_by_spare: BTreeMap<u8, u64>,
    /// Bytes of shards that are still to be rebuilt or moved.
    pub bytes_waiting: u64,
    /// Drives that are much slower than the others, or were emptied for that.
    pub slow_drives: u64,
    /// Bucket notifications that were not delivered yet.
    pub events_waiting: u64,
    /// Bucket notifications that were dropped because their queue was full.
    pub events_lost: u64,
    /// Whether the site's time has jumped, and an operator has to accept it.
    pub clock_jumped: bool,
    /// Users, groups and buckets that use at least 90 % of a quota.
    pub quotas_near_limit: u64,
}

/// The size and free space of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSample {
    pub size_bytes: u64,
    pub free_bytes: u64,
}

/// The state of the metadata log on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RaftSample {
    pub leads: bool,
    pub term: u64,
    /// Index of the last entry in the node's log.
    pub last_log: u64,
    /// Index of the last entry that is known to be on a majority of the voters.
    pub committed: u64,
    /// Index of the last entry applied to the rows.
    pub applied: u64,
    /// Index of the last entry that the newest snapshot covers.
    pub snapshot: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DriveSample {
    /// The drive's number, or its path while it has none.
    pub drive: String,
    pub online: bool,
    /// Size of the drive's file system.
    pub total_bytes: u64,
    /// Free space of the drive's file system.
    pub free_bytes: u64,
    pub hung: bool,
    /// How many inodes its file system has, and how many are free; `None` if there is no fixed number.
    pub inodes: Option<(u64, u64)>,
}

/// Metrics that are set from a [`NodeSample`] at each scrape.
pub(crate) struct NodeGauges {
    info: IntGaugeVec,
    ready: IntGauge,
    raft_leads: IntGauge,
    raft_term: IntGauge,
    raft_index: IntGaugeVec,
    metadata_disk: IntGaugeVec,
    metadata_free: IntGaugeVec,
    drive_online: IntGaugeVec,
    drive_total: IntGaugeVec,
    drive_free: IntGaugeVec,
    drive_hung: IntGaugeVec,
    drive_inodes: IntGaugeVec,
    drive_free_inodes: IntGaugeVec,
    buffers_used: IntGauge,
    buffers: IntGauge,
    peers: IntGaugeVec,
    clock_ahead: IntGaugeVec,
    clock_disputed: IntGauge,
    certificate_valid: IntGauge,
    s3_certificate_left: IntGaugeVec,
    clock_jumped: IntGaugeVec,
    hold: IntGaugeVec,
    scrub_period: IntGaugeVec,
    quotas_near_limit: IntGaugeVec,
    audit_lines_lost: IntGauge,
    at_risk: IntGaugeVec,
    unreadable: IntGaugeVec,
    by_spare: IntGaugeVec,
    events_waiting: IntGaugeVec,
    events_lost: IntGaugeVec,
    site_connected: IntGaugeVec,
    site_behind: IntGaugeVec,
    site_behind_bytes: IntGaugeVec,
    site_held: IntGaugeVec,
    site_kept_bytes: IntGaugeVec,
    site_far_bytes: IntGaugeVec,
    cache_bytes: IntGaugeVec,
    cache_reads: IntGaugeVec,
    bytes_waiting: IntGaugeVec,
    slow_drives: IntGaugeVec,
    works: WorkMetrics,
    backends: BackendMetrics,
    dependencies: DependencyMetrics,
    integrity: IntegrityMetrics,
    drive_operations: OperationMetrics,
    mesh_calls: OperationMetrics,
    admin_calls: OperationMetrics,
}

impl NodeGauges {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let one = |name, help| define::gauge(registry, name, help);
        let many = |name, help, label| define::gauges(registry, name, help, &[label]);
        Ok(Self {
            info: many("mucura_node_info", "Always 1; the label is the version of the program.", "version")?,
            ready: one("mucura_node_ready_state", "1 if the node is ready, 0 if not.")?,
            raft_leads: one(
                "mucura_raft_leader_state",
                "1 if the node is the leader of the metadata log, 0 if not.",
            )?,
            raft_term: one("mucura_raft_term", "Term of the metadata log.")?,
            raft_index: many(
                "mucura_raft_index",
                "Index in the metadata log: last entry, committed, applied, newest snapshot.",
                "kind",
            )?,
            drive_online: many(
                "mucura_drive_online_state",
                "1 if the drive is in service, 0 if not.",
                "drive",
            )?,
            drive_total: many(
                "mucura_drive_size_bytes",
                "Size of the drive's file system in bytes.",
                "drive",
            )?,
            drive_free: many("mucura_drive_free_bytes", "Free space of the drive in bytes.", "drive")?,
            drive_hung: many(
                "mucura_drive_hung_state",
                "1 if the drive's operations neither finish nor fail.",
                "drive",
            )?,
            drive_inodes: many("mucura_drive_size_inodes", "Inodes of the drive's file system.", "drive")?,
            drive_free_inodes: many(
                "mucura_drive_free_inodes",
                "Free inodes of the drive's file system.",
                "drive",
            )?,
            buffers_used: one("mucura_buffers_used_bytes", "Bytes of transfer buffers in use.")?,
            buffers: one("mucura_buffers_size_bytes", "Total bytes of transfer buffers.")?,
            peers: many(
                "mucura_mesh_peers",
                "Number of other nodes that are known, and that are connected.",
                "state",
            )?,
            scrub_period: define::gauges(
                registry,
                "mucura_scrub_period_seconds",
                "Time within which the scrub must verify all data.",
                &[],
            )?,
            clock_disputed: one(
                "mucura_clock_disputed_seconds",
                "Difference between clocks in seconds when no majority agrees on the time.",
            )?,
            audit_lines_lost: one(
                "mucura_audit_lost_lines",
                "Audit log entries that could not be written since the node started.",
            )?,
            certificate_valid: one(
                "mucura_node_certificate_valid_state",
                "1 if the node's certificate is within its validity period, 0 if not.",
            )?,
            // These are vectors without labels, because a vector can be reset:
            // while the figure is not known, the metric is left out instead of
            // being 0.
            clock_ahead: define::gauges(
                registry,
                "mucura_clock_ahead_seconds",
                "Seconds by which the node's clock is ahead of the site's time; negative if behind.",
                &[],
            )?,
            metadata_disk: define::gauges(
                registry,
                "mucura_metadata_disk_size_bytes",
                "Size of the metadata disk in bytes.",
                &[],
            )?,
            metadata_free: define::gauges(
                registry,
                "mucura_metadata_disk_free_bytes",
                "Free space of the metadata disk in bytes.",
                &[],
            )?,
            quotas_near_limit: define::gauges(
                registry,
                "mucura_site_nearly_full_quotas",
                "Users, groups and buckets that use at least 90 % of a quota.",
                &[],
            )?,
            clock_jumped: define::gauges(
                registry,
                "mucura_site_clock_jumped_state",
                "1 if the site's time has jumped and an operator has to accept it, 0 if not.",
                &[],
            )?,
            hold: define::gauges(
                registry,
                "mucura_site_hold_state",
                "1 if deletions are on hold until an operator ends the hold, 0 if not.",
                &[],
            )?,
            at_risk: define::gauges(
                registry,
                "mucura_site_at_risk_stripes",
                "Degraded chunks of the site.",
                &[],
            )?,
            unreadable: define::gauges(
                registry,
                "mucura_site_unreadable_stripes",
                "Chunks of the site that have too few readable shards.",
                &[],
            )?,
            by_spare: define::gauges(
                registry,
                "mucura_site_stripes",
                "Chunks of the site, by the number of shards that they can still lose.",
                &["spare"],
            )?,
            events_waiting: define::gauges(
                registry,
                "mucura_site_waiting_events",
                "Events that are waiting for webhooks and in queues.",
                &[],
            )?,
            events_lost: define::gauges(
                registry,
                "mucura_site_lost_events",
                "Events that were dropped from the existing queues because they were full.",
                &[],
            )?,
            site_connected: many(
                "mucura_site_connected_state",
                "1 if a node of the other site is connected, 0 if not.",
                "site",
            )?,
            site_behind: many(
                "mucura_site_behind_seconds",
                "Replication lag: the age in seconds of the oldest change that the other site does not have.",
                "site",
            )?,
            site_behind_bytes: many(
                "mucura_site_behind_bytes",
                "Bytes of object data that the other site does not have yet.",
                "site",
            )?,
            site_kept_bytes: many(
                "mucura_site_kept_bytes",
                "Bytes that this site stores of the buckets whose keeper is the other site.",
                "site",
            )?,
            site_far_bytes: many(
                "mucura_site_far_bytes",
                "Bytes of those buckets that this site lists, and reads from the other site.",
                "site",
            )?,
            cache_bytes: many(
                "mucura_cache_bytes",
                "Bytes that the cache for the files of other sites holds, and its limit.",
                "kind",
            )?,
            cache_reads: many(
                "mucura_cache_reads",
                "Requests of today and yesterday that the cache has served, and that went to another site.",
                "result",
            )?,
            site_held: many(
                "mucura_site_held_buckets",
                "Buckets whose replication is paused after a mass deletion at the other site.",
                "site",
            )?,
            bytes_waiting: define::gauges(
                registry,
                "mucura_site_waiting_bytes",
                "Bytes of shards that are still to be rebuilt or moved.",
                &[],
            )?,
            s3_certificate_left: define::gauges(
                registry,
                "mucura_s3_certificate_left_seconds",
                "Seconds until the certificate of the S3 endpoint expires; 0 if it has.",
                &[],
            )?,
            slow_drives: define::gauges(
                registry,
                "mucura_site_slow_drives",
                "Drives that are much slower than the others, or were drained for that reason.",
                &[],
            )?,
            works: WorkMetrics::new(registry)?,
            backends: BackendMetrics::new(registry)?,
            dependencies: DependencyMetrics::new(registry)?,
            integrity: IntegrityMetrics::new(registry)?,
            drive_operations: OperationMetrics::new(
                registry,
                "mucura_drive_operation",
                "Operations on shards",
                &["drive", "operation"],
            )?,
            mesh_calls: OperationMetrics::new(
                registry,
                "mucura_mesh_call",
                "Calls to other nodes, by the number of the method in docs/formats",
                &["method"],
            )?,
            admin_calls: OperationMetrics::new(registry, "mucura_admin_call", "Admin calls", &["call"])?,
        })
    }

    pub(crate) fn set(&self, now: &NodeSample) {
        self.info.reset();
        self.info.with_label_values(&[now.version.as_str()]).set(1);
        self.ready.set(i64::from(now.ready));
        self.raft_index.reset();
        let raft = now.raft.unwrap_or_default();
        self.raft_leads.set(i64::from(raft.leads));
        self.raft_term.set(gauge(raft.term));
        if now.raft.is_some() {
            for (kind, index) in [
                ("last_log", raft.last_log),
                ("committed", raft.committed),
                ("applied", raft.applied),
                ("snapshot", raft.snapshot),
            ] {
                self.raft_index.with_label_values(&[kind]).set(gauge(index));
            }
        }
        for gauges in [
            &self.drive_online,
            &self.drive_total,
            &self.drive_free,
            &self.drive_hung,
            &self.drive_inodes,
            &self.drive_free_inodes,
        ] {
            gauges.reset();
        }
        for drive in &now.drives {
            let label = [drive.drive.as_str()];
            self.drive_online.with_label_values(&label).set(i64::from(drive.online));
            self.drive_total.with_label_values(&label).set(gauge(drive.total_bytes));
            self.drive_free.with_label_values(&label).set(gauge(drive.free_bytes));
            self.drive_hung.with_label_values(&label).set(i64::from(drive.hung));
            if let Some((total, free)) = drive.inodes {
                self.drive_inodes.with_label_values(&label).set(gauge(total));
                self.drive_free_inodes.with_label_values(&label).set(gauge(free));
            }
        }
        self.buffers_used.set(gauge(now.buffers_used_bytes));
        self.buffers.set(gauge(now.buffers_bytes));
        self.peers.with_label_values(&["known"]).set(gauge(now.peers_known));
        self.peers.with_label_values(&["connected"]).set(gauge(now.peers_connected));
        self.clock_ahead.reset();
        if let Some(ahead_s) = now.clock_ahead_s {
            self.clock_ahead.with_label_values::<&str>(&[]).set(ahead_s);
        }
        self.clock_disputed.set(gauge(now.clock_disputed_s));
        self.audit_lines_lost.set(gauge(now.audit_lines_lost));
        self.certificate_valid.set(i64::from(now.certificate_valid));
        for (gauges, count) in [
            (&self.s3_certificate_left, now.s3_certificate_left_s),
            (&self.clock_jumped, now.site.as_ref().map(|site| u64::from(site.clock_jumped))),
            (&self.hold, now.has_hold.map(u64::from)),
            (&self.scrub_period, now.scrub_period_s),
            (&self.quotas_near_limit, now.site.as_ref().map(|site| site.quotas_near_limit)),
            (&self.metadata_disk, now.metadata_disk.map(|disk| disk.size_bytes)),
            (&self.metadata_free, now.metadata_disk.map(|disk| disk.free_bytes)),
            (&self.at_risk, now.site.as_ref().map(|site| site.stripes_at_risk)),
            (&self.unreadable, now.site.as_ref().map(|site| site.unreadable_stripes)),
            (&self.bytes_waiting, now.site.as_ref().map(|site| site.bytes_waiting)),
            (&self.slow_drives, now.site.as_ref().map(|site| site.slow_drives)),
            (&self.events_waiting, now.site.as_ref().map(|site| site.events_waiting)),
            (&self.events_lost, now.site.as_ref().map(|site| site.events_lost)),
        ] {
            gauges.reset();
            if let Some(count) = count {
                gauges.with_label_values::<&str>(&[]).set(gauge(count));
            }
        }
        self.by_spare.reset();
        if now.site.is_some() {
            // A site without stripes still exports the metric, so that "none" differs from "not counted".
            self.by_spare.with_label_values(&["0"]).set(0);
        }
        for (spare, stripes) in now.site.iter().flat_map(|site| &site.stripes_by_spare) {
            self.by_spare.with_label_values(&[&spare.to_string()]).set(gauge(*stripes));
        }
        for gauges in [
            &self.site_connected,
            &self.site_behind,
            &self.site_behind_bytes,
            &self.site_held,
            &self.site_kept_bytes,
            &self.site_far_bytes,
            &self.cache_bytes,
            &self.cache_reads,
        ] {
            gauges.reset();
        }
        for site in &now.other_sites {
            let label = [site.name.as_str()];
            self.site_connected.with_label_values(&label).set(i64::from(site.connected));
            self.site_behind_bytes.with_label_values(&label).set(gauge(site.behind_bytes));
            self.site_held.with_label_values(&label).set(gauge(site.held_buckets));
            self.site_kept_bytes.with_label_values(&label).set(gauge(site.kept_bytes));
            self.site_far_bytes.with_label_values(&label).set(gauge(site.far_bytes));
            if let Some(behind_s) = site.behind_s {
                self.site_behind.with_label_values(&label).set(gauge(behind_s));
            }
        }
        if let Some(cache) = now.cache {
            self.cache_bytes.with_label_values(&["used"]).set(gauge(cache.used_bytes));
            self.cache_bytes.with_label_values(&["limit"]).set(gauge(cache.limit_bytes));
            self.cache_reads.with_label_values(&["hit"]).set(gauge(cache.hits));
            self.cache_reads.with_label_values(&["miss"]).set(gauge(cache.misses));
        }
        self.works.set(&now.works);
        self.backends.set(&now.backends);
        self.dependencies.set(&now.dependencies);
        self.integrity.set(&now.integrity);
        self.drive_operations.set(&now.drive_operations);
        self.mesh_calls.set(&now.mesh_calls);
        self.admin_calls.set(&now.admin_calls);
    }
}

pub(crate) fn gauge(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
