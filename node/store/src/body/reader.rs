//! Reads the plaintext of object versions, whether they are stored encrypted or not.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt};
use mucura_metadata as metadata;
use mucura_metadata::{Body, PartPlace, Seal, VersionRecord};
use mucura_types::{BucketId, WriteId};

use crate::body::remote::{Location, RemoteBody};
use crate::encryption::{BodyKey, BodySalt, CustomerKey, DataKey, SealedLayout, open_sealed};
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::Objects;
use crate::objects::object::{ObjectInfo, ObjectStream};
use crate::objects::replicas::TakenVersion;

/// Reads one version of an object. Clones read the same version.
#[derive(Clone)]
pub struct ObjectReader {
    pub(crate) objects: Arc<Objects>,
    record: Arc<VersionRecord>,
    /// `None` if the version is not encrypted.
    data_key: Option<Arc<DataKey>>,
    /// The body and the name of the version, if its bytes are not on the drives of this site.
    remote: Option<(Arc<dyn RemoteBody>, Arc<TakenVersion>)>,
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
            Location::Remote(body) => {
                let (key, owner) = (Bytes::copy_from_slice(key.as_bytes()), record.summary.owner);
                Some((body, Arc::new(TakenVersion { bucket, key, order: object.order, owner })))
            }
            Location::Inline(_) | Location::Chunks(_) | Location::Parts(_) => None,
        };
        Ok(ObjectReader { objects: self.clone(), record, data_key, remote, place: Arc::default() })
    }
}

impl ObjectReader {
    /// Streams the bytes `range` of the version, which must lie within its size.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`; later the stream may give the same.
    pub fn open(&self, range: Range<u64>) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        Box::pin(async move {
            let record = &self.record;
            let end = range.end.min(record.summary.size);
            let range = range.start.min(end)..end;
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
        let mut opened = parts.into_iter().map(move |(part, within)| {
            let (objects, data_key) = (objects.clone(), data_key.clone());
            async move { open_body(&objects, part.body, part.seal, part.size, within, &data_key).await }
        });
        // Open the first part before this returns: if it cannot be read, the client gets an error status.
        let Some(first) = opened.next() else { return Ok(Box::pin(stream::empty())) };
        let first = first.await?;
        let rest = stream::iter(opened).then(|part| async move {
            part.await.unwrap_or_else(|error| Box::pin(stream::iter([Err(error)])))
        });
        Ok(Box::pin(first.chain(rest.flatten())))
    }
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
    let contradiction = || StoreError::internal("the record of a sealed body contradicts itself");
    let seal = seal.ok_or_else(contradiction)?;
    let layout = SealedLayout::of_plain(size).filter(|layout| layout.sealed_len() == seal.stored);
    let span = layout.and_then(|layout| layout.span(range)).ok_or_else(contradiction)?;
    let key = BodyKey::derive(data_key, BodySalt(seal.salt)).map_err(StoreError::internal)?;
    let sealed = objects.open_body(body, span.sealed(), &Mutex::default()).await?;
    open_sealed(sealed, Arc::new(key), span, objects.chunks.blocking.clone()).await
}
