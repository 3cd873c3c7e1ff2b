//! Makes a found body a file or a part again, or reports why that is not possible.
//!
//! The body is read once for its checksums, and stays where it is. The metadata decides on its place among the versions.

use std::ops::RangeInclusive;
use std::sync::Arc;

use futures_util::StreamExt as _;
use mucura_metadata::imports::{self, ImportState};
use mucura_metadata::placement::is_live;
use mucura_metadata::search::{Doubt, Fate, Finding, versions_since};
use mucura_metadata::{
    Attributes, Body, ETag, EncryptionMethod, ExecuteError, FoundData, NoteFindings, PartRecord, Rejection,
    Seal, VersionRecord, View, is_incomplete, rebuild, recovery,
};
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan};
use mucura_types::{Order, SiteId};
use tokio::time::Instant;

use crate::body::digest::Sums;
use crate::body::note::{BodyNote, BodyOf};
use crate::body::remote::Location;
use crate::chunk_io::write::Label;
use crate::encryption::{BodyKey, BodySalt, SealedLayout, open_sealed};
use crate::error::StoreError;
use crate::objects::object::ObjectStream;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::found_bodies::{FoundBody, FoundPlaces};
use crate::upkeep::recover_file::FoundFile;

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

pub(super) fn needs_customer_key(attributes: &Attributes) -> bool {
    attributes.encryption.as_ref().is_some_and(|it| matches!(it.method, EncryptionMethod::SseC { .. }))
}

