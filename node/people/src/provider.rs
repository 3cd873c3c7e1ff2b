//! Calls OpenID Connect providers: discovery, keys, the token endpoint and userinfo.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_identity::issuers::{self, KnownIssuer};
use mucura_identity::jwt::{Claims, JwtError, Unverified, compact_key_set};
use mucura_identity::{AccountError, Message};
use mucura_metadata::accounts::IssuerMetadata;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::error::ServiceError;
use crate::service::AccountService;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A request to an identity provider: a POST if it has a form, else a GET.
pub struct WebRequest {
    pub url: String,
    pub authorization: Option<String>,
    pub form: Option<String>,
}

/// An HTTP client that follows no redirects, and limits the time and size of responses.
pub trait Web: Send + Sync + 'static {
    /// Returns the status and the body, or why there is no response.
    fn send(&self, request: WebRequest) -> BoxFuture<'_, Result<(u16, Bytes), String>>;
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    #[serde(default)]
    authorization_endpoint: String,
    #[serde(default)]
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    jwks_uri: String,
}

#[derive(Deserialize)]
pub(crate) struct Tokens {
    pub(crate) id_token: String,
    pub(crate) access_token: String,
}

#[derive(Deserialize)]
struct OAuthError {
    error: String,
}

pub(crate) fn encode_form(pairs: &[(&str, &str)]) -> String {
    let pairs = pairs.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, RESERVED)));
    pairs.collect::<Vec<_>>().join("&")
}

pub(crate) fn failed(url: &str, reason: impl Into<String>) -> ServiceError {
    ServiceError::Provider { url: url.to_owned(), reason: reason.into() }
}

/// The beginning of an error code that another party has sent, if it looks like one.
pub(crate) fn error_code(text: &str) -> String {
    text.chars().take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_').take(64).collect()
}

impl AccountService {
    async fn get(
        &self,
        issuer: &str,
        url: &str,
        authorization: Option<String>,
    ) -> Result<Bytes, ServiceError> {
        let request = WebRequest { url: url.to_owned(), authorization, form: None };
        match self.config().web.send(request).await.map_err(|reason| failed(issuer, reason))? {
            (200, body) => Ok(body),
            (status, _) => Err(failed(issuer, format!("{url} responded with the status {status}"))),
        }
    }

    /// Fetches the endpoints and the keys that the issuer at this URL publishes.
    pub async fn discover(&self, url: &str) -> Result<IssuerMetadata, ServiceError> {
        let location = format!("{}/.well-known/openid-configuration", url.trim_end_matches('/'));
        let found: Discovery = parse(url, "discovery document", &self.get(url, &location, None).await?)?;
        if found.issuer != url {
            let named: String = found.issuer.chars().take(200).collect();
            return Err(failed(url, format!("it calls itself {named:?}; use exactly that URL")));
        }
        let endpoints =
            [&found.authorization_endpoint, &found.token_endpoint].into_iter().filter(|url| !url.is_empty());
        for endpoint in endpoints.chain(&found.userinfo_endpoint).chain([&found.jwks_uri]) {
            // Plain HTTP reaches only this machine, to which a remote issuer must not direct a node.
            if issuers::check_url(endpoint).is_err()
                || (url.starts_with("https:") && !endpoint.starts_with("https:"))
            {
                return Err(failed(url, "it publishes an endpoint that is not an https:// URL"));
            }
        }
        let keys = compact_key_set(&self.get(url, &found.jwks_uri, None).await?);
        let keys = keys.ok_or_else(|| failed(url, "it does not publish 1 to 20 RSA or EC signing keys"))?;
        let Discovery { authorization_endpoint, token_endpoint, userinfo_endpoint, .. } = found;
        Ok(IssuerMetadata { authorization_endpoint, token_endpoint, userinfo_endpoint, keys })
    }

    /// Fetches what an issuer publishes, and stores it if it has changed.
    pub(crate) async fn refresh(&self, known: KnownIssuer) -> Result<IssuerMetadata, ServiceError> {
        let metadata = self.discover(&known.issuer.url).await?;
        self.0.refreshes.forget(&known);
        let new = metadata.clone();
        self.change(move |plan| issuers::update_metadata(plan, &known.name, &known.issuer.url, &new)).await?;
        Ok(metadata)
    }

