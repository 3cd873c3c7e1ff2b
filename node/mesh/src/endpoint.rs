//! The settings of quinn: transport parameters, randomness, client and server.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use mucura_runtime::Entropy;
use quinn::congestion::CubicConfig;
use quinn::crypto::HandshakeTokenKey;
use quinn::{
    AckFrequencyConfig, ConnectionId, ConnectionIdGenerator, EndpointConfig, IdleTimeout, MtuDiscoveryConfig,
    NoneTokenStore, TransportConfig, VarInt,
};
use ring::{hkdf, hmac};

use crate::config::{ETHERNET_MTU, LOOPBACK_MTU, Limits, QUIC_MTU_MIN};
use crate::congestion::LongLines;
use crate::error::StartError;
use crate::tls::Tls;

/// With large datagrams, acknowledging only every tenth saves CPU.
const ACK_EVERY: u32 = 10;

/// quinn's transport settings, for peers on this machine and for others.
pub(crate) struct Transports {
    loopback: Arc<TransportConfig>,
    network: Arc<TransportConfig>,
}

impl Transports {
    /// With `jumbo`, connections to loopback addresses use the longest datagrams from the start.
    pub(crate) fn new(limits: &Limits, simulated: bool, jumbo: bool) -> Result<Self, StartError> {
        let jumbo = jumbo && !simulated;
        Ok(Self {
            loopback: Arc::new(transport(limits, simulated, jumbo)?),
            network: Arc::new(transport(limits, simulated, false)?),
        })
    }

    /// For a socket that can reach no other machine, and sends datagrams of [`LOOPBACK_MTU`].
    pub(crate) fn on_large_loopback(limits: &Limits) -> Result<Self, StartError> {
        let (mut config, mut congestion) = (transport(limits, false, true)?, CubicConfig::default());
        // The default window is smaller than one datagram.
        congestion.initial_window(10 * u64::from(LOOPBACK_MTU));
        // quinn takes a series of losses for a smaller MTU, but here they come from a full socket buffer.
        let mut discovery = MtuDiscoveryConfig::default();
        discovery.upper_bound(LOOPBACK_MTU).black_hole_cooldown(Duration::from_secs(1));
        // It also pads handshake packets to the lowest MTU, and these must be shorter than 16 KiB.
        config.initial_mtu(LOOPBACK_MTU).min_mtu(limits.mtu).mtu_discovery_config(Some(discovery));
        config.congestion_controller_factory(Arc::new(congestion));
        let config = Arc::new(config);
        Ok(Self { loopback: config.clone(), network: config })
    }

    pub(crate) fn towards(&self, peer: SocketAddr) -> Arc<TransportConfig> {
        if is_loopback(peer.ip()) { self.loopback.clone() } else { self.network.clone() }
    }
}

/// A dual-stack socket reports IPv4 peers with IPv4-mapped IPv6 addresses.
fn is_loopback(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback()
}

fn transport(limits: &Limits, simulated: bool, jumbo: bool) -> Result<TransportConfig, StartError> {
    let idle = IdleTimeout::try_from(limits.idle_timeout)
        .map_err(|_| StartError::Limits("idle_timeout is too long"))?;
    let initial_mtu = match (jumbo, simulated) {
        (true, _) => limits.mtu,
        (false, true) => ETHERNET_MTU.min(limits.mtu),
        // Discovery raises it, so that a connection never uses or reports a size that has not arrived.
        (false, false) => QUIC_MTU_MIN,
    };
    let mut config = TransportConfig::default();
    config
        .max_concurrent_bidi_streams(VarInt::from_u32(limits.open_streams()))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .datagram_receive_buffer_size(None)
        .max_idle_timeout(Some(idle))
        .keep_alive_interval(Some(limits.keep_alive))
        .stream_receive_window(VarInt::from_u32(limits.stream_window))
        .receive_window(VarInt::from_u32(limits.connection_window))
        .send_window(u64::from(limits.send_window))
        .initial_mtu(initial_mtu)
        .enable_segmentation_offload(!simulated);
    if limits.long_lines {
        config.congestion_controller_factory(Arc::new(LongLines));
    }
    let mut discovery = MtuDiscoveryConfig::default();
    discovery.upper_bound(limits.mtu);
    config.mtu_discovery_config((!simulated).then_some(discovery));
    if jumbo || (!simulated && limits.mtu > ETHERNET_MTU) {
        let mut acks = AckFrequencyConfig::default();
        acks.ack_eliciting_threshold(VarInt::from_u32(ACK_EVERY));
        config.ack_frequency_config(Some(acks));
    }
    Ok(config)
}

