//! Starts imports, and runs their passes as a background job. The nodes divide the buckets among themselves.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mucura_backends::Drivers;
use mucura_metadata::imports::{ImportProgress, ImportState};
use mucura_metadata::{Rejection, user_by_key};

use mucura_store::{
    Division, IMPORT_TRANSFERS, ImportPass, ImportSecrets, Next, Pausing, ROOT_USER, RunsOn, StepFailed,
    Store, StoreError, Work, WorkKind, WorkRun,
};
use mucura_types::{BucketId, S3Endpoint, UserId};
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::error::ImportError;
use crate::pass::Pass;
use crate::source::Source;
use crate::users::find_user;

pub const IMPORT_JOB: &str = "import";

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const BUCKETS_AT_ONCE: usize = 4;
/// After the buckets were divided anew, a node starts no pass for this long, so that the former node has stopped it.
const HANDOVER_DELAY: Duration = Duration::from_secs(3);
/// The pause before an interrupted pass is resumed.
const RETRY_DELAY: Duration = Duration::from_secs(5);
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the source may take when an operator starts an import.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);

/// What passes need of their node.
#[derive(Clone)]
pub struct Importer {
    pub store: Store,
    pub drivers: Drivers,
    /// The storage classes that the node's configuration names.
    pub storage_classes: Vec<String>,
}

pub struct ImportRequest {
    pub bucket: String,
    pub endpoint: S3Endpoint,
    pub secrets: ImportSecrets,
    /// By default the owner at the source if that user was imported, else the holder of the access key, else root.
    pub owner: Option<UserId>,
    pub users: BTreeMap<String, UserId>,
    pub skips_policy: bool,
}

impl Importer {
    pub fn run_job(&self) {
        let importer = self.clone();
        self.store.run(move || ImportJob {
            importer: importer.clone(),
            transfers: Arc::new(Semaphore::new(0)),
            transfers_max: 0,
            division: Division::default(),
            next_start: Instant::now(),
            tasks: JoinSet::new(),
            running: BTreeMap::new(),
            last_started: BucketId::default(),
        });
    }

    /// Checks that the source can be listed, and begins a pass. Nothing is created if the check fails.
    pub async fn start(&self, request: ImportRequest) -> Result<(), ImportError> {
        let source = Source::new(
            self.drivers
                .s3_client(&request.endpoint, &request.secrets.secret_key)
                .map_err(ImportError::refused)?,
        );
        let check = async {
            source.list("", None, 1).await?;
            self.owner(&source, &request).await
        };
        let owner = timeout(CHECK_TIMEOUT, check)
            .await
            .map_err(|_| ImportError::of_source("it does not respond, or is overloaded"))??;
        let ImportRequest { bucket, endpoint, secrets, users, skips_policy, .. } = request;
        tracing::info!(bucket, source = %endpoint, "an operator starts a pass of an import");
        self.store.start_import((&bucket, owner), endpoint, &secrets, users, skips_policy).await?;
        // The nodes also look by themselves.
        self.store.run_work(IMPORT_JOB, Instant::now() + POLL_INTERVAL).await.ok();
        Ok(())
    }

    /// Finds out whether this node can list a source.
    pub async fn test_source(
        &self,
        endpoint: &S3Endpoint,
        secret_key: &str,
        deadline: Instant,
    ) -> Result<(), ImportError> {
        let source = Source::new(self.drivers.s3_client(endpoint, secret_key).map_err(ImportError::refused)?);
        let listed =
            timeout(deadline.saturating_duration_since(Instant::now()), source.list("", None, 1)).await;
        listed.map_err(|_| ImportError::of_source("it does not respond, or is overloaded"))?.map(drop)
    }

    async fn owner(&self, source: &Source, request: &ImportRequest) -> Result<UserId, ImportError> {
        if let Some(owner) = request.owner {
            return Ok(owner);
        }
        let fresh = self.store.fresh(Instant::now() + READ_TIMEOUT).await?;
        if let Some(id) = source.owner().await?
            && let Some(owner) = find_user(&fresh, &request.users, &id).await?
        {
            return Ok(owner);
        }
        let access_key = request.endpoint.access_key.clone();
        Ok(fresh.scan(move |view| user_by_key(view, &access_key)).await?.map_or(ROOT_USER, |key| key.user))
    }
}

