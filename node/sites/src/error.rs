//! Why sites could not be linked, or told nothing.

use mucura_consensus::ConsensusError;
use mucura_mesh::{CallError, IdentityError};
use mucura_metadata::ExecuteError;
use mucura_store::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum SitesError {
    /// The node has no address for other sites.
    #[error("this node takes no connections of other sites: set sites.listen in its configuration")]
    NotListening,
    #[error("no node of this site can be reached by others: set sites.advertise in their configuration")]
    NoAddress,
    #[error("the invitation cannot be read: {0}")]
    Invitation(&'static str),
    /// None of the nodes that the invitation names answered.
    #[error("the other site does not answer: {0}")]
    Unreachable(CallError),
    #[error("the site has no peer of this name")]
    NoSuchSite,
    #[error("{site} is this site: run the command at {home}, the present home site of the bucket")]
    AskHome { site: String, home: String },
    #[error("{locked} versions of the copy are protected by Object Lock, so it cannot be removed")]
    CopyIsLocked { locked: u64 },
    #[error("{name} names more than one bucket of other sites: add --from SITE")]
    AmbiguousBucket { name: String },
    /// Something that was written there is not everywhere yet, or the site does not answer.
    #[error(
        "not all sites have what was written at {site}, so nothing was changed: run the same again later"
    )]
    NotHandedOver { site: String },
    #[error(
        "{site} is connected with this site. If it must not decide over its buckets all the same, add --force"
    )]
    StillThere { site: String },
    /// It was set back to an old state, or has just started and must first hear whether it was.
    #[error("this site first gets back what it may have lost")]
    Recovering,
    #[error("the sites do not have all changes of each other: compare them later")]
    NotInStep,
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("what another site sent does not fit one command")]
    TooLong,
    #[error("a message of another site cannot be read")]
    Malformed,
}

impl From<ConsensusError> for SitesError {
    fn from(error: ConsensusError) -> Self {
        Self::Store(error.into())
    }
}

impl From<ExecuteError> for SitesError {
    fn from(error: ExecuteError) -> Self {
        Self::Store(error.into())
    }
}
