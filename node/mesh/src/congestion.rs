//! Limits the bytes in flight on a WAN link between sites.

mod limit;

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{BbrConfig, Controller, ControllerFactory};
use quinn_proto::RttEstimator;

use limit::{Limit, Round, Sample};

/// Makes [`LongLine`] for each connection.
pub(crate) struct LongLines;

impl ControllerFactory for LongLines {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        let bbr = Arc::new(BbrConfig::default()).build(now, mtu);
        Box::new(LongLine { bbr, state: State { mtu: mtu.into(), ..State::default() } })
    }
}

/// quinn's BBR with a limit. Without it, several connections on one link would each believe that they had most of it, and
/// together lose half of what they send.
struct LongLine {
    bbr: Box<dyn Controller>,
    state: State,
}

#[derive(Clone, Default)]
struct State {
    limit: Limit,
    mtu: f64,
    last_sent: u64,
    /// The round trip is over when this packet has been acknowledged.
    round_ends: u64,
    round: Sample,
    is_queueing: bool,
}

impl State {
    fn datagrams(&self, bytes: u64) -> f64 {
        f64::from(u32::try_from(bytes).unwrap_or(u32::MAX)) / self.mtu
    }
}

impl Controller for LongLine {
    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet: u64) {
        self.state.last_sent = last_packet;
        self.bbr.on_sent(now, bytes, last_packet);
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.state.round.acked += self.state.datagrams(bytes);
        // A queue has begun to grow when packets take a quarter longer than the fastest one.
        self.state.is_queueing = rtt.get() > rtt.min() * 5 / 4;
        self.bbr.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, last_acked: Option<u64>) {
        self.bbr.on_end_acks(now, in_flight, app_limited, last_acked);
        let state = &mut self.state;
        if last_acked >= Some(state.round_ends) {
            let (sample, window) = (std::mem::take(&mut state.round), state.datagrams(self.bbr.window()));
            state.limit.end_round(Round {
                sample,
                is_queueing: state.is_queueing,
                is_app_limited: app_limited,
                window,
            });
            state.round_ends = state.last_sent;
        }
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost: u64) {
        self.state.round.lost += self.state.datagrams(lost);
        // With steady loss, BBR would never leave its recovery. The limit judges all losses but an outage.
        if is_persistent {
            self.bbr.on_congestion_event(now, sent, is_persistent, lost);
        }
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.state.mtu = mtu.into();
        self.bbr.on_mtu_update(mtu);
    }

    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
    fn window(&self) -> u64 {
        self.bbr.window().min((self.state.limit.datagrams() * self.state.mtu) as u64)
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self { bbr: self.bbr.clone_box(), state: self.state.clone() })
    }

    fn initial_window(&self) -> u64 {
        self.bbr.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
