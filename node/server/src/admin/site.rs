//! Handlers of the calls about the site as a whole.

use mucura_admin_api::calls::encryption::{KeyFingerprint, NodeKeys};
use mucura_admin_api::calls::nodes::Vote;
use mucura_admin_api::calls::site::{
    EventTotals, GetStatus, GetTraffic, ListUnreadable, MayFail, Node as NodeAnswer, NodeLog, NodeState,
    Placement, ScrubStarted, SiteStatus, StartScrub, Traffic, Unreadable, UnreadableObject,
};
use mucura_metadata::VotePreference;
use mucura_store::{KeyStatus, KeysStatus, NodeStatus, RaftStatus};
use tokio::time::Instant;

use crate::admin::backends::backend_answer;
use crate::admin::drives;
use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::hold::hold_answer;
use crate::doctor::replication_problems;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetStatus>(),
    Route::to::<GetTraffic>(),
    Route::to::<StartScrub>(),
    Route::to::<ListUnreadable>(),
];

impl Handler for GetStatus {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<SiteStatus, AdminError> {
        let (status, authority, backends) =
            tokio::join!(node.store.status(), node.member.authority_holders(), node.store.backends(true));
        let status = status?;
        Ok(SiteStatus {
            site: status.site,
            summary: None,
            level: status.level,
            leader: status.leader,
            clock_jumped: status.clock_jumped,
            hold: node.store.hold().await?.map(hold_answer),
            authority: authority.ok(),
            stripes_at_risk: status.stripes_at_risk,
            unreadable_stripes: status.safety.unreadable,
            bytes_waiting: status.safety.bytes_waiting,
            counting: status.safety.is_outdated,
            may_fail: MayFail {
                nodes: status.safety.nodes.map(|nodes| nodes as u64),
                drives: status.safety.drives.map(|drives| drives as u64),
                racks: status.safety.racks.map(|racks| racks as u64),
                voters: status.spare_voters as u64,
            },
            placement: Placement {
                profile: status.profile,
                epoch: status.epoch,
                groups: status.placement_groups,
                drives: status.placed_drives,
            },
            events: EventTotals { waiting: status.events_waiting, lost: status.events_lost },
            replication: replication_problems(node, false)
                .await
                .into_iter()
                .map(|problem| problem.text)
                .collect(),
            backends: backends?.into_iter().map(backend_answer).collect(),
            nodes: status.nodes.into_iter().map(node_answer).collect(),
            drives: status.drives.into_iter().map(|drive| drives::drive_answer(node, drive)).collect(),
        }
        .with_summary())
    }
}

fn node_answer(node: NodeStatus) -> NodeAnswer {
    NodeAnswer {
        id: node.id,
        name: node.name,
        rack: node.labels.rack,
        vote: match node.labels.vote {
            VotePreference::Prefer => Vote::Prefer,
            VotePreference::Auto => Vote::Auto,
            VotePreference::Avoid => Vote::Avoid,
        },
        version: node.software.version,
        level: node.software.level,
        state: if node.up { NodeState::Up } else { NodeState::Down },
        mesh: node.mesh,
        s3: node.s3,
        admin: node.admin,
        obstacles: node.obstacles,
        maintenance_until_ms: node.maintenance.map(|until| until.0),
        clock_ahead_ms: node.clock.and_then(|clock| clock.ahead_ms),
        clock_disputed_ms: node.clock.map_or(0, |clock| clock.disputed_ms),
        certificate_valid: node.certificate_valid,
        log: node.raft.map(log_answer),
        encryption: node.keys.map(keys_answer),
    }
}

fn log_answer(log: RaftStatus) -> NodeLog {
    NodeLog {
        role: log.role,
        voter: log.voter,
        term: log.term,
        last_log: log.last_log,
        committed: log.committed,
        applied: log.applied,
        snapshot: log.snapshot,
        log_bytes: log.log_bytes,
        disk_bytes: log.disk.map(|(size, _)| size),
        disk_free_bytes: log.disk.map(|(_, free)| free),
    }
}

fn keys_answer(keys: KeysStatus) -> NodeKeys {
    NodeKeys { active: keys.active, keys: keys.keys.into_iter().map(key_fingerprint).collect() }
}

pub(super) fn key_fingerprint(key: KeyStatus) -> KeyFingerprint {
    KeyFingerprint { number: key.number, fingerprint: key.fingerprint }
}

impl Handler for GetTraffic {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Traffic, AdminError> {
        let traffic = node.metrics.s3.traffic();
        Ok(Traffic {
            requests: traffic.requests,
            failures: traffic.failures,
            received_bytes: traffic.received_bytes,
            sent_bytes: traffic.sent_bytes,
            open: traffic.open,
        })
    }
}

impl Handler for ListUnreadable {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Unreadable, AdminError> {
        let (count, objects) = node.store.unreadable_objects().await?;
        let answer = |object: mucura_store::UnreadableObject| UnreadableObject {
            bucket: object.bucket,
            key: String::from_utf8_lossy(&object.key).into_owned(),
            newest: object.newest,
            bytes: object.size,
            modified_ms: object.modified.0,
        };
        Ok(Unreadable { count, objects: objects.into_iter().map(answer).collect() })
    }
}

impl Handler for StartScrub {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<ScrubStarted, AdminError> {
        Ok(ScrubStarted { nodes: node.store.run_work("scrub", deadline).await? })
    }
}
