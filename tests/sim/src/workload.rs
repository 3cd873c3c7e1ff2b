//! What happens in a run besides the faults: the site is set up, clients work, and then everything must be
//! well again.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mucura_types::StoreId;
use tokio::time::{Instant, sleep};

use crate::answer::{BUCKET, RenameAsk};
use crate::archive::{ARCHIVE, Archivist};
use crate::choices::Choices;
use crate::client::Client;
use crate::console::{Console, LOOK};
use crate::moves::Moves;
use crate::node::{drive_dir, node_id};
use crate::renames::{Renamer, has_renames};
use crate::requests::{Ask, Reply};
use crate::shape::Shape;
use crate::shared_state::Order;
use crate::tenants::Tenants;

const CLIENTS: usize = 5;
/// The keys that clients use, in order.
pub(crate) const KEYS: [&str; 6] = ["a", "b", "c/1", "c/2", "d", PROBE];
/// The key by which the site is checked after the faults. Until then clients only list it.
const PROBE: &str = "probe";
/// After so many days the objects that clients use would expire: 46 real days, as a day of the rules is
/// [`DAY`](crate::node::DAY). Only by a wrong clock is one of them ever due.
pub(crate) const DAYS_FAR: u32 = 1_000_000;
/// How long the site may take for each step of its start and of its recovery.
pub(crate) const SETTLE: Duration = Duration::from_secs(60);
const SCRUB_LIMIT: Duration = Duration::from_secs(20);
/// After this time all nodes know of the damage that one has found.
const HEALTH_SPREADS: Duration = Duration::from_secs(2);

/// The clients and the operator of a run, and the checks at its end.
#[derive(Clone)]
pub(crate) struct Workload {
    pub(crate) seed: u64,
    pub(crate) shape: Shape,
    pub(crate) console: Console,
    /// The drives that were added to each machine. Its node serves them from its next start on.
    pub(crate) added: Vec<Arc<Mutex<Vec<PathBuf>>>>,
    pub(crate) clocks_drift: bool,
    /// Only in the scenario `--moves`.
    pub(crate) moves: Option<Moves>,
}

impl Workload {
    /// Sets the site up, lets clients work until all faults are over, and checks that everything is well
    /// again.
    pub(crate) async fn run(self) -> Result<(), String> {
        self.set_up().await?;
        let mut renamer = self.renamer().await?;
        let tenants =
            Tenants::of(self.seed, &self.console, Vec::from_iter(std::iter::once(0..self.shape.nodes)));
        let tenants = Tenants::start(tenants).await?;
        self.console.history.event("the site is up");
        self.console.shared.begin();
        let clients = (0..CLIENTS).map(|number| tokio::spawn(self.clone().client(number)));
        let clients: Vec<_> = clients.collect();
        let operator = tokio::spawn(self.clone().operator());
        let mover = self.moves.clone().map(|moves| tokio::spawn(moves.work()));
        let mut archivist = Archivist::new(self.somebody("archivist"));
        let renames = async {
            if let Some(renamer) = &mut renamer {
                let nodes = Vec::from_iter(0..self.shape.nodes);
                renamer.work(&nodes, |_| !self.console.shared.is_healed()).await;
            }
        };
        tokio::join!(biased; archivist.work(), renames);
        for client in clients {
            client.await.map_err(|error| format!("a client broke: {error}"))?;
        }
        self.console.history.event("all faults are over");
        if let Some(mover) = mover {
            mover.await.map_err(|error| format!("the operator broke: {error}"))?;
        }
        let tenants = tenants.finish().await?;
        let recovered = self.recover().await;
        operator.abort();
        // These reads are made in any case: if the site has not recovered, they show what does not work for
        // clients.
        self.final_reads().await;
        recovered?;
        tenants.check().await?;
        if let Some(renamer) = renamer {
            renamer.finish(0).await?;
        }
        self.clear_archive(archivist).await?;
        // While the site cannot tell which clock is right, it dates garbage by the later one, and collects it later.
        let patience = if self.clocks_drift { 4 * SETTLE } else { SETTLE };
        // An upload to a back end that hangs keeps its session open for two minutes, and with it the leftovers of that session.
        let patience = patience + if self.moves.is_some() { 2 * SETTLE } else { Duration::ZERO };
        let console = Console { patience, ..self.console.clone() };
        if let Some(moves) = &self.moves {
            Moves { console: console.clone(), ..moves.clone() }.finish().await?;
        }
        self.agree().await?;
        self.console.shared.leave(console.settle(0).await?);
        Ok(())
    }

    /// The runs with renames also have folder records in the bucket of the other clients.
    async fn renamer(&self) -> Result<Option<Renamer>, String> {
        if !has_renames(self.seed) {
            return Ok(None);
        }
        self.console.ask(0, Ask::Rename(RenameAsk::OpenFolders)).await?;
        let mut renamer = Renamer::new(self.seed, &self.console, false);
        renamer.set_up(0).await.map(|()| Some(renamer))
    }

