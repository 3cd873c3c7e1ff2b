//! From the errors of the store to those of S3.

use http::{HeaderMap, HeaderName, header};
use mucura_identity::Reason;
use mucura_metadata::keeping::KeepingRefusal;
use mucura_metadata::{Rejection, VersionId};
use mucura_s3_wire::sse::wrong_customer_key;
use mucura_s3_wire::time::http_date;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::StoreError;

use crate::answer::headers::{DELETE_MARKER, VERSION_ID};
use crate::answer::set;

/// For how many seconds this site may lack changes of another one that has the bucket.
const PEER_LAG: HeaderName = HeaderName::from_static("x-mucura-peer-lag");
/// The message of S3 when the target of a notification does not exist.
pub(crate) const NO_SUCH_DESTINATION: &str = "Unable to validate the following destination configurations";

/// The error for a lock in a bucket that was made without object lock.
pub(crate) fn no_object_lock() -> S3Error {
    S3Error::with_message(ErrorCode::InvalidRequest, "Bucket is missing Object Lock Configuration")
}

/// Why a request fails.
#[derive(Debug)]
pub enum Failure {
    /// An error of S3, which the client is answered with.
    S3(S3Error),
    /// An error of S3 because a delete marker is in the object's place.
    DeleteMarker {
        error: S3Error,
        /// The id of the marker.
        version: VersionId,
        modified_ms: u64,
    },
    /// There is no such object here. Another site may have it, as the two had not all changes of each other for a while.
    MissingHere { error: S3Error, lag_s: u64 },
    /// The credential is missing or invalid. `challenge` is the value of `WWW-Authenticate`.
    Challenge { error: S3Error, challenge: &'static str },
    /// The store failed or refused.
    Store(StoreError),
}

impl From<S3Error> for Failure {
    fn from(error: S3Error) -> Self {
        Self::S3(error)
    }
}

impl From<ErrorCode> for Failure {
    fn from(code: ErrorCode) -> Self {
        Self::S3(code.into())
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl Failure {
    /// Whether there is no such object, which the caller may know.
    pub fn is_missing(&self) -> bool {
        match self {
            Self::S3(error) | Self::DeleteMarker { error, .. } | Self::MissingHere { error, .. } => {
                error.code == ErrorCode::NoSuchKey
            }
            Self::Challenge { .. } | Self::Store(_) => false,
        }
    }

    pub fn is_denial(&self) -> bool {
        matches!(self, Self::S3(error) if error.code == ErrorCode::AccessDenied)
    }

    pub fn is_failed_condition(&self) -> bool {
        matches!(self, Self::S3(error) if error.code == ErrorCode::PreconditionFailed)
            || matches!(self, Self::Store(StoreError::Rejected(Rejection::PreconditionFailed)))
    }

    /// Headers that the answer has besides the common ones.
    pub(crate) fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        match self {
            Self::DeleteMarker { error, version, modified_ms } => {
                set(&mut headers, VERSION_ID, &version.to_string());
                set(&mut headers, DELETE_MARKER, "true");
                // A request that names a delete marker by its version id may only delete it.
                if error.code == ErrorCode::MethodNotAllowed {
                    set(&mut headers, header::ALLOW, "DELETE");
                    set(&mut headers, header::LAST_MODIFIED, &http_date(*modified_ms));
                }
            }
            Self::MissingHere { lag_s, .. } => {
                set(&mut headers, DELETE_MARKER, "false");
                set(&mut headers, PEER_LAG, &lag_s.to_string());
            }
            Self::Challenge { challenge, .. } => set(&mut headers, header::WWW_AUTHENTICATE, challenge),
            // AWS leaves this header out. With it, a client sees when a marker has gone.
            Self::S3(error) if error.code == ErrorCode::NoSuchKey => {
                set(&mut headers, DELETE_MARKER, "false")
            }
            Self::S3(error) if error.code == ErrorCode::InvalidRange => {
                if let Some((_, size)) = error.fields.iter().find(|(name, _)| *name == "ActualObjectSize") {
                    set(&mut headers, header::CONTENT_RANGE, &format!("bytes */{size}"));
                }
            }
            // AWS SDKs ignore the standard header, and read the other one, which is in milliseconds.
            Self::S3(error) if error.code == ErrorCode::SlowDown => {
                set(&mut headers, header::RETRY_AFTER, "5");
                set(&mut headers, HeaderName::from_static("x-amz-retry-after"), "5000");
            }
            Self::S3(_) | Self::Store(_) => {}
        }
        headers
    }

    /// The error that the client is answered with. Causes within the site are
    /// logged here, in the span of the request.
    pub fn into_s3(self) -> S3Error {
        match self {
            Self::S3(error) if error.code == ErrorCode::InternalError => {
                tracing::error!(%error, "a request failed with an internal error");
                error
            }
            Self::S3(error)
            | Self::DeleteMarker { error, .. }
            | Self::MissingHere { error, .. }
            | Self::Challenge { error, .. } => error,
            Self::Store(error) => {
                let answer = s3_error(&error);
                match answer.status().as_u16() {
                    _ if matches!(error, StoreError::NoKey { .. }) => {
                        tracing::error!(%error, "an object cannot be decrypted")
                    }
                    // This is as it should be: the client can go to another site.
                    _ if is_elsewhere(&error) => {
                        tracing::debug!(%error, "a request must be sent to another site")
                    }
                    500 => tracing::error!(%error, "a request failed with an internal error"),
                    501..=599 if !matches!(error, StoreError::Rejected(Rejection::Keeping(_))) => {
                        tracing::warn!(%error, "a request could not be served")
                    }
                    _ => tracing::debug!(%error, "a request was rejected"),
                }
                answer
            }
        }
    }
}

fn is_elsewhere(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Elsewhere
            | StoreError::Rejected(
                Rejection::WrittenElsewhere { .. }
                    | Rejection::DecidedElsewhere { .. }
                    | Rejection::ManagedElsewhere { .. }
                    | Rejection::BucketMoves
                    | Rejection::BucketRecovers
                    | Rejection::BytesElsewhere
            )
    )
}

/// The error of S3 that a client is answered with.
pub fn s3_error(error: &StoreError) -> S3Error {
    match error {
        StoreError::Rejected(rejection) => match Reason::of_rejection(rejection) {
            Some(Reason { code, value }) => rejected(rejection).because(&code, &value),
            None => rejected(rejection),
        },
        StoreError::Unavailable { .. }
        | StoreError::TimedOut
        | StoreError::NotEnoughDrives { .. }
        | StoreError::NotEnoughShards { .. } => ErrorCode::ServiceUnavailable.into(),
        // Nothing is lost: another node may have the key, and the operator adds it here.
        StoreError::NoKey { .. } => ErrorCode::ServiceUnavailable.into(),
        StoreError::Elsewhere => S3Error::with_message(
            ErrorCode::ServiceUnavailable,
            "The object or its data may not have arrived from the other site yet. Try again later, or use \
             the other site.",
        )
        .because("DataElsewhere", ""),
        StoreError::NotHandedOver { .. } => {
            S3Error::with_message(ErrorCode::ServiceUnavailable, format!("Service Unavailable: {error}."))
        }
        StoreError::WrongKey => wrong_customer_key(),
        StoreError::Busy | StoreError::MetadataFull => ErrorCode::SlowDown.into(),
        StoreError::Body => ErrorCode::IncompleteBody.into(),
        StoreError::Internal { .. } => ErrorCode::InternalError.into(),
    }
}

fn rejected(rejection: &Rejection) -> S3Error {
    match rejection {
        // Changes of the site that the next try does not meet.
        Rejection::NotInitialised
        | Rejection::SessionEnded
        | Rejection::WriteSessionEnded
        | Rejection::SequenceForgotten
        | Rejection::StaleEpoch { .. }
        | Rejection::NotDue => ErrorCode::ServiceUnavailable.into(),
        // The client may try again at that site.
        Rejection::WrittenElsewhere { .. }
        | Rejection::DecidedElsewhere { .. }
        | Rejection::ManagedElsewhere { .. }
        | Rejection::BucketMoves
        | Rejection::BucketRecovers
        | Rejection::BytesElsewhere => {
            S3Error::with_message(ErrorCode::ServiceUnavailable, format!("Service Unavailable: {rejection}."))
        }
        // No request of S3 asks for these.
        Rejection::AlreadyInitialised
        | Rejection::NoSuchNode
        | Rejection::TooOld { .. }
        | Rejection::LastNode
        | Rejection::WrongStore
        | Rejection::WrongKey
        | Rejection::NoSuchDrive
        | Rejection::LastDrive
        | Rejection::DriveInUse { .. }
        | Rejection::NoSuchChunk
        | Rejection::UserExists
        | Rejection::UserIdUnusable
        | Rejection::UserOwnsBuckets
        | Rejection::NoSuchAccessKey
        | Rejection::AccessKeyExists
        | Rejection::WebhookExists
        | Rejection::NoSuchTarget
        | Rejection::OtherTime
        | Rejection::ClocksDiffer
        | Rejection::NotShared
        | Rejection::SharesBuckets { .. }
        | Rejection::NotInvited
        | Rejection::OutOfTurn
        | Rejection::SetBack { .. }
        | Rejection::BucketLeaves
        | Rejection::TooManyDeletions { .. }
        | Rejection::DirectoryMissing
        | Rejection::NotDetached
        | Rejection::NotIncoming
        | Rejection::Malformed(_) => ErrorCode::InternalError.into(),
        Rejection::NoSuchPeer => S3Error::with_message(
            ErrorCode::InvalidRequest,
            "Destination bucket must exist. Here the destination is a linked site: use arn:aws:s3:::SITE with its name.",
        ),
        Rejection::Detached => {
            S3Error::with_message(ErrorCode::AccessDenied, format!("Access Denied because {rejection}."))
        }
        // Removed while the request ran, or one queue too many.
        Rejection::NoSuchWebhook | Rejection::TooManyTargets => {
            S3Error::with_message(ErrorCode::InvalidArgument, NO_SUCH_DESTINATION)
        }
        Rejection::TargetNotAllowed => {
            let reason =
                "Permissions on the destination do not allow S3 to publish notifications from this bucket";
            S3Error::with_message(ErrorCode::InvalidArgument, NO_SUCH_DESTINATION)
                .field("ArgumentValue", reason)
        }
        // Deleted while the request ran.
        Rejection::NoSuchUser => ErrorCode::AccessDenied.into(),
        Rejection::NoSuchBucket => ErrorCode::NoSuchBucket.into(),
        Rejection::BucketExists { by_you: true } => ErrorCode::BucketAlreadyOwnedByYou.into(),
        Rejection::BucketExists { by_you: false } => ErrorCode::BucketAlreadyExists.into(),
        Rejection::BucketNotEmpty | Rejection::TrashProtected => ErrorCode::BucketNotEmpty.into(),
        Rejection::NotRenamable | Rejection::RenameInProgress => {
            S3Error::with_message(ErrorCode::OperationAborted, format!("The rename failed: {rejection}."))
        }
        Rejection::PathIsChanging => ErrorCode::ServiceUnavailable.into(),
        Rejection::Keeping(refusal) => {
            let code = match refusal {
                KeepingRefusal::NoAgreement | KeepingRefusal::NotAgreed { .. } => ErrorCode::NotImplemented,
                KeepingRefusal::Restricted => ErrorCode::AccessDenied,
                KeepingRefusal::KeeperLeaves { .. } | KeepingRefusal::OlderSite { .. } => {
                    ErrorCode::InvalidBucketState
                }
                KeepingRefusal::TooManyMarks => ErrorCode::InvalidRequest,
            };
            S3Error::with_message(code, format!("The replication was not changed: {refusal}."))
        }
        Rejection::TooManyLocks => {
            S3Error::with_message(ErrorCode::InvalidRequest, format!("The lock was refused: {rejection}."))
        }
        Rejection::TooManyBuckets => ErrorCode::TooManyBuckets.into(),
        Rejection::NoSuchKey => ErrorCode::NoSuchKey.into(),
        Rejection::NoSuchVersion => ErrorCode::NoSuchVersion.into(),
        Rejection::DeleteMarker { named: true } => ErrorCode::MethodNotAllowed.into(),
        Rejection::DeleteMarker { named: false } => ErrorCode::NoSuchKey.into(),
        Rejection::Locked => S3Error::with_message(
            ErrorCode::AccessDenied,
            "Access Denied because object protected by object lock.",
        ),
        Rejection::NoObjectLock => no_object_lock(),
        Rejection::BucketState => ErrorCode::InvalidBucketState.into(),
        Rejection::WrittenAtSites => S3Error::with_message(
            ErrorCode::InvalidBucketState,
            "Several sites accept writes to the bucket, so it may have objects that have not arrived here \
             yet. Delete its replication configuration first.",
        ),
        Rejection::AclNotPrivate => ErrorCode::InvalidBucketAclWithObjectOwnership.into(),
        Rejection::AclsDisabled => ErrorCode::AccessControlListNotSupported.into(),
        Rejection::PreconditionFailed => ErrorCode::PreconditionFailed.into(),
        Rejection::NoSuchUpload => ErrorCode::NoSuchUpload.into(),
        Rejection::InvalidPart { number } => {
            S3Error::new(ErrorCode::InvalidPart).field("PartNumber", number.to_string())
        }
        Rejection::InvalidPartOrder => ErrorCode::InvalidPartOrder.into(),
        Rejection::PartTooSmall { number, size } => S3Error::new(ErrorCode::EntityTooSmall)
            .field("ProposedSize", size.to_string())
            .field("MinSizeAllowed", (5_u64 << 20).to_string())
            .field("PartNumber", number.to_string()),
        Rejection::ObjectTooLarge => ErrorCode::EntityTooLarge.into(),
        Rejection::Importing => S3Error::with_message(
            ErrorCode::AccessDenied,
            "The bucket is being imported, and is read-only until the import is finished.",
        ),
        // Only operators and background jobs send the commands that get these.
        Rejection::NoSuchBackend
        | Rejection::BackendExists
        | Rejection::TooManyPlaces
        | Rejection::BackendHasClass { .. }
        | Rejection::BackendHasBlobs { .. }
        | Rejection::BackendGivenUp
        | Rejection::EmptyPool { .. }
        | Rejection::NotImporting
        | Rejection::OtherSource { .. }
        | Rejection::ImportIncomplete => ErrorCode::InternalError.into(),
        Rejection::QuotaExceeded(excess) => {
            S3Error::with_message(ErrorCode::QuotaExceeded, format!("Quota exceeded: {excess}."))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_metadata::MalformedCommand;

    fn code(rejection: Rejection) -> ErrorCode {
        s3_error(&StoreError::Rejected(rejection)).code
    }

    #[test]
    fn what_may_be_tried_again_is_503_and_what_a_person_must_see_is_500() {
        let reason = || "secret detail".to_owned();
        for (error, code) in [
            (StoreError::Unavailable { reason: reason() }, ErrorCode::ServiceUnavailable),
            (StoreError::TimedOut, ErrorCode::ServiceUnavailable),
            (StoreError::NotEnoughDrives { stored: 1, needed: 2 }, ErrorCode::ServiceUnavailable),
            (StoreError::NotEnoughShards { available: 1, needed: 2 }, ErrorCode::ServiceUnavailable),
            (StoreError::NoKey { number: 7 }, ErrorCode::ServiceUnavailable),
            (StoreError::Busy, ErrorCode::SlowDown),
            (StoreError::MetadataFull, ErrorCode::SlowDown),
            (StoreError::Body, ErrorCode::IncompleteBody),
            (StoreError::Internal { detail: reason() }, ErrorCode::InternalError),
        ] {
            let answer = Failure::from(error).into_s3();
            assert_eq!(answer, S3Error::new(code), "nothing but the code's own message is shown");
        }
    }

    #[test]
    fn every_rejection_has_the_code_of_aws() {
        for (rejection, expected) in [
            (Rejection::NoSuchBucket, ErrorCode::NoSuchBucket),
            (Rejection::BucketExists { by_you: true }, ErrorCode::BucketAlreadyOwnedByYou),
            (Rejection::BucketExists { by_you: false }, ErrorCode::BucketAlreadyExists),
            (Rejection::BucketNotEmpty, ErrorCode::BucketNotEmpty),
            (Rejection::TooManyBuckets, ErrorCode::TooManyBuckets),
            (Rejection::NoSuchKey, ErrorCode::NoSuchKey),
            (Rejection::PreconditionFailed, ErrorCode::PreconditionFailed),
            (Rejection::NoSuchUpload, ErrorCode::NoSuchUpload),
            (Rejection::InvalidPart { number: 3 }, ErrorCode::InvalidPart),
            (Rejection::InvalidPartOrder, ErrorCode::InvalidPartOrder),
            (Rejection::PartTooSmall { number: 3, size: 1 }, ErrorCode::EntityTooSmall),
            (Rejection::ObjectTooLarge, ErrorCode::EntityTooLarge),
            (Rejection::NoSuchUser, ErrorCode::AccessDenied),
            (Rejection::SessionEnded, ErrorCode::ServiceUnavailable),
            (Rejection::WriteSessionEnded, ErrorCode::ServiceUnavailable),
            (Rejection::StaleEpoch { current: 1 }, ErrorCode::ServiceUnavailable),
            (Rejection::SequenceForgotten, ErrorCode::ServiceUnavailable),
            (Rejection::NotInitialised, ErrorCode::ServiceUnavailable),
            (Rejection::Malformed(MalformedCommand::ChunkSizes), ErrorCode::InternalError),
        ] {
            assert_eq!(code(rejection), expected);
        }
    }
}
