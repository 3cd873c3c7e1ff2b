//! Renames a folder page by page. The gateway that begins a rename also completes it, or else a background job does.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, try_join_all};
use mucura_metadata::rename::{FOLDER_PAGE, FolderRename, Intent, Obstacle, Position, intent, intents};
use mucura_metadata::{
    BeginFolderRename, ContinueFolderRename, FileAction, ListQuery, ListedObject, Origin, Rejection,
    RenamePage, RenamedPage, VersionRecord, list_files, list_objects,
};
use mucura_types::{BucketId, Timestamp};
use tokio::time::{Instant, sleep};

use crate::error::StoreError;
use crate::objects::Objects;
use crate::objects::object::ObjectInfo;
use crate::store::Store;

const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a rename waits for another one that overlaps it.
const OVERLAP_TIMEOUT: Duration = Duration::from_secs(60);
const OVERLAP_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// After this many attempts at one page, files that clients keep changing stay where they are.
const STRICT_ATTEMPTS: u32 = 5;
/// How many files are copied between two steps.
pub const COPIES_AT_ONCE: usize = 8;

/// The current version of a key in the folder.
#[derive(Clone, Debug)]
pub struct FolderFile {
    pub key: String,
    pub info: ObjectInfo,
}

impl From<ListedObject<VersionRecord>> for FolderFile {
    fn from(ListedObject { key, order, summary: record }: ListedObject<VersionRecord>) -> Self {
        Self { key: String::from_utf8_lossy(&key).into_owned(), info: ObjectInfo { order, record } }
    }
}

/// How a file gets its new name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Rename,
    /// Its data is at another site. The keeper of the bucket renames it, or else it is copied.
    RenameElsewhere,
    /// It is copied and then deleted.
    Copy,
    /// It stays under its old name.
    Denied,
}

/// Acts for the requester of a folder rename, on any node and at any later time. The front end implements it.
pub trait RenameAuthority: Send + Sync {
    /// Decides about each file by the requester's present permissions. Also returns the origin for events.
    fn judge<'a>(
        &'a self,
        rename: &'a FolderRename,
        files: &'a [FolderFile],
    ) -> BoxFuture<'a, Result<(Vec<Verdict>, Origin), StoreError>>;

    /// Copies a file to its new name and deletes it. It fails only if another attempt may succeed; otherwise the file stays.
    fn copy<'a>(
        &'a self,
        rename: &'a FolderRename,
        file: &'a FolderFile,
    ) -> BoxFuture<'a, Result<(), StoreError>>;
}

/// A page that was read and judged.
struct Judged {
    page: RenamePage,
    origin: Origin,
    to_copy: Vec<FolderFile>,
}

impl Store {
    /// Waits until no running rename overlaps these two prefixes. If one had just these, as when a client repeats its
    /// request, this returns how many keys have stayed under the old name.
    pub async fn await_renames(
        &self,
        bucket: BucketId,
        [from, to]: [&str; 2],
    ) -> Result<Option<u64>, StoreError> {
        let (end, mut is_repeated) = (Instant::now() + OVERLAP_TIMEOUT, false);
        loop {
            let mut running =
                self.metadata().read(move |view| intents(view, Some(bucket), usize::MAX)).await?;
            running.retain(|other| other.rename.overlaps([from.as_bytes(), to.as_bytes()]));
            is_repeated |= running.iter().any(|other| other.rename.from == from && other.rename.to == to);
            if running.is_empty() && is_repeated {
                return self.objects().count_left(bucket, from.to_owned().into()).await.map(Some);
            }
            if running.is_empty() {
                return Ok(None);
            }
            if Instant::now() >= end {
                return Err(Rejection::RenameInProgress.into());
            }
            sleep(OVERLAP_POLL_INTERVAL).await;
        }
    }

    /// Renames a folder, and returns how many keys have stayed under the old name. This fills in the command's page.
    ///
    /// # Errors
    /// After a rejection nothing has changed. After any other error the rename may have begun, and then it completes.
    pub fn rename_folder<'a>(
        &'a self,
        begin: BeginFolderRename,
        authority: &'a dyn RenameAuthority,
    ) -> BoxFuture<'a, Result<u64, StoreError>> {
        Box::pin(async move {
            let (objects, rename) = (self.objects(), begin.rename.clone());
            let mut progress = objects.begin_rename(begin, authority).await?;
            while !progress.is_complete {
                progress = match objects.continue_rename((rename.bucket, &rename.from), authority, true).await
                {
                    Ok(Some(next)) => next,
                    Ok(None) => return objects.count_left(rename.bucket, rename.from.clone()).await,
                    Err(error) => {
                        let reason = format_args!(
                            "the rename was interrupted, and completes in the background: {error}"
                        );
                        return Err(StoreError::unavailable(reason));
                    }
                };
            }
            Ok(progress.left)
        })
    }
}