    fn somebody(&self, name: &str) -> Client {
        Client {
            name: name.to_owned(),
            history: self.console.history.clone(),
            shared: self.console.shared.clone(),
            choices: Choices::new(self.seed, name),
        }
    }

    async fn client(self, number: usize) {
        let mut client = self.somebody(&format!("client{}", number + 1));
        let mut seen = BTreeMap::new();
        while !self.console.shared.is_healed() {
            // Objects that are to move must stay for longer, and be large enough for a back end.
            let (pause_ms, more_bytes) = if self.moves.is_some() { (1000, 100_000) } else { (200, 0) };
            let size = |choices: &mut Choices| size(choices) + more_bytes;
            let pause = client.choices.millis(0..pause_ms);
            sleep(pause).await;
            let choices = &mut client.choices;
            let node = choices.below(self.shape.nodes);
            let key = KEYS[choices.below(KEYS.len() - 1)];
            match choices.below(40) {
                0..10 => {
                    let size = size(choices);
                    client.put(node, key, size, None).await;
                }
                10..13 => {
                    let size = size(choices);
                    let pause = (choices.below(size + 1), choices.millis(200..5000));
                    client.put(node, key, size, Some(pause)).await;
                }
                13..21 => {
                    if let Some(found) = client.get(node, key, 0..u64::MAX).await {
                        seen.insert(key, found);
                    }
                }
                21..24 => {
                    let from = choices.within(0..200_000);
                    let range = from..from + 1 + choices.within(0..100_000);
                    client.get(node, key, range).await;
                }
                24..28 => client.delete(node, key).await,
                28..32 => {
                    let size = size(choices);
                    if let Some(found) = seen.get(key) {
                        client.put_if(node, key, size, *found).await;
                    }
                }
                32..34 => {
                    let to = KEYS[choices.below(KEYS.len() - 1)];
                    if let Some(Some(found)) = seen.get(key).filter(|_| to != key) {
                        client.copy(node, key, *found, to).await;
                    }
                }
                34..37 => {
                    let max = 1 + choices.below(KEYS.len());
                    client.list(node, max).await;
                }
                _ => {
                    let sizes = [1000 + more_bytes + choices.below(120_000), 1 + choices.below(60_000)];
                    client.put_parts(key, &sizes).await;
                }
            }
        }
    }

    /// The first node sets the site up; the other machines join through it, one after another.
    async fn set_up(&self) -> Result<(), String> {
        for node in 1..self.shape.nodes {
            self.console.join(node, 0).await?;
        }
        self.console.until("the site is whole", || self.whole()).await?;
        let first = self.console.shared.node_client(0).ok_or("node1 went away")?;
        for bucket in [
            Ask::Bucket { name: BUCKET, days: DAYS_FAR, lock: self.shape.keeps_versions },
            Ask::Bucket { name: ARCHIVE, days: 1, lock: true },
        ] {
            first.ask(bucket, SETTLE).await.map_err(|failure| format!("make a bucket: {failure:?}"))?;
        }
        match &self.moves {
            Some(moves) => moves.set_up().await,
            None => Ok(()),
        }
    }

    /// Checks that all drives that are left serve, that no damage is undetected, and that no chunk is at risk.
    async fn whole(&self) -> Result<(), String> {
        let left = self.console.shared.left();
        let drives = left.len() * self.shape.drives + self.console.shared.added_and_left();
        self.console.check_whole(left.clone(), drives).await?;
        // The scrub that was ordered after the damage may be slow, or may have been interrupted.
        let Some(node) = left.into_iter().find(|node| self.console.shared.is_damaged(*node)) else {
            return Ok(());
        };
        self.console.ask_within(node, Ask::FinishScrub, SCRUB_LIMIT).await?;
        self.console.shared.note_scrubbed(node);
        sleep(HEALTH_SPREADS).await;
        Err(format!("node{} has just been scrubbed", node + 1))
    }

    /// Carries out the operator's tasks, each again and again until it succeeds.
    async fn operator(self) {
        let mut choices = Choices::new(self.seed, "operator");
        if Choices::new(self.seed, "keys").below(3) == 0 {
            self.console.shared.order(Order::RotateKeys);
        }
        // The store id that the drive had when its replacement was first tried. If the drive has another by
        // now, a try succeeded whose answer was lost.
        let mut lost = None;
        loop {
            if let Some(order) = self.console.shared.next_order() {
                match self.carry_out(order, choices.below(self.shape.nodes), &mut lost).await {
                    Ok(()) => {
                        self.console.history.event(&format!("operator: {order:?} is done"));
                        self.console.shared.done(order);
                        lost = None;
                    }
                    Err(why) => self.console.history.event(&format!("operator: {order:?}: {why}")),
                }
            }
            sleep(LOOK).await;
        }
    }

