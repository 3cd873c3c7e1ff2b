//! What the operator of the scenario `--recovery` does at the sites, and reads there.

use std::collections::BTreeSet;
use std::time::Duration;

use mucura_metadata::placement::STANDARD_CLASS;
use mucura_metadata::search::{Doubt, Fate};
use mucura_store::PlacementChange;
use tokio::time::{Instant, sleep};

use super::clients::{BUCKETS, Bucket, Client, IMPORTED, LOCKED};
use super::ledger::{Kind, Storage};
use super::{SITES, site_name};
use crate::answer::{MoveAsk, RecoveryAsk, RecoveryState, RenameAsk, TenantAsk};
use crate::backends::BACKENDS;
use crate::choices::Choices;
use crate::console::Console;
use crate::moves::to_backend;
use crate::node::Backup;
use crate::renames::{self, Renamer};
use crate::requests::{Ask, Reply};
use crate::workload::DAYS_FAR;

const LIMIT: Duration = Duration::from_secs(25);
/// The buckets with versioning reach this in many runs.
const QUOTA_BYTES: u64 = 2_000_000;
const RENAMED: Bucket = Bucket { name: renames::BUCKET, keeps_versions: false, is_replicated: true };

#[derive(Clone)]
pub(super) struct Operator {
    pub(super) console: Console,
    /// The site that has the back ends and the unreplicated buckets, and is rebuilt.
    pub(super) victim: usize,
}

impl Operator {
    pub(super) async fn insist(&self, site: usize, what: &str, ask: Ask) -> Result<Reply, String> {
        self.console.until(what, || self.console.ask_within(site, ask.clone(), LIMIT)).await
    }

    pub(super) async fn order(&self, what: &str, ask: RecoveryAsk) -> Result<Reply, String> {
        self.insist(self.victim, what, Ask::Recovery(ask)).await
    }

    pub(super) async fn set_up(&self, home: usize, renamer: &mut Renamer) -> Result<(), String> {
        let console = &self.console;
        for site in SITES {
            console.until("the site is healthy", || console.check_whole([site], super::SHAPE.drives)).await?;
        }
        let Reply::Invitation(invitation) = self.insist(0, "a site invites", Ask::InviteSite).await? else {
            return Err("there is no invitation".to_owned());
        };
        self.insist(1, "the sites are linked", Ask::AcceptSite { invitation }).await?;
        for site in SITES {
            self.insist(site, "a quota is set", Ask::Tenant(TenantAsk::LimitBytes(Some(QUOTA_BYTES))))
                .await?;
        }
        for bucket in BUCKETS.into_iter().filter(|bucket| *bucket != IMPORTED) {
            let site = if bucket.is_replicated { home } else { self.victim };
            let create = Ask::Bucket { name: bucket.name, days: DAYS_FAR, lock: bucket == LOCKED };
            self.insist(site, "a bucket is created", create).await?;
            if bucket.is_replicated {
                let share = bucket.ask(Ask::Share { with: vec![site_name(1 - home)] });
                self.insist(home, "a bucket is replicated", share).await?;
            }
        }
        renamer.set_up(home).await?;
        self.insist(
            home,
            "a bucket is replicated",
            RENAMED.ask(Ask::Share { with: vec![site_name(1 - home)] }),
        )
        .await?;
        self.insist(self.victim, "the import starts", IMPORTED.ask(Ask::Recovery(RecoveryAsk::StartImport)))
            .await?;
        for backend in BACKENDS {
            self.insist(self.victim, "a back end is added", Ask::Move(MoveAsk::AddBackend(backend))).await?;
        }
        self.insist(self.victim, "objects move", Ask::Move(MoveAsk::Change(to_backend(BACKENDS[0]))))
            .await
            .map(drop)
    }

    /// Imports what the bucket lacks of the source, and opens it to clients.
    pub(super) async fn import(&self, source: &[(String, bytes::Bytes)]) -> Result<(), String> {
        let import = IMPORTED.ask(Ask::Recovery(RecoveryAsk::Import(source.to_vec())));
        self.insist(self.victim, "the import is finished", import).await.map(drop)
    }

