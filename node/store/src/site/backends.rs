//! What operators do with back ends, and what they see of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_backends::{BackendError, Connector};
use mucura_metadata::placement::{
    self, BackendRecord, BlobSum, Destination, MoveSum, blob_sum, blobs_from, move_sum,
};
use mucura_metadata::{
    AddBackend, ChangeBackend, ClaimMarker, Rejection, RemoveBackend, format_version, hold, nodes,
};
use mucura_runtime::{BoxFuture, Timing};
use mucura_types::{BackendId, Endpoint, NodeId, Timestamp};
use tokio::time::{Instant, timeout};

use crate::backends::breaker::BackendState;
use crate::backends::handle::BackendHandle;
use crate::backends::location::BackendWarnings;
use crate::backends::{Backends, secret_purpose};
use crate::error::StoreError;
use crate::shards::{Method, decode, encode};
use crate::site::classes::PlacementError;
use crate::site::topology::Topology;
use crate::store::Store;
use crate::upkeep::backend_scrub::{ScrubBackends, ScrubProgress};
use crate::work::Work as _;

const TIMEOUT: Duration = Duration::from_secs(10);
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackendStatus {
    pub record: BackendRecord,
    /// The folder under which this site has its blobs.
    pub folder: String,
    pub classes: Vec<String>,
    pub stored: BlobSum,
    pub queued: MoveSum,
    /// What each node that was asked and has responded last saw.
    pub states: BTreeMap<NodeId, BackendState>,
    /// When the scrub last compared the listing, and when it last finished reading all blobs.
    pub compared: Option<Timestamp>,
    pub verified: Option<Timestamp>,
    pub orphans_held: u64,
    pub warnings: BackendWarnings,
    /// This node's requests.
    pub timings: BTreeMap<&'static str, Timing>,
}

/// What one node finds when it examines a back end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackendExamination {
    pub status: BackendStatus,
    pub state: BackendState,
    /// [`BackendError::Unsuitable`] if the location cannot keep the blobs. Any other error means that this is unknown.
    pub location: Result<(), BackendError>,
    /// Why this node's uploads fail.
    pub write_failure: Option<String>,
}

/// The orphans that a sweep has found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Swept {
    pub garbage: u64,
    /// Those that may be the only copy of some data.
    pub kept: u64,
}

impl Topology {
    pub(crate) fn backend_named(&self, name: &str) -> Result<(BackendId, &BackendRecord), PlacementError> {
        let found = self.backends.iter().find(|(_, record)| record.name == name);
        found.map(|(id, record)| (*id, record)).ok_or_else(|| PlacementError::NoSuchBackend(name.to_owned()))
    }

    pub(crate) fn backend_name(&self, id: BackendId) -> String {
        self.backends.get(&id).map_or_else(|| id.to_string(), |record| record.name.clone())
    }

    pub(crate) fn classes_of(&self, id: BackendId) -> impl Iterator<Item = &String> {
        self.classes
            .iter()
            .filter(move |(_, target)| target.destination() == Destination::Backend(id))
            .map(|(class, _)| class)
    }
}

fn unusable(reason: impl std::fmt::Display) -> PlacementError {
    PlacementError::Unusable { reason: reason.to_string() }
}

impl Backends {
    pub(crate) fn own_states(&self) -> BTreeMap<BackendId, BackendState> {
        let state = |id| {
            self.get(id).map_or_else(
                |error| BackendState::Down { reason: error.to_string() },
                |backend| backend.state(),
            )
        };
        self.metadata.topology.last().backends.keys().map(|id| (*id, state(*id))).collect()
    }

    /// Tests a back end from this node. The owner marker, which another node has written, shows that both see the same place.
    pub(crate) async fn test(&self, record: &BackendRecord) -> Result<(), String> {
        self.metadata.topology().await.map_err(|error| error.to_string())?;
        let backend = self.open(BackendId(0), record).map_err(|error| error.to_string())?;
        match backend.probe().await {
            BackendState::Down { reason } => Err(reason),
            BackendState::Unmarked => {
                Err("the owner marker is not there: all nodes must see the same files".to_owned())
            }
            _ => {
                self.check_location(&backend).await.map_err(|error| error.to_string())?;
                backend.test(&format!("test-{}", self.metadata.node)).await.map_err(|error| error.to_string())
            }
        }
    }

