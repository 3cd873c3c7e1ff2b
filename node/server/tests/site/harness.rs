//! What tests use to start sites and to act as their operators and users.

mod client;
mod datagrams;
mod other_store;
mod request;
mod site;
mod tree;
mod user;
mod world;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::{Instant, sleep};

pub(crate) use client::Client;
pub(crate) use other_store::{Call, OtherStore, Reply};
pub(crate) use request::{Request, Response};
pub(crate) use site::Site;
pub(crate) use tree::Tree;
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

/// Whether a name on a back end is not part of its marker.
pub(crate) fn is_blob(name: &str) -> bool {
    !name.ends_with("/owner")
}

pub(crate) fn files_below(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_below(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

pub(crate) fn copy_files(from: &Path, to: &Path) {
    let Ok(entries) = fs::read_dir(from) else {
        fs::copy(from, to).unwrap();
        return;
    };
    fs::create_dir_all(to).unwrap();
    entries.map(Result::unwrap).for_each(|entry| copy_files(&entry.path(), &to.join(entry.file_name())));
}
