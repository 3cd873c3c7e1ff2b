//! Several sockets on one port.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use super::fixture::*;
use crate::steering::{bind_beside, socket_of};
use crate::*;

#[test]
fn a_dual_stack_port_delivers_to_the_predicted_socket() {
    let has_ipv6 = UdpSocket::bind("[::1]:0").is_ok();
    let mut sockets = vec![UdpSocket::bind(if has_ipv6 { "[::]:0" } else { "0.0.0.0:0" }).unwrap()];
    sockets.extend(bind_beside(&sockets[0], 13).unwrap());
    let port = sockets[0].local_addr().unwrap().port();
    let sources =
        (1..=13).map(|rack| format!("127.9.{rack}.1:0")).chain(has_ipv6.then(|| "[::1]:0".to_owned()));
    for source in sources {
        let sender = UdpSocket::bind(source).unwrap();
        let ip = sender.local_addr().unwrap().ip();
        sender.send_to(b"x", (if ip.is_ipv4() { "127.0.0.1" } else { "::1" }, port)).unwrap();
        let socket = &sockets[socket_of(ip, 13)];
        socket.set_nonblocking(false).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        assert_eq!(socket.recv_from(&mut [0]).unwrap().1.ip().to_canonical(), ip);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_peer_calls_and_is_called_through_a_socket_of_its_own() {
    let site = Site::new(1);
    let (hub, _) = site.node(1, |_| {});
    for node in 2..5_u8 {
        let listen = SocketAddr::from(([127, 0, 0, node], 0));
        let peer = site.start(MeshConfig { listen, ..site.config(node.into()) });
        peer.serve(std::sync::Arc::new(TestService::default()));
        know(&hub, &[(node.into(), &peer)]);
        know(&peer, &[(1, &hub)]);
        echo(&hub, node.into()).await.unwrap();
        echo(&peer, 1).await.unwrap();
    }
    let stats = hub.shared().endpoints.iter().map(quinn::Endpoint::stats);
    assert_eq!(
        Vec::from_iter(stats.map(|stats| (stats.outgoing_handshakes, stats.accepted_handshakes))),
        [(1, 1); 3]
    );

    let same_port = MeshConfig { listen: hub.local_addr().unwrap(), ..site.config(9) };
    assert!(matches!(site.start_on(same_port, &SocketFactory::udp()), Err(StartError::Socket { .. })));
}
