//! The faults that a run inflicts on the site, and the plan of them that a seed gives.

use std::time::Duration;

use mucura_runtime::{SimFault, Unsynced};

use crate::choices::Choices;
use crate::shape::Shape;

/// What goes wrong for a while. There is never more wrong at once than the design promises to survive, except
/// when power or a majority of the nodes is lost: the site may then stop answering, but must not lose
/// anything. Nodes and drives count from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The process of one node is killed; its machine stays up.
    Kill {
        node: usize,
    },
    KillLeader,
    /// The process of one node shuts down in good order.
    Stop {
        node: usize,
    },
    /// One machine loses power.
    Power {
        node: usize,
        unsynced: Unsynced,
    },
    PowerOfAll {
        unsynced: Unsynced,
    },
    /// All machines but the leader's lose power, for so long that the leader gives up the commands under way.
    /// Many of these are carried out after all when the machines come back.
    PowerOfOthers {
        unsynced: Unsynced,
    },
    /// The leader is cut off, and the first node that then votes loses power as it does.
    PowerAtVote {
        unsynced: Unsynced,
    },
    /// One node can neither send to the others nor receive from them.
    Cut {
        node: usize,
    },
    CutLeader,
    /// The nodes below `first` and the other nodes cannot reach each other.
    Halves {
        first: usize,
    },
    /// All nodes can reach this one, but not each other.
    Bridge {
        node: usize,
    },
    /// Nothing that one node sends reaches the other. The opposite direction works.
    OneWay {
        from: usize,
        to: usize,
    },
    /// Nothing that the node sends reaches anybody.
    Mute {
        node: usize,
    },
    /// The node receives nothing.
    Deaf {
        node: usize,
    },
    DriveFull {
        node: usize,
        drive: usize,
    },
    DriveError {
        node: usize,
        drive: usize,
        error: SimFault,
    },
    LogError {
        node: usize,
        error: SimFault,
    },
    /// Some of the shards on a drive get a wrong byte.
    Rot {
        node: usize,
        drive: usize,
    },
    /// A few shards on a drive get a sector that cannot be read.
    BadSectors {
        node: usize,
        drive: usize,
    },
    /// Operations on a drive neither finish nor fail for this long.
    DriveHung {
        node: usize,
        drive: usize,
        ms: u64,
    },
    /// A drive has free bytes, but no file can be created on it.
    NoInodes {
        node: usize,
        drive: usize,
    },
    /// No host name resolves. In a run with this fault, the nodes know each other by name.
    ResolverAway,
    /// A machine is restored from a snapshot that is a few seconds old. If `cuts_leader`, the leader is cut off at that
    /// moment, so that the others would like the node's vote. Always the last fault.
    RolledBack {
        node: usize,
        cuts_leader: bool,
    },
    /// A drive is lost and replaced by an empty one.
    DriveLost {
        node: usize,
        drive: usize,
    },
    DriveAdded {
        node: usize,
    },
    /// An operator has a drive emptied, and changes his mind.
    DriveEmptied {
        node: usize,
        drive: usize,
    },
    /// The machine of a node is lost for good, and an operator removes the node. Always the last fault.
    NodeLost {
        node: usize,
    },
    /// The wall clock of one machine is wrong by this much.
    Skew {
        node: usize,
        ms: i64,
    },
    /// The wall clock of one machine is wrong by months or years.
    WrongDate {
        node: usize,
        days: i64,
    },
    WrongDateOfLeader {
        days: i64,
    },
    /// All wall clocks drift apart: each gains so much against that of the node before it. The middle one is
    /// right.
    Drift {
        ms_per_s: i64,
    },
    SlowDisk {
        node: usize,
    },
    SlowDisks,
    SlowLinks {
        node: usize,
        ms: u64,
    },
    /// Of a thousand datagrams that a node sends, so many are lost.
    LossyLinks {
        per_mille: u32,
    },
}

/// The names of all kinds of faults, which [`Fault::kind`] gives.
pub(crate) const KINDS: [&str; 35] = [
    "process of a node killed",
    "process of the leader killed",
    "power of one machine",
    "power of all machines",
    "power at a vote",
    "node cut off",
    "leader cut off",
    "halves",
    "bridge",
    "one-way link",
    "node that nobody hears",
    "node that hears nobody",
    "drive full",
    "drive error",
    "log error",
    "bit rot",
    "drive lost",
    "clock skew",
    "slow disk",
    "slow disks everywhere",
    "slow links",
    "lossy links",
    "node stopped in order",
    "drive added",
    "power of all but the leader",
    "node lost for good",
    "wrong date",
    "wrong date of the leader",
    "clocks that drift apart",
    "drive emptied",
    "bad sectors",
    "drive hung",
    "no inodes",
    "resolver away",
    "node rolled back",
];

