//! How many connections of S3 clients a node can have: by its limit of open files, which is raised at the start, and by
//! the memory of the machine.

use anyhow::bail;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::machine_memory::machine_memory;

/// With fewer open files than this, a node cannot serve its log, its drives and a few clients.
const FILES_MIN: u64 = 256;
/// However little memory there is, a node has as many connections.
const CONNECTIONS_MIN: u64 = 64;
/// With fewer open files than this, a node is limited by them before anything else is scarce.
const FILES_ENOUGH: u64 = 4096;
/// What the limit is raised to if the system sets none.
const FILES_UNLIMITED: u64 = 1 << 20;
/// The most connections of S3 clients, however much there is of everything.
const CONNECTIONS_MAX: u64 = 4096;
/// There is one connection for so many bytes of the machine's memory, of which it takes an eighth at most: for what was
/// read, what waits to be sent, TLS, and the first bytes of an upload.
const MEMORY_PER_CONNECTION: u64 = 4 << 20;

/// Raises the limit of open files as far as the system allows. Returns how many connections of S3 clients leave enough
/// files for log, drives and the other nodes, and enough memory for everything. As many more clients may wait.
///
/// # Errors
/// The limit is too low. The text tells the operator what to do.
pub(crate) fn connections_max() -> anyhow::Result<usize> {
    let limit = getrlimit(Resource::Nofile);
    let most = limit.maximum.unwrap_or(FILES_UNLIMITED);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(most), maximum: limit.maximum }) {
        tracing::info!(%error, "the limit on open files could not be raised");
    }
    share_of_clients(getrlimit(Resource::Nofile).current.unwrap_or(FILES_UNLIMITED), machine_memory())
}

fn share_of_clients(files: u64, memory: u64) -> anyhow::Result<usize> {
    if files < FILES_MIN {
        bail!(
            "this process may open only {files} files, but a node needs at least {FILES_MIN}: raise the \
             limit (LimitNOFILE of the systemd unit, or `ulimit -Hn`)"
        );
    }
    let by_memory = (memory / MEMORY_PER_CONNECTION).max(CONNECTIONS_MIN);
    let connections = usize::try_from((files / 4).min(by_memory).min(CONNECTIONS_MAX))?;
    if files < FILES_ENOUGH {
        tracing::warn!(
            files,
            connections,
            "the limit on open files is low, which limits the number of S3 clients"
        );
    }
    Ok(connections)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_the_files_are_left_for_everything_but_clients() {
        assert!(share_of_clients(255, u64::MAX).is_err());
        for (files, connections) in [(256, 64), (1024, 256), (20_000, 4096), (1 << 20, 4096)] {
            assert_eq!(share_of_clients(files, u64::MAX).unwrap(), connections);
        }
    }

    #[test]
    fn a_small_machine_has_fewer_connections() {
        for (gib, connections) in [(0, 64), (1, 256), (4, 1024), (64, 4096)] {
            assert_eq!(share_of_clients(1 << 20, gib << 30).unwrap(), connections);
        }
    }
}
