//! Serves WebDAV. Buckets and the prefixes of keys are its folders.
//!
//! [`serve`] takes the methods that S3 does not have. [`perform`] takes the others, from clients that do not
//! sign, because WebDAV gives some of them another meaning.

mod change;
mod conditions;
mod copy;
mod locks;
mod macaroon;
mod moving;
mod object;
mod permits;
mod propfind;
mod proppatch;
mod resource;
pub(crate) mod sync;

use bytes::BytesMut;
use http::request::Parts;
use http::{HeaderName, header};
use mucura_s3_wire::dav::{ALLOW, BODY_BYTES_MAX, CopyRequest, DavMethod, DirectCredential, Direction};
use mucura_s3_wire::request::{Address, with_one_leading_slash};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};

use crate::answer::Answer;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::request::account::Account;
use crate::request::call::Call;
use crate::request::connection::ClientChain;
use crate::request::incoming::Incoming;
use crate::request::proof::{Proof, password_challenge};
use crate::service::note_operation;
use crate::transfer;
pub(crate) use change::{TREE_OBJECTS_MAX, tree_permit, vacate};
use conditions::Checked;
pub(crate) use object::perform;
pub(crate) use permits::TreePermits;
use resource::Path;

const DAV: HeaderName = HeaderName::from_static("dav");
const XML: &str = "application/xml; charset=utf-8";

pub(crate) async fn serve(
    incoming: &Incoming<'_>,
    method: DavMethod,
    payload: &mut Payload,
    account: &mut Account,
) -> Result<Answer, Failure> {
    note_operation(account, method.as_str(), None);
    incoming.sender.uses_webdav();
    if method == DavMethod::Options {
        return Ok(options());
    }
    let domains = &incoming.shared.config.domains;
    account.asks_at(method.as_str(), &Address::of(&incoming.head, domains)?);
    let proof = Proof::of(incoming)?;
    let mut fresh = incoming.fresh().await?;
    let sender = proof.authenticate(incoming, &mut fresh, None).await?;
    let spaced = sender.respaced(incoming.head.uri);
    let head = RequestHead { uri: spaced.as_ref().unwrap_or(incoming.head.uri), ..incoming.head };
    let (mut call, address) =
        (Call::new(Incoming { head, ..*incoming }, fresh, sender.signer, head), Address::of(&head, domains)?);
    call.admit(address.bucket.as_deref()).await?;
    dispatch(&call, method, address, payload, account).await.map_err(|failure| challenging(&call, failure))
}

fn options() -> Answer {
    Answer::ok()
        .with(DAV, "1, 2")
        .with(header::ALLOW, ALLOW)
        .with(HeaderName::from_static("ms-author-via"), "DAV")
}

/// Turns the denial of an anonymous request into a request for the password, which file managers send only then.
pub(crate) fn challenging(call: &Call<'_>, failure: Failure) -> Failure {
    let could_sign_in =
        call.signer.is_none() && call.incoming.secure && call.incoming.sender.why_anonymous().is_none();
    if could_sign_in && failure.is_denial() { password_challenge() } else { failure }
}

async fn check_format_version(call: &Call<'_>) -> Result<(), Failure> {
    let message =
        "Locks and the sync endpoint are available once the operator has completed the upgrade of this site.";
    match call.fresh.can_sync().await? {
        true => Ok(()),
        false => Err(S3Error::with_message(ErrorCode::NotImplemented, message).into()),
    }
}

async fn dispatch(
    call: &Call<'_>,
    method: DavMethod,
    address: Address,
    payload: &mut Payload,
    account: &mut Account,
) -> Result<Answer, Failure> {
    let path = match (method, Path::of(&address)) {
        (_, Some(path)) => path,
        (DavMethod::Propfind, None) => {
            return propfind::buckets(call, &read_body(call, payload).await?).await;
        }
        (_, None) => {
            return Err(S3Error::with_message(ErrorCode::MethodNotAllowed, "The URL names no bucket.").into());
        }
    };
    note_operation(account, method.as_str(), Some(&path.bucket));
    let path = Box::pin(path.resolved(call)).await?;
    let checked = Box::pin(Checked::of(call, &path, true)).await?;
    let href = propfind::bucket_href(call, &path.bucket) + &path.key;
    match method {
        DavMethod::Lock => Box::pin(locks::lock(call, &path, &href, payload)).await,
        DavMethod::Unlock => Box::pin(locks::unlock(call, &path)).await,
        DavMethod::Proppatch => Box::pin(proppatch::patch(call, (&path, &href), &checked, payload)).await,
        DavMethod::Propfind => Box::pin(propfind::find(call, &path, payload)).await,
        DavMethod::Mkcol => Box::pin(change::make_folder(call, &path)).await,
        DavMethod::Macaroon => macaroon::issue(call, &path, payload).await,
        _ => match CopyRequest::parse(&call.facts.head, &call.shared.config.domains)? {
            CopyRequest::Local(to) => {
                let to = Box::pin(copy::destination(call, &to)).await?;
                Box::pin(copy::copy(call, &path, &to, method == DavMethod::Move, &checked)).await
            }
            CopyRequest::ThirdParty(_) if method == DavMethod::Move => {
                Err(invalid("The Destination of a MOVE must be on the same endpoint."))
            }
            CopyRequest::ThirdParty(_) if path.is_folder() => {
                Err(invalid("A third-party copy needs the URL of a file."))
            }
            CopyRequest::ThirdParty(request) => {
                let name = transfer::operation_name(request.direction);
                note_operation(account, name, Some(&path.bucket));
                account.asks_at(name, &address);
                if request.direction == Direction::Pull {
                    Box::pin(path.check_upload(call)).await?;
                    Box::pin(locks::check(call, &path, locks::Change::Write)).await?;
                }
                Box::pin(transfer::start(call, &path.bucket, &path.key, request)).await
            }
        },
    }
}

/// Makes repeated slashes before the bucket one, if the request comes from a WebDAV client.
pub(crate) fn trim_leading_slashes(parts: &mut Parts, domains: &[String]) {
    let head = RequestHead::from(&*parts);
    let Some(uri) = with_one_leading_slash(&head, domains) else { return };
    if parts.extensions.get::<ClientChain>().is_some()
        || DavMethod::of(&head, false).is_some()
        || matches!(DirectCredential::of(&head), Ok(Some(_)))
    {
        parts.uri = uri;
    }
}

async fn read_body(call: &Call<'_>, payload: &mut Payload) -> Result<BytesMut, Failure> {
    let body =
        payload.read_small(BODY_BYTES_MAX, call.shared.config.idle_timeout).await.map_err(S3Error::from)?;
    Ok(body.ok_or(ErrorCode::MaxMessageLengthExceeded)?)
}

fn invalid(message: impl Into<String>) -> Failure {
    S3Error::with_message(ErrorCode::InvalidRequest, message.into()).into()
}
