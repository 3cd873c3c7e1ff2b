//! Counts the reads of files that this site does not keep, and notes which cached ones are in use.

use mucura_types::Timestamp;
use serde::{Deserialize, Serialize};

use super::index::{SpareCopy, SpareState, replace, spare_copy};
use super::keys;
use crate::command::NoteCacheReads;
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::site_clock::Stamps;
use crate::view::View;

const DAY_MS: u64 = 86_400_000;
/// The time of a copy's last use is rewritten at most this often.
const USE_PRECISION_MS: u64 = 3_600_000;

/// Requests that the cache has served, and those that went to another site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reads {
    pub hits: u64,
    pub misses: u64,
}

/// The reads of one day since 1970, and of the day before.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DailyReads {
    day: u64,
    today: Reads,
    yesterday: Reads,
}

impl Reads {
    const fn plus(self, other: Self) -> Self {
        Self { hits: self.hits.saturating_add(other.hits), misses: self.misses.saturating_add(other.misses) }
    }
}

impl SpareCopy {
    pub fn has_outdated_use(&self, now: Timestamp) -> bool {
        self.state == SpareState::Cached && now.since_ms(self.time) >= USE_PRECISION_MS
    }
}

fn daily_reads(view: &dyn View, now: Timestamp) -> Found<DailyReads> {
    let (stored, day) = (get::<DailyReads>(view, keys::READS)?.unwrap_or_default(), now.0 / DAY_MS);
    Ok(match day.saturating_sub(stored.day) {
        0 => stored,
        1 => DailyReads { day, today: Reads::default(), yesterday: stored.today },
        _ => DailyReads { day, ..DailyReads::default() },
    })
}

/// The reads of today and yesterday, in UTC.
pub fn recent_reads(view: &dyn View, now: Timestamp) -> Found<Reads> {
    daily_reads(view, now).map(|it| it.today.plus(it.yesterday))
}

pub(crate) fn note_reads(noted: &NoteCacheReads, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let (now, daily) = (stamps.timestamp(), daily_reads(rows, stamps.timestamp())?);
    rows.put(keys::READS, &DailyReads { today: daily.today.plus(noted.reads), ..daily });
    for &body in &noted.used {
        if let Some(copy) = spare_copy(rows, body)?.filter(|copy| copy.has_outdated_use(now)) {
            replace(Some(&copy), Some(&copy.cached(now)), rows)?;
        }
    }
    Ok(())
}
