//! The course of a run of `--recovery`: backup, loss of the metadata, rebuild, search, hold, and a stale copy.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::join;
use tokio::time::{Instant, sleep, sleep_until};

use super::clients::{BUCKETS, Client, IMPORTED, version_id};
use super::ledger::{Answer, Change, Kind, Storage};
use super::machines::{Action, Remote};
use super::operator::Operator;
use super::{SITES, STALE_COPY};
use crate::answer::{MoveAsk, RecoveryAsk};
use crate::backends::{BACKENDS, Outage, SimBackends};
use crate::choices::Choices;
use crate::console::Console;
use crate::moves::to_backend;
use crate::node::{Backup, GRACE_S};
use crate::renames::Renamer;
use crate::requests::Ask;
use crate::world::elapsed;

const FROM_BACKUP: &str = "rebuild from a backup";
const FROM_DRIVES: &str = "rebuild from the drives";
const SAME_BACKUP: &str = "second rebuild from one backup";
const DURING_IMPORT: &str = "backup during an import";
const PARTITION: &str = "partition before the loss";
const FAILOVER: &str = "failover";
const POWER_CUT: &str = "power cut after the rebuild";
const OUTAGE: &str = "back ends down after the rebuild";
const REPEATED: &str = "search repeated";
const STALE: &str = "stale copy";
pub(super) const EVENTS: [&str; 10] = [
    FROM_BACKUP,
    FROM_DRIVES,
    SAME_BACKUP,
    DURING_IMPORT,
    PARTITION,
    FAILOVER,
    POWER_CUT,
    OUTAGE,
    REPEATED,
    STALE,
];

const KEYS_PER_BUCKET: usize = 4;
/// Whatever nothing protects is deleted within this time.
const GARBAGE_COLLECTED: Duration = Duration::from_secs(2 * GRACE_S + 2);
/// An idle site advances a marker once a minute, and a stale copy needs two steps.
const MARKERS_ADVANCED: Duration = Duration::from_secs(150);

pub(super) struct Script {
    operator: Operator,
    remote: Remote,
    backends: SimBackends,
    clients: Vec<Client>,
    renamer: Renamer,
    /// The site at which files are renamed.
    renaming_site: usize,
    choices: Choices,
    /// The objects of the store from which a bucket is imported.
    source: Vec<(String, Bytes)>,
    /// The last backup, with the time at which it was begun.
    backup: Option<(Duration, Backup)>,
}

impl Script {
    pub(super) fn new(
        seed: u64,
        victim: usize,
        console: Console,
        backends: SimBackends,
        remote: Remote,
    ) -> Self {
        let keys =
            BUCKETS.into_iter().flat_map(|bucket| (0..KEYS_PER_BUCKET).map(move |number| (bucket, number)));
        let mut clients: Vec<Client> =
            keys.map(|(bucket, number)| Client::new(seed, bucket, number, victim, console.clone())).collect();
        let mut source = Vec::new();
        for client in clients.iter_mut().filter(|client| client.bucket == IMPORTED) {
            let size = client.draw_size(Storage::Whole);
            let (value, bytes) =
                console.history.written(|written| written.draw(&client.key, size, "the import"));
            let put = Kind::Put { value, storage: Storage::Whole, is_locked: false };
            let change = Change { has_second_copy: true, ..Change::new(put, victim, Answer::Acknowledged) };
            client.ledger.changes.push(change);
            source.push((client.key.clone(), bytes));
        }
        let renamer = Renamer::new(seed, &console, true);
        let (operator, choices) = (Operator { console, victim }, Choices::new(seed, "script"));
        Self {
            operator,
            remote,
            backends,
            clients,
            renamer,
            renaming_site: victim,
            choices,
            source,
            backup: None,
        }
    }

    pub(super) async fn run(mut self) -> Result<(), String> {
        let home = self.choices.below(SITES.len());
        self.operator.set_up(home, &mut self.renamer).await?;
        self.replicate().await?;
        if self.happens(DURING_IMPORT, 3) {
            self.load(1000..4000).await;
            self.backup = Some((elapsed(), self.operator.back_up().await?));
        }
        self.operator.import(&self.source).await?;
        self.load(1000..6000).await;
        self.remote.perform(Action::TakeSnapshot).await;
        let snapshot = self.backends.marker_counters();
        let (rebuilds, stale_copy_at) = (1 + usize::from(self.choices.below(4) == 0), self.choices.below(4));
        for rebuild in 0..=rebuilds {
            if rebuild == stale_copy_at {
                self.run_stale_copy(&snapshot).await?;
            }
            if rebuild < rebuilds {
                self.lose_metadata(rebuild).await?;
                self.recover().await?;
            }
        }
        self.load(0..3000).await;
        self.replicate().await?;
        self.operator
            .insist(self.operator.victim, "the scrub starts", Ask::Move(MoveAsk::ScrubBackends))
            .await?;
        sleep(GARBAGE_COLLECTED).await;
        self.check().await
    }

