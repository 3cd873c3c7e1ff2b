//! What operators see of background works on all nodes, and what they can do with them.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, join_all};
use mucura_consensus::Consensus;
use mucura_metadata::{PauseWork, nodes, paused_works};
use mucura_types::NodeId;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::{Method, encode};
use crate::store::Store;
use crate::work::{Log, Pausing, RunsOn, Work, WorkStatus};

const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a request to run a work waits for the latest rows.
const FRESH_TIMEOUT: Duration = Duration::from_secs(2);

/// The background works of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeWorks {
    pub node: NodeId,
    /// None if the node does not answer.
    pub works: Option<Vec<WorkStatus>>,
}

/// Why a work is not paused, resumed or run.
#[derive(Debug, thiserror::Error)]
pub enum WorkError {
    #[error("there is no background job {0:?}; `mucuractl jobs --all` lists all jobs")]
    NotFound(String),
    #[error("{name} cannot be paused: {because}")]
    NeverPaused { name: String, because: &'static str },
    #[error("{0} is paused; resume it first")]
    Paused(String),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Store {
    /// Runs a work until the store ends. `make` makes it: at first, and again
    /// after a panic, after a pause and for each term of leadership.
    pub fn run<W: Work>(&self, make: impl Fn() -> W + Send + Sync + 'static) {
        self.runner().run(make);
    }

    /// The background works of this node, by name.
    pub fn own_works(&self) -> Vec<WorkStatus> {
        self.runner().status()
    }

    /// The background works of all nodes.
    ///
    /// # Errors
    /// `Unavailable`: this node's metadata cannot be read.
    pub fn works(&self) -> BoxFuture<'_, Result<Vec<NodeWorks>, StoreError>> {
        Box::pin(async move {
            let nodes = self.metadata().read(nodes).await?;
            let answers = nodes.into_keys().map(|node| async move {
                let works = match node == self.config().node {
                    true => Some(self.own_works()),
                    false => self.nodes().ask_status(node, Method::Works).await,
                };
                NodeWorks { node, works }
            });
            Ok(join_all(answers).await)
        })
    }

    /// Pauses a work on the whole site until it is resumed. A step that is under way has a few seconds to
    /// end.
    ///
    /// # Errors
    /// [`WorkError`].
    pub async fn pause_work(&self, name: &str, deadline: Instant) -> Result<(), WorkError> {
        self.set_paused(name, true, deadline).await
    }

    /// Lets a paused work go on.
    ///
    /// # Errors
    /// [`WorkError`].
    pub async fn resume_work(&self, name: &str, deadline: Instant) -> Result<(), WorkError> {
        self.set_paused(name, false, deadline).await
    }

    async fn set_paused(&self, name: &str, paused: bool, deadline: Instant) -> Result<(), WorkError> {
        let (kind, _) = self.runner().find(name).ok_or_else(|| WorkError::NotFound(name.to_owned()))?;
        if let Pausing::Never { because } = kind.pausing {
            return Err(WorkError::NeverPaused { name: name.to_owned(), because });
        }
        let command = PauseWork { work: name.to_owned(), paused };
        self.metadata().gateway.repeatable(command, deadline).await?;
        Ok(())
    }

    /// Has every node that does a work begin it now. Returns the nodes that could be reached.
    ///
    /// # Errors
    /// [`WorkError`].
    pub fn run_work<'a>(
        &'a self,
        name: &'a str,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Vec<NodeId>, WorkError>> {
        Box::pin(async move {
            let (kind, bell) =
                self.runner().find(name).ok_or_else(|| WorkError::NotFound(name.to_owned()))?;
            // Without a majority, rows that lag are good enough to reach the nodes that are there.
            let soon = deadline.min(Instant::now() + FRESH_TIMEOUT);
            if let Err(error) = self.fresh(soon).await
                && kind.runs_on == RunsOn::Leader
            {
                return Err(error.into());
            }
            let (nodes, paused) =
                self.metadata().read(|view| Ok((nodes(view)?, paused_works(view)?))).await?;
            if paused.contains(name) {
                return Err(WorkError::Paused(name.to_owned()));
            }
            let leader = *self.metadata().consensus.leader().borrow();
            let does_it = |node: &NodeId| kind.runs_on == RunsOn::EveryNode || leader == Some(*node);
            let requests = nodes.into_keys().filter(does_it).map(|node| {
                let bell = bell.clone();
                async move {
                    if node == self.config().node {
                        bell.request();
                        return Some(node);
                    }
                    let request = encode(&name).into();
                    let answer =
                        self.nodes().mesh.call(node, Method::RunWork as u16, request, deadline).await;
                    answer.ok().map(|_| node)
                }
            });
            Ok(join_all(requests).await.into_iter().flatten().collect())
        })
    }

    /// Has this node, and no other, begin a work now. Does nothing if the node does not run the work.
    pub fn run_own_work(&self, name: &str) {
        if let Some((_, bell)) = self.runner().find(name) {
            bell.request();
        }
    }
}

/// The metadata log, as the runner needs it.
pub(crate) struct SiteLog {
    pub(crate) node: NodeId,
    pub(crate) consensus: Consensus,
}

impl Log for SiteLog {
    fn own_node(&self) -> NodeId {
        self.node
    }

    fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.consensus.leader()
    }

    fn catch_up(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        async { Ok(self.consensus.linearize(CATCH_UP_TIMEOUT).await.map(drop)?) }.boxed()
    }

    fn paused(&self) -> BoxFuture<'_, Result<BTreeSet<String>, StoreError>> {
        async {
            let read = self.consensus.read(|view, _| paused_works(view)).await;
            Ok(read.map_err(StoreError::unavailable)??)
        }
        .boxed()
    }
}
