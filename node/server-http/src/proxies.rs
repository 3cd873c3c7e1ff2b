//! Proxies in front of the S3 endpoint, and what they say about the clients behind them.
//!
//! A proxy tells the address of its client in the headers `X-Forwarded-For` and `X-Forwarded-Proto`, or at the
//! beginning of the connection by the PROXY protocol. Only what proxies say that the operator trusts counts, since
//! every client can write the same.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use http::{HeaderMap, HeaderName};
use mucura_access::policy::Network;
use mucura_s3::Connection;
use proxy_header::{ParseConfig, ProxyHeader};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::time::timeout;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// The first bytes of a header of version 2 of the PROXY protocol. Four more say how long it is.
const SIGNATURE_V2: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// The longest header of version 1 (PROXY protocol, section 2.1).
const V1_BYTES_MAX: usize = 107;
/// The longest header of version 2 that is taken. Addresses have up to 36 bytes, and the rest is about TLS.
const V2_BYTES_MAX: usize = 4 << 10;
/// How long a proxy may take to send its header.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// The proxies that an endpoint trusts. By default none.
#[derive(Clone, Debug, Default)]
pub struct TrustedProxies {
    networks: Vec<Network>,
    /// Whether each of their connections begins with a header of the PROXY protocol.
    speak_protocol: bool,
}

impl TrustedProxies {
    pub fn new(networks: &[String], speak_protocol: bool) -> Self {
        let networks = networks.iter().filter_map(|text| Network::parse(text)).collect();
        Self { networks, speak_protocol }
    }

    fn trust(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(address))
    }

    /// Reads what the other end says about its client before the first request, if it is a proxy that does so.
    ///
    /// # Errors
    /// A trusted proxy sent no valid header in time, so nobody knows who the client is.
    pub(crate) async fn begin(
        &self,
        stream: &mut (impl AsyncRead + Unpin),
        peer: SocketAddr,
    ) -> io::Result<Connection> {
        let over = Connection::plain(peer);
        if !self.speak_protocol || !self.trust(peer.ip()) {
            return Ok(over);
        }
        let header = timeout(HEADER_TIMEOUT, read_header(stream)).await??;
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let (header, _) = ProxyHeader::parse(&header, ParseConfig::default()).map_err(invalid)?;
        let secure = header.ssl().is_some_and(|ssl| ssl.client_ssl());
        // A header without an address is about the proxy itself, which looks whether the node is well.
        Ok(match header.proxied_address() {
            Some(client) => Connection { secure, ..Connection::plain(client.source) },
            None => over,
        })
    }

    /// The connection of the client that sent a request with these headers, which came over `over`.
    ///
    /// Each proxy adds the address that it was asked from to the end of `X-Forwarded-For`. So the client is the last
    /// one there who is no trusted proxy. What stands before may be made up.
    pub(crate) fn client(&self, over: Connection, headers: &HeaderMap) -> Connection {
        if !self.trust(over.peer.ip()) {
            return over;
        }
        let mut client = over;
        if let Some(scheme) = last_of(headers, FORWARDED_PROTO).next() {
            client.secure = scheme.eq_ignore_ascii_case("https");
        }
        for text in last_of(headers, FORWARDED_FOR) {
            let Some(address) = parse_address(text) else { break };
            client.peer = address;
            if !self.trust(address.ip()) {
                break;
            }
        }
        client
    }
}

/// The values of a header that is a list, the last one first.
fn last_of(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines: Vec<&str> = headers.get_all(name).iter().map(|line| line.to_str().unwrap_or("")).collect();
    lines.into_iter().rev().flat_map(|line| line.rsplit(',')).map(str::trim)
}

/// Reads an address with or without a port. An address without one gets port 0.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let with_port = || text.parse::<SocketAddr>().ok();
    let alone = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let address = alone.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 0)).ok().or_else(with_port)?;
    Some(SocketAddr::new(address.ip().to_canonical(), address.port()))
}

/// Reads a header of the PROXY protocol, and no byte of what follows it.
async fn read_header(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut header = vec![0; SIGNATURE_V2.len()];
    stream.read_exact(&mut header).await?;
    if header == SIGNATURE_V2 {
        let mut rest = [0; 4];
        stream.read_exact(&mut rest).await?;
        header.extend_from_slice(&rest);
        let begun = header.len();
        let whole = begun + usize::from(u16::from_be_bytes([rest[2], rest[3]]));
        if whole > V2_BYTES_MAX {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the PROXY header is too long"));
        }
        header.resize(whole, 0);
        stream.read_exact(&mut header[begun..]).await?;
        return Ok(header);
    }
    while header.starts_with(b"PROXY ") && !header.ends_with(b"\r\n") && header.len() < V1_BYTES_MAX {
        header.push(stream.read_u8().await?);
    }
    Ok(header)
}

#[cfg(test)]
#[path = "proxies_tests.rs"]
mod tests;
