//! Handlers of the calls about access keys.
//!
//! Before format version 3 a site has only plain keys, which the store manages.

use crate::admin::users::find_user;
use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::keys::{
    CreateKey, DeleteKey, KeyCreated, KeySet, Keys, ListKeys, SetKeyEnabled,
};
use mucura_console::describe;
use mucura_identity::keys::{self, KeyInfo, KeyRequest};
use mucura_identity::{AccountError, Plan, users};
use mucura_metadata::Rejection;
use mucura_people::ServiceError;
use mucura_types::UserId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListKeys>(),
    Route::to::<CreateKey>(),
    Route::to::<SetKeyEnabled>(),
    Route::to::<DeleteKey>(),
];

impl Handler for ListKeys {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Keys, AdminError> {
        Ok(node
            .accounts
            .read(move |accounts| describe::keys(accounts, &users::named(accounts, &self.user)?))
            .await?)
    }
}

impl Handler for CreateKey {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<KeyCreated, AdminError> {
        let id = find_user(node, &self.user).await?;
        let request = describe::key_request(self.name.unwrap_or_default(), self.lifetime_s, self.scope);
        let is_plain = request == KeyRequest::default();
        match node.accounts.change(move |plan| keys::create_for(plan, id, &request)).await {
            Err(ServiceError::Account(AccountError::NotEnabled)) if is_plain => {
                let new = node.store.create_key(id, deadline).await?;
                Ok(KeyCreated {
                    id: id.canonical(node.store.site()).to_string(),
                    access_key: new.access_key,
                    secret_key: new.secret_key,
                    expires: None,
                })
            }
            created => Ok(describe::created_key(created?)),
        }
    }
}

impl Handler for SetKeyEnabled {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<KeySet, AdminError> {
        let Self { access_key, enabled } = self;
        if !change_key(node, &access_key, move |plan, user, key| keys::set_enabled(plan, user, key, enabled))
            .await?
        {
            node.store.set_key_enabled(&access_key, enabled, deadline).await?;
        }
        Ok(KeySet { access_key, enabled })
    }
}

impl Handler for DeleteKey {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Deleted, AdminError> {
        if !change_key(node, &self.access_key, keys::delete).await? {
            node.store.delete_key(&self.access_key, deadline).await?;
        }
        Ok(Deleted { deleted: self.access_key })
    }
}

/// Changes a key of any user. Returns `false` if the site has no accounts yet.
async fn change_key(
    node: &Node,
    access_key: &str,
    change: impl Fn(&mut Plan<'_>, UserId, &str) -> Result<(), AccountError> + Send + Sync + 'static,
) -> Result<bool, AdminError> {
    let access_key = access_key.to_owned();
    let changed = node.accounts.change(move |plan| {
        let found = KeyInfo::find(plan, &access_key)?;
        found.map(|(user, _)| change(plan, user.id, &access_key)).transpose()
    });
    match changed.await {
        Err(ServiceError::Account(AccountError::NotEnabled)) => Ok(false),
        changed => changed?.map(|()| true).ok_or_else(|| Rejection::NoSuchAccessKey.into()),
    }
}
