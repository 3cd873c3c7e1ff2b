//! Keeps the records of the operations that the file layer runs.

use mucura_metadata::operations::{EntryPage, FORMAT_VERSION, OperationGrant, OperationId, Task};
use mucura_metadata::{AddOperationPage, BeginOperation, ChangeOperation, OperationChange, format_version};
use mucura_types::{NodeId, Timestamp};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::store::Store;

/// The name of the background job that runs operations.
pub const OPERATIONS_JOB: &str = "operations";

impl Store {
    pub fn own_node(&self) -> NodeId {
        self.metadata().node
    }

    /// Records an operation, which this node then runs. After a failure it either runs completely or not at all.
    /// `ran_since` is as in [`BeginOperation`].
    pub async fn begin_operation(
        &self,
        (id, task): (OperationId, Task),
        grant: OperationGrant,
        pages: Vec<EntryPage>,
        ran_since: Option<Timestamp>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let (gateway, mut pages) = (&self.metadata().gateway, pages.into_iter());
        let page = pages.next().unwrap_or_default();
        gateway
            .once(BeginOperation { id, task, grant, node: self.own_node(), page, ran_since }, deadline)
            .await?;
        for (number, page) in (1..).zip(pages) {
            gateway.once(AddOperationPage { id, number, page }, deadline).await?;
        }
        self.runner().bell(OPERATIONS_JOB).ring();
        Ok(())
    }

    pub async fn change_operation(
        &self,
        id: OperationId,
        change: OperationChange,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let is_resumed = matches!(change, OperationChange::Resume { .. });
        self.metadata().gateway.once(ChangeOperation { id, change }, deadline).await?;
        if is_resumed {
            self.runner().bell(OPERATIONS_JOB).ring();
        }
        Ok(())
    }
}

impl Fresh {
    /// Whether the site's format version allows records of operations.
    pub async fn records_operations(&self) -> Result<bool, StoreError> {
        Ok(self.read(format_version).await? >= FORMAT_VERSION)
    }
}
