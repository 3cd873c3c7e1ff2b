//! Gives a client a bearer token for one path, with which another server can act for it in a third-party copy.

use http::header;
use mucura_identity::macaroon;
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::dav::{MacaroonRequest, macaroon_response};

use super::read_body;
use super::resource::Path;
use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::proof::to_failure;

/// No permission is checked here, because the token only narrows those of the caller.
pub(super) async fn issue(call: &Call<'_>, path: &Path, payload: &mut Payload) -> Result<Answer, Failure> {
    // A signature covers one request, and need not cover its body, so it must not yield a token.
    let caller = call.principal().filter(|_| call.is_dav_client()).ok_or(ErrorCode::AccessDenied)?.clone();
    let (bucket, key) = (Bucket::find(call, &path.bucket, None).await?.record.id, path.key.clone());
    let request = MacaroonRequest::parse(&read_body(call, payload).await?)?;
    let service = &call.shared.accounts;
    let issued =
        service.read(move |accounts| macaroon::issue(accounts, &caller, (bucket, &key), &request)).await;
    let (token, expires) = issued.map_err(|error| to_failure(error, None))?;
    let document = macaroon_response(&token, expires.since_ms(service.now()) / 1000);
    Ok(Answer::typed("application/json", document).with(header::CACHE_CONTROL, "no-store"))
}
