//! `/metrics`: the figures of this node, in the text format of Prometheus.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use http::{StatusCode, header};
use mucura_consensus::Role;
use mucura_runtime::Timing;
use mucura_sites::{CacheStatus, PeerStatus};
use mucura_store::{BackendState, BackendStatus, DriveScrub, DriveServiceState, WorkStatus};
use mucura_telemetry::{
    BackendSample, CacheSample, DiskSample, DriveSample, IntegritySample, Metrics, NodeSample,
    OperationSample, OtherSiteSample, RaftSample, WorkSample,
};
use mucura_types::Timestamp;

use crate::health::obstacles;
use crate::serve::{Node, RunningNode};

pub(super) async fn metrics(State(node): State<RunningNode>) -> Response {
    let Some(node) = node.get() else {
        return (StatusCode::SERVICE_UNAVAILABLE, "the node is starting\n").into_response();
    };
    match node.metrics.render(&sample(node).await) {
        Ok(text) => ([(header::CONTENT_TYPE, Metrics::CONTENT_TYPE)], text).into_response(),
        Err(error) => {
            tracing::error!(%error, "metrics could not be rendered");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

async fn sample(node: &Node) -> NodeSample {
    let status = node.consensus.status().await;
    let index = |index: Option<mucura_consensus::LogIndex>| index.map_or(0, |index| index.0);
    let raft = RaftSample {
        leads: status.role == Role::Leader,
        term: status.term.0,
        last_log: index(status.last_log),
        committed: index(status.committed),
        applied: index(status.applied),
        snapshot: index(status.snapshot),
    };
    let drives = node.store.own_drives().await;
    let details = node.store.own_drive_details();
    let details = |drive| details.iter().find(|details| details.drive == drive);
    let drives = drives.iter().map(|drive| DriveSample {
        drive: drive.drive.to_string(),
        online: drive.state != DriveServiceState::Failed
            && !node.store.own_read_only_drives().contains(&drive.drive),
        total_bytes: drive.bytes_total,
        free_bytes: drive.bytes_free,
        hung: details(drive.drive).is_some_and(|details| details.is_hung),
        inodes: details(drive.drive).and_then(|details| details.inodes),
    });
    let (used, all) = node.store.buffers();
    let peers = node.store.peers();
    let (now_ms, clock) = (node.runtime.clock.now_ms(), node.store.own_clock());
    let bytes = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    NodeSample {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        ready: obstacles(node).await.is_empty(),
        raft: (status.role != Role::Stopped).then_some(raft),
        metadata_disk: status
            .space
            .map(|space| DiskSample { size_bytes: space.total, free_bytes: space.free }),
        drives: drives.collect(),
        buffers_used_bytes: bytes(used),
        buffers_bytes: bytes(all),
        peers_known: bytes(peers.len()),
        peers_connected: bytes(peers.iter().filter(|peer| peer.connected).count()),
        clock_ahead_s: clock.ahead_ms.map(|ms| ms / 1000),
        clock_disputed_s: clock.disputed_ms / 1000,
        audit_lines_lost: node.audit_lines_lost(),
        certificate_valid: node.store.certificate_is_valid(),
        s3_certificate_left_s: node
            .s3_certificate()
            .map(|dates| dates.until_ms.saturating_sub(now_ms) / 1000),
        dependencies: super::dependencies::sample(node).await,
        integrity: integrity(node, now_ms).await,
        site: node.counted(),
        scrub_period_s: node.store.scrub_period().await.ok().map(|period| period.as_secs()),
        has_hold: node.store.hold().await.ok().map(|hold| hold.is_some()),
        other_sites: if raft.leads { other_sites(node).await } else { Vec::new() },
        cache: if raft.leads { cache(node).await } else { None },
        drive_operations: node
            .store
            .drive_timings()
            .into_iter()
            .flat_map(|(drive, timings)| {
                sample_operations(timings, move |operation| vec![drive.to_string(), operation.to_owned()])
            })
            .collect(),
        mesh_calls: sample_operations(node.store.call_timings(), |method| vec![format!("{method:#06x}")]),
        admin_calls: sample_operations(node.admin_calls.all(), |call| vec![call.to_owned()]),
        backends: node
            .store
            .backends(false)
            .await
            .unwrap_or_default()
            .into_iter()
            .map(sample_backend)
            .collect(),
        works: node.store.own_works().into_iter().map(|work| sample_work(work, now_ms)).collect(),
    }
}

async fn integrity(node: &Node, now_ms: u64) -> IntegritySample {
    let scrubs = node.store.drive_scrubs(Some(node.membership.node)).await.unwrap_or_default();
    let of_drives = |value: &dyn Fn(&DriveScrub) -> u64| {
        scrubs.iter().map(|(drive, scrub)| (drive.to_string(), value(scrub))).collect()
    };
    IntegritySample {
        has_different_metadata: node.store.has_different_metadata(),
        scrub_ages_s: of_drives(&|scrub| {
            now_ms.saturating_sub(scrub.completed_ms.unwrap_or(scrub.first_seen_ms)) / 1000
        }),
        corrupt_shards: of_drives(&|scrub| scrub.corrupt_shards),
    }
}

async fn cache(node: &Node) -> Option<CacheSample> {
    let CacheStatus { limit_bytes, used_bytes, reads } =
        node.member.sites.as_ref()?.cache_status().await.ok()?;
    Some(CacheSample { used_bytes, limit_bytes, hits: reads.hits, misses: reads.misses })
}

/// How far other sites are behind; nothing if that cannot be read.
async fn other_sites(node: &Node) -> Vec<OtherSiteSample> {
    let Some(sites) = &node.member.sites else { return Vec::new() };
    let (Ok(peers), Ok(buckets)) = (sites.peers().await, sites.buckets().await) else { return Vec::new() };
    let now = Timestamp(node.runtime.clock.now_ms());
    let Ok(kept) = sites.kept_buckets().await else { return Vec::new() };
    let sample = |peer: PeerStatus| {
        let of_keeper = || kept.iter().filter(|bucket| bucket.keeper == peer.record.name);
        let held = buckets.iter().filter(|bucket| bucket.site == peer.record.name && bucket.held.is_some());
        OtherSiteSample {
            connected: !peer.connected.is_empty(),
            behind_s: peer.behind.ms(now).map(|ms| ms / 1000),
            behind_bytes: peer.behind.bytes,
            held_buckets: u64::try_from(held.count()).unwrap_or(u64::MAX),
            kept_bytes: of_keeper().map(|bucket| bucket.stored_bytes).sum(),
            far_bytes: of_keeper().map(|bucket| bucket.absent.bytes).sum(),
            name: peer.record.name,
        }
    };
    peers.into_iter().map(sample).collect()
}

fn sample_operations<K>(
    timings: BTreeMap<K, Timing>,
    labels: impl Fn(K) -> Vec<String>,
) -> Vec<OperationSample> {
    let sample = |(kind, Timing { count, failures, time })| OperationSample {
        labels: labels(kind),
        count,
        failures,
        time,
    };
    timings.into_iter().map(sample).collect()
}

fn sample_backend(backend: BackendStatus) -> BackendSample {
    let (name, state) = (backend.record.name, backend.states.into_values().next());
    BackendSample {
        up: !backend.record.is_given_up && !state.as_ref().is_some_and(BackendState::is_unreadable),
        writable: matches!(state, Some(BackendState::Up | BackendState::Unknown)),
        stored_bytes: backend.stored.bytes,
        backlog_bytes: backend.queued.backlog_bytes,
        damaged_blobs: backend.stored.damaged,
        lost_blobs: backend.stored.lost,
        requests: sample_operations(backend.timings, |operation| vec![name.clone(), operation.to_owned()]),
        name,
    }
}

fn sample_work(work: WorkStatus, now_ms: u64) -> WorkSample {
    WorkSample {
        name: work.name,
        state: work.state.to_string(),
        failures: work.failures,
        actions: work.actions.into_iter().collect(),
        done: work.progress.as_ref().map(|progress| progress.done),
        left_s: work.progress.as_ref().and_then(|progress| progress.left_s),
        total: work.progress.and_then(|progress| progress.total),
        completed_age_s: work.completed_ms.map(|at_ms| now_ms.saturating_sub(at_ms) / 1000),
    }
}
