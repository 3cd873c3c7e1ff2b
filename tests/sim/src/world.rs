//! The simulated machines of a run with the network between them, and the faults that strike them.

mod drives;
mod inflict;
mod links;
mod moves;
mod renames;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::{Duration, UNIX_EPOCH};

use mucura_member::Papers;
use mucura_runtime::DiskImage;
use tokio::time::Instant;
use turmoil::Sim;

use crate::choices::Choices;
use crate::history::History;
use crate::inspect::inspect;
use crate::node::{EPOCH_MS, Machine, name};
use crate::requests::request_channel;
use crate::shared_state::SharedState;

/// The latency from one node to another of its site, one way.
pub(crate) const LATENCY: Duration = Duration::from_millis(2);
/// The most simulated time that a run may take.
const LONGEST: Duration = Duration::from_secs(600);
/// How long a node may take to shut down in good order.
const CLOSE: Duration = Duration::from_secs(9);
/// The most datagrams that wait at a socket.
const SOCKET_DATAGRAMS: usize = 1 << 14;

/// Panics so far, on whatever task.
pub(crate) static PANICS: AtomicUsize = AtomicUsize::new(0);

/// The simulated time since the run began; 0 outside of a run.
pub(crate) fn elapsed() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}

/// All machines of a run, whichever site they belong to.
pub(crate) struct World<'a> {
    pub(crate) sim: Sim<'a>,
    pub(crate) machines: Vec<Machine>,
    pub(crate) shared: SharedState,
    pub(crate) history: History,
    pub(crate) choices: Choices,
    /// The disk of the machine that is to be rolled back.
    pub(crate) snapshot: Option<DiskImage>,
}

/// A simulation without machines, whose network makes its choices from the seed. Nodes run and datagrams are delivered in
/// steps of `tick`.
pub(crate) fn empty_simulation<'a>(seed: u64, tick: Duration) -> Sim<'a> {
    turmoil::Builder::new()
        .rng_seed(seed)
        .epoch(UNIX_EPOCH + Duration::from_millis(EPOCH_MS))
        .simulation_duration(LONGEST)
        .tick_duration(tick)
        .min_message_latency(LATENCY)
        .max_message_latency(LATENCY)
        .udp_capacity(SOCKET_DATAGRAMS)
        .build()
}

impl World<'_> {
    pub(crate) fn step(&mut self) -> Result<bool, String> {
        self.sim.step().map_err(|error| error.to_string())
    }

    pub(crate) fn pass(&mut self, time: Duration) -> Result<(), String> {
        let until = self.sim.elapsed() + time;
        while self.sim.elapsed() < until {
            self.step()?;
        }
        Ok(())
    }

    /// Runs until the clients work.
    pub(crate) fn await_clients(&mut self) -> Result<(), String> {
        while !self.shared.has_begun() {
            if self.step()? {
                return Err("the clients ended before they began".into());
            }
        }
        Ok(())
    }

    /// Compares what the drives hold at the end with what they should hold. `sites` has the machines of each site.
    pub(crate) fn inspect(&mut self, sites: impl IntoIterator<Item = Range<usize>>) {
        self.machines.iter().for_each(|machine| machine.disk.kill());
        let mut inventories = self.shared.take_inventories().into_iter();
        for machines in sites {
            match inventories.next() {
                Some(inventory) => inspect(&self.machines[machines], &inventory, &self.history),
                None => self.history.wrong("there is no inventory at the end".into()),
            }
        }
    }

    pub(crate) fn leader(&self) -> usize {
        self.machines[0].monitor.leader().unwrap_or(0)
    }
}

/// Adds a host that runs the machine's node whenever it is up. Only the machine that sets up the site has
/// `papers`.
pub(crate) fn add_host(
    sim: &mut Sim<'_>,
    machine: &Machine,
    papers: Option<Papers>,
    shared: &SharedState,
    history: &History,
) {
    let (machine, shared, history) = (machine.clone(), shared.clone(), history.clone());
    sim.host(name(machine.number), move || {
        let (machine, papers) = (machine.clone(), papers.clone());
        let (shared, history) = (shared.clone(), history.clone());
        async move {
            let ran = run_node(&machine, papers.as_ref(), &shared).await;
            shared.open(machine.number, None);
            match ran {
                Err(why) if shared.is_excused(machine.number) => {
                    history.event(&format!("{} has ended: {why}", name(machine.number)));
                    Ok(())
                }
                // The node stays down, and the clients' operations show what that leads to.
                Err(why) => {
                    let under_way = history.under_way();
                    let name = name(machine.number);
                    history.wrong(format!("{name} has ended: {why}; operations under way: {under_way}"));
                    Ok(())
                }
                Ok(()) => Ok(()),
            }
        }
    });
}

async fn run_node(machine: &Machine, papers: Option<&Papers>, shared: &SharedState) -> Result<(), String> {
    let node = Arc::new(machine.start(shared, papers).await?);
    let (clients, server) = request_channel();
    shared.open(machine.number, Some(clients));
    tokio::select! {
        biased;
        ended = server.serve(machine.clone(), &node) => ended,
        () = shared.asked_to_stop(machine.number) => {
            shared.open(machine.number, None);
            node.close(Instant::now() + CLOSE).await;
            Ok(())
        }
    }
}
