//! Background work that asks every node how its drives are, for the health board.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_mesh::{CallError, Mesh};
use mucura_types::{DriveId, NodeId};
use tokio::time::Instant;

use crate::shards::{Keeper, Method, NodeHealth, decode_health};
use crate::site::fetches::Fetches;
use crate::site::health::HealthBoard;
use crate::site::load::ClientLoad;
use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time from the beginning of one round of polls to the next.
const PERIOD: Duration = Duration::from_secs(1);
/// How long a node may take to answer.
const TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Clone)]
pub(crate) struct PollDrives {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) mesh: Mesh,
    pub(crate) keeper: Arc<Keeper>,
    pub(crate) health: HealthBoard,
    pub(crate) clients: Arc<ClientLoad>,
    pub(crate) fetches: Arc<Fetches>,
    /// How many rollbacks of this node have been handled.
    pub(crate) rollbacks: u64,
    /// For how many polls in a row each hung drive of this node has been hung.
    pub(crate) hung: BTreeMap<DriveId, u32>,
}

impl Work for PollDrives {
    const KIND: WorkKind = WorkKind {
        name: "drive-health",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "writes would not know which drives are available" },
        rest_max: PERIOD,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let next = Instant::now() + PERIOD;
        self.poll_nodes().await;
        self.log_hung_drives();
        let rollbacks = self.metadata.consensus.rollbacks();
        if std::mem::replace(&mut self.rollbacks, rollbacks) != rollbacks {
            // A virtual machine that resumes from a snapshot keeps its drives open, without the newer shards.
            self.keeper.audit_all();
        }
        Ok(Next::Idle(next))
    }
}

impl PollDrives {
    fn log_hung_drives(&mut self) {
        let before = std::mem::take(&mut self.hung);
        for details in self.keeper.details() {
            let (drive, polls) = (details.drive, before.get(&details.drive).copied().unwrap_or(0));
            if details.is_hung {
                self.hung.insert(drive, polls.saturating_add(1));
            }
            match details.is_hung {
                // After the whole process was paused, every drive seems to hang for one poll.
                true if polls == 1 => {
                    tracing::warn!(%drive, "drive hangs; other drives are used in its place")
                }
                false if polls > 1 => tracing::info!(%drive, "drive responds again"),
                _ => {}
            }
        }
    }

    async fn poll_nodes(&self) {
        self.health.heard(self.metadata.node, self.keeper.health().await);
        self.health.heard_details(&self.keeper.details());
        self.health.heard_read_only(self.metadata.node, &self.keeper.read_only_drives());
        if let Some(space) = self.metadata.consensus.space().await {
            self.metadata.room.measured(space);
        }
        // This node's rows may lag behind the log. A drive that is missed now is asked in the next round.
        let Ok(topology) = self.metadata.topology().await else { return };
        let nodes: BTreeSet<NodeId> =
            topology.targets().map(|target| target.node).filter(|node| *node != self.metadata.node).collect();
        self.metadata.room.others_are(&nodes);
        join_all(nodes.into_iter().map(|node| self.poll_node(node))).await;
    }

    async fn poll_node(&self, node: NodeId) {
        let deadline = Instant::now() + TIMEOUT;
        let answer = self.mesh.call(node, Method::Health as u16, Vec::new().into(), deadline).await;
        match answer {
            Ok(bytes) => match decode_health(&bytes) {
                Ok((
                    NodeHealth { drives, metadata_is_short, fetches, serves_clients },
                    details,
                    read_only,
                )) => {
                    if serves_clients {
                        self.clients.heard();
                    }
                    self.fetches.heard(node, fetches);
                    self.health.heard(node, drives);
                    self.health.heard_details(&details);
                    self.health.heard_read_only(node, &read_only);
                    self.metadata.room.heard(node, metadata_is_short);
                }
                Err(fault) => tracing::warn!(%node, %fault, "request the state of a node's drives"),
            },
            // The node may only be busy. Its last report stays valid until it is stale.
            Err(CallError::Timeout | CallError::Busy) => {}
            Err(error) => {
                tracing::debug!(%node, %error, "request the state of a node's drives");
                self.health.lost(node);
            }
        }
    }
}
