//! Measures the CPU time of bulk streams alone: two endpoints in one process, without drives, hashes or HTTP.
//!
//! `docs/PERFORMANCE.md` shows how to run it with the MTU of a real network. With `--tcp`, the streams use TCP.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{
    BoxFuture, BulkRecv, BulkSend, BulkTransport, CallError, Limits, Mesh, MeshConfig, PeerInfo, Refusal,
    Service, SocketFactory, Strangers, identity,
};
use mucura_runtime::Runtime;
use mucura_types::{MIB, NodeId, SiteId, StoreId};
use rustix::time::{ClockId, clock_gettime};
use tokio::task::JoinSet;
use tokio::time::Instant;

const SITE: SiteId = SiteId(1);
const SENDER: NodeId = NodeId(1);
const RECEIVER: NodeId = NodeId(2);
const READ_BYTES: usize = 4 * MIB;
const READERS: usize = 4;
const READS: usize = 64;
const ROUNDS: usize = 5;

/// Answers every stream with the same bytes.
struct Source(Bytes);

impl Service for Source {
    fn call(&self, _: NodeId, _: u16, _: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async { Err(Refusal::UnknownMethod) })
    }

    fn bulk(&self, _: NodeId, _: u16, _: Bytes, mut send: BulkSend, recv: BulkRecv) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // The reader reports a failure.
            send.send(self.0.clone()).await.and_then(|()| send.finish()).ok();
            drop(recv);
        })
    }
}

fn uses_tcp() -> bool {
    std::env::args().any(|argument| argument == "--tcp")
}

fn start(node: NodeId, ca: &identity::SiteCa, runtime: &Runtime) -> Result<Mesh, Box<dyn Error>> {
    let config = MeshConfig {
        site: SITE,
        node,
        store: StoreId([1; 16]),
        listen: "127.0.0.1:0".parse()?,
        identity: identity::issue(ca, SITE, node, runtime.clock.now_ms(), Duration::from_secs(3600))?,
        between_sites: false,
        bulk_transport: if uses_tcp() { BulkTransport::Tcp } else { BulkTransport::Quic },
        build: String::new(),
        limits: Limits::default(),
    };
    Ok(Mesh::start(config, runtime, &SocketFactory::udp())?)
}

async fn read(mesh: Mesh) -> Result<(), CallError> {
    let mut buffer = vec![0; READ_BYTES];
    for _ in 0..READS {
        let (mut send, mut recv) =
            mesh.open(SENDER, 0, Bytes::new(), Instant::now() + Duration::from_secs(60)).await?;
        send.finish()?;
        recv.recv_into(&mut buffer).await?;
    }
    Ok(())
}

fn cpu_seconds() -> [f64; 2] {
    [ClockId::ProcessCPUTime, ClockId::ThreadCPUTime]
        .map(clock_gettime)
        .map(|time| time.tv_sec as f64 + time.tv_nsec as f64 / 1e9)
}

/// The main thread runs only the tasks that read the receiver's sockets. A connection runs where it was dialled.
fn main() -> Result<(), Box<dyn Error>> {
    let main_thread = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (workers, runtime) = (tokio::runtime::Runtime::new()?, Runtime::real(1));
    let ca = identity::make_ca(SITE, runtime.clock.now_ms())?;
    let sender = workers.block_on(async { start(SENDER, &ca, &runtime) })?;
    let receiver = main_thread.block_on(async { start(RECEIVER, &ca, &runtime) })?;
    let peers =
        BTreeMap::from([(SENDER, PeerInfo { addr: Some(sender.local_addr()?), store: None, key: None })]);
    for mesh in [&sender, &receiver] {
        mesh.set_peers(peers.clone(), Strangers { admitted: true, ..Strangers::default() });
    }
    sender.serve(Arc::new(Source(vec![1; READ_BYTES].into())));

    // TCP follows the control connection, which the first call opens.
    let deadline = Instant::now() + Duration::from_secs(60);
    main_thread.block_on(receiver.call(SENDER, 0, Bytes::new(), deadline)).ok();

    let mut costs = [Vec::new(), Vec::new()];
    for _ in 0..ROUNDS {
        let (before, mut readers) = (cpu_seconds(), JoinSet::new());
        for _ in 0..READERS {
            readers.spawn_on(read(receiver.clone()), workers.handle());
        }
        main_thread.block_on(readers.join_all()).into_iter().collect::<Result<(), _>>()?;
        for ((costs, after), before) in costs.iter_mut().zip(cpu_seconds()).zip(before) {
            costs.push((after - before) * 1e9 / (READERS * READS * READ_BYTES) as f64);
        }
    }
    let [both, receiving] =
        costs.map(|mut costs| *costs.select_nth_unstable_by(ROUNDS / 2, f64::total_cmp).1);
    println!("Both endpoints: {both:.2} s/GB");
    if let Some(status) = receiver.peers().pop().and_then(|peer| peer.tcp) {
        println!("TCP:            {status:?}");
        return Ok(());
    }
    println!("Datagrams:      {} bytes", sender.peers().iter().find_map(|peer| peer.mtu).unwrap_or(0));
    println!("Receiving task: {receiving:.2} s/GB, which limits one socket to {:.0} Gbit/s", 8.0 / receiving);
    Ok(())
}
