//! Reads the plaintext of object versions, whether they are stored encrypted or not.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt};
use mucura_metadata as metadata;
use mucura_metadata::{
    Body, BucketRecord, Encryption, EncryptionMethod, PartPlace, PartRecord, Replication, Seal, VersionRecord,
};
use mucura_types::{BucketId, WriteId};

use crate::body::remote::{Location, RemoteBody, at_other_site};
use crate::encryption::{BodyKey, BodySalt, CustomerKey, DataKey, SealedLayout, SealedSpan, open_sealed};
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::Objects;
use crate::objects::object::{ObjectInfo, ObjectStream};
use crate::objects::replicas::{FarRead, TakenVersion};

/// Reads one version of an object. Clones read the same version.
#[derive(Clone)]
pub struct ObjectReader {
    pub(crate) objects: Arc<Objects>,
    record: Arc<VersionRecord>,
    /// `None` if the version is not encrypted.
    data_key: Option<Arc<DataKey>>,
    /// The body and the name of the version, if its bytes are not on the drives of this site.
    remote: Option<(Arc<dyn RemoteBody>, Arc<TakenVersion>)>,
    /// The name under which other sites may have the version, in case the drives cannot be read.
    replica: Option<Arc<TakenVersion>>,
    /// Whether the cache has counted this request. `None` if it is not to be counted.
    is_counted: Option<Arc<AtomicBool>>,
    /// Where the search for the parts of the version begins. A client that reads slowly would have all of them looked up again
    /// and again.
    place: Arc<Mutex<PartPlace>>,
}

impl Fresh {
    /// A reader of a version. `customer` is the customer's key (SSE-C) in the request.
    ///
    /// # Errors
    /// `WrongKey`: the version is encrypted with a customer's key, and `customer` is not that key. `NoKey`:
    /// its key is wrapped by a site key that this node does not have.
    pub fn reader(
        &self,
        bucket: BucketId,
        key: &str,
        object: &ObjectInfo,
        customer: Option<&CustomerKey>,
    ) -> Result<ObjectReader, StoreError> {
        self.store.objects().reader(bucket, key, object, customer)
    }

    /// As [`Fresh::reader`], but what the drives have lost is read from another site, and the cache learns of the reads.
    pub fn reader_with_replicas(
        &self,
        bucket: &BucketRecord,
        key: &str,
        object: &ObjectInfo,
        customer: Option<&CustomerKey>,
    ) -> Result<ObjectReader, StoreError> {
        let mut reader = self.reader(bucket.id, key, object, customer)?;
        if bucket.replication.as_ref().is_some_and(Replication::has_peers) {
            reader.replica = object.record.body.write().map(|_| taken_version(bucket.id, key, object));
            reader.is_counted = Some(Arc::default());
        }
        Ok(reader)
    }

    /// Streams these parts of an open upload, which has no customer's key.
    pub async fn read_parts(
        &self,
        (bucket, key): (BucketId, &str),
        encryption: Option<&Encryption>,
        parts: Vec<PartRecord>,
    ) -> Result<ObjectStream, StoreError> {
        let objects = self.store.objects().clone();
        let data_key =
            encryption.map(|it| objects.keys.data_key(it, bucket, key, None).map(Arc::new)).transpose()?;
        join(parts.into_iter().map(move |PartRecord { body, seal, size, .. }| {
            let (objects, data_key) = (objects.clone(), data_key.clone());
            async move {
                match data_key {
                    Some(data_key) => open_body(&objects, body, seal, size, 0..size, &data_key).await,
                    None => objects.open_body(body, 0..size, &Mutex::default()).await,
                }
            }
        }))
        .await
    }
}

fn taken_version(bucket: BucketId, key: &str, object: &ObjectInfo) -> Arc<TakenVersion> {
    let (key, owner) = (Bytes::copy_from_slice(key.as_bytes()), object.record.summary.owner);
    Arc::new(TakenVersion { bucket, key, order: object.order, owner })
}

impl Objects {
    pub(crate) fn reader(
        self: &Arc<Self>,
        bucket: BucketId,
        key: &str,
        object: &ObjectInfo,
        customer: Option<&CustomerKey>,
    ) -> Result<ObjectReader, StoreError> {
        let record = Arc::new(object.record.clone());
        let unwrap = |encryption| self.keys.data_key(encryption, bucket, key, customer).map(Arc::new);
        let data_key = record.attributes.encryption.as_ref().map(unwrap).transpose()?;
        let remote = match Location::of(&record.body) {
            Location::Remote(body) => Some((body, taken_version(bucket, key, object))),
            Location::Inline(_) | Location::Chunks(_) | Location::Parts(_) => None,
        };
        Ok(ObjectReader {
            objects: self.clone(),
            record,
            data_key,
            remote,
            replica: None,
            is_counted: None,
            place: Arc::default(),
        })
    }
}

