//! An HTTP connection to one node. A call of the admin API uses the connection on which the node proved who it is.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::uri::{Authority, PathAndQuery};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use mucura_outbound::{Connector, Route};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::any_certificate::client_config;
use crate::client::ClientError;

/// The admin API is usually in the local network, and the client can go on to another node.
const TO_ADMIN_API: (Route, Duration) = (Route::Direct, Duration::from_secs(2));
/// A researcher's laptop may be on another continent.
const TO_PUBLIC_PORT: (Route, Duration) = (Route::Proxy, Duration::from_secs(12));
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// The bytes to and from a node, with TLS or without.
trait Wire: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Wire for T {}

pub(crate) struct Connection {
    /// SHA-256 of the certificate that the node has shown, in hexadecimal digits; none over plain HTTP.
    pub(crate) certificate: Option<String>,
    url: String,
    /// Host and port, as the URL has them.
    host: String,
    requests: SendRequest<Full<Bytes>>,
    /// The task that moves the bytes. It ends when this is dropped.
    _task: JoinSet<()>,
}

impl Connection {
    /// Connects to the node at a URL. Over HTTPS it may have any certificate.
    pub(crate) async fn open(url: &str) -> Result<Self, ClientError> {
        Self::connect(url, None, TO_ADMIN_API).await
    }

    /// Connects to the console or the grid port of a site, whose certificate `tls` must accept.
    pub(crate) async fn open_with(url: &str, tls: Arc<ClientConfig>) -> Result<Self, ClientError> {
        Self::connect(url, Some(tls), TO_PUBLIC_PORT).await
    }

    async fn connect(
        url: &str,
        tls: Option<Arc<ClientConfig>>,
        (first, time_limit): (Route, Duration),
    ) -> Result<Self, ClientError> {
        let bad_url = || ClientError::BadUrl { url: url.to_owned() };
        let uri: Uri = url.parse().map_err(|_| bad_url())?;
        let host = uri.host().ok_or_else(bad_url)?.trim_matches(['[', ']']);
        let is_https = uri.scheme_str() == Some("https");
        let unreachable = |reason: &dyn std::fmt::Display| ClientError::Unreachable {
            url: url.to_owned(),
            reason: reason.to_string(),
        };
        let stream = Connector::from_environment(first, time_limit)
            .connect(&uri)
            .await
            .map_err(|error| unreachable(&error))?;
        let (stream, certificate): (Box<dyn Wire>, _) = if is_https {
            let name = ServerName::try_from(host.to_owned()).map_err(|_| bad_url())?;
            let no_tls = |reason: String| ClientError::NoTls { url: url.to_owned(), reason };
            let connector = TlsConnector::from(
                tls.map_or_else(client_config, Ok).map_err(|error| no_tls(error.to_string()))?,
            );
            let shaken = timeout(time_limit, connector.connect(name, stream)).await;
            let stream =
                shaken.map_err(|_| unreachable(&"timed out"))?.map_err(|error| no_tls(error.to_string()))?;
            let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
            let certificate = shown.map(|certificate| hex::encode(Sha256::digest(certificate)));
            (Box::new(stream), certificate)
        } else {
            (Box::new(stream), None)
        };
        let (requests, connection) =
            handshake(TokioIo::new(stream)).await.map_err(|error| unreachable(&error))?;
        let mut task = JoinSet::new();
        // What goes wrong with the connection is told to the request that it happens to.
        task.spawn(async move { drop(connection.await) });
        let host = uri.authority().map_or("", Authority::as_str).to_owned();
        Ok(Self { certificate, url: url.to_owned(), host, requests, _task: task })
    }

    /// Sends a request and reads the whole answer.
    pub(crate) async fn send(
        &mut self,
        method: Method,
        target: PathAndQuery,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), ClientError> {
        let url = self.url.clone();
        let broken = |error: &dyn std::error::Error| ClientError::Broken { url, reason: innermost(error) };
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = method;
        *request.uri_mut() = target.into();
        *request.headers_mut() = headers;
        if let Ok(host) = HeaderValue::from_bytes(self.host.as_bytes()) {
            request.headers_mut().entry(header::HOST).or_insert(host);
        }
        // After an answer, the connection takes a moment until it takes the next request.
        let sent = async {
            self.requests.ready().await?;
            self.requests.send_request(request).await
        };
        let answer = match sent.await {
            Ok(answer) => answer,
            Err(error) => return Err(broken(&error)),
        };
        let status = answer.status();
        match Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await {
            Ok(body) => Ok((status, body.to_bytes())),
            Err(error) => Err(broken(&*error)),
        }
    }
}

/// The message of the error that caused all others: it names what the system reported.
fn innermost(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}
