//! `mucura-chaos line`: one long or bad line, between any two UDP addresses.

use std::io::Write as _;
use std::net::SocketAddr;
use std::time::Duration;

use mucura_line::{Counts, Preset, Quality, Relay, Way};

pub(crate) const EXAMPLES: &str = "Examples:
  mucura-chaos line --listen 127.0.0.1:7000 --to 127.0.0.1:7001 --preset lyon-beijing
  mucura-chaos line --listen 127.0.0.1:7000 --to 127.0.0.1:7001 --round-trip-ms 80 --reorder-percent 2 --payload-max 1252";

#[derive(Debug, clap::Args)]
pub(crate) struct LineArguments {
    /// Address on which packets are received
    #[arg(long)]
    listen: SocketAddr,
    /// Address to which packets are sent. Its replies are relayed back
    #[arg(long)]
    to: SocketAddr,
    /// Drop all replies
    #[arg(long)]
    one_way: bool,
    #[command(flatten)]
    quality: LineQuality,
    /// Seed that selects the lost packets
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Print a line of JSON each second
    #[arg(long)]
    json: bool,
}

#[derive(Debug, clap::Args)]
pub(super) struct LineQuality {
    /// A typical WAN link, which the options below modify
    #[arg(long)]
    preset: Option<Preset>,
    /// Round-trip time [default: 0 for `line`, 250 for `up`]
    #[arg(long)]
    round_trip_ms: Option<u32>,
    /// Maximum extra delay of a packet, in addition to half of the round-trip time
    #[arg(long)]
    jitter_ms: Option<u32>,
    /// Percentage of packets that are lost in each direction
    #[arg(long = "loss-percent", value_name = "PERCENT", value_parser = per_million)]
    lost: Option<u32>,
    /// Percentage of packets that start a burst of about ten lost packets
    #[arg(long = "burst-percent", value_name = "PERCENT", value_parser = per_million)]
    bursts: Option<u32>,
    /// Percentage of packets that are reordered
    #[arg(long = "reorder-percent", value_name = "PERCENT", value_parser = per_million)]
    reordered: Option<u32>,
    /// Percentage of packets that are duplicated
    #[arg(long = "duplicate-percent", value_name = "PERCENT", value_parser = per_million)]
    duplicated: Option<u32>,
    /// Drop packets with a longer UDP payload, as an MTU black hole does
    #[arg(long, value_name = "BYTES")]
    payload_max: Option<usize>,
    /// Bandwidth in each direction, in Mbit/s [default: no limit]
    #[arg(long)]
    mbit: Option<u64>,
}

impl LineQuality {
    /// `round_trip` counts if neither a preset nor an option gives one.
    pub(super) fn quality(&self, round_trip: Duration) -> Quality {
        let base =
            self.preset.map_or(Quality { delay: round_trip / 2, ..Quality::default() }, Preset::quality);
        let duration = |ms: u32| Duration::from_millis(ms.into());
        Quality {
            delay: self.round_trip_ms.map_or(base.delay, |ms| duration(ms) / 2),
            jitter: self.jitter_ms.map_or(base.jitter, duration),
            lost_per_million: self.lost.unwrap_or(base.lost_per_million),
            bursts_per_million: self.bursts.unwrap_or(base.bursts_per_million),
            reordered_per_million: self.reordered.unwrap_or(base.reordered_per_million),
            duplicated_per_million: self.duplicated.unwrap_or(base.duplicated_per_million),
            payload_bytes_max: self.payload_max,
            bits_per_second: self.mbit.map(|mbit| mbit.saturating_mul(1_000_000)).or(base.bits_per_second),
            ..base
        }
    }
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // From 0 to a million.
fn per_million(percent: &str) -> Result<u32, String> {
    match percent.parse::<f64>() {
        Ok(percent) if (0.0..=100.0).contains(&percent) => Ok((percent * 10_000.0) as u32),
        _ => Err("not a number from 0 to 100".to_owned()),
    }
}

pub(crate) async fn run(arguments: LineArguments) -> anyhow::Result<()> {
    let there = arguments.quality.quality(Duration::ZERO);
    let back = Quality { is_cut: arguments.one_way, ..there };
    let relay = Relay::start(arguments.listen, arguments.to, [there, back], arguments.seed)?;
    let mut last = [Counts::default(); 2];
    loop {
        let counts = [relay.counts(Way::There), relay.counts(Way::Back)];
        let mut out = std::io::stdout().lock();
        if arguments.json {
            let line =
                serde_json::json!({ "listen": relay.address(), "there": counts[0], "back": counts[1] });
            writeln!(out, "{line}")?;
        } else {
            let [there, back] = [0, 1].map(|way| text(counts[way], last[way]));
            writeln!(out, "forward {there}   back {back}")?;
        }
        drop(out);
        last = counts;
        tokio::select! {
            () = tokio::time::sleep(Duration::from_secs(1)) => {}
            _ = tokio::signal::ctrl_c() => break,
        }
    }
    Ok(relay.check()?)
}

/// What one direction carried in the last second, and lost since the start.
fn text(counts: Counts, last: Counts) -> String {
    let mbit = (counts.carried_bytes - last.carried_bytes) * 8 / 1_000_000;
    let lost = counts.lost + counts.queue_full;
    format!("{mbit:>6} Mbit/s {:>9} packets {lost:>7} lost", counts.carried)
}