impl ObjectReader {
    /// Streams the bytes `range` of the version, which must lie within its size.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`; later the stream may give the same.
    pub fn open(&self, range: Range<u64>) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        let (Some(is_counted), Ok(sites)) = (&self.is_counted, self.objects.remote.other_sites()) else {
            return self.open_with_replica(range);
        };
        let is_first = !is_counted.swap(true, Ordering::Relaxed);
        let Some((_, version)) = &self.remote else {
            self.record
                .body
                .write()
                .filter(|_| is_first)
                .into_iter()
                .for_each(|body| sites.note_local_read(body));
            return self.open_with_replica(range);
        };
        Box::pin(async move {
            let read = FarRead {
                len: range.end.saturating_sub(range.start),
                size: self.record.summary.size,
                is_first,
            };
            if sites.note_far_read(version, read).await
                && let Some(local) = self.with_local_data(version).await?
            {
                return local.open(range).await;
            }
            self.open_with_replica(range).await
        })
    }

    /// A reader of the same version, if its data has arrived since this one was made.
    async fn with_local_data(&self, version: &Arc<TakenVersion>) -> Result<Option<Self>, StoreError> {
        let TakenVersion { bucket, key, order, .. } = TakenVersion::clone(version);
        let found = self
            .objects
            .metadata
            .look_up(move |view| metadata::version_at(view, bucket, &key, order))
            .await?;
        Ok(found.filter(|it| it.body.write().is_some()).map(|VersionRecord { body, .. }| Self {
            record: Arc::new(VersionRecord { body, ..VersionRecord::clone(&self.record) }),
            remote: None,
            replica: Some(version.clone()),
            is_counted: Some(Arc::default()),
            ..self.clone()
        }))
    }

    fn open_with_replica(&self, range: Range<u64>) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        let Some(version) = &self.replica else { return self.open_first_choice(range) };
        Box::pin(async move {
            match self.open_first_choice(range.clone()).await {
                Err(error @ StoreError::NotEnoughShards { .. }) => {
                    let replica = Self { remote: Some((at_other_site(), version.clone())), ..self.clone() };
                    replica.open_first_choice(range).await.map_err(|_| error)
                }
                opened => opened,
            }
        })
    }

    fn open_first_choice(&self, range: Range<u64>) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        Box::pin(async move {
            let record = &self.record;
            let end = range.end.min(record.summary.size);
            let range = range.start.min(end)..end;
            let method = record.attributes.encryption.as_ref().map(|encryption| &encryption.method);
            if let (Some(EncryptionMethod::SseC { .. }), Some(data_key)) = (method, &self.data_key)
                && self.remote.as_ref().is_some_and(|(body, _)| !body.is_held())
            {
                return self.open_at_other_site(range, data_key).await;
            }
            if let Some((body, version)) = &self.remote
                && let Some(plain) = body.open_plain(&self.objects.remote, version, range.clone())
            {
                return plain.await;
            }
            let Some(data_key) = &self.data_key else {
                return self.objects.open_body(record.body.clone(), range, &self.place).await;
            };
            match &record.body {
                Body::Parts(upload) => self.open_parts(*upload, range, data_key).await,
                body => {
                    open_body(&self.objects, body.clone(), record.seal, record.summary.size, range, data_key)
                        .await
                }
            }
        })
    }

    /// Streams a range of a version that was uploaded in parts, each of which is encrypted by itself.
    async fn open_parts(
        &self,
        upload: WriteId,
        range: Range<u64>,
        data_key: &Arc<DataKey>,
    ) -> Result<ObjectStream, StoreError> {
        let from = *self.place.lock().unwrap_or_else(PoisonError::into_inner);
        let (parts, place) =
            self.objects.metadata.read(move |view| metadata::parts_within(view, upload, range, from)).await?;
        *self.place.lock().unwrap_or_else(PoisonError::into_inner) = place;
        let (objects, data_key) = (self.objects.clone(), data_key.clone());
        join(parts.into_iter().map(move |(part, within)| {
            let (objects, data_key) = (objects.clone(), data_key.clone());
            async move { open_body(&objects, part.body, part.seal, part.size, within, &data_key).await }
        }))
        .await
    }

    /// The parts of a multipart version with the numbers under which they were uploaded, if only another site has them.
    ///
    /// # Errors
    /// `Elsewhere`: no site that has the version can be reached.
    pub async fn parts_at_other_site(&self) -> Result<Option<Vec<(u16, PartRecord)>>, StoreError> {
        let is_multipart = self.record.summary.etag.parts.is_some();
        let Some((body, version)) = self.remote.as_ref().filter(|(body, _)| is_multipart && !body.is_held())
        else {
            return Ok(None);
        };
        let (bodies, _) = body.open_bodies(&self.objects.remote, version, 0, u64::MAX).await?;
        Ok(Some(bodies.into_iter().filter_map(|body| body.part).collect()))
    }

    /// Streams a range of a version that is encrypted with a customer's key and has not arrived from another site. That
    /// site sends the encrypted bytes, so the key stays at this one.
    async fn open_at_other_site(
        &self,
        range: Range<u64>,
        data_key: &Arc<DataKey>,
    ) -> Result<ObjectStream, StoreError> {
        let (body, version) = self.remote.clone().ok_or(StoreError::Elsewhere)?;
        let bodies = match self.parts_at_other_site().await? {
            Some(parts) => parts.into_iter().map(|(number, part)| (number, part.seal, part.size)).collect(),
            None => vec![(0, self.record.seal, self.record.summary.size)],
        };
        let (mut wanted, mut start) = (Vec::new(), 0_u64);
        for (number, seal, size) in bodies {
            let within = range.start.saturating_sub(start)..range.end.saturating_sub(start).min(size);
            if !within.is_empty() {
                wanted.push((number.saturating_sub(1), sealed_span(seal, size, within, data_key)?));
            }
            start = start.saturating_add(size);
        }
        let objects = self.objects.clone();
        join(wanted.into_iter().map(move |(after, (span, key))| {
            let (objects, body, version) = (objects.clone(), body.clone(), version.clone());
            async move {
                let Range { start, end } = span.sealed();
                let (_, sealed) = body.open_bodies(&objects.remote, &version, after, start).await?;
                let sealed = first_bytes(sealed, end - start);
                open_sealed(sealed, Arc::new(key), span, objects.chunks.blocking.clone()).await
            }
        }))
        .await
    }
}

