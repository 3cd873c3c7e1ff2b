//! One pass over a source: its settings, and then its listing page by page.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::future::{OptionFuture, join};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use mucura_metadata::imports::{self, ImportProblem, ImportSource, ImportState, Severity};
use mucura_metadata::{
    BucketRecord, ImportStep, Rejection, UploadQuery, Versioning, View, bucket_by_id, bucket_name,
    versions_from,
};
use mucura_s3_wire::xml::foreign::ListedEntry;
use mucura_store::{Fresh, ImportPass, Store, StoreError, WorkRun};
use mucura_types::Order;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::error::ImportError;
use crate::job::{Importer, READ_TIMEOUT};
use crate::order::sort_history;
use crate::source::{Marker, Source};

const PAGE: usize = 1000;
const KEYS_AT_ONCE: usize = 16;
/// The history of a key is held in memory.
const VERSIONS_MAX: usize = 100_000;
/// Problems that one command carries, and how long the text of each may be.
const PROBLEMS_AT_ONCE: usize = 100;
const REASON_CHARS_MAX: usize = 500;

pub(crate) struct Pass {
    pub(crate) importer: Importer,
    pub(crate) id: ImportPass,
    pub(crate) name: String,
    pub(crate) bucket: BucketRecord,
    pub(crate) config: ImportSource,
    pub(crate) source: Source,
    /// The owner of the bucket at the source.
    pub(crate) former_owner: Option<String>,
    pub(crate) customer_keys: Vec<[u8; 32]>,
    pub(crate) transfers: Arc<Semaphore>,
    pub(crate) encrypts_all: bool,
    /// What was found since the last checkpoint.
    problems: Mutex<Vec<ImportProblem>>,
}

impl Pass {
    /// Runs a pass from its last checkpoint to its end.
    pub(crate) async fn run(
        importer: Importer,
        transfers: Arc<Semaphore>,
        id: ImportPass,
        run: &WorkRun,
    ) -> Result<(), ImportError> {
        let (mut pass, state) = Self::load(importer, transfers, id).await?;
        pass.abort_uploads().await?;
        let after = match state {
            ImportState::Copied(_) | ImportState::Finished(_) => return Ok(()),
            ImportState::Objects { after } => String::from_utf8_lossy(&after).into_owned(),
            ImportState::Settings => {
                if pass.copy_settings().await?.is_break() {
                    return Ok(pass.checkpoint("", None, (0, 0)).await?);
                }
                pass.checkpoint("", Some(""), (0, 0)).await?;
                pass.bucket = pass.read_bucket().await?;
                String::new()
            }
        };
        pass.copy_objects(after, run).await?;
        tracing::info!(bucket = pass.name, pass = id.pass, "a pass of an import has ended");
        Ok(())
    }

    async fn load(
        importer: Importer,
        transfers: Arc<Semaphore>,
        id: ImportPass,
    ) -> Result<(Self, ImportState), ImportError> {
        let (fresh, bucket) = (importer.store.fresh(Instant::now() + READ_TIMEOUT).await?, id.bucket);
        let read = move |view: &dyn View| {
            Ok((
                bucket_name(view, bucket)?,
                bucket_by_id(view, bucket)?,
                imports::source(view, bucket)?,
                imports::progress(view, bucket)?,
            ))
        };
        let (Some(name), Some(bucket), Some(config), Some(progress)) = fresh.scan(read).await? else {
            return Err(StoreError::from(Rejection::NotImporting).into());
        };
        let secrets = importer.store.import_secrets(&config)?;
        let source = Source::new(
            importer
                .drivers
                .s3_client(&config.endpoint, &secrets.secret_key)
                .map_err(ImportError::refused)?,
        );
        let (customer_keys, encrypts_all) = (secrets.customer_keys, fresh.encrypts_all().await?);
        let problems = Mutex::default();
        Ok((
            Self {
                importer,
                id,
                name,
                bucket,
                config,
                former_owner: source.owner().await?,
                source,
                customer_keys,
                transfers,
                encrypts_all,
                problems,
            },
            progress.state,
        ))
    }

    pub(crate) fn store(&self) -> &Store {
        &self.importer.store
    }

    pub(crate) async fn fresh(&self) -> Result<Fresh, StoreError> {
        self.store().fresh(Instant::now() + READ_TIMEOUT).await
    }

    pub(crate) async fn read_bucket(&self) -> Result<BucketRecord, StoreError> {
        let id = self.id.bucket;
        Ok(self
            .fresh()
            .await?
            .scan(move |view| bucket_by_id(view, id))
            .await?
            .ok_or(Rejection::NoSuchBucket)?)
    }

    /// The name of the source bucket in listings and policies. In a URL, Ceph puts `TENANT:` before it.
    pub(crate) fn source_bucket(&self) -> &str {
        let name = &self.config.endpoint.bucket;
        name.split_once(':').map_or(name, |(_, bucket)| bucket)
    }

    pub(crate) fn is_versioned(&self) -> bool {
        self.bucket.versioning != Versioning::Never
    }

    /// Notes a problem with a version, or with the bucket.
    pub(crate) fn report(
        &self,
        severity: Severity,
        entry: Option<&ListedEntry>,
        reason: impl std::fmt::Display,
    ) {
        let short = |text: &str, max: usize| text.chars().take(max).collect::<String>();
        self.problems.lock().unwrap_or_else(PoisonError::into_inner).push(ImportProblem {
            severity,
            key: entry.map(|entry| entry.key[..entry.key.floor_char_boundary(1024)].to_owned()),
            version: entry.filter(|_| self.is_versioned()).map(|entry| short(&entry.version, 100)),
            reason: short(&reason.to_string(), REASON_CHARS_MAX),
        });
    }

