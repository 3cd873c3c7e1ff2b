//! The course of a run with linked sites: lines fail and are mended while clients work at all sites, and then
//! everything must heal.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use mucura_metadata::LEVEL;
use mucura_runtime::DiskImage;

use super::faults::{JUDGED, LineFault, Plan, Round, SET_BACK, Strike, WHILE_CATCHING_UP, kind_of_order};
use super::ledger::Ledger;
use super::lines::Lines;
use super::orders::{Order, Orders};
use super::shape::SitesShape;
use crate::faults::Fault;
use crate::node::{Machine, name};
use crate::world::World;

/// How long clients work before anything goes wrong.
const QUIET: Duration = Duration::from_secs(1);
/// How long the nodes of a site are down while their disks are set back.
const COPYING: Duration = Duration::from_secs(61);

/// The disks of all nodes of a site.
struct DiskCopies {
    site: usize,
    /// When they were copied, as the history counts.
    at: u64,
    disks: Vec<DiskImage>,
}

pub(super) struct LinkedSites<'a> {
    pub(super) world: World<'a>,
    pub(super) shape: SitesShape,
    pub(super) lines: Lines,
    pub(super) orders: Orders,
    pub(super) ledger: Ledger,
    /// What the last machine reports when it starts.
    pub(super) last_sites_format: Arc<AtomicU32>,
}

