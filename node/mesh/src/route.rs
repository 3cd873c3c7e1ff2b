//! Asks the kernel how long the packets to a peer may be.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use rustix::net::sockopt;

use crate::admission::canonical_addr;
use crate::config::JUMBO_FRAME_MTU;

/// The bytes that the IP and UDP headers add to a datagram for `peer`.
pub fn header_bytes(peer: SocketAddr) -> u16 {
    if peer.ip().to_canonical().is_ipv4() { 28 } else { 48 }
}

/// The MTU of this machine's route to `peer`, up to that of jumbo frames. Switches and the peer may have a smaller one.
pub fn route_mtu(peer: SocketAddr) -> Option<u16> {
    let peer = if peer.ip().to_canonical().is_ipv4() { canonical_addr(peer) } else { peer };
    let any: IpAddr =
        if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    // Connecting a UDP socket only looks up the route.
    let probe = UdpSocket::bind((any, 0)).ok()?;
    probe.connect(peer).ok()?;
    let mtu = if peer.is_ipv4() { sockopt::ip_mtu(&probe) } else { sockopt::ipv6_mtu(&probe) };
    mtu.ok()?.min(JUMBO_FRAME_MTU.into()).try_into().ok()
}
