//! Renames a file without moving its data, and reads what renames and folder records add to a bucket.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_identity::renames_lifting_deny;
use mucura_metadata::folders::{self, Folder, has_folders};
use mucura_metadata::merge::Dot;
use mucura_metadata::rename::{FORMAT_VERSION, earlier_versions, is_same_rename};
use mucura_metadata::shares::{self, CurrentFile, Departure, FolderMoves, Opening};
use mucura_metadata::{
    BucketRecord, ClientId, CompleteSave, Completion, CountFolders, Encryption, EncryptionMethod, Links,
    ListPage, ListQuery, ListedVersion, Origin, Rejection, RenameVersion, ReplaceMetadata, StoredVersion,
    VacateByClient, VacatePath, VersionId, VersionPlace, VersionRecord, View, accounts, current_version,
    format_version, has_keys, list_files, list_files_within, version_at,
};
use mucura_types::{BucketId, Order, SiteId, Timestamp};
use tokio::time::Instant;

use crate::encryption::KeyContext;
use crate::encryption::encrypted::SealWith;
use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::object::{ObjectInfo, PutObjectRequest, Stored};
use crate::store::Store;

/// A file that hides a folder, or a folder that hides a file, if an object were stored at some key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NameClash {
    /// This path above the key is a file.
    File(String),
    /// The key is the name of a folder.
    Folder,
}

impl NodeKeys {
    /// Wraps a data key for another object key. The active key of the site wraps it, so a rename never carries an old
    /// one past a running rewrap job.
    pub(crate) fn wrap_for(
        &self,
        encryption: &Encryption,
        bucket: BucketId,
        keys: [&[u8]; 2],
    ) -> Result<Bytes, StoreError> {
        self.wrap_between(encryption, keys.map(|key| (bucket, key)))
    }

    /// As [`NodeKeys::wrap_for`], where the new key may be in another bucket.
    pub(crate) fn wrap_between(
        &self,
        encryption: &Encryption,
        [(old_bucket, from), (bucket, to)]: [(BucketId, &[u8]); 2],
    ) -> Result<Bytes, StoreError> {
        let text = |key| std::str::from_utf8(key).map_err(StoreError::internal);
        let data_key = self.data_key(encryption, old_bucket, text(from)?, None)?;
        let wrapped =
            self.encryption.ring().wrap(&data_key, KeyContext { bucket, key: text(to)? }, &*self.entropy);
        Ok(wrapped.map_err(StoreError::internal)?.to_bytes().into())
    }
}

impl Store {
    /// Renames `source`, the version that the command names. This fills in the command's wrapped key.
    pub async fn rename_file(
        &self,
        mut rename: RenameVersion,
        source: &VersionRecord,
        origin: Origin,
        deadline: Instant,
    ) -> Result<StoredVersion, StoreError> {
        if let Some(encryption) = &source.attributes.encryption {
            let keys = [&rename.from[..], &rename.to];
            rename.wrapped_key = Some(self.node_keys().wrap_for(encryption, rename.bucket, keys)?);
        }
        self.metadata().gateway.once_from(origin, rename, deadline).await
    }

