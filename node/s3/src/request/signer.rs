//! Who signed a request.

use std::sync::Arc;

use mucura_identity::authenticate::Candidate;
use mucura_identity::{Denial, Principal};
use mucura_s3_wire::S3Error;
use mucura_s3_wire::auth::SignatureForm;

use crate::request::incoming::Incoming;

#[derive(Clone)]
pub struct Signer {
    pub principal: Arc<Principal>,
    /// `None` if the request has a token, a password, a certificate or a browser session instead of a signature.
    pub form: Option<SignatureForm>,
}

/// Verifies a signature with the secret of the candidate that was found for the access key. Why a credential
/// is not accepted is revealed only to a caller who knows its secret.
pub(crate) fn verify<V>(
    incoming: &Incoming<'_>,
    access_key: &str,
    candidate: Option<Result<Candidate, Denial>>,
    verify: impl FnOnce(&str) -> Result<V, S3Error>,
) -> Result<(Principal, V), S3Error> {
    let candidate =
        candidate.unwrap_or(Err(Denial::UnknownKey)).map_err(|denial| denial.to_s3(access_key))?;
    let verified = match verify(&candidate.secret) {
        Err(_) if candidate.is_denied() => return Err(Denial::UnknownKey.to_s3(access_key)),
        verified => verified?,
    };
    let principal = candidate.verified().map_err(|denial| denial.to_s3(access_key))?;
    incoming.shared.accounts.note_use(&principal);
    Ok((principal, verified))
}
