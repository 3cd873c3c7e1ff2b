//! Tells systemd that the node has read its files and opened its ports.
//!
//! Until then, `systemctl start` waits and can report a failure, and no reload is sent that would kill the process. The
//! node does not wait for a quorum first, because the other nodes may be started after it.

use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

pub(super) fn notify_started() {
    let Ok(socket) = std::env::var("NOTIFY_SOCKET") else { return };
    let address = match socket.strip_prefix('@') {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(&socket),
    };
    if let Err(error) =
        address.and_then(|address| UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address))
    {
        tracing::warn!(socket, %error, "systemd could not be notified of the start");
    }
}
