//! The HTTPS client of third-party copies.
//!
//! Users choose its URLs, so it must not become a way into the site's own network. It resolves the name itself,
//! drops the addresses that are not public, and connects to exactly the address that it has checked.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Body;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _};
use http::{HeaderValue, Request, StatusCode, Uri, header};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use mucura_access::policy::Network;
use mucura_dav::{Remote, RemoteResponse};
use mucura_grid::Trust;
use mucura_people::SharedTrust;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::task::AbortOnDropHandle;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const ADDRESSES_MAX: usize = 4;
/// How long an upload waits for `100 Continue`, which some servers never send.
const CONTINUE_TIMEOUT: Duration = Duration::from_secs(10);
const READ_BYTES_MAX: usize = 256 << 10;

pub struct TransferClient {
    /// Networks that are not public, but that the operator allows.
    allowed: Vec<Network>,
    system_authorities: RootCertStore,
    trust: SharedTrust,
    /// The TLS configuration, and the state of the trust directory that it was made from.
    tls: Mutex<Option<(Arc<Trust>, Arc<ClientConfig>)>>,
}

impl std::fmt::Debug for TransferClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TransferClient").field("allowed", &self.allowed).finish_non_exhaustive()
    }
}

impl TransferClient {
    /// A server's certificate must be signed by a CA of the system or of the trust directory.
    pub fn new(allowed: Vec<Network>, system_authorities: RootCertStore, trust: SharedTrust) -> Self {
        Self { allowed, system_authorities, trust, tls: Mutex::default() }
    }

    fn tls_config(&self) -> Result<Arc<ClientConfig>, rustls::Error> {
        let (trust, mut cached) =
            (self.trust.current(), self.tls.lock().unwrap_or_else(PoisonError::into_inner));
        if let Some((_, config)) = cached.as_ref().filter(|(made_from, _)| Arc::ptr_eq(made_from, &trust)) {
            return Ok(config.clone());
        }
        let mut authorities = self.system_authorities.clone();
        authorities.add_parsable_certificates(trust.certificates().cloned());
        let config = ClientConfig::builder_with_provider(Arc::new(mucura_runtime::tls_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(authorities)
            .with_no_client_auth();
        Ok(cached.insert((trust, Arc::new(config))).1.clone())
    }

    fn may_reach(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        is_public(address) || self.allowed.iter().any(|network| network.contains(address))
    }

    async fn connect(&self, host: &str, port: u16) -> Result<(TlsStream<TcpStream>, SocketAddr), String> {
        let resolved = timeout(CONNECT_TIMEOUT, lookup_host((host, port))).await.ok().and_then(Result::ok);
        let resolved = resolved.ok_or_else(|| format!("the name {host} cannot be resolved"))?;
        let mut problem =
            format!("{host} has a private or local address, which grid.allowed_networks does not list");
        for address in resolved.filter(|address| self.may_reach(address.ip())).take(ADDRESSES_MAX) {
            problem = match timeout(CONNECT_TIMEOUT, self.shake_hands(host, address)).await {
                Ok(Ok(stream)) => return Ok((stream, address)),
                Ok(Err(error)) => format!("cannot connect to {host}: {error}"),
                Err(_) => format!("cannot connect to {host} within {} s", CONNECT_TIMEOUT.as_secs()),
            };
        }
        Err(problem)
    }

    async fn shake_hands(&self, host: &str, address: SocketAddr) -> anyhow::Result<TlsStream<TcpStream>> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let name = ServerName::try_from(host.to_owned())?;
        Ok(TlsConnector::from(self.tls_config()?).connect(name, stream).await?)
    }
}

impl Remote for TransferClient {
    fn send<'a>(
        &'a self,
        request: Request<Body>,
        connected: &'a (dyn Fn(SocketAddr) + Sync),
    ) -> BoxFuture<'a, Result<RemoteResponse, String>> {
        Box::pin(async move {
            let url = request.uri().clone();
            let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
            let (stream, address) = self.connect(host, url.port_u16().unwrap_or(443)).await?;
            connected(address);
            let exchanged = exchange(stream, request, &url).await;
            exchanged.map_err(|error| format!("the request to {host} failed: {}", error.root_cause()))
        })
    }
}

