//! Turns the errors of the layers below into the error codes of the admin API.

use axum::response::{IntoResponse, Response};
use mucura_admin_api::{ErrorCode, Refusal};
use mucura_consensus::ConsensusError;
use mucura_identity::AccountError;
use mucura_import::ImportError;
use mucura_member::MemberError;
use mucura_metadata::{ExecuteError, Rejection};
use mucura_people::ServiceError;
use mucura_sites::SitesError;
use mucura_store::{LeavingError, PlacementError, RemovalError, SettingError, StoreError, WorkError};

use crate::admin::handler::json;
use crate::admin::missing::{self, Item};

/// Wraps the refusal that a client gets, so that errors of other crates can be converted to it. The second field is
/// the kind of item that was not found.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct AdminError(Refusal, Option<&'static Item>);

impl AdminError {
    pub(super) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self(Refusal::new(code, message), None)
    }

    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }

    pub(super) fn not_found(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::NotFound, message)
    }

    /// The request was not carried out, so the client may try another node.
    pub(super) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::ServiceUnavailable, message)
    }

    /// The client learns no details; the caller writes them to the log.
    pub(super) fn internal() -> Self {
        Self::new(ErrorCode::InternalError, "internal error; the node's log has the details")
    }

    /// If an item was not found, puts its name from the request into the message.
    pub(super) fn naming_item(self, request: &[u8]) -> Self {
        self.1.and_then(|item| item.message(request)).map_or(self, Self::not_found)
    }

    fn missing(item: &'static Item, error: &dyn std::error::Error) -> Self {
        Self(Refusal::new(ErrorCode::NotFound, error.to_string()), Some(item))
    }

    pub(super) fn refusal(&self) -> &Refusal {
        &self.0
    }
}

impl IntoResponse for AdminError {
    fn into_response(self) -> Response {
        json(self.0.code.status(), &self.0)
    }
}

impl From<StoreError> for AdminError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Rejected(rejection) => rejection.into(),
            StoreError::TimedOut => Self::new(ErrorCode::TimedOut, error.to_string()),
            StoreError::Unavailable { .. }
            | StoreError::NotEnoughDrives { .. }
            | StoreError::NotEnoughShards { .. }
            | StoreError::NoKey { .. }
            | StoreError::Elsewhere
            | StoreError::NotHandedOver { .. }
            | StoreError::MetadataFull
            | StoreError::Busy => Self::unavailable(error.to_string()),
            StoreError::Body | StoreError::WrongKey | StoreError::Internal { .. } => {
                tracing::error!(%error, "admin request failed");
                Self::internal()
            }
        }
    }
}

impl From<ServiceError> for AdminError {
    fn from(error: ServiceError) -> Self {
        match error {
            ServiceError::Store(error) => error.into(),
            // Another node would fail in the same way, and a client must not take it for unavailable.
            ServiceError::Provider { .. } => Self::invalid(error.to_string()),
            ServiceError::Account(AccountError::NoSuchUser(_)) => {
                Self::not_found(format!("{error}; `mucuractl user list` lists the users"))
            }
            other => Self(mucura_console::to_api_error(&other), None),
        }
    }
}

impl From<AccountError> for AdminError {
    fn from(error: AccountError) -> Self {
        ServiceError::from(error).into()
    }
}

impl From<ExecuteError> for AdminError {
    fn from(error: ExecuteError) -> Self {
        StoreError::from(error).into()
    }
}

impl From<MemberError> for AdminError {
    fn from(error: MemberError) -> Self {
        match error {
            MemberError::Store(error) => error.into(),
            MemberError::NoSite | MemberError::NoAuthority => Self::unavailable(error.to_string()),
            _ => {
                tracing::error!(%error, "admin request failed");
                Self::internal()
            }
        }
    }
}

impl From<ConsensusError> for AdminError {
    fn from(error: ConsensusError) -> Self {
        let code = match error {
            ConsensusError::Timeout => ErrorCode::TimedOut,
            ConsensusError::CannotTransfer { .. }
            | ConsensusError::Silent { .. }
            | ConsensusError::WrongClock { .. } => ErrorCode::CannotTransfer,
            _ => ErrorCode::ServiceUnavailable,
        };
        Self::new(code, error.to_string())
    }
}

