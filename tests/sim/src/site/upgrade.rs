//! Finishes a rolling upgrade just before a fault, so that the site raises its format version during that fault.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use mucura_metadata::LEVEL;

use crate::choices::Choices;
use crate::faults::Plan;
use crate::node::Machine;
use crate::world::World;

/// The name of an upgrade in the table of coverage.
pub(crate) const RAISED: &str = "format version raised";
/// The founder is upgraded last, because a site admits no node that is older than its format version.
const FOUNDER: usize = 0;

/// The upgrade of the last node that reports an earlier format version.
pub(super) struct Upgrade {
    from: u32,
    /// The index in the plan of the fault that follows the restart.
    pub(super) fault: usize,
    /// The time between the restart and that fault.
    lead: Duration,
    reported: Arc<AtomicU32>,
}

impl Upgrade {
    /// Plans an upgrade for a third of the seeds. `oldest` is the format version that the workload needs.
    pub(super) fn of(seed: u64, plan: &Plan, oldest: u32, machines: &mut [Machine]) -> Option<Self> {
        let mut choices = Choices::new(seed, "upgrade");
        // A restart leaves degraded chunks, so it must not precede a fault that destroys data.
        let faults =
            Vec::from_iter((0..plan.faults.len()).filter(|at| !plan.faults[*at].fault.needs_whole_site()));
        if choices.below(3) != 0 || faults.is_empty() {
            return None;
        }
        let from = u32::try_from(choices.within(oldest.into()..LEVEL.into())).unwrap();
        let reported = machines[FOUNDER].report_format(from);
        Some(Self {
            from,
            fault: faults[choices.below(faults.len())],
            lead: choices.millis(1..300),
            reported,
        })
    }

    /// Restarts the founder with the current format version.
    pub(super) fn restart(&self, world: &mut World<'_>) -> Result<(), String> {
        // The removal of a lost founder raises the format version too.
        if !world.shared.left().contains(&FOUNDER) {
            return Ok(());
        }
        expect_format(world, self.from)?;
        let event = format!("--- upgrade from format version {}", self.from);
        world.history.trace.event(world.sim.elapsed(), &event);
        self.reported.store(LEVEL, Ordering::Relaxed);
        world.machines[FOUNDER].disk.kill();
        world.stop(FOUNDER);
        world.restart(FOUNDER);
        world.history.coverage.count(RAISED);
        world.pass(self.lead)
    }
}

pub(super) fn expect_format(world: &World<'_>, expected: u32) -> Result<(), String> {
    match world.machines[FOUNDER].monitor.format_version() {
        found if found == expected => Ok(()),
        found => Err(format!("the site has format version {found}, but should have {expected}")),
    }
}
