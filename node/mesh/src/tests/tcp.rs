//! Bulk streams on TCP: the same behaviour as on QUIC, the reuse of connections, and the fallback.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use mucura_types::NodeId;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

use super::fixture::*;
use crate::hello::Kind;
use crate::identity::dns_name;
use crate::*;

const TWO: NodeId = NodeId(2);
const OUTCOME: u16 = 305;

async fn until_status(mesh: &Mesh, is_wanted: impl Fn(&TcpStatus) -> bool) {
    let changed = async {
        while !mesh.peers()[0].tcp.as_ref().is_some_and(&is_wanted) {
            echo(mesh, 2).await.unwrap();
        }
    };
    soon(30_000, changed).await;
}

async fn until_connected(mesh: &Mesh) {
    until_status(mesh, |status| *status == TcpStatus::Connected).await;
}

async fn pair(change: impl Fn(&mut Limits)) -> (Mesh, Mesh, Arc<TestService>) {
    let site = Site::with_tcp();
    let start = |node| {
        site.node(node, |limits| {
            // On a busy machine, a slow handshake must not look like a failure of TCP.
            limits.connect_timeout = Duration::from_secs(60);
            change(limits);
        })
    };
    let ((a, _), (b, service)) = (start(1), start(2));
    know(&a, &[(2, &b)]);
    know(&b, &[(1, &a)]);
    until_connected(&a).await;
    (a, b, service)
}

fn has_used_quic(mesh: &Mesh) -> bool {
    let found = std::cell::Cell::new(false);
    mesh.shared().connections.close_where(|live| {
        found.set(found.get() || live.kind == Kind::Bulk);
        None
    });
    found.get()
}

async fn round_trip(mesh: &Mesh, len: usize) {
    let body = Bytes::from(pattern(len.min(10_007), 5).repeat(len.div_ceil(10_007))).slice(..len);
    let (mut send, mut recv) = mesh.open(TWO, ECHO, body.slice(..len.min(9)), within(60_000)).await.unwrap();
    let sent = body.clone();
    let sender = tokio::spawn(async move { send.send(sent).await.and_then(|()| send.finish()) });
    assert_eq!(recv.recv_message(9).await.unwrap().unwrap(), body[..len.min(9)]);
    let mut got = vec![0; len];
    recv.recv_into(&mut got).await.unwrap();
    assert!(got == body);
    assert_eq!(recv.recv().await, Ok(None));
    sender.await.unwrap().unwrap();
}

