//! Background work of the leader that wraps the data keys of stored objects anew, with the active encryption
//! key of the site.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use mucura_metadata::{
    BucketRecord, ChangeVersion, Command, Encryption, EncryptionMethod, ExecuteError, ListedUpload,
    ListedVersion, Record, Rejection, Rewrap, RewrapTrashed, RewrapUpload, TrashPlace, Version,
    VersionChange, VersionId, VersionRecord, View, all_trash,
};
use mucura_runtime::Entropy;
use mucura_types::{BucketId, WriteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::encryption::key_keeper::KeyStatus;
use crate::encryption::node_keys::NodeKeys;
use crate::encryption::{KeyContext, KeyError, KeyId, KeyRing, WrappedKey};
use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::store::Store;
use crate::work::walk::{self, Place, VersionPlace, Visitor, Wanted};
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks whether an operator has ordered a run.
const PERIOD: Duration = Duration::from_secs(1);
/// The longest rest after a page that failed.
const REST_MAX: Duration = Duration::from_secs(5);
/// Versions or uploads in a page. The progress is noted after each page.
const PAGE: usize = 256;
/// Data keys that are wrapped anew side by side.
const AT_ONCE: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The state of a run that wraps data keys anew.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewrapStatus {
    /// Only data keys that are wrapped by the site key of this number are wrapped anew; none: those wrapped
    /// by any key but the active one.
    pub from: Option<u32>,
    /// The key that was active on the node which ordered the run. The run continues only while the leader has
    /// the same active key.
    pub to: KeyStatus,
    /// Versions and uploads visited whose data keys are wrapped by the site.
    pub seen: u64,
    /// How many of their data keys were wrapped anew.
    pub rewrapped: u64,
    /// How many could not be wrapped anew, as the leader lacks the key that wraps them or cannot open them
    /// with it.
    pub left: u64,
    /// Whether the run has visited all buckets.
    pub finished: bool,
}

/// The state of a run as the metadata keeps it, so that another leader can continue it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    status: RewrapStatus,
    place: Place,
}

impl Record for Progress {
    const NAME: &str = "rewrap progress";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

/// What a data key encrypts.
#[derive(Clone, Debug)]
enum Holder {
    Upload(WriteId),
    Version(VersionId),
    Trashed(TrashPlace),
}

/// A data key that is wrapped by a key of the site, and not by one that the client holds.
struct Wrapped {
    bucket: BucketId,
    key: Bytes,
    holder: Holder,
    encryption: Encryption,
}

/// What became of a data key.
enum Done {
    Rewrapped,
    /// The data key was as it should be, or its object is gone.
    Nothing,
    /// The data key cannot be opened, for this reason.
    Left(KeyError),
}

impl Store {
    /// Orders the leader to wrap data keys of all versions and uploads anew, with the key that is active on
    /// this node. These are the data keys that site key `from` wraps, or, without `from`, all that another
    /// than the active key wraps. If a run to the same key is under way, that one continues and no other
    /// begins. If it cannot be read how far the last run came, the new one takes its place.
    ///
    /// # Errors
    /// `Unavailable`, `TimedOut`.
    pub async fn rewrap(&self, from: Option<u32>, deadline: Instant) -> Result<RewrapStatus, StoreError> {
        let to = active_key(&self.node_keys().encryption.ring());
        match self.rewrap_status(deadline).await {
            Ok(Some(status)) if !status.finished && status.to == to => return Ok(status),
            Ok(_) | Err(StoreError::Internal { .. }) => {}
            Err(error) => return Err(error),
        }
        let status = RewrapStatus { from, to, seen: 0, rewrapped: 0, left: 0, finished: false };
        let begun = Progress { status: status.clone(), place: Place::default() };
        tokio::time::timeout_at(deadline, self.metadata().note(RewrapKeys::KIND.name, &begun))
            .await
            .map_err(|_| StoreError::TimedOut)??;
        Ok(status)
    }

    /// Returns the state of the last run; none if there never was one.
    ///
    /// # Errors
    /// `Unavailable`. `Internal`: the state cannot be read, so some data keys may still be wrapped by an old
    /// site key. Another order mends that.
    pub async fn rewrap_status(&self, deadline: Instant) -> Result<Option<RewrapStatus>, StoreError> {
        self.fresh(deadline).await?;
        let noted: Option<Progress> = self.metadata().noted(RewrapKeys::KIND.name).await?;
        Ok(noted.map(|progress| progress.status))
    }
}

/// Wraps data keys anew after [`Store::rewrap`] has ordered it.
#[derive(Clone)]
pub(crate) struct RewrapKeys {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) keys: Arc<NodeKeys>,
}

