//! Opens the byte streams over which a node speaks HTTP to other servers.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use mucura_outbound::{Connector, Route};
use mucura_runtime::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tower_service::Service;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Open = dyn Fn(&Uri) -> io::Result<Box<dyn ByteStream>> + Send + Sync;

/// A connection to a server, below TLS.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

impl Connection for Box<dyn ByteStream> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// Connects to the host of a URL: over TCP, or within this process in tests.
#[derive(Clone)]
pub struct Dialer(Kind);

#[derive(Clone)]
enum Kind {
    Tcp(Arc<Connector>),
    Simulated(Arc<Open>),
}

impl Dialer {
    pub fn tcp() -> Self {
        Self(Kind::Tcp(Arc::new(Connector::from_environment(Route::Proxy, CONNECT_TIMEOUT))))
    }

    /// Gets every connection from `open`, and never uses the network of the operating system.
    pub fn simulated(open: impl Fn(&Uri) -> io::Result<Box<dyn ByteStream>> + Send + Sync + 'static) -> Self {
        Self(Kind::Simulated(Arc::new(open)))
    }
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<Box<dyn ByteStream>>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        match &mut self.0 {
            Kind::Tcp(connector) => {
                let connector = connector.clone();
                Box::pin(async move {
                    let stream: Box<dyn ByteStream> = Box::new(connector.connect(&url).await?);
                    Ok(TokioIo::new(stream))
                })
            }
            Kind::Simulated(open) => {
                let opened = open(&url);
                Box::pin(async move { Ok(TokioIo::new(opened?)) })
            }
        }
    }
}