async fn flood(send: &mut BulkSend) -> CallError {
    let bytes = Bytes::from(vec![1; 1 << 20]);
    loop {
        if let Err(error) = send.send(bytes.clone()).await {
            return error;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_streams_of_all_sizes_arrive_whole_without_quic() {
    let (a, _b, _) = pair(|_| {}).await;
    let sizes = [0, 1, 4095, 4097, 16_378, 16_379, 256 << 10, (256 << 10) + 1, 12 << 20];
    for _ in 0..2 {
        futures_util::future::join_all(sizes.map(|len| round_trip(&a, len))).await;
    }
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn a_dropped_stream_is_never_taken_for_whole_and_the_peer_can_still_respond() {
    let (a, _b, _) = pair(|_| {}).await;
    for (finishes, outcome) in [(true, "whole"), (false, "PeerClosed"), (true, "whole")] {
        let (mut send, mut recv) = a.open(TWO, OUTCOME, pattern(1, 1), within(60_000)).await.unwrap();
        send.send(pattern(1_000_000, 1)).await.unwrap();
        if finishes {
            send.finish().unwrap();
        }
        drop(send);
        recv.recv_message(10).await.unwrap().expect("it began");
        assert_eq!(recv.recv_message(100).await.unwrap().unwrap(), outcome.as_bytes());
    }
    let (send, mut recv) = a.open(TWO, OUTCOME, Bytes::new(), within(60_000)).await.unwrap();
    drop(send);
    recv.recv_message(10).await.unwrap().expect("it began");
    assert_eq!(recv.recv().await, Err(CallError::PeerClosed));
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn a_sender_learns_that_the_peer_has_refused_and_then_reads_why() {
    let (a, _b, _) = pair(|_| {}).await;
    let (mut send, mut recv) = a.open(TWO, FAIL, Bytes::new(), within(60_000)).await.unwrap();
    assert_eq!(soon(30_000, flood(&mut send)).await, CallError::PeerClosed);
    assert_eq!(recv.recv_message(100).await.unwrap().unwrap(), b"no space");
    assert_eq!(recv.recv().await, Ok(None));
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn a_stream_ends_when_it_stalls_and_its_handler_at_the_deadline() {
    let site = Site::with_tcp();
    let (a, _) = site.node(1, |limits| {
        (limits.stall_timeout, limits.connect_timeout) = (Duration::from_secs(1), Duration::from_secs(60));
    });
    let (b, service) = site.node(2, |_| {});
    know(&a, &[(2, &b)]);
    until_connected(&a).await;
    let (mut send, mut recv) = a.open(TWO, HANG, Bytes::new(), within(600_000)).await.unwrap();
    let both = soon(30_000, async { tokio::join!(flood(&mut send), recv.recv()) }).await;
    assert_eq!(both, (CallError::Timeout, Err(CallError::Timeout)));

    let _short = a.open(TWO, HANG, Bytes::new(), within(2000)).await.unwrap();
    soon(30_000, service.dropped.notified()).await;
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn streams_past_the_peers_limit_are_busy() {
    let site = Site::with_tcp();
    let (a, _) = site.node(1, |limits| limits.connect_timeout = Duration::from_secs(60));
    let (b, service) = site.node(2, |limits| limits.bulk_streams = 2);
    know(&a, &[(2, &b)]);
    until_connected(&a).await;
    let mut held = Vec::new();
    for _ in 0..2 {
        held.push(a.open(TWO, HANG, Bytes::new(), within(60_000)).await.unwrap());
        soon(30_000, service.began.notified()).await;
    }
    let (mut send, mut recv) = a.open(TWO, ECHO, Bytes::new(), within(60_000)).await.unwrap();
    assert_eq!((recv.recv().await, flood(&mut send).await), (Err(CallError::Busy), CallError::Busy));
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn removing_a_node_ends_its_streams_at_both_ends() {
    for remover in [1, 2] {
        let (a, b, service) = pair(|limits| limits.stall_timeout = Duration::from_secs(600)).await;
        let (mut send, mut recv) = a.open(TWO, HANG, Bytes::new(), within(600_000)).await.unwrap();
        soon(10_000, service.began.notified()).await;
        let removed = Strangers { removed: [NodeId(3 - remover)].into(), admitted: true };
        let remove = async { [&a, &b][usize::from(remover == 2)].set_peers([].into(), removed) };
        let (sent, received, ()) =
            soon(10_000, async { tokio::join!(flood(&mut send), recv.recv(), remove) }).await;
        assert_eq!((sent, received), (CallError::PeerClosed, Err(CallError::PeerClosed)));
        soon(10_000, service.dropped.notified()).await;
    }
}

/// Whether node 2 responds to the first stream of the owner of these TLS settings.
async fn is_served(tls: Arc<rustls::ClientConfig>, site: &Site, to: &Mesh) -> bool {
    let socket = TcpStream::connect(to.local_addr().unwrap()).await.unwrap();
    let name = ServerName::try_from(dns_name(site.id, TWO)).unwrap();
    match TlsConnector::from(tls).connect(name, socket).await {
        Ok(mut stream) => {
            let finish = [1, 0, 0, 0, 0, 0];
            stream.write_all(&finish).await.is_ok() && soon(10_000, stream.read_u8()).await.is_ok()
        }
        Err(_) => false,
    }
}

#[tokio::test]
async fn only_the_key_of_an_admitted_control_connection_is_served() {
    let site = Site::with_tcp();
    let (a, b, _) = site.pair();
    let tls_of = |mesh: &Mesh| mesh.shared().tls().tcp_client.clone();
    assert!(!is_served(tls_of(&a), &site, &b).await, "it has no control connection");
    echo(&a, 2).await.unwrap();
    assert!(is_served(tls_of(&a), &site, &b).await);

    let (other_key, _) = site.node(1, |_| {});
    assert!(!is_served(tls_of(&other_key), &site, &b).await);
    let mut anonymous = (*tls_of(&a)).clone();
    let without_certificate = tls::joiner_config([0; 32], site.runtime.clock.clone(), b"").unwrap();
    anonymous.client_auth_cert_resolver = without_certificate.client_auth_cert_resolver;
    assert!(!is_served(Arc::new(anonymous), &site, &b).await);

    let mut garbage = TcpStream::connect(b.local_addr().unwrap()).await.unwrap();
    garbage.write_all(&pattern(5000, 1)).await.unwrap();
    soon(10_000, garbage.read_to_end(&mut Vec::new())).await.ok();
    until_connected(&a).await;
    round_trip(&a, 100_000).await;
    assert!(!has_used_quic(&a));
}

/// Node 1 reaches node 2 through relays for UDP and TCP. The test accepts the TCP connections itself.
async fn relayed() -> (Mesh, Mesh, TcpListener) {
    let site = Site::with_tcp();
    let ((a, _), (b, _)) = (site.node(1, |_| {}), site.node(2, |_| {}));
    let (udp, tcp) = loop {
        let udp = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
        if let Ok(tcp) = TcpListener::bind(udp.local_addr().unwrap()).await {
            break (udp, tcp);
        }
    };
    know_at(&a, 2, udp.local_addr().unwrap(), None);
    let ends = [&a, &b].map(|mesh| mesh.local_addr().unwrap());
    tokio::spawn(async move {
        let mut datagram = vec![0; 1 << 16];
        while let Ok((len, from)) = udp.recv_from(&mut datagram).await {
            udp.send_to(&datagram[..len], ends[usize::from(from == ends[0])]).await.ok();
        }
    });
    (a, b, tcp)
}

/// Relays the first `upload_max` bytes of each connection, and returns the number of connections.
fn relay(listener: TcpListener, to: SocketAddr, upload_max: Arc<AtomicUsize>) -> Arc<AtomicUsize> {
    let count = Arc::new(AtomicUsize::new(0));
    let counted = count.clone();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            counted.fetch_add(1, Ordering::SeqCst);
            let (mut far, max) = (TcpStream::connect(to).await.unwrap(), upload_max.load(Ordering::SeqCst));
            [&near, &far].map(|socket| socket.set_nodelay(true)).into_iter().for_each(Result::unwrap);
            tokio::spawn(async move {
                if max == usize::MAX {
                    return copy_bidirectional(&mut near, &mut far).await.is_ok();
                }
                let ((from_near, mut to_near), (mut from_far, mut to_far)) = (near.split(), far.split());
                let mut first = from_near.take(max as u64);
                tokio::join!(copy(&mut first, &mut to_far), copy(&mut from_far, &mut to_near)).0.is_ok()
            });
        }
    });
    count
}

#[tokio::test]
async fn connections_are_used_again_however_their_streams_have_ended() {
    let (a, b, listener) = relayed().await;
    let connections = relay(listener, b.local_addr().unwrap(), Arc::new(usize::MAX.into()));
    until_connected(&a).await;
    for round in 0..60 {
        let method = [OUTCOME, FAIL, GROW][round % 3];
        let (mut send, mut recv) = a.open(TWO, method, pattern(1, 1), within(60_000)).await.unwrap();
        send.send(pattern(if method == GROW { 9 } else { round * 5000 }, 1)).await.ok();
        if round % 2 == 0 {
            send.finish().ok();
        }
        if round % 5 < 3 {
            recv.recv().await.unwrap();
        }
        drop((send, recv));
        round_trip(&a, round * 1000).await;
    }
    assert!(connections.load(Ordering::SeqCst) < 20, "{connections:?} connections");
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn stopping_a_stream_that_the_peer_has_completed_does_not_stop_the_next_one() {
    let (a, _b, _) = pair(|_| {}).await;
    for _ in 0..5 {
        let (mut send, recv) = a.open(TWO, ECHO, pattern(9, 1), within(60_000)).await.unwrap();
        send.finish().unwrap();
        round_trip(&a, 100_000).await;
        drop((send, recv));
        echo(&a, 2).await.unwrap();
        round_trip(&a, 1).await;
    }
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn callers_that_are_not_polled_keep_nobody_from_connecting() {
    let (a, _b, _) = pair(|_| {}).await;
    let mut openings = Vec::from_iter((0..12).map(|_| a.open(TWO, HANG, Bytes::new(), within(60_000))));
    let _opened = Vec::from_iter(openings.iter_mut().map(futures_util::FutureExt::now_or_never));
    soon(30_000, round_trip(&a, 1000)).await;
    assert!(!has_used_quic(&a));
}

#[tokio::test]
async fn a_peer_that_sends_without_reading_ends_with_its_stream() {
    let (a, _b, service) = pair(|limits| limits.stall_timeout = Duration::from_secs(600)).await;
    let (mut send, recv) = a.open(TWO, GROW, Bytes::new(), within(600_000)).await.unwrap();
    send.send(pattern(50_000, 1)).await.unwrap();
    drop((send, recv));
    soon(30_000, service.dropped.notified()).await;
}

#[tokio::test]
async fn streams_use_quic_until_tcp_carries_more_than_a_handshake() {
    let (a, b, listener) = relayed().await;
    let upload_max = Arc::new(AtomicUsize::new(8000));
    relay(listener, b.local_addr().unwrap(), upload_max.clone());
    until_status(&a, |status| matches!(status, TcpStatus::Failed { reason } if reason.contains("timed out")))
        .await;
    round_trip(&a, 1 << 20).await;
    assert!(has_used_quic(&a));

    upload_max.store(usize::MAX, Ordering::SeqCst);
    until_connected(&a).await;
    let before = a.peers()[0].bytes_out;
    round_trip(&a, 1 << 20).await;
    assert!(a.peers()[0].bytes_out - before < 100_000);
}

#[tokio::test]
async fn nodes_with_different_transports_use_quic() {
    let site = Site::with_tcp();
    let (a, _) = site.node(1, |_| {});
    let b = site.start(MeshConfig { bulk_transport: BulkTransport::Quic, ..site.config(2) });
    b.serve(Arc::new(TestService::default()));
    know(&a, &[(2, &b)]);
    until_status(&a, |status| *status != TcpStatus::Connected).await;
    round_trip(&a, 1 << 20).await;
    assert_eq!(b.peers()[0].tcp, None);
}