impl Fault {
    pub(crate) fn kind(self) -> &'static str {
        KINDS[match self {
            Self::Kill { .. } => 0,
            Self::KillLeader => 1,
            Self::Power { .. } => 2,
            Self::PowerOfAll { .. } => 3,
            Self::PowerAtVote { .. } => 4,
            Self::Cut { .. } => 5,
            Self::CutLeader => 6,
            Self::Halves { .. } => 7,
            Self::Bridge { .. } => 8,
            Self::OneWay { .. } => 9,
            Self::Mute { .. } => 10,
            Self::Deaf { .. } => 11,
            Self::DriveFull { .. } => 12,
            Self::DriveError { .. } => 13,
            Self::LogError { .. } => 14,
            Self::Rot { .. } => 15,
            Self::DriveLost { .. } => 16,
            Self::Skew { .. } => 17,
            Self::SlowDisk { .. } => 18,
            Self::SlowDisks => 19,
            Self::SlowLinks { .. } => 20,
            Self::LossyLinks { .. } => 21,
            Self::Stop { .. } => 22,
            Self::DriveAdded { .. } => 23,
            Self::PowerOfOthers { .. } => 24,
            Self::NodeLost { .. } => 25,
            Self::WrongDate { .. } => 26,
            Self::WrongDateOfLeader { .. } => 27,
            Self::Drift { .. } => 28,
            Self::DriveEmptied { .. } => 29,
            Self::BadSectors { .. } => 30,
            Self::DriveHung { .. } => 31,
            Self::NoInodes { .. } => 32,
            Self::ResolverAway => 33,
            Self::RolledBack { .. } => 34,
        }]
    }

    /// Whether the site must go on working during the fault: at most one node is lost, or things are slow or
    /// wrong and nothing is taken away.
    pub(crate) fn is_survived(self) -> bool {
        !matches!(
            self,
            Self::PowerOfAll { .. }
                | Self::PowerOfOthers { .. }
                | Self::PowerAtVote { .. }
                | Self::Halves { .. }
                | Self::Bridge { .. }
                | Self::RolledBack { cuts_leader: true, .. }
        )
    }

    /// Whether the site must be whole when the fault begins. If it destroys synced bytes, some chunks would otherwise
    /// lose more shards than they can spare. A node that is still starting needs the resolver.
    pub(crate) fn needs_whole_site(self) -> bool {
        matches!(
            self,
            Self::Rot { .. }
                | Self::BadSectors { .. }
                | Self::DriveLost { .. }
                | Self::NodeLost { .. }
                | Self::RolledBack { .. }
                | Self::ResolverAway
        )
    }
}

/// A fault, how long after the end of the one before it begins, and how long it lasts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Planned {
    pub(crate) after: Duration,
    pub(crate) lasts: Duration,
    pub(crate) fault: Fault,
}

/// What goes wrong in a run.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// A mild fault that lasts from the beginning to the end of the run, beside all others.
    pub(crate) weather: Option<Fault>,
    /// The other faults, one after another.
    pub(crate) faults: Vec<Planned>,
}

/// If a fault that the site must survive lasts at least this long, some change must be acknowledged
/// meanwhile.
pub(crate) const JUDGED_MS: u64 = 8000;
/// Faults in one run, besides the weather.
const FAULTS: usize = 4;

