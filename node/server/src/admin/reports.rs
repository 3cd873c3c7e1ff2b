//! Handlers of the calls that report usage by day, and space for the grid.

use mucura_admin_api::calls::reports::{GetStorageReport, GetUsageReport, StorageReport, UsageReport};
use mucura_console::describe::quotas::consumer;
use mucura_console::describe::reports::{self, Subjects};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<GetUsageReport>(), Route::to::<GetStorageReport>()];

impl Handler for GetUsageReport {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UsageReport, AdminError> {
        let read = node.accounts.read(move |accounts| {
            let subjects = match &self.name {
                Some(name) => Subjects::Only(vec![consumer(accounts, self.kind, name)?]),
                None => Subjects::All(self.kind),
            };
            reports::usage(accounts, &subjects, [&self.from, &self.to, &self.place].map(Option::as_deref))
        });
        Ok(read.await?)
    }
}

impl Handler for GetStorageReport {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<StorageReport, AdminError> {
        Ok(reports::storage(&node.accounts, &node.s3.config().url).await?)
    }
}
