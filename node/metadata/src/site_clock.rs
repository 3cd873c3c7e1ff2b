//! The time of the site. Each batch brings what the clocks of the voters say; from this, commands get the
//! times and orders of what they write, and the time that retentions and lifecycle rules are held against.
//!
//! Invariant: where a majority of three or more clocks is right, the others neither end a retention nor make an
//! object expire. Without such a majority, what ends by time goes by the earlier clock, and after a jump of more than
//! 30 days it waits until an operator accepts the time. A shorter jump is believed.

use mucura_types::{HybridTime, Order, PlantedBug, SiteId, Timestamp, is_planted};
use serde::{Deserialize, Serialize};

use crate::merge::Dot;
use crate::operations::Remover;
use crate::reply::Rejection;

const HOUR_MS: u64 = 3_600_000;
/// If the time of a site with one or two voters has moved by more than this since the last batch, forward or
/// back, it is believed only after an operator has accepted it.
const JUMP_MS: u64 = 30 * 24 * HOUR_MS;
/// If the site's time is ahead of the leader's clock by more than this, it is set back. By less, it stands
/// still until the clock has reached it, as the clocks of two leaders may differ by seconds.
const AHEAD_MS: u64 = 60_000;
/// How much the settled time may lie before the one at which a command was found to be due, because another
/// node leads meanwhile.
const DUE_SLACK_MS: u64 = 20_000;

/// What the clocks of the voters say when a batch is proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReading {
    /// The time of what is written: the leader's wall clock, or the later of two clocks that differ.
    pub wall: Timestamp,
    /// A time that has passed by the clocks of the voters: that of the middle one, or of the earlier of the two
    /// middle ones. What ends by time is held against it.
    pub settled: Timestamp,
    pub agreement: ClockAgreement,
}

/// How far the clocks of the voters can be believed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClockAgreement {
    /// There are three voters or more, and the middle clocks agree.
    Majority,
    /// There are only one or two voters, whose clocks agree. They may be wrong together.
    Few,
    /// Nobody can say which clock is right: the two middle ones differ, or no majority agrees with the middle one.
    Disputed,
}

impl ClockReading {
    /// The reading of a site where all clocks stand at `wall`.
    pub fn agreed(wall: Timestamp) -> Self {
        Self { wall, settled: wall, agreement: ClockAgreement::Majority }
    }
}

/// The row of the site's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteClock {
    /// The last time that was given to something.
    pub last: HybridTime,
    /// The number of the last command that changed something.
    pub sequence: u64,
    /// The settled time of the last batch whose reading was believed, up to an hour old.
    pub settled: Timestamp,
}

impl SiteClock {
    /// The time against which retentions, lifecycle rules and grace periods are held. After a jump, time
    /// stands still for them.
    pub fn settled_at(&self, reading: ClockReading) -> Timestamp {
        if self.has_jumped(reading) { self.settled } else { reading.settled }
    }

    /// Whether the time differs so much from that of the last batches that an operator must accept it.
    pub fn has_jumped(&self, reading: ClockReading) -> bool {
        reading.agreement != ClockAgreement::Majority
            && self.settled != Timestamp::default()
            && reading.settled.0.abs_diff(self.settled.0) > JUMP_MS
    }

    /// Takes over what a batch says of the time.
    fn follow(&mut self, reading: ClockReading) {
        if self.has_jumped(reading) {
            return;
        }
        // The row follows in steps, so that not every batch has to write it.
        if reading.settled.0.abs_diff(self.settled.0) >= HOUR_MS {
            self.settled = reading.settled;
        }
        if reading.agreement != ClockAgreement::Disputed {
            self.set_back(reading.wall);
        }
    }

    /// Sets the site's time back to the wall clock, if a wrong clock had taken it far ahead. Newer versions of
    /// a key still sort above older ones, as their orders are above that of the newest.
    fn set_back(&mut self, wall: Timestamp) {
        if self.last.timestamp().since_ms(wall) > AHEAD_MS {
            self.last = HybridTime::default().next(wall);
        }
    }
}

/// Gives times and orders to what the commands of a batch make.
pub(crate) struct Stamps {
    site: SiteId,
    reading: ClockReading,
    clock: SiteClock,
    /// The sender of the command that is being executed.
    pub(crate) actor: Option<Remover>,
}

