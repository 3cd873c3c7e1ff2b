//! Cuts the power of the gateway or the leader at the steps of a rename.

use std::time::Duration;

use mucura_runtime::Unsynced;

use super::World;
use crate::node::name;
use crate::rename_steps::{Crash, RenameStep, Victim};

const CRASHES_PER_RUN: usize = 2;
/// How long a crash waits for a node to reach its step.
const STEP_TIMEOUT: Duration = Duration::from_secs(15);

impl World<'_> {
    pub(crate) fn disturb_renames(&mut self) -> Result<(), String> {
        let crashes = Crash::all();
        for _ in 0..CRASHES_PER_RUN {
            let crash = crashes[self.choices.below(crashes.len())];
            if crash.step == RenameStep::Takeover {
                self.crash_during_rename(Crash { victim: Victim::Gateway, step: RenameStep::Page })?;
            }
            self.crash_during_rename(crash)?;
        }
        Ok(())
    }

    /// Runs until a node reaches the step, and returns that node. Gives up after `STEP_TIMEOUT`.
    fn run_to_rename_step(&mut self, step: RenameStep) -> Result<Option<usize>, String> {
        let until = self.sim.elapsed() + STEP_TIMEOUT;
        self.machines.iter().for_each(|machine| machine.rename_steps.clear());
        while self.sim.elapsed() < until {
            self.step()?;
            if let Some(node) = self.machines.iter().position(|machine| machine.rename_steps.contains(step)) {
                return Ok(Some(node));
            }
        }
        Ok(None)
    }

    fn crash_during_rename(&mut self, crash: Crash) -> Result<(), String> {
        let Some(gateway) = self.run_to_rename_step(crash.step)? else { return Ok(()) };
        let node = match crash.victim {
            Victim::Gateway => gateway,
            Victim::Leader => self.leader(),
        };
        // With this delay, the power fails before, during or after the commit of the step's command.
        let (delay, downtime) = (self.choices.millis(0..15), self.choices.millis(50..3000));
        self.pass(delay)?;
        self.history.trace.event(self.sim.elapsed(), &format!("--- {}: {crash}", name(node)));
        self.history.coverage.count(&crash.to_string());
        self.cut_power(node, Unsynced::Partly);
        self.pass(downtime)?;
        self.restart(node);
        Ok(())
    }
}
