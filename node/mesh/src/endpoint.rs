//! The settings of quinn: transport parameters, randomness, client and server.

use std::net::SocketAddr;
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

use crate::config::{ETHERNET_MTU, Limits, QUIC_MTU_MIN};
use crate::congestion::LongLines;
use crate::error::StartError;
use crate::route::{header_bytes, route_mtu};
use crate::tls::Tls;

/// Within a site, a receiver may wait for this many datagrams or bytes before it acknowledges them. More would stall a sender whose
/// congestion window is smaller. Datagrams that arrive together get one acknowledgement in any case.
const UNACKNOWLEDGED_DATAGRAMS: u16 = 10;
const UNACKNOWLEDGED_BYTES: u16 = 32 << 10;
/// quinn can mistake congestion for a smaller MTU. It then sends the shortest datagrams for this long.
const BLACK_HOLE_COOLDOWN: Duration = Duration::from_secs(1);

/// Makes quinn's transport settings for each connection.
pub(crate) struct Transports {
    limits: Limits,
    idle: IdleTimeout,
    simulated: bool,
}

impl Transports {
    pub(crate) fn new(limits: &Limits, simulated: bool) -> Result<Self, StartError> {
        let idle = IdleTimeout::try_from(limits.idle_timeout)
            .map_err(|_| StartError::Limits("idle_timeout is too long"))?;
        Ok(Self { limits: limits.clone(), idle, simulated })
    }

    pub(crate) fn towards(&self, peer: SocketAddr) -> Arc<TransportConfig> {
        let (limits, mut config) = (&self.limits, TransportConfig::default());
        config
            .max_concurrent_bidi_streams(VarInt::from_u32(limits.open_streams()))
            .max_concurrent_uni_streams(VarInt::from_u32(0))
            .datagram_receive_buffer_size(None)
            .max_idle_timeout(Some(self.idle))
            .keep_alive_interval(Some(limits.keep_alive))
            .stream_receive_window(VarInt::from_u32(limits.stream_window))
            .receive_window(VarInt::from_u32(limits.connection_window))
            .send_window(u64::from(limits.send_window));
        if limits.long_lines {
            config.congestion_controller_factory(Arc::new(LongLines));
        }
        if self.simulated {
            config
                .initial_mtu(ETHERNET_MTU.min(limits.mtu))
                .mtu_discovery_config(None)
                .enable_segmentation_offload(false);
            return Arc::new(config);
        }
        // Discovery starts with the shortest datagrams, so that a connection never uses or reports a size that has not arrived.
        let mut discovery = MtuDiscoveryConfig::default();
        discovery.upper_bound(limits.mtu);
        if !limits.long_lines {
            let routed = route_mtu(peer).map(|mtu| mtu.saturating_sub(header_bytes(peer)));
            let longest = routed.unwrap_or(limits.mtu).min(limits.mtu).max(QUIC_MTU_MIN);
            discovery.upper_bound(longest).minimum_change(1).black_hole_cooldown(BLACK_HOLE_COOLDOWN);
            let (mut acks, mut congestion) = (AckFrequencyConfig::default(), CubicConfig::default());
            acks.ack_eliciting_threshold(UNACKNOWLEDGED_DATAGRAMS.min(UNACKNOWLEDGED_BYTES / longest).into());
            congestion.initial_window(2 * u64::from(UNACKNOWLEDGED_BYTES));
            config.ack_frequency_config(Some(acks)).congestion_controller_factory(Arc::new(congestion));
        }
        config.initial_mtu(QUIC_MTU_MIN).mtu_discovery_config(Some(discovery));
        Arc::new(config)
    }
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
