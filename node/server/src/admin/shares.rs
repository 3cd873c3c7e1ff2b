//! Handlers of the calls about the shares and links of users and groups.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::shares::{ListShares, RevokeShare, Shares};
use mucura_console::describe;
use mucura_identity::{AccountError, Accounts, links, shares, users};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ListShares>(), Route::to::<RevokeShare>()];

fn owner(accounts: &Accounts<'_>, name: &str) -> Result<UserId, AccountError> {
    Ok(users::find(accounts, name)?.ok_or_else(|| AccountError::NoSuchUser(name.to_owned()))?.id)
}

impl Handler for ListShares {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Shares, AdminError> {
        let read = node.accounts.read(move |accounts| {
            let id = owner(accounts, &self.owner)?;
            let mut all = describe::shares::shares(
                accounts,
                &Vec::from_iter(
                    shares::all_of_owner(accounts, id)?.into_iter().filter(|it| !it.was_deleted()),
                ),
                &shares::received(accounts, &[id], None)?,
            )?;
            all.received.extend(describe::shares::received_elsewhere(accounts, &[id])?);
            Ok(all)
        });
        Ok(read.await?)
    }
}

impl Handler for RevokeShare {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Deleted, AdminError> {
        let change = node.accounts.change(move |plan| {
            let candidates = match &self.owner {
                Some(name) => shares::all_of_owner(plan, owner(plan, name)?)?,
                None => Vec::from_iter(links::with_url(plan, &self.id)?),
            };
            shares::revoke(plan, candidates, &self.id)
        });
        Ok(Deleted { deleted: change.await? })
    }
}
