//! Runs a node inside another program, which passes requests to its routers. The node listens on no TCP port.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use axum::Router;
use mucura_runtime::Runtime;
use mucura_store::ForwardedRequests;

use crate::config::{Environment, Settings};
use crate::serve::loaded::Loaded;
use crate::serve::network::Network;
use crate::serve::node::{Node, RunningNode};
use crate::{admin, health};

/// A node that was started as `mucura serve` starts it, without its listeners.
pub struct EmbeddedNode {
    /// Serves S3, WebDAV and STS.
    pub s3: Router,
    /// Serves the web console, links and the self-service API.
    pub console: Router,
    pub admin: Router,
    pub health: Router,
    /// How many metadata records its requests and background jobs have read, apart from those about nodes and drives.
    pub records_read: Arc<AtomicU64>,
    pub files: mucura_files::Files,
    _forwarded: Arc<dyn ForwardedRequests>,
    node: Arc<Node>,
}

impl EmbeddedNode {
    /// # Errors
    /// The node's directory, keys or drives cannot be used.
    pub async fn start(settings: &Settings, runtime: &Runtime, network: &Network) -> anyhow::Result<Self> {
        let loaded = Loaded::read(settings, runtime, &Environment::default()).await?;
        let records_read = Arc::<AtomicU64>::default();
        let loaded = Loaded { records_read: Some(records_read.clone()), ..loaded };
        let node = super::start_node(settings, runtime, network, loaded).await?;
        let running = RunningNode::new(node.clone().into());
        let console = node.console(settings);
        Ok(Self {
            s3: node.dav.router(),
            console: console.router(),
            admin: admin::router(running.clone()),
            health: health::router(running),
            records_read,
            files: node.dav.files().clone(),
            _forwarded: node.serve_other_sites(&console),
            node,
        })
    }

    /// Stops the node in order. Its directory stays locked until all clones of the routers are dropped.
    pub async fn close(self) {
        self.node.set_ending();
        self.node.close().await;
    }
}
