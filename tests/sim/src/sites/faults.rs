//! What goes wrong between linked sites and at them, and the plan of it that a seed gives.

use std::time::Duration;

use mucura_metadata::Versioning;
use mucura_runtime::Unsynced;

use super::orders::Order;
use super::shape::SitesShape;
use crate::choices::Choices;
use crate::faults::Fault;

/// What is wrong with the lines between sites for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineFault {
    /// One site and all others cannot reach each other.
    Cut { site: usize },
    /// Two sites cannot reach each other, but a third can reach both.
    CutBetween { a: usize, b: usize },
    /// Nothing that one site sends reaches the other. The opposite direction works.
    OneWay { from: usize, to: usize },
    /// The lines of a site are cut and mended again and again.
    Flapping { site: usize },
    /// Of a thousand datagrams, so many are lost.
    Lossy { per_mille: u32 },
    /// Datagrams take so long from one site to another.
    Slow { ms: u64 },
}

/// The names of all faults that a run of many seeds must meet.
pub(crate) const KINDS: [&str; 21] = [
    "lines of a site cut",
    "line between two of three sites cut",
    "line that works one way",
    "lines cut again and again",
    "lossy lines",
    "slow lines",
    "home taken over by mistake",
    "changes for other sites dropped",
    "bucket shared with one site more",
    "process of a node killed",
    "node stopped in order",
    "power of one machine",
    "drive full",
    "slow disk",
    "clock skew",
    "clocks that drift apart",
    "second fault while sites catch up",
    "bucket given back and shared again",
    "versioning changed",
    "home moved in order",
    "site set back to an old state",
];

impl LineFault {
    pub(super) fn kind(self) -> &'static str {
        KINDS[match self {
            Self::Cut { .. } => 0,
            Self::CutBetween { .. } => 1,
            Self::OneWay { .. } => 2,
            Self::Flapping { .. } => 3,
            Self::Lossy { .. } => 4,
            Self::Slow { .. } => 5,
        }]
    }
}

/// The name of a task that operators get in the place of a fault.
pub(super) fn kind_of_order(order: Order) -> &'static str {
    KINDS[match order {
        Order::MoveKeeper { .. } => return "keeper moved",
        Order::Upgrade => return "older peer upgraded",
        Order::TakeOver { .. } => 6,
        Order::DropChanges { .. } => 7,
        Order::ShareWithAll => 8,
        Order::ShareAnew { .. } => 17,
        Order::SetVersioning(_) => 18,
        Order::MoveHome { .. } => 19,
    }]
}

/// The name of a fault that strikes while the sites catch up.
pub(super) const WHILE_CATCHING_UP: &str = KINDS[16];

/// The name of what happens to the disks in a [`SetBack`].
pub(super) const SET_BACK: &str = KINDS[20];

/// All disks of a site are copied before one round, and set back to the copies after the same or a later one.
#[derive(Clone, Copy, Debug)]
pub(super) struct SetBack {
    pub(super) site: usize,
    pub(super) copied_before: usize,
    pub(super) back_after: usize,
}

/// After the last round, a site goes on from early metadata. Its drives stay as they are.
#[derive(Clone, Copy, Debug)]
pub(super) struct MetadataLoss {
    pub(super) site: usize,
    /// Whether it starts from a snapshot of its node directory, instead of being rebuilt from a backup.
    pub(super) is_rollback: bool,
}

/// Faults of machines that begin and end together.
#[derive(Clone, Debug)]
pub(super) struct Strike {
    /// How long after the lines were mended.
    pub(super) after: Duration,
    pub(super) lasts: Duration,
    pub(super) faults: Vec<Fault>,
}

/// Lines that fail and are mended, and what happens meanwhile and soon after.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) after: Duration,
    pub(super) line: LineFault,
    pub(super) lasts: Duration,
    /// What operators do half-way.
    pub(super) order: Option<Order>,
    /// What strikes while the sites catch up.
    pub(super) strike: Option<Strike>,
}

/// What goes wrong in a run.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    /// Faults that last from the beginning to the end of the run.
    pub(super) weather: Vec<Fault>,
    pub(super) rounds: Vec<Round>,
    pub(super) set_back: Option<SetBack>,
    pub(super) rebuilt: Option<MetadataLoss>,
}

impl Plan {
    /// Whether a clock is ahead. What becomes garbage at such a time stays until that time has come.
    pub(super) fn has_fast_clock(&self) -> bool {
        let is_fast = |fault: &Fault| matches!(fault, Fault::Drift { .. } | Fault::Skew { ms: 1.., .. });
        self.weather.iter().any(is_fast)
    }

    pub(super) fn kinds(&self) -> Vec<&'static str> {
        let weather = self.weather.iter().map(|fault| fault.kind());
        let rounds = self.rounds.iter().flat_map(|round| {
            let strike = round.strike.iter().flat_map(|strike| &strike.faults).map(|fault| fault.kind());
            [round.line.kind()].into_iter().chain(round.order.map(kind_of_order)).chain(strike)
        });
        weather.chain(rounds).chain(self.set_back.map(|_| SET_BACK)).collect()
    }
}

