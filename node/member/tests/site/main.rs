//! Whole sites in one process, started as the server starts them: real drives, real logs, real QUIC on
//! loopback.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)] // A test fails by panicking.

mod certificates;
mod drives;
mod events;
mod harness;
mod keys;
mod large_files;
mod leaving;
mod lifecycle;
mod objects;
mod recovery;
mod removal;
mod rewrap;
mod scarce;
mod several_sites;

use std::time::Duration;

use harness::Plan;

const MIB: usize = 1 << 20;

/// A site whose gateways renew their sessions all the time.
fn short_sessions() -> Plan {
    Plan { session_life: Duration::from_secs(4), ..Plan::default() }
}