impl From<SitesError> for AdminError {
    fn from(error: SitesError) -> Self {
        let code = match error {
            SitesError::Store(error) => return error.into(),
            SitesError::Invitation(_) | SitesError::AmbiguousBucket { .. } => ErrorCode::InvalidRequest,
            SitesError::NoSuchSite => return Self::missing(&missing::SITE, &error),
            SitesError::NotListening
            | SitesError::NoAddress
            | SitesError::AskHome { .. }
            | SitesError::CopyIsLocked { .. }
            | SitesError::NotHandedOver { .. }
            | SitesError::KeeperLacksData { .. }
            | SitesError::NotConfirmed { .. }
            | SitesError::NotConnected { .. }
            | SitesError::NothingToReturn
            | SitesError::SeveralToReturn { .. }
            | SitesError::StillThere { .. } => ErrorCode::Conflict,
            SitesError::Unreachable(_)
            | SitesError::Malformed
            | SitesError::DirectoryPending
            | SitesError::NotInStep
            | SitesError::Recovering => ErrorCode::ServiceUnavailable,
            SitesError::Identity(_) | SitesError::TooLong => ErrorCode::InternalError,
        };
        Self::new(code, error.to_string())
    }
}

impl From<RemovalError> for AdminError {
    fn from(error: RemovalError) -> Self {
        let code = match error {
            RemovalError::Alive(_) | RemovalError::NoMajority(_) => ErrorCode::NodeAlive,
            RemovalError::LosesData { .. } => ErrorCode::LosesData,
            RemovalError::Store(error) => return error.into(),
        };
        Self::new(code, error.to_string())
    }
}

impl From<LeavingError> for AdminError {
    fn from(error: LeavingError) -> Self {
        let code = match error {
            LeavingError::Unsafe(_) => ErrorCode::Unsafe,
            LeavingError::NotEmpty { .. } | LeavingError::StillInTable { .. } => ErrorCode::Conflict,
            LeavingError::Store(error) => return error.into(),
        };
        Self::new(code, error.to_string())
    }
}

impl From<PlacementError> for AdminError {
    fn from(error: PlacementError) -> Self {
        let code = match error {
            PlacementError::NoSuchBackend(_) | PlacementError::NoSuchPool(_) => ErrorCode::NotFound,
            PlacementError::Unsafe(_) => ErrorCode::Unsafe,
            PlacementError::Unsuitable { .. } | PlacementError::Unusable { .. } => ErrorCode::Conflict,
            PlacementError::Store(error) => return error.into(),
        };
        Self::new(code, error.to_string())
    }
}

impl From<ImportError> for AdminError {
    fn from(error: ImportError) -> Self {
        match error {
            ImportError::Store(error) => error.into(),
            // Another node would fail in the same way, and a client must not take it for unavailable.
            ImportError::Refused { .. }
            | ImportError::Source { .. }
            | ImportError::Throttled { .. }
            | ImportError::Mismatch => Self::invalid(error.to_string()),
        }
    }
}

impl From<SettingError> for AdminError {
    fn from(error: SettingError) -> Self {
        let code = match error {
            SettingError::NotFound(_) => ErrorCode::NotFound,
            SettingError::Value { .. } => ErrorCode::InvalidRequest,
            SettingError::Unsuitable(_) => ErrorCode::Unsafe,
            SettingError::Store(error) => return error.into(),
        };
        Self::new(code, error.to_string())
    }
}

impl From<WorkError> for AdminError {
    fn from(error: WorkError) -> Self {
        let code = match error {
            WorkError::NotFound(_) => ErrorCode::NotFound,
            WorkError::NeverPaused { .. } => ErrorCode::NeverPaused,
            WorkError::Paused(_) => ErrorCode::Paused,
            WorkError::Store(error) => return error.into(),
        };
        Self::new(code, error.to_string())
    }
}

impl From<Rejection> for AdminError {
    fn from(rejection: Rejection) -> Self {
        let code = match rejection {
            Rejection::NoSuchNode => return Self::missing(&missing::NODE, &rejection),
            Rejection::NoSuchBucket => return Self::missing(&missing::BUCKET, &rejection),
            Rejection::NoSuchDrive => return Self::missing(&missing::DRIVE, &rejection),
            Rejection::NoSuchWebhook => return Self::missing(&missing::WEBHOOK, &rejection),
            Rejection::NoSuchTarget => return Self::missing(&missing::TARGET, &rejection),
            Rejection::NoSuchAccessKey => return Self::missing(&missing::KEY, &rejection),
            Rejection::NoSuchUser | Rejection::NotIncoming => ErrorCode::NotFound,
            Rejection::UserExists => ErrorCode::UserExists,
            Rejection::WebhookExists => ErrorCode::WebhookExists,
            Rejection::UserOwnsBuckets => ErrorCode::UserOwnsBuckets,
            Rejection::Malformed(_) => ErrorCode::InvalidRequest,
            _ => ErrorCode::Conflict,
        };
        Self::new(code, rejection.to_string())
    }
}
