//! The client of the self-service API and of the device flow. It verifies the console's certificate.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Uri, header};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::{DEVICE_GRANT, DEVICE_PATH, PATH_PREFIX, TOKEN_PATH};
use crate::call::Call;
use crate::client::{ClientError, Response};
use crate::connection::Connection;
use crate::refusal::Refusal;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The response of the device authorization endpoint.
#[derive(Clone, Serialize, Deserialize)]
pub struct DeviceCode {
    pub device_code: String,
    pub user_code: String,
    pub verification_uri: String,
    pub expires_in: u64,
    pub interval: u64,
    /// Where the holder of a certificate can confirm the code without a browser.
    pub grid_url: Option<String>,
}

/// The response of the token endpoint.
#[derive(Clone, Serialize, Deserialize)]
#[serde(untagged)]
pub enum DeviceToken {
    Issued { access_token: String, token_type: String, expires_in: u64 },
    Failed { error: String, error_description: String },
}

/// Calls the console of a site.
#[derive(Clone)]
pub struct SelfServiceClient {
    url: String,
    tls: Arc<ClientConfig>,
    /// The login key, once there is one.
    pub bearer: Option<String>,
}

impl SelfServiceClient {
    /// The console's certificate must be signed by a CA of this machine, or by one in the PEM text `extra_ca`.
    /// Plain HTTP is accepted only for this machine, because the login key travels in a header.
    pub fn new(url: &str, extra_ca: Option<&str>) -> Result<Self, ClientError> {
        let bad_url = || ClientError::BadConsoleUrl { url: url.to_owned() };
        let uri: Uri = url.parse().map_err(|_| bad_url())?;
        let is_local = ["127.0.0.1", "localhost", "[::1]"].contains(&uri.host().unwrap_or_default());
        let mut roots = RootCertStore::empty();
        match uri.scheme_str() {
            Some("https") => {
                roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            }
            Some("http") if is_local => {}
            _ => return Err(bad_url()),
        }
        if let Some(pem) = extra_ca
            && roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten()).0
                == 0
        {
            return Err(ClientError::NoCertificate);
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(mucura_runtime::tls_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| ClientError::NoTls { url: url.to_owned(), reason: error.to_string() })?
            .with_root_certificates(roots)
            .with_no_client_auth();
        // People copy the URL of whatever page of the console they see.
        let url =
            format!("{}://{}", uri.scheme_str().unwrap_or_default(), uri.authority().ok_or_else(bad_url)?);
        Ok(Self { url, tls: Arc::new(tls), bearer: None })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    pub async fn call<C: Call>(&self, request: &C) -> Result<C::Answer, ClientError> {
        let body = if C::METHOD == Method::GET {
            Vec::new()
        } else {
            serde_json::to_vec(request).map_err(ClientError::Encode)?
        };
        let response =
            self.send(C::METHOD, &format!("{PATH_PREFIX}{}", C::NAME), "application/json", body).await?;
        if response.status.is_success() { response.parse() } else { Err(response.parse::<Refusal>()?.into()) }
    }

    /// Begins a login. `device_name` becomes the name of the login key.
    pub async fn begin_login(&self, device_name: &str) -> Result<DeviceCode, ClientError> {
        let name: String =
            device_name.chars().filter(|c| c.is_ascii_alphanumeric() || "-._".contains(*c)).collect();
        let response = self.post_form(DEVICE_PATH, format!("client_id=mucuractl&device_name={name}")).await?;
        if response.status.is_success() { response.parse() } else { Err(response.parse::<Refusal>()?.into()) }
    }

    /// Asks once whether the person has confirmed the code.
    pub async fn poll_login(&self, code: &DeviceCode) -> Result<DeviceToken, ClientError> {
        let form = format!("client_id=mucuractl&grant_type={DEVICE_GRANT}&device_code={}", code.device_code);
        self.post_form(TOKEN_PATH, form).await?.parse()
    }

    async fn post_form(&self, path: &str, form: String) -> Result<Response, ClientError> {
        self.send(Method::POST, path, "application/x-www-form-urlencoded", form.into_bytes()).await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        content_type: &'static str,
        body: Vec<u8>,
    ) -> Result<Response, ClientError> {
        let url = self.url.clone();
        let mut headers =
            HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static(content_type))]);
        let bearer = self
            .bearer
            .as_ref()
            .and_then(|bearer| HeaderValue::from_bytes(format!("Bearer {bearer}").as_bytes()).ok());
        headers.extend(bearer.map(|bearer| (header::AUTHORIZATION, bearer)));
        let target = path.parse().map_err(|_| ClientError::BadConsoleUrl { url: url.clone() })?;
        let exchange = async {
            let mut connection =
                Connection::open_with(&url, self.tls.clone()).await.map_err(|error| match error {
                    ClientError::NoTls { url, reason } => ClientError::ConsoleTls { url, reason },
                    other => other,
                })?;
            connection.send(method, target, headers, Bytes::from(body)).await
        };
        let timed_out = |_| ClientError::TimedOut { url: url.clone(), patience: TIMEOUT };
        let (status, body) = timeout(TIMEOUT, exchange).await.map_err(timed_out)??;
        if serde_json::from_slice::<serde::de::IgnoredAny>(&body).is_err() {
            return Err(ClientError::NoConsole { url, status });
        }
        Ok(Response { url, status, body })
    }
}
