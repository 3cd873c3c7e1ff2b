//! The handler of the call that lists the trash of a bucket.

use mucura_admin_api::calls::trash::{ListTrash, Trash};
use mucura_console::describe::trash;
use mucura_identity::Caller;
use mucura_identity::trash::TrashGrant;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ListTrash>()];

impl Handler for ListTrash {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Trash, AdminError> {
        let read = node.accounts.read(move |accounts| {
            let prefix = self.prefix.as_deref().unwrap_or_default();
            trash::list(
                accounts,
                &TrashGrant::new(accounts, &Caller::root(accounts), &self.bucket, prefix)?,
                self.place.as_deref(),
            )
        });
        Ok(read.await?)
    }
}
