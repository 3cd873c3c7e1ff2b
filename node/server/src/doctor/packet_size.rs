//! Reports the size of the packets that reach another node. Sizes include the IP header, so that they compare with the MTU of an interface.

use mucura_admin_api::calls::doctor::Finding;
use mucura_mesh::{JUMBO_FRAME_MTU, PeerState, header_bytes, route_mtu};

use super::{fine, warning};

const ETHERNET_MTU: u16 = 1500;
/// What a tunnel, such as VXLAN, may take from a frame.
const TUNNEL_BYTES: u16 = 72;

/// Returns `None` for a peer that is not connected.
pub(super) fn examine(peer: &PeerState) -> Option<Finding> {
    let (addr, subject) = (peer.addr?, format!("packets to node {}", peer.node));
    let used = peer.limited_mtu.or(peer.mtu)? + header_bytes(addr);
    Some(judge(&subject, used, route_mtu(addr).unwrap_or(used), peer.limited_mtu.is_some()))
}

fn judge(subject: &str, used: u16, allowed: u16, longer_were_lost: bool) -> Finding {
    let size = format!("up to {used} bytes");
    if longer_were_lost && used + TUNNEL_BYTES < allowed {
        let dropped = if allowed > ETHERNET_MTU { "jumbo frames" } else { "longer packets" };
        let advice = "check the MTU of the switches and of the other node";
        warning(
            subject,
            format!("{size}, although this node can send {allowed}; {dropped} are being dropped: {advice}"),
        )
    } else if allowed + TUNNEL_BYTES < ETHERNET_MTU {
        warning(subject, format!("{size}, which is less than Ethernet carries: check the MTU"))
    } else if used + TUNNEL_BYTES < allowed {
        fine(
            subject,
            format!(
                "{size}; if the MTU was raised to {allowed} while the nodes were running, restart them to use it"
            ),
        )
    } else if used <= ETHERNET_MTU {
        fine(
            subject,
            format!("{size}; jumbo frames (an MTU of {JUMBO_FRAME_MTU}) would save CPU time on large files"),
        )
    } else {
        fine(subject, format!("{size} (jumbo frames)"))
    }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::calls::doctor::Severity::{Fine, Warning};

    use super::*;

    #[test]
    fn only_dropped_or_unusually_short_packets_are_a_warning() {
        for (used, allowed, lost, severity, part) in [
            (9000, 9000, true, Fine, "up to 9000 bytes (jumbo frames)"),
            (1500, 1500, false, Fine, "would save CPU time"),
            (1450, 1500, true, Fine, "would save CPU time"),
            (1500, 9000, false, Fine, "restart"),
            (1500, 9000, true, Warning, "jumbo frames are being dropped"),
            (1300, 1500, true, Warning, "longer packets are being dropped"),
            (1300, 1300, false, Warning, "less than Ethernet"),
        ] {
            let found = judge("packets", used, allowed, lost);
            assert!(found.severity == severity && found.text.contains(part), "{found:?}");
        }
    }
}
