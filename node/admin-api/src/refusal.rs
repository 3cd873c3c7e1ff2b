//! What a node answers when it does not carry out a request.

use http::StatusCode;

use crate::description::{choice, object};

choice! {
    /// Why a request failed.
    pub enum ErrorCode {
        /// The request is invalid; the message gives the cause.
        InvalidRequest = "InvalidRequest",
        /// The credential is not accepted, lacks the role for the call, or the request has no valid nonce.
        AccessDenied = "AccessDenied",
        /// Only in the self-service API: the login key or the browser session is missing or has ended.
        NotSignedIn = "NotSignedIn",
        /// The call or the named item does not exist.
        NotFound = "NotFound",
        /// Another user has this name.
        UserExists = "UserExists",
        /// The user cannot be deleted, because the user owns buckets.
        UserOwnsBuckets = "UserOwnsBuckets",
        /// Another webhook has this name.
        WebhookExists = "WebhookExists",
        /// Only the leader accepts this call; the message names the leader.
        NotLeader = "NotLeader",
        /// The chosen node cannot become the leader now.
        CannotTransfer = "CannotTransfer",
        /// This background job cannot be paused.
        NeverPaused = "NeverPaused",
        /// The background job is paused. Resume it before you start it.
        Paused = "Paused",
        /// The node cannot be removed while it is running.
        NodeAlive = "NodeAlive",
        /// Stored data would be lost; the message says how much.
        LosesData = "LosesData",
        /// The change would reduce redundancy, or the site lacks space for it; the message gives the cause.
        Unsafe = "Unsafe",
        /// The request conflicts with the state of the site in another way.
        Conflict = "Conflict",
        /// An internal error occurred; the node's log has the details.
        InternalError = "InternalError",
        /// Nothing was changed. Try another node, or try again later.
        ServiceUnavailable = "ServiceUnavailable",
        /// The request timed out, and may or may not have taken effect.
        TimedOut = "TimedOut",
    }
}

impl ErrorCode {
    /// The HTTP status that an answer with this code has.
    pub const fn status(self) -> StatusCode {
        match self {
            Self::InvalidRequest => StatusCode::BAD_REQUEST,
            Self::AccessDenied => StatusCode::FORBIDDEN,
            Self::NotSignedIn => StatusCode::UNAUTHORIZED,
            Self::NotFound => StatusCode::NOT_FOUND,
            Self::UserExists
            | Self::UserOwnsBuckets
            | Self::WebhookExists
            | Self::NotLeader
            | Self::CannotTransfer
            | Self::NeverPaused
            | Self::Paused
            | Self::NodeAlive
            | Self::LosesData
            | Self::Unsafe
            | Self::Conflict => StatusCode::CONFLICT,
            Self::InternalError => StatusCode::INTERNAL_SERVER_ERROR,
            Self::ServiceUnavailable => StatusCode::SERVICE_UNAVAILABLE,
            Self::TimedOut => StatusCode::GATEWAY_TIMEOUT,
        }
    }
}

object! {
    /// The response to a request that failed.
    pub struct Refusal {
        /// The error code, for programs.
        pub code: ErrorCode,
        /// The error message, for people.
        pub message: String,
        /// Names the cause more exactly than `code`, for some errors that users can meet. A reason never changes.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub reason: Option<String>,
        /// The name or the limit that the reason is about.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub reason_value: Option<String>,
    }
}

impl Refusal {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), reason: None, reason_value: None }
    }
}

impl std::error::Error for Refusal {}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({}, {})", self.message, self.code, self.code.status().as_u16())
    }
}
