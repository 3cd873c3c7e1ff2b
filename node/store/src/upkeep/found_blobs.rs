//! Finds the copies that the mover made after the metadata copy from which a site was rebuilt.
//!
//! If the metadata knows the body, the found copy only takes the place of one that is gone, so an old version cannot
//! become current. A body that is newer than the metadata copy is recovered like any other.

use std::collections::BTreeMap;

use mucura_metadata::placement::{current_copy, is_live};
use mucura_metadata::search::{Fate, Finding};
use mucura_metadata::{RebuildRecord, Rejection, SwapBody, garbage_of_write};
use mucura_types::{BackendId, BucketId, WriteId};
use tokio::time::Instant;

use crate::backends::blob_name::BlobName;
use crate::backends::breaker::BackendState;
use crate::backends::handle::BackendHandle;
use crate::body::note::BodyNote;
use crate::body::read::BlobPlace;
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::found_bodies::{FoundBody, FoundPlaces};
use crate::upkeep::recover_body::failed;

impl ShardFinder {
    /// Reads the blobs of one folder that the metadata does not know, and returns those of unknown bodies.
    pub(crate) async fn search_folder(
        &self,
        id: BackendId,
        folder: u8,
        state: &RebuildRecord,
    ) -> Result<Vec<FoundBody>, StoreError> {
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
            let Some(first) = names.values().next().copied() else { continue };
            let fate = match read_blobs(&backend, write, names).await {
                Ok(Some(body)) => {
                    strays.extend(self.take_moved(body, state).await?);
                    continue;
                }
                Ok(None) if !backend.has_key_of(first) => Fate::UnknownKey(first.site_key),
                Ok(None) => Fate::Incomplete,
                Err(error) => failed(&error),
            };
            // While the back end responds, a blob that fails must not keep the others from being found.
            backend.check_mounted().await?;
            let (key, written) = (first.at(&backend).into(), Some(first.written()));
            self.report(Finding { fate, bucket: BucketId(0), key, write, size: None, written }).await?;
        }
        Ok(strays)
    }

    /// Attaches a moved copy to its body. Returns what is left to recover or report if the metadata lacks that body.
    pub(super) async fn take_moved(
        &self,
        found: FoundBody,
        state: &RebuildRecord,
    ) -> Result<Option<FoundBody>, StoreError> {
        let body = found.origin();
        let read = self.metadata.read(move |view| {
            Ok((is_live(view, body)?, garbage_of_write(view, body)?, current_copy(view, body)?))
        });
        let (is_known, garbage, current) = read.await?;
        if is_known && found.is_whole() {
            return match self.reattach(&found, current.write).await {
                Ok(()) | Err(StoreError::Rejected(Rejection::PreconditionFailed)) => Ok(None),
                // An earlier search has stored only the beginning of the body.
                Err(error @ StoreError::Rejected(Rejection::Malformed(_))) => {
                    self.report(found.finding(failed(&error))).await.map(|()| None)
                }
                Err(error) => Err(error),
            };
        }
        Ok((!is_known && garbage.is_none() && state.may_lack(body.session)).then_some(found))
    }

    async fn reattach(&self, found: &FoundBody, from: WriteId) -> Result<(), StoreError> {
        let (body, size) = (found.origin(), found.stored_bytes());
        // A copy is removed from its first byte on, so the last byte is readable longest.
        let can_read = async |at: u64| self.objects.open_stored(body, at..at + 1).await.is_ok();
        if can_read(0).await && can_read(size.saturating_sub(1)).await {
            return Ok(());
        }
        let swap = SwapBody { body, from, to: self.copy_in_place(found).await? };
        self.metadata.gateway.once(swap, Instant::now() + PROPOSE_TIMEOUT).await?;
        tracing::info!(bucket = %found.label.bucket, key = found.label.key, "found data that was moved after the metadata copy");
        Ok(())
    }
}

/// Reads the headers of the blobs of a write. `None` if none of them can be decrypted.
async fn read_blobs(
    backend: &BackendHandle,
    write: WriteId,
    names: BTreeMap<u32, BlobName>,
) -> Result<Option<FoundBody>, StoreError> {
    let (mut first, mut places) = (None, Vec::new());
    for (number, name) in names {
        let Some((header, record)) = backend.read_header(name).await? else { continue };
        first.get_or_insert(header);
        if number as usize != places.len() {
            break;
        }
        places.push(BlobPlace { backend: backend.id, id: name.id, record });
    }
    Ok(first.and_then(|header| {
        let note = BodyNote::decode(&header.note).ok()?;
        let label = Label { bucket: header.bucket, owner: header.owner, key: header.key, note, class: None };
        Some(FoundBody::new(write, label, FoundPlaces::Blobs(places)))
    }))
}
