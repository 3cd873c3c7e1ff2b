//! Event notifications: the webhooks that operators allow, and the queues of events that wait for delivery.

use bytes::Bytes;
use mucura_identity::ROOT_USER;
use mucura_metadata as metadata;
use mucura_metadata::{
    AddWebhook, ChangeWebhook, Completion, DropEvents, Event, EventTarget, ImportWebhook, NewWebhook,
    OtherUsers, RemoveWebhook, SetTargetUsers, TargetUsers, WebhookRecord,
};
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::site::metadata::SiteMetadata;
use crate::store::Store;

/// How many events wait for a target, and how many it lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueStatus {
    pub target: EventTarget,
    /// Events that wait to be delivered.
    pub waiting: u64,
    /// When the oldest of the waiting events happened.
    pub oldest: Option<Timestamp>,
    /// Events that were dropped because too many waited.
    pub lost: u64,
    pub users: TargetUsers,
}

impl Store {
    /// Allows buckets of `others`, and those of the operator, to send events to a webhook. `secret` is stored
    /// encrypted and handed to the [`Courier`](crate::Courier), which alone decides what is signed with it.
    ///
    /// # Errors
    /// Rejected: the name is taken or cannot be one, or there are too many.
    pub async fn add_webhook(
        &self,
        name: &str,
        url: &str,
        secret: Option<&[u8]>,
        others: OtherUsers,
        created: Option<Timestamp>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let sealed_secret = self.seal_webhook_secret(name, secret)?;
        let users = TargetUsers { owner: ROOT_USER, others };
        let new = NewWebhook { name: name.to_owned(), url: url.to_owned(), sealed_secret, users };
        match created {
            None => self.metadata().gateway.once(AddWebhook(new), deadline).await,
            Some(created) => {
                self.metadata().gateway.once(ImportWebhook { webhook: new, created }, deadline).await
            }
        }
    }

    /// Replaces the URL and the secret of a webhook, and keeps its waiting events.
    pub async fn change_webhook(
        &self,
        name: &str,
        url: &str,
        secret: Option<&[u8]>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let sealed_secret = self.seal_webhook_secret(name, secret)?;
        let command = ChangeWebhook { name: name.to_owned(), url: url.to_owned(), sealed_secret };
        self.metadata().gateway.once(command, deadline).await
    }

    pub fn webhook_has_secret(
        &self,
        name: &str,
        record: &WebhookRecord,
        secret: &str,
    ) -> Result<bool, StoreError> {
        Ok(self.node_keys().webhook_secret(name, record)?.as_deref() == Some(secret.as_bytes()))
    }

    fn seal_webhook_secret(&self, name: &str, secret: Option<&[u8]>) -> Result<Option<Bytes>, StoreError> {
        let seal = |secret| {
            self.node_keys().site_keys().seal(purpose(name).as_bytes(), secret, &*self.runtime().entropy)
        };
        Ok(secret.map(seal).transpose()?.map(Into::into))
    }

    /// Replaces the list of users besides the owner whose buckets may send events to a queue or a webhook.
    ///
    /// # Errors
    /// Rejected: there is no such target, or the list is too long.
    pub async fn set_target_users(
        &self,
        target: EventTarget,
        others: OtherUsers,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let command = SetTargetUsers { target, others };
        self.metadata().gateway.once(command, deadline).await
    }

    /// Removes a webhook and the events that wait for it.
    ///
    /// # Errors
    /// Rejected: there is no webhook of this name. After `TimedOut` the caller must call again, to remove
    /// what is left.
    pub async fn remove_webhook(&self, name: &str, deadline: Instant) -> Result<(), StoreError> {
        let command = || RemoveWebhook { name: name.to_owned() };
        while self.metadata().gateway.once(command(), deadline).await? == Completion::More {}
        Ok(())
    }

    /// Removes the events of a queue up to the number `through`, because their receiver has them.
    ///
    /// # Errors
    /// `Unavailable`, `TimedOut`; the caller may try again.
    pub async fn drop_events(
        &self,
        target: &EventTarget,
        through: u64,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        self.metadata().drop_events(target, through, deadline).await
    }
}

impl SiteMetadata {
    pub(crate) async fn drop_events(
        &self,
        target: &EventTarget,
        through: u64,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let command = || DropEvents { target: target.clone(), through };
        while self.gateway.repeatable(command(), deadline).await? == Completion::More {}
        Ok(())
    }
}

impl NodeKeys {
    /// The secret of a webhook, decrypted; `None` if it has none.
    pub(crate) fn webhook_secret(
        &self,
        name: &str,
        record: &WebhookRecord,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let open = |sealed| self.site_keys().open(purpose(name).as_bytes(), sealed);
        record.sealed_secret.as_deref().map(open).transpose()
    }
}

/// The purpose for which the site key encrypts the secret of a webhook.
fn purpose(name: &str) -> String {
    format!("webhook {name}")
}

impl Fresh {
    /// The webhooks that operators allow, by name.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn webhooks(&self) -> Result<Vec<(String, WebhookRecord)>, StoreError> {
        self.read(metadata::webhooks).await
    }

    /// All queues: those that are read through the admin API, and those of webhooks.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn queues(&self) -> Result<Vec<QueueStatus>, StoreError> {
        self.read(|view| {
            let mut found = Vec::new();
            for (target, queue) in metadata::queues(view)? {
                let oldest = metadata::events(view, &target, queue.first, 1)?;
                // Rows of both kinds are written together.
                let Some(users) = metadata::target_users(view, &target)? else { continue };
                found.push(QueueStatus {
                    waiting: queue.waiting(),
                    oldest: oldest.first().map(|(_, event)| event.at()),
                    lost: queue.lost,
                    users,
                    target,
                });
            }
            Ok(found)
        })
        .await
    }

    /// Up to `max` events of a queue that have numbers above `after`, each with its number; `None` if there
    /// is no such queue.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn events(
        &self,
        target: EventTarget,
        after: u64,
        max: usize,
    ) -> Result<Option<Vec<(u64, Event)>>, StoreError> {
        self.read(move |view| {
            let Some(queue) = metadata::queue(view, &target)? else { return Ok(None) };
            let from = queue.first.max(after.saturating_add(1));
            metadata::events(view, &target, from, max).map(Some)
        })
        .await
    }
}
