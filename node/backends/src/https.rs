//! How a node connects to the HTTP and HTTPS servers that its operators have named.

use std::sync::Arc;

use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use rustls::{ClientConfig, RootCertStore};

use crate::dialer::Dialer;

/// What the clients for back ends, imports, webhooks and identity providers need to reach a server.
#[derive(Clone)]
pub struct Outbound {
    /// One of these CAs must sign the certificate of an HTTPS server.
    pub authorities: RootCertStore,
    pub dialer: Dialer,
}

impl Outbound {
    /// A connector for HTTP/1.1.
    pub fn connector(self) -> Result<HttpsConnector<Dialer>, rustls::Error> {
        let tls = ClientConfig::builder_with_provider(Arc::new(mucura_runtime::tls_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(self.authorities)
            .with_no_client_auth();
        Ok(HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(self.dialer))
    }
}