    /// Like [`AccountService::refresh`], but joins an attempt that is running or has just ended.
    pub(crate) async fn refresh_on_demand(
        &self,
        known: &KnownIssuer,
    ) -> Result<IssuerMetadata, ServiceError> {
        let (service, issuer) = (self.clone(), known.clone());
        let fetch = async move {
            let name = issuer.name.clone();
            let refreshed = service.refresh(issuer).await.map_err(|error| match error {
                ServiceError::Provider { reason, .. } => reason,
                other => format!("this site cannot store its keys: {other}"),
            });
            refreshed.inspect_err(|reason| {
                tracing::warn!(issuer = name, reason, "an identity provider cannot be used")
            })
        };
        self.0
            .refreshes
            .share(known, Box::pin(fetch))
            .await
            .map_err(|reason| failed(&known.issuer.url, reason))
    }

    pub(crate) async fn verify(
        &self,
        known: &KnownIssuer,
        token: &Unverified<'_>,
        nonce: Option<&str>,
    ) -> Result<Claims, ServiceError> {
        self.with_keys(known, |keys| token.verify(&known.issuer, keys, nonce, self.now())).await
    }

    /// Verifies with the stored keys, or with newly fetched ones if none of them fits.
    async fn with_keys(
        &self,
        known: &KnownIssuer,
        verify: impl Fn(&str) -> Result<Claims, JwtError>,
    ) -> Result<Claims, ServiceError> {
        let refreshed =
            match known.metadata.as_ref().map_or(Err(JwtError::UnknownKey), |stored| verify(&stored.keys)) {
                Err(JwtError::UnknownKey) => self.refresh_on_demand(known).await?,
                // INDIGO IAM gives a new key the ID of the old one.
                Err(JwtError::Signature) => {
                    self.refresh_on_demand(known).await.map_err(|_| JwtError::Signature)?
                }
                verified => return Ok(verified?),
            };
        Ok(verify(&refreshed.keys)?)
    }

    /// Exchanges an authorization code for tokens.
    pub(crate) async fn redeem(
        &self,
        known: &KnownIssuer,
        endpoint: &str,
        fields: &[(&str, &str)],
    ) -> Result<Tokens, ServiceError> {
        let (url, client_id, name) = (&known.issuer.url, known.issuer.client_id.as_str(), known.name.clone());
        let secret = self.read(move |accounts| issuers::client_secret(accounts, &name)).await?;
        let basic = format!(
            "{}:{}",
            utf8_percent_encode(client_id, RESERVED),
            utf8_percent_encode(&secret, RESERVED)
        );
        let (authorization, fields) = match secret.is_empty() {
            true => (None, [fields, &[("client_id", client_id)]].concat()),
            false if known.options.posts_secret => {
                (None, [fields, &[("client_id", client_id), ("client_secret", &secret)]].concat())
            }
            false => (Some(format!("Basic {}", STANDARD.encode(basic))), fields.to_vec()),
        };
        let request =
            WebRequest { url: endpoint.to_owned(), authorization, form: Some(encode_form(&fields)) };
        let (status, body) = self.config().web.send(request).await.map_err(|reason| failed(url, reason))?;
        if status == 200 {
            return parse(url, "token response", &body);
        }
        match serde_json::from_slice(&body)
            .map(|OAuthError { error }| error_code(&error))
            .unwrap_or_default()
            .as_str()
        {
            "invalid_grant" => {
                let message =
                    "the authorization code has expired or was already used (invalid_grant); sign in again";
                Err(AccountError::Invalid(Message::because("SignInIncomplete", message)).into())
            }
            code => Err(failed(url, format!("its token endpoint responded with the status {status} {code}"))),
        }
    }

    /// The response is JSON, or a JWT if the provider signs it.
    pub(crate) async fn userinfo(
        &self,
        known: &KnownIssuer,
        endpoint: &str,
        access_token: &str,
    ) -> Result<Claims, ServiceError> {
        let body = self.get(&known.issuer.url, endpoint, Some(format!("Bearer {access_token}"))).await?;
        match Unverified::parse_response(String::from_utf8_lossy(&body).trim()) {
            Ok(signed) => self.with_keys(known, |keys| signed.verify_userinfo(&known.issuer, keys)).await,
            Err(_) => parse(&known.issuer.url, "userinfo response", &body),
        }
    }
}

/// The parser's own message is left out, as it may quote a token.
fn parse<T: DeserializeOwned>(issuer: &str, what: &str, body: &[u8]) -> Result<T, ServiceError> {
    serde_json::from_slice(body)
        .map_err(|_| failed(issuer, format!("its {what} is not the JSON of OpenID Connect")))
}
