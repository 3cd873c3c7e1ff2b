//! The operation GetObjectTorrent.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use mucura_access::policy::Action;
use mucura_s3_wire::request::OBJECT_PART_LEN_MAX;
use mucura_s3_wire::torrent::{PieceHasher, metainfo};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectReader;
use mucura_types::{BucketId, Order};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::access::grant::{Granted, Object};
use crate::answer::Answer;
use crate::errors::Failure;
use crate::object::encryption;
use crate::request::call::Call;

/// The hashes of one object take at most 40 KiB.
const CACHED_OBJECTS_MAX: usize = 256;
/// Anybody can ask for a torrent, and hashing reads the whole object, so a node hashes one at a time.
const HASHED_AT_ONCE: usize = 1;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(30);

/// The piece hashes of the versions whose torrents this node has made last.
pub(crate) struct PieceCache {
    hashes: Mutex<VecDeque<((BucketId, Order), Bytes)>>,
    turns: Semaphore,
}

impl Default for PieceCache {
    fn default() -> Self {
        Self { hashes: Mutex::default(), turns: Semaphore::new(HASHED_AT_ONCE) }
    }
}

impl PieceCache {
    fn lock(&self) -> MutexGuard<'_, VecDeque<((BucketId, Order), Bytes)>> {
        self.hashes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn get(&self, version: (BucketId, Order)) -> Option<Bytes> {
        self.lock().iter().find(|(cached, _)| *cached == version).map(|(_, hashes)| hashes.clone())
    }

    fn insert(&self, version: (BucketId, Order), hashes: Bytes) {
        let mut all = self.lock();
        all.truncate(CACHED_OBJECTS_MAX - 1);
        all.push_front((version, hashes));
    }
}

pub(crate) async fn get(call: &Call<'_>, object: Granted<Object>) -> Result<Answer, Failure> {
    let action = if object.version.is_some() { Action::GetObjectVersion } else { Action::GetObject };
    if !call.is_open_to_all(&object, action)? {
        let message =
            "Access Denied: only public objects have a torrent, as its clients download without a key.";
        return Err(S3Error::with_message(ErrorCode::AccessDenied, message).into());
    }
    let size = object.info.record.summary.size;
    if size > OBJECT_PART_LEN_MAX {
        let message = "Torrent creation is not supported for objects larger than 5 GiB.";
        return Err(S3Error::with_message(ErrorCode::InvalidRequest, message).into());
    }
    // A torrent that names its version stays valid when the key is overwritten.
    let mut seed = call.incoming.url();
    if object.bucket.keeps_versions() && call.is_open_to_all(&object, Action::GetObjectVersion)? {
        seed.push_str(&format!("?versionId={}", object.info.version_id()));
    }
    let torrent = metainfo(&object.key, size, &pieces(call, &object).await?, &seed);
    Ok(Answer::typed("application/x-bittorrent", torrent.ok_or(ErrorCode::InternalError)?))
}

async fn pieces(call: &Call<'_>, object: &Object) -> Result<Bytes, Failure> {
    let Object { bucket, key, info, .. } = object;
    if encryption::of_read(&call.facts.head, info.record.attributes.encryption.as_ref())?.is_some() {
        let message = "Objects that are encrypted with a customer's key have no torrent.";
        return Err(S3Error::with_message(ErrorCode::InvalidRequest, message).into());
    }
    let (cache, version) = (&call.shared.pieces, (bucket.record.id, info.order));
    if let Some(hashes) = cache.get(version) {
        return Ok(hashes);
    }
    let _turn = timeout(QUEUE_TIMEOUT, cache.turns.acquire()).await.map_err(|_| ErrorCode::SlowDown)?;
    if let Some(hashes) = cache.get(version) {
        return Ok(hashes);
    }
    let reader = call.fresh.reader_with_replicas(&bucket.record, key, info, None)?;
    let hashes = hash(call, reader, info.record.summary.size).await?;
    cache.insert(version, hashes.clone());
    Ok(hashes)
}

async fn hash(call: &Call<'_>, reader: ObjectReader, size: u64) -> Result<Bytes, Failure> {
    let (mut stream, mut hasher) = (reader.open(0..size).await?, PieceHasher::new(size));
    while let Some(bytes) = stream.try_next().await? {
        let update = move || {
            hasher.update(&bytes);
            hasher
        };
        hasher = call.shared.compute(update).await?;
    }
    Ok(hasher.finish().into())
}
