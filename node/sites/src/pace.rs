//! Limits how fast this node gets the bytes of objects from other sites, by the hour of the day.

use std::str::FromStr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

const HOURS: u64 = 24;
const HOUR_MS: u64 = 3_600_000;
/// Bytes in a second that one Mbit/s is.
const MBIT: u64 = 125_000;

/// From some hour of the day, by UTC, to before another one: the most Mbit/s. Written as `8-18 100`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HourlyLimit {
    from: u64,
    to: u64,
    mbit: u64,
}

impl FromStr for HourlyLimit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let error =
            || format!("{text:?} is not a limit such as \"8-18 100\": from hour, to hour (UTC), Mbit/s");
        let (hours, mbit) = text.trim().split_once(' ').ok_or_else(error)?;
        let (from, to) = hours.split_once('-').ok_or_else(error)?;
        let number = |text: &str| text.trim().parse::<u64>().map_err(|_| error());
        let limit = Self { from: number(from)?, to: number(to)?, mbit: number(mbit)? };
        let is_sound = limit.from < HOURS && limit.to <= HOURS && limit.from != limit.to && limit.mbit > 0;
        if is_sound { Ok(limit) } else { Err(error()) }
    }
}

impl HourlyLimit {
    fn covers(self, hour: u64) -> bool {
        match self.from < self.to {
            true => (self.from..self.to).contains(&hour),
            // Such a limit goes on over midnight, as "22-6 100" does.
            false => hour >= self.from || hour < self.to,
        }
    }
}

/// Has all that gets bytes on this node share the limit.
#[derive(Default)]
pub(crate) struct Pace(Mutex<(Vec<HourlyLimit>, Option<Instant>)>);

impl Pace {
    pub(crate) fn set(&self, limits: Vec<HourlyLimit>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).0 = limits;
    }

    /// Waits until so many bytes more may come.
    pub(crate) async fn pass(&self, bytes: usize, now_ms: u64) {
        if let Some(turn) = self.turn(bytes, now_ms, Instant::now()) {
            sleep_until(turn).await;
        }
    }

    /// The moment at which the bytes may come; none: at once.
    fn turn(&self, bytes: usize, now_ms: u64, now: Instant) -> Option<Instant> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let hour = now_ms / HOUR_MS % HOURS;
        // If several limits hold, the strictest counts.
        let mbit = state.0.iter().filter(|limit| limit.covers(hour)).map(|limit| limit.mbit).min()?;
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        let time = Duration::from_micros(bytes.saturating_mul(1_000_000) / mbit.saturating_mul(MBIT).max(1));
        let turn = state.1.map_or(now, |next| next.max(now));
        state.1 = Some(turn + time);
        Some(turn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_read_and_hold_in_their_hours() {
        let limit: HourlyLimit = "22-6 100".parse().unwrap();
        let hours: Vec<u64> = (0..HOURS).filter(|hour| limit.covers(*hour)).collect();
        assert_eq!(hours, [0, 1, 2, 3, 4, 5, 22, 23]);
        for text in ["", "8-18", "8-8 100", "8-25 100", "24-3 1", "a-b c", "8-18 0", "-1-3 5"] {
            assert!(text.parse::<HourlyLimit>().is_err(), "{text}");
        }
    }

    #[test]
    fn bytes_come_as_fast_as_the_strictest_limit_of_the_hour_allows() {
        let (pace, now) = (Pace::default(), Instant::now());
        assert_eq!(pace.turn(1 << 30, 0, now), None);
        pace.set(vec!["0-24 16".parse().unwrap(), "8-18 8".parse().unwrap()]);
        // A megabyte takes half a second at night, and a second by day.
        assert_eq!(pace.turn(1_000_000, 0, now), Some(now));
        let half = now + Duration::from_millis(500);
        assert_eq!(pace.turn(1_000_000, 9 * HOUR_MS, now), Some(half));
        assert_eq!(pace.turn(1, 0, now), Some(half + Duration::from_secs(1)));
    }
}
