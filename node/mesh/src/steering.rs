//! Spreads the peers of a node over several sockets on one UDP port, so that several cores can receive.
//!
//! Each socket has a QUIC endpoint of its own, and a node must dial from the one at which the replies will arrive. The kernel's own choice
//! depends on a secret hash, so a classic BPF program replaces it with [`socket_of`]. This needs no privileges, and peers see no difference.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};

use nix::errno::Errno;
use nix::libc::{
    BPF_A, BPF_ABS, BPF_ALU, BPF_B, BPF_JGE, BPF_JMP, BPF_LD, BPF_MOD, BPF_RET, BPF_W, SKF_NET_OFF,
    sock_filter, sock_fprog,
};
use nix::sys::socket::setsockopt;
use nix::sys::socket::sockopt::AttachReusePortCbpf;
use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with, sockopt};

/// Odd prime numbers also spread addresses that are not consecutive, such as one in the subnet of each rack.
const SOCKET_COUNTS: [u32; 3] = [13, 7, 3];
/// More datagrams than can arrive between binding the sockets and attaching the program.
const EARLY_DATAGRAMS_MAX: usize = 4096;

/// How many sockets a node with this many cores uses.
pub(crate) fn sockets_for(cores: usize) -> u32 {
    SOCKET_COUNTS.into_iter().find(|count| *count as usize <= cores + 1).unwrap_or(1)
}

/// The index of the socket that receives from `peer`: the last 32 bits of its address, modulo the number of sockets.
pub(crate) fn socket_of(peer: IpAddr, sockets: usize) -> usize {
    let [.., a, b, c, d] = match peer {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    };
    u32::from_be_bytes([a, b, c, d]) as usize % sockets
}

/// Binds further sockets to the port of `first`, so that there are `count` in all. `first` was bound without `SO_REUSEPORT`, and so a second
/// node on the same port has failed before it gets here.
pub(crate) fn bind_beside(first: &UdpSocket, count: u32) -> io::Result<Vec<UdpSocket>> {
    sockopt::set_socket_reuseport(first, true)?;
    let others = (1..count).map(|_| bind_shared(first.local_addr()?)).collect::<io::Result<Vec<_>>>()?;
    // Linux rejects an empty program. A sandbox that accepts it would also ignore the real one.
    if attach(first, &mut []) != Err(Errno::EINVAL) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    attach(first, &mut program(count))?;
    // What has arrived so far may be at the wrong socket. Its sender will repeat it.
    for socket in others.iter().chain([first]) {
        socket.set_nonblocking(true)?;
        (0..EARLY_DATAGRAMS_MAX).map_while(|_| socket.recv(&mut [0]).ok()).for_each(drop);
    }
    Ok(others)
}

fn bind_shared(addr: SocketAddr) -> io::Result<UdpSocket> {
    let family = if addr.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let socket = socket_with(family, SocketType::DGRAM, SocketFlags::CLOEXEC, None)?;
    sockopt::set_socket_reuseport(&socket, true)?;
    rustix::net::bind(&socket, &addr)?;
    Ok(socket.into())
}

/// Computes [`socket_of`] from the IP header. A dual-stack socket receives both versions.
fn program(sockets: u32) -> [sock_filter; 7] {
    let instruction = |code: u32, k| sock_filter { code: code.to_le_bytes()[0].into(), jt: 0, jf: 0, k };
    let load =
        |width, offset: i32| instruction(BPF_LD | width | BPF_ABS, (SKF_NET_OFF + offset).cast_unsigned());
    let (version, ipv4_source, end_of_ipv6_source) = (load(BPF_B, 0), load(BPF_W, 12), load(BPF_W, 20));
    [
        version,
        sock_filter { jt: 2, ..instruction(BPF_JMP | BPF_JGE, 6 << 4) },
        ipv4_source,
        instruction(BPF_JMP, 1),
        end_of_ipv6_source,
        instruction(BPF_ALU | BPF_MOD, sockets),
        instruction(BPF_RET | BPF_A, 0),
    ]
}

fn attach(socket: &UdpSocket, program: &mut [sock_filter]) -> Result<(), Errno> {
    let len = program.len().try_into().map_err(|_| Errno::E2BIG)?;
    setsockopt(socket, AttachReusePortCbpf, &sock_fprog { len, filter: program.as_mut_ptr() })
}
