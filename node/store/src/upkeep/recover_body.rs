//! Makes a found body a version again, or reports why that is not possible.
//!
//! The body is read once for its checksums, and stays where it is. The metadata decides on its place among the versions.

use std::ops::RangeInclusive;
use std::sync::Arc;

use futures_util::StreamExt as _;
use mucura_metadata::imports::{self, ImportState};
use mucura_metadata::placement::is_live;
use mucura_metadata::rename::renamed_without_data;
use mucura_metadata::search::{Fate, Finding, date_above_recovered, versions_since};
use mucura_metadata::{
    Attributes, ChunkRecord, ETag, EncryptionMethod, ExecuteError, NewCopy, NoteFindings, Origin,
    RecoverVersion, Rejection, Seal, VersionRecord, VersionSummary, View, Written, bucket_name,
    is_incomplete, rebuild, recovery,
};
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan};
use mucura_types::{Order, SiteId};
use tokio::time::Instant;

use crate::body::digest::Sums;
use crate::body::note::{BodyNote, BodyOf};
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::write::Label;
use crate::encryption::{BodyKey, BodySalt, KeyContext, SealedLayout, WrappedKey, open_sealed};
use crate::error::StoreError;
use crate::objects::object::ObjectStream;
use crate::site::topology::Topology;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder, place};
use crate::upkeep::found_bodies::{FoundBody, FoundPlaces};

/// How often a body that cannot be read or stored is tried before it is reported.
const TRIES: u32 = 3;
const ERROR_CHARS_MAX: usize = 250;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    /// The body is stored or reported.
    Done,
    /// Its bucket is importing again, or is still being compared with other sites.
    Later,
}

pub(super) fn failed(error: &StoreError) -> Fate {
    Fate::Failed(error.to_string().chars().take(ERROR_CHARS_MAX).collect())
}

/// Why a body cannot become a version, as far as its note shows.
fn obstacle(body: &FoundBody) -> Option<Fate> {
    let note = &body.label.note;
    let encryption = note.of.attributes().and_then(|attributes| attributes.encryption.as_ref());
    match note.of {
        BodyOf::Part { .. } | BodyOf::Moved { attributes: None, .. } => Some(Fate::Part),
        BodyOf::OtherSite => Some(Fate::Copy),
        _ if note.size.is_none() => Some(Fate::UnknownSize),
        _ if !body.is_whole() => Some(Fate::Incomplete),
        _ => encryption
            .filter(|it| matches!(it.method, EncryptionMethod::SseC { .. }))
            .map(|_| Fate::CustomerKey),
    }
}

/// Why a moved copy must not become a version. Its note has the date of its version.
fn obstacle_of_moved(
    view: &dyn View,
    label: &Label,
    was_sent_again: bool,
) -> Result<Option<Fate>, ExecuteError> {
    let (BodyOf::Moved { .. }, Some(rebuild)) = (&label.note.of, rebuild(view)?) else { return Ok(None) };
    let unfinished = imports::progress(view, label.bucket)?
        .filter(|progress| !matches!(progress.state, ImportState::Finished(at) if at < rebuild.begun));
    let date = label.note.begun;
    Ok(match unfinished {
        // Only another pass of the import can put an imported version in its place.
        Some(import) => (was_sent_again || date < rebuild.copied.max(import.begun)).then_some(Fate::Copy),
        None => (date < rebuild.copied).then_some(Fate::RemovedBeforeCopy),
    })
}

/// The changes of this site that its metadata has lost, and that came after the beginning of an upload.
fn lost_changes(view: &dyn View, note: &BodyNote) -> Result<RangeInclusive<u64>, ExecuteError> {
    let recovery = recovery(view)?;
    Ok(note.after.unwrap_or(0).max(recovery.last).saturating_add(1)..=recovery.through)
}

