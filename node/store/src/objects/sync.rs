//! Reads and changes what sync clients and network drives need: folders, locks, modification times and chunked uploads.

use mucura_metadata::folders::{self, Folder, LocalCopy, renamed_at, subfolders, visible_folder};
use mucura_metadata::rename::intents;
use mucura_metadata::sync::FORMAT_VERSION;
use mucura_metadata::sync::chunked::{ChunkedUpload, chunked_upload};
use mucura_metadata::sync::conflicts::MARKS_FORMAT_VERSION;
use mucura_metadata::sync::locks::{DavLock, locks_around};
use mucura_metadata::usage::{RESERVATIONS_FORMAT_VERSION, RESERVED_BYTES};
use mucura_metadata::{
    AbortChunks, Attributes, CompleteChunks, Encryption, ExecuteError, HideFolder, NameChunks, Origin,
    OriginKind, PutDavLockV2, RemoveDavLocks, Returning, SetMtime, UploadRecord, View, format_version,
    is_searching, shares,
};
use mucura_types::{BucketId, Order, Timestamp, UserId, WriteId};
use tokio::time::Instant;

use crate::body::request_body::BodySize;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::uploads::{COMPLETE_TIMEOUT, NewUpload};
use crate::store::Store;

/// A chunked upload whose key is its destination keeps the announced size among its headers, for the notes of its parts.
/// The file gets other attributes when it is completed.
const TOTAL_LENGTH: &str = "oc-total-length";

pub(crate) fn take_total_length(attributes: &mut Attributes) -> Option<u64> {
    attributes.headers.retain(|(name, _)| name != RESERVED_BYTES);
    attributes.headers.pop_if(|(name, _)| name == TOTAL_LENGTH)?.1.parse().ok()
}

impl Store {
    /// The kind of origin for a request through the sync endpoint. Nodes below format version 15 know only `Plain`.
    pub fn desktop_origin(&self) -> OriginKind {
        match self.metadata().topology.last().format_version {
            ..MARKS_FORMAT_VERSION => OriginKind::Plain,
            _ => OriginKind::Desktop,
        }
    }

    pub async fn put_dav_lock(&self, put: PutDavLockV2, deadline: Instant) -> Result<(), StoreError> {
        let has_requesters = self.metadata().look_up(format_version).await? >= shares::FORMAT_VERSION;
        let command = if has_requesters { Returning::new(put) } else { Returning::new(put.put) };
        self.metadata().gateway.once(command, deadline).await
    }

    pub async fn remove_dav_locks(
        &self,
        remove: RemoveDavLocks,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        self.metadata().gateway.once(remove, deadline).await
    }

    pub async fn hide_folder(&self, hide: HideFolder, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.once(hide, deadline).await
    }

    pub async fn set_mtime(
        &self,
        set: SetMtime,
        origin: Origin,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        self.metadata().gateway.once_from(origin, set, deadline).await
    }

    /// Begins a chunked upload with this name, and reserves the announced bytes unless they would exceed a quota.
    pub async fn begin_chunks(
        &self,
        mut new: NewUpload,
        name: &str,
        (bytes, is_final_key): (u64, bool),
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let (user, bucket, key) = (new.initiator, new.bucket, new.key.clone());
        if self.metadata().look_up(format_version).await? >= RESERVATIONS_FORMAT_VERSION {
            new.attributes.headers.push((RESERVED_BYTES.to_owned(), bytes.to_string()));
        } else {
            let first_part = Some((WriteId::default(), 1));
            self.objects().check_quota((bucket, &key), first_part, BodySize::Exact(bytes)).await?;
        }
        if is_final_key && bytes > 0 {
            new.attributes.headers.push((TOTAL_LENGTH.to_owned(), bytes.to_string()));
        }
        let id = self.create_upload(new, deadline).await?;
        let upload = ChunkedUpload { user, name: name.to_owned(), bucket, key, id };
        let named = self.metadata().gateway.once(NameChunks(upload.clone()), deadline).await;
        if let Err(StoreError::Rejected(_)) = named {
            self.abort_chunks(upload, deadline).await?;
        }
        named
    }

