//! The client of a site's grid port, which authenticates with a proxy or a certificate.

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::client::ClientError;
use crate::connection::Connection;

const TIMEOUT: Duration = Duration::from_secs(30);
const SIGN_IN_PATH: &str = "/.mucura/sign-in";

#[derive(Debug, thiserror::Error)]
pub enum GridError {
    #[error("{0:?} is not the https:// URL of a grid port, such as https://grid.example.org:8443")]
    BadUrl(String),
    #[error("it must contain certificates in PEM, and the private key of the first one without a password")]
    BadProxy,
    #[error(
        "the TLS handshake with {url} failed ({reason}); check that X509_CERT_DIR has the CA of the site"
    )]
    Tls { url: String, reason: String },
    #[error("{url} did not respond as the grid port of a Mucura site (status {status})")]
    NotUnderstood { url: String, status: StatusCode },
    #[error("{message}")]
    Refused { status: StatusCode, message: String },
    #[error(transparent)]
    Connection(ClientError),
}

/// Temporary credentials as a `credential_process` prints them, with the endpoint that they are for.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ProcessCredentials {
    pub access_key_id: String,
    pub secret_access_key: String,
    pub session_token: String,
    pub expiration: String,
    pub endpoint_url: String,
    pub region: String,
}

#[derive(Deserialize)]
struct Failure {
    #[serde(alias = "Message")]
    message: String,
}

pub struct GridClient {
    url: String,
    tls: Arc<ClientConfig>,
}

impl GridClient {
    /// `proxy` is the PEM text of the chain and its key. The server's certificate must be signed by a CA of this
    /// machine, or by one in the PEM text `authorities`.
    pub fn new(url: &str, proxy: &str, authorities: &str) -> Result<Self, GridError> {
        let parsed = url.parse::<Uri>().ok().filter(|uri| uri.scheme_str() == Some("https"));
        let host =
            parsed.as_ref().and_then(Uri::authority).ok_or_else(|| GridError::BadUrl(url.to_owned()))?;
        let url = format!("https://{host}");
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(authorities.as_bytes()).flatten());
        let provider = Arc::new(mucura_runtime::tls_provider());
        let chain: Vec<_> = CertificateDer::pem_slice_iter(proxy.as_bytes()).flatten().collect();
        let key = PrivateKeyDer::from_pem_slice(proxy.as_bytes()).ok().filter(|_| !chain.is_empty());
        let key = key
            .and_then(|key| provider.key_provider.load_private_key(key).ok())
            .ok_or(GridError::BadProxy)?;
        let is_in = |part: &[u8], certificate: &[u8]| {
            certificate.windows(part.len().max(1)).any(|bytes| bytes == part)
        };
        if key.public_key().zip(chain.first()).is_some_and(|(public, first)| !is_in(&public, first)) {
            return Err(GridError::BadProxy);
        }
        // `with_client_auth_cert` would reject the critical extension of a proxy.
        let tls = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| GridError::Tls { url: url.clone(), reason: error.to_string() })?
            .with_root_certificates(roots)
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key))));
        Ok(Self { url, tls: Arc::new(tls) })
    }

    /// Gets temporary credentials from the STS action `AssumeRoleWithCertificate`.
    pub async fn credentials(&self, lifetime_s: Option<u32>) -> Result<ProcessCredentials, GridError> {
        let duration = lifetime_s.map(|seconds| format!("&DurationSeconds={seconds}")).unwrap_or_default();
        self.post("/", format!("Action=AssumeRoleWithCertificate&Version=2011-06-15{duration}")).await
    }

    /// Signs in, and confirms the code of a login in place of a browser.
    pub async fn confirm_login(&self, user_code: &str) -> Result<(), GridError> {
        self.post::<super::Done>(SIGN_IN_PATH, format!("code={user_code}")).await.map(drop)
    }

    async fn post<T: DeserializeOwned>(&self, path: &'static str, form: String) -> Result<T, GridError> {
        let headers = HeaderMap::from_iter([
            (header::CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded")),
            (header::ACCEPT, HeaderValue::from_static("application/json")),
        ]);
        let exchange = async {
            let mut connection = Connection::open_with(&self.url, self.tls.clone()).await?;
            connection
                .send(Method::POST, http::uri::PathAndQuery::from_static(path), headers, form.into())
                .await
        };
        let timed_out = || Err(ClientError::TimedOut { url: self.url.clone(), patience: TIMEOUT });
        let (status, body) = timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| timed_out()).map_err(
            |error| match error {
                ClientError::NoTls { url, reason } => GridError::Tls { url, reason },
                other => GridError::Connection(other),
            },
        )?;
        let not_understood = |_| GridError::NotUnderstood { url: self.url.clone(), status };
        if status.is_success() {
            return serde_json::from_slice(&body).map_err(not_understood);
        }
        let Failure { message } = serde_json::from_slice(&body).map_err(not_understood)?;
        Err(GridError::Refused { status, message })
    }
}
