//! What the script does to the machines. It runs inside the simulation, and machines can only be changed from outside.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mucura_runtime::Unsynced;
use tokio::time::sleep;

use super::STALE_COPY;
use crate::faults::Fault;
use crate::node::{Backup, name};
use crate::world::World;

const POLL_INTERVAL: Duration = Duration::from_millis(4);

/// All but the last three act on the site that is rebuilt.
pub(super) enum Action {
    CutPower,
    Restart,
    /// Erase the metadata, and restart from a backup, or else from the copies on the drives.
    Rebuild(Option<Backup>),
    TakeSnapshot,
    StartStaleCopy,
    StopStaleCopy,
    SetPartition(bool),
}

/// The queue of actions. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Remote(Arc<Mutex<VecDeque<Action>>>);

impl Remote {
    /// Returns when the action has begun.
    pub(super) async fn perform(&self, action: Action) {
        self.0.lock().unwrap().push_back(action);
        while !self.0.lock().unwrap().is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Runs the simulation until the script has ended.
    pub(super) fn serve(&self, world: &mut World<'_>, victim: usize) -> Result<(), String> {
        while !world.step()? {
            let next = self.0.lock().unwrap().pop_front();
            next.map_or(Ok(()), |action| apply(action, world, victim))?;
        }
        Ok(())
    }
}

fn apply(action: Action, world: &mut World<'_>, victim: usize) -> Result<(), String> {
    let power = Fault::Power { node: victim, unsynced: Unsynced::Partly };
    match action {
        Action::CutPower => drop(world.begin(power)?),
        Action::Restart => world.end(power),
        Action::Rebuild(backup) => {
            world.end(power);
            let machine = &world.machines[victim];
            machine.monitor.set_back();
            machine.erase_metadata(backup.as_ref()).map_err(|error| error.to_string())?;
        }
        Action::TakeSnapshot => world.snapshot = Some(world.machines[victim].disk.image()),
        Action::StartStaleCopy => {
            let kill = world.begin(Fault::Kill { node: STALE_COPY })?;
            world.machines[STALE_COPY].disk.put_back(world.snapshot.as_ref().ok_or("no snapshot was taken")?);
            world.machines[STALE_COPY].monitor.set_back();
            world.end(kill);
        }
        Action::StopStaleCopy => drop(world.begin(Fault::Kill { node: STALE_COPY })?),
        Action::SetPartition(true) => world.sim.partition(name(0), name(1)),
        Action::SetPartition(false) => world.sim.repair(name(0), name(1)),
    }
    Ok(())
}
