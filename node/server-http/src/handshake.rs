//! Begins TLS on new connections, and refuses clients that speak plain HTTP.

use std::io;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use mucura_s3_wire::{ErrorCode, S3Error};
use rustls::ServerConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::wire::Wire;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The most that is still read from a client after it was refused, bytes. Closing a connection with unread
/// bytes resets it, and the client could then lose the response that says why it was refused.
const UNREAD_BYTES_MAX: u64 = 64 << 10;
/// Bytes of a response that are encrypted and written at once. They fit into three of the 64 KiB packets that the kernel
/// builds. The default of rustls is slightly more than one such packet, so each write would need two.
const ENCRYPTED_BYTES_MAX: usize = 190 << 10;

/// Does the handshakes of an endpoint with its present certificate. Clones share the certificate.
#[derive(Clone)]
pub struct Tls(Arc<RwLock<Arc<ServerConfig>>>);

/// Why a connection ended before TLS was established.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    #[error("TLS handshake: {0}")]
    Failed(#[source] io::Error),
    #[error("the client sent plain HTTP")]
    Plain,
    #[error("the client sent nothing")]
    Silent,
    #[error("the handshake timed out")]
    Late,
}

impl Tls {
    pub fn new(config: Arc<ServerConfig>) -> Self {
        Self(Arc::new(RwLock::new(config)))
    }

    /// Uses `config` for new connections from now on. Sessions that began under an earlier configuration are
    /// not resumed, as each configuration stores its own sessions; their clients do a full handshake again.
    pub fn replace(&self, config: Arc<ServerConfig>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = config;
    }

    /// Does the handshake with a client. A client that speaks plain HTTP gets an HTTP response which says
    /// that the endpoint speaks HTTPS only.
    ///
    /// # Errors
    /// The connection is over.
    pub(crate) async fn accept(&self, wire: Wire) -> Result<TlsStream<Wire>, HandshakeError> {
        timeout(HANDSHAKE_TIMEOUT, self.shake_hands(wire)).await.map_err(|_| HandshakeError::Late)?
    }

    async fn shake_hands(&self, mut wire: Wire) -> Result<TlsStream<Wire>, HandshakeError> {
        let mut first = [0];
        match wire.tcp().peek(&mut first).await.map_err(HandshakeError::Failed)? {
            0 => return Err(HandshakeError::Silent),
            // A letter begins the method of a plain HTTP request. TLS begins with byte 22 (RFC 8446, 5.1).
            _ if first[0].is_ascii_alphabetic() => {
                refuse(&mut wire).await.map_err(HandshakeError::Failed)?;
                return Err(HandshakeError::Plain);
            }
            _ => {}
        }
        let config = self.0.read().unwrap_or_else(PoisonError::into_inner).clone();
        let accept = TlsAcceptor::from(config)
            .accept_with(wire, |tls| tls.set_buffer_limit(Some(ENCRYPTED_BYTES_MAX)));
        accept.await.map_err(HandshakeError::Failed)
    }
}

async fn refuse(wire: &mut Wire) -> io::Result<()> {
    let error = S3Error::with_message(ErrorCode::InvalidRequest, "This endpoint accepts only HTTPS.");
    let xml = error.to_xml("", "", "");
    let head = format!(
        "HTTP/1.1 400 Bad Request\r\ncontent-type: application/xml\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        xml.len()
    );
    wire.write_all(head.as_bytes()).await?;
    wire.write_all(xml.as_bytes()).await?;
    wire.shutdown().await?;
    let mut unread = wire.take(UNREAD_BYTES_MAX);
    tokio::io::copy(&mut unread, &mut tokio::io::sink()).await.map(drop)
}
