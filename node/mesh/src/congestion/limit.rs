//! Tells random loss from a full link, and so decides how many datagrams may be in flight.
//!
//! After unusual loss, a sender slows down and measures the loss again. Loss that goes away came from congestion. Loss that
//! stays, even at half the speed and without a queue, is random: the sender speeds up again, and tolerates that much from then on.

/// Loss counts as congestion if it exceeds the random loss by this share of the datagrams.
const MARGIN: f64 = 0.02;
/// Loss beyond this share never counts as random.
const RANDOM_LOSS_MAX: f64 = 0.2;
/// After congestion, this share of what the link has carried may be in flight.
const KEPT: f64 = 0.85;
/// The limit grows by so many datagrams at a time, so that connections on one link come to equal shares.
const GROWTH_DATAGRAMS: f64 = 4.0;
/// It also grows by a share, which doubles every few round trips without congestion: others may have left the link.
const GROWTH_SHARES: [f64; 6] = [0.01, 0.02, 0.04, 0.08, 0.16, 0.32];
const GROWTH_ROUNDS: u16 = 4;
/// A few lost datagrams must not hold up short messages.
const DATAGRAMS_MIN: f64 = 32.0;
/// quinn closes a connection if a stream has more than 1,024 gaps. Random loss leaves at most one for every four datagrams.
const DATAGRAMS_MAX: f64 = 4000.0;
/// A share of loss is judged from so many datagrams, or else from so many round trips.
const SAMPLE_DATAGRAMS: f64 = 300.0;
const SAMPLE_ROUNDS: u16 = 8;

/// What has become of some datagrams.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sample {
    pub(super) acked: f64,
    pub(super) lost: f64,
}

impl Sample {
    fn sent(self) -> f64 {
        self.acked + self.lost
    }

    fn plus(self, other: Self) -> Self {
        Self { acked: self.acked + other.acked, lost: self.lost + other.lost }
    }

    /// Whether more was lost than random loss of this share explains, even with three standard deviations.
    fn exceeds(self, share: f64) -> bool {
        let expected = self.sent() * share;
        self.lost > expected + (self.sent() * MARGIN).max(2.0).max(3.0 * expected.sqrt())
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    pub(super) sample: Sample,
    pub(super) is_queueing: bool,
    pub(super) is_app_limited: bool,
    /// The datagrams that would be allowed without a limit.
    pub(super) window: f64,
}

/// The measurement that follows a reduction of the limit.
#[derive(Clone, Copy, Debug)]
struct Probe {
    /// The loss that has caused it; `None` if there was a queue, which proves congestion.
    cause: Option<Sample>,
    /// The limit and its calm round trips before the reduction.
    before: (Option<f64>, u16),
    /// The limit before it was halved, in the second stage.
    halved_from: Option<f64>,
    /// The first round trip still shows the earlier limit.
    has_begun: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Limit {
    /// `None` until the link is full for the first time.
    datagrams: Option<f64>,
    /// The round trips that have not been judged yet.
    recent: Sample,
    recent_rounds: u16,
    /// The round trips since the last congestion.
    calm_rounds: u16,
    /// What the last probes have measured.
    probed: Sample,
    probe: Option<Probe>,
}

impl Limit {
    pub(super) fn datagrams(&self) -> f64 {
        self.datagrams.map_or(DATAGRAMS_MAX, |limit| limit.min(DATAGRAMS_MAX))
    }

    fn random_loss(&self) -> f64 {
        (self.probed.lost / self.probed.sent().max(1.0)).min(RANDOM_LOSS_MAX)
    }

    pub(super) fn end_round(&mut self, round: Round) {
        if let Some(probe) = self.probe.as_mut().filter(|probe| !probe.has_begun) {
            probe.has_begun = true;
            return;
        }
        let is_flooded = round.sample.exceeds(if round.is_queueing { 0.0 } else { RANDOM_LOSS_MAX });
        if is_flooded {
            self.probe = None;
            self.take_recent();
        }
        (self.recent, self.recent_rounds) = (self.recent.plus(round.sample), self.recent_rounds + 1);
        let is_enough = self.recent.sent() >= SAMPLE_DATAGRAMS || self.recent_rounds >= SAMPLE_ROUNDS;
        let is_clean = self.recent.lost < 1.0;
        match self.probe {
            Some(probe) if (is_enough && self.recent_rounds > 1) || (is_clean && self.probed.lost < 1.0) => {
                self.end_probe(probe);
            }
            Some(_) => {}
            None if is_flooded || self.recent.exceeds(self.random_loss()) => self.reduce(round.is_queueing),
            None if is_enough || is_clean => self.grow(round),
            None => {}
        }
    }

