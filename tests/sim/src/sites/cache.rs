//! What a run with one space checks about the copies that sites drop: none of them was the last, even after a rebuild.

use mucura_metadata::ListedVersion;
use mucura_metadata::search::Fate;
use tokio::time::sleep;

use super::faults::MetadataLoss;
use super::workload::{OPERATOR_LIMIT, Workload};
use crate::answer::{CacheAsk, RecoveryAsk};
use crate::choices::Choices;
use crate::node::Backup;
use crate::requests::{Ask, Reply};

/// What a run of many seeds with a small cache must meet.
pub(crate) const CACHE_EVENTS: [&str; 6] = [
    "fault: keeper moved",
    "fault: older peer upgraded",
    "cache hit",
    "upload that its writer has dropped",
    FOUND[0],
    FOUND[1],
];
const FOUND: [&str; 2] = ["data found after a rebuild", "data found after a rollback"];

impl Workload {
    /// The largest files never fit into these caches, and a dozen of the others fill them.
    pub(super) async fn shrink_caches(&self) -> Result<(), String> {
        let mut choices = Choices::new(self.seed, "caches");
        for site in 0..self.shape.sites() {
            self.set_cache(site, [0, 300_000, 600_000][choices.below(3)]).await?;
        }
        Ok(())
    }

    async fn set_cache(&self, site: usize, bytes: u64) -> Result<(), String> {
        let set = || self.console.ask(self.first(site), Ask::Cache(CacheAsk::Limit(bytes)));
        self.console.until("the cache has its size", set).await.map(drop)
    }

    /// Has all sites drop whatever they may.
    pub(super) async fn empty_caches(&self) -> Result<(), String> {
        for site in 0..self.shape.sites() {
            self.set_cache(site, 0).await?;
        }
        for site in 0..self.shape.sites() {
            let check = || self.console.ask(self.first(site), Ask::Cache(CacheAsk::CheckEmpty));
            if let Reply::Events(events) =
                self.console.until("a site has dropped its spare copies", check).await?
            {
                events.into_iter().for_each(|event| self.console.history.coverage.count(event));
            }
        }
        Ok(())
    }

    /// Makes a backup of a site while clients work, unless that site is to be rolled back.
    pub(super) async fn back_up(
        self,
        MetadataLoss { site, is_rollback }: MetadataLoss,
    ) -> Result<Option<Backup>, String> {
        if is_rollback {
            return Ok(None);
        }
        sleep(Choices::new(self.seed, "backup").millis(0..15_000)).await;
        let ask =
            || self.console.ask_within(self.first(site), Ask::Recovery(RecoveryAsk::BackUp), OPERATOR_LIMIT);
        match self.console.until("a backup is made", ask).await? {
            Reply::Backup(backup) => Ok(Some(backup)),
            other => Err(format!("a backup is {other:?}")),
        }
    }

    /// A site whose rollback a peer has revealed has a hold, which cannot end while it searches its drives.
    pub(super) async fn end_any_hold(&self, site: usize) -> Result<(), String> {
        let end = || async {
            match self.console.ask(self.first(site), Ask::Recovery(RecoveryAsk::EndHold)).await {
                Err(why) if !why.contains("there is no hold") => Err(why),
                _ => Ok(()),
            }
        };
        self.console.until("the hold ends", end).await
    }

    /// Rebuilds a site, or rolls it back if there is no backup, after which all sites must still have the versions `before`. Returns all that they have.
    pub(super) async fn rebuild(
        &self,
        site: usize,
        backup: Option<Backup>,
        before: &[ListedVersion],
    ) -> Result<Vec<ListedVersion>, String> {
        let (console, node) = (&self.console, self.first(site));
        let is_rollback = backup.is_none();
        console.history.event(&format!("--- site {} loses its metadata", site + 1));
        self.orders.rebuild(site, backup);
        let is_done = || async { self.orders.rebuild_due().map_or(Ok(()), |_| Err("it is not".to_owned())) };
        console.until("the metadata is replaced", is_done).await?;
        let has_searched = || async {
            match console.ask(node, Ask::Recovery(RecoveryAsk::State)).await? {
                Reply::Recovery(state) if state.hold.as_ref().is_some_and(|hold| !hold.is_searching) => {
                    Ok(state)
                }
                _ => Err("it is running".to_owned()),
            }
        };
        for finding in console.until("the search has ended", has_searched).await?.findings {
            console.history.event(&format!("report: {finding:?}"));
            if finding.fate == Fate::Completed {
                console.history.coverage.count(FOUND[usize::from(is_rollback)]);
            }
        }
        self.end_any_hold(site).await?;
        let after = self.converge().await?;
        // The hold has started again if it ended before the site had heard of the keeper.
        self.end_any_hold(site).await?;
        // The search may also have found an upload that was never acknowledged, and that overwrites a version.
        let is_known =
            |it: &ListedVersion, all: &[ListedVersion]| all.iter().any(|other| other.order == it.order);
        let is_replaced =
            |old: &ListedVersion| after.iter().any(|new| new.key == old.key && !is_known(new, before));
        match before.iter().find(|old| !is_known(old, &after) && !is_replaced(old)) {
            Some(lost) => Err(format!("the rebuild has lost {lost:?}")),
            None => Ok(after),
        }
    }
}