/// Why a body cannot be stored at all, as far as its note shows.
fn obstacle(body: &FoundBody, is_part: bool) -> Option<Fate> {
    let note = &body.label.note;
    let is_truncated = note.size.is_some() && !body.is_whole();
    match note.of {
        BodyOf::Moved { attributes: None, .. } if !is_part => Some(Fate::Part),
        BodyOf::OtherSite => Some(Fate::Copy),
        _ if body.stored_bytes() == 0 || body.plain_bytes().is_none() => Some(Fate::Incomplete),
        // The whole of a part or of a moved body may be found elsewhere, and encryption does not allow for a missing end.
        _ if is_truncated && (is_part || body.origin() != body.write || note.salt.is_some()) => {
            Some(Fate::Incomplete)
        }
        _ => note.attributes().is_some_and(needs_customer_key).then_some(Fate::CustomerKey),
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
pub(super) fn lost_changes(view: &dyn View, note: &BodyNote) -> Result<RangeInclusive<u64>, ExecuteError> {
    let recovery = recovery(view)?;
    Ok(note.after.unwrap_or(0).max(recovery.last).saturating_add(1)..=recovery.through)
}

/// Whether a body is not needed, because a linked site or an import has sent its version. For a version of this site, only
/// the arrival of its data shows that the other site had it.
pub(super) fn was_sent_again(view: &dyn View, own: SiteId, label: &Label) -> Result<bool, ExecuteError> {
    let has_data = |(order, version): &(Order, VersionRecord)| {
        order.site != own || !matches!(Location::of(&version.body), Location::Remote(_))
    };
    Ok(versions_like(view, own, label)?.iter().any(has_data))
}

/// The versions from a linked site or an import that fit the note of a body whose checksum is not known.
pub(super) fn versions_like(
    view: &dyn View,
    own: SiteId,
    label: &Label,
) -> Result<Vec<(Order, VersionRecord)>, ExecuteError> {
    let (note, lost) = (&label.note, lost_changes(view, &label.note)?);
    let is_import = imports::progress(view, label.bucket)?.is_some();
    let fits = |(order, version): &(Order, VersionRecord)| {
        let (summary, was_lost) = (&version.summary, order.site == own && lost.contains(&order.sequence));
        !summary.delete_marker
            && match note.of {
                BodyOf::OtherSite | BodyOf::Replica(..) | BodyOf::DetailedReplica(..) => {
                    order.site != own || (is_import && note.size == Some(summary.size))
                }
                BodyOf::Moved { .. } => version.content_written() == note.begun,
                BodyOf::Part { .. } => was_lost && summary.etag.parts.is_some(),
                BodyOf::Object(_) => {
                    was_lost
                        && note.size.is_none_or(|size| size == summary.size)
                        && note.salt == version.seal.map(|seal| seal.salt)
                }
            }
    };
    Ok(versions_since(view, label.bucket, label.key.as_bytes(), note.begun)?
        .into_iter()
        .filter(fits)
        .collect())
}

/// Returns the error while another try may succeed soon, and `None` if the bucket is not ready yet.
pub(super) fn judge_failure(error: StoreError, tries: &mut u32) -> Result<Option<Fate>, StoreError> {
    match error {
        StoreError::Rejected(Rejection::Importing | Rejection::BucketMoves | Rejection::BucketRecovers) => {
            Ok(None)
        }
        StoreError::Rejected(Rejection::NoSuchUpload) => Ok(Some(Fate::Part)),
        StoreError::NoKey { number } => Ok(Some(Fate::UnknownKey(number))),
        StoreError::TimedOut
        | StoreError::Busy
        | StoreError::MetadataFull
        | StoreError::Rejected(Rejection::StaleEpoch { .. }) => Err(error),
        _ => {
            *tries += 1;
            if *tries < TRIES { Err(error) } else { Ok(Some(failed(&error))) }
        }
    }
}

impl ShardFinder {
    /// # Errors
    /// It may succeed later.
    pub(super) async fn recover(&self, body: &mut FoundBody) -> Result<Attempt, StoreError> {
        let (label, origin, own) = (body.label.clone(), body.origin(), self.metadata.site);
        let read = move |view: &dyn View| {
            // Only data that a client may have written waits for the end of an import.
            let awaits_import =
                label.note.attributes().is_some() && imports::is_importing(view, label.bucket)?;
            let is_incomplete = awaits_import || is_incomplete(view, label.bucket)?;
            let was_sent_again = was_sent_again(view, own, &label)?;
            let state = [is_live(view, origin)?, is_incomplete, was_sent_again];
            Ok((state, obstacle_of_moved(view, &label, was_sent_again)?))
        };
        let ([is_known, is_incomplete, was_sent_again], of_moved) = self.metadata.scan(read).await?;
        let part = body.part(self.part_bytes_max);
        let replica = self.replica_use(body).await?;
        let fate = match obstacle(body, part.is_some()).or(of_moved).filter(|_| replica.is_none()) {
            _ if is_known => return Ok(Attempt::Done),
            _ if is_incomplete => return Ok(Attempt::Later),
            Some(_) if was_sent_again => Fate::AtOtherSite,
            Some(fate) => fate,
            None => {
                let stored = match (replica, part) {
                    (Some(replica), _) => Box::pin(self.store_replica(body, replica)).await,
                    (None, Some(part)) => Box::pin(self.store_part(body, part)).await,
                    (None, None) => Box::pin(self.store_body(body)).await,
                };
                let Err(error) = stored else { return Ok(Attempt::Done) };
                if let FoundPlaces::Blobs(places) = &body.places
                    && let Some(first) = places.first()
                {
                    self.objects.backends.get(first.backend)?.check_mounted().await?;
                }
                let Some(fate) = judge_failure(error, &mut body.tries)? else { return Ok(Attempt::Later) };
                fate
            }
        };
        self.report(body.finding(fate)).await.map(|()| Attempt::Done)
    }

    pub(super) async fn report(&self, finding: Finding) -> Result<(), StoreError> {
        let (bucket, key, fate) = (finding.bucket, String::from_utf8_lossy(&finding.key), &finding.fate);
        tracing::info!(%bucket, %key, ?fate, "data that is newer than the metadata copy was found and not stored");
        let command = NoteFindings { findings: vec![finding] };
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }

    async fn store_body(&self, body: &FoundBody) -> Result<(), StoreError> {
        let (label, note) = (body.label.clone(), &body.label.note);
        let attributes = note.attributes().cloned().unwrap_or_default();
        let PartRecord { size, md5, checksum, sums, seal, .. } = self.read_record(body, &attributes).await?;
        let doubt = match note.size {
            None => Some(Doubt::Unverified),
            Some(_) => (!body.is_whole()).then_some(Doubt::Truncated),
        };
        let data = FoundData::Body { body: body.origin(), copy: self.copy_in_place(body).await?, seal };
        let (etag, adler32, written) = (ETag { md5, parts: None }, sums.adler32, body.written);
        self.store_file(FoundFile { label, attributes, data, size, etag, checksum, adler32, written, doubt })
            .await
    }

    /// Reads a body for its checksums.
    pub(super) async fn read_record(
        &self,
        body: &FoundBody,
        attributes: &Attributes,
    ) -> Result<PartRecord, StoreError> {
        let (note, size) = (&body.label.note, body.plain_bytes().unwrap_or(0));
        let mut plain = self.open_plain(body, attributes, size).await?;
        let mut hasher = BodyHasher::new(BodyPlan::default());
        while let Some(piece) = plain.next().await.transpose()? {
            let hashed = self.objects.chunks.blocking.compute(piece.len(), move || {
                hasher.update(&piece);
                hasher
            });
            hasher = hashed.await.map_err(StoreError::internal)?;
        }
        let Sums { md5, sums, checksum } = Sums::of(&hasher.finish(), None)?;
        let seal = note.salt.map(|salt| Seal { salt, stored: body.stored_bytes() });
        Ok(PartRecord {
            size,
            md5,
            modified: note.begun,
            checksum: Some(checksum),
            sums,
            body: Body::Chunks(body.origin()),
            seal,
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
}
