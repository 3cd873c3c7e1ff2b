//! Why a certificate chain, or the VOMS attributes in it, are not accepted.

/// Why a chain does not identify anybody. Subjects are printable ASCII.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    #[error("a certificate is not valid X.509")]
    Malformed,
    #[error("the chain lacks the certificate that signed a proxy")]
    Incomplete,
    #[error("the proxy has expired; create a new one")]
    ProxyExpired,
    #[error("the proxy is not valid yet; check the clock of the machine that created it")]
    ProxyNotYetValid,
    #[error("the proxy is invalid: {0}")]
    Proxy(&'static str),
    #[error("the certificate of {0}, or one of its CAs, has expired or is not valid yet")]
    Dates(String),
    #[error("the certificate was issued by {0}, which is not a CA that this site trusts")]
    UnknownCa(String),
    #[error("the certificate of {0} has been revoked")]
    Revoked(String),
    #[error("the CRL of the CA {0} has expired at this site; tell its operators")]
    ExpiredCrl(String),
    #[error("the signing policy of its CA does not allow the subject {0}")]
    SigningPolicy(String),
    #[error("the certificate of {subject} is invalid ({reason})")]
    Invalid { subject: String, reason: String },
}

/// Why an attribute certificate gives no membership.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VomsError {
    #[error("they are malformed")]
    Malformed,
    #[error("they were issued to another certificate")]
    Holder,
    #[error("they have expired, or are not valid yet")]
    Dates,
    #[error("they are meant for another host")]
    Target,
    #[error("they name a group outside their VO")]
    ForeignGroup,
    #[error("they have an unknown critical extension")]
    Extension,
    #[error("no .lsc file of the VO {vo} names their signer {signer}")]
    UnknownSigner { vo: String, signer: String },
    #[error("their signer is not trusted: {0}")]
    Signer(ChainError),
    #[error("their signature is wrong")]
    Signature,
}
