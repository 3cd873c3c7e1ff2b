//! The scenario `--recovery`: two linked sites with all features in use, one of which is rebuilt from a backup and
//! copied from a disk snapshot. The oracle is what the clients were told.

mod clients;
mod ledger;
mod machines;
mod operator;
mod script;

use std::time::Duration;

use mucura_member::new_site;
use mucura_types::SiteId;

use crate::backends::SimBackends;
use crate::choices::Choices;
use crate::console::Console;
use crate::coverage::Coverage;
use crate::history::History;
use crate::monitor::Monitor;
use crate::node::{CERTIFICATE_LIFE, Machine, Place, name, node_id, record_for_others};
use crate::scenario::Outcome;
use crate::shape::Shape;
use crate::shared_state::SharedState;
use crate::trace::Trace;
use crate::world::{World, add_host, empty_simulation};
use machines::Remote;
use script::Script;

const TICK: Duration = Duration::from_millis(4);
const PATIENCE: Duration = Duration::from_secs(90);
/// Each site has one machine, with the number of the site. The third machine runs the stale copy.
const SITES: [usize; 2] = [0, 1];
const STALE_COPY: usize = 2;
const SHAPE: Shape = Shape {
    nodes: 1,
    drives: 2,
    snapshot_log_bytes: 48 << 10,
    log_segment_bytes: 4 << 20,
    keeps_versions: false,
};

/// What many runs of this scenario must meet.
pub(crate) fn to_meet() -> Vec<String> {
    let fates = [
        "Current",
        "Older",
        "Completed",
        "AtOtherSite",
        "Superseded",
        "MaybeRemoved",
        "LostAndFound",
        "ObjectRemoved",
    ];
    let others = script::EVENTS
        .into_iter()
        .chain(clients::OPERATIONS)
        .chain(crate::renames::OPERATIONS)
        .map(str::to_owned);
    fates.into_iter().map(|fate| format!("finding: {fate}")).chain(others).collect()
}

fn site_name(site: usize) -> String {
    format!("site{}", site + 1)
}

pub(crate) fn simulate(seed: u64, trace: &Trace, coverage: &Coverage) -> Outcome {
    let mut sim = empty_simulation(seed, TICK);
    let history = History::new(trace.clone(), coverage.clone());
    let mut choices = Choices::new(seed, "recovery");
    let (victim, latency) = (choices.below(SITES.len()), choices.millis(20..125));
    let backends = SimBackends::new(seed, history.clone());
    backends.forbid_changes_by(STALE_COPY);
    let machine = |(number, site): (usize, usize)| {
        let place = Place { site: SiteId(u16::try_from(site).unwrap() + 2), node: node_id(0) };
        let (record, monitor) =
            (record_for_others(site, sim.lookup(name(site))), Monitor::new(history.clone()));
        let machine = Machine::new(number, place, seed, SHAPE, record, trace, monitor);
        Machine { backends: Some(backends.clone()), ..machine }
    };
    let machines = Vec::from([(0, 0), (1, 1), (STALE_COPY, victim)].map(machine));
    let shared = SharedState::new(machines.len(), machines[0].monitor.clone());
    for Machine { number, place, runtime, record, .. } in &machines {
        let found =
            || new_site(runtime, place.site, &site_name(*number), CERTIFICATE_LIFE, vec![record.clone()]);
        let papers = SITES.contains(number).then(|| found().unwrap().remove(0));
        add_host(&mut sim, &machines[*number], papers, &shared, &history);
    }
    sim.set_link_latency(name(0), name(1), latency);
    SITES.into_iter().for_each(|site| sim.partition(name(site), name(STALE_COPY)));

    let console = Console { shared: shared.clone(), history: history.clone(), patience: PATIENCE };
    let remote = Remote::default();
    let script = Script::new(seed, victim, console, backends, remote.clone());
    sim.client("clients", async move { script.run().await.map_err(Into::into) });
    let mut world = World { sim, machines, shared, history: history.clone(), choices, snapshot: None };
    if let Err(error) = remote.serve(&mut world, victim) {
        history.wrong(error);
    }
    let faults = script::EVENTS.into_iter().filter(|event| coverage.has_met(event)).collect();
    Outcome::new(&history, format!("2 sites, site {} is rebuilt", victim + 1), faults, world.sim.elapsed())
}
