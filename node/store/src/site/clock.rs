//! The time of the site, as background work and operators need it.

use mucura_consensus::ClockStatus;
use mucura_metadata::{AcceptClock, ClockReading, site_clock};
use mucura_types::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::store::Store;

/// The time of the site, by the clocks of all voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SiteTime {
    /// The clock of this node.
    pub now: Timestamp,
    /// The middle clock of the voters, or the earlier of the two middle ones.
    pub middle: Timestamp,
    /// What ends or is removed by time is held against this time.
    pub settled: Timestamp,
    /// Whether the time has jumped by more than a month, and an operator has to accept it. Until then `settled`
    /// stands still.
    pub has_jumped: bool,
}

/// The clock of one node, compared with those of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeClock {
    pub is_right: bool,
    /// By how much it is ahead of the right time; negative if it is behind. None until it was compared.
    pub ahead_ms: Option<i64>,
    /// By how much clocks differ of which nobody can say which is right.
    pub disputed_ms: u64,
}

impl From<ClockStatus> for NodeClock {
    fn from(status: ClockStatus) -> Self {
        let ClockStatus { is_right, ahead_ms, disputed_ms, .. } = status;
        Self { is_right, ahead_ms, disputed_ms }
    }
}

impl NodeClock {
    /// Why the node cannot serve clients by this clock; none if it can.
    pub fn obstacle(self) -> Option<String> {
        match self.ahead_ms {
            _ if self.is_right => None,
            None => Some("its clock has not been compared with a majority of the nodes yet".to_owned()),
            Some(ahead_ms) => {
                let side = if ahead_ms < 0 { "behind" } else { "ahead" };
                Some(format!("its clock is {} s {side}", ahead_ms.unsigned_abs() / 1000))
            }
        }
    }
}

impl SiteMetadata {
    /// The time of the site.
    ///
    /// # Errors
    /// `Unavailable`: the clock of this node is wrong or was not compared yet, or its metadata cannot be read.
    pub(crate) async fn site_time(&self) -> Result<SiteTime, StoreError> {
        let reading = self.consensus.clock_reading();
        let reading: ClockReading = reading.ok_or_else(|| {
            StoreError::unavailable(
                "the clock of this node has not been compared with the other nodes yet, or is wrong",
            )
        })?;
        let clock = self.read(site_clock).await?;
        Ok(SiteTime {
            now: reading.wall,
            middle: reading.settled,
            settled: clock.settled_at(reading),
            has_jumped: clock.has_jumped(reading),
        })
    }
}

impl Store {
    /// The time of the site.
    ///
    /// # Errors
    /// `Unavailable`: the clock of this node is wrong or was not compared yet, or its metadata cannot be read.
    pub async fn site_time(&self) -> Result<SiteTime, StoreError> {
        self.metadata().site_time().await
    }

    pub fn own_clock(&self) -> NodeClock {
        self.metadata().consensus.clock_status().into()
    }

    /// Has the site believe its present time after a jump. `seen` is the time that the operator has seen.
    ///
    /// # Errors
    /// `Rejected`: the site has another time by now; `Unavailable`, `TimedOut`.
    pub async fn accept_clock(&self, seen: Timestamp, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.repeatable(AcceptClock { seen }, deadline).await
    }
}
