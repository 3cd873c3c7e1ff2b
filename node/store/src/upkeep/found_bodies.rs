//! Brings back objects that were written after the copy from which a site was rebuilt, by what their shards say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::{
    Attributes, EncryptionMethod, FoundObject, FoundWhat, Origin, RebuildRecord, Rejection, VersionRecord,
    Versioning, View, WriteCondition, bucket_by_id, is_incomplete, missing_body, newest_version,
};
use mucura_types::{ChunkId, Order, Timestamp, WriteId};
use tokio::time::Instant;

use crate::body::note::{BodyNote, BodyOf};
use crate::body::read::BlobPlace;
use crate::body::request_body::BodySize;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::write::Label;
use crate::encryption::encrypted::SealWith;
use crate::encryption::{BodyKey, BodySalt, SealedLayout, open_sealed};
use crate::error::StoreError;
use crate::objects::object::{CopySource, ObjectStream, PutObjectRequest};
use crate::shards::ShardRef;
use crate::site::topology::Topology;
use crate::upkeep::find_shards::{Holders, ShardFinder};
use crate::work::StepFailed;

/// How often an object is tried that cannot be brought back now, as when drives are full, before others get their turn.
const TRIES: u32 = 3;
const REMOVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Chunks that the metadata does not know, by write and number.
#[derive(Clone, Default)]
pub(crate) struct Strays(BTreeMap<WriteId, BTreeMap<u32, Holders>>);

/// What a write that the metadata does not know turns out to be.
pub(crate) enum Stray {
    Body(Box<FoundBody>),
    /// A part of an object of which the shards do not say enough.
    Unknown(FoundObject),
}

/// A whole body that the metadata does not know.
pub(crate) struct FoundBody {
    pub(super) write: WriteId,
    pub(super) label: Label,
    pub(super) places: FoundPlaces,
    pub(super) tries: u32,
}

pub(super) enum FoundPlaces {
    Chunks(Vec<ChunkPlace>),
    Blobs(Vec<BlobPlace>),
}

/// What became of an object that was to be brought back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Brought {
    Back,
    /// Its key has a newer version, or the object itself.
    Replaced,
    /// Another site may have it, drives are full, or its bucket is importing again.
    Later,
    Never,
}

/// Whether the same would come of every other try.
fn is_final(error: &StoreError) -> bool {
    match error {
        StoreError::Rejected(rejection) => !matches!(
            rejection,
            Rejection::SessionEnded
                | Rejection::WriteSessionEnded
                | Rejection::SequenceForgotten
                | Rejection::BucketMoves
                | Rejection::Importing
        ),
        StoreError::WrongKey | StoreError::Internal { .. } => true,
        _ => false,
    }
}

impl Strays {
    pub(crate) fn add(&mut self, chunks: BTreeMap<ChunkId, Holders>) {
        for (id, holders) in chunks {
            self.0.entry(id.write).or_default().insert(id.number, holders);
        }
    }

    /// Takes out the writes before this one, of which no more chunks will come.
    pub(crate) fn take_before(&mut self, end: WriteId) -> Self {
        let rest = self.0.split_off(&end);
        Self(std::mem::replace(&mut self.0, rest))
    }
}

impl FoundBody {
    pub(crate) fn begun(&self) -> Timestamp {
        self.label.note.begun
    }

    pub(crate) fn write(&self) -> WriteId {
        self.write
    }

    /// The write that first stored the body. The original and a moved copy of it may both be found.
    pub(crate) fn origin(&self) -> WriteId {
        match self.label.note.of {
            BodyOf::Moved { body, .. } => body,
            _ => self.write,
        }
    }

    pub(crate) fn object(&self, what: FoundWhat) -> FoundObject {
        FoundObject { what, bucket: self.label.bucket, key: self.label.key.clone().into() }
    }

    pub(super) fn stored_bytes(&self) -> u64 {
        match &self.places {
            FoundPlaces::Chunks(places) => places.iter().map(|place| place.layout.len()).sum(),
            FoundPlaces::Blobs(places) => places.iter().map(|place| u64::from(place.record.len)).sum(),
        }
    }

