//! What this node knows of the health of all drives of the site, and which drives it chooses for new shards.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_types::{DriveId, NodeId, PlantedBug, is_planted};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::shards::{DriveDetails, DriveHealth, DriveServiceState, ShardFault};
use crate::site::topology::{Target, Topology};

/// How long the last report of a drive is believed.
const STALE: Duration = Duration::from_secs(5);
/// How long a drive is passed over after it failed a request.
const SUSPECT: Duration = Duration::from_secs(2);
/// No drive whose operations take less than this is slow, however fast the others are: it may be a disk among SSDs.
const SLOW_LATENCY: Duration = Duration::from_millis(200);
/// A slow drive takes this many times as long as the median of the others. If all take long, the site is only busy.
const SLOW_FACTOR: u32 = 10;

/// The last report of every drive of the site, and which drives have failed since. These are only hints, and
/// may be wrong: a drive that is passed over is tried again soon, and one that is wrongly used fails the
/// request.
#[derive(Clone, Default)]
pub(crate) struct HealthBoard {
    drives: Arc<Mutex<BTreeMap<DriveId, Entry>>>,
    /// Counts how often a drive became readable again.
    returns: watch::Sender<u64>,
}

#[derive(Clone)]
struct Entry {
    node: NodeId,
    /// When the last report came.
    heard: Instant,
    /// A drive that failed a request is passed over until this moment.
    suspect_until: Option<Instant>,
    health: DriveHealth,
    details: Option<DriveDetails>,
    is_read_only: bool,
}

impl HealthBoard {
    /// Takes in a report that a node just gave of its drives. A drive that is not in it keeps its last report
    /// until that is stale.
    pub(crate) fn heard(&self, node: NodeId, drives: Vec<DriveHealth>) {
        let now = Instant::now();
        let mut board = self.board();
        let mut returned = false;
        for health in drives {
            let known = board.get(&health.drive);
            let was_there = known.is_some_and(|e| e.heard.elapsed() < STALE && is_readable(e.health.state));
            returned |= !was_there && is_readable(health.state);
            let suspect_until = known.and_then(|entry| entry.suspect_until);
            let details = known.filter(|_| is_readable(health.state)).and_then(|entry| entry.details);
            let is_read_only = known.is_some_and(|entry| entry.is_read_only);
            board.insert(
                health.drive,
                Entry { node, heard: now, suspect_until, health, details, is_read_only },
            );
        }
        if returned {
            self.returns.send_modify(|count| *count += 1);
        }
    }

    /// Adds details to the reports that [`HealthBoard::heard`] has just taken in.
    pub(crate) fn heard_details(&self, all: &[DriveDetails]) {
        let mut returned = false;
        for details in all {
            if let Some(entry) = self.board().get_mut(&details.drive) {
                let before = entry.details.replace(*details);
                returned |= before.is_some_and(|before| before.is_hung) && !details.is_hung;
            }
        }
        if returned {
            self.returns.send_modify(|count| *count += 1);
        }
    }

    /// The details that came with the report which [`HealthBoard::health`] returns.
    pub(crate) fn details(&self, target: Target) -> Option<DriveDetails> {
        self.health(target)?;
        self.board().get(&target.drive)?.details
    }

    pub(crate) fn heard_read_only(&self, node: NodeId, drives: &[DriveId]) {
        for (drive, entry) in self.board().iter_mut().filter(|(_, entry)| entry.node == node) {
            entry.is_read_only = drives.contains(drive);
        }
    }

    pub(crate) fn is_read_only(&self, drive: DriveId) -> bool {
        self.board().get(&drive).is_some_and(|entry| entry.is_read_only)
    }

    fn is_hung(&self, target: Target) -> bool {
        self.details(target).is_some_and(|details| details.is_hung)
    }

    /// Changes when a drive becomes readable again: what failed for want of shards is then worth another try.
    pub(crate) fn returns(&self) -> watch::Receiver<u64> {
        self.returns.subscribe()
    }

    /// Forgets the drives of a node that cannot be reached.
    pub(crate) fn lost(&self, node: NodeId) {
        self.board().retain(|_, entry| entry.node != node);
    }

    /// Passes a drive over for a while, as it failed a request.
    pub(crate) fn suspect(&self, drive: DriveId) {
        if let Some(entry) = self.board().get_mut(&drive) {
            entry.suspect_until = Some(Instant::now() + SUSPECT);
        }
    }

    /// Passes all drives of a node over for a while, as the node did not answer.
    pub(crate) fn suspect_node(&self, node: NodeId) {
        let until = Instant::now() + SUSPECT;
        for entry in self.board().values_mut().filter(|entry| entry.node == node) {
            entry.suspect_until = Some(until);
        }
    }

