//! The client of the admin API: it makes sure that it speaks with a node of the site, signs requests, tries one node after
//! the other, and reads answers as the type that the call declares.

use std::time::Duration;

use bytes::Bytes;
use http::uri::PathAndQuery;
use http::{HeaderMap, Method, StatusCode, Uri};
use mucura_runtime::{BoxFuture, Entropy as _, OsEntropy};
use mucura_s3_wire::sigv4::{Credentials, PayloadMode, SignError, sign};
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use tokio::time::timeout;

use crate::call::{Call, PATH_PREFIX, SIGNED_FOR};
use crate::calls::nonces::{GetNonce, Nonce};
use crate::connection::Connection;
use crate::proof::NodeProof;
use crate::refusal::{ErrorCode, Refusal};

const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// Calls the admin API of a site through the first of its nodes that can answer.
#[derive(Clone)]
pub struct Client {
    urls: Vec<String>,
    credentials: Credentials,
    now_ms: fn() -> u64,
}

/// Why a call gave no answer.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// A node refused the request.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// There was no connection, so the node has not seen the request.
    #[error("cannot connect to {url} ({reason}); check the URL, and that the node is running")]
    Unreachable { url: String, reason: String },
    /// Nothing was sent but a signed request for a nonce.
    #[error(
        "{url} did not prove that it knows the secret key: it is not a node of this site, or the connection \
         is intercepted"
    )]
    Impostor { url: String },
    #[error(
        "the TLS handshake with {url} failed ({reason}); check that this is the admin port, usually 9400"
    )]
    NoTls { url: String, reason: String },
    /// No node carried out the request: each could not be reached, or said that it is unavailable.
    #[error("{}", all_reasons(reasons))]
    NoNode { reasons: Vec<String> },
    /// The request may have been carried out.
    #[error("{url} did not respond within {} s; the outcome is unknown", patience.as_secs())]
    TimedOut { url: String, patience: Duration },
    /// The request may have been carried out.
    #[error("the connection to {url} was lost ({reason}); the outcome is unknown")]
    Broken { url: String, reason: String },
    #[error(
        "{url} did not send a response of the admin API (status {status}); check that this is an admin URL"
    )]
    NotUnderstood { url: String, status: StatusCode, source: serde_json::Error },
    #[error("{url:?} is not the URL of an admin API, such as https://10.0.0.1:9400")]
    BadUrl { url: String },
    #[error("{url:?} is not the https:// URL of a console, such as https://console.example.org")]
    BadConsoleUrl { url: String },
    #[error(
        "{url} did not respond as a Mucura console (status {status}); check that it is the URL at which you sign in"
    )]
    NoConsole { url: String, status: StatusCode },
    #[error(
        "the TLS handshake with {url} failed ({reason}); if the site has a CA of its own, log in with --ca-file"
    )]
    ConsoleTls { url: String, reason: String },
    #[error("the CA file contains no certificate in the PEM format")]
    NoCertificate,
    #[error("the operating system's random number generator failed")]
    Entropy(#[source] std::io::Error),
    #[error("the request cannot be signed")]
    Sign(#[from] SignError),
    #[error("the request cannot be written as JSON")]
    Encode(#[source] serde_json::Error),
}

fn all_reasons(reasons: &[String]) -> String {
    match reasons {
        [reason] => reason.clone(),
        _ => format!("no node could serve the request:\n  {}", reasons.join("\n  ")),
    }
}

impl Client {
    /// `urls` are the admin URLs of nodes, tried in turn; `now_ms` gives the time that requests are
    /// signed with, in milliseconds since 1970.
    pub fn new(urls: Vec<String>, credentials: Credentials, now_ms: fn() -> u64) -> Self {
        Self { urls, credentials, now_ms }
    }

    /// The same client towards one node.
    #[must_use]
    pub fn with_url(&self, url: &str) -> Self {
        Self { urls: vec![url.to_owned()], ..self.clone() }
    }

    /// The same client towards the first of its nodes alone, for calls that concern the node that answers
    /// them: another node would do them to itself.
    #[must_use]
    pub fn first_only(&self) -> Self {
        Self { urls: self.urls.iter().take(1).cloned().collect(), ..self.clone() }
    }

    pub fn urls(&self) -> &[String] {
        &self.urls
    }

    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// Makes a call. The next node is tried only if the one before certainly did nothing.
    ///
    /// # Errors
    /// `TimedOut` and `Broken` leave the outcome unknown; after all others nothing was done.
    pub async fn call<C: Call>(&self, request: &C) -> Result<C::Answer, ClientError> {
        self.call_any_node(EncodedCall::of(request)?).await?.parse()
    }

    /// Like [`Client::call`], for a POST call that is chosen at run time.
    pub async fn call_untyped(
        &self,
        call: &crate::Declaration,
        request: &serde_json::Value,
    ) -> Result<serde_json::Value, ClientError> {
        let body = request.to_string().into();
        self.call_any_node(EncodedCall { name: call.name, method: Method::POST, timeout: call.timeout, body })
            .await?
            .parse()
    }

    fn call_any_node(&self, call: EncodedCall) -> BoxFuture<'_, Result<Response, ClientError>> {
        Box::pin(async move {
            let mut reasons = Vec::new();
            for url in &self.urls {
                let called = timeout(call.timeout, self.call_node(url, &call)).await;
                match called.unwrap_or_else(|_| {
                    Err(ClientError::TimedOut { url: url.clone(), patience: call.timeout })
                }) {
                    Err(error @ (ClientError::Unreachable { .. } | ClientError::NoTls { .. })) => {
                        reasons.push(error.to_string())
                    }
                    Err(ClientError::Refused(refusal))
                        if matches!(refusal.code, ErrorCode::ServiceUnavailable | ErrorCode::NotLeader) =>
                    {
                        reasons.push(match self.urls.len() {
                            1 => refusal.to_string(),
                            _ => format!("{url}: {refusal}"),
                        });
                    }
                    done => return done,
                }
            }
            Err(ClientError::NoNode { reasons })
        })
    }

    async fn call_node(&self, url: &str, call: &EncodedCall) -> Result<Response, ClientError> {
        let mut connection = Connection::open(url).await?;
        let nonce = self.prove(&mut connection, url).await?;
        let query = if call.method == Method::GET { String::new() } else { format!("?nonce={nonce}") };
        self.exchange(&mut connection, url, call, &query).await
    }

    /// Has the node prove that it knows the secret key and that there is nobody between, and gets a nonce.
    async fn prove(&self, connection: &mut Connection, url: &str) -> Result<String, ClientError> {
        let certificate =
            connection.certificate.clone().ok_or_else(|| ClientError::BadUrl { url: url.to_owned() })?;
        let mut random = [0; 16];
        OsEntropy.fill(&mut random).map_err(ClientError::Entropy)?;
        let challenge = hex::encode(random);
        let ask = GetNonce { certificate: Some(certificate.clone()), challenge: Some(challenge.clone()) };
        let Nonce { nonce, proof } =
            self.exchange(connection, url, &EncodedCall::of(&ask)?, "").await?.parse()?;
        let expected = NodeProof { certificate: &certificate, challenge: &challenge, nonce: &nonce };
        if !proof.is_some_and(|proof| expected.is_signed(&self.credentials.secret_key, &proof)) {
            return Err(ClientError::Impostor { url: url.to_owned() });
        }
        Ok(nonce)
    }

    /// Sends one request and reads its answer.
    async fn exchange(
        &self,
        connection: &mut Connection,
        url: &str,
        call: &EncodedCall,
        query: &str,
    ) -> Result<Response, ClientError> {
        let uri = format!("{}{PATH_PREFIX}{}{query}", url.trim_end_matches('/'), call.name);
        let uri: Uri = uri.parse().map_err(|_| ClientError::BadUrl { url: url.to_owned() })?;
        let headers = signed(&self.credentials, &call.method, &uri, &call.body, (self.now_ms)())?;
        let target = uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
        let (status, body) = connection.send(call.method.clone(), target, headers, call.body.clone()).await?;
        let response = Response { url: url.to_owned(), status, body };
        if status.is_success() { Ok(response) } else { Err(response.parse::<Refusal>()?.into()) }
    }
}

/// A call without its types, so that the code which sends it is compiled once for all calls.
struct EncodedCall {
    name: &'static str,
    method: Method,
    timeout: Duration,
    body: Bytes,
}

impl EncodedCall {
    fn of<C: Call>(request: &C) -> Result<Self, ClientError> {
        let body = match C::METHOD {
            Method::GET => Bytes::new(),
            _ => serde_json::to_vec(request).map_err(ClientError::Encode)?.into(),
        };
        Ok(Self { name: C::NAME, method: C::METHOD, timeout: C::PATIENCE, body })
    }
}

/// What the node at `url` responded.
pub(crate) struct Response {
    pub(crate) url: String,
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

impl Response {
    pub(crate) fn parse<T: DeserializeOwned>(self) -> Result<T, ClientError> {
        let Self { url, status, body } = self;
        serde_json::from_slice(&body).map_err(|source| ClientError::NotUnderstood { url, status, source })
    }
}

/// Whether the node whose health checks have this URL can serve clients. This needs no key.
pub fn is_ready(url: &str) -> BoxFuture<'_, bool> {
    Box::pin(async move {
        let ask = async {
            let mut connection = Connection::open(url).await?;
            let target = PathAndQuery::from_static("/health/ready");
            connection.send(Method::GET, target, HeaderMap::new(), Bytes::new()).await
        };
        matches!(timeout(READY_TIMEOUT, ask).await, Ok(Ok((StatusCode::OK, _))))
    })
}

/// The headers of a request, its signature among them.
fn signed(
    credentials: &Credentials,
    method: &Method,
    uri: &Uri,
    body: &[u8],
    now_ms: u64,
) -> Result<HeaderMap, SignError> {
    let payload = PayloadMode::Signed(Sha256::digest(body).into());
    let mut headers = HeaderMap::new();
    sign(credentials, SIGNED_FOR, method, uri, &mut headers, payload, now_ms)?;
    Ok(headers)
}

#[cfg(test)]
mod tests {
    use mucura_s3_wire::RequestHead;
    use mucura_s3_wire::sigv4::Claim;
    use tokio::net::TcpListener;

    use super::*;
    use crate::calls::site::{GetStatus, StartScrub};
    use crate::fake_node::FakeNode;

    const NOW_MS: u64 = 1_700_000_000_000;

    fn credentials() -> Credentials {
        Credentials { access_key: "root".into(), secret_key: "secret-key".into(), session_token: None }
    }

    fn client(urls: &[&str]) -> Client {
        Client::new(urls.iter().map(|url| (*url).to_owned()).collect(), credentials(), || NOW_MS)
    }

    /// A URL that nobody listens at.
    async fn free_url() -> String {
        format!("https://{}", TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap())
    }

    /// A node that gives this answer to every call.
    async fn answering(status: u16, body: &'static str) -> String {
        FakeNode::start(&credentials(), [(status, body)]).await.url
    }

    const STARTED: &str = r#"{"nodes":[1]}"#;
    const UNAVAILABLE: &str = r#"{"code":"ServiceUnavailable","message":"the node is starting"}"#;
    const REFUSED: &str = r#"{"code":"Conflict","message":"not so"}"#;

    #[test]
    fn a_signed_request_is_verified_and_a_changed_one_is_not() {
        let uri: Uri = "http://127.0.0.1:9400/admin/v1/CreateUser".parse().unwrap();
        let headers = signed(&credentials(), &Method::POST, &uri, b"{}", NOW_MS).unwrap();
        let verify = |uri: &Uri, method: &Method, secret: &str| {
            let head = RequestHead { method, uri, headers: &headers };
            Claim::parse(&head, SIGNED_FOR).and_then(|claim| claim.unwrap().verify(secret, NOW_MS))
        };
        assert!(verify(&uri, &Method::POST, "secret-key").is_ok());
        assert!(verify(&uri, &Method::POST, "another-key").is_err());
        assert!(verify(&uri, &Method::DELETE, "secret-key").is_err());
        let other: Uri = "http://127.0.0.1:9400/admin/v1/DeleteUser".parse().unwrap();
        assert!(verify(&other, &Method::POST, "secret-key").is_err());
    }

    #[tokio::test]
    async fn the_error_names_every_node_that_could_not_be_reached() {
        let urls = [free_url().await, free_url().await];
        let error = client(&[&urls[0], &urls[1]]).call(&GetStatus {}).await.unwrap_err().to_string();
        assert!(urls.iter().all(|url| error.contains(url.as_str())), "{error}");
    }

    #[tokio::test]
    async fn the_next_node_is_called_only_if_the_one_before_did_nothing() {
        let (down, starting) = (free_url().await, answering(503, UNAVAILABLE).await);
        let good = answering(200, STARTED).await;
        let answer = client(&[&down, &starting, &good]).call(&StartScrub {}).await.unwrap();
        assert_eq!(answer.nodes.len(), 1);

        let (refusing, good) = (answering(409, REFUSED).await, answering(200, STARTED).await);
        let error = client(&[&refusing, &good]).call(&StartScrub {}).await.unwrap_err();
        assert_eq!(error.to_string(), "not so (Conflict, 409)");
    }

    #[tokio::test]
    async fn a_node_that_does_not_know_the_secret_key_is_told_nothing() {
        let other = Credentials { secret_key: "another-key".into(), ..credentials() };
        let node = FakeNode::start(&other, [(200, STARTED)]).await;
        let error = client(&[&node.url]).call(&StartScrub {}).await.unwrap_err();
        assert!(matches!(error, ClientError::Impostor { .. }), "{error}");
        assert!(node.calls().is_empty());
        let plain = node.url.replace("https", "http");
        assert!(matches!(client(&[&plain]).call(&GetStatus {}).await, Err(ClientError::BadUrl { .. })));
    }

    #[tokio::test]
    async fn an_answer_of_something_else_is_not_taken_for_the_admin_api() {
        let url = answering(200, "<html>").await;
        let error = client(&[&url]).call(&GetStatus {}).await.unwrap_err();
        assert!(error.to_string().contains("check that this is an admin URL"), "{error}");
    }
}
