//! Uploads an object to another server.

use axum::body::Body;
use futures_util::{TryFutureExt as _, TryStreamExt as _};
use http::{HeaderMap, HeaderValue, Method, header};
use mucura_s3::front_end::{Call, Failure, Step, checksums, encryption, paced};
use mucura_s3_wire::dav::KnownChecksums;
use mucura_s3_wire::request::OperationName;
use mucura_store::{ObjectReader, Pacer};

use super::Transfer;
use super::remote::Peer;

/// The object that is sent.
struct Upload {
    reader: ObjectReader,
    size: u64,
    checksums: KnownChecksums,
    pacer: Option<Pacer>,
}

/// Authorises the copy as a GetObject.
pub(super) async fn prepare(
    call: &Call<'_>,
    (bucket, key): (&str, &str),
    peer: Peer,
    may_overwrite: bool,
) -> Result<Transfer, Failure> {
    let step = Step::new(call, OperationName::GetObject, bucket, key);
    let (call, _, subject) = step.authorise().await?;
    let object = subject.object()?;
    let record = &object.info.record;
    let customer = encryption::of_read(&call.facts.head, record.attributes.encryption.as_ref())?;
    let reader =
        call.fresh.reader_with_replicas(&object.bucket.record, key, &object.info, customer.as_ref())?;
    let upload = Upload {
        reader,
        size: record.summary.size,
        checksums: checksums::known(&record.summary),
        pacer: call.incoming.sender.pacer(),
    };
    peer.request.checksums.check(&upload.checksums)?;
    Ok(Box::pin(push(upload, peer, may_overwrite)))
}

async fn push(upload: Upload, peer: Peer, may_overwrite: bool) -> Result<(), String> {
    let mut headers = HeaderMap::from_iter([(header::CONTENT_LENGTH, HeaderValue::from(upload.size))]);
    if !may_overwrite {
        // Not every server knows the condition.
        if peer.send(Method::HEAD, &HeaderMap::new(), &Body::empty).await?.status().is_success() {
            return Err("the destination exists, and Overwrite is F".to_owned());
        }
        headers.insert(header::IF_NONE_MATCH, HeaderValue::from_static("*"));
    }
    if upload.size > 0 {
        // dCache and EOS redirect an upload to a disk server before they take its body.
        headers.insert(header::EXPECT, HeaderValue::from_static("100-continue"));
    }
    let body = || {
        let (reader, size, progress) = (upload.reader.clone(), upload.size, peer.progress.clone());
        progress.restart();
        let bytes = async move { reader.open_for_client(0..size).await }.try_flatten_stream();
        let counted =
            paced(Box::pin(bytes), upload.pacer.clone()).inspect_ok(move |piece| progress.add(piece.len()));
        Body::from_stream(
            counted.inspect_err(|error| tracing::warn!(%error, "the source of a copy cannot be read")),
        )
    };
    let status = peer.send(Method::PUT, &headers, &body).await?.status();
    if !status.is_success() {
        return Err(peer.unexpected(&Method::PUT, status));
    }
    if peer.progress.bytes() != upload.size {
        return Err(format!("{} reported success before it had the whole file", peer.host()));
    }
    let stated = peer.checksums().await.unwrap_or_default().among(&upload.checksums);
    peer.require(&stated)?;
    stated.check(&upload.checksums).map_err(|error| error.message.into())
}
