//! The operator of the scenario `--moves`, who keeps sending all objects to another pool, erasure code or back end.

use std::time::Duration;

use mucura_metadata::VersionId;
use mucura_metadata::placement::{DEFAULT_POOL, STANDARD_CLASS};
use mucura_store::PlacementChange;
use mucura_types::Profile;
use tokio::time::sleep;

use crate::answer::MoveAsk;
use crate::backends::{BACKENDS, Outage, SimBackends, Step};
use crate::choices::Choices;
use crate::console::Console;
use crate::node::drive_dir;
use crate::requests::{Ask, Reply};

/// The second drive of each node is in this pool, if the run has one.
const POOL: &str = "fast";
const SCRUB_INTERVAL: Duration = Duration::from_secs(8);
const WATCH_INTERVAL: Duration = Duration::from_millis(500);
const LIMIT: Duration = Duration::from_secs(30);

/// What many runs of this scenario must meet.
pub(crate) fn to_meet() -> Vec<String> {
    let crashes = Step::ALL.into_iter().map(|step| format!("crash at {step:?}"));
    let outages = Outage::ALL.into_iter().map(|outage| format!("back ends {outage:?}"));
    let others =
        ["class on a back end", "class in a pool", "class with another code", "class reset", "re-encoding"];
    crashes.chain(outages).chain(others.into_iter().chain(["orphan swept"]).map(str::to_owned)).collect()
}

#[derive(Clone)]
pub(crate) struct Moves {
    pub(crate) seed: u64,
    pub(crate) console: Console,
    pub(crate) backends: SimBackends,
    pub(crate) has_pool: bool,
}

pub(crate) fn to_backend(backend: &str) -> PlacementChange {
    PlacementChange::ClassOnBackend {
        class: STANDARD_CLASS.to_owned(),
        backend: backend.to_owned(),
        takes_locked: true,
    }
}

fn to_pool(pool: &str, code: Option<Profile>) -> PlacementChange {
    PlacementChange::ClassOnDrives { class: STANDARD_CLASS.to_owned(), pool: pool.to_owned(), code }
}

impl Moves {
    async fn ask(&self, node: usize, ask: MoveAsk) -> Result<Reply, String> {
        self.console.ask_within(node, Ask::Move(ask), LIMIT).await
    }

    async fn insist(&self, ask: MoveAsk) -> Result<Reply, String> {
        self.console.until(&format!("the site accepts {ask:?}"), || self.ask(0, ask.clone())).await
    }

    /// The pool is made before there is any data, so no shard may ever be outside its pool.
    pub(crate) async fn set_up(&self) -> Result<(), String> {
        for backend in BACKENDS {
            self.insist(MoveAsk::AddBackend(backend)).await?;
        }
        if self.has_pool {
            let drives = self.console.inventory(0).await?.drives.into_iter();
            let second = drives.filter(|drive| drive.path == drive_dir(1).to_string_lossy());
            self.insist(MoveAsk::SetPool(POOL, second.map(|drive| drive.id).collect())).await?;
            let has_table = || async {
                let placed = self.console.status(0).await?.placed_drives;
                (placed == self.console.shared.nodes())
                    .then_some(())
                    .ok_or(format!("{placed} drives are placed"))
            };
            self.console.until("the default pool has a table of its own", has_table).await?;
        }
        self.insist(MoveAsk::Change(to_backend(BACKENDS[0]))).await.map(drop)
    }

    pub(crate) async fn work(self) {
        tokio::join!(self.change_places(), self.watch_blobs());
    }

    /// Every blob that a body is read from must have been stored, and must not have been deleted before the metadata was read.
    async fn watch_blobs(&self) {
        while !self.console.shared.is_healed() {
            sleep(WATCH_INTERVAL).await;
            let deleted = self.backends.deleted();
            let Ok(Reply::Names(live)) = self.console.ask(0, Ask::Move(MoveAsk::ListLiveBlobs)).await else {
                continue;
            };
            if let Some(id) = live.iter().find(|id| deleted.contains(*id) || !self.backends.was_stored(id)) {
                return self
                    .console
                    .history
                    .wrong(format!("the blob {id} has a record, but is not on its back end"));
            }
        }
    }

    /// Changes the place of the objects, also while they move, until all faults are over.
    async fn change_places(&self) {
        let (mut choices, history) = (Choices::new(self.seed, "moves"), &self.console.history);
        while !self.console.shared.is_healed() {
            sleep(choices.millis(500..5000)).await;
            let (what, ask) = match choices.below(14) {
                0..5 => ("class on a back end", MoveAsk::Change(to_backend(BACKENDS[choices.below(2)]))),
                5..7 if self.has_pool => ("class in a pool", MoveAsk::Change(to_pool(POOL, None))),
                5..8 => (
                    "class with another code",
                    MoveAsk::Change(to_pool(DEFAULT_POOL, Some(Profile::new(1, 1)))),
                ),
                8 => ("class reset", MoveAsk::Change(PlacementChange::ResetClass(STANDARD_CLASS.to_owned()))),
                9 => ("re-encoding", MoveAsk::Change(PlacementChange::Reencode)),
                _ => ("scrub of the back ends", MoveAsk::ScrubBackends),
            };
            let done = self.ask(choices.below(self.console.shared.nodes()), ask).await;
            history.event(&format!("operator: {what}: {done:?}"));
            if done.is_ok() {
                history.coverage.count(what);
            }
        }
    }

    /// Checks that every version is readable on a back end, that no orphan stays, and that the back ends can be removed.
    pub(crate) async fn finish(&self) -> Result<(), String> {
        self.insist(MoveAsk::Change(to_backend(BACKENDS[1]))).await?;
        self.sweep().await?;
        self.read_all_versions().await?;
        self.insist(MoveAsk::Change(PlacementChange::Drain(BACKENDS[1].to_owned()))).await?;
        self.insist(MoveAsk::CountSettledBlobs).await?;
        for backend in BACKENDS {
            self.insist(MoveAsk::RemoveBackend(backend)).await?;
        }
        self.read_all_versions().await?;
        match self.backends.names() {
            left if left.is_empty() => Ok(()),
            left => Err(format!("the removed back ends still hold {left:?}")),
        }
    }

    async fn sweep(&self) -> Result<(), String> {
        let is_exact = || async {
            self.ask(0, MoveAsk::ScrubBackends).await?;
            sleep(SCRUB_INTERVAL).await;
            match (self.ask(0, MoveAsk::CountSettledBlobs).await?, self.backends.count()) {
                (Reply::Pending(records), blobs) if records == blobs => Ok(()),
                (records, blobs) => Err(format!("there are {blobs} blobs, and the records are {records:?}")),
            }
        };
        self.console.until("the back ends hold exactly the blobs that have a record", is_exact).await
    }

    async fn read_all_versions(&self) -> Result<(), String> {
        let Reply::Versions(versions) = self.console.ask(0, Ask::Versions).await? else {
            return Err("the versions are not listed".to_owned());
        };
        for listed in versions.into_iter().filter(|listed| !listed.version.delete_marker) {
            let (key, all) = (String::from_utf8_lossy(&listed.key).into_owned(), 0..u64::MAX);
            let version =
                Some(if listed.version.null { VersionId::Null } else { VersionId::At(listed.order) });
            match self.console.ask(0, Ask::Get { key: key.clone(), version, range: all.clone() }).await? {
                Reply::Got(Some(got)) => self.console.history.recognise(&key, &all, &got)?,
                other => return Err(format!("version {} of {key} is {other:?}", listed.order)),
            };
        }
        Ok(())
    }
}
