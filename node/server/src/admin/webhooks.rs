//! Handlers of the calls about webhooks.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::webhooks::{
    AddWebhook, ListWebhooks, RemoveWebhook, UpdateWebhook, Webhook, WebhookAdded, Webhooks,
};
use mucura_metadata::{EventTarget, WebhookRecord};
use mucura_s3_wire::time::iso8601;
use mucura_server_http::notify::check_url;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::events::other_users;
use crate::admin::handler::{Handler, Route};
use crate::admin::imports;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListWebhooks>(),
    Route::to::<AddWebhook>(),
    Route::to::<UpdateWebhook>(),
    Route::to::<RemoveWebhook>(),
];

const SECRET_BYTES_MAX: usize = 256;

impl Handler for ListWebhooks {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Webhooks, AdminError> {
        let webhooks = node.store.fresh(deadline).await?.webhooks().await?;
        let webhook = |(name, webhook): (String, WebhookRecord)| Webhook {
            name,
            url: webhook.url,
            signed: webhook.sealed_secret.is_some(),
            created: iso8601(webhook.created.0),
        };
        Ok(Webhooks { webhooks: webhooks.into_iter().map(webhook).collect() })
    }
}

impl Handler for AddWebhook {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<WebhookAdded, AdminError> {
        let secret = self.secret.as_deref();
        check(&self.name, &self.url, secret)?;
        let others = other_users(node, self.users.as_deref().unwrap_or_default()).await?;
        let secret = secret.map(str::as_bytes);
        node.store
            .add_webhook(&self.name, &self.url, secret, others, imports::time(self.created)?, deadline)
            .await?;
        let arn = format!("arn:mucura:sns:{}::{}", node.region, self.name);
        Ok(WebhookAdded { name: self.name, arn })
    }
}

impl Handler for UpdateWebhook {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Webhooks, AdminError> {
        let secret = self.secret.as_deref();
        check(&self.name, &self.url, secret)?;
        node.store.change_webhook(&self.name, &self.url, secret.map(str::as_bytes), deadline).await?;
        ListWebhooks {}.handle(node, deadline).await
    }
}

impl Handler for RemoveWebhook {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Deleted, AdminError> {
        node.store.remove_webhook(&self.name, deadline).await?;
        Ok(Deleted { deleted: self.name })
    }
}

pub(super) fn check(name: &str, url: &str, secret: Option<&str>) -> Result<(), AdminError> {
    if !EventTarget::is_name(name) {
        return Err(AdminError::invalid("a webhook name must have 1 to 80 letters, digits and - _ ."));
    }
    check_url(url).map_err(AdminError::invalid)?;
    if secret.is_some_and(|secret| !(1..=SECRET_BYTES_MAX).contains(&secret.len())) {
        return Err(AdminError::invalid(format!("a secret must have 1 to {SECRET_BYTES_MAX} bytes")));
    }
    Ok(())
}