    async fn carry_out(
        &self,
        order: Order,
        through: usize,
        lost: &mut Option<StoreId>,
    ) -> Result<(), String> {
        match order {
            Order::Scrub => self.console.ask(through, Ask::Scrub).await.map(|_| ()),
            Order::AwaitWhole => self.whole().await,
            Order::Add { node } => {
                let dir = drive_dir(self.shape.drives + self.console.shared.added());
                let known = self.console.inventory(through).await?.drives;
                let there = known.iter().any(|d| d.node == node_id(node) && d.path == dir.to_string_lossy());
                if !there {
                    {
                        let mut added = self.added[node].lock().unwrap();
                        if !added.contains(&dir) {
                            added.push(dir.clone());
                        }
                    }
                    self.console.ask(node, Ask::AddDrive { dir }).await?;
                }
                self.console.shared.note_added(node);
                Ok(())
            }
            Order::RotateKeys => self.console.ask(through, Ask::RotateKeys).await.map(|_| ()),
            Order::Remove { node } => {
                self.console.ask(through, Ask::Remove { node: node_id(node) }).await.map(|_| ())
            }
            Order::SetLeaving { node, drive, leaves } => {
                let known = self.console.inventory(through).await?.drives;
                let path = drive_dir(drive);
                let known =
                    known.iter().find(|d| d.node == node_id(node) && d.path == path.to_string_lossy());
                match known {
                    Some(known) => {
                        let ask = Ask::SetLeaving { drive: known.id, leaves };
                        self.console.ask(through, ask).await.map(|_| ())
                    }
                    // Its machine was lost meanwhile.
                    None if !self.console.shared.left().contains(&node) => Ok(()),
                    None => Err("the site does not know the drive".into()),
                }
            }
            Order::Replace { node, drive } => {
                let dir = drive_dir(drive);
                let known = self.console.inventory(through).await?.drives;
                let known = known.iter().find(|d| d.node == node_id(node) && d.path == dir.to_string_lossy());
                let known = known.ok_or("the site does not know the drive")?;
                if known.store != *lost.get_or_insert(known.store) {
                    return Ok(());
                }
                self.console.ask(through, Ask::Replace { drive: known.id, dir }).await.map(|_| ())
            }
        }
    }

    /// Waits until every node takes puts and answers gets again, the operator has finished, and the site is
    /// whole.
    async fn recover(&self) -> Result<(), String> {
        let began = Instant::now();
        let probe = self.somebody("probe");
        self.console
            .until("every node puts and gets", || async {
                for node in self.console.shared.left() {
                    for size in [100, 150_000] {
                        if !probe.put(node, PROBE, size, None).await {
                            return Err(format!("node{} does not take a put of {size} bytes", node + 1));
                        }
                    }
                    if probe.get(node, PROBE, 0..u64::MAX).await.is_none() {
                        return Err(format!("node{} does not answer a get", node + 1));
                    }
                }
                Ok(())
            })
            .await?;
        let seconds = || began.elapsed().as_secs_f64();
        self.console.history.event(&format!("every node works again after {:.1} s", seconds()));
        self.console
            .until("the operator is done", || async {
                self.console.shared.next_order().map_or(Ok(()), |order| Err(format!("{order:?} is not")))
            })
            .await?;
        self.console.until("the site is whole", || self.whole()).await?;
        self.console.history.event(&format!("the site is whole again after {:.1} s", seconds()));
        Ok(())
    }

    /// Waits until all is gone from the archive whose time is over.
    async fn clear_archive(&self, archivist: Archivist) -> Result<(), String> {
        let archivist = tokio::sync::Mutex::new(archivist);
        self.console
            .until("locks and objects end when their time is over", || async {
                archivist.lock().await.clear(self.console.shared.left()[0]).await
            })
            .await
    }

    /// Reads and lists every key through every node. All must answer; the check of the history then tells
    /// whether they answered rightly.
    async fn final_reads(&self) {
        let reader = self.somebody("reader");
        for node in self.console.shared.left() {
            for key in KEYS {
                if reader.get(node, key, 0..u64::MAX).await.is_none() {
                    let held = self.console.history.last_put(key);
                    self.console
                        .history
                        .wrong(format!("node{} does not answer the final get of {key}{held}", node + 1));
                }
            }
            reader.list(node, 4).await;
        }
    }

    /// Waits until all nodes stand at the same index of the log, and checks that their rows are equal.
    async fn agree(&self) -> Result<(), String> {
        self.console
            .until("all nodes stand at one index", || async {
                let mut rows = Vec::new();
                for node in self.console.shared.left() {
                    match self.console.ask(node, Ask::Rows).await? {
                        Reply::Rows { index, digest } => rows.push((index, digest)),
                        other => return Err(format!("node{} says {other:?}", node + 1)),
                    }
                }
                if rows.iter().any(|(index, _)| *index != rows[0].0) {
                    return Err(format!("{rows:?}"));
                }
                if rows.iter().any(|row| *row != rows[0]) {
                    self.console.history.wrong(format!("the nodes' rows differ at one index: {rows:?}"));
                }
                Ok(())
            })
            .await
    }
}

/// The size of a new object, bytes. Some objects are so small that they lie in the metadata; most lie in
/// chunks.
fn size(choices: &mut Choices) -> usize {
    match choices.below(3) {
        0 => 20 + choices.below(8000),
        1 => 8 * 1024 + choices.below(60_000),
        _ => 100_000 + choices.below(200_000),
    }
}
