//! What an operator does at the nodes: asks them, lets machines join, and waits until something holds.

use std::collections::BTreeMap;
use std::time::Duration;

use mucura_types::DriveId;
use tokio::time::{Instant, sleep};

use crate::client::LIMIT;
use crate::history::History;
use crate::inventory::Inventory;
use crate::node::name;
use crate::requests::{Ask, Reply, SiteState};
use crate::shared_state::SharedState;

/// How often to check a condition that is waited for.
pub(crate) const LOOK: Duration = Duration::from_millis(100);

#[derive(Clone)]
pub(crate) struct Console {
    pub(crate) shared: SharedState,
    pub(crate) history: History,
    /// How long the nodes may take until something comes about.
    pub(crate) patience: Duration,
}

impl Console {
    pub(crate) async fn ask(&self, node: usize, ask: Ask) -> Result<Reply, String> {
        self.ask_within(node, ask, LIMIT).await
    }

    /// Asks a node that may take longer for the answer than it does for a client.
    pub(crate) async fn ask_within(&self, node: usize, ask: Ask, limit: Duration) -> Result<Reply, String> {
        let node_client = self.shared.node_client(node).ok_or_else(|| format!("node{} is down", node + 1))?;
        node_client.ask(ask, limit).await.map_err(|failure| format!("node{}: {failure:?}", node + 1))
    }

    pub(crate) async fn status(&self, node: usize) -> Result<SiteState, String> {
        match self.ask(node, Ask::Status).await? {
            Reply::Status(state) => Ok(state),
            other => Err(format!("node{} says {other:?}", node + 1)),
        }
    }

    /// Checks that every one of these nodes, which are those of one site, reports so many drives in service, no
    /// chunk at risk, and a leader.
    pub(crate) async fn check_whole(
        &self,
        nodes: impl IntoIterator<Item = usize>,
        drives: usize,
    ) -> Result<(), String> {
        for node in nodes {
            let SiteState { placed_drives, pooled_drives, at_risk, leader, drives: serving } =
                self.status(node).await?;
            if placed_drives + pooled_drives != drives
                || serving.len() != drives
                || at_risk != 0
                || leader.is_none()
            {
                return Err(format!(
                    "node{} says {} of {drives} drives serve, {at_risk} chunks are at risk, leader {leader:?}",
                    node + 1,
                    serving.len()
                ));
            }
        }
        Ok(())
    }

    /// Lets a machine join the site of the node `through`.
    pub(crate) async fn join(&self, node: usize, through: usize) -> Result<(), String> {
        let what = format!("{} can join", name(node));
        self.until(&what, || async {
            match self.ask(through, Ask::JoinToken).await? {
                Reply::JoinToken(token) => {
                    self.shared.invite(node, token);
                    Ok(())
                }
                other => Err(format!("{} says {other:?}", name(through))),
            }
        })
        .await?;
        self.until(&format!("{} waits and is admitted", name(node)), || async {
            self.ask(through, Ask::Admit(name(node))).await.map(drop)
        })
        .await?;
        self.await_start(node).await
    }

    pub(crate) async fn await_start(&self, node: usize) -> Result<(), String> {
        self.until(&format!("{} has started", name(node)), || async {
            self.shared.node_client(node).map(drop).ok_or_else(|| format!("{} is not started", name(node)))
        })
        .await
    }

    pub(crate) async fn inventory(&self, node: usize) -> Result<Inventory, String> {
        match self.ask(node, Ask::Inventory).await? {
            Reply::Inventory(inventory) => Ok(inventory),
            other => Err(format!("node{} says {other:?}", node + 1)),
        }
    }

    /// Waits until the site of a node has no garbage, and every drive holds exactly the shards that it should. Gives what
    /// the site holds.
    pub(crate) async fn settle(&self, node: usize) -> Result<Inventory, String> {
        let began = Instant::now();
        let check = || async {
            let inventory = self.inventory(node).await?;
            if inventory.garbage > 0 || inventory.displaced() > 0 {
                let (garbage, displaced) = (inventory.garbage, inventory.displaced());
                return Err(format!(
                    "{garbage} items of garbage and {displaced} chunks with displaced shards"
                ));
            }
            let holds: BTreeMap<DriveId, u64> = self.status(node).await?.drives.into_iter().collect();
            for drive in &inventory.drives {
                let (holds, should) =
                    (holds.get(&drive.id).copied().unwrap_or(0), inventory.shards_on(drive.id));
                if holds != should {
                    let (node, path) = (drive.node, &drive.path);
                    return Err(format!("node{node}:{path} holds {holds} shards, and should {should}"));
                }
            }
            Ok(inventory)
        };
        let inventory = self.until("no garbage is left, and no shard is lacking or too many", check).await?;
        self.history.event(&format!("nothing is left over after {:.1} s", began.elapsed().as_secs_f64()));
        Ok(inventory)
    }

    /// Waits until `holds` succeeds, and gives what it gives. When the console's patience ends, fails with the last
    /// reason that `holds` gave.
    pub(crate) async fn until<T, F: Future<Output = Result<T, String>>>(
        &self,
        what: &str,
        mut holds: impl FnMut() -> F,
    ) -> Result<T, String> {
        let deadline = Instant::now() + self.patience;
        loop {
            let why = match holds().await {
                Ok(found) => return Ok(found),
                Err(why) => why,
            };
            if Instant::now() >= deadline {
                self.history.event(&format!("waited in vain: {what}"));
                let seconds = self.patience.as_secs();
                return Err(format!("it does not come about within {seconds} s that {what}: {why}"));
            }
            sleep(LOOK).await;
        }
    }
}
