//! Why a request to the account service fails.

use mucura_grid::ChainError;
use mucura_identity::jwt::JwtError;
use mucura_identity::{AccountError, Denial, Reason};
use mucura_store::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    #[error(transparent)]
    Account(#[from] AccountError),
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A token of an identity provider is not accepted.
    #[error(transparent)]
    Token(#[from] JwtError),
    #[error("the client certificate is not accepted: {0}")]
    Certificate(#[from] ChainError),
    /// The identity provider is unreachable, or does not follow the protocol.
    #[error("the identity provider {url} cannot be used: {reason}")]
    Provider { url: String, reason: String },
    #[error("the user name or the password is wrong")]
    WrongPassword,
    #[error("there were too many attempts; try again in 15 minutes")]
    TooManyAttempts,
}

impl From<Denial> for ServiceError {
    fn from(denial: Denial) -> Self {
        Self::Account(denial.into())
    }
}

impl ServiceError {
    pub fn reason(&self) -> Option<Reason> {
        let code = match self {
            Self::Account(error) => return error.reason(),
            Self::Store(StoreError::Rejected(rejection)) => return Reason::of_rejection(rejection),
            Self::Store(StoreError::Elsewhere) => "DataElsewhere",
            Self::Store(_) => return None,
            Self::Token(_) | Self::Provider { .. } => "ProviderFailed",
            Self::Certificate(_) => "CertificateRejected",
            Self::WrongPassword => "WrongCredentials",
            Self::TooManyAttempts => "TooManyAttempts",
        };
        Some(Reason::new(code, ""))
    }
}
