//! Reads the objects of a bucket for a request that has been granted.
//!
//! Invariant: handlers list and look up objects only through a [`Granted`] value. A repository check keeps the raw
//! queries within this folder.

use bytes::Bytes;
use mucura_identity::{links, shares};
use mucura_metadata::folders::{Folder, LocalCopy};
use mucura_metadata::{
    ListPage, ListQuery, ListedVersion, Rejection, UploadPage, UploadQuery, UploadRecord, VersionId,
    VersionPage, VersionQuery, VersionRecord,
};
use mucura_store::{Fresh, ObjectInfo, StoreError, Subfolders};
use mucura_types::{Timestamp, WriteId};

use crate::access::grant::{Granted, Key};
use crate::bucket::Bucket;

impl Bucket {
    /// Fails if one of the caller's shares at, above or below `name` has changed since the bucket was looked up. Shares
    /// and objects are read separately, so what was read in between may belong to another folder of the same name.
    pub(super) async fn confirm_shares(&self, fresh: &Fresh, name: &[u8]) -> Result<(), StoreError> {
        let Some(recipient) = self.recipient.clone() else { return Ok(()) };
        let mut used = Vec::from_iter(self.shares.iter().cloned().zip(self.openings.iter().copied()));
        used.retain(|(share, _)| {
            name.starts_with(share.prefix.as_bytes()) || share.prefix.as_bytes().starts_with(name)
        });
        let id = self.record.id;
        let are_unchanged = Box::pin(fresh.read_accounts(move |accounts| {
            if recipient.limits.link.is_some() {
                return links::is_unchanged(accounts, &recipient);
            }
            let now = shares::folders(accounts, &recipient.ids(), id)?;
            Ok(used.iter().all(|share| now.contains(share)))
        }));
        if are_unchanged.await? { Ok(()) } else { Err(Rejection::PathIsChanging.into()) }
    }
}

impl Granted<Bucket> {
    /// Lists a page of the objects that the caller may see.
    pub async fn list(&self, fresh: &Fresh, query: ListQuery) -> Result<ListPage, StoreError> {
        fresh.check_is_complete(&self.record).await?;
        let prefix = query.prefix.clone();
        let page = match &self.only_folders {
            Some(folders) => fresh.list_folders(self.record.id, folders.clone(), query).await,
            None => fresh.list_objects(self.record.id, query).await,
        }?;
        self.confirm_shares(fresh, &prefix).await.map(|()| page)
    }

    /// As [`Self::list`], with the whole record of each object.
    pub async fn files(
        &self,
        fresh: &Fresh,
        query: ListQuery,
    ) -> Result<ListPage<VersionRecord>, StoreError> {
        fresh.check_is_complete(&self.record).await?;
        let prefix = query.prefix.clone();
        let page = fresh.list_files(self.record.id, self.only_folders.clone(), query).await?;
        self.confirm_shares(fresh, &prefix).await.map(|()| page)
    }

    /// The records of these folders, as far as the bucket has them. The grant must cover their whole trees.
    pub async fn folders(&self, fresh: &Fresh, paths: Vec<Bytes>) -> Result<Vec<Option<Folder>>, StoreError> {
        fresh.folder_records(self.record.id, paths).await
    }

    /// The record of the granted folder, if the sync endpoint shows that folder to this client.
    pub async fn folder(
        &self,
        fresh: &Fresh,
        path: &str,
        copy: Option<LocalCopy>,
    ) -> Result<Option<Folder>, StoreError> {
        fresh.visible_folder((self.record.id, path), copy).await
    }

    /// When the granted folder was renamed, if this computer is expected to follow that rename.
    pub async fn renamed_at(
        &self,
        fresh: &Fresh,
        path: &str,
        copy: LocalCopy,
    ) -> Result<Option<Timestamp>, StoreError> {
        fresh.folder_renamed_at((self.record.id, path), copy).await
    }

    /// The subfolders that this client sees in the granted folder, unless there are more than `max`.
    pub async fn subfolders(
        &self,
        fresh: &Fresh,
        path: &str,
        copy: Option<LocalCopy>,
        max: usize,
    ) -> Result<Subfolders, StoreError> {
        let found = fresh.list_subfolders((self.record.id, path), copy, max).await?;
        self.confirm_shares(fresh, path.as_bytes()).await.map(|()| found)
    }

    /// The versions under the earlier names of the file at a key. Each name needs a grant of its own before it is shown.
    pub async fn history(
        &self,
        fresh: &Fresh,
        key: &str,
    ) -> Result<Vec<ListedVersion<VersionRecord>>, StoreError> {
        fresh.earlier_versions(self.record.id, key).await
    }

    /// Up to `max` versions of one key with their whole records, the newest first.
    pub async fn versions_of(
        &self,
        fresh: &Fresh,
        key: &str,
        max: usize,
    ) -> Result<Vec<ObjectInfo>, StoreError> {
        let query = VersionQuery { prefix: key.to_owned().into(), max, ..VersionQuery::default() };
        let mut found = Vec::new();
        for listed in self.versions(fresh, query).await?.versions.iter().filter(|it| it.key == key) {
            let id = if listed.version.null { VersionId::Null } else { VersionId::At(listed.order) };
            found.extend(fresh.object(self.record.id, key, Some(id)).await?);
        }
        Ok(found)
    }

    pub(crate) async fn versions(
        &self,
        fresh: &Fresh,
        query: VersionQuery,
    ) -> Result<VersionPage, StoreError> {
        fresh.check_is_complete(&self.record).await?;
        let prefix = query.prefix.clone();
        let page = fresh.list_versions(self.record.id, query).await?;
        self.confirm_shares(fresh, &prefix).await.map(|()| page)
    }

    pub(crate) async fn uploads(&self, fresh: &Fresh, query: UploadQuery) -> Result<UploadPage, StoreError> {
        fresh.list_uploads(self.record.id, query).await
    }
}

impl Granted<Key> {
    /// A version of the key, or its current one; `None` also for a delete marker. The grant is one to write or delete,
    /// so the handler must ask for the right to read before it reveals more than that the object exists.
    pub async fn find(
        &self,
        fresh: &Fresh,
        version: Option<VersionId>,
    ) -> Result<Option<ObjectInfo>, StoreError> {
        let found = fresh.object(self.bucket.record.id, &self.name, version).await?;
        Ok(found.filter(|object| !object.is_delete_marker()))
    }

    /// The ID of the key's newest version, if that is a delete marker that a rename has left.
    pub async fn marker_of_rename(&self, fresh: &Fresh) -> Result<Option<VersionId>, StoreError> {
        let newest = fresh.object(self.bucket.record.id, &self.name, None).await?;
        Ok(newest.filter(|it| it.record.is_left_by_rename()).map(|it| it.version_id()))
    }

    pub(crate) async fn find_upload(
        &self,
        fresh: &Fresh,
        id: WriteId,
    ) -> Result<Option<UploadRecord>, StoreError> {
        fresh.upload(self.bucket.record.id, &self.name, id).await
    }
}
