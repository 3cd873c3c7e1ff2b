//! Turns the errors of the account service into those of the admin API and the self-service API.

use mucura_admin_api::{ErrorCode, Refusal};
use mucura_identity::{AccountError, Denial, Message};
use mucura_metadata::Rejection;
use mucura_people::ServiceError;
use mucura_s3_wire::S3Error;
use mucura_store::StoreError;

/// The error of an API call that the file layer has refused. Without a reason of its own, its S3 code is the reason.
pub(crate) fn from_s3(error: S3Error) -> ServiceError {
    let field = |name| error.fields.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str());
    let reason = field("Reason").unwrap_or(error.code.as_str());
    let message = Message::about(
        reason,
        &field("ReasonValue").unwrap_or_default(),
        error.message.trim_end_matches('.'),
    );
    match error.status().as_u16() {
        400 => AccountError::Invalid(message).into(),
        403 => AccountError::Forbidden(message).into(),
        404 => AccountError::NotFound(message).into(),
        500 => AccountError::Internal(message.text).into(),
        503 if field("Reason").is_none() => StoreError::Unavailable { reason: message.text }.into(),
        _ => AccountError::Conflict(message).into(),
    }
}

/// Internal errors are logged here, and the caller learns no details of them.
pub fn to_api_error(error: &ServiceError) -> Refusal {
    let code = match error {
        ServiceError::Account(AccountError::Internal(_) | AccountError::Metadata(_))
        | ServiceError::Store(StoreError::Internal { .. }) => {
            tracing::error!(%error, "a request about accounts failed");
            return Refusal::new(ErrorCode::InternalError, "internal error; the node's log has the details");
        }
        ServiceError::Account(
            AccountError::NotSignedIn
            | AccountError::Denied(Denial::UnknownKey | Denial::KeyDisabled | Denial::KeyExpired),
        ) => ErrorCode::NotSignedIn,
        ServiceError::Account(AccountError::Denied(_) | AccountError::Forbidden(_))
        | ServiceError::Token(_)
        | ServiceError::Certificate(_)
        | ServiceError::WrongPassword
        | ServiceError::TooManyAttempts => ErrorCode::AccessDenied,
        ServiceError::Store(StoreError::Rejected(Rejection::PathIsChanging)) => ErrorCode::ServiceUnavailable,
        ServiceError::Account(AccountError::Invalid(_)) => ErrorCode::InvalidRequest,
        ServiceError::Account(AccountError::NotFound(_) | AccountError::NoSuchUser(_)) => ErrorCode::NotFound,
        ServiceError::Account(AccountError::NameTaken(_)) => ErrorCode::UserExists,
        ServiceError::Account(
            AccountError::Conflict(_) | AccountError::Elsewhere { .. } | AccountError::NotEnabled,
        )
        | ServiceError::Store(StoreError::Rejected(_)) => ErrorCode::Conflict,
        ServiceError::Store(StoreError::TimedOut) => ErrorCode::TimedOut,
        ServiceError::Account(AccountError::NoTokenKey)
        | ServiceError::Store(_)
        | ServiceError::Provider { .. } => ErrorCode::ServiceUnavailable,
    };
    let (reason, value) = error.reason().map(|reason| (reason.code, reason.value)).unzip();
    Refusal {
        reason,
        reason_value: value.filter(|value| !value.is_empty()),
        ..Refusal::new(code, error.to_string())
    }
}
