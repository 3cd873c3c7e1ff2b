//! Sites whose nodes all run in this process: real drives, real logs, real QUIC on loopback.

mod bodies;
mod requests;
mod shards;

use std::future::Future;
use std::net::{SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use mucura_consensus::{ConsensusConfig, StoreKind};
use mucura_log_check::LogCheck;
use mucura_member::{CERTIFICATE_LIFE, KnownNode, LockedDir, Member, MemberConfig, NodeDir, join, new_site};
use mucura_mesh::{Mesh, PeerInfo, SocketFactory, Strangers};
use mucura_metadata::{LEVEL, Software};
use mucura_runtime::{Clock, Runtime, SystemClock};
use mucura_store::{PART_BYTES_MIN, SiteSettings, Store, StoreConfig};
use mucura_types::{NodeId, SiteId};
use tempfile::TempDir;
use tokio::time::Instant;

pub(crate) use bodies::{MemoryBody, bytes};
pub(crate) use requests::{OWNER, deletion, upload};
pub(crate) use shards::sibling;

/// How long the parts of a node may take to end.
const CLOSE: Duration = Duration::from_secs(4);

/// What a site is made of, and how its nodes run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    pub(crate) site: SiteId,
    pub(crate) nodes: usize,
    /// The drives of each node.
    pub(crate) drives: usize,
    pub(crate) session_life: Duration,
    pub(crate) lifecycle_day: Duration,
    pub(crate) lifecycle_changes_per_s: u64,
    pub(crate) gc_grace_s: u64,
    pub(crate) metadata_reserve_bytes: Option<u64>,
    pub(crate) part_bytes_max: u64,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            site: SiteId(2),
            nodes: 3,
            drives: 1,
            session_life: Duration::from_secs(3600),
            lifecycle_day: Duration::from_secs(86_400),
            lifecycle_changes_per_s: 200,
            gc_grace_s: 0,
            metadata_reserve_bytes: Some(0),
            part_bytes_max: 5 << 30,
        }
    }
}

pub(crate) struct Site {
    pub(crate) plan: Plan,
    /// It is dropped before the directory, whose removal would make running nodes log errors.
    _log: LogCheck,
    dir: TempDir,
    addrs: Vec<SocketAddr>,
    nodes: Vec<Option<Member>>,
    /// By how much the clocks of nodes that start from now on are ahead of the real time.
    pub(crate) clocks_ahead: Duration,
}

struct ClockAhead(Duration);

impl Clock for ClockAhead {
    fn now_ms(&self) -> u64 {
        SystemClock.now_ms() + u64::try_from(self.0.as_millis()).unwrap()
    }
}

/// No two tests get the same port. It is below those that the kernel assigns, so it stays free while its node is down.
fn free_address() -> SocketAddr {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let next = |_| {
        let offset = (std::process::id() * 500 + TAKEN.fetch_add(1, Ordering::Relaxed)) % 10_000;
        UdpSocket::bind(format!("127.0.0.1:{}", 10_000 + offset)).ok()
    };
    (0..100).find_map(next).unwrap().local_addr().unwrap()
}

pub(crate) fn deadline() -> Instant {
    Instant::now() + Duration::from_secs(10)
}

