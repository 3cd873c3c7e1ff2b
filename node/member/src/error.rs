//! Why a node cannot start, join or go on.

use mucura_consensus::{ConsensusError, FatalError};
use mucura_mesh::{IdentityError, StartError};
use mucura_metadata::{ExecuteError, Rejection};
use mucura_runtime::BlockingError;
use mucura_store::StoreError;

use crate::format::FormatError;
use crate::node_dir::NodeDirError;

#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    #[error(transparent)]
    Directory(#[from] NodeDirError),
    /// A copy of the metadata has another format version.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A certificate, its key or a join token is malformed, or not valid for this site.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("start the network between the nodes: {0}")]
    Mesh(StartError),
    /// The socket failed while the node ran.
    #[error("the network between the nodes has stopped, because its socket failed")]
    MeshStopped,
    #[error("open the metadata log: {0}")]
    OpenLog(FatalError),
    #[error("the metadata log has failed: {0}")]
    LogStopped(FatalError),
    /// A call to the store or to the metadata log failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The metadata holds no site yet: its first node is still setting it up.
    #[error("the site is not set up yet")]
    NoSite,
    /// Nobody can certify keys now.
    #[error(
        "no reachable node has the private key of the site's CA: start the node that has the file \
         recovery.pem, or create a new CA with `mucuractl rotate ca`"
    )]
    NoAuthority,
    /// The site does not let a machine in.
    #[error("{0}")]
    JoinRefused(String),
    /// The other side of a join exchange sent a message that cannot be read, or that is not of its site.
    #[error("join exchange: {0}")]
    JoinMessage(String),
    /// The site cannot be rebuilt from what is there.
    #[error("{0}")]
    Rebuild(String),
    /// The machine gave no randomness, or could not run blocking work.
    #[error("{what}: {reason}")]
    Machine { what: &'static str, reason: String },
}

impl MemberError {
    pub(crate) fn entropy(error: std::io::Error) -> Self {
        Self::Machine { what: "generate random bytes", reason: error.to_string() }
    }

    /// A task of the node broke, or the node is being closed.
    pub(crate) fn ended(error: tokio::task::JoinError) -> Self {
        Self::Machine { what: "run a task", reason: error.to_string() }
    }
}

impl From<BlockingError> for MemberError {
    fn from(error: BlockingError) -> Self {
        Self::Machine { what: "run a blocking task", reason: error.to_string() }
    }
}

impl From<ConsensusError> for MemberError {
    fn from(error: ConsensusError) -> Self {
        Self::Store(error.into())
    }
}

impl From<ExecuteError> for MemberError {
    fn from(error: ExecuteError) -> Self {
        Self::Store(error.into())
    }
}

impl From<Rejection> for MemberError {
    fn from(rejection: Rejection) -> Self {
        Self::Store(rejection.into())
    }
}
