//! The faults of the scenario `--moves`: crashes at the steps of a move, and outages of the back ends.

use std::time::Duration;

use mucura_runtime::Unsynced;

use super::World;
use crate::backends::{Outage, SimBackends, Step};
use crate::node::name;

const ROUNDS: usize = 3;
/// How long a crash waits for a node to reach its step.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// Within this time of an outage, some write must be acknowledged.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

impl World<'_> {
    pub(crate) fn disturb_moves(&mut self, backends: &SimBackends) -> Result<(), String> {
        self.await_clients()?;
        for _ in 0..ROUNDS {
            self.crash_at_step(backends)?;
            self.interrupt(backends)?;
        }
        Ok(())
    }

    /// Runs until a node has reached the step, or until `STEP_TIMEOUT`.
    fn run_to(&mut self, step: Step, backends: &SimBackends) -> Result<Option<usize>, String> {
        let until = self.sim.elapsed() + STEP_TIMEOUT;
        backends.await_step(Some(step));
        while backends.node_at_step().is_none() && self.sim.elapsed() < until {
            self.step()?;
        }
        let node = backends.node_at_step();
        backends.await_step(None);
        Ok(node)
    }

    fn crash_at_step(&mut self, backends: &SimBackends) -> Result<(), String> {
        let step = Step::ALL[self.choices.below(Step::ALL.len())];
        let Some(node) = self.run_to(step, backends)? else { return Ok(()) };
        let (delay, downtime) = (self.choices.millis(0..15), self.choices.millis(50..3000));
        self.pass(delay)?;
        self.history.trace.event(self.sim.elapsed(), &format!("--- {} loses power at {step:?}", name(node)));
        self.history.coverage.count(&format!("crash at {step:?}"));
        self.cut_power(node, Unsynced::Partly);
        self.pass(downtime)?;
        self.restart(node);
        self.pass(Duration::from_secs(3))
    }

    /// The outage begins, if possible, when a node has checked the owner marker and is about to upload a blob.
    fn interrupt(&mut self, backends: &SimBackends) -> Result<(), String> {
        let (outage, lasts) =
            (Outage::ALL[self.choices.below(Outage::ALL.len())], self.choices.millis(1000..13_000));
        let until = self.sim.elapsed() + STEP_TIMEOUT;
        while !backends.is_uploading(self.sim.elapsed()) && self.sim.elapsed() < until {
            self.step()?;
        }
        self.history.trace.event(self.sim.elapsed(), &format!("--- the back ends are {outage:?}"));
        self.history.coverage.count(&format!("back ends {outage:?}"));
        backends.set_outage(Some(outage));
        let changes = self.history.counts().changes;
        self.pass(lasts)?;
        if lasts > WRITE_TIMEOUT && self.history.counts().changes == changes {
            self.history.wrong(format!("no change was acknowledged while the back ends were {outage:?}"));
        }
        backends.set_outage(None);
        Ok(())
    }
}