    fn note(&self, event: &str) {
        let history = &self.operator.console.history;
        history.event(&format!("--- {event}"));
        history.coverage.count(event);
    }

    /// Decides on an event that happens in one of `odds` cases.
    fn happens(&mut self, event: &str, odds: usize) -> bool {
        let happens = self.choices.below(odds) == 0;
        if happens {
            self.note(event);
        }
        happens
    }

    async fn load(&mut self, ms: Range<u64>) {
        self.load_during(ms, async {}).await;
    }

    /// Lets clients work and objects move. `event` begins at some moment of that time.
    async fn load_during<T>(&mut self, ms: Range<u64>, event: impl Future<Output = T>) -> T {
        let lasts = self.choices.within(ms);
        let (until, delay) =
            (Instant::now() + Duration::from_millis(lasts), self.choices.millis(0..lasts + 1));
        let clients = join_all(self.clients.iter_mut().map(|client| client.work(until)));
        let moves = self.operator.move_objects(self.operator.victim, &mut self.choices, until);
        let event = async {
            sleep(delay).await;
            event.await
        };
        let site = [self.renaming_site];
        let renames = self.renamer.work(&site, |next| next <= until);
        let (_, (), (), (), result) = join!(biased; clients, renames, moves, sleep_until(until), event);
        result
    }

    /// Waits for the replication, after which each client may move to the other site.
    async fn replicate(&mut self) -> Result<(), String> {
        self.operator.await_replication().await?;
        self.renaming_site = self.choices.below(SITES.len());
        for client in self.clients.iter_mut().filter(|client| client.bucket.is_replicated) {
            client.ledger.changes.iter_mut().for_each(|change| change.has_second_copy = true);
            (client.site, client.only_writes) = (self.choices.below(SITES.len()), false);
        }
        Ok(())
    }

    async fn check(&self) -> Result<(), String> {
        for client in &self.clients {
            for site in SITES.into_iter().filter(|site| client.bucket.is_replicated || *site == client.site) {
                client.check(site).await?;
            }
        }
        for site in SITES {
            self.renamer.check(site).await?;
        }
        Ok(())
    }

    /// Makes a backup, goes on working, and then destroys the metadata.
    async fn lose_metadata(&mut self, earlier_rebuilds: usize) -> Result<(), String> {
        let (operator, remote) = (self.operator.clone(), self.remote.clone());
        if self.backup.is_none() || (earlier_rebuilds > 0 && !self.happens(SAME_BACKUP, 2)) {
            let back_up = async { Ok::<_, String>((elapsed(), operator.back_up().await?)) };
            self.backup = Some(self.load_during(500..3000, back_up).await?);
        }
        self.load(1000..8000).await;
        self.replicate().await?;
        if self.happens(PARTITION, 2) {
            self.load_during(1000..6000, remote.perform(Action::SetPartition(true))).await;
        }
        self.load(0..4000).await;
        self.load_during(0..2000, remote.perform(Action::CutPower)).await;
        if self.happens(FAILOVER, 2) {
            let movable =
                |client: &&mut Client| client.bucket.is_replicated && client.site == operator.victim;
            for client in self.clients.iter_mut().filter(movable).step_by(2) {
                (client.site, client.only_writes) = (1 - operator.victim, true);
            }
        }
        self.load(1000..3000).await;
        let (backed_up, backup) = self.backup.clone().ok_or("there is no backup")?;
        self.clients.iter_mut().for_each(|client| client.ledger.note_rebuild(operator.victim, backed_up));
        let from_drives = self.choices.below(5) == 0;
        self.note(if from_drives { FROM_DRIVES } else { FROM_BACKUP });
        remote.perform(Action::Rebuild((!from_drives).then_some(backup))).await;
        operator.console.await_start(operator.victim).await
    }