    /// Executes `put` as a copy of the object `source` onto itself, without moving data. Returns `None` if the data must
    /// be copied, for example because the old version stays.
    pub async fn replace_metadata(
        &self,
        put: &PutObjectRequest,
        source: &ObjectInfo,
        deadline: Instant,
    ) -> Result<Option<Stored>, StoreError> {
        let ObjectInfo { order: version, record } = source;
        let is_same_encryption = match (record.attributes.encryption.as_ref().map(|it| &it.method), &put.seal)
        {
            (None, None) | (Some(EncryptionMethod::SseS3), Some(SealWith::Site)) => true,
            (Some(EncryptionMethod::SseKms { key_id: old }), Some(SealWith::Kms { key_id })) => old == key_id,
            _ => false,
        };
        let metadata = self.metadata();
        if !is_same_encryption
            || record.summary.storage_class != put.attributes.storage_class
            || metadata.look_up(format_version).await? < shares::FORMAT_VERSION
        {
            return Ok(None);
        }
        let command = ReplaceMetadata {
            bucket: put.bucket,
            key: put.key.clone().into(),
            version: *version,
            owner: put.owner,
            attributes: put.attributes.clone(),
            condition: put.condition.clone(),
        };
        match metadata.gateway.once_from(put.origin.clone(), command, deadline).await {
            Ok(StoredVersion { order, modified, null }) => Ok(Some(Stored::new(
                order,
                modified,
                null,
                record.summary.etag,
                record.summary.checksum.clone(),
            ))),
            Err(StoreError::Rejected(Rejection::NotRenamable | Rejection::BucketRecovers)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Ends the shares, links and folder records of a path that a person has deleted. If a file was moved by copying,
    /// `moved_to` takes its links along. `client` has deleted a file, perhaps to save it.
    /// This sends no command if there is nothing to change.
    pub async fn vacate(
        &self,
        bucket: &BucketRecord,
        path: &str,
        moved_to: Option<(Bytes, Links)>,
        client: Option<ClientId>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let (metadata, record, name) = (self.metadata(), bucket.clone(), path.to_owned());
        let now = Timestamp(metadata.clock.now_ms());
        let has_departures = metadata.look_up(format_version).await? >= shares::FORMAT_VERSION;
        let is_needed = move |view: &dyn View| {
            if has_departures && (name.ends_with('/') || record.replication.is_some()) {
                return Ok(true);
            }
            Ok(format_version(view)? >= FORMAT_VERSION
                && ((name.ends_with('/') && (record.replication.is_some() || has_folders(view, record.id)?))
                    || accounts::is_shared_path(view, &record, &name, now)?))
        };
        if metadata.read(is_needed).await? {
            let vacate = VacatePath { bucket: bucket.id, path: path.to_owned().into(), moved_to };
            if let Some(client) = client.filter(|_| has_departures) {
                return metadata.gateway.once(VacateByClient { vacate, client }, deadline).await.map(drop);
            }
            while metadata.gateway.once(vacate.clone(), deadline).await? == Completion::More {}
        }
        Ok(())
    }

    /// Gives an uploaded file the shares of its backup, if the upload is the last step by which an editor saves it.
    pub async fn complete_save(
        &self,
        upload: CompleteSave,
        origin: Origin,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let (bucket, client, key) = (upload.bucket, upload.client, upload.key.clone());
        if self.metadata().look_up(move |view| shares::awaits_upload(view, bucket, client, &key)).await? {
            self.metadata().gateway.once_from(origin, upload, deadline).await?;
        }
        Ok(())
    }

    /// Those of another site's renames that take keys out of a `Deny`, which that site may not have known.
    pub async fn renames_lifting_deny(
        &self,
        bucket: BucketId,
        departures: Vec<Departure>,
    ) -> Result<Vec<Dot>, StoreError> {
        self.metadata().scan(move |view| renames_lifting_deny(view, bucket, &departures)).await
    }

    /// Gives a bucket folder records, unless it has them. Those of a small bucket are complete when this returns.
    pub async fn open_folders(&self, bucket: BucketId, deadline: Instant) -> Result<(), StoreError> {
        let is_due =
            move |view: &dyn View| Ok(format_version(view)? >= FORMAT_VERSION && !has_folders(view, bucket)?);
        if self.metadata().look_up(is_due).await? {
            self.metadata().gateway.repeatable(CountFolders { bucket }, deadline).await?;
        }
        Ok(())
    }
}

impl Fresh {
    /// `None` unless a recent rename has had this client token. Otherwise, whether its parameters were the same.
    pub async fn is_same_rename(
        &self,
        bucket: BucketId,
        token: [u8; 16],
        to: &str,
    ) -> Result<Option<bool>, StoreError> {
        let to = to.to_owned();
        self.read(move |view| is_same_rename(view, bucket, token, to.as_bytes())).await
    }

    pub fn site(&self) -> SiteId {
        self.store.site()
    }

    /// Whether all nodes can rename. Until then, a rename is a copy and a deletion.
    pub async fn can_rename(&self) -> Result<bool, StoreError> {
        Ok(self.store.metadata().look_up(format_version).await? >= FORMAT_VERSION)
    }

    /// Whether all nodes know the commands that name the credential behind a save or a lock.
    pub async fn knows_clients(&self) -> Result<bool, StoreError> {
        Ok(self.store.metadata().look_up(format_version).await? >= shares::FORMAT_VERSION)
    }

    /// Whether the file at this key has a share or link of its own.
    pub async fn is_shared_file(&self, bucket: &BucketRecord, key: &str) -> Result<bool, StoreError> {
        let (bucket, key, now) =
            (bucket.clone(), key.to_owned(), Timestamp(self.store.metadata().clock.now_ms()));
        self.read(move |view| accounts::is_shared_path(view, &bucket, &key, now)).await
    }

    /// The old and new paths of the renames that concern a share, and that this site has not completed.
    pub async fn renames_under_way(&self, bucket: &BucketRecord) -> Result<Vec<[Bytes; 2]>, StoreError> {
        let (bucket, site) = (bucket.clone(), self.site());
        self.store.metadata().scan(move |view| shares::renames_under_way(view, site, &bucket)).await
    }

    /// The present name of a key whose folder may have been renamed since a time.
    pub async fn name_since(
        &self,
        bucket: BucketId,
        key: &str,
        since: Timestamp,
    ) -> Result<Bytes, StoreError> {
        let (key, site) = (key.to_owned(), self.site());
        self.read(move |view| FolderMoves::new(view, site, bucket)?.name_since(key.as_bytes(), since)).await
    }

    /// For each of these versions, which of the shares with these openings would open it if it lay under their paths.
    pub async fn opened_versions(
        &self,
        bucket: BucketId,
        versions: Vec<VersionPlace>,
        openings: Vec<Opening>,
    ) -> Result<Vec<Vec<bool>>, StoreError> {
        let judge = move |view: &dyn View| {
            let mut verdicts = Vec::new();
            for of_key in versions.chunk_by(|one, other| one.key == other.key) {
                let current = CurrentFile::read(view, bucket, &of_key[0].key)?;
                for VersionPlace { key, order } in of_key {
                    let version = version_at(view, bucket, key, *order)?;
                    let opens = |opening: &Opening| {
                        version.as_ref().is_some_and(|it| opening.opens((*order, it), current))
                    };
                    verdicts.push(openings.iter().map(opens).collect());
                }
            }
            Ok(verdicts)
        };
        self.store.metadata().scan(judge).await
    }

    /// The version with this id, and the one that its deletion would make the newest of its key.
    pub async fn affected_by_deletion(
        &self,
        bucket: BucketId,
        key: &str,
        id: VersionId,
    ) -> Result<Vec<Order>, StoreError> {
        let key = key.to_owned();
        let find = move |view: &dyn View| {
            let Some((order, _)) = mucura_metadata::version(view, bucket, key.as_bytes(), id)? else {
                return Ok(Vec::new());
            };
            Ok(match mucura_metadata::places(view, bucket, key.as_bytes(), None, 2)?[..] {
                [newest, next]
                    if newest == order
                        && version_at(view, bucket, key.as_bytes(), next)?
                            .is_some_and(|it| !it.summary.delete_marker) =>
                {
                    vec![order, next]
                }
                _ => vec![order],
            })
        };
        self.read(find).await
    }

    /// Lists a page of objects with their whole records. With `folders`, the bucket seems to hold only those.
    pub async fn list_files(
        &self,
        bucket: BucketId,
        folders: Option<Vec<String>>,
        query: ListQuery,
    ) -> Result<ListPage<VersionRecord>, StoreError> {
        let list = move |view: &dyn View, query: &ListQuery| match folders {
            Some(folders) => list_files_within(view, bucket, &folders, query),
            None => list_files(view, bucket, query),
        };
        self.list_in_order(bucket, query, list).await
    }

    /// The records of these folders, as far as the bucket has them.
    pub async fn folder_records(
        &self,
        bucket: BucketId,
        paths: Vec<Bytes>,
    ) -> Result<Vec<Option<Folder>>, StoreError> {
        self.read(move |view| paths.iter().map(|path| folders::folder(view, bucket, path)).collect()).await
    }

    /// The versions that the file at a key has left under its earlier names, the newest first.
    pub async fn earlier_versions(
        &self,
        bucket: BucketId,
        key: &str,
    ) -> Result<Vec<ListedVersion<VersionRecord>>, StoreError> {
        let key = key.to_owned();
        self.store.metadata().scan(move |view| earlier_versions(view, bucket, key.as_bytes())).await
    }

    /// Those of these delete markers that only hide the older versions of a renamed file.
    pub async fn markers_of_renames(
        &self,
        bucket: BucketId,
        markers: Vec<VersionPlace>,
    ) -> Result<BTreeSet<Order>, StoreError> {
        let find = move |view: &dyn View| {
            let mut found = BTreeSet::new();
            for VersionPlace { key, order } in markers {
                found.extend(
                    version_at(view, bucket, &key, order)?
                        .filter(VersionRecord::is_left_by_rename)
                        .map(|_| order),
                );
            }
            Ok(found)
        };
        self.store.metadata().scan(find).await
    }

    /// What a new object at this key would hide from a client that sees folders. A clash that exists already is none.
    pub async fn name_clash(&self, bucket: BucketId, key: &str) -> Result<Option<NameClash>, StoreError> {
        let key = key.to_owned();
        let find = move |view: &dyn View| {
            let is_file =
                |path: &str| current_version(view, bucket, path.as_bytes()).map(|found| found.is_some());
            let is_folder = |path: &str| has_keys(view, bucket, format!("{path}/").as_bytes());
            if !key.ends_with('/') && is_folder(&key)? && !is_file(&key)? {
                return Ok(Some(NameClash::Folder));
            }
            // Everything above an existing folder is a folder already.
            for path in key.rmatch_indices('/').filter_map(|(end, _)| key.get(..end)) {
                if is_folder(path)? {
                    break;
                }
                if is_file(path)? {
                    return Ok(Some(NameClash::File(path.to_owned())));
                }
            }
            Ok(None)
        };
        self.read(find).await
    }
}
