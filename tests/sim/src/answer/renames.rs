//! Carries out renames, and stands in for the front end that authorises their pages.

use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata::rename::{FolderRename, intents};
use mucura_metadata::{
    BeginFolderRename, ETag, ExecuteError, Links, ListQuery, Origin, RenameVersion, Replaces, View,
    list_objects,
};
use mucura_store::{FolderFile, ROOT_USER, RenameAuthority, Store, StoreError, Verdict};
use mucura_types::BucketId;
use tokio::time::{Instant, sleep};

use super::{Handler, refused};
use crate::client::LIMIT;
use crate::rename_steps::{ReachedSteps, RenameStep};
use crate::requests::{Failure, Reply, failure_of};

/// How long the move of one file takes in a rename with several steps, so that faults fall between them.
const COPY_TIME: Duration = Duration::from_millis(300);

#[derive(Clone, Debug)]
pub(crate) enum RenameAsk {
    File { from: String, to: String },
    Folder { from: String, to: String, in_steps: bool },
    OpenFolders,
    List,
}

/// The files of a bucket at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Files {
    pub(crate) files: Vec<(String, ETag)>,
    pub(crate) is_renaming: bool,
}

/// Allows every rename, and reports its steps.
pub(crate) struct AllowAll {
    mode: Mode,
    steps: ReachedSteps,
}

enum Mode {
    /// Renames all files of a page in one command, which is this step.
    Rename(RenameStep),
    /// Moves the files one by one, as the front end does with those that it copies.
    Copy {
        store: Store,
        /// The last key of the folder, once it has been listed.
        last_key: Mutex<Option<String>>,
    },
}

impl AllowAll {
    pub(crate) fn for_takeovers(steps: ReachedSteps) -> Self {
        Self { mode: Mode::Rename(RenameStep::Takeover), steps }
    }
}

impl RenameAuthority for AllowAll {
    fn judge<'a>(
        &'a self,
        _: &'a FolderRename,
        files: &'a [FolderFile],
    ) -> BoxFuture<'a, Result<(Vec<Verdict>, Origin), StoreError>> {
        let verdict = match &self.mode {
            Mode::Rename(step) => {
                self.steps.insert(*step);
                Verdict::Rename
            }
            Mode::Copy { last_key, .. } => {
                if let Some(last) = files.last()
                    && last_key.lock().unwrap().replace(last.key.clone()).is_none()
                {
                    self.steps.insert(RenameStep::Intent);
                }
                Verdict::Copy
            }
        };
        Box::pin(async move { Ok((vec![verdict; files.len()], Origin::default())) })
    }

    fn copy<'a>(
        &'a self,
        rename: &'a FolderRename,
        file: &'a FolderFile,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            // The data of the file has not arrived from the other site yet, so the file stays.
            let Mode::Copy { store, last_key } = &self.mode else { return Ok(()) };
            sleep(COPY_TIME).await;
            self.steps.insert(RenameStep::Copy);
            rename_file(store, rename.bucket, file, rename.new_key(file.key.as_bytes())).await?;
            let is_last = last_key.lock().unwrap().as_ref() == Some(&file.key);
            self.steps.insert(if is_last { RenameStep::LastPage } else { RenameStep::Page });
            Ok(())
        })
    }
}

async fn rename_file(
    store: &Store,
    bucket: BucketId,
    file: &FolderFile,
    to: Bytes,
) -> Result<(), StoreError> {
    let rename = RenameVersion {
        bucket,
        from: file.key.clone().into(),
        to,
        source: file.info.order,
        replaces: Replaces::Nothing,
        is_conditional: false,
        wrapped_key: None,
        token: None,
        links: Links::Follow,
        by: ROOT_USER,
    };
    store.rename_file(rename, &file.info.record, Origin::default(), Instant::now() + LIMIT).await.map(drop)
}

fn files_of(view: &dyn View, bucket: BucketId) -> Result<Files, ExecuteError> {
    let listed = list_objects(view, bucket, &ListQuery { max: usize::MAX, ..ListQuery::default() })?.objects;
    let files =
        listed.iter().map(|file| (String::from_utf8_lossy(&file.key).into_owned(), file.summary.etag));
    Ok(Files { files: files.collect(), is_renaming: !intents(view, Some(bucket), 1)?.is_empty() })
}

impl Handler {
    pub(super) async fn rename(&self, ask: RenameAsk) -> Result<Reply, Failure> {
        let fresh = self.fresh().await?;
        let (store, bucket) = (&self.store, self.bucket(&fresh).await?);
        let steps = self.machine.rename_steps.clone();
        let done = match ask {
            RenameAsk::File { from, to } => {
                let found = fresh.object(bucket, &from, None).await.map_err(failure_of)?;
                let info = found.ok_or_else(|| Failure::Refused("the file has another name".to_owned()))?;
                steps.insert(RenameStep::File);
                rename_file(store, bucket, &FolderFile { key: from, info }, to.into()).await
            }
            RenameAsk::Folder { from, to, in_steps } => {
                let (from, to) = (from.into(), to.into());
                let rename = FolderRename { bucket, from, to, by: ROOT_USER, requester: Bytes::new() };
                let begin = BeginFolderRename {
                    rename,
                    is_conditional: false,
                    stamp: None,
                    shares_follow: true,
                    page: None,
                };
                let mode = match in_steps {
                    true => Mode::Copy { store: store.clone(), last_key: Mutex::default() },
                    false => Mode::Rename(RenameStep::WholeFolder),
                };
                store.rename_folder(begin, &AllowAll { mode, steps }).await.map(drop)
            }
            RenameAsk::OpenFolders => store.open_folders(bucket, self.deadline).await,
            RenameAsk::List => {
                let files =
                    self.consensus.read(move |view, _| files_of(view, bucket)).await.map_err(refused)?;
                return files.map(Reply::Files).map_err(|error| Failure::Wrong(error.to_string()));
            }
        };
        done.map(|()| Reply::Done).map_err(failure_of)
    }
}
