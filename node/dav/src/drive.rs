//! Serves WebDAV beside S3. Buckets and the prefixes of keys are its folders.
//!
//! It takes the methods that S3 does not have. It takes the others from clients that do not sign, because WebDAV
//! gives some of them another meaning.

use futures_util::future::BoxFuture;
use http::StatusCode;
use http::request::Parts;
use mucura_files::locks::Change;
use mucura_files::{Files, Path, invalid};
use mucura_s3::ClientChain;
use mucura_s3::front_end::{
    Account, Answer, Call, Failure, FrontEnd, Incoming, Options, Payload, Proof, Target, note_operation,
    password_challenge, perform,
};
use mucura_s3_wire::dav::{CopyRequest, DavMethod, DirectCredential, Direction, is_dav_agent};
use mucura_s3_wire::request::{Address, FILE_LEN_MAX, OperationName, Request, with_one_leading_slash};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};

use crate::endpoint::{Endpoint, options, read_body};
use crate::transfer::{self, Transfers};
use crate::{change, conditions, locks, macaroon, object, propfind, proppatch};

pub(crate) struct Drive {
    pub(crate) files: Files,
    pub(crate) transfers: Transfers,
}

impl FrontEnd for Drive {
    fn options(&self, _: &RequestHead<'_>) -> Options {
        Options { unsigned_len_max: FILE_LEN_MAX, ..Options::default() }
    }

    fn serve_other_method<'a>(
        &'a self,
        incoming: &'a Incoming<'_>,
        payload: &'a mut Payload,
        account: &'a mut Account,
    ) -> Option<BoxFuture<'a, Result<Answer, Failure>>> {
        let method = DavMethod::of(&incoming.head, incoming.chain.is_some())?;
        Some(Box::pin(serve(self, incoming, method, payload, account)))
    }

    fn perform<'a>(
        &'a self,
        call: &'a Call<'_>,
        request: Request,
        target: Target,
        payload: &'a mut Payload,
    ) -> BoxFuture<'a, Result<Answer, Failure>> {
        use OperationName::{DeleteObject, GetObject, HeadObject, PutObject};
        if is_dav_client(call)
            && call.facts.head.query().is_empty()
            && matches!(request.name, GetObject | HeadObject | PutObject | DeleteObject)
        {
            call.incoming.sender.set_quota_status(StatusCode::INSUFFICIENT_STORAGE);
            return Box::pin(async move {
                let path = Path::new(&target.bucket, &target.key).resolved(call).await?;
                object::perform(&self.files, call, Endpoint::Drive, &path, request, payload).await
            });
        }
        let performed = perform(call, request, target, payload);
        // An S3 client expects 403.
        if call.signer.is_some() || !is_dav_agent(&call.incoming.head) {
            return performed;
        }
        Box::pin(async move { performed.await.map_err(|failure| challenging(call, failure)) })
    }
}

/// Whether the caller has proved its identity as WebDAV clients do, without a signature.
pub(crate) fn is_dav_client(call: &Call<'_>) -> bool {
    call.signer.as_ref().is_some_and(|signer| signer.form.is_none())
}

async fn serve(
    drive: &Drive,
    incoming: &Incoming<'_>,
    method: DavMethod,
    payload: &mut Payload,
    account: &mut Account,
) -> Result<Answer, Failure> {
    note_operation(account, method.as_str(), None);
    incoming.sender.set_quota_status(StatusCode::INSUFFICIENT_STORAGE);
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
    dispatch(drive, &call, method, address, payload, account)
        .await
        .map_err(|failure| challenging(&call, failure))
}

/// Turns the denial of an anonymous request into a request for the password, which file managers send only then.
fn challenging(call: &Call<'_>, failure: Failure) -> Failure {
    let could_sign_in =
        call.signer.is_none() && call.incoming.secure && call.incoming.sender.why_anonymous().is_none();
    if could_sign_in && failure.is_denial() { password_challenge() } else { failure }
}

async fn dispatch(
    drive: &Drive,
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
    let checked = Box::pin(conditions::check(call, Endpoint::Drive, &path, true)).await?;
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
                let to = Box::pin(change::destination(call, &to)).await?;
                let transfer = change::transfer(call, [&path, &to], method == DavMethod::Move, &checked)?;
                change::copy_or_move(&drive.files, call, &transfer).await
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
                    Box::pin(locks::check(call, &path, Change::Write)).await?;
                }
                Box::pin(drive.transfers.start(call, &path.bucket, &path.key, request)).await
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
