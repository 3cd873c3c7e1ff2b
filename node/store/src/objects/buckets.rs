//! Buckets: creates, changes, deletes and lists them, and lists what is in them.

use bytes::Bytes;
use mucura_identity::names;
use mucura_identity::users::BUCKETS_MAX;
use mucura_metadata as metadata;
use mucura_metadata::keeping::keeping;
use mucura_metadata::keys_ahead::Listed;
use mucura_metadata::usage::{CEILINGS_FORMAT_VERSION, has_protected_trash};
use mucura_metadata::{
    BucketChange, BucketDocument, BucketRecord, ChangeBucket, CreateBucket, DeleteBucket, ExecuteError,
    ListPage, ListQuery, NewBucket, Origin, Rejection, VersionPage, VersionQuery, View,
};
use mucura_types::{BucketId, PlantedBug, UserId, is_planted};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::store::Store;

/// For the deletion of a bucket after the wait for its other sites.
const DELETION_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

impl Store {
    /// Creates a bucket. It is created once, even if the command must be sent again.
    ///
    /// # Errors
    /// Rejected: the name is taken, or too many buckets.
    pub async fn create_bucket(
        &self,
        name: &str,
        owner: UserId,
        settings: NewBucket,
        origin: Origin,
        deadline: Instant,
    ) -> Result<BucketId, StoreError> {
        let wanted = name.to_owned();
        let is_taken_by_creator = self.metadata().scan(move |view| {
            Ok(match names::owner_elsewhere(view, &wanted, owner)? {
                Some(holder) => Some(holder == owner),
                None => names::is_reserved_for_other(view, &wanted, owner)?.then_some(false),
            })
        });
        if let Some(by_you) = is_taken_by_creator.await? {
            return Err(Rejection::BucketExists { by_you }.into());
        }
        let command = CreateBucket { name: name.to_owned(), owner, limit: BUCKETS_MAX, settings };
        self.metadata().gateway.once_from(origin, command, deadline).await
    }

    /// Removes an empty bucket.
    ///
    /// # Errors
    /// Rejected: there is no such bucket, or it is not empty.
    pub async fn delete_bucket(
        &self,
        name: &str,
        id: BucketId,
        origin: Origin,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let command = DeleteBucket { name: name.to_owned(), id };
        let deleted = self.metadata().gateway.once_from(origin.clone(), command.clone(), deadline).await;
        if !matches!(deleted, Err(StoreError::Rejected(Rejection::WrittenAtSites))) {
            return deleted;
        }
        // The owner of a bucket with a keeper has not chosen to replicate it, and so need not end that first.
        let read =
            move |view: &dyn View| Ok((keeping(view, id)?, metadata::bucket_by_id_is_empty(view, id)?));
        match self.metadata().read(read).await? {
            (None, _) => return deleted,
            (_, false) => return Err(Rejection::BucketNotEmpty.into()),
            (_, true) => {}
        }
        let sites = self.objects().remote.other_sites()?;
        sites.set_writes(id, false).await?;
        let deleted =
            self.metadata().gateway.once_from(origin, command, Instant::now() + DELETION_TIMEOUT).await;
        if matches!(deleted, Err(StoreError::Rejected(_))) {
            sites.set_writes(id, true).await?;
        }
        deleted
    }

    /// Changes a setting of a bucket.
    ///
    /// # Errors
    /// Rejected: there is no such bucket, or the setting contradicts its others.
    pub async fn change_bucket(
        &self,
        bucket: BucketId,
        change: BucketChange,
        origin: Origin,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let command = ChangeBucket { bucket, change };
        self.metadata().gateway.once_from(origin, command, deadline).await
    }
}

impl Fresh {
    /// The buckets of a user, by name.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn buckets(&self, user: UserId) -> Result<Vec<(String, BucketRecord)>, StoreError> {
        self.read(move |view| metadata::buckets_of(view, user, usize::MAX)).await
    }

    /// A page of the objects of a bucket.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn list_objects(&self, bucket: BucketId, query: ListQuery) -> Result<ListPage, StoreError> {
        self.list_in_order(bucket, query, move |view, query| metadata::list_objects(view, bucket, query))
            .await
    }

    /// A page of the objects in these folders of a bucket, and of the folders that lead to them.
    pub async fn list_folders(
        &self,
        bucket: BucketId,
        folders: Vec<String>,
        query: ListQuery,
    ) -> Result<ListPage, StoreError> {
        self.list_in_order(bucket, query, move |view, query| {
            metadata::list_folders(view, bucket, &folders, query)
        })
        .await
    }

    /// Reads a page, unless it would show a change of another site without that site's earlier ones.
    pub(crate) async fn list_in_order<T: Send + 'static>(
        &self,
        bucket: BucketId,
        query: ListQuery,
        list: impl FnOnce(&dyn View, &ListQuery) -> Result<ListPage<T>, ExecuteError> + Send + 'static,
    ) -> Result<ListPage<T>, StoreError> {
        let read = move |view: &dyn View| {
            let page = list(view, &query)?;
            Ok((!Listed::objects(&query, &page).is_ahead(view, bucket)?).then_some(page))
        };
        self.store.metadata().scan(read).await?.ok_or(StoreError::Elsewhere)
    }

    /// Whether the front end must refuse to delete a bucket for its trash. From format version 9 the state machine does.
    pub async fn has_unguarded_trash(&self, bucket: BucketId) -> Result<bool, StoreError> {
        let site = self.store.config().site;
        self.read(move |view| {
            if is_planted(PlantedBug::TrashCheckedBeforeDeletion) {
                return has_protected_trash(view, site, bucket);
            }
            Ok(metadata::format_version(view)? < CEILINGS_FORMAT_VERSION
                && has_protected_trash(view, site, bucket)?)
        })
        .await
    }

    /// The format version that the site has enabled.
    pub async fn format_version(&self) -> Result<u32, StoreError> {
        self.read(metadata::format_version).await
    }

    /// A page of the versions of a bucket.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn list_versions(
        &self,
        bucket: BucketId,
        query: VersionQuery,
    ) -> Result<VersionPage, StoreError> {
        let read = move |view: &dyn View| {
            let page = metadata::list_versions(view, bucket, &query)?;
            Ok((!Listed::versions(&query, &page).is_ahead(view, bucket)?).then_some(page))
        };
        self.store.metadata().scan(read).await?.ok_or(StoreError::Elsewhere)
    }

    /// A configuration document of a bucket, such as its policy; `None` if it has none.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn document(
        &self,
        bucket: &BucketRecord,
        document: BucketDocument,
    ) -> Result<Option<Bytes>, StoreError> {
        if !bucket.has(document) {
            return Ok(None);
        }
        let id = bucket.id;
        self.read(move |view| metadata::bucket_document(view, id, document)).await
    }
}
