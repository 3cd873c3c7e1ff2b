//! Serves the sync endpoint: WebDAV on one tree for each user, with the extensions of the Nextcloud clients.
//!
//! Invariant: a listing is complete or visibly broken, because a sync client deletes the local files that it lacks.

mod activity;
mod chunk_sums;
mod chunks;
mod deletions;
mod entries;
mod listing;
mod location;
mod protocol;
mod rename_checks;
mod writes;

use futures_util::future::BoxFuture;
use http::Method;
use mucura_files::Files;
use mucura_s3::front_end::{
    Account, Answer, Call, Failure, FrontEnd, Incoming, Options, Payload, Proof, note_operation,
    password_challenge,
};
use mucura_s3_wire::dav::sync::{SyncUrl, is_sync_client};
use mucura_s3_wire::dav::{DavMethod, DirectCredential};
use mucura_s3_wire::request::{FILE_LEN_MAX, OperationName};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};

use crate::endpoint::{check_format_version, options};
use activity::Activity;
use location::Location;

pub(crate) use location::path_of_url;
pub(crate) use protocol::{describe_download, serve};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verb {
    Dav(DavMethod),
    Object(OperationName),
}

impl Verb {
    fn of(incoming: &Incoming<'_>) -> Option<Self> {
        Some(match *incoming.head.method {
            Method::GET => Self::Object(OperationName::GetObject),
            Method::HEAD => Self::Object(OperationName::HeadObject),
            Method::PUT => Self::Object(OperationName::PutObject),
            Method::DELETE => Self::Object(OperationName::DeleteObject),
            Method::OPTIONS => Self::Dav(DavMethod::Options),
            Method::POST => return None,
            _ => Self::Dav(DavMethod::of(&incoming.head, false)?),
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Dav(method) => method.as_str(),
            Self::Object(operation) => operation.as_str(),
        }
    }
}

pub(crate) struct SyncEndpoint(pub(crate) Files);

impl FrontEnd for SyncEndpoint {
    fn options(&self, head: &RequestHead<'_>) -> Options {
        Options {
            origin: self.0.s3().shared().store.desktop_origin(),
            saves_have_origin: is_sync_client(head.headers),
            decides_locally: true,
            // The sync endpoint of a demo has no TLS.
            trusts_loopback: true,
            unsigned_len_max: FILE_LEN_MAX,
            ..Options::default()
        }
    }

    fn serve_instead<'a>(
        &'a self,
        incoming: &'a Incoming<'_>,
        payload: &'a mut Payload,
        account: &'a mut Account,
    ) -> Option<BoxFuture<'a, Answer>> {
        Some(Box::pin(async move {
            let mut activity = Activity::default();
            let result = Box::pin(perform(&self.0, incoming, payload, account, &mut activity)).await;
            let answer = result.unwrap_or_else(|failure| {
                let (error, headers) = incoming.describe(failure);
                activity.refusal = Some(error.message.to_string());
                let mut answer = protocol::refusal(&error, incoming.head.method);
                answer.headers.extend(headers);
                answer
            });
            activity.note(incoming, answer.status).await;
            answer
        }))
    }
}

async fn perform(
    files: &Files,
    incoming: &Incoming<'_>,
    payload: &mut Payload,
    account: &mut Account,
    activity: &mut Activity,
) -> Result<Answer, Failure> {
    incoming.check_size()?;
    let verb = Verb::of(incoming).ok_or(ErrorCode::MethodNotAllowed)?;
    note_operation(account, verb.name(), None);
    if verb == Verb::Dav(DavMethod::Options) {
        return Ok(options());
    }
    // The Android app learns from this request how to authenticate.
    if incoming.head.method == Method::HEAD && incoming.head.uri.path().trim_matches('/') == "remote.php/dav"
    {
        return authenticate(incoming).await.map(|_| Answer::ok());
    }
    let url = SyncUrl::parse(incoming.head.uri.path())?;
    let mut call = authenticate(incoming).await?;
    activity.caller = call.signer.as_ref().map(|signer| signer.principal.clone());
    check_format_version(&call).await?;
    // A client would replace the files that are not found yet by its outdated copies.
    if call.fresh.is_searching().await? {
        let message =
            "The site is recovering files after a failure. Synchronisation continues when that has finished.";
        return Err(S3Error::with_message(ErrorCode::ServiceUnavailable, message).into());
    }
    let (root, path) = match url {
        SyncUrl::Files { root, path } => (root, path),
        SyncUrl::Upload { folder, name, chunk } => {
            let request = chunks::ChunkRequest { verb, folder, name, chunk };
            return Box::pin(request.serve(call, payload, account)).await;
        }
    };
    let location = Box::pin(Location::open(&mut call, &root, &path)).await?;
    admit(&mut call, verb, location.path().ok().map(|path| (&*path.bucket, &*path.key)), payload, account)
        .await?;
    match verb {
        Verb::Dav(DavMethod::Propfind) => {
            Box::pin(listing::find(files.s3(), &mut call, location, payload, activity)).await
        }
        _ => Box::pin(writes::perform(files, &call, verb, location, payload)).await,
    }
}

/// The endpoint shares its address with the console, whose cookies count for nothing here.
async fn authenticate<'a>(incoming: &Incoming<'a>) -> Result<Call<'a>, Failure> {
    let proof @ Proof::Direct(DirectCredential::Basic { .. }) = Proof::of(incoming)? else {
        return Err(match incoming.accepts_passwords() {
            true => password_challenge(),
            false => {
                S3Error::with_message(ErrorCode::InvalidRequest, "The sync endpoint needs HTTPS.").into()
            }
        });
    };
    let mut fresh = incoming.fresh().await?;
    let sender = proof.authenticate(incoming, &mut fresh, None).await?;
    Ok(Call::new(*incoming, fresh, sender.signer, incoming.head))
}

/// Notes the bucket and the key for the logs, and applies the rate limits.
async fn admit(
    call: &mut Call<'_>,
    verb: Verb,
    target: Option<(&str, &str)>,
    payload: &mut Payload,
    account: &mut Account,
) -> Result<(), Failure> {
    let (bucket, key) = target.unzip();
    note_operation(account, verb.name(), bucket);
    account.note_target(verb.name(), &bucket.map(str::to_owned), &key.map(str::to_owned));
    call.admit(bucket).await?;
    payload.pace(call.incoming.sender.pacer());
    Ok(())
}