    /// Follows the recovery page of the manual while clients work, up to the end of the hold.
    async fn recover(&mut self) -> Result<(), String> {
        let (operator, remote, source) = (self.operator.clone(), self.remote.clone(), self.source.clone());
        let (blobs, trash) = (self.backends.blob_names(), operator.state(operator.victim).await?.trash);
        let rebuilt = Instant::now();
        if self.happens(OUTAGE, 4) {
            self.backends.set_outage(Some(Outage::Down));
        }
        self.load(0..4000).await;
        self.load_during(0..3000, remote.perform(Action::SetPartition(false))).await;
        self.backends.set_outage(None);
        self.load_during(0..3000, operator.import(&source)).await?;
        if self.happens(POWER_CUT, 4) {
            self.load_during(0..3000, remote.perform(Action::CutPower)).await;
            self.load(1000..2000).await;
            remote.perform(Action::Restart).await;
        }
        for backend in BACKENDS {
            operator.order("a back end is claimed", RecoveryAsk::Claim(backend)).await?;
        }
        self.await_recovery().await?;
        if self.happens(REPEATED, 2) {
            self.load(1000..5000).await;
            self.load_during(0..3000, operator.order("a search starts", RecoveryAsk::Search)).await?;
            sleep(Duration::from_secs(1)).await;
            self.await_recovery().await?;
        }
        sleep_until(rebuilt + GARBAGE_COLLECTED).await;
        self.check_held(&blobs, &trash).await?;
        operator.order("the hold ends", RecoveryAsk::EndHold).await.map(drop)
    }

    async fn await_recovery(&mut self) -> Result<(), String> {
        self.operator.await_search().await?;
        self.replicate().await?;
        self.operator.read_reports(&mut self.clients).await?;
        self.check().await
    }

    /// Checks that the site still has the blobs and the trash that it had after the rebuild.
    async fn check_held(&self, blobs: &BTreeSet<String>, trash: &BTreeSet<String>) -> Result<(), String> {
        let (state, victim) = (self.operator.state(self.operator.victim).await?, self.operator.victim);
        let mut left = state.trash;
        left.extend(self.backends.blob_names());
        for client in &self.clients {
            left.extend(client.versions(victim).await?.iter().map(|listed| listed.version.etag.to_string()));
        }
        match blobs.iter().chain(trash).find(|item| !left.contains(*item)) {
            _ if state.hold.is_none() => Err("the hold has ended by itself".to_owned()),
            Some(item) => Err(format!("{item} was deleted during the hold")),
            None => Ok(()),
        }
    }

    /// Starts the snapshot on another machine, and deletes its objects there. The back ends check the rest.
    async fn run_stale_copy(&mut self, snapshot: &[u64]) -> Result<(), String> {
        let operator = self.operator.clone();
        // The snapshot may know of one step that was not yet written.
        let deadline = Instant::now() + MARKERS_ADVANCED;
        while self.backends.marker_counters().iter().zip(snapshot).any(|(now, then)| *now < then + 2) {
            if Instant::now() > deadline {
                return Err("the live site does not advance the markers of its back ends".to_owned());
            }
            let to_backend = Ask::Move(MoveAsk::Change(to_backend(BACKENDS[self.choices.below(2)])));
            operator.insist(operator.victim, "objects move", to_backend).await?;
            self.load(2000..3000).await;
        }
        self.note(STALE);
        self.remote.perform(Action::StartStaleCopy).await;
        operator.console.await_start(STALE_COPY).await?;
        for client in &self.clients {
            for listed in operator.console.until("the copy responds", || client.versions(STALE_COPY)).await? {
                let (bucket, key, version) = (client.bucket.name, client.key.clone(), version_id(&listed));
                // Locked versions stay.
                operator.console.ask(STALE_COPY, Ask::DeleteVersion { bucket, key, version }).await.ok();
            }
        }
        let mut choices = Choices::new(self.choices.number(), "stale copy");
        let misuse = async {
            operator.insist(STALE_COPY, "the copy's hold ends", Ask::Recovery(RecoveryAsk::EndHold)).await?;
            operator.move_objects(STALE_COPY, &mut choices, Instant::now() + GARBAGE_COLLECTED).await;
            Ok::<_, String>(())
        };
        self.load_during(6000..9000, misuse).await?;
        self.remote.perform(Action::StopStaleCopy).await;
        match operator.state(operator.victim).await?.hold {
            Some(hold) => Err(format!("the stale copy has disturbed the live site: {hold:?}")),
            None => Ok(()),
        }
    }
}
