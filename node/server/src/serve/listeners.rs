//! The endpoints of a node for S3, the grid, the admin API, the console, and health and metrics. They listen before the
//! node has started, so that clients learn at once that it is starting.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use mucura_console::Console;
use mucura_server_http::{Gate, HttpServer, Tls, TrustedProxies};
use tokio::net::UdpSocket;
use tokio::time::Instant;

use crate::admin;
use crate::config::Settings;
use crate::health;
use crate::open_files::connections_max;
use crate::serve::loaded::LoadedFiles;
use crate::serve::node::{Node, RunningNode};
use crate::tls::CertificateKeeper;

/// How long the node waits for admin requests under way when it stops.
const ADMIN_DRAIN: Duration = Duration::from_secs(1);

/// Connections of operators, and as many of what watches the node. They are apart from those of S3 clients, so that the
/// node can be managed however many of these there are.
const ADMIN_CONNECTIONS_MAX: usize = 64;
/// A browser opens up to six connections.
const CONSOLE_CONNECTIONS_MAX: usize = 4096;

pub(super) struct Listeners {
    s3: HttpServer,
    admin: HttpServer,
    /// None if the settings name no address for it.
    health: Option<HttpServer>,
    /// None if the settings name no address for it.
    console: Option<(HttpServer, Gate)>,
    /// None if the settings name no address for it.
    grid: Option<(HttpServer, Gate)>,
    gate: Gate,
    running_node: RunningNode,
}

impl Listeners {
    pub(super) async fn start(
        settings: &Settings,
        files: &LoadedFiles,
        admin_tls: Tls,
    ) -> anyhow::Result<Self> {
        let (gate, running_node) = (Gate::default(), RunningNode::default());
        // The node binds these much later, when systemd has already been told that it has started.
        for listen in [&settings.mesh.listen, &settings.sites.listen].into_iter().filter(|it| !it.is_empty())
        {
            UdpSocket::bind(address(listen)?).await.with_context(|| format!("bind the UDP port {listen}"))?;
        }
        let s3_listener = HttpServer::bind(address(&settings.s3.listen)?).await?;
        let admin_listener = HttpServer::bind(address(&settings.admin.listen)?).await?;
        let health_listener = match settings.health.listen.as_str() {
            "" => None,
            listen => Some(HttpServer::bind(address(listen)?).await?),
        };
        let tls = files.certificate.as_ref().map(CertificateKeeper::tls);
        let proxies = || TrustedProxies::new(&settings.s3.trusted_proxies, settings.s3.proxy_protocol == 1);
        let connections = connections_max()?;
        let console_connections = CONSOLE_CONNECTIONS_MAX.min(connections / 4);
        let console = match settings.console.listen.as_str() {
            "" => None,
            listen => {
                let (listener, gate) = (HttpServer::bind(address(listen)?).await?, Gate::default());
                Some((
                    HttpServer::start(listener, gate.router(), tls.clone(), proxies(), console_connections),
                    gate,
                ))
            }
        };
        let grid_tls =
            files.grid.as_ref().and_then(|grid| grid.certificate.as_ref()).map(CertificateKeeper::tls);
        // The ports share the open files that the node has for clients.
        let connections = connections - if console.is_some() { console_connections } else { 0 };
        let connections = if grid_tls.is_some() { connections.div_ceil(2) } else { connections };
        let grid = match grid_tls {
            None => None,
            Some(tls) => {
                let (listener, gate) =
                    (HttpServer::bind(address(&settings.grid.listen)?).await?, Gate::default());
                // A proxy cannot see into these connections, so any X-Forwarded-For comes from the client.
                let proxies = match settings.s3.proxy_protocol == 1 || settings.grid.proxy_protocol == 1 {
                    true => TrustedProxies::new(&settings.s3.trusted_proxies, true),
                    false => TrustedProxies::default(),
                };
                Some((HttpServer::start(listener, gate.router(), Some(tls), proxies, connections), gate))
            }
        };
        let s3 = HttpServer::start(s3_listener, gate.router(), tls, proxies(), connections);
        let router = admin::router(running_node.clone());
        let none = TrustedProxies::default;
        let admin = HttpServer::start(admin_listener, router, Some(admin_tls), none(), ADMIN_CONNECTIONS_MAX);
        let health = health_listener.map(|listener| {
            HttpServer::start(
                listener,
                health::router(running_node.clone()),
                None,
                none(),
                ADMIN_CONNECTIONS_MAX,
            )
        });
        Ok(Self { s3, admin, health, console, grid, gate, running_node })
    }

    /// Hands requests to the node from now on.
    pub(super) fn open(&self, node: &Arc<Node>, console: &Arc<Console>) {
        if let Some((_, gate)) = &self.console {
            gate.open(console.router());
        }
        if let Some((_, gate)) = &self.grid {
            gate.open(match self.console {
                Some(_) => Console::on_grid_port(console.router(), node.dav.router()),
                None => node.dav.router(),
            });
        }
        self.gate.open(node.dav.router());
        // `open` is called once, so no node can be set already.
        self.running_node.set(node.clone()).ok();
    }

    /// Accepts no more requests of clients and browsers, and waits at most so many seconds for those under way.
    pub(super) async fn drain_s3(&self, seconds: u32) {
        let deadline = Instant::now() + Duration::from_secs(u64::from(seconds));
        let servers =
            [&self.s3].into_iter().chain(self.grid.iter().chain(&self.console).map(|(server, _)| server));
        if join_all(servers.map(|server| server.stop(deadline))).await.contains(&false) {
            tracing::warn!("requests were still running at the end of the shutdown timeout");
        }
    }

    /// Stops the admin API, the console, and health and metrics.
    pub(super) async fn stop_admin(&self) {
        let deadline = Instant::now() + ADMIN_DRAIN;
        self.admin.stop(deadline).await;
        if let Some((console, _)) = &self.console {
            console.stop(deadline).await;
        }
        if let Some(health) = &self.health {
            health.stop(deadline).await;
        }
    }
}

pub(super) fn address(text: &str) -> anyhow::Result<SocketAddr> {
    text.parse().with_context(|| format!("address {text:?}"))
}