/// The connection lives as long as the body of the response.
async fn exchange(
    stream: TlsStream<TcpStream>,
    mut request: Request<Body>,
    url: &Uri,
) -> anyhow::Result<RemoteResponse> {
    let authority = url.authority().map_or("", |authority| authority.as_str());
    request.headers_mut().insert(header::HOST, HeaderValue::from_bytes(authority.as_bytes())?);
    *request.uri_mut() = url.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
    if request.headers().contains_key(header::EXPECT) {
        request = held_back(request);
    }
    // XRootD compares the names of some headers by case.
    let (mut sender, connection) = http1::Builder::new()
        .title_case_headers(true)
        .max_buf_size(READ_BYTES_MAX)
        .handshake(TokioIo::new(stream))
        .await?;
    let connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let response = sender.send_request(request).await?;
    Ok(response.map(|body| {
        Body::new(http_body_util::BodyExt::map_err(body, move |error| {
            let _alive_until_dropped = &connection;
            error
        }))
    }))
}

/// Delays the body until the server has agreed to take it.
fn held_back(request: Request<Body>) -> Request<Body> {
    let agreed = Arc::new(Notify::new());
    let waiting = agreed.clone();
    let mut request = request.map(|body| {
        let wait = async move { timeout(CONTINUE_TIMEOUT, waiting.notified()).await };
        Body::from_stream(wait.map(|_| body.into_data_stream()).flatten_stream().boxed())
    });
    hyper::ext::on_informational(&mut request, move |response| {
        if response.status() == StatusCode::CONTINUE {
            agreed.notify_one();
        }
    });
    request
}

/// Whether an address is routed on the internet, by the IANA registries of special-purpose addresses.
fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        // Teredo and 6to4 are left out, as they embed an IPv4 address of any kind.
        IpAddr::V6(address) => match address.segments() {
            [0x2001, 0..=0x1ff | 0xdb8, ..] | [0x2002, ..] => false,
            [first, ..] => (0x2000..0x4000).contains(&first),
        },
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let is_special = matches!(
        address.octets(),
        [0 | 224.., ..] | [100, 64..=127, ..] | [192, 0, 0, _] | [198, 18..=19, ..]
    );
    !(is_special
        || address.is_private()
        || address.is_loopback()
        || address.is_link_local()
        || address.is_documentation())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This only classifies addresses; it opens no connection.
    #[test]
    fn only_public_addresses_and_allowed_networks_may_be_reached() {
        let allowed = vec![Network::parse("10.1.0.0/16").unwrap()];
        let client = TransferClient::new(allowed, RootCertStore::empty(), SharedTrust::default());
        let refused = "0.0.0.0 127.0.0.1 127.9.9.9 10.2.0.1 172.16.0.1 192.168.1.1 169.254.0.1 100.64.0.1 192.0.0.8 \
            198.18.0.1 224.0.0.1 255.255.255.255 :: ::1 ::ffff:127.0.0.1 ::ffff:10.2.0.1 ::127.0.0.1 fe80::1 fd00::1 \
            fec0::1 ff02::1 64:ff9b::a02:1 2002:7f00:1::1 2001::1";
        for address in refused.split_whitespace() {
            assert!(!client.may_reach(address.parse().unwrap()), "{address}");
        }
        for address in
            ["10.1.2.3", "::ffff:10.1.2.3", "134.158.1.1", "172.32.0.1", "100.128.0.1", "2001:660::1"]
        {
            assert!(client.may_reach(address.parse().unwrap()), "{address}");
        }
    }
}