    fn take_recent(&mut self) -> (Sample, u16) {
        (std::mem::take(&mut self.recent), std::mem::take(&mut self.recent_rounds))
    }

    fn reduce(&mut self, is_queueing: bool) {
        let (sample, rounds) = self.take_recent();
        let (cause, before) = ((!is_queueing).then_some(sample), (self.datagrams, self.calm_rounds));
        self.probe = Some(Probe { cause, before, halved_from: None, has_begun: false });
        // Datagrams that are lost at random count as in flight, but take nothing of the link.
        let carried = sample.acked / f64::from(rounds) / (1.0 - self.random_loss());
        (self.datagrams, self.calm_rounds) = (Some((carried * KEPT).max(DATAGRAMS_MIN)), 0);
    }

    fn end_probe(&mut self, probe: Probe) {
        let (sample, _) = self.take_recent();
        let expected = sample.sent() * self.random_loss();
        let has_risen = sample.exceeds(self.random_loss());
        if has_risen && probe.halved_from.is_none() {
            // Other connections may still be filling the link.
            self.probe = Some(Probe { halved_from: self.datagrams, has_begun: false, ..probe });
            self.datagrams = self.datagrams.map(|datagrams| datagrams / 2.0);
            return;
        }
        let weight = if has_risen || sample.lost < expected - 2.0 * expected.sqrt() { 0.0 } else { 0.75 };
        self.probed =
            sample.plus(Sample { acked: self.probed.acked * weight, lost: self.probed.lost * weight });
        let upper_estimate = (self.probed.lost + self.probed.lost.sqrt()) / self.probed.sent().max(1.0);
        if probe.cause.is_some_and(|cause| !cause.exceeds(upper_estimate.min(RANDOM_LOSS_MAX))) {
            (self.datagrams, self.calm_rounds) = probe.before;
        } else {
            self.datagrams = probe.halved_from.or(self.datagrams);
        }
        self.probe = None;
    }

