//! Who signed a request.

use std::sync::Arc;

use http::Method;
use mucura_identity::authenticate::Candidate;
use mucura_identity::{Denial, Principal};
use mucura_s3_wire::S3Error;
use mucura_s3_wire::auth::{Claim, SignatureForm, Verified};
use mucura_s3_wire::request::Route;
use mucura_store::{Fresh, Names};

use crate::errors::Failure;
use crate::request::incoming::Incoming;

#[derive(Clone)]
pub(crate) struct Signer {
    pub(crate) principal: Arc<Principal>,
    pub(crate) form: SignatureForm,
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

/// Finds the user of the access key and verifies the signature; none if the
/// request is not signed. The same read looks up the bucket and the object
/// that the request names, so that they need no read of their own later.
pub(crate) async fn authenticate(
    incoming: &Incoming<'_>,
    fresh: &mut Fresh,
    claim: Option<Claim>,
    route: Option<&Route>,
) -> Result<Option<(Signer, Verified)>, Failure> {
    let head = &incoming.head;
    let reads = matches!(*head.method, Method::GET | Method::HEAD);
    let access_key = claim.as_ref().map(Claim::access_key);
    incoming.sender.names_key(access_key);
    let names_version = head.uri.query().is_some_and(|query| query.contains("versionId"));
    let names = Names {
        access_key,
        session_token: claim.as_ref().and_then(Claim::session_token),
        bucket: route.and_then(|route| route.bucket.as_deref()),
        // A version named by its id is looked up once the id has been parsed.
        key: route.and_then(|route| route.key.as_deref()).filter(|_| reads && !names_version),
    };
    let candidate = fresh.look_up(names).await?;
    let Some(claim) = claim else { return Ok(None) };
    let clock = &incoming.shared.runtime.clock;
    let check = |secret: &str| clock.check(|now_ms| claim.clone().verify(secret, now_ms));
    let (principal, verified) = verify(incoming, claim.access_key(), candidate, check)?;
    Ok(Some((Signer { principal: Arc::new(principal), form: claim.form() }, verified)))
}