pub(crate) fn plan(seed: u64, shape: Shape) -> Plan {
    let mut choices = Choices::new(seed, "faults");
    let weather = (choices.below(3) == 0).then(|| gentle(&mut choices, shape));
    let mut clocks = Choices::new(seed, "clocks");
    let weather = if clocks.below(3) == 0 { Some(wrong_clocks(&mut clocks, shape)) } else { weather };
    let mut faults: Vec<Planned> = (0..FAULTS)
        .map(|_| {
            // Some pauses are short, so that a fault strikes while the site still recovers from the one
            // before.
            let after = choices.millis(50..2000);
            let (long, fault) = (choices.below(4) == 0, fault(&mut choices, shape));
            let lasts = match fault {
                Fault::PowerOfOthers { .. } => 10_000..20_000,
                _ if long => JUDGED_MS..JUDGED_MS + 4000,
                _ => 50..4000,
            };
            Planned { after, lasts: choices.millis(lasts), fault }
        })
        .collect();
    let mut drives = Choices::new(seed, "drives");
    if drives.below(5) == 0 {
        let (node, drive) = (drives.below(shape.nodes), drives.below(shape.drives));
        faults[drives.below(FAULTS)].fault = Fault::DriveEmptied { node, drive };
    }
    let mut machines = Choices::new(seed, "machines");
    let (node, drive) = (machines.below(shape.nodes), machines.below(shape.drives));
    let (any, long_ms) = (machines.below(FAULTS), machines.within(JUDGED_MS..JUDGED_MS + 8000));
    let long = Duration::from_millis(long_ms);
    match machines.below(12) {
        0 => faults[any].fault = Fault::BadSectors { node, drive },
        1 => (faults[any].fault, faults[any].lasts) = (Fault::DriveHung { node, drive, ms: long_ms }, long),
        2 => faults[any].fault = Fault::NoInodes { node, drive },
        3 => (faults[any].fault, faults[any].lasts) = (Fault::ResolverAway, long),
        4..6 => faults[FAULTS - 1].fault = Fault::RolledBack { node, cuts_leader: machines.below(2) == 0 },
        _ => {}
    }
    // The first node stays, as the final checks ask it. With three nodes, no other could be lost afterwards.
    if shape.nodes > 3
        && choices.below(3) == 0
        && let Some(last) = faults.last_mut()
    {
        last.fault = Fault::NodeLost { node: 1 + choices.below(shape.nodes - 1) };
    }
    Plan { weather, faults }
}

fn fault(choices: &mut Choices, shape: Shape) -> Fault {
    let node = choices.below(shape.nodes);
    let drive = choices.below(shape.drives);
    let to = (node + 1 + choices.below(shape.nodes - 1)) % shape.nodes;
    let unsynced = if choices.below(3) == 0 { Unsynced::Lost } else { Unsynced::Partly };
    let error = [SimFault::Read, SimFault::Write, SimFault::Sync][choices.below(3)];
    match choices.below(30) {
        0 => Fault::Kill { node },
        1..3 => Fault::KillLeader,
        3 => Fault::Power { node, unsynced },
        4..7 => Fault::PowerOfAll { unsynced },
        7..9 => Fault::PowerAtVote { unsynced },
        9..11 => Fault::Cut { node },
        11..13 => Fault::CutLeader,
        13 => Fault::Halves { first: 1 + choices.below(shape.nodes - 1) },
        14 => Fault::Bridge { node },
        15 => Fault::OneWay { from: node, to },
        16 => Fault::Mute { node },
        17 => Fault::Deaf { node },
        18 => Fault::DriveFull { node, drive },
        19 => Fault::DriveError { node, drive, error },
        20 => Fault::LogError { node, error },
        21..24 => Fault::Rot { node, drive },
        24 => Fault::DriveLost { node, drive },
        25 => Fault::Stop { node },
        26 => Fault::DriveAdded { node },
        27 => Fault::PowerOfOthers { unsynced },
        _ => gentle(choices, shape),
    }
}

/// Clocks that are so wrong that locks and objects would end by them.
fn wrong_clocks(choices: &mut Choices, shape: Shape) -> Fault {
    let days = i64::try_from(choices.within(60..4000)).unwrap();
    let days = if choices.below(3) == 0 { -days } else { days };
    match choices.below(5) {
        0 => Fault::Drift { ms_per_s: i64::try_from(choices.within(100..3000)).unwrap() },
        1..3 => Fault::WrongDateOfLeader { days },
        _ => Fault::WrongDate { node: choices.below(shape.nodes), days },
    }
}

/// A fault that makes things slow or wrong but takes nothing away.
fn gentle(choices: &mut Choices, shape: Shape) -> Fault {
    let node = choices.below(shape.nodes);
    match choices.below(5) {
        0 => Fault::Skew { node, ms: i64::try_from(choices.within(0..6000)).unwrap() - 3000 },
        1 => Fault::SlowDisk { node },
        2 => Fault::SlowDisks,
        3 => Fault::SlowLinks { node, ms: choices.within(10..95) },
        _ => Fault::LossyLinks { per_mille: u32::try_from(choices.within(5..60)).unwrap() },
    }
}
