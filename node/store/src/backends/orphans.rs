//! Finds the blobs that no record names.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::placement::{blob, current_copy, is_live};
use mucura_metadata::{View, session};
use mucura_types::{PlantedBug, is_planted};

use crate::backends::Backends;
use crate::backends::blob_name::BlobName;
use crate::backends::handle::BackendHandle;
use crate::body::note::{BodyNote, BodyOf};
use crate::error::StoreError;

const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Names that one read of the metadata looks up.
const PAGE: usize = 1024;

impl Backends {
    /// Returns those of the `listed` names that have no record and can never get one, unless the site is being
    /// rebuilt. Files that Mucura has not written are left out.
    ///
    /// The listing must be older than this call. A blob gets its record only while its session is open, so if a later
    /// state of the metadata has neither, none will come. A stale listing only hides orphans.
    pub(crate) async fn orphans(
        &self,
        backend: &Arc<BackendHandle>,
        listed: &BTreeSet<String>,
    ) -> Result<Vec<(String, BlobName)>, StoreError> {
        let names: Vec<_> =
            listed.iter().filter_map(|text| Some((text.clone(), BlobName::parse(text)?))).collect();
        let mut orphans = Vec::new();
        if !names.is_empty() {
            self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        }
        for page in names.chunks(PAGE) {
            let (page, backend) = (page.to_vec(), backend.clone());
            let read = move |view: &dyn View| {
                let mut orphans = Vec::new();
                for (text, name) in page {
                    let record = blob(view, backend.id, name.id)?;
                    let is_named =
                        record.is_some_and(|record| BlobName::of(name.id, &record).at(&backend) == text);
                    let mut may_get_record = session(view, name.id.write.session)?.is_some();
                    if is_planted(PlantedBug::BlobsSweptInFlight) {
                        may_get_record = false;
                    }
                    if !is_named && !may_get_record {
                        orphans.push((text, name));
                    }
                }
                Ok(orphans)
            };
            orphans.extend(self.metadata.read(read).await?);
        }
        Ok(orphans)
    }

    /// Whether an orphan is older than the site's last rebuild, whose metadata copy may simply not have known it.
    pub(crate) fn predates_rebuild(&self, name: BlobName) -> bool {
        self.metadata.topology.last().rebuilt.is_some_and(|rebuilt| name.written() < rebuilt)
    }

    /// Whether an orphan may be the only copy of some data, so that nobody may delete it: the site lacks its key, or it
    /// belongs to a body that the rebuilt metadata expects on the drives.
    pub(crate) async fn may_be_needed(
        &self,
        backend: &BackendHandle,
        name: BlobName,
    ) -> Result<bool, StoreError> {
        if !backend.has_key_of(name) {
            return Ok(true);
        }
        if !self.predates_rebuild(name) {
            return Ok(false);
        }
        let note =
            backend.read_header(name).await?.and_then(|(header, _)| BodyNote::decode(&header.note).ok());
        let Some(BodyNote { of: BodyOf::Moved { body, .. }, .. }) = note else { return Ok(false) };
        self.metadata
            .read(move |view| Ok(is_live(view, body)? && current_copy(view, body)?.backend.is_none()))
            .await
    }
}
