//! The first scenario: builds one site of simulated machines from a seed, runs it to its end, and collects what
//! went wrong.

mod live;
pub(crate) mod upgrade;

use std::time::Duration;

use mucura_member::new_site;
use mucura_metadata::{FIRST_LEVEL, hold, rename, usage};
use turmoil::Sim;

use crate::backends::SimBackends;
use crate::choices::Choices;
use crate::console::Console;
use crate::coverage::Coverage;
use crate::faults::{Fault, plan};
use crate::history::History;
use crate::monitor::Monitor;
use crate::moves::Moves;
use crate::node::{CERTIFICATE_LIFE, MESH_PORT, Machine, Place, SITE, name, node_id, record};
use crate::renames::has_renames;
use crate::scenario::Outcome;
use crate::shape::Shape;
use crate::shared_state::SharedState;
use crate::site::upgrade::Upgrade;
use crate::tenants::has_tenants;
use crate::trace::Trace;
use crate::workload::{SETTLE, Workload};
use crate::world::{World, add_host, empty_simulation};

const TICK: Duration = Duration::from_millis(1);

/// Runs a whole site through the faults of a seed.
pub(crate) fn simulate(seed: u64, has_moves: bool, trace: &Trace, coverage: &Coverage) -> Outcome {
    let mut sim = empty_simulation(seed, TICK);
    let shape = Shape::of(seed);
    let history = History::new(trace.clone(), coverage.clone());
    let plan = plan(seed, shape);
    let has_names = plan.faults.iter().any(|planned| planned.fault == Fault::ResolverAway);
    let mut machines = machines(&sim, seed, shape, has_names, &history);
    let backends = has_moves.then(|| SimBackends::new(seed, history.clone()));
    machines.iter_mut().for_each(|machine| machine.backends.clone_from(&backends));
    let upgrade = Upgrade::of(seed, &plan, oldest_format(seed, has_moves), &mut machines);
    let shared = SharedState::new(shape.nodes, machines[0].monitor.clone());
    let first = machines[0].record.clone();
    let mut founding =
        new_site(&machines[0].runtime, SITE, "simulated", CERTIFICATE_LIFE, vec![first]).unwrap().pop();
    for machine in &machines {
        add_host(&mut sim, machine, founding.take(), &shared, &history);
    }
    let added = machines.iter().map(|machine| machine.added.clone()).collect();
    let console = Console { shared: shared.clone(), history: history.clone(), patience: SETTLE };
    let clocks_drift = matches!(plan.weather, Some(Fault::Drift { .. }));
    let has_pool = shape.drives == 2 && seed.is_multiple_of(2);
    let moves = backends.clone().map(|backends| Moves { seed, console: console.clone(), backends, has_pool });
    let workload = Workload { seed, shape, console, added, clocks_drift, moves };
    sim.client("clients", async move { workload.run().await.map_err(Into::into) });
    let choices = Choices::new(seed, "damage");
    let mut world = World { sim, machines, shared, history: history.clone(), choices, snapshot: None };
    let disturbed = backends.map_or(Ok(()), |backends| world.disturb_moves(&backends));
    match disturbed.and_then(|()| world.live(&plan, upgrade.as_ref(), has_renames(seed))) {
        Ok(()) => world.inspect(std::iter::once(0..shape.nodes)),
        Err(error) => history.wrong(error),
    }
    coverage.add("change of leader", world.machines[0].monitor.changes_of_leader());
    let faults = plan.weather.iter().chain(plan.faults.iter().map(|planned| &planned.fault));
    let faults = faults.map(|fault| fault.kind()).collect();
    Outcome::new(&history, format!("{}x{} drives", shape.nodes, shape.drives), faults, world.sim.elapsed())
}

/// The first format version with all the features that the workload of a seed uses.
fn oldest_format(seed: u64, has_moves: bool) -> u32 {
    let needs = [
        (has_renames(seed), rename::FORMAT_VERSION),
        (has_tenants(seed), usage::CEILINGS_FORMAT_VERSION),
        (has_moves, hold::FORMAT_VERSION),
    ];
    needs.into_iter().filter_map(|(is_used, version)| is_used.then_some(version)).fold(FIRST_LEVEL, u32::max)
}

fn machines(sim: &Sim<'_>, seed: u64, shape: Shape, has_names: bool, history: &History) -> Vec<Machine> {
    let monitor = Monitor::new(history.clone());
    (0..shape.nodes)
        .map(|node| {
            let place = Place { site: SITE, node: node_id(node) };
            let mut record = record(node, sim.lookup(name(node)));
            if has_names {
                record.mesh = format!("{}:{MESH_PORT}", name(node));
            }
            Machine::new(node, place, seed, shape, record, &history.trace, monitor.clone())
        })
        .collect()
}
