//! The status of a whole site, as its admin API shows it: nodes, drives, metadata log and placement.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::PoisonError;
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_consensus::Member;
use mucura_mesh::PeerState;
use mucura_metadata::{LEVEL, NodeLabels, NodeRecord, Software, node_labels, nodes, queues, site};
use mucura_runtime::Timing;
use mucura_types::{DriveId, NodeId, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::encryption::key_keeper::KeysStatus;
use crate::error::StoreError;
use crate::shards::{DriveDetails, DriveHealth, DriveServiceState, Method, decode};
use crate::site::clock::NodeClock;
use crate::site::nodes::Nodes;
use crate::site::safety::DataSafety;
use crate::store::Store;
use crate::upkeep::scrub::DriveScrub;
use crate::upkeep::slow_drives::emptied_as_slow;

const NODE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node that reports on itself waits for a fresh state of the metadata.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// The status of a site, as one node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteStatus {
    pub site: String,
    /// What all its nodes understand, by which new features are switched on.
    pub level: u32,
    /// The node that leads the metadata log.
    pub leader: Option<NodeId>,
    /// Whether the site's time has jumped, so that nothing ends by time until an operator accepts it.
    pub clock_jumped: bool,
    /// Chunks that could not lose as many shards as their profile allows.
    pub stripes_at_risk: u64,
    /// How safe the data is.
    pub safety: DataSafety,
    /// How many more voters can fail, whichever they are, before the site has no leader.
    pub spare_voters: usize,
    /// The erasure code of new data, as k+m: k data shards and m parity shards.
    pub profile: Option<String>,
    /// Grows with each change of drives or placement.
    pub epoch: u64,
    /// How many placement groups the current table has.
    pub placement_groups: u64,
    /// How many drives take new data.
    pub placed_drives: u64,
    /// Events that wait in the queues of webhooks, and in those that clients read.
    pub events_waiting: u64,
    /// Events that were dropped because too many waited in their queue.
    pub events_lost: u64,
    pub nodes: Vec<NodeStatus>,
    pub drives: Vec<DriveStatus>,
}

/// The status of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeStatus {
    pub id: NodeId,
    pub name: String,
    pub labels: NodeLabels,
    /// The program that it runs, or ran when it was last up.
    pub software: Software,
    /// The address at which other nodes reach it, `HOST:PORT`.
    pub mesh: String,
    /// The URL of its S3 endpoint.
    pub s3: String,
    /// The URL of its admin API.
    pub admin: String,
    /// Whether the node answers.
    pub up: bool,
    /// The state of its metadata log; none if the node does not answer.
    pub raft: Option<RaftStatus>,
    /// Its clock; none if the node does not answer.
    pub clock: Option<NodeClock>,
    /// Whether its certificate is valid by its dates; none if the node does not answer.
    pub certificate_valid: Option<bool>,
    /// Why it cannot serve clients now; empty if it can, or if it does not answer.
    pub obstacles: Vec<String>,
    /// Until when it may be down, by an operator's word.
    pub maintenance: Option<Timestamp>,
    /// Its encryption keys; none if the node does not answer.
    pub keys: Option<KeysStatus>,
}

/// What a node reports of itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    raft: RaftStatus,
    clock: NodeClock,
    certificate_valid: bool,
    obstacles: Vec<String>,
}

/// The state of a node's metadata log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftStatus {
    /// Its Raft role: leader, follower, candidate or learner.
    pub role: String,
    /// The newest term that the node knows of.
    pub term: u64,
    /// The last entry in the node's log.
    pub last_log: Option<u64>,
    /// The last entry known to be on a majority.
    pub committed: Option<u64>,
    /// The last entry applied to the node's rows.
    pub applied: Option<u64>,
    /// The last entry in its newest snapshot.
    pub snapshot: Option<u64>,
    /// Whether the node votes.
    pub voter: bool,
    /// The size of the log on disk.
    pub log_bytes: u64,
    /// The size of the disk that holds the metadata, and what is free there; none if it cannot be read.
    pub disk: Option<(u64, u64)>,
}

