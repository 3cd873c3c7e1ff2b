//! Checks whether the location of a back end can keep the site's blobs, and whether it has them.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use mucura_backends::BackendError;
use mucura_metadata::placement::{BlobRecord, blob, blob_damage, blobs_in_folder};
use mucura_metadata::{Record, Version, View, bucket, newest_version};
use mucura_types::{BackendId, ChunkId, Endpoint};
use serde::{Deserialize, Serialize};

use crate::backends::Backends;
use crate::backends::blob_name::BlobName;
use crate::backends::handle::BackendHandle;
use crate::error::StoreError;

const READ_TIMEOUT: Duration = Duration::from_secs(10);
const PAGE: usize = 1024;
/// The listing of each folder is held in memory.
const FOLDERS_AT_ONCE: usize = 4;
/// Keeps [`BackendWarnings`] within the 2 KiB of a job's saved progress.
const WARNING_BYTES_MAX: usize = 800;

/// What the leader last found wrong with a back end that responds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackendWarnings {
    /// Why the location cannot keep the blobs, or keeps deleted ones.
    pub unsuitable: Option<String>,
    /// Why uploads fail.
    pub unwritable: Option<String>,
}

impl Record for BackendWarnings {
    const NAME: &str = "back end warnings";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl BackendWarnings {
    pub(crate) fn new(unsuitable: Option<String>, unwritable: Option<String>) -> Self {
        let cut = |text: String| text[..text.floor_char_boundary(WARNING_BYTES_MAX)].to_owned();
        Self { unsuitable: unsuitable.map(cut), unwritable: unwritable.map(cut) }
    }

    /// The name under which the metadata has the warnings of a back end.
    pub(crate) fn note_name(id: BackendId) -> String {
        format!("warnings of back end {}", id.0)
    }
}

impl Backends {
    /// Fails with [`BackendError::Unsuitable`] if the location cannot keep the blobs, and otherwise if that is unknown.
    pub(crate) async fn check_location(&self, backend: &BackendHandle) -> Result<(), BackendError> {
        backend.check_suitable().await?;
        match self.is_this_site(backend).await.map_err(BackendError::failed)? {
            true => Err(BackendError::unsuitable(
                "the bucket belongs to this site, and a site cannot be its own back end: use another store",
            )),
            false => Ok(()),
        }
    }

    /// Addresses say nothing, because a site has many. So a file is written to the back end, and looked for in this site's
    /// bucket of the same name.
    async fn is_this_site(&self, backend: &BackendHandle) -> Result<bool, StoreError> {
        let Endpoint::S3(endpoint) = &backend.record.endpoint else { return Ok(false) };
        let name = endpoint.bucket.clone();
        let Some(own) = self.metadata.read(move |view| bucket(view, &name)).await? else { return Ok(false) };
        // A site that has not claimed the back end writes nothing there.
        if backend.check_owner().await.is_err() {
            return Ok(false);
        }
        let name = format!("{}/test-{}-site", backend.root, self.metadata.node);
        backend.put(&name, Bytes::from_static(b"test")).await.map_err(|error| backend.error(error))?;
        let key = name.clone();
        let found = async {
            self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
            self.metadata.read(move |view| newest_version(view, own.id, key.as_bytes())).await
        };
        let found = found.await;
        backend.delete(&name).await?;
        Ok(found?.is_some())
    }

    /// The blobs of the back end `id` that belong into a folder, and that `listed` lacks: up to a page of them after `last`,
    /// and the blob after which the next page begins.
    pub(crate) async fn unlisted(
        &self,
        (id, location): (BackendId, &BackendHandle),
        (folder, listed): (u8, &BTreeSet<String>),
        last: Option<ChunkId>,
    ) -> Result<(Vec<(ChunkId, BlobRecord)>, Option<ChunkId>), StoreError> {
        let mut page = self.metadata.read(move |view| blobs_in_folder(view, id, folder, last, PAGE)).await?;
        let next = page.get(PAGE - 1).map(|(blob, _)| *blob);
        page.retain(|(blob, record)| !listed.contains(&BlobName::of(*blob, record).at(location)));
        Ok((page, next))
    }

    /// Returns the name of a blob of the back end `id` that `copy` lacks, unless that blob is known to be damaged anyway.
    pub(crate) async fn find_missing(
        &self,
        id: BackendId,
        copy: &BackendHandle,
    ) -> Result<Option<String>, StoreError> {
        let folders = stream::iter(0..=u8::MAX).map(|folder| self.find_missing_in(id, copy, folder));
        let missing = folders.buffered(FOLDERS_AT_ONCE).try_filter_map(|found| std::future::ready(Ok(found)));
        Box::pin(missing).try_next().await
    }

    async fn find_missing_in(
        &self,
        id: BackendId,
        copy: &BackendHandle,
        folder: u8,
    ) -> Result<Option<String>, StoreError> {
        let (listed, mut last) = (copy.list(folder).await?, None);
        loop {
            let unlisted;
            (unlisted, last) = self.unlisted((id, copy), (folder, &listed), last).await?;
            for (chunk, record) in unlisted {
                let is_expected = move |view: &dyn View| {
                    let is_damaged =
                        blob_damage(view, id, chunk.write)?.iter().any(|(other, _)| *other == chunk);
                    Ok(blob(view, id, chunk)?.is_some() && !is_damaged)
                };
                if self.metadata.read(is_expected).await? && !copy.is_intact(chunk, &record, 0..1).await? {
                    return Ok(Some(BlobName::of(chunk, &record).at(copy)));
                }
            }
            if last.is_none() {
                return Ok(None);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_keep_their_bytes() {
        mucura_recorded::replay!("store", Postcard: BackendWarnings);
    }
}
