//! Finds the blobs that no record names.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::placement::blob;
use mucura_metadata::{View, session};
use mucura_types::{PlantedBug, is_planted};

use crate::backends::Backends;
use crate::backends::blob_name::BlobName;
use crate::backends::handle::BackendHandle;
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
}