/// Whether a linked site or an import has sent a version that fits the note of a body whose checksum is not known.
pub(super) fn was_sent_again(view: &dyn View, own: SiteId, label: &Label) -> Result<bool, ExecuteError> {
    let (note, lost) = (&label.note, lost_changes(view, &label.note)?);
    let is_import = imports::progress(view, label.bucket)?.is_some();
    let fits = |(order, version): &(Order, VersionRecord)| {
        let (summary, was_lost) = (&version.summary, order.site == own && lost.contains(&order.sequence));
        !summary.delete_marker
            && match note.of {
                BodyOf::OtherSite => order.site != own || (is_import && note.size == Some(summary.size)),
                BodyOf::Moved { .. } => summary.modified == note.begun,
                BodyOf::Part { .. } => was_lost && summary.etag.parts.is_some(),
                BodyOf::Object(_) => {
                    was_lost
                        && note.size.is_none_or(|size| size == summary.size)
                        && note.salt == version.seal.map(|seal| seal.salt)
                }
            }
    };
    Ok(versions_since(view, label.bucket, label.key.as_bytes(), note.begun)?.iter().any(fits))
}

impl ShardFinder {
    /// # Errors
    /// It may succeed later.
    pub(super) async fn recover(&self, body: &mut FoundBody) -> Result<Attempt, StoreError> {
        let (label, origin, own) = (body.label.clone(), body.origin(), self.metadata.site);
        let read = move |view: &dyn View| {
            let has_bucket = bucket_name(view, label.bucket)?.is_some();
            // Only data that a client may have written waits for the end of an import.
            let awaits_import =
                label.note.of.attributes().is_some() && imports::is_importing(view, label.bucket)?;
            let is_incomplete = awaits_import || is_incomplete(view, label.bucket)?;
            let was_sent_again = was_sent_again(view, own, &label)?;
            let state = [is_live(view, origin)?, has_bucket, is_incomplete, was_sent_again];
            Ok((state, obstacle_of_moved(view, &label, was_sent_again)?))
        };
        let ([is_known, has_bucket, is_incomplete, was_sent_again], of_moved) =
            self.metadata.scan(read).await?;
        let fate = match obstacle(body).or(of_moved) {
            _ if is_known => return Ok(Attempt::Done),
            _ if !has_bucket => Fate::NoBucket,
            _ if is_incomplete => return Ok(Attempt::Later),
            Some(_) if was_sent_again => Fate::AtOtherSite,
            Some(fate) => fate,
            None => match self.store_found(body).await {
                Ok(()) => return Ok(Attempt::Done),
                Err(StoreError::Rejected(
                    Rejection::Importing | Rejection::BucketMoves | Rejection::BucketRecovers,
                )) => {
                    return Ok(Attempt::Later);
                }
                Err(StoreError::NoKey { number }) => Fate::UnknownKey(number),
                Err(error) => self.judge_failure(body, error).await?,
            },
        };
        self.report(body.finding(fate)).await.map(|()| Attempt::Done)
    }

    /// Returns the error while another try may succeed.
    async fn judge_failure(&self, body: &mut FoundBody, error: StoreError) -> Result<Fate, StoreError> {
        if let FoundPlaces::Blobs(places) = &body.places
            && let Some(first) = places.first()
        {
            self.objects.backends.get(first.backend)?.check_mounted().await?;
        }
        body.tries +=
            u32::from(!matches!(error, StoreError::TimedOut | StoreError::Busy | StoreError::MetadataFull));
        match error {
            StoreError::Rejected(Rejection::NoObjectLock | Rejection::Detached) => Ok(failed(&error)),
            error if body.tries >= TRIES => Ok(failed(&error)),
            error => Err(error),
        }
    }

    pub(super) async fn report(&self, finding: Finding) -> Result<(), StoreError> {
        let (bucket, key, fate) = (finding.bucket, String::from_utf8_lossy(&finding.key), &finding.fate);
        tracing::info!(%bucket, %key, ?fate, "data that is newer than the metadata copy was found and not stored");
        let command = NoteFindings { findings: vec![finding] };
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }

    async fn store_found(&self, body: &FoundBody) -> Result<(), StoreError> {
        let (label, note) = (&body.label, &body.label.note);
        let (Some(attributes), Some(size)) = (note.of.attributes(), note.size) else {
            return Err(StoreError::internal("the note of a shard is inconsistent"));
        };
        let plain = self.open_plain(body, attributes, size).await?;
        let summary = self.summarise(plain, label, (size, attributes)).await?;
        let seal = note.salt.map(|salt| Seal { salt, stored: body.stored_bytes() });
        let attributes = self.with_active_key(attributes, label)?;
        let (label, attributes) = self.under_present_name(label, attributes, (&summary, seal)).await?;
        let (bucket, key, begun) = (label.bucket, label.key.clone(), body.written);
        let written =
            self.metadata.scan(move |view| date_above_recovered(view, bucket, key.as_bytes(), begun)).await?;
        let command = |copy| RecoverVersion {
            bucket: label.bucket,
            key: label.key.clone().into(),
            body: body.origin(),
            copy,
            summary: summary.clone(),
            seal,
            attributes: attributes.clone(),
            written,
            after: note.after,
        };
        let command = command(self.copy_in_place(body).await?);
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }

