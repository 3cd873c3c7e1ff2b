//! Uploads by HTML forms. The signature and the parameters are fields of the
//! body, which is read first, up to the file.

use http::{HeaderMap, header};
use mucura_metadata::{Origin, OriginKind};
use mucura_s3_wire::conditions::WriteCondition;
use mucura_s3_wire::config::lock::LockHeaders;
use mucura_s3_wire::form::{
    Boundary, Claim, PostObject, Success, Verified, object_url, post_response, redirect_location,
    refuse_signed_head,
};
use mucura_s3_wire::request::{BodyLen, OperationName, RequestBody, refuse_what_has_no_effect};
use mucura_s3_wire::sigv4::PayloadMode;
use mucura_s3_wire::{RequestHead, S3Error};
use mucura_store::{Fresh, Names, PutObjectRequest, Stored};

use crate::access::grant::Target;
use crate::answer::{Answer, quoted};
use crate::body::form_file::OpenForm;
use crate::body::payload::Payload;
use crate::body::upload_body::{UploadBody, size_of};
use crate::bucket::Bucket;
use crate::bucket::cors;
use crate::bucket::lifecycle::Lifecycle;
use crate::errors::Failure;
use crate::object::locked_body::check_digest;
use crate::object::new_object::NewObject;
use crate::object::put_object::show_checksum;
use crate::object::{conditions, encryption};
use crate::request::call::Call;
use crate::request::incoming::Incoming;
use crate::request::signer::{Signer, verify};

/// Serves a form that was sent to `bucket`.
pub(crate) async fn post(
    incoming: &Incoming<'_>,
    bucket: &str,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let (shared, head) = (incoming.shared, incoming.head);
    let boundary = Boundary::from_head(&head)?;
    refuse_signed_head(&head)?;
    refuse_what_has_no_effect(&head)?;
    let form = OpenForm::read(&boundary, payload, shared.config.idle_timeout).await?;
    let mut fresh = incoming.fresh().await?;
    let claim = form.form.claim(shared.expected()).and_then(|claim| {
        claim.as_ref().map_or(Ok(()), |claim| shared.check_version(claim.form()))?;
        Ok(claim)
    });
    incoming.sender.names_key(claim.as_ref().ok().and_then(Option::as_ref).map(Claim::access_key));
    let signer = authenticate(incoming, &mut fresh, bucket, claim).await;
    let cors = cors::headers_for(&fresh, &head, Some(bucket)).await?;
    let result = match signer {
        Ok(signer) => store(incoming, fresh, signer, bucket, form, payload).await,
        Err(failure) => Err(failure),
    };
    Ok(incoming.answer(result, cors))
}

async fn store(
    incoming: &Incoming<'_>,
    fresh: Fresh,
    signer: Option<(Signer, Verified)>,
    bucket: &str,
    form: OpenForm,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let (signer, verified) = signer.unzip();
    let clock = &incoming.shared.runtime.clock;
    let post = clock.check(|now_ms| PostObject::accept(&form.form, bucket, verified.as_ref(), now_ms))?;
    let headers = headers_for_policies(&incoming.head, &post.headers);
    let mut call = Call::new(*incoming, fresh, signer, RequestHead { headers: &headers, ..incoming.head });
    call.admit(Some(bucket)).await?;
    payload.pace(incoming.sender.pacer());
    let call = &call;
    let target = Target::key(&post.bucket, &post.key);
    let key = call.grant(OperationName::PostObject, target).await?.key()?;
    let announced = RequestBody {
        len: BodyLen::UpTo(post.length.most()),
        payload: PayloadMode::Unsigned,
        md5: post.md5,
        checksum: post.checksum,
    };
    check_digest(&key.bucket, post.settings.lock != LockHeaders::default(), &announced, "Post Object")?;
    let new = NewObject::prepare(call, &key, Some(&post.attributes), &post.settings).await?;
    let put = PutObjectRequest {
        bucket: key.bucket.record.id,
        key: key.name.clone(),
        owner: new.owner,
        size: size_of(&announced),
        attributes: new.attributes,
        condition: conditions::of_write(call, &key, &WriteCondition::default()),
        seal: new.seal,
        origin: Origin { kind: OriginKind::FormUpload, ..call.origin() },
    };
    let (lifecycle, attributes) = (Lifecycle::of(call, &key.bucket).await?, put.attributes.clone());
    let mut headers = HeaderMap::new();
    encryption::show_new(put.seal.as_ref(), &mut headers);
    let file = form.into_file(post.length);
    let mut body = UploadBody::of_form(payload, announced, file, call.shared.config.idle_timeout);
    match call.store_object(put, &mut body).await {
        Ok(stored) => {
            let mut answer = answer(call, &key.bucket, &post, &stored);
            answer.headers.extend(headers);
            lifecycle.show_new(&key.name, &stored, &attributes, &mut answer.headers);
            Ok(answer)
        }
        Err(error) => Err(conditions::explain(call, &key, body.explain(error))),
    }
}

fn answer(call: &Call<'_>, bucket: &Bucket, post: &PostObject, stored: &Stored) -> Answer {
    let etag = stored.etag.to_string();
    let url = object_url(&call.incoming.url(), &post.key);
    let mut answer = match &post.success {
        Success::Created => Answer::xml(post_response(&url, &post.bucket, &post.key, &etag)),
        Success::NoContent => Answer::no_content(),
        Success::Ok | Success::Redirect(_) => Answer::ok(),
    };
    answer.status = post.success.status();
    let location = match &post.success {
        Success::Redirect(to) => redirect_location(to, &post.bucket, &post.key, &etag),
        Success::Ok | Success::Created | Success::NoContent => url,
    };
    let mut answer = answer.with(header::ETAG, &quoted(&etag)).with(header::LOCATION, &location);
    if let Some(checksum) = &stored.checksum {
        show_checksum(checksum, &mut answer.headers);
    }
    bucket.show_new_version(stored.version, &mut answer.headers);
    answer
}

/// Finds the user who signed the form, and looks up the bucket with the same
/// read.
async fn authenticate(
    incoming: &Incoming<'_>,
    fresh: &mut Fresh,
    bucket: &str,
    claim: Result<Option<Claim>, S3Error>,
) -> Result<Option<(Signer, Verified)>, Failure> {
    let parsed = claim.as_ref().ok().and_then(Option::as_ref);
    let (access_key, session_token) = (parsed.map(Claim::access_key), parsed.and_then(Claim::session_token));
    let candidate =
        fresh.look_up(Names { access_key, session_token, bucket: Some(bucket), key: None }).await?;
    let Some(claim) = claim? else { return Ok(None) };
    let (access_key, form) = (claim.access_key().to_owned(), claim.form());
    let (principal, verified) = verify(incoming, &access_key, candidate, |secret| claim.verify(secret))?;
    Ok(Some((Signer { principal: principal.into(), form: Some(form) }, verified)))
}

/// The fields of a form as headers, with those headers of its request that
/// conditions of policies may ask about.
fn headers_for_policies(head: &RequestHead<'_>, fields: &HeaderMap) -> HeaderMap {
    let mut headers = fields.clone();
    for name in [header::REFERER, header::USER_AGENT] {
        if let Some(value) = head.headers.get(&name) {
            headers.insert(name, value.clone());
        }
    }
    headers
}
