//! The network in memory that the sites of one test share.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::Router;
use http::Uri;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use mucura_backends::{ByteStream, Dialer};
use mucura_server::serve::Network;
use tokio_util::sync::{CancellationToken, DropGuard};
use tower_service::Service as _;

use super::datagrams::Switch;

const STREAM_BUFFER_BYTES: usize = 256 << 10;

/// Connects the nodes of sites with each other, and with HTTP servers by their host names.
#[derive(Clone, Default)]
pub(crate) struct World {
    switch: Arc<Switch>,
    hosts: Arc<Mutex<BTreeMap<String, Host>>>,
}

struct Host {
    router: Router,
    removed: CancellationToken,
    _cancel_on_drop: DropGuard,
}

impl World {
    /// Serves `http://NAME` to the nodes. The router can play a store, a webhook or an identity provider.
    pub(crate) fn add_host(&self, name: &str, router: Router) {
        let removed = CancellationToken::new();
        let host = Host { router, _cancel_on_drop: removed.clone().drop_guard(), removed };
        self.hosts.lock().unwrap().insert(name.to_owned(), host);
    }

    /// Breaks the connections to a host, and refuses new ones.
    pub(crate) fn remove_host(&self, name: &str) {
        self.hosts.lock().unwrap().remove(name);
    }

    pub(super) fn new_address(&self) -> SocketAddr {
        self.switch.new_address()
    }

    pub(super) fn network(&self) -> Network {
        let world = self.clone();
        Network {
            datagrams: self.switch.sockets(),
            streams: Dialer::simulated(move |url| world.connect(url)),
        }
    }

    fn connect(&self, url: &Uri) -> io::Result<Box<dyn ByteStream>> {
        let hosts = self.hosts.lock().unwrap();
        let host = hosts.get(url.host().unwrap_or_default()).ok_or(ErrorKind::ConnectionRefused)?;
        let router = host.router.clone();
        let (near, far) = tokio::io::duplex(STREAM_BUFFER_BYTES);
        let service = service_fn(move |request| router.clone().call(request));
        let connection = http1::Builder::new().serve_connection(TokioIo::new(far), service);
        tokio::spawn(host.removed.clone().run_until_cancelled_owned(connection));
        Ok(Box::new(near))
    }
}