    fn grow(&mut self, round: Round) {
        let (_, rounds) = self.take_recent();
        self.calm_rounds = if round.is_queueing { 0 } else { self.calm_rounds.saturating_add(rounds) };
        let share = GROWTH_SHARES[usize::from(self.calm_rounds / GROWTH_ROUNDS).min(GROWTH_SHARES.len() - 1)];
        self.datagrams = match self.datagrams {
            // Growing on as fast as at the beginning would lose half of the next round trip.
            None => round.is_queueing.then_some(round.window.max(DATAGRAMS_MIN)),
            Some(limit) if round.is_app_limited || limit > round.window.min(DATAGRAMS_MAX) => Some(limit),
            Some(limit) if round.is_queueing => Some(limit + GROWTH_DATAGRAMS / 2.0),
            Some(limit) => Some(limit + limit * (share * f64::from(rounds)).min(0.5) + GROWTH_DATAGRAMS),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A link of 50 Mbit/s and 250 ms holds about so many datagrams.
    const LINK: f64 = 1076.0;

    /// Senders on one link, which learn of a loss one round trip late.
    struct Model {
        limits: Vec<Limit>,
        /// The datagrams that each sender has in flight, and the most that it has got through.
        flights: Vec<(f64, f64)>,
        queue: f64,
        random: u64,
    }

    impl Model {
        fn new(senders: usize, queue: f64) -> Self {
            Self {
                limits: vec![Limit::default(); senders],
                flights: vec![(40.0, 20.0); senders],
                queue,
                random: 1,
            }
        }

        /// Returns the share of the link that was used, and the share of datagrams that overflowed its queue.
        fn run(&mut self, rounds: u32, loss: f64) -> (f64, f64) {
            let (mut carried, mut offered, mut dropped) = (0.0, 0.0, 0.0);
            for _ in 0..rounds {
                let arriving = self.flights.iter().map(|(sent, _)| sent * (1.0 - loss)).sum::<f64>();
                let overflow = (1.0 - LINK * (1.0 + self.queue) / arriving).max(0.0);
                let delay = (arriving / LINK).clamp(1.0, 1.0 + self.queue);
                for (limit, (sent, most)) in self.limits.iter_mut().zip(&mut self.flights) {
                    let mut sample = Sample::default();
                    while sample.sent() < *sent {
                        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                        let draw = f64::from((self.random >> 48) as u16) / 65536.0;
                        *if draw < (1.0 - loss) * (1.0 - overflow) {
                            &mut sample.acked
                        } else {
                            &mut sample.lost
                        } += 1.0;
                    }
                    *most = most.max(sample.acked / delay);
                    let window = *most * 2.5;
                    *sent = limit.datagrams().min(window);
                    limit.end_round(Round {
                        sample,
                        is_queueing: delay > 1.25,
                        is_app_limited: false,
                        window,
                    });
                }
                (carried, offered, dropped) =
                    (carried + arriving.min(LINK), offered + arriving, dropped + arriving * overflow);
            }
            (carried / LINK / f64::from(rounds), dropped / offered)
        }
    }

    #[test]
    fn senders_fill_a_link_with_random_loss_and_do_not_flood_it() {
        for queue in [0.02, 0.4] {
            for loss in [0.0, 0.01, 0.03, 0.05, 0.15] {
                let mut model = Model::new(4, queue);
                model.run(60, loss);
                let (used, dropped) = model.run(300, loss);
                let tolerated = if loss > 0.0 && queue < 0.1 { 0.06 } else { 0.03 };
                assert!(used > 0.85 && dropped < tolerated, "queue {queue}, loss {loss}: {used}, {dropped}");
            }
        }
    }

    #[test]
    fn senders_follow_a_loss_that_begins_and_ends() {
        let mut model = Model::new(4, 0.4);
        for loss in [0.0, 0.15, 0.0, 0.05] {
            model.run(50, loss);
            let (used, dropped) = model.run(100, loss);
            assert!(used > 0.85 && dropped < 0.03, "loss {loss}: {used}, {dropped}");
        }
    }

    #[test]
    fn connections_come_to_equal_shares_and_take_what_others_leave() {
        let mut model = Model::new(2, 0.02);
        (model.limits[0].datagrams, model.limits[1].datagrams) = (Some(1000.0), Some(40.0));
        model.flights = vec![(1000.0, 1000.0), (40.0, 40.0)];
        model.run(400, 0.0);
        let [large, small] = [0, 1].map(|sender| model.limits[sender].datagrams());
        assert!(large < small * 2.0, "{large} and {small}");
        model.limits.pop();
        model.flights.pop();
        model.run(20, 0.0);
        assert!(model.run(10, 0.0).0 > 0.85);
    }

    #[test]
    fn a_burst_of_loss_on_a_fast_link_leaves_fewer_gaps_than_quinn_allows() {
        let mut limit = Limit::default();
        for _ in 0..100 {
            let sample = Sample { acked: limit.datagrams(), lost: 0.0 };
            limit.end_round(Round { sample, is_queueing: false, is_app_limited: false, window: 1e6 });
        }
        let (in_flight, loss) = (limit.datagrams(), 0.5);
        assert!(in_flight > 3000.0 && in_flight * loss * (1.0 - loss) < 1024.0, "{in_flight}");
    }

    #[test]
    fn a_sender_without_data_learns_nothing_and_an_outage_leaves_room_for_messages() {
        let mut limit = Limit::default();
        let idle =
            Round { sample: Sample::default(), is_queueing: true, is_app_limited: true, window: 2000.0 };
        (0..3).for_each(|_| limit.end_round(idle));
        assert_eq!(limit.datagrams, Some(2000.0));
        limit.end_round(Round { sample: Sample { acked: 0.0, lost: 100.0 }, ..idle });
        assert_eq!(limit.datagrams, Some(DATAGRAMS_MIN));
    }
}