impl LinkedSites<'_> {
    /// Waits until the clients work, lets the faults of the plan happen, and then runs until the clients have ended.
    pub(super) fn live(&mut self, plan: &Plan) -> Result<(), String> {
        self.world.await_clients()?;
        self.world.pass(QUIET)?;
        for fault in &plan.weather {
            self.world.begin(*fault)?;
        }
        let mut copies = None;
        for (number, round) in plan.rounds.iter().enumerate() {
            if let Some(set_back) = plan.set_back.filter(|set_back| set_back.copied_before == number) {
                copies = Some(self.copy_disks(set_back.site)?);
            }
            if let Some(loss) = plan.rebuilt.filter(|loss| loss.is_rollback && number == 1) {
                self.while_down(loss.site, Duration::ZERO, Machine::snapshot_node_dir)?;
            }
            self.round(round)?;
            if plan.set_back.is_some_and(|set_back| set_back.back_after == number)
                && let Some(copies) = &copies
            {
                self.set_back(copies)?;
            }
        }
        plan.weather.iter().for_each(|fault| self.world.end(*fault));
        self.world.shared.heal();
        while !self.world.step()? {
            if self.orders.take_isolation() {
                self.set_lines(|_| true);
            }
            if let Some((site, backup)) = self.orders.rebuild_due() {
                let pause = if backup.is_some() { Duration::ZERO } else { COPYING };
                self.while_down(site, pause, |machine| {
                    machine.monitor.set_back();
                    match &backup {
                        Some(backup) => machine.erase_metadata(Some(backup)),
                        None => machine.roll_back_node_dir(),
                    }
                })?;
                self.orders.finish_rebuild();
            }
        }
        Ok(())
    }

    /// Kills the only node of a site for `pause`, and changes its disk before it starts again.
    fn while_down(
        &mut self,
        site: usize,
        pause: Duration,
        change: impl FnOnce(&Machine) -> Result<(), Box<dyn Error>>,
    ) -> Result<(), String> {
        let node = self.shape.machines_of(site).start;
        self.world.begin(Fault::Kill { node })?;
        self.world.pass(pause)?;
        self.world.end(Fault::Kill { node });
        change(&self.world.machines[node]).map_err(|error| error.to_string())
    }

    /// Compares what the drives of each site hold at the end with what they should hold.
    pub(super) fn inspect(&mut self) {
        let sites = (0..self.shape.sites()).map(|site| self.shape.machines_of(site));
        self.world.inspect(sites);
    }

    /// How many writes each site has acknowledged or refused for a quota. In a partition, no other site can free a full bucket.
    fn decided_writes(&self) -> Vec<usize> {
        let over_quota = |site| self.world.history.writes_over_quota(self.shape.machines_of(site));
        let acknowledged = self.ledger.changes(self.shape.sites()).into_iter().enumerate();
        acknowledged.map(|(site, count)| count + over_quota(site)).collect()
    }

    fn round(&mut self, round: &Round) -> Result<(), String> {
        let Round { after, line, lasts, order, strike } = round;
        self.world.pass(*after)?;
        let before = self.decided_writes();
        let stops_writes = [self.orders.next(), *order].iter().flatten().any(Order::stops_writes);
        self.begin_line_fault(*line);
        self.endure(*line, *lasts / 2)?;
        if let Some(order) = order {
            self.event(&format!("--- {order:?}"));
            self.world.history.coverage.count(&format!("fault: {}", kind_of_order(*order)));
            if *order == Order::Upgrade {
                self.last_sites_format.store(LEVEL, Ordering::Relaxed);
                self.while_down(self.shape.sites() - 1, Duration::ZERO, |_| Ok(()))?;
            }
            self.orders.give(*order);
        }
        self.endure(*line, *lasts / 2)?;
        if *lasts >= JUDGED && !stops_writes && self.orders.next().is_none() {
            let after = self.decided_writes();
            // A site that has not got the bucket yet has no clients.
            let idle = (0..after.len()).filter(|site| before[*site] > 0 && before[*site] == after[*site]);
            for site in idle {
                let (site, seconds, kind) = (site + 1, lasts.as_secs_f64(), line.kind());
                self.world.history.wrong(format!(
                    "site {site} acknowledged no change in {seconds:.1} s, though no site may wait for another: {kind}"
                ));
            }
        }
        self.end_line_fault(*line);
        match strike {
            Some(strike) => self.strike(strike),
            None => Ok(()),
        }
    }

    /// Copies the disks of a site, for which its nodes are stopped.
    fn copy_disks(&mut self, site: usize) -> Result<DiskCopies, String> {
        let nodes: Vec<usize> = self.shape.machines_of(site).collect();
        nodes.iter().try_for_each(|node| self.world.begin(Fault::Kill { node: *node }).map(drop))?;
        let at = self.world.history.now();
        let disks = nodes.iter().map(|node| self.world.machines[*node].disk.image()).collect();
        nodes.iter().for_each(|node| self.world.end(Fault::Kill { node: *node }));
        Ok(DiskCopies { site, at, disks })
    }

    /// Sets the disks of a site back to old copies. What only this site had got since is lost.
    fn set_back(&mut self, copies: &DiskCopies) -> Result<(), String> {
        self.event(&format!("--- site {} is set back to an old state", copies.site + 1));
        self.world.history.coverage.count(&format!("fault: {SET_BACK}"));
        let nodes: Vec<usize> = self.shape.machines_of(copies.site).collect();
        nodes.iter().try_for_each(|node| self.world.begin(Fault::Kill { node: *node }).map(drop))?;
        // A site with several peers listens to them before it tells anything, but not after a shorter pause.
        if self.shape.sites() > 2 {
            self.world.pass(COPYING)?;
        }
        for (node, image) in nodes.iter().zip(&copies.disks) {
            self.world.machines[*node].disk.put_back(image);
        }
        self.world.machines[nodes[0]].monitor.set_back();
        let history = &self.world.history;
        let is_small = |value| history.written(|written| written.origin(value).is_in_metadata());
        self.ledger.records().set_back(copies.site, copies.at, history.now(), is_small);
        nodes.iter().for_each(|node| self.world.end(Fault::Kill { node: *node }));
        Ok(())
    }

    fn strike(&mut self, Strike { after, lasts, faults }: &Strike) -> Result<(), String> {
        self.world.pass(*after)?;
        self.world.history.coverage.count(&format!("fault: {WHILE_CATCHING_UP}"));
        for fault in faults {
            self.world.begin(*fault)?;
        }
        self.world.pass(*lasts)?;
        faults.iter().for_each(|fault| self.world.end(*fault));
        Ok(())
    }

    fn begin_line_fault(&mut self, fault: LineFault) {
        self.event(&format!("--- {fault:?}"));
        self.world.history.coverage.count(&format!("fault: {}", fault.kind()));
        match fault {
            LineFault::Lossy { per_mille } => self.world.lose(per_mille),
            LineFault::Slow { ms } => self.set_latency(Duration::from_millis(ms)),
            _ => self.set_lines(|line| is_cut(fault, line)),
        }
    }

    fn end_line_fault(&mut self, fault: LineFault) {
        self.event(&format!("--- over: {fault:?}"));
        match fault {
            LineFault::Lossy { .. } => self.world.lose(0),
            LineFault::Slow { .. } => self.set_latency(self.shape.latency),
            _ => self.set_lines(|_| false),
        }
    }

    /// Lets time pass during a fault of the lines.
    fn endure(&mut self, fault: LineFault, time: Duration) -> Result<(), String> {
        let LineFault::Flapping { .. } = fault else { return self.world.pass(time) };
        let until = self.world.sim.elapsed() + time;
        let mut cut = false;
        while self.world.sim.elapsed() < until {
            let lasts = self.world.choices.millis(50..1500);
            self.world.pass(lasts.min(until.saturating_sub(self.world.sim.elapsed())))?;
            self.set_lines(|line| cut && is_cut(fault, line));
            cut = !cut;
        }
        Ok(())
    }

    /// Cuts the lines between sites that `cut` names, and mends all others.
    fn set_lines(&mut self, cut: impl Fn((usize, usize)) -> bool) {
        let now = self.world.sim.elapsed();
        for line in self.lines.all() {
            self.lines.note_mended(line, now);
            if cut(line) {
                self.lines.note_cut(line, now);
            }
            for (from, to) in self.machines_at(line) {
                match cut(line) {
                    true => self.world.sim.partition_oneway(name(from), name(to)),
                    false => self.world.sim.repair_oneway(name(from), name(to)),
                }
            }
        }
    }

    /// Sets the latency between every two sites.
    pub(super) fn set_latency(&mut self, latency: Duration) {
        for line in self.lines.all().filter(|(from, to)| from < to) {
            for (from, to) in self.machines_at(line) {
                self.world.sim.set_link_latency(name(from), name(to), latency);
            }
        }
    }

    /// All pairs of a machine at one end of a line and one at the other.
    fn machines_at(&self, (from, to): (usize, usize)) -> Vec<(usize, usize)> {
        let others = self.shape.machines_of(to);
        self.shape.machines_of(from).flat_map(|a| others.clone().map(move |b| (a, b))).collect()
    }

    fn event(&self, what: &str) {
        self.world.history.trace.event(self.world.sim.elapsed(), what);
    }
}

fn is_cut(fault: LineFault, (from, to): (usize, usize)) -> bool {
    match fault {
        LineFault::Cut { site } | LineFault::Flapping { site } => from == site || to == site,
        LineFault::CutBetween { a, b } => [(a, b), (b, a)].contains(&(from, to)),
        LineFault::OneWay { from: a, to: b } => (from, to) == (a, b),
        LineFault::Lossy { .. } | LineFault::Slow { .. } => false,
    }
}