/// The status of a drive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveStatus {
    pub id: DriveId,
    /// The node that the drive is in.
    pub node: NodeId,
    pub path: String,
    /// Whether it is being emptied, or was.
    pub leaves: bool,
    /// Whether the site does that by itself, because the drive has been silent for long.
    pub given_up: bool,
    /// Whether it is much slower than the others, or was emptied for that.
    pub slow: bool,
    /// The last report of its node; none if that does not answer.
    pub health: Option<DriveHealth>,
    pub details: Option<DriveDetails>,
    pub is_read_only: bool,
    pub scrub: Option<DriveScrub>,
}

impl Store {
    /// Returns the status of the site. This asks every node, and may take seconds.
    ///
    /// # Errors
    /// `Unavailable`: this node's metadata cannot be read.
    pub fn status(&self) -> BoxFuture<'_, Result<SiteStatus, StoreError>> {
        Box::pin(async move {
            let topology = self.metadata().topology().await?;
            self.survey().wait_for_first_reports(&topology).await;
            let (record, known, queues): (_, BTreeMap<NodeId, NodeRecord>, _) =
                self.metadata().read(|view| Ok((site(view)?, nodes(view)?, queues(view)?))).await?;
            let maintained = self.metadata().maintained().await?;
            let (mut labels, slow) =
                (self.metadata().read(node_labels).await?, emptied_as_slow(self.metadata()).await?);
            let scrubs = self.drive_scrubs(None).await?;
            let drives: Vec<DriveStatus> = topology
                .drives
                .iter()
                .map(|(&id, record)| DriveStatus {
                    id,
                    node: record.node,
                    path: record.path.clone(),
                    leaves: record.leaves,
                    given_up: record.given_up,
                    scrub: scrubs.get(&id).copied(),
                    is_read_only: self.chunk_io().health.is_read_only(id),
                    slow: (record.leaves && slow.contains(&id))
                        || topology.target(id).is_some_and(|target| self.chunk_io().health.is_slow(target)),
                    health: topology.target(id).and_then(|target| self.chunk_io().health.health(target)),
                    details: topology.target(id).and_then(|target| self.chunk_io().health.details(target)),
                })
                .collect();
            let safety = self.survey().safety(self.survey().damage().await?).await?;
            let requests = known.keys().map(|node| {
                futures_util::future::join(self.nodes().report_of(*node), self.nodes().keys_of(*node))
            });
            let answers = futures_util::future::join_all(requests).await;
            let nodes: Vec<NodeStatus> = known
                .into_iter()
                .zip(answers)
                .map(|((id, node), (report, keys))| NodeStatus {
                    id,
                    maintenance: maintained.get(&id).copied(),
                    name: node.name,
                    labels: labels.remove(&id).unwrap_or_default(),
                    software: node.software,
                    mesh: node.mesh,
                    s3: node.s3,
                    admin: node.admin,
                    up: report.is_some(),
                    raft: report.as_ref().map(|report| report.raft.clone()),
                    clock: report.as_ref().map(|report| report.clock),
                    certificate_valid: report.as_ref().map(|report| report.certificate_valid),
                    obstacles: report.map_or_else(Vec::new, |report| report.obstacles),
                    keys,
                })
                .collect();
            let spare_voters = spare_voters(&self.metadata().consensus.status().await.members, &nodes);
            let clock_jumped = self.metadata().site_time().await.is_ok_and(|time| time.has_jumped);
            let table = topology.table();
            Ok(SiteStatus {
                level: record.as_ref().map_or(0, |record| record.level),
                site: record.map_or_else(String::new, |record| record.name),
                leader: *self.metadata().consensus.leader().borrow(),
                clock_jumped,
                stripes_at_risk: safety.at_risk,
                safety,
                spare_voters,
                profile: table.map(|table| table.profile.to_string()),
                epoch: topology.epoch,
                placement_groups: table.map_or(0, |table| table.groups.len() as u64),
                placed_drives: table
                    .map_or(0, |t| t.groups.iter().flatten().collect::<BTreeSet<_>>().len() as u64),
                events_waiting: queues.iter().map(|(_, queue)| queue.waiting()).sum(),
                events_lost: queues.iter().map(|(_, queue)| queue.lost).sum(),
                nodes,
                drives,
            })
        })
    }

    /// Asks every node which encryption keys it has; `None` for one that does not answer.
    ///
    /// # Errors
    /// `Unavailable`: this node's metadata cannot be read.
    pub fn keys_of_nodes(&self) -> BoxFuture<'_, Result<BTreeMap<NodeId, Option<KeysStatus>>, StoreError>> {
        Box::pin(async move {
            let known = self.metadata().read(|view| nodes(view)).await?;
            let ask = |node: NodeId| async move { (node, self.nodes().keys_of(node).await) };
            Ok(futures_util::future::join_all(known.into_keys().map(ask)).await.into_iter().collect())
        })
    }

    /// Returns the reasons why this node cannot serve clients now; an empty list if it can.
    pub async fn obstacles(&self, deadline: Instant) -> Vec<String> {
        self.nodes().obstacles(deadline).await
    }

    /// Returns the health of this node's own drives. This is cheap, unlike the status of the site.
    pub async fn own_drives(&self) -> Vec<DriveHealth> {
        self.local_drives().keeper.health().await
    }

    /// Returns the details of those drives of this node that are in service.
    pub fn own_drive_details(&self) -> Vec<DriveDetails> {
        self.local_drives().keeper.details()
    }

    pub fn own_read_only_drives(&self) -> Vec<DriveId> {
        self.local_drives().keeper.read_only_drives()
    }

    /// What each drive of this node has done since it was opened, by operation.
    pub fn drive_timings(&self) -> Vec<(DriveId, BTreeMap<&'static str, Timing>)> {
        self.local_drives()
            .keeper
            .drives()
            .iter()
            .map(|drive| (drive.identity().drive, drive.timings()))
            .collect()
    }

    /// The calls that this node has made to the others, by the number of the method.
    pub fn call_timings(&self) -> BTreeMap<u16, Timing> {
        self.nodes().mesh.timings()
    }

    /// The directories of this node's drives, also of those that have failed.
    pub fn own_drive_dirs(&self) -> Vec<PathBuf> {
        let keeper = &self.local_drives().keeper;
        let failed = keeper.failed_drives().into_iter().map(|failed| failed.dir);
        keeper.drives().iter().map(|drive| drive.dir().to_owned()).chain(failed).collect()
    }

    /// The URLs of the S3 endpoint and the admin API of each node.
    ///
    /// # Errors
    /// `Unavailable`: this node's metadata cannot be read.
    pub async fn endpoints(&self) -> Result<BTreeMap<NodeId, [String; 2]>, StoreError> {
        let nodes = self.metadata().read(nodes).await?;
        Ok(nodes.into_iter().map(|(id, node)| (id, [node.s3, node.admin])).collect())
    }

    /// Returns how many bytes of memory object data uses now, and how many it may use.
    pub fn buffers(&self) -> (usize, usize) {
        (self.chunk_io().pools.used(), self.chunk_io().pools.budget())
    }

    /// Whether the certificate by which this node connects to others is valid by its dates.
    pub fn certificate_is_valid(&self) -> bool {
        self.nodes().certificate_is_valid()
    }

    /// When the certificate of this node expires, in milliseconds since 1970.
    pub fn certificate_until_ms(&self) -> u64 {
        self.nodes().mesh.certificate_validity().until_ms
    }

    /// The host names of other nodes that do not resolve now, each with the reason.
    pub fn unresolved_names(&self) -> BTreeMap<String, String> {
        self.nodes().mesh.unresolved_names()
    }

    /// Why one of this node's drives is not in service; none if all are.
    pub fn drive_problem(&self) -> Option<String> {
        self.local_drives().problem.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the state of the connections to other nodes.
    pub fn peers(&self) -> Vec<PeerState> {
        self.nodes().mesh.peers()
    }
}