impl Work for RewrapKeys {
    const KIND: WorkKind =
        WorkKind { name: "rewrap", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: REST_MAX };

    /// Continues the run by one page.
    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let Some(mut progress) = self.rewrap_progress().await?.filter(|noted| !noted.status.finished) else {
            return Ok(Next::after(PERIOD));
        };
        let to = progress.status.to.clone();
        run.begin("objects", progress.status.seen, None);
        self.rewrap_next(&mut progress).await?;
        // An operator may have ordered another run meanwhile. This one's progress must not overwrite it.
        if self.rewrap_progress().await?.is_none_or(|noted| noted.status.to != to) {
            return Ok(Next::now());
        }
        self.metadata.note(Self::KIND.name, &progress).await?;
        let RewrapStatus { seen, rewrapped, left, finished, .. } = progress.status;
        run.begin("objects", seen, finished.then_some(seen));
        if finished {
            tracing::info!(seen, rewrapped, left, "all data keys are wrapped with the active key");
            run.completed(self.metadata.clock.now_ms());
        }
        Ok(Next::now())
    }
}

/// Collects the data keys of a page that are wrapped by the site.
#[derive(Default)]
struct Collector {
    bucket: BucketId,
    found: Vec<Wrapped>,
}

impl Collector {
    fn add(&mut self, key: &Bytes, holder: Holder, encryption: Option<&Encryption>) {
        if let Some(encryption) = encryption.filter(|encryption| is_by_site(encryption)) {
            let (bucket, key, encryption) = (self.bucket, key.clone(), encryption.clone());
            self.found.push(Wrapped { bucket, key, holder, encryption });
        }
    }
}

impl Visitor for Collector {
    fn enter(
        &mut self,
        _: &dyn View,
        _: &str,
        bucket: &BucketRecord,
        _: Option<&VersionPlace>,
    ) -> Result<Wanted, ExecuteError> {
        self.bucket = bucket.id;
        Ok(Wanted { uploads: true, versions: true })
    }

    fn upload(&mut self, upload: &ListedUpload) {
        self.add(&upload.key, Holder::Upload(upload.id), upload.record.attributes.encryption.as_ref());
    }

    fn version(&mut self, version: &ListedVersion<VersionRecord>, _: Option<&ListedVersion<VersionRecord>>) {
        let is_null = version.version.summary.null;
        let id = if is_null { VersionId::Null } else { VersionId::At(version.order) };
        let encryption = version.version.attributes.encryption.as_ref();
        self.add(&version.key, Holder::Version(id), encryption);
    }
}

impl RewrapKeys {
    async fn rewrap_progress(&self) -> Result<Option<Progress>, StoreError> {
        self.metadata.noted(RewrapKeys::KIND.name).await
    }

    async fn rewrap_next(&self, progress: &mut Progress) -> Result<(), StoreError> {
        let ring = self.keys.encryption.ring();
        let (active, wanted) = (active_key(&ring), &progress.status.to);
        // The operator has changed the key files of some nodes only, and the leader has another active key
        // than the node that ordered the run.
        if active != *wanted {
            return Err(StoreError::unavailable(format_args!(
                "encryption key {active} is active on the leader, not {wanted}"
            )));
        }
        let place = progress.place.clone();
        // Versions move in and out of the trash meanwhile, so it is visited before and after them.
        if place == Place::default() {
            let of_trash = self.rewrap_trash(&ring, &progress.status).await?;
            progress.status.seen += of_trash.seen;
            progress.status.rewrapped += of_trash.rewrapped;
        }
        let (found, next) = self
            .metadata
            .read(move |view| {
                let mut collector = Collector::default();
                let page = walk::page(view, place, PAGE, &mut collector)?;
                Ok((collector.found, page.next))
            })
            .await?;
        self.rewrap_page(&ring, found, &mut progress.status).await?;
        match next {
            Some(next) => progress.place = next,
            None => {
                let of_trash = self.rewrap_trash(&ring, &progress.status).await?;
                // What this visit did not change was counted before.
                progress.status.seen += of_trash.rewrapped;
                progress.status.rewrapped += of_trash.rewrapped;
                progress.status.left += of_trash.left;
                progress.status.finished = true;
            }
        }
        Ok(())
    }