pub(crate) async fn wait_for<F: Future<Output = bool>>(
    what: &str,
    most: Duration,
    mut holds: impl FnMut() -> F,
) {
    let until = Instant::now() + most;
    while !holds().await {
        assert!(Instant::now() < until, "waited in vain: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

impl Site {
    pub(crate) async fn start(nodes: usize, drives: usize) -> Self {
        Self::start_as(Plan { nodes, drives, ..Plan::default() }).await
    }

    /// Makes the site, starts its nodes, and waits until writes can use every drive.
    pub(crate) async fn start_as(plan: Plan) -> Self {
        let addrs = (0..plan.nodes).map(|_| free_address()).collect();
        let (dir, clocks_ahead) = (tempfile::tempdir().unwrap(), Duration::ZERO);
        let mut site = Self { plan, _log: LogCheck::start(), dir, addrs, nodes: Vec::new(), clocks_ahead };
        site.make().await;
        for node in 0..plan.nodes {
            let started = site.start_node(node).await;
            site.nodes.push(Some(started));
        }
        let placed = (plan.nodes * plan.drives) as u64;
        wait_for("all drives are laid out", Duration::from_secs(30), || async { site.settled(placed).await })
            .await;
        site
    }

    async fn make(&self) {
        let runtime = Runtime::real(1);
        let nodes = (0..self.plan.nodes).map(|node| self.record(node)).collect();
        let all = new_site(&runtime, self.plan.site, "test", CERTIFICATE_LIFE, nodes).unwrap();
        for (node, papers) in all.into_iter().enumerate() {
            papers.settle(&runtime, &self.node_dir(node), &self.drive_dirs(node)).await.unwrap();
        }
    }

    async fn start_node(&self, node: usize) -> Member {
        let runtime = Runtime { clock: Arc::new(ClockAhead(self.clocks_ahead)), ..Runtime::real(16) };
        let dir = LockedDir::open(&runtime, self.node_dir(node)).await.unwrap();
        let id = dir.membership().node;
        let store = StoreConfig {
            site: self.plan.site,
            node: id,
            drives: self.drive_dirs(node),
            drive_reserve_bytes: Some(0),
            metadata_reserve_bytes: self.plan.metadata_reserve_bytes,
            root_access_key: "root".into(),
            root_secret_key: "secret".into(),
            gateway_buffer_bytes: 64 << 20,
            keeper_buffer_bytes: 32 << 20,
            session_life: self.plan.session_life,
            audit_period: Duration::from_secs(86_400),
            packs_small_shards: true,
            part_bytes_min: PART_BYTES_MIN,
            part_bytes_max: self.plan.part_bytes_max,
            lifecycle_day: self.plan.lifecycle_day,
            settings: SiteSettings::default()
                .with("storage.gc_grace_s", self.plan.gc_grace_s)
                .with("lifecycle.changes_per_s", self.plan.lifecycle_changes_per_s),
        };
        let mut log = ConsensusConfig::new(id, dir.dir().meta());
        if node.is_multiple_of(2) {
            log.store = StoreKind::Redb { cache_bytes: 16 << 20 };
        }
        let config = MemberConfig {
            shard_transport: Default::default(),
            listen: self.addrs[node],
            moved: Default::default(),
            sites_listen: None,
            own: self.record(node),
            log,
            store,
            region: "test".into(),
            certificate_life: CERTIFICATE_LIFE,
            observer: None,
        };
        Member::start(config, dir, &runtime, &SocketFactory::udp()).await.unwrap()
    }

    fn record(&self, node: usize) -> KnownNode {
        KnownNode {
            name: format!("node{}", node + 1),
            mesh: self.addrs[node].to_string(),
            s3: "http://none".into(),
            admin: "http://none".into(),
            sites: String::new(),
            store: None,
            key: None,
            software: Software { version: String::new(), level: LEVEL },
        }
    }

    /// Lets another machine join through a node, with as many drives as the others have, and starts it.
    pub(crate) async fn join(&mut self, through: usize) {
        self.join_at(free_address(), through).await;
    }

    pub(crate) async fn join_at(&mut self, addr: SocketAddr, through: usize) {
        let node = self.plan.nodes;
        self.addrs.push(addr);
        let member = self.nodes[through].as_ref().unwrap();
        let (token, _) = member.join_token(Duration::from_secs(60)).await.unwrap();
        let (runtime, dir, drives) = (Runtime::real(1), self.node_dir(node), self.drive_dirs(node));
        let (token, own) = (token.to_string(), self.record(node));
        let admit = |machine: &str| drop(member.admit_machine(machine).unwrap());
        let joined = join(&runtime, &SocketFactory::udp(), &token, own, &dir, &drives, admit).await.unwrap();
        joined.papers.settle(&runtime, &dir, &[]).await.unwrap();
        let started = self.start_node(node).await;
        self.nodes.push(Some(started));
        self.plan.nodes += 1;
    }

    pub(crate) fn node_dir(&self, node: usize) -> NodeDir {
        NodeDir::at(self.dir.path().join(format!("node{node}")))
    }

    fn drive_dirs(&self, node: usize) -> Vec<PathBuf> {
        (0..self.plan.drives).map(|drive| self.node_dir(node).path().join(format!("drive{drive}"))).collect()
    }

    async fn settled(&self, placed: u64) -> bool {
        for node in self.nodes.iter().flatten() {
            let Ok(status) = node.store.status().await else { return false };
            let is_known = status.drives.iter().all(|drive| drive.health.is_some());
            if status.placed_drives != placed || status.stripes_at_risk != 0 || !is_known {
                return false;
            }
        }
        true
    }

    /// Waits until a node leads, and returns it.
    pub(crate) async fn leader(&self) -> usize {
        let leads = |node: &Option<Member>| {
            let node = node.as_ref()?;
            usize::try_from((*node.consensus.leader().borrow())?.0).ok()?.checked_sub(1)
        };
        let known = || self.nodes.iter().find_map(leads).filter(|leader| self.nodes[*leader].is_some());
        let found = OnceLock::new();
        wait_for("a node leads", Duration::from_secs(20), || async {
            known().is_some_and(|leader| found.set(leader).is_ok())
        })
        .await;
        found.into_inner().unwrap()
    }

    /// The members of the metadata log, as a node knows them.
    pub(crate) async fn members(&self, node: usize) -> Vec<NodeId> {
        let status = self.nodes[node].as_ref().unwrap().consensus.status().await;
        status.members.iter().map(|member| member.node).collect()
    }

    pub(crate) fn addr(&self, node: usize) -> SocketAddr {
        self.addrs[node]
    }

    pub(crate) fn mesh(&self, node: usize) -> &Mesh {
        &self.nodes[node].as_ref().unwrap().mesh
    }

    pub(crate) fn member(&self, node: usize) -> &Member {
        self.nodes[node].as_ref().unwrap()
    }

    pub(crate) fn store(&self, node: usize) -> &Store {
        &self.member(node).store
    }

    /// Has a node lose its connection to another. It finds it again within a second.
    pub(crate) fn disconnect(&self, node: usize, from: usize) {
        let others = (1..).zip(&self.addrs).filter(|(id, _)| *id != from as u64 + 1);
        let peers =
            others.map(|(id, addr)| (NodeId(id), PeerInfo { addr: Some(*addr), store: None, key: None }));
        self.nodes[node].as_ref().unwrap().mesh.set_peers(peers.collect(), Strangers::default());
    }

    /// Stops a node as a kill would, as far as one process can: the node tells no other that it leaves.
    pub(crate) async fn kill(&mut self, node: usize) {
        let node = self.nodes[node].take().unwrap();
        node.mesh.shutdown(Instant::now()).await;
        node.close(Instant::now() + CLOSE).await;
    }

    /// Waits until the socket of a killed node is free, which is when the last task of the node has ended.
    pub(crate) async fn wait_for_socket(&self, node: usize) {
        wait_for("the socket is free", Duration::from_secs(10), || async {
            UdpSocket::bind(self.addrs[node]).is_ok()
        })
        .await;
    }

    pub(crate) async fn restart(&mut self, node: usize) {
        self.wait_for_socket(node).await;
        self.nodes[node] = Some(self.start_node(node).await);
    }

    pub(crate) async fn stop(mut self) {
        for node in 0..self.nodes.len() {
            if self.nodes[node].is_some() {
                self.kill(node).await;
            }
        }
    }
}