/// Joins the streams of consecutive parts, each of which is opened when it is reached.
async fn join<F>(mut parts: impl Iterator<Item = F> + Send + 'static) -> Result<ObjectStream, StoreError>
where
    F: Future<Output = Result<ObjectStream, StoreError>> + Send + 'static,
{
    // Open the first part before this returns: if it cannot be read, the client gets an error status.
    let Some(first) = parts.next() else { return Ok(Box::pin(stream::empty())) };
    let first = first.await?;
    let rest = stream::iter(parts)
        .then(|part| async move { part.await.unwrap_or_else(|error| Box::pin(stream::iter([Err(error)]))) });
    Ok(Box::pin(first.chain(rest.flatten())))
}

/// Ends a stream after `len` bytes.
pub(crate) fn first_bytes(bytes: ObjectStream, len: u64) -> ObjectStream {
    Box::pin(stream::try_unfold((bytes, len), |(mut bytes, left)| async move {
        if left == 0 {
            return Ok(None);
        }
        let mut piece = bytes.next().await.ok_or(StoreError::Elsewhere)??;
        piece.truncate(usize::try_from(left).unwrap_or(usize::MAX));
        let left = left - piece.len() as u64;
        Ok(Some((piece, (bytes, left))))
    }))
}

/// Streams the plaintext `range` of a body that is stored encrypted; its plaintext has `size` bytes.
async fn open_body(
    objects: &Arc<Objects>,
    body: Body,
    seal: Option<Seal>,
    size: u64,
    range: Range<u64>,
    data_key: &DataKey,
) -> Result<ObjectStream, StoreError> {
    let (span, key) = sealed_span(seal, size, range, data_key)?;
    let sealed = objects.open_body(body, span.sealed(), &Mutex::default()).await?;
    open_sealed(sealed, Arc::new(key), span, objects.chunks.blocking.clone()).await
}

/// Finds the encrypted bytes that hold the plaintext `range` of a body, and the key that decrypts them.
fn sealed_span(
    seal: Option<Seal>,
    size: u64,
    range: Range<u64>,
    data_key: &DataKey,
) -> Result<(SealedSpan, BodyKey), StoreError> {
    let contradiction = || StoreError::internal("the metadata of an encrypted object is inconsistent");
    let seal = seal.ok_or_else(contradiction)?;
    let layout = SealedLayout::of_plain(size).filter(|layout| layout.sealed_len() == seal.stored);
    let span = layout.and_then(|layout| layout.span(range)).ok_or_else(contradiction)?;
    let key = BodyKey::derive(data_key, BodySalt(seal.salt)).map_err(StoreError::internal)?;
    Ok((span, key))
}