    /// Stops passing over the drives that have reported since their last failure, for a write that has too few without
    /// them. In a rolling restart, the next node may stop while the drives of the previous one are still suspect.
    pub(crate) fn clear_outdated_suspicions(&self) {
        for entry in self.board().values_mut() {
            entry.suspect_until = entry.suspect_until.filter(|until| entry.heard + SUSPECT <= *until);
        }
    }

    /// Decides by the fault of a request whether its drive, or its node, is to be passed over.
    pub(crate) fn blame(&self, target: Target, fault: ShardFault) {
        match fault {
            // A node that still reports on its drives is only busy, or this one drive hangs.
            ShardFault::Unreachable if self.has_reported_lately(target) => self.suspect(target.drive),
            ShardFault::Unreachable => self.suspect_node(target.node),
            ShardFault::Failed | ShardFault::NoSpace | ShardFault::WrongDrive => self.suspect(target.drive),
            // These faults are no sign of a broken drive: it is busy, or only this shard is damaged.
            ShardFault::Busy
            | ShardFault::NotFound
            | ShardFault::Corrupt
            | ShardFault::Exists
            | ShardFault::Malformed => {}
        }
    }

    fn has_reported_lately(&self, target: Target) -> bool {
        self.board().get(&target.drive).is_some_and(|entry| entry.heard.elapsed() < SUSPECT)
    }

    /// Whether its node reports a drive as working. Unlike [`HealthBoard::readable`], this ignores requests that have
    /// failed, as they do when the site is overloaded.
    pub(crate) fn responds(&self, target: Target) -> bool {
        self.health(target).is_some_and(|health| is_readable(health.state)) && !self.is_hung(target)
    }

    fn board(&self) -> MutexGuard<'_, BTreeMap<DriveId, Entry>> {
        self.drives.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether new shards should be sent to a drive.
    pub(crate) fn writable(&self, target: Target) -> bool {
        self.state(target) == Some(DriveServiceState::Online)
    }

    /// Whether shards can be read from a drive.
    pub(crate) fn readable(&self, target: Target) -> bool {
        self.state(target).is_some_and(is_readable)
    }

    /// Whether a drive can be read and is known to hold all that belongs on it.
    pub(crate) fn is_whole(&self, target: Target) -> bool {
        self.readable(target)
            && self.health(target).is_some_and(|health| health.audited && health.missing == 0)
    }

    /// Whether a drive has lately been much slower than the other drives of the site.
    pub(crate) fn is_slow(&self, target: Target) -> bool {
        let own = self.health(target).and_then(|health| health.latency);
        let Some(own) = own.filter(|own| *own >= SLOW_LATENCY) else { return false };
        let is_peer = |entry: &&Entry| entry.health.drive != target.drive && entry.heard.elapsed() < STALE;
        let mut others: Vec<Duration> =
            self.board().values().filter(is_peer).filter_map(|entry| entry.health.latency).collect();
        others.sort_unstable();
        others.get(others.len() / 2).is_some_and(|median| own / SLOW_FACTOR >= *median)
    }

    /// Returns the last report of a drive, unless it is stale or of a drive that was replaced.
    pub(crate) fn health(&self, target: Target) -> Option<DriveHealth> {
        let board = self.board();
        let entry = board.get(&target.drive)?;
        (entry.heard.elapsed() < STALE && entry.health.store == target.store).then(|| entry.health.clone())
    }

    fn state(&self, target: Target) -> Option<DriveServiceState> {
        let board = self.board();
        let entry = board.get(&target.drive)?;
        let is_current = entry.heard.elapsed() < STALE && entry.health.store == target.store;
        let is_suspect = entry.suspect_until.is_some_and(|until| Instant::now() < until);
        let is_hung = entry.details.is_some_and(|details| details.is_hung);
        (is_current && !is_suspect && !is_hung).then_some(entry.health.state)
    }

    /// Chooses a drive for each shard of a new chunk: the one that the placement table maps it to, or, if
    /// that cannot take it, another drive that holds no shard of the chunk yet, on the node with the fewest
    /// of its shards. None: no drive can take the shard now.
    pub(crate) fn choose(&self, topology: &Topology, pool: &str, mapped: &[DriveId]) -> Vec<Option<Target>> {
        let mut chosen: Vec<Option<Target>> = mapped
            .iter()
            .map(|drive| topology.target(*drive).filter(|target| self.writable(*target)))
            .collect();
        for position in 0..chosen.len() {
            if chosen[position].is_none() {
                chosen[position] = self.substitute(topology, pool, mapped, &chosen);
            }
        }
        chosen
    }