    /// Deletes the orphans of a back end whatever their age, or only counts them.
    async fn sweep(&self, backend: &Arc<BackendHandle>, deletes: bool) -> Result<Swept, StoreError> {
        backend.check_owner().await?;
        let mut swept = Swept::default();
        for folder in 0..=u8::MAX {
            for (text, name) in self.orphans(backend, &backend.list(folder).await?).await? {
                if self.may_be_needed(backend, name).await? {
                    swept.kept += 1;
                    continue;
                }
                if deletes {
                    backend.delete(&text).await?;
                }
                swept.garbage += 1;
            }
        }
        Ok(swept)
    }
}

impl Store {
    /// Gives the store the drivers of its back ends.
    pub fn use_backends(&self, connector: Arc<dyn Connector>) {
        self.objects().backends.connector.get_or_init(|| connector);
    }

    /// All back ends, as this node alone or as every node sees them.
    pub fn backends(&self, asks_others: bool) -> BoxFuture<'_, Result<Vec<BackendStatus>, StoreError>> {
        Box::pin(async move {
            let (metadata, backends) = (self.metadata(), &self.objects().backends);
            let topology = metadata.topology().await?;
            if topology.backends.is_empty() {
                return Ok(Vec::new());
            }
            // A node that has just started, or has just learnt of a back end, must not call it up without having asked.
            let handles = topology.backends.keys().filter_map(|id| backends.get(*id).ok());
            let unknown = handles.filter(|handle| {
                asks_others && !handle.record.is_given_up && handle.state() == BackendState::Unknown
            });
            join_all(Vec::from_iter(unknown).iter().map(|handle| handle.probe())).await;
            let others =
                metadata.read(nodes).await?.into_keys().filter(|node| asks_others && *node != metadata.node);
            let asked = others.map(|node| async move {
                Some((node, self.nodes().ask_status(node, Method::Backends).await?))
            });
            let mut reports: BTreeMap<NodeId, BTreeMap<BackendId, BackendState>> =
                join_all(asked).await.into_iter().flatten().collect();
            reports.insert(metadata.node, backends.own_states());
            let scrubs: ScrubProgress =
                metadata.noted_or_anew(ScrubBackends::KIND.name).await?.unwrap_or_default();
            let mut all = Vec::new();
            for (&id, record) in &topology.backends {
                let (stored, queued) = metadata
                    .read(move |view| Ok((blob_sum(view, id)?, move_sum(view, Destination::Backend(id))?)))
                    .await?;
                let (scrub, handle) = (scrubs.0.get(&id).copied().unwrap_or_default(), backends.get(id).ok());
                let warnings =
                    metadata.noted_or_anew(&BackendWarnings::note_name(id)).await?.unwrap_or_default();
                all.push(BackendStatus {
                    warnings,
                    record: record.clone(),
                    folder: handle.as_ref().map(|handle| handle.root.clone()).unwrap_or_default(),
                    classes: topology.classes_of(id).cloned().collect(),
                    stored,
                    queued,
                    states: reports
                        .iter()
                        .filter_map(|(node, states)| Some((*node, states.get(&id)?.clone())))
                        .collect(),
                    compared: scrub.compared,
                    verified: scrub.verified,
                    orphans_held: scrub.orphans_held,
                    timings: handle.map(|handle| handle.timings.all()).unwrap_or_default(),
                });
            }
            Ok(all)
        })
    }

    /// Examines from this node each back end that was not given up.
    pub fn examine_backends(&self) -> BoxFuture<'_, Result<Vec<BackendExamination>, StoreError>> {
        Box::pin(async move {
            let backends = &self.objects().backends;
            let examine = |status: BackendStatus| async move {
                let (id, _) =
                    self.find_backend(&status.record.name).await.map_err(StoreError::unavailable)?;
                let backend = backends.get(id)?;
                let state = backend.probe().await;
                let location = timeout(TIMEOUT, backends.check_location(&backend)).await;
                let location = location.unwrap_or_else(|_| Err(BackendError::failed("it does not respond")));
                Ok(BackendExamination { status, state, location, write_failure: backend.write_failure() })
            };
            let mut all = self.backends(false).await?;
            all.retain(|status| !status.record.is_given_up);
            join_all(all.into_iter().map(examine)).await.into_iter().collect()
        })
    }

    pub fn backend_has_secret(&self, record: &BackendRecord, secret: &str) -> Result<bool, StoreError> {
        Ok(!record.sealed_secret.is_empty()
            && self.node_keys().open_secret(&secret_purpose(&record.name), &record.sealed_secret)? == secret)
    }

    /// Finds out, without writing there, whether this node could use a location as a back end.
    pub fn check_backend(
        &self,
        name: String,
        endpoint: Endpoint,
        secret: String,
    ) -> BoxFuture<'_, Result<(), PlacementError>> {
        Box::pin(async move {
            let record = self.backend_record(name, endpoint, &secret)?;
            let backend = self.objects().backends.open(BackendId(0), &record).map_err(unusable)?;
            backend.check_suitable().await.map_err(unusable)?;
            match backend.probe().await {
                BackendState::Down { reason } => Err(unusable(reason)),
                _ => Ok(()),
            }
        })
    }

    /// Tests a back end from every node, and adds it.
    pub fn add_backend(
        &self,
        name: String,
        endpoint: Endpoint,
        secret: String,
    ) -> BoxFuture<'_, Result<(), PlacementError>> {
        Box::pin(async move {
            self.fresh(Instant::now() + TIMEOUT).await?;
            if self.metadata().topology().await?.backend_named(&name).is_ok() {
                return Err(StoreError::from(Rejection::BackendExists).into());
            }
            if self.metadata().read(format_version).await? < placement::FORMAT_VERSION {
                return Err(unusable("back ends need format version 7: upgrade all nodes first"));
            }
            let record = self.backend_record(name, endpoint, &secret)?;
            let backend = self.objects().backends.open(BackendId(0), &record).map_err(unusable)?;
            backend.check_suitable().await.map_err(unusable)?;
            // A marker that is there stays: a rebuilt site must be claimed on purpose.
            let is_new = backend.probe().await == BackendState::Unmarked;
            if is_new {
                backend.write_marker().await.map_err(unusable)?;
            }
            if let Err(error) = self.test_from_nodes(&record, true).await {
                if is_new && let Err(error) = backend.delete_marker().await {
                    tracing::warn!(folder = backend.root, %error, "the owner marker of a rejected back end could not be deleted");
                }
                return Err(error);
            }
            tracing::info!(backend = record.name, endpoint = %record.endpoint, "an operator adds a back end");
            Ok(self.metadata().gateway.once(AddBackend { record }, Instant::now() + TIMEOUT).await?)
        })
    }

    /// Gives a back end another address or other credentials. All its blobs must be there, or with `accepts_missing` some.
    pub fn update_backend(
        &self,
        name: String,
        endpoint: Endpoint,
        secret: String,
        accepts_missing: bool,
    ) -> BoxFuture<'_, Result<(), PlacementError>> {
        Box::pin(async move {
            let ((id, known), backends) = (self.find_backend(&name).await?, &self.objects().backends);
            let record = self.backend_record(name, endpoint, &secret)?;
            let location = backends.open(BackendId(0), &record).map_err(unusable)?;
            self.check_has_blobs(id, &location).await?;
            self.test_from_nodes(&record, false).await?;
            // New keys for the same address need no comparison of millions of names.
            if !accepts_missing
                && !known.endpoint.is_same_location(&record.endpoint)
                && let Some(name) = backends.find_missing(id, &location).await.map_err(unusable)?
            {
                return Err(unusable(format_args!(
                    "the copy in {} is incomplete: {name} is missing. Run `mucuractl jobs pause move`, and copy the \
                     blobs again. If the old location is lost, use --accept-missing",
                    record.endpoint
                )));
            }
            self.replace_backend(id, record).await
        })
    }

    /// Writes this site's owner marker, after which no other copy of the site writes or deletes there, and starts a
    /// hold. It also takes back [`Store::give_up_backend`].
    pub fn claim_backend<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), PlacementError>> {
        Box::pin(async move {
            let (id, known) = self.find_backend(name).await?;
            let record = BackendRecord { is_given_up: false, ..known };
            let backend = self.objects().backends.open(BackendId(0), &record).map_err(unusable)?;
            if backend.probe().await == BackendState::Unmarked {
                self.check_has_blobs(id, &backend).await?;
            }
            if self.metadata().read(format_version).await? >= hold::FORMAT_VERSION {
                let seen = backend.read_step().await.map_err(unusable)?.unwrap_or_default().counter;
                let token = self.node_keys().entropy.number().map_err(StoreError::internal)?;
                let claim = ClaimMarker { backend: id, seen, token };
                self.metadata().gateway.once(claim, Instant::now() + TIMEOUT).await?;
                self.fresh(Instant::now() + TIMEOUT).await?;
                backend.write_step(backend.own_marker().await?.current).await.map_err(unusable)?;
            }
            backend.write_marker().await.map_err(unusable)?;
            self.replace_backend(id, record).await
        })
    }

    /// Declares that a back end will not come back. Other sites are asked for its objects.
    pub fn give_up_backend<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), PlacementError>> {
        Box::pin(async move {
            let (id, known) = self.find_backend(name).await?;
            self.replace_backend(id, BackendRecord { is_given_up: true, ..known }).await
        })
    }

    /// Counts the blobs that no record names, and deletes them if `deletes`.
    pub fn sweep_backend<'a>(
        &'a self,
        name: &'a str,
        deletes: bool,
    ) -> BoxFuture<'a, Result<Swept, PlacementError>> {
        Box::pin(async move {
            let (id, _) = self.find_backend(name).await?;
            self.check_not_held().await?;
            let backends = &self.objects().backends;
            backends.sweep(&backends.get(id)?, deletes).await.map_err(unusable)
        })
    }

    /// Removes an empty back end. Returns why its folder could not be cleaned up afterwards, if it could not.
    pub fn remove_backend<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, PlacementError>> {
        Box::pin(async move {
            let ((id, record), backends) = (self.find_backend(name).await?, &self.objects().backends);
            self.check_not_held().await?;
            let backend = Arc::new(backends.open(BackendId(0), &record)?);
            self.metadata().gateway.once(RemoveBackend { backend: id }, Instant::now() + TIMEOUT).await?;
            tracing::info!(backend = name, "an operator removed a back end");
            let cleaned = async {
                match backends.sweep(&backend, true).await?.kept {
                    0 => backend.delete_marker().await,
                    kept => {
                        Err(backend.error(format_args!("{kept} blobs may be the only copy of some data")))
                    }
                }
            };
            Ok(cleaned
                .await
                .err()
                .map(|error| format!("the folder {} was not cleaned up: {error}", backend.root)))
        })
    }

    async fn check_not_held(&self) -> Result<(), PlacementError> {
        match self.metadata().read(hold::hold).await? {
            Some(_) => Err(unusable(
                "deletions are on hold, because unknown blobs may hold data of the site: see `mucuractl hold`",
            )),
            None => Ok(()),
        }
    }

    async fn find_backend(&self, name: &str) -> Result<(BackendId, BackendRecord), PlacementError> {
        self.fresh(Instant::now() + TIMEOUT).await?;
        self.metadata().topology().await?.backend_named(name).map(|(id, record)| (id, record.clone()))
    }

    async fn replace_backend(&self, backend: BackendId, record: BackendRecord) -> Result<(), PlacementError> {
        let BackendRecord { name, endpoint, is_given_up, .. } = &record;
        tracing::info!(backend = name, %endpoint, is_given_up, "an operator changes a back end");
        Ok(self.metadata().gateway.once(ChangeBackend { backend, record }, Instant::now() + TIMEOUT).await?)
    }

    fn backend_record(
        &self,
        name: String,
        endpoint: Endpoint,
        secret: &str,
    ) -> Result<BackendRecord, StoreError> {
        let keys = self.node_keys();
        let sealed_secret = match secret {
            "" => Vec::new(),
            _ => {
                keys.site_keys().seal(secret_purpose(&name).as_bytes(), secret.as_bytes(), &*keys.entropy)?
            }
        };
        Ok(BackendRecord { name, endpoint, sealed_secret: sealed_secret.into(), is_given_up: false })
    }

    /// Fails if none of the first blobs of the back end `id` can be read through `backend`.
    async fn check_has_blobs(&self, id: BackendId, backend: &BackendHandle) -> Result<(), PlacementError> {
        let samples = self.metadata().read(move |view| blobs_from(view, id, None, 8)).await?;
        for (blob, record) in &samples {
            if backend.is_intact(*blob, record, 0..1).await.map_err(unusable)? {
                return Ok(());
            }
        }
        if samples.is_empty() {
            Ok(())
        } else {
            Err(unusable(format_args!("the blobs of the back end are not in {}", backend.record.endpoint)))
        }
    }

    async fn test_from_nodes(&self, record: &BackendRecord, needs_all: bool) -> Result<(), PlacementError> {
        let test = |(id, name): (NodeId, String)| async move {
            let result = if id == self.metadata().node {
                Some(self.objects().backends.test(record).await)
            } else {
                let call = self.nodes().mesh.call(
                    id,
                    Method::TestBackend as u16,
                    encode(record).into(),
                    Instant::now() + TEST_TIMEOUT,
                );
                call.await.ok().and_then(|answer| decode(&answer).ok())
            };
            match result {
                Some(result) => result.err().map(|reason| format!("the test failed on {name}: {reason}")),
                None => needs_all
                    .then(|| format!("{name} did not respond, and every node must test a new back end")),
            }
        };
        let tests: Vec<_> =
            self.metadata().read(nodes).await?.into_iter().map(|(id, node)| test((id, node.name))).collect();
        let failures: Vec<String> = join_all(tests).await.into_iter().flatten().collect();
        if failures.is_empty() { Ok(()) } else { Err(unusable(failures.join("; "))) }
    }
}
