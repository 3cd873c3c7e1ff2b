//! The cryptography of the HTTPS endpoints.

use rustls::CipherSuite;
use rustls::crypto::CryptoProvider;

/// Most clients ask for AES-256 first, which takes more processor time on both sides.
const PREFERRED: [CipherSuite; 3] = [
    CipherSuite::TLS13_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
];

/// The ring provider of rustls, with the cheapest cipher suites first.
pub fn crypto_provider() -> CryptoProvider {
    let mut provider = mucura_runtime::tls_provider();
    provider.cipher_suites.sort_by_key(|suite| !PREFERRED.contains(&suite.suite()));
    provider
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::crypto::ring;
    use rustls::version::{TLS12, TLS13};
    use rustls::{ClientConfig, RootCertStore, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    /// The suite that a client gets which offers `offered`, in that order.
    async fn negotiate(
        offered: &[SupportedCipherSuite],
        version: &'static SupportedProtocolVersion,
    ) -> CipherSuite {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let key = made.signing_key.serialize_der().try_into().unwrap();
        let mut server = ServerConfig::builder_with_provider(crypto_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .unwrap();
        server.ignore_client_order = true;
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let provider = CryptoProvider { cipher_suites: offered.to_vec(), ..mucura_runtime::tls_provider() };
        let client = ClientConfig::builder_with_provider(provider.into())
            .with_protocol_versions(&[version])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (near, far) = tokio::io::duplex(1 << 16);
        let connect = TlsConnector::from(Arc::new(client)).connect("localhost".try_into().unwrap(), far);
        let (server, client) = tokio::join!(TlsAcceptor::from(Arc::new(server)).accept(near), connect);
        server.unwrap();
        client.unwrap().get_ref().1.negotiated_cipher_suite().unwrap().suite()
    }

    #[tokio::test]
    async fn a_client_that_prefers_aes_256_gets_aes_128() {
        let offered = ring::DEFAULT_CIPHER_SUITES;
        assert_eq!(offered[0].suite(), CipherSuite::TLS13_AES_256_GCM_SHA384);
        assert_eq!(negotiate(offered, &TLS13).await, CipherSuite::TLS13_AES_128_GCM_SHA256);
        assert_eq!(negotiate(offered, &TLS12).await, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256);
    }

    #[tokio::test]
    async fn a_client_with_a_single_default_suite_connects() {
        let usable = |suite: &&SupportedCipherSuite| {
            suite.usable_for_signature_algorithm(rustls::SignatureAlgorithm::ECDSA)
        };
        for suite in ring::DEFAULT_CIPHER_SUITES.iter().filter(usable) {
            assert_eq!(negotiate(&[*suite], suite.version()).await, suite.suite());
        }
    }
}
