//! Finds the copies that the mover made after the metadata copy from which a site was rebuilt.
//!
//! If the metadata knows the body, the found copy only takes the place of one that is gone, so an old version cannot
//! become current. A body that is newer than the metadata copy is recovered like any other.

use std::collections::BTreeMap;
use std::time::Duration;

use mucura_metadata::placement::{current_copy, is_live};
use mucura_metadata::{FoundWhat, NewCopy, RebuildRecord, Rejection, SwapBody, garbage_of_write};
use mucura_types::{BackendId, WriteId};
use tokio::time::Instant;

use crate::backends::blob_name::BlobName;
use crate::backends::breaker::BackendState;
use crate::backends::handle::BackendHandle;
use crate::body::moving::BodyToMove;
use crate::body::note::BodyNote;
use crate::body::read::BlobPlace;
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::upkeep::find_shards::ShardFinder;
use crate::upkeep::found_bodies::{FoundBody, FoundPlaces, Stray};

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

impl ShardFinder {
    /// Reads the blobs of one folder that the metadata does not know, and returns those of unknown bodies.
    pub(crate) async fn search_folder(
        &self,
        id: BackendId,
        folder: u8,
        state: &RebuildRecord,
    ) -> Result<Vec<Stray>, StoreError> {
        let backend = self.objects.backends.get(id)?;
        if folder == 0 && backend.probe().await == BackendState::Unmarked {
            return Err(backend.error("its owner marker is missing: is it mounted?"));
        }
        let mut writes: BTreeMap<WriteId, BTreeMap<u32, BlobName>> = BTreeMap::new();
        for (text, name) in self.objects.backends.orphans(&backend, &backend.list(folder).await?).await? {
            if state.may_lack(name.id.write.session) && text == name.at(&backend) {
                writes.entry(name.id.write).or_default().insert(name.id.number, name);
            }
        }
        let mut strays = Vec::new();
        for (write, names) in writes {
            if let Some(body) = read_blobs(&backend, write, names).await? {
                strays.extend(self.take_moved(body, state).await?);
            }
        }
        Ok(strays)
    }

    /// Attaches a moved copy to its body. Returns what is left to recover or report if the metadata lacks that body.
    pub(super) async fn take_moved(
        &self,
        found: FoundBody,
        state: &RebuildRecord,
    ) -> Result<Option<Stray>, StoreError> {
        let body = found.origin();
        let read = self.metadata.read(move |view| {
            Ok((is_live(view, body)?, garbage_of_write(view, body)?, current_copy(view, body)?))
        });
        let (is_known, garbage, current) = read.await?;
        if !found.is_whole() {
            return Ok(None);
        }
        if is_known {
            return match self.reattach(&found, current.write).await {
                Ok(()) | Err(StoreError::Rejected(Rejection::PreconditionFailed)) => Ok(None),
                Err(error) => Err(error),
            };
        }
        Ok(match found.label.note.of.attributes() {
            _ if garbage.is_some() || !state.may_lack(body.session) => None,
            Some(_) => Some(Stray::Body(Box::new(found))),
            None => Some(Stray::Unknown(found.object(FoundWhat::Unknown))),
        })
    }

    async fn reattach(&self, found: &FoundBody, from: WriteId) -> Result<(), StoreError> {
        let (body, size) = (found.origin(), found.stored_bytes());
        // A copy is removed from its first byte on, so the last byte is readable longest.
        let can_read = async |at: u64| self.objects.open_stored(body, at..at + 1).await.is_ok();
        if can_read(0).await && can_read(size.saturating_sub(1)).await {
            return Ok(());
        }
        match &found.places {
            FoundPlaces::Blobs(places) => {
                let Some(BlobPlace { backend, .. }) = places.first() else { return Ok(()) };
                let to = NewCopy::Blobs {
                    backend: *backend,
                    write: found.write,
                    blobs: places.iter().map(|place| place.record).collect(),
                };
                self.metadata
                    .gateway
                    .once(SwapBody { body, from, to }, Instant::now() + PROPOSE_TIMEOUT)
                    .await?;
            }
            // No placement table of the metadata copy may describe these shards, so they are written again.
            FoundPlaces::Chunks(_) => {
                let item = BodyToMove { body, from, size, label: found.label.clone() };
                self.objects.move_to_drives(&item, self.open_stored(found).await?, None).await?;
            }
        }
        tracing::info!(bucket = %found.label.bucket, key = found.label.key, "found data that was moved after the metadata copy");
        Ok(())
    }
}

/// Reads the headers of the blobs of a write. `None` if one is missing or cannot be read.
async fn read_blobs(
    backend: &BackendHandle,
    write: WriteId,
    names: BTreeMap<u32, BlobName>,
) -> Result<Option<FoundBody>, StoreError> {
    let (mut first, mut places) = (None, Vec::new());
    for (expected, (number, name)) in (0..).zip(names) {
        let Some((header, record)) = backend.read_header(name).await?.filter(|_| number == expected) else {
            return Ok(None);
        };
        places.push(BlobPlace { backend: backend.id, id: name.id, record });
        first.get_or_insert(header);
    }
    Ok(first.and_then(|header| {
        let note = BodyNote::decode(&header.note).ok()?;
        let label = Label { bucket: header.bucket, owner: header.owner, key: header.key, note, class: None };
        Some(FoundBody { write, label, places: FoundPlaces::Blobs(places), tries: 0 })
    }))
}
