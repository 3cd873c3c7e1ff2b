//! Races the removal of a manager, the deletion of a bucket, restores and quota changes against writes and visits.

use std::time::Duration;

use mucura_types::GroupRole;
use tokio::time::sleep;

use super::{OPERATIONS, Tenants};
use crate::answer::{RESTORED, StorageAsk, TRASH_IS_FULL, TenantAsk};
use crate::choices::Choices;
use crate::node::GRACE_S;

/// The user whose script deletes her bucket. It is not replicated.
const CLEANER: &str = "cy";
/// The user whose job keeps rewriting a file at all sites.
const RUNAWAY: &str = "dee";
/// The user who does the same when all faults are over, in a bucket that is not replicated.
const LATE_RUNAWAY: &str = "fay";
const QUOTAS: [u64; 2] = [20_000, 30_000];
const THESIS: StorageAsk = StorageAsk::Put("thesis", 2000);
const CHECKPOINT: StorageAsk = StorageAsk::Put("checkpoint", 7000);

impl Tenants {
    async fn store(&self, node: usize, user: &'static str, ask: StorageAsk) -> Result<Vec<String>, String> {
        self.ask(node, TenantAsk::Storage(user, ask)).await
    }

    /// With one space, a takeover may have moved the home of a personal bucket.
    async fn store_at_home(&self, user: &'static str, ask: StorageAsk) -> Result<(), String> {
        let mut errors = Vec::new();
        for site in 0..self.sites.len() {
            match self.store(self.nodes(site)[0], user, ask).await {
                Ok(_) => return Ok(()),
                Err(why) => errors.push(why),
            }
        }
        Err(errors.join("; "))
    }

    /// Repeats a request at the first site until it succeeds.
    async fn insist(&self, user: &'static str, ask: StorageAsk) -> Result<Vec<String>, String> {
        self.console
            .until(&format!("{user} has done {ask:?}"), || self.store(self.nodes(0)[0], user, ask))
            .await
    }

    /// Gives each user a deleted file. Returns the secret of the manager's link.
    pub(super) async fn set_up_guarantees(&self) -> Result<String, String> {
        for user in [CLEANER, RUNAWAY, LATE_RUNAWAY] {
            self.ask(0, TenantAsk::CreateUser(user, user == RUNAWAY)).await?;
            self.insist(user, StorageAsk::LimitBytes(QUOTAS[0])).await?;
        }
        for user in [CLEANER, RUNAWAY] {
            self.insist(user, THESIS).await?;
            self.insist(user, StorageAsk::Delete("thesis")).await?;
        }
        self.ask(0, TenantAsk::CreateGroup).await?;
        Ok(self.ask(0, TenantAsk::LinkGroup).await?.concat())
    }

    /// Runs until all faults are over.
    pub(super) async fn race(&self, secret: &str) -> Result<(), String> {
        let (link, bucket, restores, ()) =
            tokio::join!(self.remove_manager(secret), self.delete_bucket(), self.restore(), self.rewrite());
        link.and(bucket).and(restores)
    }

    /// An acknowledged removal must stop the manager's link at the next request to any node of that site.
    async fn remove_manager(&self, secret: &str) -> Result<(), String> {
        let mut choices = Choices::new(self.seed, "group");
        while !self.console.shared.is_healed() {
            sleep(choices.millis(500..3000)).await;
            let role = [None, Some(GroupRole::Writer), Some(GroupRole::Manager)][choices.below(3)];
            let is_set = self.ask(self.any_node(0, &mut choices), TenantAsk::SetRole(role)).await.is_ok();
            if is_set && role != Some(GroupRole::Manager) {
                self.console.history.coverage.count(OPERATIONS[3]);
                let node = self.any_node(0, &mut choices);
                if self.ask(node, TenantAsk::OpenLink(secret.to_owned())).await.is_ok() {
                    return Err(format!("node{} opens a link whose maker is no longer a manager", node + 1));
                }
            }
        }
        Ok(())
    }

