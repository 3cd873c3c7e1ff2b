//! Notes what operators say about nodes: in which rack they stand, and whether they should vote.

use mucura_metadata::{LabelNodes, NodeLabel};
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::store::Store;

impl Store {
    /// Labels all of these nodes or none. The leader then moves shards and votes as the labels call for.
    ///
    /// # Errors
    /// Rejected: no such node.
    pub async fn label_nodes(
        &self,
        nodes: Vec<NodeId>,
        label: NodeLabel,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        self.metadata().gateway.repeatable(LabelNodes { nodes, label }, deadline).await
    }
}