    /// Whether all of it is there. It is not if the upload broke off.
    pub(super) fn is_whole(&self) -> bool {
        let note = &self.label.note;
        let stored = match note.salt {
            None => note.size,
            Some(_) => note.size.and_then(SealedLayout::of_plain).map(SealedLayout::sealed_len),
        };
        stored == Some(self.stored_bytes())
    }
}

impl ShardFinder {
    /// Finds out what writes are that the metadata does not know. An upload that broke off is nothing: nobody was told that it
    /// is stored.
    pub(crate) async fn read_strays(
        &self,
        strays: Strays,
        topology: &Topology,
        state: &RebuildRecord,
    ) -> Result<Vec<Stray>, StepFailed> {
        let mut found = Vec::new();
        for (write, chunks) in strays.0.into_iter().filter(|(write, _)| state.may_lack(write.session)) {
            let Some(body) = self.read_stray(write, chunks, topology).await? else { continue };
            match body.label.note.of {
                BodyOf::Moved { .. } => found.extend(self.take_moved(body, state).await?),
                BodyOf::Object(_) if body.is_whole() => found.push(Stray::Body(Box::new(body))),
                BodyOf::Object(_) if body.label.note.size.is_none() => {
                    found.push(Stray::Unknown(body.object(FoundWhat::Unknown)));
                }
                BodyOf::Part { .. } => found.push(Stray::Unknown(body.object(FoundWhat::Unknown))),
                BodyOf::Object(_) | BodyOf::OtherSite => {}
            }
        }
        Ok(found)
    }

    async fn read_stray(
        &self,
        write: WriteId,
        chunks: BTreeMap<u32, Holders>,
        topology: &Topology,
    ) -> Result<Option<FoundBody>, StepFailed> {
        let (mut first, mut places) = (None, Vec::new());
        for (expected, (number, holders)) in (0..).zip(chunks) {
            let chunk = ChunkId { write, number };
            let Some(header) = self.any_header(chunk, &holders, topology).await? else { return Ok(None) };
            let profile = header.layout.profile();
            if number != expected || holders.len() < profile.data() {
                return Ok(None);
            }
            let target = |position: usize| {
                let drives = holders.get(&u8::try_from(position).ok()?)?;
                drives.iter().find_map(|drive| topology.target(*drive))
            };
            let targets = (0..profile.shards()).map(target).collect();
            places.push(ChunkPlace { chunk, layout: header.layout, targets });
            first.get_or_insert(header);
        }
        let Some(header) = first else { return Ok(None) };
        let Ok(note) = BodyNote::decode(&header.note) else { return Ok(None) };
        let label = Label { bucket: header.bucket, owner: header.owner, key: header.key, note, class: None };
        Ok(Some(FoundBody { write, label, places: FoundPlaces::Chunks(places), tries: 0 }))
    }