    /// The trash always has a version, so the bucket must stay.
    async fn delete_bucket(&self) -> Result<(), String> {
        let mut choices = Choices::new(self.seed, "cleaner");
        while !self.console.shared.is_healed() {
            sleep(choices.millis(500..2500)).await;
            let [first, second] = [(); 2].map(|()| self.any_node(0, &mut choices));
            if self.store(first, CLEANER, StorageAsk::Put("last", 1)).await.is_err() {
                continue;
            }
            let delay = choices.millis(0..8);
            let of_bucket = async {
                sleep(delay).await;
                self.store(second, CLEANER, StorageAsk::DeleteBucket).await
            };
            let (_, deleted) =
                tokio::join!(self.store(first, CLEANER, StorageAsk::Delete("last")), of_bucket);
            self.console.history.coverage.count(OPERATIONS[4]);
            if deleted.is_ok() {
                return Err(format!("node{} has deleted a bucket with a protected trash", second + 1));
            }
        }
        Ok(())
    }

    /// Keeps the trash full from all sites, while an operator changes the quota.
    async fn rewrite(&self) {
        let mut choices = Choices::new(self.seed, "job");
        while !self.console.shared.is_healed() {
            sleep(choices.millis(100..700)).await;
            let (site, quota) = (choices.below(self.sites.len()), QUOTAS[choices.below(2)]);
            let (site, ask) = match choices.below(10) {
                0 => (0, TenantAsk::Storage(RUNAWAY, StorageAsk::LimitBytes(quota))),
                1 => (0, TenantAsk::PublishQuotas),
                _ => (site, TenantAsk::Storage(RUNAWAY, CHECKPOINT)),
            };
            self.ask(self.any_node(site, &mut choices), ask).await.ok();
        }
    }

    async fn restore(&self) -> Result<(), String> {
        let mut choices = Choices::new(self.seed, "author");
        while !self.console.shared.is_healed() {
            sleep(choices.millis(500..3000)).await;
            let node = self.any_node(choices.below(self.sites.len()), &mut choices);
            match self
                .store(node, RUNAWAY, StorageAsk::Restore("thesis"))
                .await
                .map(|outcome| outcome.concat())
                .as_deref()
            {
                Ok(TRASH_IS_FULL) => {
                    return Err(format!("node{} refuses a restore because the trash is full", node + 1));
                }
                Ok(RESTORED) => self.console.history.coverage.count(OPERATIONS[5]),
                Ok(_) | Err(_) => {}
            }
            self.store(node, RUNAWAY, StorageAsk::Delete("thesis")).await.ok();
        }
        Ok(())
    }

    /// Checks on a healed site that a trash above its ceiling keeps a deleted file, and then lets the trashes expire.
    pub(super) async fn check_full_trash(&self) -> Result<(), String> {
        self.insist(LATE_RUNAWAY, THESIS).await?;
        self.insist(LATE_RUNAWAY, StorageAsk::Delete("thesis")).await?;
        for _ in 0..8 {
            self.store(self.nodes(0)[0], LATE_RUNAWAY, CHECKPOINT).await.ok();
        }
        sleep(Duration::from_secs(GRACE_S + 4)).await;
        let trash: u64 = self.insist(LATE_RUNAWAY, StorageAsk::Usage).await?[1].parse().unwrap_or(u64::MAX);
        let outcome = self.insist(LATE_RUNAWAY, StorageAsk::Restore("thesis")).await?.concat();
        if outcome != RESTORED {
            return Err(format!(
                "a deleted file cannot be restored from a trash of {trash} bytes: {outcome}"
            ));
        }
        // While clocks differ, the trash may not have been cut back yet.
        if trash <= QUOTAS[0] {
            self.console.history.coverage.count(OPERATIONS[6]);
        }
        for user in [CLEANER, LATE_RUNAWAY] {
            let end = || self.store_at_home(user, StorageAsk::EndTrashPeriod);
            self.console.until(&format!("the trash period of {user} has ended"), end).await?;
        }
        if self.sites.len() == 1 {
            self.insist(RUNAWAY, StorageAsk::EndTrashPeriod).await?;
        }
        Ok(())
    }
}
