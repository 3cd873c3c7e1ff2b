//! Access to the metadata of the site, on which all other parts of the store are built.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use mucura_consensus::Consensus;
use mucura_metadata::{ExecuteError, View, maintenance, rebuild};
use mucura_runtime::{AnyResult, Clock, Typed};
use mucura_types::{NodeId, SiteId, Timestamp};

use crate::error::StoreError;
use crate::gateway::Gateway;
use crate::site::room::MetadataRoom;
use crate::site::settings::SiteSettings;
use crate::site::topology::{Topology, TopologyCache};

/// Reads this node's copy of the metadata, and proposes commands through its gateway.
pub(crate) struct SiteMetadata {
    pub(crate) site: SiteId,
    pub(crate) node: NodeId,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) consensus: Consensus,
    pub(crate) gateway: Gateway,
    pub(crate) room: Arc<MetadataRoom>,
    pub(crate) topology: Arc<TopologyCache>,
    /// Settings that apply unless the metadata has other values for them.
    pub(crate) default_settings: SiteSettings,
}

/// A read of the metadata that is under way. The query and its result are type-erased, so that the code which
/// runs it is compiled once and not for each caller.
pub(crate) type Read<'a, T> = Typed<'a, T, StoreError>;

type Query = Box<dyn FnOnce(&dyn View) -> Result<AnyResult, ExecuteError> + Send>;

impl SiteMetadata {
    /// Reads this node's copy of the metadata, which may lag behind what was committed.
    pub(crate) fn read<T, R>(&self, read: R) -> Read<'_, T>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Typed::new(self.run_read(Box::new(move |view| Ok(Box::new(read(view)?)))))
    }

    /// As [`SiteMetadata::read`], for a few records that a request needs.
    pub(crate) fn look_up<T, R>(&self, read: R) -> Read<'_, T>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Typed::new(self.run_look_up(Box::new(move |view| Ok(Box::new(read(view)?)))))
    }

    /// As [`SiteMetadata::read`], for reads that may look at thousands of records.
    pub(crate) fn scan<T, R>(&self, read: R) -> Read<'_, T>
    where
        T: Send + 'static,
        R: FnOnce(&dyn View) -> Result<T, ExecuteError> + Send + 'static,
    {
        Typed::new(self.run_scan(Box::new(move |view| Ok(Box::new(read(view)?)))))
    }

    /// The drives of the site and the placement of chunks, by this node's copy of the metadata.
    pub(crate) fn topology(&self) -> Read<'_, Arc<Topology>> {
        let cache = self.topology.clone();
        self.look_up(move |view| cache.of(view))
    }

    /// Whether the site was rebuilt and does not know yet where all of its shards are. What seems to be
    /// missing may then be on another drive, and what seems to be garbage may be the only copy.
    pub(crate) async fn looks_for_shards(&self) -> Result<bool, StoreError> {
        Ok(self.read(rebuild).await?.is_some_and(|state| state.compared.is_none()))
    }

    /// The nodes that may be down now, by an operator's word, and until when.
    pub(crate) async fn maintained(&self) -> Result<BTreeMap<NodeId, Timestamp>, StoreError> {
        let now = Timestamp(self.consensus.clock().now_ms());
        let mut nodes = self.read(maintenance).await?;
        nodes.retain(|_, until| *until > now);
        Ok(nodes)
    }

    fn run_read(&self, query: Query) -> BoxFuture<'_, Result<AnyResult, StoreError>> {
        Box::pin(async move {
            Ok(self.consensus.read(move |view, _| query(view)).await.map_err(StoreError::unavailable)??)
        })
    }

    fn run_look_up(&self, query: Query) -> BoxFuture<'_, Result<AnyResult, StoreError>> {
        Box::pin(async move {
            Ok(self
                .consensus
                .look_up(move |view, _| query(view))
                .await
                .map_err(StoreError::unavailable)??)
        })
    }

    fn run_scan(&self, query: Query) -> BoxFuture<'_, Result<AnyResult, StoreError>> {
        Box::pin(async move {
            Ok(self.consensus.scan(move |view, _| query(view)).await.map_err(StoreError::unavailable)??)
        })
    }
}
