//! Gives a client a bearer token for one path, with which another server can act for it in a third-party copy.

use http::header;
use mucura_files::Path;
use mucura_identity::macaroon;
use mucura_s3::front_end::{Answer, Bucket, Call, Failure, Payload, to_failure};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::dav::{MacaroonRequest, macaroon_response};

use crate::drive::is_dav_client;
use crate::endpoint::read_body;

/// No permission is checked here, because the token only narrows those of the caller.
pub(crate) async fn issue(call: &Call<'_>, path: &Path, payload: &mut Payload) -> Result<Answer, Failure> {
    // A signature covers one request, and need not cover its body, so it must not yield a token.
    let caller = call.principal().filter(|_| is_dav_client(call)).ok_or(ErrorCode::AccessDenied)?.clone();
    let (bucket, key) = (Bucket::find(call, &path.bucket, None).await?.record.id, path.key.clone());
    let request = MacaroonRequest::parse(&read_body(call, payload).await?)?;
    let service = &call.shared.accounts;
    let issued =
        service.read(move |accounts| macaroon::issue(accounts, &caller, (bucket, &key), &request)).await;
    let (token, expires) = issued.map_err(|error| to_failure(error, None))?;
    let document = macaroon_response(&token, expires.since_ms(service.now()) / 1000);
    Ok(Answer::typed("application/json", document).with(header::CACHE_CONTROL, "no-store"))
}
