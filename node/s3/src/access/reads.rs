//! Reads the objects of a bucket for a request that has been granted.
//!
//! Invariant: handlers list and look up objects only through a [`Granted`] value. A repository check keeps the raw
//! queries within this folder.

use mucura_metadata::{
    ListPage, ListQuery, UploadPage, UploadQuery, UploadRecord, VersionId, VersionPage, VersionQuery,
};
use mucura_store::{Fresh, ObjectInfo, StoreError};
use mucura_types::WriteId;

use crate::access::grant::{Granted, Key};
use crate::bucket::Bucket;

impl Granted<Bucket> {
    /// Lists a page of the objects that the caller may see.
    pub(crate) async fn list(&self, fresh: &Fresh, query: ListQuery) -> Result<ListPage, StoreError> {
        fresh.check_is_recovered(&self.record).await?;
        match &self.only_folders {
            Some(folders) => fresh.list_folders(self.record.id, folders.clone(), query).await,
            None => fresh.list_objects(self.record.id, query).await,
        }
    }

    pub(crate) async fn versions(
        &self,
        fresh: &Fresh,
        query: VersionQuery,
    ) -> Result<VersionPage, StoreError> {
        fresh.check_is_recovered(&self.record).await?;
        fresh.list_versions(self.record.id, query).await
    }

    pub(crate) async fn uploads(&self, fresh: &Fresh, query: UploadQuery) -> Result<UploadPage, StoreError> {
        fresh.list_uploads(self.record.id, query).await
    }
}

impl Granted<Key> {
    /// A version of the key, or its current one; `None` also for a delete marker. The grant is one to write or delete,
    /// so the handler must ask for the right to read before it reveals more than that the object exists.
    pub(crate) async fn find(
        &self,
        fresh: &Fresh,
        version: Option<VersionId>,
    ) -> Result<Option<ObjectInfo>, StoreError> {
        let found = fresh.object(self.bucket.record.id, &self.name, version).await?;
        Ok(found.filter(|object| !object.is_delete_marker()))
    }

    pub(crate) async fn find_upload(
        &self,
        fresh: &Fresh,
        id: WriteId,
    ) -> Result<Option<UploadRecord>, StoreError> {
        fresh.upload(self.bucket.record.id, &self.name, id).await
    }
}
