//! What tests use to start sites and to act as their operators and users.

mod client;
mod datagrams;
mod other_store;
mod request;
mod site;
mod user;
mod world;

use std::time::Duration;

use tokio::time::{Instant, sleep};

pub(crate) use client::Client;
pub(crate) use other_store::{Call, OtherStore, Reply};
pub(crate) use request::Request;
pub(crate) use site::Site;
pub(crate) use user::User;
pub(crate) use world::World;

/// Generous, because tests share the processors with a build and with other suites.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Polls until `condition` holds, and fails the test if that takes too long.
pub(crate) async fn wait_for(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition().await {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(POLL_INTERVAL).await;
    }
}

/// Bytes without a pattern, which are the same for the same seed.
pub(crate) fn noise(seed: &str, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    blake3::Hasher::new().update(seed.as_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
