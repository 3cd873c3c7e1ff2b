//! Handlers of the calls about scheduled backups.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::backups::{BackupKey, Backups, ConfirmBackup, CreateBackupKey, DeleteBackupKey};
use mucura_identity::{AccountError, Accounts, backups};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] =
    &[Route::to::<CreateBackupKey>(), Route::to::<DeleteBackupKey>(), Route::to::<ConfirmBackup>()];

impl Handler for CreateBackupKey {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<BackupKey, AdminError> {
        let created = node.accounts.change(move |plan| {
            let admin = mucura_metadata::nodes(plan.view)?.into_values().map(|node| node.admin).collect();
            let key = backups::create_key(plan, &self.name)?;
            Ok(BackupKey { admin, access_key: key.access_key, secret_key: key.secret_key })
        });
        Ok(created.await?)
    }
}

impl Handler for DeleteBackupKey {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Deleted, AdminError> {
        let deleted = self.name.clone();
        node.accounts.change(move |plan| backups::delete_key(plan, &self.name)).await?;
        Ok(Deleted { deleted })
    }
}

impl Handler for ConfirmBackup {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Backups, AdminError> {
        node.accounts.change(backups::confirm).await?;
        Ok(node.accounts.read(describe).await?)
    }
}

pub(super) fn describe(accounts: &Accounts<'_>) -> Result<Backups, AccountError> {
    Ok(Backups { last_ms: backups::last(accounts)?.map(|at| at.0), keys: backups::key_names(accounts)? })
}
