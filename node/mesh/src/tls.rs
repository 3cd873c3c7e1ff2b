//! The TLS settings of nodes among themselves, and of machines that join.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use mucura_runtime::Clock;
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::ring::cipher_suite::{
    TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256,
};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::time_provider::TimeProvider;
use rustls::version::TLS13;
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};

use crate::authorities::Authorities;
use crate::book::AddressBook;
use crate::error::IdentityError;
use crate::identity::{NodeIdentity, Validity, crypto, fingerprint_der};
use crate::undated::Undated;

/// The ALPN protocol between nodes.
pub(crate) const ALPN_MESH: &[u8] = b"mucura/1";
/// The ALPN protocol of a machine that wants to become a node.
pub(crate) const ALPN_JOIN: &[u8] = b"mucura-join/1";
/// The ALPN protocol of bulk streams on TCP.
const ALPN_TCP: &[u8] = b"mucura-bulk/1";

/// The TLS settings of this node, for accepting and for dialling.
pub(crate) struct Tls {
    pub(crate) server: Arc<QuicServerConfig>,
    pub(crate) client: Arc<QuicClientConfig>,
    pub(crate) tcp_server: Arc<rustls::ServerConfig>,
    pub(crate) tcp_client: Arc<rustls::ClientConfig>,
    /// The dates of this node's certificate.
    pub(crate) validity: Validity,
    pub(crate) identity: NodeIdentity,
}

impl Tls {
    pub(crate) fn new(
        identity: &NodeIdentity,
        clock: Arc<dyn Clock>,
        book: &Arc<AddressBook>,
        others: Option<&Authorities>,
    ) -> Result<Self, IdentityError> {
        let failed = |e: rustls::Error| crypto("set up TLS", e);
        let (provider, time) = (provider(), Arc::new(WallClock(clock)));
        let ca = identity.ca_cert()?;
        let mut roots = RootCertStore::empty();
        for authority in others.iter().flat_map(|others| others.all()).chain([&ca]) {
            roots.add(authority.clone()).map_err(failed)?;
        }
        let roots = Arc::new(roots);
        // The CA certificate is sent too, so that a joining machine can compare
        // it with the fingerprint in its token.
        let chain = vec![identity.cert()?, ca];

        // A joining machine uses the same port and has no certificate, so TLS
        // must not demand one. Admission refuses a peer without a certificate
        // that speaks the nodes' protocol.
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone())
            .allow_unauthenticated()
            .build()
            .map_err(|e| crypto("set up TLS", e))?;
        let mut server = rustls::ServerConfig::builder_with_details(provider.clone(), time.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(failed)?
            .with_client_cert_verifier(Arc::new(Undated {
                verifier,
                book: Arc::downgrade(book),
                accepts_any_name: false,
            }))
            .with_single_cert(chain.clone(), identity.key()?)
            .map_err(failed)?;
        server.alpn_protocols = vec![ALPN_MESH.to_vec(), ALPN_JOIN.to_vec()];
        // Without resumption, each connection checks the peer's certificate
        // again.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;

        let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider.clone())
            .build()
            .map_err(|e| crypto("set up TLS", e))?;
        let mut client = rustls::ClientConfig::builder_with_details(provider, time)
            .with_protocol_versions(&[&TLS13])
            .map_err(failed)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Undated {
                verifier,
                book: Arc::downgrade(book),
                accepts_any_name: others.is_some(),
            }))
            .with_client_auth_cert(chain, identity.key()?)
            .map_err(failed)?;
        client.alpn_protocols = vec![ALPN_MESH.to_vec()];
        client.resumption = Resumption::disabled();
        let (mut tcp_server, mut tcp_client) = (server.clone(), client.clone());
        tcp_server.alpn_protocols = vec![ALPN_TCP.to_vec()];
        tcp_client.alpn_protocols = vec![ALPN_TCP.to_vec()];
        Ok(Self {
            tcp_server: Arc::new(tcp_server),
            tcp_client: Arc::new(tcp_client),
            validity: identity.certificate()?.validity,
            identity: identity.clone(),
            server: Arc::new(QuicServerConfig::try_from(server).map_err(|e| crypto("set up TLS", e))?),
            client: Arc::new(QuicClientConfig::try_from(client).map_err(|e| crypto("set up TLS", e))?),
        })
    }
}

/// TLS settings of a joining machine. It has no certificate, and accepts a node
/// whose certificate was signed by the CA that the token names.
pub(crate) fn joiner(
    ca_fingerprint: [u8; 32],
    clock: Arc<dyn Clock>,
) -> Result<Arc<QuicClientConfig>, IdentityError> {
    let client = joiner_config(ca_fingerprint, clock, ALPN_JOIN)?;
    Ok(Arc::new(QuicClientConfig::try_from(client).map_err(|e| crypto("set up TLS", e))?))
}

pub(crate) fn joiner_config(
    ca_fingerprint: [u8; 32],
    clock: Arc<dyn Clock>,
    alpn: &[u8],
) -> Result<rustls::ClientConfig, IdentityError> {
    let provider = provider();
    let pinned = PinnedCa { ca_fingerprint, algorithms: provider.signature_verification_algorithms };
    let mut client = rustls::ClientConfig::builder_with_details(provider, Arc::new(WallClock(clock)))
        .with_protocol_versions(&[&TLS13])
        .map_err(|e| crypto("set up TLS", e))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(pinned))
        .with_no_client_auth();
    client.alpn_protocols = vec![alpn.to_vec()];
    client.resumption = Resumption::disabled();
    Ok(client)
}

/// TLS settings of a dialler that sends no certificate although it speaks the
/// nodes' protocol.
#[cfg(test)]
pub(crate) fn anonymous(ca_fingerprint: [u8; 32], clock: Arc<dyn Clock>) -> Arc<QuicClientConfig> {
    let config = joiner_config(ca_fingerprint, clock, ALPN_MESH).unwrap();
    Arc::new(QuicClientConfig::try_from(config).unwrap())
}

/// Prefers the cipher that is cheapest on processors with AES instructions.
fn provider() -> Arc<CryptoProvider> {
    let cipher_suites =
        vec![TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256];
    Arc::new(CryptoProvider { cipher_suites, ..mucura_runtime::tls_provider() })
}

struct WallClock(Arc<dyn Clock>);

impl TimeProvider for WallClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_millis(self.0.now_ms())))
    }
}

impl fmt::Debug for WallClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WallClock")
    }
}

#[derive(Debug)]
struct PinnedCa {
    ca_fingerprint: [u8; 32],
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for PinnedCa {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        // Any node of the site may answer, so only the CA is checked.
        let ca = intermediates
            .iter()
            .find(|cert| fingerprint_der(cert) == self.ca_fingerprint)
            .ok_or(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer))?;
        let mut roots = RootCertStore::empty();
        roots.add(ca.clone().into_owned())?;
        let cert = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(&cert, &roots, &[], now, self.algorithms.all)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        // This is never called, because QUIC requires TLS 1.3.
        Err(rustls::Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
