//! What each fault does when it begins and when it ends.

use std::time::Duration;

use mucura_runtime::{SimFault, Unsynced};

use super::{LATENCY, World};
use crate::faults::Fault;
use crate::node::{ClockError, drive_dir, meta_dir, name};
use crate::shared_state::Order;

/// How long to wait for a vote once the leader is cut off.
const VOTE: Duration = Duration::from_secs(4);
/// How long a node may take to shut down before it is killed.
const STOP: Duration = Duration::from_secs(12);
/// The longest delay of blocking work on a slow machine, once before the work begins and once before it is
/// answered.
const SLOW: Duration = Duration::from_millis(150);
/// The power is cut at one of the next so many operations of a disk, or after `AT_WORK` if there are not as
/// many.
const OPERATIONS: u64 = 40;
const AT_WORK: Duration = Duration::from_millis(500);

impl World<'_> {
    /// Begins a fault, and gives the fault that is to be ended later. If the leader is hit, that names the
    /// node.
    pub(crate) fn begin(&mut self, fault: Fault) -> Result<Fault, String> {
        let resolved = match fault {
            Fault::KillLeader => Fault::Kill { node: self.leader() },
            Fault::CutLeader => Fault::Cut { node: self.leader() },
            Fault::WrongDateOfLeader { days } => Fault::WrongDate { node: self.leader(), days },
            other => other,
        };
        self.history.trace.event(self.sim.elapsed(), &format!("--- {fault:?} {resolved:?}"));
        self.history.coverage.count(&format!("fault: {}", fault.kind()));
        match resolved {
            Fault::Kill { node } => {
                self.machines[node].disk.kill();
                self.stop(node);
            }
            Fault::Stop { node } => {
                self.shared.ask_to_stop(node);
                let until = self.sim.elapsed() + STOP;
                while self.sim.is_host_running(name(node)) && self.sim.elapsed() < until {
                    self.step()?;
                }
                self.machines[node].disk.kill();
                self.stop(node);
            }
            Fault::DriveAdded { node } => self.shared.order(Order::Add { node }),
            Fault::DriveEmptied { node, drive } => {
                self.shared.order(Order::SetLeaving { node, drive, leaves: true })
            }
            Fault::NodeLost { node } => {
                self.machines[node].disk.kill();
                self.stop(node);
                self.shared.lose(node);
                self.shared.order(Order::Remove { node });
            }
            Fault::Power { node, unsynced } => self.cut_power_at_work(node, unsynced, &[node])?,
            Fault::PowerOfAll { unsynced } => {
                let (first, all) = (self.choices.below(self.machines.len()), 0..self.machines.len());
                self.cut_power_at_work(first, unsynced, &all.collect::<Vec<_>>())?;
            }
            Fault::PowerOfOthers { unsynced } => {
                let leader = self.leader();
                let others: Vec<usize> = (0..self.machines.len()).filter(|node| *node != leader).collect();
                self.cut_power_at_work(others[0], unsynced, &others)?;
            }
            Fault::PowerAtVote { unsynced } => self.power_at_vote(unsynced)?,
            Fault::DriveFull { node, drive } => {
                self.machines[node].disk.fail(drive_dir(drive), SimFault::Full);
            }
            Fault::DriveError { node, drive, error } => {
                self.machines[node].disk.fail(drive_dir(drive), error)
            }
            Fault::LogError { node, error } => {
                self.shared.excuse(node, true);
                self.machines[node].disk.fail(meta_dir(), error);
            }
            Fault::Rot { node, drive } => self.rot(node, drive),
            Fault::BadSectors { node, drive } => self.break_sectors(node, drive),
            Fault::DriveHung { node, drive, ms } => {
                self.machines[node]
                    .pace
                    .hang(drive_dir(drive), self.sim.elapsed() + Duration::from_millis(ms));
            }
            Fault::NoInodes { node, drive } => {
                self.machines[node].disk.fail(drive_dir(drive), SimFault::NoInodes)
            }
            Fault::ResolverAway => {
                self.machines.iter().for_each(|machine| machine.plug.set_resolver_away(true))
            }
            Fault::RolledBack { node, cuts_leader } => self.roll_back(node, cuts_leader)?,
            Fault::DriveLost { node, drive } => self.lose_drive(node, drive)?,
            Fault::Skew { node, ms } => self.set_clock(node, ms),
            Fault::WrongDate { node, days } => self.set_clock(node, days * 86_400_000),
            Fault::Drift { ms_per_s } => {
                let middle = i64::try_from(self.machines.len() - 1).unwrap();
                for (machine, number) in self.machines.iter().zip(0..) {
                    let drift_ms_per_s = (2 * number - middle) * ms_per_s / 2;
                    machine.monitor.distrust_clocks();
                    machine.clock.set(ClockError { ms: 0, drift_ms_per_s });
                }
            }
            Fault::SlowDisk { node } => self.machines[node].pace.set_slow(SLOW),
            Fault::SlowDisks => self.machines.iter().for_each(|machine| machine.pace.set_slow(SLOW)),
            Fault::SlowLinks { node, ms } => self.set_latency(node, Duration::from_millis(ms)),
            Fault::LossyLinks { per_mille } => self.lose(per_mille),
            Fault::KillLeader
            | Fault::WrongDateOfLeader { .. }
            | Fault::CutLeader
            | Fault::Cut { .. }
            | Fault::Halves { .. }
            | Fault::Bridge { .. }
            | Fault::OneWay { .. }
            | Fault::Mute { .. }
            | Fault::Deaf { .. } => self.cut_links(resolved),
        }
        Ok(resolved)
    }

    pub(crate) fn end(&mut self, fault: Fault) {
        self.history.trace.event(self.sim.elapsed(), &format!("--- over: {fault:?}"));
        match fault {
            Fault::Kill { node } | Fault::Stop { node } | Fault::Power { node, .. } => self.restart(node),
            Fault::PowerOfAll { .. } | Fault::PowerOfOthers { .. } => {
                let down = (0..self.machines.len()).filter(|node| self.machines[*node].disk.is_down());
                down.collect::<Vec<_>>().into_iter().for_each(|node| self.restart(node));
            }
            // The node has ended. An operator has to restart it.
            Fault::LogError { node, .. } => {
                self.machines[node].disk.clear_faults();
                self.machines[node].disk.kill();
                self.stop(node);
                self.restart(node);
            }
            // The node takes the drive back by itself.
            Fault::DriveFull { node, .. } | Fault::DriveError { node, .. } | Fault::NoInodes { node, .. } => {
                self.machines[node].disk.clear_faults()
            }
            Fault::DriveLost { node, drive } => {
                self.restart(node);
                self.shared.order(Order::Replace { node, drive });
            }
            Fault::DriveEmptied { node, drive } => {
                self.shared.order(Order::SetLeaving { node, drive, leaves: false })
            }
            Fault::Skew { node, .. } | Fault::WrongDate { node, .. } => self.set_clock(node, 0),
            Fault::Drift { .. } => (0..self.machines.len()).for_each(|node| self.set_clock(node, 0)),
            Fault::SlowDisk { .. } | Fault::SlowDisks => {
                self.machines.iter().for_each(|machine| machine.pace.set_slow(Duration::ZERO));
            }
            Fault::SlowLinks { node, .. } => self.set_latency(node, LATENCY),
            Fault::LossyLinks { .. } => self.lose(0),
            Fault::ResolverAway => {
                self.machines.iter().for_each(|machine| machine.plug.set_resolver_away(false))
            }
            Fault::RolledBack { cuts_leader: true, .. } => self.mend_links(),
            Fault::Rot { .. }
            | Fault::BadSectors { .. }
            | Fault::DriveHung { .. }
            | Fault::RolledBack { .. }
            | Fault::DriveAdded { .. }
            | Fault::NodeLost { .. } => {}
            Fault::PowerAtVote { .. }
            | Fault::KillLeader
            | Fault::WrongDateOfLeader { .. }
            | Fault::CutLeader
            | Fault::Cut { .. }
            | Fault::Halves { .. }
            | Fault::Bridge { .. }
            | Fault::OneWay { .. }
            | Fault::Mute { .. }
            | Fault::Deaf { .. } => self.mend_links(),
        }
    }

    fn set_clock(&self, node: usize, ms: i64) {
        self.machines[node].monitor.distrust_clocks();
        self.machines[node].clock.set(ClockError { ms, ..ClockError::default() });
    }

    pub(crate) fn stop(&mut self, node: usize) {
        self.shared.open(node, None);
        self.sim.crash(name(node));
    }

    pub(crate) fn restart(&mut self, node: usize) {
        self.machines[node].disk.restart();
        self.shared.excuse(node, false);
        self.sim.bounce(name(node));
    }

    /// Restores a machine, with its log and its drives, from the snapshot. Nobody tells the site.
    fn roll_back(&mut self, node: usize, cuts_leader: bool) -> Result<(), String> {
        let snapshot = self.snapshot.take().ok_or("no snapshot was taken")?;
        if cuts_leader {
            self.cut_links(Fault::Cut { node: self.leader() });
        }
        self.machines[node].disk.kill();
        self.stop(node);
        self.machines[node].disk.put_back(&snapshot);
        self.machines[node].monitor.roll_back(node);
        self.restart(node);
        Ok(())
    }

    /// Cuts the power of `nodes` while the disk of the node `at` is at work: at one of its next operations,
    /// or at the next sync of its log.
    fn cut_power_at_work(&mut self, at: usize, unsynced: Unsynced, nodes: &[usize]) -> Result<(), String> {
        self.shared.excuse(at, true);
        match self.choices.below(2) {
            0 => self.machines[at].disk.crash_at(self.choices.within(1..OPERATIONS), unsynced),
            _ => self.machines[at].disk.crash_at_sync(meta_dir(), unsynced),
        }
        let until = self.sim.elapsed() + AT_WORK;
        while !self.machines[at].disk.is_down() && self.sim.elapsed() < until {
            self.step()?;
        }
        nodes.iter().for_each(|node| self.cut_power(*node, unsynced));
        Ok(())
    }

    pub(super) fn cut_power(&mut self, node: usize, unsynced: Unsynced) {
        if !self.machines[node].disk.is_down() {
            self.machines[node].disk.crash(unsynced);
        }
        self.stop(node);
    }

    /// Cuts the leader off, then the power of the first node that votes.
    fn power_at_vote(&mut self, unsynced: Unsynced) -> Result<(), String> {
        self.cut_links(Fault::Cut { node: self.leader() });
        let monitor = self.machines[0].monitor.clone();
        let (before, until) = (monitor.votes_given().0, self.sim.elapsed() + VOTE);
        while self.sim.elapsed() < until {
            self.step()?;
            if let (given, Some(voter)) = monitor.votes_given()
                && given > before
            {
                self.history.trace.event(self.sim.elapsed(), &format!("--- {} has voted", name(voter)));
                self.cut_power(voter, unsynced);
                self.pass(Duration::from_millis(20))?;
                self.restart(voter);
                break;
            }
        }
        Ok(())
    }
}
