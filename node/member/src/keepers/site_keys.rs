//! Background work that gets new site keys from other nodes, and has them used once all nodes have them.

use std::time::Duration;

use mucura_metadata::{NewSiteKey, SharedKeysRecord, UseSiteKey};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

use crate::site_keys::{OwnSiteKeys, has_key};

const LOOK: Duration = Duration::from_secs(1);
const PROPOSE: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct SiteKeysKeeper(pub(crate) OwnSiteKeys);

impl Work for SiteKeysKeeper {
    const KIND: WorkKind = WorkKind {
        name: "site-keys",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never {
            because: "a node could not read data that other nodes encrypt with a new site key",
        },
        rest_max: LOOK,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let own = &self.0;
        let (shared, nodes) = own.shared().await.map_err(StepFailed::new)?;
        let SharedKeysRecord { site_key, last_site_key, .. } = shared;
        for key in site_key.iter().chain(&last_site_key) {
            if !own.now().await.has(key) {
                own.get(Some(key), &nodes).await.map_err(StepFailed::new)?;
            }
        }
        own.use_site_key(site_key.as_ref()).await.map_err(StepFailed::new)?;
        if let Some(new) = last_site_key.filter(|new| site_key.as_ref() != Some(new))
            && *own.consensus.leader().borrow() == Some(own.node)
        {
            self.use_if_all_have(new).await?;
        }
        Ok(Next::after(LOOK))
    }
}

impl SiteKeysKeeper {
    async fn use_if_all_have(&self, new: NewSiteKey) -> Result<(), StepFailed> {
        let known = self.0.store.keys_of_nodes().await?;
        if !known.values().all(|keys| has_key(keys.as_ref(), &new)) {
            return Ok(());
        }
        let command = UseSiteKey(new.clone());
        let (_, outcome) = self.0.consensus.propose_one(command, PROPOSE).await.map_err(StepFailed::new)?;
        outcome.map_err(StepFailed::new)?;
        tracing::info!(number = new.number, "all nodes have the new site key; it is used from now on");
        Ok(())
    }
}
