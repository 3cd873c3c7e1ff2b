//! Typical lines between two centres, by name.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Quality;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Preset {
    /// No delay, no loss, no limit
    Lan,
    /// 2 ms round trip, 10 Gbit/s
    Metro,
    /// 35 ms round trip, 1 Gbit/s, 0.01 % lost
    Continental,
    /// 250 ms round trip, 200 Mbit/s, 0.1 % lost
    #[default]
    LyonBeijing,
    /// 300 ms round trip, 50 Mbit/s, 1 % lost at random and 1 % in bursts, 2 % reordered, 1 % duplicated
    Flaky,
}

impl Preset {
    /// How each of the two directions treats packets.
    pub fn quality(self) -> Quality {
        let line = |round_trip_ms, mbit: u64, lost_per_million| Quality {
            delay: Duration::from_millis(round_trip_ms) / 2,
            bits_per_second: Some(mbit * 1_000_000),
            lost_per_million,
            ..Quality::default()
        };
        match self {
            Self::Lan => Quality::default(),
            Self::Metro => line(2, 10_000, 0),
            Self::Continental => line(35, 1000, 100),
            Self::LyonBeijing => line(250, 200, 1000),
            Self::Flaky => Quality {
                jitter: Duration::from_millis(30),
                bursts_per_million: 1000,
                reordered_per_million: 20_000,
                duplicated_per_million: 10_000,
                ..line(300, 50, 10_000)
            },
        }
    }
}
