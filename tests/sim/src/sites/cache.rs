//! What a run with one space checks about the copies that sites drop: none of them was the last, even after a rebuild.

use mucura_metadata::ListedVersion;
use mucura_metadata::search::Fate;
use tokio::time::sleep;

use super::workload::{OPERATOR_LIMIT, REST, Workload};
use crate::answer::{CacheAsk, RecoveryAsk};
use crate::choices::Choices;
use crate::node::Backup;
use crate::requests::{Ask, Reply};

/// What a run of many seeds with a small cache must meet.
pub(crate) const CACHE_EVENTS: [&str; 5] =
    ["fault: keeper moved", "cache hit", "upload that its writer has dropped", REBUILT, FOUND];
const REBUILT: &str = "site rebuilt";
const FOUND: &str = "data found after a rebuild";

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

    /// Makes a backup of a site while clients work.
    pub(super) async fn back_up(self, site: usize) -> Result<Backup, String> {
        sleep(Choices::new(self.seed, "backup").millis(0..15_000)).await;
        let ask =
            || self.console.ask_within(self.first(site), Ask::Recovery(RecoveryAsk::BackUp), OPERATOR_LIMIT);
        match self.console.until("a backup is made", ask).await? {
            Reply::Backup(backup) => Ok(backup),
            other => Err(format!("a backup is {other:?}")),
        }
    }

    /// Rebuilds a site, after which all sites must still have the versions `before`. Returns all that they have.
    pub(super) async fn rebuild(
        &self,
        site: usize,
        backup: Backup,
        before: &[ListedVersion],
    ) -> Result<Vec<ListedVersion>, String> {
        let (console, node) = (&self.console, self.first(site));
        console.history.event(&format!("--- site {} is rebuilt", site + 1));
        console.history.coverage.count(REBUILT);
        self.orders.rebuild(site, backup);
        sleep(REST).await;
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
                console.history.coverage.count(FOUND);
            }
        }
        console.until("the hold ends", || console.ask(node, Ask::Recovery(RecoveryAsk::EndHold))).await?;
        let after = self.converge().await?;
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
