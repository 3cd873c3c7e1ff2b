//! HTTPS for the admin API, with the certificate by which the other nodes know this one.

use std::sync::Arc;

use anyhow::Context as _;
use mucura_mesh::NodeIdentity;
use mucura_server_http::Tls;
use ring::digest::{SHA256, digest};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::NoServerSessionStorage;
use rustls::version::TLS13;

/// The certificate stays in use until the node ends, even if the mesh gets a newer one meanwhile. `mucuractl` does not
/// look at its dates.
pub(crate) struct NodeCertificate {
    pub(crate) tls: Tls,
    /// SHA-256 of the certificate, in hexadecimal digits.
    pub(crate) fingerprint: String,
}

impl NodeCertificate {
    pub(crate) fn of(identity: &NodeIdentity) -> anyhow::Result<Self> {
        let read = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes());
        let own = read(&identity.cert_pem).context("read the node's certificate")?;
        let authority = read(&identity.ca_cert_pem).context("read the site's CA certificate")?;
        let key =
            PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes()).context("read the node's key")?;
        let fingerprint = hex::encode(digest(&SHA256, &own));
        let mut config = ServerConfig::builder_with_provider(Arc::new(mucura_runtime::tls_provider()))
            .with_protocol_versions(&[&TLS13])?
            .with_no_client_auth()
            .with_single_cert(vec![own, authority], key)
            .context("use the node's certificate for the admin API")?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        // A resumed session would show the client no certificate.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Self { tls: Tls::new(Arc::new(config)), fingerprint })
    }
}