    /// Completes a chunked upload. This wraps the data key in the command's attributes for the destination.
    pub async fn complete_chunks(
        &self,
        mut chunks: CompleteChunks,
        origin: Origin,
    ) -> Result<Order, StoreError> {
        let (from, to) = (&chunks.upload, &chunks.complete);
        if let Some(encryption) = chunks.attributes.encryption.take() {
            let places = [(from.bucket, from.key.as_bytes()), (to.bucket, &to.key[..])];
            let wrapped_key = self.node_keys().wrap_between(&encryption, places)?;
            chunks.attributes.encryption = Some(Encryption { wrapped_key, ..encryption });
        }
        self.metadata()
            .gateway
            .once_from(origin, chunks, Instant::now() + COMPLETE_TIMEOUT)
            .await
            .map(|completed| completed.order)
    }

    pub async fn abort_chunks(&self, upload: ChunkedUpload, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.once(AbortChunks(upload), deadline).await?;
        self.objects().garbage.ring();
        Ok(())
    }
}

impl Fresh {
    /// Whether all nodes know the commands for sync clients and WebDAV locks.
    pub async fn can_sync(&self) -> Result<bool, StoreError> {
        Ok(self.store.metadata().look_up(format_version).await? >= FORMAT_VERSION)
    }

    /// Whether the site was rebuilt, and may still find newer files on its drives.
    pub async fn is_searching(&self) -> Result<bool, StoreError> {
        self.store.metadata().look_up(is_searching).await
    }

    /// The WebDAV locks of a path, of the folders above it, and of everything below it.
    pub async fn dav_locks(&self, bucket: BucketId, path: &str) -> Result<Vec<DavLock>, StoreError> {
        let (path, now) = (path.to_owned(), Timestamp(self.store.metadata().clock.now_ms()));
        self.read(move |view| locks_around(view, bucket, &path, now)).await
    }

    pub async fn chunked_upload(
        &self,
        user: UserId,
        name: &str,
    ) -> Result<Option<(ChunkedUpload, UploadRecord)>, StoreError> {
        let name = name.to_owned();
        self.read(move |view| chunked_upload(view, user, &name)).await
    }

    /// The record of a folder, if the sync endpoint shows that folder to this client.
    pub async fn visible_folder(
        &self,
        (bucket, path): (BucketId, &str),
        copy: Option<LocalCopy>,
    ) -> Result<Option<Folder>, StoreError> {
        let path = path.to_owned();
        self.read(move |view| visible_folder(view, bucket, path.as_bytes(), copy.as_ref())).await
    }

    /// When a folder was renamed, if this computer is expected to follow that rename.
    pub async fn folder_renamed_at(
        &self,
        (bucket, path): (BucketId, &str),
        copy: LocalCopy,
    ) -> Result<Option<Timestamp>, StoreError> {
        let path = path.to_owned();
        self.read(move |view| renamed_at(view, bucket, path.as_bytes(), &copy)).await
    }

    /// Whether a folder rename is moving keys into or out of this folder's tree.
    pub async fn is_renaming(&self, bucket: BucketId, path: &str) -> Result<bool, StoreError> {
        let path = path.to_owned();
        self.read(move |view| is_renaming(view, bucket, &path)).await
    }

    /// The subfolders that the sync endpoint shows to this client, at one instant.
    pub async fn list_subfolders(
        &self,
        (bucket, path): (BucketId, &str),
        copy: Option<LocalCopy>,
        max: usize,
    ) -> Result<Subfolders, StoreError> {
        let path = path.to_owned();
        let read = move |view: &dyn View| {
            Ok(Subfolders {
                all: subfolders(view, (bucket, path.as_bytes()), copy.as_ref(), max)?,
                is_renaming: is_renaming(view, bucket, &path)?,
            })
        };
        self.store.metadata().scan(read).await
    }
}

pub struct Subfolders {
    /// `None` if there are too many.
    pub all: Option<folders::Subfolders>,
    pub is_renaming: bool,
}

fn is_renaming(view: &dyn View, bucket: BucketId, path: &str) -> Result<bool, ExecuteError> {
    Ok(intents(view, Some(bucket), usize::MAX)?.iter().any(|it| it.rename.overlaps([path.as_bytes(); 2])))
}
