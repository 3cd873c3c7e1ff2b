//! Why a credential is not accepted, and why a change of accounts fails.

use mucura_metadata::ExecuteError;
use mucura_s3_wire::{ErrorCode, S3Error};

/// Why a credential is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    #[error("the access key does not exist, or was deleted")]
    UnknownKey,
    #[error("the access key is disabled")]
    KeyDisabled,
    #[error("the access key has expired")]
    KeyExpired,
    #[error("the token is malformed, or was not issued by this site or a linked one")]
    InvalidToken,
    #[error("the token has expired")]
    TokenExpired,
    #[error("the token was revoked, or the key or identity that it came from is no longer valid")]
    TokenRevoked,
    #[error("the account is suspended; contact the operators of your site")]
    Suspended,
    #[error("the account has expired; contact the operators of your site")]
    AccountExpired,
    #[error("the account is banned at this site")]
    Banned,
    #[error("the user has not signed in for 400 days; sign in again to use this key")]
    Lapsed,
}

impl Denial {
    /// The error that S3 gives for a request with this access key.
    pub fn to_s3(self, access_key: &str) -> S3Error {
        let explained =
            |code: ErrorCode| S3Error::with_message(code, format!("The request is denied: {self}."));
        match self {
            Self::UnknownKey | Self::KeyDisabled => {
                S3Error::new(ErrorCode::InvalidAccessKeyId).field("AWSAccessKeyId", access_key)
            }
            Self::KeyExpired => explained(ErrorCode::InvalidAccessKeyId).field("AWSAccessKeyId", access_key),
            Self::InvalidToken => ErrorCode::InvalidToken.into(),
            Self::TokenExpired => ErrorCode::ExpiredToken.into(),
            Self::TokenRevoked => explained(ErrorCode::InvalidToken),
            Self::Suspended | Self::AccountExpired | Self::Banned | Self::Lapsed => {
                explained(ErrorCode::AccessDenied)
            }
        }
    }
}

/// Why accounts cannot be read or changed as requested. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum AccountError {
    #[error(transparent)]
    Denied(#[from] Denial),
    #[error("you are not signed in")]
    NotSignedIn,
    /// The caller is known, but lacks the permission.
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotFound(String),
    #[error("there is no user {0}")]
    NoSuchUser(String),
    /// The request contradicts what is stored, or would pass a limit.
    #[error("{0}")]
    Conflict(String),
    #[error("the name {0} is already taken by a user or a group")]
    NameTaken(String),
    #[error("only the home site {home} accepts this change{}", url.as_ref().map(|url| format!("; sign in at {url}")).unwrap_or_default())]
    Elsewhere { home: String, url: Option<String> },
    #[error(
        "accounts need format version 3; finish the upgrade of all nodes (see `mucuractl upgrade check`)"
    )]
    NotEnabled,
    /// A background job creates the key seconds after the site has started for the first time.
    #[error("the site has not created its token key yet; try again in a few seconds")]
    NoTokenKey,
    #[error(transparent)]
    Metadata(#[from] ExecuteError),
    /// A secret cannot be encrypted or decrypted, or the machine gave no randomness.
    #[error("{0}")]
    Internal(String),
}
