//! What the machines, the faults and the clients of a run have to know of each other.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use crate::inventory::Inventory;
use crate::monitor::Monitor;
use crate::requests::NodeClient;

/// A task for the simulated operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// Have all shards verified.
    Scrub,
    /// Put an empty directory in the place of a lost drive.
    Replace { node: usize, drive: usize },
    /// Add a drive to a node.
    Add { node: usize },
    /// Have a drive emptied, or keep it after all.
    SetLeaving { node: usize, drive: usize, leaves: bool },
    /// Remove a node whose machine is lost.
    Remove { node: usize },
    /// Replace the site key and the authority.
    RotateKeys,
    /// Wait until the site is whole.
    AwaitWhole,
}

/// The state that the machines, the faults and the clients of a run share.
#[derive(Clone)]
pub(crate) struct SharedState {
    state: Arc<Mutex<State>>,
    monitor: Monitor,
    /// For each node, the signal to shut down in good order.
    stops: Vec<Arc<Notify>>,
    /// For each machine, the signal that its token is there.
    invited: Vec<Arc<Notify>>,
}

#[derive(Default)]
struct State {
    node_clients: Vec<Option<NodeClient>>,
    /// Whether each node may end with an error, because a fault hits its log.
    excused: Vec<bool>,
    orders: Vec<Order>,
    /// The nodes whose drives were damaged, and have not been scrubbed completely since.
    damaged: BTreeSet<usize>,
    /// The token with which each machine can join the site.
    tokens: Vec<Option<String>>,
    /// Whether clients are at work, so that faults may happen.
    begun: bool,
    /// Whether all faults are over.
    healed: bool,
    /// The node of each drive that was added during the run.
    added: Vec<usize>,
    /// The node whose machine is lost for good, if there is one.
    lost: Option<usize>,
    /// What the drives of each site should hold at the end.
    inventories: Vec<Inventory>,
}

impl SharedState {
    pub(crate) fn new(nodes: usize, monitor: Monitor) -> Self {
        let state = State {
            node_clients: vec![None; nodes],
            excused: vec![false; nodes],
            tokens: vec![None; nodes],
            ..State::default()
        };
        let signals = || (0..nodes).map(|_| Arc::default()).collect();
        Self { state: Arc::new(Mutex::new(state)), monitor, stops: signals(), invited: signals() }
    }

    fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        act(&mut self.state.lock().unwrap())
    }

    pub(crate) fn nodes(&self) -> usize {
        self.with(|state| state.node_clients.len())
    }

    pub(crate) fn open(&self, node: usize, node_client: Option<NodeClient>) {
        self.with(|state| state.node_clients[node] = node_client);
    }

    pub(crate) fn node_client(&self, node: usize) -> Option<NodeClient> {
        self.with(|state| state.node_clients[node].clone())
    }

    /// Gives a machine the token with which it is to join the site.
    pub(crate) fn invite(&self, node: usize, token: String) {
        self.with(|state| state.tokens[node] = Some(token));
        self.invited[node].notify_one();
    }

    /// Waits until the machine has a token.
    pub(crate) async fn invitation(&self, node: usize) -> String {
        loop {
            if let Some(token) = self.with(|state| state.tokens[node].clone()) {
                return token;
            }
            self.invited[node].notified().await;
        }
    }

    pub(crate) fn ask_to_stop(&self, node: usize) {
        self.stops[node].notify_one();
    }

    pub(crate) async fn asked_to_stop(&self, node: usize) {
        self.stops[node].notified().await;
    }

    pub(crate) fn excuse(&self, node: usize, excused: bool) {
        self.with(|state| state.excused[node] = excused);
    }

    pub(crate) fn is_excused(&self, node: usize) -> bool {
        self.with(|state| state.excused[node])
    }

    pub(crate) fn begin(&self) {
        self.with(|state| state.begun = true);
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.with(|state| state.begun)
    }

    pub(crate) fn heal(&self) {
        self.with(|state| state.healed = true);
    }

    pub(crate) fn is_healed(&self) -> bool {
        self.with(|state| state.healed)
    }

    pub(crate) fn order(&self, order: Order) {
        self.with(|state| state.orders.push(order));
    }

    /// The oldest task that the operator has not finished.
    pub(crate) fn next_order(&self) -> Option<Order> {
        self.with(|state| state.orders.first().copied())
    }

    pub(crate) fn done(&self, order: Order) {
        self.with(|state| state.orders.retain(|other| *other != order));
    }

    pub(crate) fn is_open(&self, order: Order) -> bool {
        self.with(|state| state.orders.contains(&order))
    }

    /// Notes silent damage on a drive of this node, and orders a scrub.
    pub(crate) fn note_damage(&self, node: usize) {
        self.with(|state| state.damaged.insert(node));
        self.order(Order::Scrub);
    }

    pub(crate) fn note_scrubbed(&self, node: usize) {
        self.with(|state| state.damaged.remove(&node));
    }

    pub(crate) fn is_damaged(&self, node: usize) -> bool {
        self.with(|state| state.damaged.contains(&node))
    }

    pub(crate) fn note_added(&self, node: usize) {
        self.with(|state| state.added.push(node));
    }

    /// How many drives were added.
    pub(crate) fn added(&self) -> usize {
        self.with(|state| state.added.len())
    }

    /// How many of the added drives are in machines that are left.
    pub(crate) fn added_and_left(&self) -> usize {
        self.with(|state| state.added.iter().filter(|node| state.lost != Some(**node)).count())
    }

    pub(crate) fn lose(&self, node: usize) {
        self.with(|state| state.lost = Some(node));
    }

    /// The nodes whose machines are not lost for good.
    pub(crate) fn left(&self) -> Vec<usize> {
        self.with(|state| (0..state.node_clients.len()).filter(|node| state.lost != Some(*node)).collect())
    }

    pub(crate) fn changes_of_leader(&self) -> u64 {
        self.monitor.changes_of_leader()
    }

    pub(crate) fn leave(&self, inventory: Inventory) {
        self.with(|state| state.inventories.push(inventory));
    }

    /// What the drives of each site should hold; nothing if the run did not come so far.
    pub(crate) fn take_inventories(&self) -> Vec<Inventory> {
        self.with(|state| std::mem::take(&mut state.inventories))
    }
}
