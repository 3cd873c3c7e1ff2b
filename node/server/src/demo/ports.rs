//! Chooses the ports of a demo's nodes.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

/// The first port that is tried if the command line names none.
pub(super) const FIRST_PORT: u16 = 9000;
/// How many ports each node takes.
pub(super) const PORTS_OF_NODE: u16 = 5;
/// If a port of one attempt is in use, the next attempt begins this many ports higher.
const STEP: u16 = 20;
/// How long to wait for ports in use: the nodes of a demo that was killed take a moment to end.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_PERIOD: Duration = Duration::from_secs(1);

/// The ports of a demo's nodes, in order of their numbers: TCP for S3, the admin API and health, UDP for the mesh and for
/// other sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Ports {
    pub(super) s3: Vec<u16>,
    pub(super) admin: Vec<u16>,
    pub(super) mesh: Vec<u16>,
    pub(super) health: Vec<u16>,
    pub(super) sites: Vec<u16>,
}

impl Ports {
    /// Consecutive ports from `first`: those of all nodes for S3, then for the admin API, the mesh, health, and
    /// other sites.
    fn from(first: u16, nodes: u16) -> Option<Self> {
        first.checked_add(nodes.checked_mul(PORTS_OF_NODE)?)?;
        let run = |part: u16| (0..nodes).map(|node| first + part * nodes + node).collect();
        Some(Self { s3: run(0), admin: run(1), mesh: run(2), health: run(3), sites: run(4) })
    }

    /// Finds free ports for so many nodes. If `first` is given, the ports begin there or the call fails; if
    /// not, they begin wherever enough of them are free.
    pub(super) async fn choose(first: Option<u16>, nodes: u16) -> anyhow::Result<Self> {
        if let Some(first) = first {
            let ports =
                Self::from(first, nodes).ok_or_else(|| anyhow::anyhow!("there are no ports past 65535"))?;
            let taken = ports.taken_for_good().await;
            anyhow::ensure!(taken.is_empty(), "these ports are in use: {taken:?}; choose another --s3-port");
            return Ok(ports);
        }
        let mut first = FIRST_PORT;
        while let Some(ports) = Self::from(first, nodes) {
            if ports.taken().is_empty() {
                return Ok(ports);
            }
            let Some(next) = first.checked_add(STEP) else { break };
            first = next;
        }
        anyhow::bail!("no free ports for {nodes} nodes")
    }

    /// The ports that another process still listens on after [`RELEASE_TIMEOUT`].
    pub(super) async fn taken_for_good(&self) -> Vec<u16> {
        let end = Instant::now() + RELEASE_TIMEOUT;
        loop {
            let taken = self.taken();
            if taken.is_empty() || Instant::now() >= end {
                return taken;
            }
            tracing::info!(?taken, "ports are in use; waiting until they are free");
            sleep(POLL_PERIOD).await;
        }
    }

    /// The ports that another process listens on now.
    fn taken(&self) -> Vec<u16> {
        let tcp = self
            .s3
            .iter()
            .chain(&self.admin)
            .chain(&self.health)
            .chain(&self.mesh)
            .filter(|p| TcpListener::bind((Ipv4Addr::LOCALHOST, **p)).is_err());
        let udp = self.mesh.iter().chain(&self.sites);
        let udp = udp.filter(|p| UdpSocket::bind((Ipv4Addr::LOCALHOST, **p)).is_err());
        tcp.chain(udp).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Time is simulated: it jumps ahead whenever all tasks wait.
    #[tokio::test(start_paused = true)]
    async fn a_port_in_use_is_waited_for_then_reported_or_skipped() {
        // The connections of other tests take ephemeral ports at any time.
        let held = (15_000..16_000)
            .step_by(50)
            .find_map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok())
            .unwrap();
        let port = held.local_addr().unwrap().port();
        let error = Ports::choose(Some(port), 1).await.unwrap_err().to_string();
        assert!(error.contains(&port.to_string()), "{error}");
        let free = Ports::choose(None, 3).await.unwrap();
        assert_eq!((free.s3.len(), free.admin.len(), free.mesh.len()), (3, 3, 3));
        assert!(!free.s3.contains(&port));
        assert!(Ports::choose(Some(65_535), 3).await.is_err());
        let soon = tokio::spawn(async move {
            sleep(RELEASE_TIMEOUT / 2).await;
            drop(held);
        });
        assert!(Ports::choose(Some(port), 1).await.is_ok());
        soon.await.unwrap();
    }
}
