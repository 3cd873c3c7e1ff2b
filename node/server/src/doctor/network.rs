//! Looks whether a node reaches each other node at all the addresses that the site knows, and how well.

use std::time::Duration;

use futures_util::future::join_all;
use mucura_admin_api::calls::doctor::Finding;
use mucura_mesh::{PeerState, TcpStatus};
use mucura_types::NodeId;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{fault, fine, packet_size, warning};
use crate::serve::Node;

const CONNECT: Duration = Duration::from_secs(3);
/// Nodes of a site are in one building. Every write waits for some round trips between them.
const FAR: Duration = Duration::from_millis(5);
/// Lost datagrams of a thousand that are worth a look.
const LOST_PER_MILLE: u64 = 10;

const NO_BATCHING: &str = "the kernel has refused to send datagrams in batches, so transfers need several times the CPU time: \
                           enable tx-checksumming with `ethtool -K`, and restart the node";

pub(super) async fn examine(node: &Node) -> Vec<Finding> {
    let peers = node.store.peers();
    let mut findings: Vec<Finding> = peers.iter().map(examine_line).collect();
    findings.extend(peers.iter().filter_map(packet_size::examine));
    findings.extend(peers.iter().filter_map(examine_tcp));
    if node.member.mesh.has_lost_batching() {
        findings.push(warning("UDP", NO_BATCHING.to_owned()));
    }
    let unresolved = node.store.unresolved_names().into_iter();
    findings.extend(
        unresolved.map(|(name, reason)| warning("DNS", format!("{name} does not resolve: {reason}"))),
    );
    let others = match node.store.endpoints().await {
        Ok(others) => others,
        Err(error) => return vec![fault("metadata", format!("the other nodes are unknown: {error}"))],
    };
    let ports = others.into_iter().filter(|(other, _)| *other != node.membership.node);
    let ports = ports.flat_map(|(other, urls)| urls.into_iter().map(move |url| (other, url)));
    findings.extend(join_all(ports.map(|(other, url)| examine_port(other, url))).await);
    findings
}

/// Judges the line to another node for what nodes say to each other.
fn examine_line(peer: &PeerState) -> Finding {
    let subject = format!("node {}", peer.node);
    let at = peer.addr.map_or_else(|| "no known address".to_owned(), |addr| format!("{addr} (UDP)"));
    if !peer.connected {
        return fault(&subject, format!("unreachable at {at}: check the node and the firewalls"));
    }
    let rtt = peer.rtt.unwrap_or_default();
    let text = format!("{at} responds in {:.1} ms", rtt.as_secs_f64() * 1000.0);
    if peer.lost * 1000 > peer.sent * LOST_PER_MILLE {
        warning(&subject, format!("{text}, and {} of {} datagrams were lost", peer.lost, peer.sent))
    } else if rtt > FAR {
        warning(&subject, format!("{text}: this latency is too high for nodes of one site"))
    } else {
        fine(&subject, text)
    }
}

fn examine_tcp(peer: &PeerState) -> Option<Finding> {
    let (subject, addr) = (format!("node {}", peer.node), peer.addr?);
    Some(match peer.tcp.as_ref()? {
        TcpStatus::Connected => fine(&subject, format!("shards use TCP to {addr}")),
        TcpStatus::Failed { reason } => warning(
            &subject,
            format!(
                "shards use QUIC, because TCP to {addr} fails: {reason}. Set mesh.shard_transport to \"tcp\" on \
                 that node, and check the firewalls and the MTU"
            ),
        ),
    })
}

/// Connects to an endpoint that clients or operators use.
async fn examine_port(node: NodeId, url: String) -> Finding {
    let subject = format!("node {node}");
    let uri = url.parse::<http::Uri>().ok();
    let address = uri.as_ref().and_then(|uri| {
        let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
        Some((uri.host()?.trim_matches(['[', ']']).to_owned(), port))
    });
    let Some((host, port)) = address else {
        return fault(
            &subject,
            format!("{url:?} is not a URL: see s3.url and admin.url in its configuration"),
        );
    };
    match timeout(CONNECT, TcpStream::connect((host, port))).await {
        Ok(Ok(_)) => fine(&subject, format!("{url} is reachable")),
        Ok(Err(error)) => warning(&subject, format!("{url} is unreachable: {error}")),
        Err(_) => warning(&subject, format!("{url} is unreachable: no response")),
    }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::calls::doctor::Severity;

    use super::*;

    #[test]
    fn a_bad_line_says_what_is_bad_about_it() {
        let good = PeerState {
            node: NodeId(2),
            addr: Some("10.0.0.2:7400".parse().unwrap()),
            connected: true,
            rtt: Some(Duration::from_micros(200)),
            silent_for: Some(Duration::ZERO),
            bytes_in: 0,
            bytes_out: 0,
            mtu: Some(1452),
            limited_mtu: None,
            shrunk_mtu: None,
            sent: 1000,
            lost: 1,
            tcp: None,
        };
        assert_eq!(examine_line(&good).text, "10.0.0.2:7400 (UDP) responds in 0.2 ms");
        let far = PeerState { rtt: Some(Duration::from_millis(20)), ..good.clone() };
        for (line, part) in [
            (PeerState { lost: 50, ..good.clone() }, "50 of 1000 datagrams were lost"),
            (far, "latency is too high"),
        ] {
            let found = examine_line(&line);
            assert!(found.severity == Severity::Warning && found.text.contains(part), "{found:?}");
        }
        assert_eq!(examine_line(&PeerState { connected: false, ..good }).severity, Severity::Fault);
    }
}
