//! Why an import does not go on.

use mucura_metadata::Rejection;
use mucura_store::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The source denies it, or sends something that cannot be stored. Another attempt would end the same way.
    #[error("{reason}")]
    Refused { reason: String },
    /// The source is unreachable or fails.
    #[error("the source failed: {reason}")]
    Source { reason: String },
    /// The source asks for fewer requests.
    #[error("the source is overloaded: {reason}")]
    Throttled { reason: String },
    #[error("its bytes do not match the ETag or checksum that the source lists")]
    Mismatch,
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl ImportError {
    pub(crate) fn refused(reason: impl std::fmt::Display) -> Self {
        Self::Refused { reason: reason.to_string() }
    }

    pub(crate) fn of_source(reason: impl std::fmt::Display) -> Self {
        Self::Source { reason: reason.to_string() }
    }

    /// Whether it concerns only the object or setting at hand. Any other error interrupts the pass, which is then resumed.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Refused { .. } | Self::Mismatch => true,
            Self::Source { .. } | Self::Throttled { .. } => false,
            Self::Store(error) => matches!(
                error,
                StoreError::Rejected(
                    Rejection::Malformed(_)
                        | Rejection::NoObjectLock
                        | Rejection::BucketState
                        | Rejection::AclNotPrivate
                        | Rejection::AclsDisabled
                        | Rejection::TooManyTargets
                        | Rejection::NoSuchWebhook
                        | Rejection::NoSuchTarget
                        | Rejection::TargetNotAllowed
                )
            ),
        }
    }
}
