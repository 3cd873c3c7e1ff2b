//! Carries out what the operator asks about pools, storage classes and back ends.

use std::collections::BTreeSet;

use mucura_metadata::placement::{backends, blob_garbage, blobs_from, pools_of_drives};
use mucura_metadata::{ExecuteError, View};
use mucura_store::{Apply, PlacementChange};
use mucura_types::{DriveId, Endpoint, Timestamp};

use super::Handler;
use crate::requests::{Failure, Reply};

#[derive(Clone, Debug)]
pub(crate) enum MoveAsk {
    AddBackend(&'static str),
    RemoveBackend(&'static str),
    SetPool(&'static str, BTreeSet<DriveId>),
    Change(PlacementChange),
    ScrubBackends,
    /// List the ids of the blobs that bodies are read from.
    ListLiveBlobs,
    /// Count the records of blobs. This fails unless all objects are where they belong, and no blob is damaged.
    CountSettledBlobs,
}

fn live_blobs(view: &dyn View) -> Result<Vec<String>, ExecuteError> {
    let mut live = Vec::new();
    for backend in backends(view)?.into_keys() {
        let garbage = blob_garbage(view, backend, Timestamp(0)..=Timestamp(u64::MAX), usize::MAX)?;
        let ids = blobs_from(view, backend, None, usize::MAX)?.into_iter().map(|(id, _)| id);
        live.extend(
            ids.filter(|id| garbage.iter().all(|item| item.write != id.write)).map(|id| id.to_string()),
        );
    }
    Ok(live)
}

impl Handler {
    /// The number of drives that are not in the default pool.
    pub(super) async fn pooled_drives(&self) -> Result<usize, Failure> {
        let pools = self.consensus.read(|view, _| pools_of_drives(view)).await.map_err(super::refused)?;
        Ok(pools.map_err(|error| Failure::Wrong(error.to_string()))?.len())
    }

    pub(super) async fn placement(&self, ask: MoveAsk) -> Result<Reply, Failure> {
        self.change_placement(ask).await.map_err(|error| Failure::Refused(error.to_string()))
    }

    async fn change_placement(
        &self,
        ask: MoveAsk,
    ) -> Result<Reply, Box<dyn std::error::Error + Send + Sync>> {
        let store = &self.store;
        store.fresh(self.deadline).await?;
        let backends = store.backends(false).await?;
        let exists = |name| backends.iter().any(|backend| backend.record.name == name);
        match ask {
            MoveAsk::AddBackend(name) if !exists(name) => {
                let endpoint = Endpoint::Directory { path: format!("/{name}") };
                store.add_backend(name.to_owned(), endpoint, String::new()).await?;
            }
            MoveAsk::RemoveBackend(name) if exists(name) => drop(store.remove_backend(name).await?),
            MoveAsk::AddBackend(_) | MoveAsk::RemoveBackend(_) => {}
            MoveAsk::SetPool(pool, drives) => {
                drop(store.set_pool(pool.to_owned(), drives, Apply::Always).await?)
            }
            MoveAsk::Change(change) => drop(store.change_placement(change, Apply::IfSafe).await?),
            MoveAsk::ScrubBackends => drop(store.run_work("backend-scrub", self.deadline).await?),
            MoveAsk::ListLiveBlobs => {
                return Ok(Reply::Names(self.consensus.read(|view, _| live_blobs(view)).await??));
            }
            MoveAsk::CountSettledBlobs => {
                let (status, stored) =
                    (store.placement().await?, backends.iter().map(|backend| backend.stored));
                if !status.is_settled || stored.clone().any(|sum| sum.damaged > 0) {
                    return Err(format!(
                        "{:?} is queued, {:?} is stored",
                        status.queued,
                        Vec::from_iter(stored)
                    )
                    .into());
                }
                return Ok(Reply::Pending(usize::try_from(stored.map(|sum| sum.blobs).sum::<u64>())?));
            }
        }
        Ok(Reply::Done)
    }
}
