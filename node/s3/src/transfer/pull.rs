//! Downloads a file from another server into an object.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use http::{Method, StatusCode, header};
use mucura_metadata::Checksum;
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::dav::adler32_of;
use mucura_s3_wire::request::{OBJECT_PART_LEN_MAX, Operation, OperationName};
use mucura_store::{
    Body, BodyFailed, BodyPlan, BodySize, Digests, Pacer, PutObjectRequest, Store, StoreError,
};

use super::Transfer;
use super::remote::{Peer, STALL_TIMEOUT, compare};
use crate::body::payload::{Payload, PayloadFault};
use crate::errors::Failure;
use crate::object::put_object;
use crate::request::call::Call;
use crate::request::step::Step;

const TOO_LARGE: &str = "the file is larger than 5 GiB";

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
    let adler32 = match adler32_of(&head.headers) {
        // Some servers give the checksum only in response to HEAD.
        None => peer.adler32().await?,
        given => given,
    };
    let size = match http_body::Body::size_hint(&body).exact() {
        Some(size) if size > OBJECT_PART_LEN_MAX => return Err(TOO_LARGE.to_owned()),
        Some(size) => BodySize::Exact(size),
        None if adler32.is_some() || head.headers.contains_key(header::TRANSFER_ENCODING) => {
            BodySize::AtMost(OBJECT_PART_LEN_MAX)
        }
        None => return Err(format!("{} gives neither a length nor a checksum", peer.host())),
    };
    let mut payload = Payload::new(body, &head.headers);
    payload.pace(pacer);
    let mut download = Download { peer, payload, adler32, failure: None };
    match (store.put_object(PutObjectRequest { size, ..put }, &mut download).await, download.failure) {
        (Ok(_), _) => Ok(()),
        (Err(StoreError::Body), Some(reason)) => Err(reason),
        (Err(error), _) => Err(Failure::from(error).into_s3().to_string()),
    }
}

/// The response of the other server as the body of an upload.
struct Download {
    peer: Peer,
    payload: Payload,
    adler32: Option<u32>,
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
        if progress.bytes() > OBJECT_PART_LEN_MAX { Err(TOO_LARGE.to_owned()) } else { Ok(piece) }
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
        BodyPlan::default()
    }

    fn check(&mut self, digests: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        compare(self.adler32, digests.sums.ok_or(BodyFailed)?.adler32.0)
            .map_err(|reason| self.fail(reason))?;
        Ok(None)
    }
}