/// If lines fail for at least this long and no machine does, every site must acknowledge some change meanwhile.
/// Clients may wait for some seconds before they are told that an object has not come.
pub(super) const JUDGED: Duration = Duration::from_secs(9);
/// How often lines fail in one run.
const ROUNDS: usize = 3;
const TEN_MINUTES_MS: i64 = 600_000;

pub(super) fn plan(seed: u64, shape: &SitesShape) -> Plan {
    let mut choices = Choices::new(seed, "faults between sites");
    let weather = match choices.below(6) {
        0..2 => {
            let ms = if choices.below(3) == 0 { -TEN_MINUTES_MS } else { TEN_MINUTES_MS };
            shape.machines_of(choices.below(shape.sites())).map(|node| Fault::Skew { node, ms }).collect()
        }
        2 => vec![Fault::Drift { ms_per_s: i64::try_from(choices.within(100..3000)).unwrap() }],
        3 => vec![Fault::SlowDisk { node: choices.below(shape.machines()) }],
        _ => Vec::new(),
    };
    let mut rounds: Vec<Round> = (0..ROUNDS)
        .map(|_| {
            // Some pauses are so short that the lines fail again while the sites catch up.
            let after = choices.millis(50..3000);
            let line = line_fault(&mut choices, shape);
            let long = choices.below(2) == 0;
            let lasts = choices.millis(if long { 5000..12_000 } else { 200..5000 });
            // The last site may not have the bucket yet.
            let sharing = shape.sites() - usize::from(shape.grows);
            let order = (choices.below(4) == 0).then(|| Order::DropChanges { at: choices.below(sharing) });
            let strike = (choices.below(2) == 0).then(|| strike(&mut choices, shape));
            Round { after, line, lasts, order, strike }
        })
        .collect();
    let other = 1 + choices.below(shape.sites() - 1);
    let versioning = [Versioning::Enabled, Versioning::Suspended];
    // One bucket is not to have two homes, be shared with one site more, and be given back.
    let orders = match choices.below(4) {
        _ if shape.has_older_peer => vec![Order::Upgrade],
        _ if shape.grows => vec![Order::ShareWithAll],
        0 => vec![Order::TakeOver { by: other }],
        1 => vec![Order::ShareAnew { with: other, removes: Choices::new(seed, "copy").below(3) == 0 }],
        2 if !shape.keeps_versions => versioning.map(Order::SetVersioning).to_vec(),
        _ => Vec::new(),
    };
    let mut set_back = None;
    // By its clock a site notices that it was set back.
    let has_wrong_clock =
        weather.iter().any(|fault| matches!(fault, Fault::Drift { .. } | Fault::Skew { .. }));
    let orders = match orders.is_empty() && !has_wrong_clock {
        false => orders,
        true => match choices.below(4) {
            0 => vec![Order::MoveHome { to: other }],
            1..3 => {
                let copied_before = choices.below(ROUNDS);
                let back_after = copied_before + choices.below(ROUNDS - copied_before);
                set_back = Some(SetBack { site: choices.below(shape.sites()), copied_before, back_after });
                orders
            }
            _ => orders,
        },
    };
    let (mut orders, mut rebuilt) = (orders, None);
    if shape.has_small_cache {
        // A keeper whose drives are rolled back loses the files that only it had.
        set_back = set_back.filter(|it| it.site != 0);
        if set_back.is_none() && !shape.grows && !shape.has_older_peer && choices.below(2) == 0 {
            orders = [other, choices.below(shape.sites())].map(|to| Order::MoveKeeper { to }).to_vec();
        }
        let is_rollback = Choices::new(seed, "rollback of metadata").below(3) == 0;
        rebuilt = (set_back.is_none() && !has_wrong_clock)
            .then(|| MetadataLoss { site: choices.below(shape.sites()), is_rollback });
    }
    let first = choices.below(ROUNDS);
    for (round, order) in rounds.iter_mut().skip(first).zip(orders) {
        round.order = Some(order);
    }
    Plan { weather, rounds, set_back, rebuilt }
}

fn line_fault(choices: &mut Choices, shape: &SitesShape) -> LineFault {
    let site = choices.below(shape.sites());
    let other = (site + 1 + choices.below(shape.sites() - 1)) % shape.sites();
    match choices.below(12) {
        0..7 if shape.sites() > 2 && choices.below(2) == 0 => LineFault::CutBetween { a: site, b: other },
        0..7 => LineFault::Cut { site },
        7 => LineFault::OneWay { from: site, to: other },
        8..10 => LineFault::Flapping { site },
        10 => LineFault::Lossy { per_mille: u32::try_from(choices.within(10..200)).unwrap() },
        _ => LineFault::Slow { ms: choices.within(125..400) },
    }
}

fn strike(choices: &mut Choices, shape: &SitesShape) -> Strike {
    let node = choices.below(shape.machines());
    let unsynced = if choices.below(3) == 0 { Unsynced::Lost } else { Unsynced::Partly };
    let faults = match choices.below(8) {
        0..2 => vec![Fault::Kill { node }],
        2 => vec![Fault::Stop { node }],
        3..6 => vec![Fault::Power { node, unsynced }],
        _ => (0..shape.machine().drives).map(|drive| Fault::DriveFull { node, drive }).collect(),
    };
    Strike { after: choices.millis(0..1500), lasts: choices.millis(50..3000), faults }
}