    /// Gives a body the name that a linked site knows it by, if the file was renamed and still waits for its data.
    async fn under_present_name(
        &self,
        label: &Label,
        mut attributes: Attributes,
        (summary, seal): (&VersionSummary, Option<Seal>),
    ) -> Result<(Label, Attributes), StoreError> {
        let (found, own, data) = (label.clone(), self.metadata.site, (summary.size, summary.etag, seal));
        let read = move |view: &dyn View| {
            if was_sent_again(view, own, &found)? {
                return Ok(None);
            }
            let has_same_data = |it: &VersionRecord| (it.summary.size, it.summary.etag, it.seal) == data;
            renamed_without_data(view, (found.bucket, own), lost_changes(view, &found.note)?, has_same_data)
        };
        let Some(key) = self.metadata.scan(read).await? else { return Ok((label.clone(), attributes)) };
        if let Some(encryption) = &mut attributes.encryption {
            encryption.wrapped_key =
                self.objects.keys.wrap_for(encryption, label.bucket, [label.key.as_bytes(), &key])?;
        }
        Ok((Label { key: String::from_utf8_lossy(&key).into_owned(), ..label.clone() }, attributes))
    }

    async fn summarise(
        &self,
        mut plain: ObjectStream,
        label: &Label,
        (size, attributes): (u64, &Attributes),
    ) -> Result<VersionSummary, StoreError> {
        let mut hasher = BodyHasher::new(BodyPlan::default());
        while let Some(piece) = plain.next().await.transpose()? {
            let hashed = self.objects.chunks.blocking.compute(piece.len(), move || {
                hasher.update(&piece);
                hasher
            });
            hasher = hashed.await.map_err(StoreError::internal)?;
        }
        let Sums { md5, sums, checksum } = Sums::of(&hasher.finish(), None)?;
        Ok(VersionSummary {
            delete_marker: false,
            null: false,
            size,
            etag: ETag { md5, parts: None },
            modified: label.note.begun,
            owner: label.owner,
            checksum: Some(checksum),
            adler32: sums.adler32,
            storage_class: attributes.storage_class.clone(),
        })
    }

    async fn open_plain(
        &self,
        body: &FoundBody,
        attributes: &Attributes,
        size: u64,
    ) -> Result<ObjectStream, StoreError> {
        let Label { bucket, key, note, .. } = &body.label;
        let (Some(encryption), Some(salt)) = (&attributes.encryption, note.salt) else {
            return self.open_stored(body).await;
        };
        let data_key = self.objects.keys.data_key(encryption, *bucket, key, None)?;
        let key = BodyKey::derive(&data_key, BodySalt(salt)).map_err(StoreError::internal)?;
        let span = SealedLayout::of_plain(size).and_then(|layout| layout.span(0..size));
        let span = span.ok_or_else(|| StoreError::internal("the size of an encrypted object is invalid"))?;
        open_sealed(self.open_stored(body).await?, Arc::new(key), span, self.objects.chunks.blocking.clone())
            .await
    }

    /// Wraps the data key with the active key, because the job that retires old keys may have passed this object.
    fn with_active_key(&self, attributes: &Attributes, label: &Label) -> Result<Attributes, StoreError> {
        let (mut attributes, keys) = (attributes.clone(), &self.objects.keys);
        if let Some(encryption) = &mut attributes.encryption {
            let wrapped = WrappedKey::from_bytes(&encryption.wrapped_key).map_err(StoreError::internal)?;
            let context = KeyContext { bucket: label.bucket, key: &label.key };
            let next = keys.encryption.ring().rewrap(&wrapped, context, &*keys.entropy);
            if let Some(next) = next.map_err(StoreError::internal)? {
                encryption.wrapped_key = next.to_bytes().into();
            }
        }
        Ok(attributes)
    }
}