    /// Adds hung drives to those `chosen`, for a write that has too few without them. If storage that many drives share
    /// stalls for some seconds, writes should wait instead of failing.
    pub(crate) fn add_hung(&self, topology: &Topology, mapped: &[DriveId], chosen: &mut [Option<Target>]) {
        for (slot, drive) in chosen.iter_mut().zip(mapped).filter(|(slot, _)| slot.is_none()) {
            *slot = topology.target(*drive).filter(|target| self.is_hung(*target));
        }
    }

    /// Chooses a drive of the pool that takes a shard in place of one of `mapped`, and is not among those already chosen.
    pub(crate) fn substitute(
        &self,
        topology: &Topology,
        pool: &str,
        mapped: &[DriveId],
        chosen: &[Option<Target>],
    ) -> Option<Target> {
        let taken = |target: &Target| chosen.iter().flatten().any(|other| other.drive == target.drive);
        topology
            .targets()
            .filter(|target| {
                if is_planted(PlantedBug::HandOffLeavesPool) {
                    return true;
                }
                topology.pool_of_drive(target.drive) == pool
            })
            // A mapped drive that is down now gets its own shard once it is back.
            .filter(|target| !mapped.contains(&target.drive) && !taken(target) && self.writable(*target))
            .min_by_key(|target| {
                let beside = chosen.iter().flatten().filter(|other| other.node == target.node).count();
                let rack = topology.rack(target.node);
                let in_rack =
                    chosen.iter().flatten().filter(|other| topology.rack(other.node) == rack).count();
                let free = self.health(*target).map_or(0, |health| health.bytes_free);
                let leaves = topology.drives.get(&target.drive).is_some_and(|record| record.leaves);
                (leaves, beside, in_rack, u64::MAX - free, target.drive)
            })
    }
}