    /// Wraps the data keys in the trash anew. Returns the counts of this visit alone.
    async fn rewrap_trash(&self, ring: &KeyRing, run: &RewrapStatus) -> Result<RewrapStatus, StoreError> {
        let (mut after, mut of_trash) =
            (None, RewrapStatus { seen: 0, rewrapped: 0, left: 0, ..run.clone() });
        loop {
            let page = self.metadata.scan(move |view| all_trash(view, after.as_ref(), PAGE)).await?;
            let mut collector = Collector::default();
            for (bucket, place, trashed) in &page {
                collector.bucket = *bucket;
                collector.add(
                    &place.key,
                    Holder::Trashed(place.clone()),
                    trashed.version.attributes.encryption.as_ref(),
                );
            }
            self.rewrap_page(ring, collector.found, &mut of_trash).await?;
            after = page.into_iter().nth(PAGE - 1).map(|(bucket, place, _)| (bucket, place));
            if after.is_none() {
                return Ok(of_trash);
            }
        }
    }

    async fn rewrap_page(
        &self,
        ring: &KeyRing,
        page: Vec<Wrapped>,
        status: &mut RewrapStatus,
    ) -> Result<(), StoreError> {
        let from = status.from.map(KeyId);
        let mut done =
            stream::iter(page).map(|wrapped| self.rewrap_one(ring, from, wrapped)).buffer_unordered(AT_ONCE);
        // A lost site key may concern every object, so only the first failure of a page is logged.
        let mut is_logged = false;
        while let Some(done) = done.next().await {
            status.seen += 1;
            match done? {
                Done::Nothing => {}
                Done::Rewrapped => status.rewrapped += 1,
                Done::Left(error) => {
                    status.left += 1;
                    if !std::mem::replace(&mut is_logged, true) {
                        tracing::error!(%error, "a data key cannot be rewrapped");
                    }
                }
            }
        }
        Ok(())
    }

    async fn rewrap_one(
        &self,
        ring: &KeyRing,
        from: Option<KeyId>,
        wrapped: Wrapped,
    ) -> Result<Done, StoreError> {
        let rewrap = match rewrapped(ring, from, &wrapped, &*self.keys.entropy) {
            Ok(Some(rewrap)) => rewrap,
            Ok(None) => return Ok(Done::Nothing),
            Err(error) => return Ok(Done::Left(error)),
        };
        let Wrapped { bucket, key, holder, .. } = wrapped;
        let command = match holder {
            Holder::Upload(upload) => Command::from(RewrapUpload { bucket, key, upload, rewrap }),
            // Every node can execute this only from format version 5.
            Holder::Trashed(_) if !self.metadata.counts_usage().await? => return Ok(Done::Nothing),
            Holder::Trashed(place) => Command::from(RewrapTrashed { bucket, place, rewrap }),
            Holder::Version(id) => Command::from(ChangeVersion {
                bucket,
                key,
                version: Some(id),
                at: None,
                change: VersionChange::Rewrap(rewrap),
            }),
        };
        match self.metadata.gateway.repeatable(command, Instant::now() + TIMEOUT).await {
            Ok(_) => Ok(Done::Rewrapped),
            // The object or upload was deleted, completed or overwritten meanwhile.
            Err(StoreError::Rejected(
                Rejection::PreconditionFailed
                | Rejection::NoSuchBucket
                | Rejection::NoSuchUpload
                | Rejection::NoSuchVersion
                | Rejection::DeleteMarker { .. },
            )) => Ok(Done::Nothing),
            Err(error) => Err(error),
        }
    }
}

fn active_key(ring: &KeyRing) -> KeyStatus {
    let (id, fingerprint) = ring.active_key();
    KeyStatus::of(id, fingerprint)
}

fn is_by_site(encryption: &Encryption) -> bool {
    match encryption.method {
        EncryptionMethod::SseS3 | EncryptionMethod::SseKms { .. } => true,
        EncryptionMethod::SseC { .. } => false,
    }
}

/// Wraps a data key with the active key. Returns none if it is wrapped by that already, or by a key that the
/// run is not about.
fn rewrapped(
    ring: &KeyRing,
    from: Option<KeyId>,
    wrapped: &Wrapped,
    entropy: &dyn Entropy,
) -> Result<Option<Rewrap>, KeyError> {
    let now = WrappedKey::from_bytes(&wrapped.encryption.wrapped_key)?;
    if from.is_some_and(|from| from != now.key) {
        return Ok(None);
    }
    let key = std::str::from_utf8(&wrapped.key).map_err(|_| KeyError::Refused)?;
    let next = ring.rewrap(&now, KeyContext { bucket: wrapped.bucket, key }, entropy)?;
    Ok(next.map(|next| Rewrap {
        replaces: wrapped.encryption.wrapped_key.clone(),
        wrapped_key: next.to_bytes().into(),
    }))
}
