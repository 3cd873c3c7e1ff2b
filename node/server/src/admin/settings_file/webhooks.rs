//! Plans the webhooks of a settings file.

use std::collections::BTreeSet;

use mucura_admin_api::calls::events::{QueueKind, ShareTarget};
use mucura_admin_api::calls::webhooks::{AddWebhook, RemoveWebhook, UpdateWebhook};
use mucura_admin_api::settings_file::WebhookSection;
use mucura_identity::{ROOT_NAME, ROOT_USER};
use mucura_metadata::{self as metadata, NewWebhook, OtherUsers, TargetUsers};

use super::planner::{Planner, Secret, lacking, missing_file};
use crate::admin::error::AdminError;
use crate::admin::events::ALL_USERS;

impl Planner<'_> {
    pub(super) fn plan_webhooks(&mut self) -> Result<(), AdminError> {
        for (name, section) in &self.file.webhooks {
            self.enter(&["webhooks", name, "users"]);
            let users = self.webhook_users(&section.users)?;
            self.enter(&["webhooks", name]);
            self.set_webhook(name.clone(), &WebhookSection { users, ..section.clone() })?;
        }
        for name in lacking(&self.site.webhooks, &self.file.webhooks) {
            self.enter(&["webhooks", name]);
            self.remove("its undelivered events are discarded", &RemoveWebhook { name: name.clone() });
        }
        Ok(())
    }

    /// The list in the form of an export.
    fn webhook_users(&self, users: &[String]) -> Result<Vec<String>, AdminError> {
        let users: BTreeSet<_> = users.iter().filter(|user| *user != ROOT_NAME).cloned().collect();
        if users.contains(ALL_USERS) {
            return Ok(vec![ALL_USERS.to_owned()]);
        }
        users.into_iter().map(|user| self.check_user(&user).map(|()| user)).collect()
    }

    fn set_webhook(&mut self, name: String, new: &WebhookSection) -> Result<(), AdminError> {
        let WebhookSection { url, secret_file, users } = new.clone();
        let old = self.site.webhooks.get(&name);
        let mut given =
            self.secret(secret_file.as_ref(), old.is_some_and(|old| old.secret_file.is_some()))?;
        let secret = if let Secret::Given(secret) = given { Some(secret.to_owned()) } else { None };
        crate::admin::webhooks::check(&name, &url, secret.as_deref())?;
        let Some((old, record)) = old.zip(metadata::webhook(self.accounts.view, &name)?) else {
            // Only the number of the users matters for the limits.
            let stand_ins =
                TargetUsers { owner: ROOT_USER, others: OtherUsers::Only(vec![ROOT_USER; users.len()]) };
            let trial =
                NewWebhook { name: name.clone(), url: url.clone(), sealed_secret: None, users: stand_ins };
            self.try_command(metadata::AddWebhook(trial).into())?;
            self.set(None, new, &AddWebhook { name, url, secret, users: Some(users), created: None });
            return Ok(());
        };
        match given {
            Secret::Stored if old.url != url => return Err(missing_file(&secret_file.unwrap_or_default())),
            Secret::Given(secret) if self.store.webhook_has_secret(&name, &record, secret)? => {
                given = Secret::Stored
            }
            _ => {}
        }
        self.set_with_secret(
            Some(&old.url),
            &new.url,
            given,
            &UpdateWebhook { name: name.clone(), url, secret },
        );
        self.enter(&["webhooks", &name, "users"]);
        self.set(Some(&old.users), &new.users, &ShareTarget { kind: QueueKind::Webhook, name, users });
        Ok(())
    }
}