fn spare_voters(members: &[Member], nodes: &[NodeStatus]) -> usize {
    let voters: Vec<NodeId> =
        members.iter().filter(|member| member.voter).map(|member| member.node).collect();
    let up = nodes.iter().filter(|node| node.up && voters.contains(&node.id)).count();
    up.saturating_sub(voters.len() / 2 + 1)
}

impl Nodes {
    async fn report_of(&self, node: NodeId) -> Option<NodeReport> {
        if node == self.metadata.node {
            return Some(self.own_report().await);
        }
        self.ask_status(node, Method::NodeStatus).await
    }

    async fn keys_of(&self, node: NodeId) -> Option<KeysStatus> {
        if node == self.metadata.node {
            return Some(self.keys.encryption.status());
        }
        self.ask_status(node, Method::Keys).await
    }

    pub(crate) async fn ask_status<T: DeserializeOwned>(&self, node: NodeId, method: Method) -> Option<T> {
        let deadline = Instant::now() + NODE_TIMEOUT;
        let answer = self.mesh.call(node, method as u16, Vec::new().into(), deadline).await.ok()?;
        decode(&answer).ok()
    }

    pub(crate) fn own_report(&self) -> BoxFuture<'_, NodeReport> {
        Box::pin(async move {
            NodeReport {
                raft: self.own_raft_status().await,
                clock: self.metadata.consensus.clock_status().into(),
                certificate_valid: self.certificate_is_valid(),
                obstacles: self.obstacles(Instant::now() + REPORT_TIMEOUT).await,
            }
        })
    }

    fn certificate_is_valid(&self) -> bool {
        self.mesh.certificate_validity().contains(self.metadata.consensus.clock().now_ms())
    }

    /// The reasons why this node cannot serve clients now; empty if it can.
    fn obstacles(&self, deadline: Instant) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async move {
            let mut reasons = Vec::new();
            if let Err(error) =
                self.metadata.consensus.linearize(deadline.saturating_duration_since(Instant::now())).await
            {
                reasons.push(format!("{error}"));
            }
            if self.metadata.consensus.is_rolled_back() {
                reasons.push("it was rolled back to an earlier state, and is catching up".to_owned());
            }
            let drives = self.keeper.health().await;
            if drives.iter().all(|drive| drive.state == DriveServiceState::Failed) && self.has_drives {
                reasons.push("none of the node's drives is in service".to_owned());
            } else if self.has_drives && self.keeper.is_starting() {
                reasons.push("the node is still opening its drives".to_owned());
            }
            if self.metadata.topology().await.is_ok_and(|topology| topology.table().is_none()) {
                reasons.push("the site has no drives that accept new data yet".to_owned());
            }
            if self.metadata.read(site).await.ok().flatten().is_some_and(|site| site.level > LEVEL) {
                reasons.push(
                    "its program is too old for the site's format version: install the newer release"
                        .to_owned(),
                );
            }
            if self.metadata.room.is_short() {
                reasons
                    .push("the metadata disk is nearly full: only reads and deletions are served".to_owned());
            }
            reasons.extend(NodeClock::from(self.metadata.consensus.clock_status()).obstacle());
            reasons
        })
    }

    async fn own_raft_status(&self) -> RaftStatus {
        let status = self.metadata.consensus.status().await;
        let index = |index: Option<mucura_consensus::LogIndex>| index.map(|index| index.0);
        RaftStatus {
            role: format!("{:?}", status.role).to_lowercase(),
            term: status.term.0,
            last_log: index(status.last_log),
            committed: index(status.committed),
            applied: index(status.applied),
            snapshot: index(status.snapshot),
            voter: status.members.iter().any(|member| member.node == status.node && member.voter),
            log_bytes: status.log_bytes,
            disk: status.space.map(|space| (space.total, space.free)),
        }
    }
}
