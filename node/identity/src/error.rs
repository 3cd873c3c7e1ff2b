//! Why a credential is not accepted, and why a change of accounts fails.

use std::fmt;

use mucura_metadata::usage::Measure;
use mucura_metadata::{ExecuteError, Rejection};
use mucura_s3_wire::{ErrorCode, S3Error};

/// Names the cause of an error for programs, more exactly than its error code. Unlike a message, a released reason never
/// changes. `node/console/web/src/text/errors.json` explains each one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    pub code: String,
    /// The name or the limit that it is about; empty if there is none.
    pub value: String,
}

impl Reason {
    pub fn new(code: &str, value: impl fmt::Display) -> Self {
        Self { code: code.to_owned(), value: value.to_string() }
    }

    pub fn of_rejection(rejection: &Rejection) -> Option<Self> {
        let code = match rejection {
            Rejection::WrittenElsewhere { home }
            | Rejection::DecidedElsewhere { home }
            | Rejection::ManagedElsewhere { home } => {
                return Some(Self::new("OtherSiteDecides", home));
            }
            Rejection::QuotaExceeded(excess) => match excess.measure {
                Measure::Buckets => return Some(Self::new("LimitReached", excess.limit)),
                Measure::Trash | Measure::TrashObjects | Measure::TrashForOthers => "TrashFull",
                Measure::Bytes | Measure::Objects => "QuotaFull",
            },
            Rejection::UserExists | Rejection::BucketExists { .. } => "NameUnavailable",
            Rejection::Detached => "OnlyACopy",
            Rejection::Importing => "Importing",
            Rejection::Locked => "ObjectLocked",
            Rejection::PathIsChanging => "AwaitingOtherSite",
            _ => return None,
        };
        Some(Self::new(code, ""))
    }
}

/// The English text of an error, with its reason if users need more than its error code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    pub text: String,
    pub reason: Option<Box<Reason>>,
}

impl Message {
    pub fn because(reason: &str, text: impl Into<String>) -> Self {
        Self::about(reason, &"", text)
    }

    pub fn about(reason: &str, value: &dyn fmt::Display, text: impl Into<String>) -> Self {
        Self { text: text.into(), reason: Some(Box::new(Reason::new(reason, value))) }
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self { text, reason: None }
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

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
    fn reason(self) -> Option<&'static str> {
        match self {
            Self::Suspended | Self::Banned => Some("AccountBlocked"),
            Self::AccountExpired => Some("AccountExpired"),
            Self::Lapsed => Some("SignInNeeded"),
            _ => None,
        }
    }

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
                explained(ErrorCode::AccessDenied).because(self.reason().unwrap_or_default(), "")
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
    Forbidden(Message),
    #[error("{0}")]
    Invalid(Message),
    #[error("{0}")]
    NotFound(Message),
    #[error("there is no user {0}")]
    NoSuchUser(String),
    /// The request contradicts what is stored, or would pass a limit.
    #[error("{0}")]
    Conflict(Message),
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

impl AccountError {
    pub fn reason(&self) -> Option<Reason> {
        match self {
            Self::Forbidden(message)
            | Self::Invalid(message)
            | Self::NotFound(message)
            | Self::Conflict(message) => message.reason.as_deref().cloned(),
            Self::Denied(denial) => denial.reason().map(|code| Reason::new(code, "")),
            Self::NoSuchUser(name) => Some(Reason::new("NoSuchAccount", name)),
            Self::NameTaken(_) => Some(Reason::new("NameUnavailable", "")),
            Self::Elsewhere { home, .. } => Some(Reason::new("OtherSiteDecides", home)),
            Self::NotEnabled => Some(Reason::new("UpgradeNeeded", "")),
            Self::NotSignedIn | Self::NoTokenKey | Self::Metadata(_) | Self::Internal(_) => None,
        }
    }
}
