//! The errors of the store, told apart by what a caller can do about them.

use mucura_consensus::ConsensusError;
use mucura_metadata::{ExecuteError, Rejection};

/// Why a request to the store failed. There is one variant for each thing that a caller can do about it.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The state machine of the metadata refused the command; nothing was changed.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The site cannot do it now; nothing was changed. The caller may try again.
    #[error("{reason}")]
    Unavailable {
        /// The cause, in words for operators.
        reason: String,
    },
    /// The deadline passed, so the outcome is unknown: the change may have been made, or may still be made.
    #[error("the request timed out; the outcome is unknown")]
    TimedOut,
    /// Too few drives could store their shards of a chunk; nothing was changed.
    #[error("only {stored} of the required {needed} shards could be stored")]
    NotEnoughDrives {
        /// Shards that were stored, or that still had a drive to go to when the write was given up.
        stored: usize,
        /// The write quorum: shards that must be stored before a write succeeds.
        needed: usize,
    },
    /// Too few shards of a chunk can be read now.
    #[error("only {available} of the required {needed} shards are readable")]
    NotEnoughShards {
        available: usize,
        /// Shards that it takes to compute the bytes of the chunk.
        needed: usize,
    },
    /// The object is encrypted with a customer's key (SSE-C), and the request did not bring that key.
    #[error("the key is not the one that the object was encrypted with")]
    WrongKey,
    /// The object's key is wrapped by a site encryption key that this node does not have. Nothing was
    /// changed; another node may have the key.
    #[error(
        "this node does not have the site encryption key with the number {number}: add it to the key file"
    )]
    NoKey { number: u32 },
    /// The bytes of the object are at another site, and have not come yet.
    #[error("the data of the object has not arrived from another site yet")]
    Elsewhere,
    /// Replication to a site cannot end while writes that were made there may not have arrived. Nothing was changed.
    #[error("the writes of the site {site} to the bucket have not all arrived, so nothing was changed")]
    NotHandedOver { site: String },
    /// This node has too much under way: memory for bodies, a place for an upload or a number for a command
    /// was not free in time. The caller may try again.
    #[error("no buffers are free")]
    Busy,
    /// The disks that hold the metadata are nearly full, so that only reads and deletions go on.
    #[error("the metadata disks are nearly full: writes are rejected until space is freed")]
    MetadataFull,
    /// The body ended early, was too long, or was refused by the [`Body`](crate::Body) that supplies it,
    /// which knows the cause. Nothing was changed.
    #[error("the request body was rejected")]
    Body,
    /// Stored data or the state of the node contradicts itself: a person must look.
    #[error("internal error: {detail}")]
    Internal {
        /// The cause, in words for operators.
        detail: String,
    },
}

impl StoreError {
    pub(crate) fn internal(detail: impl std::fmt::Display) -> Self {
        Self::Internal { detail: detail.to_string() }
    }

    pub(crate) fn unavailable(reason: impl std::fmt::Display) -> Self {
        Self::Unavailable { reason: reason.to_string() }
    }
}

impl From<ConsensusError> for StoreError {
    fn from(error: ConsensusError) -> Self {
        match error {
            ConsensusError::Timeout | ConsensusError::Stopped => Self::TimedOut,
            other => Self::unavailable(other),
        }
    }
}

impl From<ExecuteError> for StoreError {
    fn from(error: ExecuteError) -> Self {
        match error {
            // `consensus` has noticed the fault of the view too, and rebuilds its rows.
            ExecuteError::View(error) => Self::unavailable(error),
            other => Self::internal(other),
        }
    }
}