    /// Aborts the uploads that an interrupted pass has left.
    async fn abort_uploads(&self) -> Result<(), StoreError> {
        loop {
            let page = self
                .fresh()
                .await?
                .list_uploads(self.id.bucket, UploadQuery { max: PAGE, ..UploadQuery::default() })
                .await?;
            for upload in &page.uploads {
                let key = String::from_utf8_lossy(&upload.key);
                self.store()
                    .abort_upload(self.id.bucket, &key, upload.id, Instant::now() + READ_TIMEOUT)
                    .await?;
            }
            if !page.truncated {
                return Ok(());
            }
        }
    }

    /// Notes that all keys after `before` and up to `after` were compared; `None` ends the pass.
    async fn checkpoint(
        &self,
        before: &str,
        after: Option<&str>,
        (compared, compared_bytes): (u64, u64),
    ) -> Result<(), StoreError> {
        let mut problems = std::mem::take(&mut *self.problems.lock().unwrap_or_else(PoisonError::into_inner));
        problems.sort_by(|one, other| one.key.cmp(&other.key));
        let bytes = |key: &str| Bytes::from(key.to_owned());
        while problems.len() > PROBLEMS_AT_ONCE {
            let problems = problems.drain(..PROBLEMS_AT_ONCE).collect();
            let step = ImportStep::Checkpoint {
                after: Some(bytes(before)),
                compared: 0,
                compared_bytes: 0,
                problems,
            };
            self.store().import(self.id, step).await?;
        }
        self.store()
            .import(
                self.id,
                ImportStep::Checkpoint { after: after.map(bytes), compared, compared_bytes, problems },
            )
            .await
    }

    async fn copy_objects(&self, mut done: String, run: &WorkRun) -> Result<(), ImportError> {
        let mut marker: Option<Marker> = (!done.is_empty()).then(|| (done.clone(), None));
        let mut histories: BTreeMap<String, Vec<ListedEntry>> = BTreeMap::new();
        let mut listed_ahead = None;
        loop {
            let listing = match listed_ahead.take() {
                Some(listing) => listing,
                None => self.source.list("", marker.as_ref(), PAGE).await?,
            };
            // The history of the marker's key may continue on the next page. Its entries need not be the last of this one.
            let open = listing.next.as_ref().and_then(|(next, _)| {
                let named = listing.entries.iter().find(|entry| entry.key == *next);
                named.or(listing.entries.last()).map(|entry| entry.key.clone())
            });
            marker = listing.next;
            if marker.is_some() && open.is_none() {
                continue;
            }
            // When a pass resumes, Ceph lists the versions of the marker's own key again.
            for entry in listing.entries.into_iter().filter(|entry| entry.key != done) {
                let history = histories.entry(entry.key.clone()).or_default();
                history.extend((history.len() <= VERSIONS_MAX).then_some(entry));
            }
            let unfinished = open.and_then(|key| histories.remove_entry(&key));
            let whole = std::mem::replace(&mut histories, unfinished.into_iter().collect());
            let last = whole.keys().next_back().filter(|last| **last > done).unwrap_or(&done).clone();
            let end = marker.is_some().then_some(last.as_str());
            self.remove_missing(&done, end, &whole).await?;
            let sizes = || whole.values().flatten().map(|entry| entry.size);
            let compared = (sizes().count() as u64, sizes().fold(0, u64::saturating_add));
            let keys: Vec<_> =
                whole.into_iter().map(|(key, history)| self.copy_listed(key, history, run)).collect();
            let copying = stream::iter(keys).buffer_unordered(KEYS_AT_ONCE).try_collect::<()>();
            let listing =
                OptionFuture::from(marker.as_ref().map(|marker| self.source.list("", Some(marker), PAGE)));
            let (copied, next) = join(copying, listing).await;
            copied?;
            self.checkpoint(&done, end, compared).await?;
            let Some(next) = next else { return Ok(()) };
            (listed_ahead, done) = (Some(next?), last);
        }
    }

    async fn copy_listed(
        &self,
        key: String,
        mut history: Vec<ListedEntry>,
        run: &WorkRun,
    ) -> Result<(), ImportError> {
        if history.len() > VERSIONS_MAX {
            self.report(
                Severity::NotCopied,
                history.first(),
                format_args!("the key has more than {VERSIONS_MAX} versions"),
            );
            return Ok(());
        }
        if let Some(doubt) = sort_history(&mut history) {
            self.report(Severity::Differs, history.last(), doubt);
        }
        Box::pin(self.copy_history(&key, &history)).await?;
        run.count("compare_key");
        Ok(())
    }

    /// Removes the keys after `after`, and up to `end`, that the source no longer has.
    async fn remove_missing(
        &self,
        after: &str,
        end: Option<&str>,
        listed: &BTreeMap<String, Vec<ListedEntry>>,
    ) -> Result<(), ImportError> {
        let (bucket, mut last) = (self.id.bucket, after.to_owned());
        loop {
            let from = last.clone();
            // The oldest possible version of a key is the last one in a listing.
            let read = move |view: &dyn View| {
                versions_from(view, bucket, Some((from.as_bytes(), Order::default())), PAGE)
            };
            let page = self.fresh().await?.scan(read).await?;
            let mut keys: Vec<String> =
                page.iter().map(|version| String::from_utf8_lossy(&version.key).into_owned()).collect();
            keys.dedup();
            for key in keys {
                if end.is_some_and(|end| key.as_str() > end) {
                    return Ok(());
                }
                if !listed.contains_key(&key) && !self.source.has_key(&key).await? {
                    Box::pin(self.copy_history(&key, &[])).await?;
                }
                last = key;
            }
            if page.len() < PAGE {
                return Ok(());
            }
        }
    }
}
