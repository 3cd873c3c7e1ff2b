//! The course of a run: faults come and go while the clients work, and then everything must heal.

use std::time::Duration;

use mucura_metadata::LEVEL;

use super::upgrade::{Upgrade, expect_format};
use crate::faults::{Fault, JUDGED_MS, Plan};
use crate::shared_state::Order;
use crate::world::World;

/// How long clients work before anything goes wrong.
const WEATHER_AFTER: Duration = Duration::from_secs(3);
/// How long a machine runs on after the snapshot from which it is restored.
const SNAPSHOT_AGE: Duration = Duration::from_secs(4);
/// How long the site may take to be whole again once all its nodes are up.
const WHOLE: Duration = Duration::from_secs(60);

impl World<'_> {
    /// Waits until the clients work, lets the faults of the plan happen one after another, and then runs
    /// until the clients have ended.
    pub(super) fn live(
        &mut self,
        plan: &Plan,
        upgrade: Option<&Upgrade>,
        has_renames: bool,
    ) -> Result<(), String> {
        self.await_clients()?;
        // By then there are objects and locks that a wrong clock could end.
        self.pass(WEATHER_AFTER)?;
        let mut weather = plan.weather.map(|weather| self.begin(weather)).transpose()?;
        for (index, planned) in plan.faults.iter().enumerate() {
            self.pass(planned.after)?;
            if let Fault::RolledBack { node, .. } = planned.fault {
                // A snapshot from before the replacement of a drive would lose that drive a second time.
                self.await_whole(&mut weather)?;
                self.snapshot = Some(self.machines[node].disk.image());
                self.pass(SNAPSHOT_AGE)?;
            }
            if planned.fault.needs_whole_site() {
                self.await_whole(&mut weather)?;
            }
            if let Some(upgrade) = upgrade.filter(|upgrade| upgrade.fault == index) {
                upgrade.restart(self)?;
            }
            let changes = self.history.counts().changes;
            let fault = self.begin(planned.fault)?;
            self.pass(planned.lasts)?;
            let judged = planned.fault.is_survived() && planned.lasts >= Duration::from_millis(JUDGED_MS);
            if judged && self.history.counts().changes == changes {
                let (seconds, kind) = (planned.lasts.as_secs_f64(), planned.fault.kind());
                let under_way = self.history.under_way();
                self.history.wrong(format!(
                    "no change was acknowledged in {seconds:.1} s, though a site must survive: {kind}; under way: \
                     {under_way}"
                ));
            }
            self.end(fault);
        }
        self.pass(Duration::from_secs(1))?;
        if let Some(weather) = weather {
            self.end(weather);
        }
        if has_renames {
            self.disturb_renames()?;
        }
        self.shared.heal();
        while !self.step()? {}
        expect_format(self, LEVEL)
    }

    fn await_whole(&mut self, weather: &mut Option<Fault>) -> Result<(), String> {
        self.shared.order(Order::AwaitWhole);
        let mut until = self.sim.elapsed() + WHOLE;
        while self.shared.is_open(Order::AwaitWhole) {
            self.step()?;
            if self.sim.elapsed() > until {
                // While all disks are slow, something that was just written is always at risk.
                let Some(weather) = weather.take() else {
                    let seconds = WHOLE.as_secs();
                    return Err(format!("the site is not whole {seconds} s after the last fault ended"));
                };
                self.end(weather);
                until = self.sim.elapsed() + WHOLE;
            }
        }
        Ok(())
    }
}
