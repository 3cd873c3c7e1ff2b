//! Divides the buckets of a background job among the nodes. The leader notes in the metadata which nodes take part, so that
//! all nodes agree even if they cannot all reach each other.

use mucura_metadata::{Record, Version, format_version};
use mucura_types::{BucketId, NodeId};
use serde::{Deserialize, Serialize};

use crate::error::StoreError;
use crate::store::Store;

/// Before this format version, the leader may run a program that does all the work itself.
const DIVISION_FORMAT: u32 = 10;
/// The most nodes that fit into the record of a job's progress.
const NODES_MAX: usize = 200;

/// The nodes that share a job. There are none while the job has nothing to do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Division(Vec<NodeId>);

impl Record for Division {
    const NAME: &str = "division of a job";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl Division {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The node that works on a bucket. When a node comes or goes, only its own buckets change hands.
    pub fn node_of(&self, bucket: BucketId) -> Option<NodeId> {
        let rank = |node: &NodeId| {
            *blake3::hash([node.0.to_be_bytes(), bucket.0.to_be_bytes()].as_flattened()).as_bytes()
        };
        self.0.iter().copied().max_by_key(rank)
    }
}

impl Store {
    pub fn node(&self) -> NodeId {
        self.config().node
    }

    pub fn is_leader(&self) -> bool {
        *self.metadata().consensus.leader().borrow() == Some(self.node())
    }

    /// How a job is divided, by this node's copy of the metadata.
    ///
    /// # Errors
    /// `Unavailable`: the metadata cannot be read.
    pub async fn division(&self, job: &str) -> Result<Division, StoreError> {
        if self.metadata().look_up(format_version).await? < DIVISION_FORMAT {
            return Ok(Division(Vec::from_iter(self.is_leader().then_some(self.node()))));
        }
        Ok(self.metadata().noted_or_anew(&note_name(job)).await?.unwrap_or_default())
    }

    /// Divides a job among the nodes that this one is connected to. Only the leader calls this.
    ///
    /// # Errors
    /// `Unavailable`, `TimedOut`: the metadata cannot be read or changed.
    pub async fn divide(&self, job: &str, has_work: bool) -> Result<(), StoreError> {
        let peers = self.peers().into_iter().filter(|peer| peer.connected).map(|peer| peer.node);
        let mut nodes: Vec<NodeId> =
            peers.take(NODES_MAX).chain([self.node()]).filter(|_| has_work).collect();
        nodes.sort_unstable();
        let division = Division(nodes);
        if self.metadata().look_up(format_version).await? >= DIVISION_FORMAT
            && self.division(job).await? != division
        {
            self.metadata().note(&note_name(job), &division).await?;
        }
        Ok(())
    }
}

fn note_name(job: &str) -> String {
    format!("nodes of {job}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_divided_evenly_and_only_those_of_a_lost_node_change_hands() {
        let [six, five] = [6, 5].map(|nodes| Division((1..=nodes).map(NodeId).collect()));
        let buckets = || (1..=5000).map(BucketId);
        for node in (1..=6).map(NodeId) {
            assert!(buckets().filter(|bucket| six.node_of(*bucket) == Some(node)).count() < 1000);
        }
        assert!(
            buckets().all(|bucket| six.node_of(bucket) == five.node_of(bucket)
                || six.node_of(bucket) == Some(NodeId(6)))
        );
    }
}