impl Stamps {
    pub(crate) fn new(site: SiteId, reading: ClockReading, mut clock: SiteClock) -> Self {
        clock.follow(reading);
        Self { site, reading, clock, actor: None }
    }

    pub(crate) fn clock(&self) -> SiteClock {
        self.clock
    }

    /// Undoes what a refused command did to the clock.
    pub(crate) fn restore(&mut self, clock: SiteClock) {
        self.clock = clock;
    }

    /// The order of a new version. It is above the newest version of the key, even if that was written by
    /// another site with a fast clock, and above all times that this site gave since its clock was last set
    /// back. The clock itself never follows that of another site.
    pub(crate) fn version_order(&mut self, newest: Option<Order>) -> Order {
        self.clock.last = self.clock.last.next(self.reading.wall).for_version();
        if is_planted(PlantedBug::OrderedByClock) {
            return self.order(self.clock.last);
        }
        let above =
            newest.map_or(HybridTime(0), |newest| HybridTime(newest.time.0.saturating_add(1)).for_version());
        self.order(self.clock.last.max(above))
    }

    /// The order of a new delete marker. It is right above the version that the marker hides, so that the
    /// marker does not hide a version that another site has written and that the client has not seen.
    pub(crate) fn marker_order(&mut self, hidden: Option<Order>) -> Order {
        // The clock advances in any case, so that no later version claims to be older than the marker.
        self.clock.last = self.clock.last.next(self.reading.wall).for_marker();
        if is_planted(PlantedBug::MarkerAtOwnTime) {
            return self.order(self.clock.last);
        }
        let time = hidden.map_or(self.clock.last, |hidden| hidden.time.for_marker());
        self.order(time)
    }

    /// All that one command makes has the same sequence number.
    fn order(&self, time: HybridTime) -> Order {
        Order { time, site: self.site, sequence: self.next_change() }
    }

    /// The name of the change that the command makes.
    pub(crate) fn dot(&self) -> Dot {
        Dot { site: self.site, sequence: self.next_change() }
    }

    /// The number that the command gets if it changes something. Unlike times, these numbers only rise.
    pub(crate) fn next_change(&self) -> u64 {
        self.clock.sequence + 1
    }

    /// Goes on with higher numbers.
    pub(crate) fn go_on_after(&mut self, sequence: u64) {
        self.clock.sequence = self.clock.sequence.max(sequence);
    }

    /// Gives the number of a command that changed something, and goes on to the next number.
    pub(crate) fn end_change(&mut self) -> u64 {
        self.clock.sequence += 1;
        self.clock.sequence
    }

    /// The site that carries out the commands; 0 before it is set up.
    pub(crate) fn site(&self) -> SiteId {
        self.site
    }

    /// Notes that a command has set up the site, so that the later commands of the batch belong to it.
    pub(crate) fn found(&mut self, site: SiteId) {
        self.site = site;
    }

    /// The time of the next event, which is above the times given before.
    pub(crate) fn time(&mut self) -> HybridTime {
        self.clock.last = self.clock.last.next(self.reading.wall);
        self.clock.last
    }

    /// The time that has passed for certain. Retentions are held against it, so that they end late rather
    /// than early.
    pub(crate) fn settled(&self) -> Timestamp {
        self.clock.settled_at(self.reading)
    }

    /// Whether a command that became due at this time may be carried out.
    pub(crate) fn is_due(&self, at: Timestamp) -> bool {
        at.since_ms(self.settled()) <= DUE_SLACK_MS
    }

    /// The time of what is written, but never a time before one that was already given.
    pub(crate) fn timestamp(&self) -> Timestamp {
        self.reading.wall.max(self.clock.last.timestamp())
    }

    /// Believes the present time after a jump, because an operator has seen it and says that it is right.
    pub(crate) fn accept_clock(&mut self, seen: Timestamp) -> Result<(), Rejection> {
        if self.reading.agreement == ClockAgreement::Disputed {
            return Err(Rejection::ClocksDiffer);
        }
        if self.reading.settled.0.abs_diff(seen.0) > HOUR_MS {
            return Err(Rejection::OtherTime);
        }
        self.clock.settled = self.reading.settled;
        self.clock.set_back(self.reading.wall);
        Ok(())
    }
}

#[cfg(test)]
#[path = "site_clock_tests.rs"]
mod tests;