fn is_readable(state: DriveServiceState) -> bool {
    matches!(state, DriveServiceState::Online | DriveServiceState::Full)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_metadata::DriveRecord;
    use mucura_types::StoreId;

    fn site() -> (Topology, HealthBoard) {
        let mut topology = Topology::default();
        let board = HealthBoard::default();
        for node in 1..=3u64 {
            let mut healths = Vec::new();
            for drive in [2 * node - 1, 2 * node] {
                let drive = DriveId(u32::try_from(drive).unwrap());
                let store = StoreId([u8::try_from(drive.0).unwrap(); 16]);
                let record = DriveRecord {
                    node: NodeId(node),
                    store,
                    weight: 1,
                    path: String::new(),
                    epoch: 1,
                    leaves: false,
                    given_up: false,
                };
                topology.drives.insert(drive, record);
                healths.push(DriveHealth {
                    drive,
                    store,
                    state: DriveServiceState::Online,
                    shards: 0,
                    bytes_total: 100,
                    bytes_free: 50,
                    missing: 0,
                    audited: true,
                    latency: None,
                });
            }
            board.heard(NodeId(node), healths);
        }
        (topology, board)
    }

    fn drives(targets: &[Option<Target>]) -> Vec<Option<u32>> {
        targets.iter().map(|t| t.map(|t| t.drive.0)).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_drive_that_is_down_is_stood_in_for_by_one_on_another_node() {
        let (topology, board) = site();
        let mapped = [DriveId(1), DriveId(3), DriveId(5)];
        assert_eq!(drives(&board.choose(&topology, "default", &mapped)), [Some(1), Some(3), Some(5)]);
        board.lost(NodeId(3));
        let chosen = drives(&board.choose(&topology, "default", &mapped));
        assert!(chosen == [Some(1), Some(3), Some(2)] || chosen == [Some(1), Some(3), Some(4)], "{chosen:?}");
        board.suspect(DriveId(1));
        assert_ne!(drives(&board.choose(&topology, "default", &mapped))[0], Some(1));
        tokio::time::advance(SUSPECT).await;
        assert_eq!(drives(&board.choose(&topology, "default", &mapped))[0], Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_on_a_node_that_still_reports_concerns_one_drive_and_is_no_silence() {
        let (topology, board) = site();
        let [one, other] = [1, 2].map(|drive| topology.target(DriveId(drive)).unwrap());
        board.blame(one, ShardFault::Unreachable);
        assert!(!board.readable(one) && board.responds(one) && board.readable(other));
        tokio::time::advance(SUSPECT).await;
        board.blame(one, ShardFault::Unreachable);
        assert!(!board.readable(other));
        tokio::time::advance(STALE).await;
        assert!(!board.responds(one));
    }

    #[tokio::test(start_paused = true)]
    async fn a_suspicion_is_outdated_only_if_the_drive_has_reported_since() {
        let (topology, board) = site();
        let [restarted, silent] = [1, 3].map(|drive| topology.target(DriveId(drive)).unwrap());
        board.suspect(restarted.drive);
        board.suspect(silent.drive);
        tokio::time::advance(SUSPECT / 2).await;
        board.heard(restarted.node, vec![board.health(restarted).unwrap()]);
        assert!(!board.writable(restarted));
        board.clear_outdated_suspicions();
        assert!(board.writable(restarted) && !board.writable(silent));
    }

    #[tokio::test(start_paused = true)]
    async fn it_is_told_when_drives_can_be_read_again_and_only_then() {
        let (_, board) = site();
        let reports = |node: u64| -> Vec<DriveHealth> {
            let board = board.board();
            board.values().filter(|e| e.node == NodeId(node)).map(|e| e.health.clone()).collect()
        };
        let all: Vec<_> = (1..=3).map(|node| (NodeId(node), reports(node))).collect();
        let hear = |node: usize| board.heard(all[node].0, all[node].1.clone());
        let returns = board.returns();
        let told = || returns.clone().has_changed().unwrap();
        hear(0);
        assert!(!told(), "it was there all the time");
        board.lost(NodeId(2));
        assert!(!told());
        hear(1);
        assert!(told(), "lost and found");
        let mut returns = board.returns();
        tokio::time::advance(STALE).await;
        hear(2);
        assert!(returns.has_changed().unwrap(), "silent and back");
        returns.borrow_and_update();
        let mut failed = all[2].1.clone();
        failed[0].state = DriveServiceState::Failed;
        board.heard(NodeId(3), failed);
        assert!(!returns.has_changed().unwrap());
        hear(2);
        assert!(returns.has_changed().unwrap(), "failed and replaced");
    }

    #[tokio::test(start_paused = true)]
    async fn a_drive_that_is_being_filled_can_be_read_but_is_not_whole() {
        let (topology, board) = site();
        let target = topology.target(DriveId(1)).unwrap();
        assert!(board.is_whole(target));
        let whole = board.health(target).unwrap();
        for state in [DriveHealth { audited: false, ..whole.clone() }, DriveHealth { missing: 1, ..whole }] {
            board.heard(NodeId(1), vec![state]);
            assert!(board.readable(target) && !board.is_whole(target));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_drive_is_slow_only_if_it_takes_long_and_the_others_do_not() {
        let (topology, board) = site();
        let slow = |latencies_ms: [u64; 6]| -> Vec<u32> {
            for (target, ms) in topology.targets().zip(latencies_ms) {
                let latency = (ms > 0).then(|| Duration::from_millis(ms));
                board.heard(target.node, vec![DriveHealth { latency, ..board.health(target).unwrap() }]);
            }
            topology.targets().filter(|target| board.is_slow(*target)).map(|target| target.drive.0).collect()
        };
        assert_eq!(slow([10, 900, 12, 0, 30, 8]), [2]);
        assert!(slow([1, 40, 1, 1, 1, 1]).is_empty(), "a disk among SSDs");
        assert!(slow([400, 900, 300, 500, 700, 20]).is_empty(), "a busy site");
        assert!(slow([0, 900, 0, 0, 0, 0]).is_empty(), "nothing to compare with");
    }

    #[tokio::test(start_paused = true)]
    async fn a_hung_drive_is_used_only_if_no_other_can_take_its_place() {
        let (topology, board) = site();
        let hang = |drive, is_hung| {
            let drive = DriveId(drive);
            board.heard_details(&[DriveDetails {
                drive,
                is_hung,
                is_limited_by_inodes: false,
                inodes: None,
            }]);
        };
        let mapped = [DriveId(1), DriveId(3), DriveId(5)];
        hang(5, true);
        assert_eq!(drives(&board.choose(&topology, "default", &mapped)), [Some(1), Some(3), Some(6)]);
        (1..=6).for_each(|drive| hang(drive, true));
        let mut chosen = board.choose(&topology, "default", &mapped);
        assert_eq!(drives(&chosen), [None; 3]);
        board.add_hung(&topology, &mapped, &mut chosen);
        assert_eq!(drives(&chosen), [Some(1), Some(3), Some(5)]);
        hang(5, false);
        assert!(board.writable(topology.target(DriveId(5)).unwrap()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_falls_silent_gets_no_shards() {
        let (topology, board) = site();
        tokio::time::advance(STALE).await;
        assert_eq!(drives(&board.choose(&topology, "default", &[DriveId(1), DriveId(3)])), [None, None]);
    }
}
