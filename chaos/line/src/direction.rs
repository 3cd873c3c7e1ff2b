//! One direction of a line between two sites, as arithmetic: whether and when a packet arrives.

use std::time::Duration;

use rand::{Rng, RngExt as _};
use tokio::time::Instant;

const MILLION: u32 = 1_000_000;
/// How much later than its neighbours a reordered packet arrives.
const DETOUR: Duration = Duration::from_millis(20);

/// How one direction of a line treats packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quality {
    /// The time from one end to the other.
    pub delay: Duration,
    /// The most time that a packet may take beyond that. It does not change the order of packets.
    pub jitter: Duration,
    /// How many of a million packets are lost, on average.
    pub lost_per_million: u32,
    /// At how many of a million packets a burst of losses begins (the model of Gilbert).
    pub bursts_per_million: u32,
    /// How many packets in a row a burst loses, on average.
    pub burst_packets: u32,
    /// How many of a million packets are overtaken by those of the next 20 ms.
    pub reordered_per_million: u32,
    /// How many of a million packets arrive twice.
    pub duplicated_per_million: u32,
    /// Packets with a longer UDP payload vanish, and the sender is not told: an MTU black hole.
    pub payload_bytes_max: Option<usize>,
    /// `None`: as fast as they come.
    pub bits_per_second: Option<u64>,
    /// The most bytes that may wait for their turn. Packets beyond that are lost.
    pub queue_bytes: u64,
    /// Whether everything is lost.
    pub is_cut: bool,
}

impl Default for Quality {
    /// A perfect line.
    fn default() -> Self {
        Self {
            delay: Duration::ZERO,
            jitter: Duration::ZERO,
            lost_per_million: 0,
            bursts_per_million: 0,
            burst_packets: 10,
            reordered_per_million: 0,
            duplicated_per_million: 0,
            payload_bytes_max: None,
            bits_per_second: None,
            queue_bytes: 4 << 20,
            is_cut: false,
        }
    }
}

/// What becomes of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Arrives(Instant),
    ArrivesTwice(Instant),
    ArrivesOvertaken(Instant),
    Lost,
    LostInBurst,
    LineIsCut,
    TooLarge,
    /// It came when too many others waited.
    QueueIsFull,
}

/// What one direction of a line is doing.
#[derive(Debug)]
pub(crate) struct Direction {
    quality: Quality,
    /// When all packets that wait have left.
    free_at: Instant,
    last_arrival: Instant,
    is_in_burst: bool,
}

impl Direction {
    pub(crate) fn new(quality: Quality, now: Instant) -> Self {
        Self { quality, free_at: now, last_arrival: now, is_in_burst: false }
    }

    /// Changes how packets are treated that are sent from now on.
    pub(crate) fn set_quality(&mut self, quality: Quality) {
        self.quality = quality;
    }

    pub(crate) fn quality(&self) -> Quality {
        self.quality
    }

    /// Says what becomes of a packet that is sent now.
    pub(crate) fn send(&mut self, now: Instant, bytes: usize, random: &mut impl Rng) -> Fate {
        let quality = self.quality;
        if quality.is_cut {
            return Fate::LineIsCut;
        }
        if quality.payload_bytes_max.is_some_and(|max| bytes > max) {
            return Fate::TooLarge;
        }
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        let begins = self.free_at.max(now);
        if let Some(rate) = quality.bits_per_second {
            let waiting = time_to_send(quality.queue_bytes, rate);
            if begins + time_to_send(bytes, rate) > now + waiting {
                return Fate::QueueIsFull;
            }
            self.free_at = begins + time_to_send(bytes, rate);
        } else {
            self.free_at = now;
        }
        // A packet that is lost on the way has taken its turn all the same.
        self.is_in_burst = match self.is_in_burst {
            true => !happens(MILLION / quality.burst_packets.clamp(1, MILLION), random),
            false => happens(quality.bursts_per_million, random),
        };
        if self.is_in_burst {
            return Fate::LostInBurst;
        }
        if happens(quality.lost_per_million, random) {
            return Fate::Lost;
        }
        let jitter = random.random_range(0.0..=1.0);
        let arrival = self.free_at.max(now) + quality.delay + quality.jitter.mul_f64(jitter);
        self.last_arrival = self.last_arrival.max(arrival);
        if happens(quality.reordered_per_million, random) {
            Fate::ArrivesOvertaken(self.last_arrival + DETOUR)
        } else if happens(quality.duplicated_per_million, random) {
            Fate::ArrivesTwice(self.last_arrival)
        } else {
            Fate::Arrives(self.last_arrival)
        }
    }
}