struct ImportJob {
    importer: Importer,
    /// Permits for objects and parts in transfer, for all buckets together.
    transfers: Arc<Semaphore>,
    transfers_max: usize,
    division: Division,
    next_start: Instant,
    tasks: JoinSet<()>,
    running: BTreeMap<BucketId, (u32, AbortHandle)>,
    last_started: BucketId,
}

impl ImportJob {
    /// The imports that are copying, and that this node is to run.
    async fn own_imports(&mut self) -> Result<Vec<(BucketId, ImportProgress)>, StoreError> {
        let store = &self.importer.store;
        let mut imports = Vec::new();
        if store.is_leader() || !store.division(IMPORT_JOB).await?.is_empty() {
            imports = store.imports().await?;
            imports.retain(|(_, progress)| {
                matches!(progress.state, ImportState::Settings | ImportState::Objects { .. })
            });
        }
        if store.is_leader() {
            store.divide(IMPORT_JOB, !imports.is_empty()).await?;
        }
        let before = std::mem::replace(&mut self.division, store.division(IMPORT_JOB).await?);
        if !before.is_empty() && !self.division.is_empty() && before != self.division {
            self.next_start = Instant::now() + HANDOVER_DELAY;
        }
        imports.retain(|(bucket, _)| self.division.node_of(*bucket) == Some(store.node()));
        Ok(imports)
    }

    /// Follows the setting. Permits that are in use are withdrawn by later calls.
    async fn limit_transfers(&mut self) -> Result<(), StoreError> {
        let settings = self.importer.store.fresh(Instant::now() + READ_TIMEOUT).await?.settings().await?;
        let wanted = usize::try_from(settings.get(&IMPORT_TRANSFERS)).unwrap_or(1);
        self.transfers.add_permits(wanted.saturating_sub(self.transfers_max));
        self.transfers_max = self.transfers_max.max(wanted);
        if self.transfers_max > wanted
            && let Ok(Ok(permit)) = timeout(POLL_INTERVAL, self.transfers.acquire()).await
        {
            permit.forget();
            self.transfers_max -= 1;
            self.transfers_max -= self.transfers.forget_permits(self.transfers_max - wanted);
        }
        Ok(())
    }

    fn spawn(&mut self, id: ImportPass, run: &WorkRun) {
        let (importer, transfers, run) = (self.importer.clone(), self.transfers.clone(), run.clone());
        let task = self.tasks.spawn(async move {
            match Box::pin(Pass::run(importer, transfers, id, &run)).await {
                Ok(())
                | Err(ImportError::Store(StoreError::Rejected(
                    Rejection::NotImporting | Rejection::NoSuchBucket,
                ))) => {}
                Err(error) => {
                    run.note_failure(error);
                    sleep(RETRY_DELAY).await;
                }
            }
        });
        self.running.insert(id.bucket, (id.pass, task));
    }
}

impl Work for ImportJob {
    const KIND: WorkKind = WorkKind {
        name: IMPORT_JOB,
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: RETRY_DELAY,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        while let Some(ended) = self.tasks.try_join_next() {
            ended.err().filter(tokio::task::JoinError::is_panic).map_or(Ok(()), Err)?;
        }
        let mut imports = self.own_imports().await?;
        self.running.retain(|bucket, (pass, task)| {
            let goes_on = !task.is_finished()
                && imports.iter().any(|(id, progress)| id == bucket && progress.pass == *pass);
            if !goes_on {
                task.abort();
            }
            goes_on
        });
        if imports.is_empty() || Instant::now() < self.next_start {
            return Ok(Next::after(POLL_INTERVAL));
        }
        self.limit_transfers().await?;
        // A bucket whose source keeps failing must not keep its place for ever, so the buckets take turns.
        let first = imports.iter().position(|(id, _)| *id > self.last_started).unwrap_or(0);
        imports.rotate_left(first);
        for (bucket, progress) in imports {
            if self.running.len() < BUCKETS_AT_ONCE && !self.running.contains_key(&bucket) {
                self.spawn(ImportPass { bucket, pass: progress.pass }, run);
                self.last_started = bucket;
            }
        }
        Ok(Next::after(POLL_INTERVAL))
    }
}
