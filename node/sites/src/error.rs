//! Why sites could not be linked, or told nothing.

use mucura_consensus::ConsensusError;
use mucura_mesh::{CallError, IdentityError};
use mucura_metadata::ExecuteError;
use mucura_store::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum SitesError {
    /// The node has no address for other sites.
    #[error("this node does not accept connections from other sites: set sites.listen in its configuration")]
    NotListening,
    #[error(
        "no node of this site has an address for other sites: set sites.advertise in the nodes' configuration"
    )]
    NoAddress,
    #[error("the invitation is invalid: {0}")]
    Invitation(&'static str),
    /// None of the nodes that the invitation names answered.
    #[error("the other site is unreachable: {0}")]
    Unreachable(CallError),
    #[error("no linked site has this name; `mucuractl site list` lists the sites")]
    NoSuchSite,
    #[error("{site} is this site: run the command at {home}, the current home site of the bucket")]
    AskHome { site: String, home: String },
    #[error("{locked} versions of the copy are protected by Object Lock, so it cannot be removed")]
    CopyIsLocked { locked: u64 },
    #[error("{name} names more than one bucket of other sites: add --from SITE")]
    AmbiguousBucket { name: String },
    /// Something that was written there is not everywhere yet, or the site does not answer.
    #[error(
        "some sites have not received all writes from {site}, so nothing was changed: run the command again \
         later"
    )]
    NotHandedOver { site: String },
    #[error(
        "the keeper {site} has not fetched all data of the bucket yet, so nothing was changed: run the command again later"
    )]
    KeeperLacksData { site: String },
    #[error(
        "this site has handed over, but {site} has not confirmed that: keep this site running, and run the command again"
    )]
    NotConfirmed { site: String },
    #[error("{site} does not respond: see `mucuractl site check {site}`, and then run the command again")]
    NotConnected { site: String },
    #[error("this site has nothing to return: run the failback at the site that is the home now")]
    NothingToReturn,
    #[error("this site has something to return to each of {sites}: add --to SITE")]
    SeveralToReturn { sites: String },
    #[error("{site} is still connected to this site. To take over its buckets anyway, add --force")]
    StillThere { site: String },
    /// It was set back to an old state, or has just started and must first hear whether it was.
    #[error("this site is still recovering after a rollback; see `mucuractl site rejoin`")]
    Recovering,
    #[error(
        "no site has the data of a version; waiting for the job `sites` to fetch the latest bucket settings"
    )]
    DirectoryPending,
    #[error("the sites are not in sync: compare them later")]
    NotInStep,
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the changes from another site are too large for one command")]
    TooLong,
    #[error("a message from another site cannot be decoded")]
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