    /// Stores a body anew as the object that it was, unless its key has a newer version.
    ///
    /// # Errors
    /// It may succeed later.
    pub(crate) async fn bring_back(
        &self,
        body: &mut FoundBody,
        state: &RebuildRecord,
    ) -> Result<Brought, StepFailed> {
        let (bucket, key) = (body.label.bucket, body.label.key.clone());
        let read = move |view: &dyn View| {
            let Some(record) = bucket_by_id(view, bucket)? else { return Ok(None) };
            let newest = newest_version(view, bucket, key.as_bytes())?;
            let lacks_bytes = match &newest {
                Some((order, _)) => {
                    missing_body(view, bucket, *order)?.is_some_and(|missing| !missing.is_given_up)
                }
                None => false,
            };
            Ok(Some((record, is_incomplete(view, bucket)? || lacks_bytes, newest)))
        };
        let Some((record, waits, newest)) = self.metadata.read(read).await? else {
            return Ok(Brought::Never);
        };
        if waits {
            return Ok(Brought::Later);
        }
        let is_newer = |(order, version): (Order, VersionRecord)| {
            state.is_newer(order, version.summary.modified, body.begun())
        };
        if newest.is_some_and(is_newer) {
            if record.versioning == Versioning::Never {
                // Else another search would bring it back once a client has deleted what replaced it.
                self.remove_found(body).await;
            }
            return Ok(Brought::Replaced);
        }
        body.tries += 1;
        let (bucket, key) = (body.label.bucket, body.label.key.clone());
        match self.store_again(body).await {
            Ok(()) => {
                self.remove_found(body).await;
                tracing::info!(%bucket, key, "recovered an object that is newer than the copy");
                Ok(Brought::Back)
            }
            // A client has written the key meanwhile.
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) => Ok(Brought::Replaced),
            Err(error) if is_final(&error) => {
                tracing::warn!(%bucket, key, %error, "an object that is newer than the copy cannot be recovered");
                Ok(Brought::Never)
            }
            // The others must not wait for it.
            Err(_) if body.tries.is_multiple_of(TRIES) => Ok(Brought::Later),
            Err(error) => Err(error.into()),
        }
    }

    /// Removes the shards of a body that is stored anew. Those on drives that do not answer are garbage later.
    async fn remove_found(&self, body: &FoundBody) {
        // A rebuilt site deletes no blobs: they are swept after an operator has claimed their back end.
        let FoundPlaces::Chunks(chunks) = &body.places else { return };
        for ChunkPlace { chunk, targets, .. } in chunks {
            for (position, target) in (0u8..).zip(targets) {
                let Some(target) = target else { continue };
                let shard = ShardRef { chunk: *chunk, position };
                let removed = self
                    .objects
                    .chunks
                    .shards
                    .remove(*target, vec![shard], Instant::now() + REMOVE_TIMEOUT)
                    .await;
                if let Err(fault) = removed {
                    tracing::debug!(?shard, %fault, "remove a shard of a recovered object");
                }
            }
        }
    }

    pub(super) async fn open_stored(&self, body: &FoundBody) -> Result<ObjectStream, StoreError> {
        match &body.places {
            FoundPlaces::Chunks(places) => self.objects.open_chunks(places.clone()).await,
            FoundPlaces::Blobs(places) => self.objects.open_blobs(places).await,
        }
    }

    async fn store_again(&self, body: &FoundBody) -> Result<(), StoreError> {
        let (header, note) = (&body.label, &body.label.note);
        let (Some(attributes), Some(size)) = (note.of.attributes(), note.size) else {
            return Err(StoreError::internal("the note of a shard is inconsistent"));
        };
        let stored = self.open_stored(body).await?;
        let (stream, seal) = self.open_found(stored, header, note.salt, size, attributes).await?;
        let request = PutObjectRequest {
            bucket: header.bucket,
            key: header.key.clone(),
            owner: header.owner,
            size: BodySize::Exact(size),
            attributes: Attributes { encryption: None, ..attributes.clone() },
            condition: WriteCondition::default(),
            origin: Origin::default(),
            seal,
        };
        let mut source = CopySource::new(stream, None);
        let stored = self.objects.store_object(request, Some(note.begun), &mut source).await;
        stored.map(drop).map_err(|error| source.take_error().unwrap_or(error))
    }

    /// Streams the plaintext of a found body, and tells how it is to be sealed again.
    async fn open_found(
        &self,
        stored: ObjectStream,
        header: &Label,
        salt: Option<[u8; 16]>,
        size: u64,
        attributes: &Attributes,
    ) -> Result<(ObjectStream, Option<SealWith>), StoreError> {
        let (Some(encryption), Some(salt)) = (&attributes.encryption, salt) else {
            return Ok((stored, None));
        };
        let seal = match &encryption.method {
            EncryptionMethod::SseS3 => SealWith::Site,
            EncryptionMethod::SseKms { key_id } => SealWith::Kms { key_id: key_id.clone() },
            // Only the customer has the key.
            EncryptionMethod::SseC { .. } => return Err(StoreError::WrongKey),
        };
        let data_key = self.objects.keys.data_key(encryption, header.bucket, &header.key, None)?;
        let key = BodyKey::derive(&data_key, BodySalt(salt)).map_err(StoreError::internal)?;
        let span = SealedLayout::of_plain(size).and_then(|layout| layout.span(0..size));
        let span = span.ok_or_else(|| StoreError::internal("the size of an encrypted object is invalid"))?;
        let plain = open_sealed(stored, Arc::new(key), span, self.objects.chunks.blocking.clone()).await?;
        Ok((plain, Some(seal)))
    }
}
