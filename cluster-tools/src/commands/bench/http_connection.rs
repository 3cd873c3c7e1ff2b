//! The HTTP client that requests of the benchmark go through.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};

/// The body of a request. Reading it cannot fail.
pub(crate) type SentBody = BoxBody<Bytes, std::convert::Infallible>;

/// An HTTP client that uses its connections again.
pub(crate) type HttpClient = Client<HttpsConnector<HttpConnector>, SentBody>;

/// Trusts the CAs of this machine, and those in `ca_files`.
pub(crate) fn tls_config(ca_files: &[PathBuf]) -> anyhow::Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    for path in ca_files {
        let pem = crate::text_file::read(path).with_context(|| format!("read {}", path.display()))?;
        let (added, _) =
            roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        ensure!(added > 0, "{} contains no certificate in PEM format", path.display());
    }
    let provider = Arc::new(mucura_runtime::tls_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}

/// Makes a client that gives up connecting after two seconds, and sends small requests without delay.
pub(crate) fn http_client(tls: &ClientConfig) -> HttpClient {
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(Duration::from_secs(2)));
    connector.set_nodelay(true);
    connector.enforce_http(false);
    let builder = HttpsConnectorBuilder::new().with_tls_config(tls.clone()).https_or_http().enable_http1();
    let connector = builder.wrap_connector(connector);
    Client::builder(TokioExecutor::new()).pool_idle_timeout(Duration::from_secs(20)).build(connector)
}

/// Makes a body of bytes in memory.
pub(crate) fn whole(bytes: impl Into<Bytes>) -> SentBody {
    Full::new(bytes.into()).boxed()
}