    /// Keeps sending the objects to a back end or back to the drives.
    pub(super) async fn move_objects(&self, site: usize, choices: &mut Choices, until: Instant) {
        loop {
            let ask = match choices.below(6) {
                0..3 => MoveAsk::Change(to_backend(BACKENDS[choices.below(2)])),
                3 => MoveAsk::Change(PlacementChange::ResetClass(STANDARD_CLASS.to_owned())),
                _ => MoveAsk::ScrubBackends,
            };
            let pause = choices.millis(500..8000);
            if Instant::now() + pause > until {
                return;
            }
            sleep(pause).await;
            let done = self.console.ask(site, Ask::Move(ask.clone())).await;
            self.console.history.event(&format!("operator: {ask:?}: {done:?}"));
        }
    }

    pub(super) async fn back_up(&self) -> Result<Backup, String> {
        match self.order("a backup is made", RecoveryAsk::BackUp).await? {
            Reply::Backup(backup) => Ok(backup),
            other => Err(format!("a backup is {other:?}")),
        }
    }

    pub(super) async fn state(&self, site: usize) -> Result<RecoveryState, String> {
        match self.insist(site, "the site responds", Ask::Recovery(RecoveryAsk::State)).await? {
            Reply::Recovery(state) => Ok(*state),
            other => Err(format!("the state of a site is {other:?}")),
        }
    }

    pub(super) async fn await_search(&self) -> Result<(), String> {
        let has_ended = || async {
            match self.state(self.victim).await?.hold {
                Some(hold) if hold.is_searching => Err("it is running".to_owned()),
                _ => Ok(()),
            }
        };
        self.console.until("the search has ended", has_ended).await
    }

    /// Waits until each site has all changes and all data of the other one.
    pub(super) async fn await_replication(&self) -> Result<(), String> {
        let is_in_sync = || async {
            for site in SITES {
                if let Reply::Files(files) =
                    self.console.ask(site, RENAMED.ask(Ask::Rename(RenameAsk::List))).await?
                    && files.is_renaming
                {
                    return Err("a folder is being renamed".to_owned());
                }
            }
            for bucket in BUCKETS.into_iter().chain([RENAMED]).filter(|bucket| bucket.is_replicated) {
                let mut listings = Vec::new();
                for site in SITES {
                    self.console.ask(site, bucket.ask(Ask::Recovery(RecoveryAsk::CheckInSync))).await?;
                    if let Reply::Versions(versions) =
                        self.console.ask(site, bucket.ask(Ask::Versions)).await?
                    {
                        listings.push(versions);
                    }
                }
                if listings[0] != listings[1] {
                    return Err(format!("the sites list {listings:?}"));
                }
            }
            Ok(())
        };
        self.console.until("the sites are in sync", is_in_sync).await
    }

    /// Marks the changes that the report of the rebuild or a site's list of lost versions names.
    pub(super) async fn read_reports(&self, clients: &mut [Client]) -> Result<(), String> {
        let (own, other) = (self.state(self.victim).await?, self.state(1 - self.victim).await?);
        let lost: BTreeSet<&String> = own.lost.iter().chain(&other.lost).collect();
        let history = &self.console.history;
        for finding in &own.findings {
            history.event(&format!("report: {finding:?}"));
            history.coverage.count(format!("finding: {:?}", finding.fate).split(" {").next().unwrap());
        }
        for Client { key, ledger, .. } in clients {
            for change in &mut ledger.changes {
                let Kind::Put { value, storage, .. } = change.kind else { continue };
                let (tag, size) =
                    history.written(|all| (all.origin(value).tag, all.origin(value).bytes.len()));
                let mut findings = own.findings.iter().filter(|finding| finding.key == *key);
                let is_named = findings.any(|finding| match finding.fate {
                    Fate::MaybeRemoved => finding.size == Some(size as u64),
                    Fate::LostAndFound { doubt, .. } if doubt != Doubt::Overwritten => {
                        storage == Storage::Parts && finding.size == Some(size as u64)
                    }
                    _ => false,
                });
                change.is_reported |= is_named || lost.contains(&tag.to_string());
            }
        }
        Ok(())
    }
}
