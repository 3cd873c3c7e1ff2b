//! The handler of the call that lists the trash of a bucket.

use mucura_admin_api::calls::trash::{ListTrash, Trash};
use mucura_console::describe::trash;
use mucura_identity::quotas::bucket_named;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ListTrash>()];

impl Handler for ListTrash {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Trash, AdminError> {
        let read = node.accounts.read(move |accounts| {
            trash::list(
                accounts,
                bucket_named(accounts, &self.bucket)?.id,
                self.prefix.as_deref(),
                self.place.as_deref(),
            )
        });
        Ok(read.await?)
    }
}
