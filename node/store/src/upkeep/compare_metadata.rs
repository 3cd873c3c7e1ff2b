//! The background job that checks that this node has the same metadata records as the others.
//!
//! Every write updates a digest of all records, and each node checks its records against that digest once a day. So a
//! comparison needs one small call to each node, however many records there are.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use mucura_consensus::LogIndex;
use mucura_mesh::Mesh;
use mucura_metadata::nodes;
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::shards::{Method, decode, encode};
use crate::site::metadata::SiteMetadata;
use crate::store::Store;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const INTERVAL: Duration = Duration::from_secs(60);
pub(crate) const DIGEST_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct CompareMetadata {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) mesh: Mesh,
    pub(crate) differs: Arc<AtomicBool>,
}

impl Store {
    /// Whether this node's records differed from those of at least half of the nodes in the last comparison.
    pub fn has_different_metadata(&self) -> bool {
        self.nodes().has_different_metadata.load(Ordering::Relaxed)
    }
}

impl CompareMetadata {
    /// `None` if the node is down, lags behind, or runs an older release.
    async fn digest_of(&self, node: NodeId, index: LogIndex) -> Option<(NodeId, [u8; 32])> {
        let deadline = Instant::now() + DIGEST_TIMEOUT;
        let response = self.mesh.call(node, Method::Digest as u16, encode(&index.0).into(), deadline).await;
        Some((node, decode::<Option<[u8; 32]>>(&response.ok()?).ok()??))
    }
}

impl Work for CompareMetadata {
    const KIND: WorkKind = WorkKind {
        name: "compare-metadata",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: INTERVAL,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let SiteMetadata { consensus, node, clock, .. } = &*self.metadata;
        // Other jobs and alerts report a node that cannot reach the leader.
        let Ok(index) = consensus.linearize(DIGEST_TIMEOUT).await else { return Ok(Next::after(INTERVAL)) };
        let Some(own) = consensus.digest_at(index, Instant::now() + DIGEST_TIMEOUT).await else {
            return Ok(Next::after(INTERVAL));
        };
        let others = self.metadata.read(nodes).await?.into_keys().filter(|other| other != node);
        let digests = join_all(others.map(|other| self.digest_of(other, index))).await;
        let (same, different): (Vec<_>, Vec<_>) =
            digests.iter().flatten().copied().partition(|(_, digest)| *digest == own);
        let differs = different.len() > same.len();
        if digests.is_empty() || digests.iter().any(Option::is_some) {
            self.differs.store(differs, Ordering::Relaxed);
        }
        if differs {
            let others = Vec::from_iter(different.iter().map(|(other, _)| other.to_string())).join(", ");
            return Err(StepFailed::new(format!(
                "the metadata of node {node} differs from that of the nodes {others}"
            )));
        }
        if same.len() == digests.len() {
            run.completed(clock.now_ms());
        }
        Ok(Next::after(INTERVAL))
    }
}