/// The random values that quinn needs, drawn once from the runtime, so that a
/// simulation can seed them.
pub(crate) struct Seeds {
    connection_ids: Arc<ConnectionIds>,
    token_key: Arc<dyn HandshakeTokenKey>,
    rng: [u8; 32],
}

impl Seeds {
    pub(crate) fn draw(entropy: &dyn Entropy) -> Result<Self, StartError> {
        let draw = || {
            let mut bytes = [0; 32];
            entropy.fill(&mut bytes).map_err(StartError::Entropy).map(|()| bytes)
        };
        let key = hmac::Key::new(hmac::HMAC_SHA256, &draw()?);
        Ok(Self {
            connection_ids: Arc::new(ConnectionIds { key, count: AtomicU64::new(0) }),
            token_key: Arc::new(hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(&draw()?)),
            rng: draw()?,
        })
    }

    /// `reset_secret` should be the same after a restart: a node that was
    /// killed can then tell its peers at once that their connections are gone.
    pub(crate) fn endpoint(&self, mtu: u16, reset_secret: &[u8]) -> Result<EndpointConfig, StartError> {
        let reset = hmac::Key::new(hmac::HMAC_SHA256, b"mucura stateless reset");
        let reset = hmac::sign(&reset, reset_secret);
        let mut config = EndpointConfig::new(Arc::new(hmac::Key::new(hmac::HMAC_SHA256, reset.as_ref())));
        let ids = self.connection_ids.clone();
        config
            .cid_generator(move || Box::new(Ids(ids.clone())))
            .rng_seed(Some(self.rng))
            .max_udp_payload_size(mtu)
            .map_err(|_| StartError::Limits("mtu is out of bounds"))?;
        Ok(config)
    }

    pub(crate) fn client(&self, tls: Arc<quinn::crypto::rustls::QuicClientConfig>) -> quinn::ClientConfig {
        let ids = self.connection_ids.clone();
        let mut config = quinn::ClientConfig::new(tls);
        config.initial_dst_cid_provider(Arc::new(move || ids.next())).token_store(Arc::new(NoneTokenStore));
        config
    }

    pub(crate) fn server(&self, tls: &Tls) -> quinn::ServerConfig {
        let mut config = quinn::ServerConfig::new(tls.server.clone(), self.token_key.clone());
        // A node does not change its address, so nobody else may take over its
        // connections.
        config.migration(false);
        config
    }
}

/// Generates unpredictable connection ids from one key. quinn's own generators
/// would use the system's randomness, which a simulation cannot seed.
struct ConnectionIds {
    key: hmac::Key,
    count: AtomicU64,
}

impl ConnectionIds {
    fn next(&self) -> ConnectionId {
        let count = self.count.fetch_add(1, Ordering::Relaxed);
        ConnectionId::new(&hmac::sign(&self.key, &count.to_be_bytes()).as_ref()[..CONNECTION_ID_BYTES])
    }
}

const CONNECTION_ID_BYTES: usize = 8;

struct Ids(Arc<ConnectionIds>);

impl ConnectionIdGenerator for Ids {
    fn generate_cid(&mut self) -> ConnectionId {
        self.0.next()
    }

    fn cid_len(&self) -> usize {
        CONNECTION_ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<std::time::Duration> {
        None
    }
}