fn happens(per_million: u32, random: &mut impl Rng) -> bool {
    per_million > 0 && random.random_range(0..MILLION) < per_million
}

fn time_to_send(bytes: u64, bits_per_second: u64) -> Duration {
    let nanos = u128::from(bytes) * 8 * 1_000_000_000 / u128::from(bits_per_second.max(1));
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rand::SeedableRng;
    use rand::rngs::SmallRng;

    use super::*;

    const PACKET: usize = 1250;

    fn arrivals(quality: Quality, packets: u32, apart: Duration) -> (Instant, Vec<Fate>) {
        let start = Instant::now();
        let (mut direction, mut random) = (Direction::new(quality, start), SmallRng::seed_from_u64(1));
        let fates = (0..packets).map(|number| direction.send(start + apart * number, PACKET, &mut random));
        (start, fates.collect())
    }

    #[test]
    fn packets_arrive_no_faster_than_the_line_carries_them() {
        // 1,250 bytes at 10 Mbit/s take a millisecond.
        let (rate, delay) = (Some(10_000_000), Duration::from_millis(100));
        let (start, fates) =
            arrivals(Quality { delay, bits_per_second: rate, ..Quality::default() }, 500, Duration::ZERO);
        let expected: Vec<Fate> =
            (1..=500).map(|number| Fate::Arrives(start + delay + Duration::from_millis(number))).collect();
        assert_eq!(fates, expected);
    }

    #[test]
    fn what_does_not_fit_the_queue_is_lost() {
        let quality =
            Quality { bits_per_second: Some(10_000_000), queue_bytes: 10 * 1250, ..Quality::default() };
        let (_, fates) = arrivals(quality, 30, Duration::ZERO);
        assert_eq!(fates.iter().filter(|fate| **fate == Fate::QueueIsFull).count(), 20);
        let (_, fates) = arrivals(quality, 30, Duration::from_millis(1));
        assert!(!fates.contains(&Fate::QueueIsFull));
    }

    #[test]
    fn as_many_packets_are_lost_as_was_asked_for() {
        let quality = Quality { lost_per_million: 10_000, ..Quality::default() };
        let (_, fates) = arrivals(quality, 100_000, Duration::from_micros(10));
        let lost = fates.iter().filter(|fate| **fate == Fate::Lost).count();
        assert!((800..1200).contains(&lost), "{lost} of 100,000");
        assert!(
            arrivals(Quality { is_cut: true, ..quality }, 9, Duration::ZERO)
                .1
                .iter()
                .all(|fate| *fate == Fate::LineIsCut)
        );
    }

    #[test]
    fn bursts_lose_as_many_packets_in_a_row_as_was_asked_for() {
        let quality = Quality { bursts_per_million: 5000, burst_packets: 20, ..Quality::default() };
        let (_, fates) = arrivals(quality, 100_000, Duration::ZERO);
        let runs = fates.split(|fate| *fate != Fate::LostInBurst).map(<[Fate]>::len);
        let bursts: Vec<usize> = runs.filter(|packets| *packets > 0).collect();
        assert!((380..530).contains(&bursts.len()), "{} bursts", bursts.len());
        assert!((17..23).contains(&(bursts.iter().sum::<usize>() / bursts.len())));
    }

    #[test]
    fn a_black_hole_takes_only_packets_that_are_too_large() {
        let fate = |max| {
            arrivals(Quality { payload_bytes_max: Some(max), ..Quality::default() }, 1, Duration::ZERO).1[0]
        };
        assert_eq!(fate(PACKET - 1), Fate::TooLarge);
        assert!(matches!(fate(PACKET), Fate::Arrives(_)));
    }

    proptest! {
        #[test]
        fn packets_do_not_overtake_each_other_and_none_is_too_early(
            delay_ms in 0u64..300,
            jitter_ms in 0u64..300,
            rate in prop::option::of(1_000u64..1_000_000_000),
            apart_us in 0u64..5_000,
        ) {
            let quality = Quality {
                delay: Duration::from_millis(delay_ms),
                jitter: Duration::from_millis(jitter_ms),
                bits_per_second: rate,
                ..Quality::default()
            };
            let apart = Duration::from_micros(apart_us);
            let (start, fates) = arrivals(quality, 50, apart);
            let mut last = start;
            for (number, fate) in (0u32..).zip(fates) {
                if let Fate::Arrives(at) = fate {
                    prop_assert!(at >= last && at >= start + apart * number + quality.delay);
                    last = at;
                }
            }
        }
    }
}
