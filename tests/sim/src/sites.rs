//! The second scenario: sites that share a bucket, while the lines between them are cut and their machines fail. At the
//! end all sites must answer alike, and nothing may be lost that nobody removed who had it in front of him.

mod attributes;
mod cache;
mod client;
mod faults;
mod ledger;
mod lines;
mod live;
mod orders;
mod shape;
mod upload;
mod verdict;
mod workload;

use std::sync::Arc;
use std::time::Duration;

use mucura_member::{Papers, new_site};
use mucura_metadata::keeping;

use crate::choices::Choices;
use crate::console::Console;
use crate::coverage::Coverage;
use crate::history::History;
use crate::monitor::Monitor;
use crate::node::{CERTIFICATE_LIFE, Machine, Place, name, node_id, record_for_others};
use crate::scenario::Outcome;
use crate::shared_state::SharedState;
use crate::trace::Trace;
use crate::world::{World, add_host, empty_simulation};
use ledger::Ledger;
use lines::Lines;
use live::LinkedSites;
use orders::Orders;
use shape::{SitesShape, site_id, site_name};
use workload::{PATIENCE, Workload};

pub(crate) use cache::CACHE_EVENTS;
pub(crate) use client::OPERATIONS;
pub(crate) use faults::KINDS;

/// Most sites have one node, and news takes far longer from one site to another.
const TICK: Duration = Duration::from_millis(4);

/// Runs linked sites through the faults of a seed.
pub(crate) fn simulate(seed: u64, has_small_cache: bool, trace: &Trace, coverage: &Coverage) -> Outcome {
    let mut sim = empty_simulation(seed, TICK);
    let shape = if has_small_cache { SitesShape::with_small_cache(seed) } else { SitesShape::of(seed) };
    let history = History::new(trace.clone(), coverage.clone());
    history.event(&format!("{shape:?}"));
    let mut machines = Vec::new();
    for site in 0..shape.sites() {
        let monitor = Monitor::new(history.clone());
        for (node, number) in shape.machines_of(site).enumerate() {
            let place = Place { site: site_id(site), node: node_id(node) };
            let record = record_for_others(number, sim.lookup(name(number)));
            let machine =
                Machine::new(number, place, seed, shape.machine(), record, &history.trace, monitor.clone());
            machines.push(machine);
        }
    }
    let last_sites_format = match machines.last_mut().filter(|_| shape.has_older_peer) {
        Some(machine) => machine.report_format(keeping::FORMAT_VERSION - 1),
        None => Arc::default(),
    };
    let shared = SharedState::new(machines.len(), machines[0].monitor.clone());
    for machine in &machines {
        add_host(&mut sim, machine, founding_papers(machine, &shape), &shared, &history);
    }
    let (lines, orders, ledger) =
        (Lines::new(shape.sites(), shape.latency), Orders::default(), Ledger::default());
    let plan = faults::plan(seed, &shape);
    let workload = Workload {
        seed,
        shape: shape.clone(),
        console: Console { shared: shared.clone(), history: history.clone(), patience: PATIENCE },
        ledger: ledger.clone(),
        lines: lines.clone(),
        orders: orders.clone(),
        collects_all_garbage: !plan.has_fast_clock(),
        keeps_acknowledged_writes: plan.set_back.is_none(),
        rebuilt: plan.rebuilt,
    };
    sim.client("clients", async move { workload.run().await.map_err(Into::into) });
    let choices = Choices::new(seed, "damage");
    let world = World { sim, machines, shared, history: history.clone(), choices, snapshot: None };
    let mut sites = LinkedSites { world, shape, lines, orders, ledger, last_sites_format };
    sites.set_latency(sites.shape.latency);
    match sites.live(&plan) {
        Ok(()) if plan.has_fast_clock() || plan.rebuilt.is_some() => {}
        Ok(()) => sites.inspect(),
        Err(error) => history.wrong(error),
    }
    Outcome::new(&history, sites.shape.to_string(), plan.kinds(), sites.world.sim.elapsed())
}

/// The papers with which a machine sets its site up; none if it joins another one.
fn founding_papers(machine: &Machine, shape: &SitesShape) -> Option<Papers> {
    let site = shape.site_of(machine.number);
    if machine.number != shape.machines_of(site).start {
        return None;
    }
    let first = vec![machine.record.clone()];
    new_site(&machine.runtime, site_id(site), &site_name(site), CERTIFICATE_LIFE, first).unwrap().pop()
}
