//! The errors of the metadata log, for callers and for the process.

use mucura_metadata::UnexpectedReply;
use mucura_types::NodeId;

/// Why a request to the metadata log failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConsensusError {
    /// No leader was found in time. Nothing was proposed.
    #[error("the leader of the metadata log is unreachable")]
    NoLeader,
    /// There was no answer in time. Whether a proposal took effect is unknown;
    /// proposing the same envelopes again is safe.
    #[error("the metadata log timed out; the outcome is unknown")]
    Timeout,
    /// The commands do not fit one proposal. Nothing was proposed.
    #[error("{commands} commands of {bytes} bytes do not fit one proposal")]
    TooLarge { commands: usize, bytes: usize },
    /// The site has not enabled the format version of a command. Nothing was proposed.
    #[error(
        "the command {command} needs format version {needed}, but the site is at format version {enabled}: \
         upgrade all its nodes first"
    )]
    FormatNotEnabled { command: &'static str, needed: u32, enabled: u32 },
    /// The command took effect, but the leader's reply cannot be used.
    #[error(transparent)]
    UnexpectedReply(Box<UnexpectedReply>),
    /// This node's state is being rebuilt, or has not caught up since the
    /// start.
    #[error("the metadata of this node is not ready: {0}")]
    NotReady(String),
    /// So much was written during a long read that the rows of its beginning
    /// could not be kept. The read may be repeated.
    #[error("the metadata changed too much during a long read")]
    Overtaken,
    /// The group has members already, or this node is not among the given ones.
    #[error("the cluster cannot be set up: {0}")]
    CannotInitialise(String),
    /// The leader refused the change of members.
    #[error("members cannot be changed: {0}")]
    MembersRefused(String),
    /// There is no voter that could take over leadership.
    #[error("node {to} cannot become the leader")]
    CannotTransfer { to: NodeId },
    /// The voter that is to take over is down, cut off, or still starting.
    #[error("node {to} cannot become the leader, because it is unreachable")]
    Silent { to: NodeId },
    /// The clock of the voter that is to take over is wrong.
    #[error("node {to} cannot become the leader, because its clock is wrong")]
    WrongClock { to: NodeId },
    /// The log has stopped on this node, in order or after a failure that
    /// [`crate::Consensus::fatal`] returns.
    #[error("the metadata log has stopped on this node")]
    Stopped,
}

impl From<UnexpectedReply> for ConsensusError {
    fn from(reply: UnexpectedReply) -> Self {
        Self::UnexpectedReply(Box::new(reply))
    }
}

/// Why the metadata log cannot run on this node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FatalError {
    /// The configuration contradicts itself.
    #[error("the configuration of the metadata log is invalid: {0}")]
    Config(String),
    /// Another process uses the directory.
    #[error("the metadata directory {0} is in use by another process")]
    InUse(String),
    /// The write-ahead log cannot be opened, written or synced.
    #[error("write-ahead log: {0}")]
    Log(String),
    /// The state store and all snapshots are damaged, and the log does not
    /// reach back to the beginning.
    #[error("the state store cannot be rebuilt from this node's snapshots and log: {0}")]
    NoSource(String),
    /// This version of the program cannot apply a committed entry.
    #[error("this version of the program cannot apply a committed entry: {0}")]
    CannotApply(String),
    /// A file or directory of snapshots or state failed.
    #[error("metadata directory: {0}")]
    Io(String),
    /// An unexpected error of openraft, or a bug.
    #[error("the metadata log stopped: {0}")]
    Internal(String),
}
