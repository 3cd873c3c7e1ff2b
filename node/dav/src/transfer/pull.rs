//! Downloads a file from another server into an object.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode, header};
use mucura_metadata::Checksum;
use mucura_s3::front_end::{Call, Failure, Payload, PayloadFault, Step, put_object};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::dav::StatedChecksums;
use mucura_s3_wire::request::{FILE_LEN_MAX, Operation, OperationName};
use mucura_store::{
    Body, BodyFailed, BodyPlan, BodySize, Digests, Pacer, PutObjectRequest, Store, StoreError,
    checksum_record,
};

use super::Transfer;
use super::remote::{Peer, STALL_TIMEOUT};

const TOO_LARGE: &str = "the file is larger than 50,000 GiB";

/// Authorises the copy as a PutObject.
pub(super) async fn prepare(
    call: &Call<'_>,
    (bucket, key): (&str, &str),
    peer: Peer,
    may_overwrite: bool,
) -> Result<Transfer, Failure> {
    let mut step = Step::new(call, OperationName::PutObject, bucket, key).overwriting(may_overwrite);
    if let Some(mtime) = mucura_s3_wire::dav::stated_mtime(&call.facts.head)? {
        step = step.with(http::HeaderName::from_static("x-amz-meta-mtime"), mtime);
    }
    let (call, request, subject) = step.authorise().await?;
    let Operation::PutObject(request) = request.operation else {
        return Err(ErrorCode::InternalError.into());
    };
    let put = put_object::prepare(&call, &subject.key()?, &request).await?;
    Ok(Box::pin(pull(call.store().clone(), put, peer, call.incoming.sender.pacer())))
}

async fn pull(store: Store, put: PutObjectRequest, peer: Peer, pacer: Option<Pacer>) -> Result<(), String> {
    let (head, body) = peer.ask(Method::GET).await?.into_parts();
    if head.status != StatusCode::OK {
        return Err(peer.unexpected(&Method::GET, head.status));
    }
    let stated = checksums(&peer, &head.headers).await?;
    let plan = stated.plan(BodyPlan::default()).map_err(|error| error.message)?;
    let size = match http_body::Body::size_hint(&body).exact() {
        Some(size) if size > FILE_LEN_MAX => return Err(TOO_LARGE.to_owned()),
        Some(size) => BodySize::Exact(size),
        None if !stated.is_empty() || head.headers.contains_key(header::TRANSFER_ENCODING) => {
            BodySize::AtMost(FILE_LEN_MAX)
        }
        None => return Err(format!("{} gives neither a length nor a checksum", peer.host())),
    };
    let mut payload = Payload::new(body, &head.headers);
    payload.pace(pacer);
    let mut download = Download { peer, payload, stated, plan, failure: None };
    match (store.put_object(PutObjectRequest { size, ..put }, &mut download).await, download.failure) {
        (Ok(_), _) => Ok(()),
        (Err(StoreError::Body), Some(reason)) => Err(reason),
        (Err(error), _) => match Failure::from(error).into_s3() {
            // The status of the response was sent long ago.
            error if error.code == ErrorCode::QuotaExceeded => {
                Err(format!("507 Insufficient Storage: {error}"))
            }
            error => Err(error.to_string()),
        },
    }
}

/// All checksums that the source and the client state.
async fn checksums(peer: &Peer, response: &HeaderMap) -> Result<StatedChecksums, String> {
    let of_source = match StatedChecksums::of_response(response) {
        // Some servers give the checksum only in response to HEAD.
        Some(stated) if stated.is_empty() => peer.checksums().await,
        None => peer.checksums().await.filter(|stated| !stated.is_empty()),
        stated => stated,
    };
    let mut stated =
        of_source.ok_or_else(|| format!("{} states only checksums that cannot be verified", peer.host()))?;
    stated.extend(&peer.request.checksums);
    peer.require(&stated)?;
    Ok(stated)
}

/// The response of the other server as the body of an upload.
struct Download {
    peer: Peer,
    payload: Payload,
    stated: StatedChecksums,
    plan: BodyPlan,
    failure: Option<String>,
}

impl Download {
    async fn advance(&mut self) -> Result<Option<Bytes>, String> {
        let (host, progress) = (self.peer.host(), &self.peer.progress);
        let piece =
            progress.unless_abandoned(self.payload.next(STALL_TIMEOUT)).await?.map_err(
                |fault| match fault {
                    PayloadFault::Stalled => {
                        format!("{host} has stopped sending after {} bytes", progress.bytes())
                    }
                    PayloadFault::Broken => {
                        format!("the connection to {host} broke after {} bytes", progress.bytes())
                    }
                },
            )?;
        progress.add(piece.as_ref().map_or(0, Bytes::len));
        if progress.bytes() > FILE_LEN_MAX { Err(TOO_LARGE.to_owned()) } else { Ok(piece) }
    }

    fn fail(&mut self, reason: String) -> BodyFailed {
        self.failure = Some(reason);
        BodyFailed
    }
}

impl Body for Download {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async { self.advance().await.map_err(|reason| self.fail(reason)) })
    }

    fn plan(&self) -> BodyPlan {
        self.plan
    }

    fn check(&mut self, digests: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        self.stated.check(&digests.into()).map_err(|error| self.fail(error.message.into()))?;
        Ok(digests.checksum.as_ref().map(checksum_record))
    }
}
