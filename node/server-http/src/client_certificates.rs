//! Configures TLS for the grid port, which asks clients for a certificate.
//!
//! The handshake proves only that the client has the key of its first certificate. Each request verifies the
//! chain. A client thus learns in an HTTP response why its proxy is refused, and a resumed session gains nothing.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};

/// The configuration of `server`, but with optional client certificates.
pub fn asking_for_certificates(server: &ServerConfig) -> Result<Arc<ServerConfig>, Error> {
    let provider = server.crypto_provider().clone();
    let verifier = Arc::new(ProofOfKey(provider.signature_verification_algorithms));
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(server.cert_resolver.clone());
    config.alpn_protocols.clone_from(&server.alpn_protocols);
    config.ignore_client_order = server.ignore_client_order;
    Ok(Arc::new(config))
}

#[derive(Debug)]
struct ProofOfKey(WebPkiSupportedAlgorithms);

/// The functions of rustls that take a certificate reject the critical extension of a proxy.
fn key_of<'a>(certificate: &'a CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'a>, Error> {
    Ok(mucura_grid::public_key(certificate).ok_or(CertificateError::BadEncoding)?.into())
}

impl ClientCertVerifier for ProofOfKey {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = key_of(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        let of_scheme = self.0.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        of_scheme
            .flat_map(|(_, algorithms)| algorithms.iter())
            .find_map(|algorithm| key.verify_signature(*algorithm, message, signed.signature()).ok())
            .map(|()| HandshakeSignatureValid::assertion())
            .ok_or(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &key_of(certificate)?, signed, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::PrivateKeyDer;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::version::{TLS12, TLS13};
    use rustls::{ClientConfig, RootCertStore};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    fn certificate_and_key() -> (CertificateDer<'static>, PrivateKeyDer<'static>) {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        (made.cert.der().clone(), made.signing_key.serialize_der().try_into().unwrap())
    }

    #[tokio::test]
    async fn a_client_must_have_the_key_of_its_certificate() {
        let provider = Arc::new(mucura_runtime::tls_provider());
        let [(host, host_key), (ada, own_key), (_, other_key)] = [(); 3].map(|()| certificate_and_key());
        let server =
            ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
        let server =
            server.unwrap().with_no_client_auth().with_single_cert(vec![host.clone()], host_key).unwrap();
        let acceptor = TlsAcceptor::from(asking_for_certificates(&server).unwrap());
        let mut roots = RootCertStore::empty();
        roots.add(host).unwrap();
        for version in [&TLS12, &TLS13] {
            for (key, is_accepted) in [(&own_key, true), (&other_key, false)] {
                let key = provider.key_provider.load_private_key(key.clone_key()).unwrap();
                let shown = SingleCertAndKey::from(CertifiedKey::new(vec![ada.clone()], key));
                let client =
                    ClientConfig::builder_with_provider(provider.clone()).with_protocol_versions(&[version]);
                let client = client.unwrap().with_root_certificates(roots.clone());
                let connector =
                    TlsConnector::from(Arc::new(client.with_client_cert_resolver(Arc::new(shown))));
                let (near, far) = tokio::io::duplex(1 << 16);
                let connect = connector.connect("localhost".try_into().unwrap(), far);
                let (accepted, _connected) = tokio::join!(acceptor.accept(near), connect);
                assert_eq!(accepted.is_ok(), is_accepted, "{version:?}");
            }
        }
    }
}
