//! The background job that applies the limits on traffic, and tells the other nodes this node's demand.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_mesh::Mesh;
use mucura_metadata::nodes;
use mucura_metadata::usage::Rates;
use tokio::time::Instant;

use crate::shards::{Method, encode};
use crate::site::metadata::SiteMetadata;
use crate::throttling::RateLimits;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const ROUND: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct DivideRates {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) mesh: Mesh,
    pub(crate) limits: Arc<RateLimits>,
}

impl Work for DivideRates {
    const KIND: WorkKind = WorkKind {
        name: "throttling",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "the nodes would not divide the limits on traffic" },
        rest_max: ROUND,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let (next, site, own) = (Instant::now() + ROUND, self.metadata.site, self.metadata.node);
        // While the metadata cannot be read, the limits stay as they are.
        let report =
            self.limits.next_round(self.metadata.read(move |view| Rates::read(view, site)).await.ok());
        if !report.is_empty() {
            let report = Bytes::from(encode(&report));
            let others =
                self.metadata.read(nodes).await.unwrap_or_default().into_keys().filter(|node| *node != own);
            // A node that misses reports takes a larger portion. That is better than delaying anybody for it.
            join_all(others.map(|node| self.mesh.call(node, Method::Demand as u16, report.clone(), next)))
                .await;
        }
        Ok(Next::Idle(next))
    }
}