impl Objects {
    async fn begin_rename(
        &self,
        mut begin: BeginFolderRename,
        authority: &dyn RenameAuthority,
    ) -> Result<RenamedPage, StoreError> {
        let mut attempt = 1;
        loop {
            let Judged { page, origin, to_copy } =
                self.judge(&begin.rename, Bytes::new(), attempt, authority).await?;
            // Copies may begin only once the intent has reserved the destination.
            begin.page = to_copy.is_empty().then_some(page);
            match self.metadata.gateway.once_from(origin, begin.clone(), Instant::now() + STEP_TIMEOUT).await
            {
                Err(StoreError::Rejected(Rejection::OutOfTurn)) if attempt <= STRICT_ATTEMPTS => attempt += 1,
                result => return result,
            }
        }
    }

    /// Counts up to a page of keys under the old name. Only the node that ends a rename learns its exact result.
    async fn count_left(&self, bucket: BucketId, from: Bytes) -> Result<u64, StoreError> {
        let query = ListQuery { prefix: from, max: FOLDER_PAGE, ..ListQuery::default() };
        Ok(self.metadata.scan(move |view| list_objects(view, bucket, &query)).await?.objects.len() as u64)
    }

    /// Renames the next page. Returns `None` if the rename is over, or if it needs copies and `may_copy` is false.
    pub(crate) async fn continue_rename(
        &self,
        (bucket, from): (BucketId, &Bytes),
        authority: &dyn RenameAuthority,
        may_copy: bool,
    ) -> Result<Option<RenamedPage>, StoreError> {
        let (mut attempt, mut tried) = (0, None);
        loop {
            self.metadata.consensus.linearize(STEP_TIMEOUT).await.map_err(StoreError::unavailable)?;
            let prefix = from.clone();
            let found = self.metadata.read(move |view| intent(view, bucket, &prefix)).await?;
            let Some(Intent { rename, position, left }) = found else { return Ok(None) };
            if tried.replace(position.clone()).is_some_and(|before| before != position) {
                // Another node has done this page.
                return Ok(Some(RenamedPage { is_complete: false, left }));
            }
            attempt += 1;
            let Judged { page, origin, to_copy } = match &position {
                Position::Files(after) => self.judge(&rename, after.clone(), attempt, authority).await?,
                Position::Folders(_) => {
                    Judged { page: RenamePage::default(), origin: Origin::default(), to_copy: Vec::new() }
                }
            };
            if !may_copy && !to_copy.is_empty() {
                return Ok(None);
            }
            try_join_all(to_copy.iter().map(|file| authority.copy(&rename, file))).await?;
            let next = ContinueFolderRename { bucket, from: from.clone(), position, page };
            match self.metadata.gateway.once_from(origin, next, Instant::now() + STEP_TIMEOUT).await {
                Err(StoreError::Rejected(Rejection::OutOfTurn)) if attempt <= STRICT_ATTEMPTS + 1 => {}
                result => return result.map(Some),
            }
        }
    }

    /// Reads the files after a key, and decides about each. The page ends early if many must be copied.
    async fn judge(
        &self,
        rename: &FolderRename,
        after: Bytes,
        attempt: u32,
        authority: &dyn RenameAuthority,
    ) -> Result<Judged, StoreError> {
        let query =
            ListQuery { prefix: rename.from.clone(), after, max: FOLDER_PAGE, ..ListQuery::default() };
        let bucket = rename.bucket;
        let listed = self.metadata.scan(move |view| list_files(view, bucket, &query)).await?;
        let files: Vec<FolderFile> = listed.objects.into_iter().map(FolderFile::from).collect();
        let (verdicts, origin) = authority.judge(rename, &files).await?;
        let through = listed.truncated.then_some(listed.last);
        let mut page = RenamePage { files: Vec::new(), through, is_strict: attempt <= STRICT_ATTEMPTS };
        let (mut to_copy, now) = (Vec::new(), Timestamp(self.metadata.consensus.clock().now_ms()));
        for (file, verdict) in files.into_iter().zip(verdicts) {
            let (order, record) = (file.info.order, &file.info.record);
            if verdict == Verdict::Rename && Obstacle::of(record, now).is_none() {
                let wrap = |it| {
                    self.keys.wrap_for(
                        it,
                        bucket,
                        [file.key.as_bytes(), &rename.new_key(file.key.as_bytes())],
                    )
                };
                let wrapped_key = record.attributes.encryption.as_ref().map(wrap).transpose()?;
                page.files.push((order, FileAction::Rename { wrapped_key }));
                continue;
            }
            page.files.push((order, FileAction::Leave));
            if verdict != Verdict::Denied {
                let key = Bytes::from(file.key.clone());
                to_copy.push(file);
                if to_copy.len() == COPIES_AT_ONCE {
                    page.through = Some(key);
                    break;
                }
            }
        }
        Ok(Judged { page, origin, to_copy })
    }
}
