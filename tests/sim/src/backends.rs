//! Back ends in memory, which are slow, fail and lie, and which tell at which step of a move a node is.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use mucura_backends::{Backend, BackendError, Connector, NamePage};
use mucura_runtime::BoxFuture;
use mucura_types::Endpoint;
use tokio::time::sleep;

use crate::answer::BUCKET;
use crate::choices::Choices;
use crate::history::History;
use crate::value::{ValueId, bytes_of};
use crate::world::elapsed;

pub(crate) const BACKENDS: [&str; 2] = ["one", "two"];
/// More values than the clients of a run write.
const VALUES_MAX: u32 = 2000;
/// The upload of a node that has crashed may arrive so much later.
const LATE_MS: Range<u64> = 0..15_000;

/// What is wrong with the back ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outage {
    Down,
    Hung,
    /// An empty directory is in the place of each back end, and accepts writes.
    Unmounted,
    /// Half of the reads return flipped, truncated or foreign bytes, or nothing. Listings lack blobs.
    Lying,
}

/// The moments of a move at which a node can be made to crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    BeforeUpload,
    AfterUpload,
    /// The node has read a blob: to verify it, to move it away, or for a client.
    AfterRead,
    /// The node has verified the blob that it has uploaded, and is about to propose the swap.
    BeforeSwap,
    BeforeDeletion,
    AfterDeletion,
}

impl Outage {
    pub(crate) const ALL: [Self; 4] = [Self::Down, Self::Hung, Self::Unmounted, Self::Lying];
}

impl Step {
    pub(crate) const ALL: [Self; 6] = [
        Self::BeforeUpload,
        Self::AfterUpload,
        Self::AfterRead,
        Self::BeforeSwap,
        Self::BeforeDeletion,
        Self::AfterDeletion,
    ];
}

/// Both back ends. Clones share them.
#[derive(Clone)]
pub(crate) struct SimBackends {
    state: Arc<Mutex<State>>,
    history: History,
}

struct State {
    /// The names begin with the site's folder, and the name of the back end comes next.
    blobs: BTreeMap<String, Bytes>,
    under_mount_point: BTreeMap<String, Bytes>,
    /// The ids of all blobs that were ever stored, and of those that were deleted.
    stored: BTreeSet<String>,
    deleted: BTreeSet<String>,
    /// Uploads whose node has crashed, with the time at which they arrive.
    late: Vec<(Duration, String, Bytes)>,
    /// The node that has uploaded a blob and not read it yet.
    unverified: BTreeMap<String, usize>,
    /// When a node last began to upload a blob.
    upload_begun: Duration,
    outage: Option<Outage>,
    /// The machine that runs a stale copy of the site.
    stale: Option<usize>,
    awaited: Option<Step>,
    /// The node that has reached the awaited step.
    reached: Option<usize>,
    /// The first bytes of all values.
    plaintexts: BTreeSet<Bytes>,
    choices: Choices,
}

impl State {
    fn visible(&mut self) -> &mut BTreeMap<String, Bytes> {
        for (_, name, blob) in self.late.extract_if(.., |(at, ..)| *at <= elapsed()) {
            self.blobs.insert(name, blob);
        }
        if self.outage == Some(Outage::Unmounted) { &mut self.under_mount_point } else { &mut self.blobs }
    }

    fn lies(&mut self) -> bool {
        self.outage == Some(Outage::Lying) && self.choices.below(2) == 0
    }

    /// Returns whether the node crashes here.
    fn reach(&mut self, step: Step, node: usize, name: &str) -> bool {
        let is_awaited = is_blob(name) && self.awaited.take_if(|awaited| *awaited == step).is_some();
        self.reached = self.reached.or(is_awaited.then_some(node));
        is_awaited
    }

    fn falsify(&mut self, blob: Bytes, range: &Range<u64>) -> Result<Bytes, BackendError> {
        let mut bytes = cut(&blob, range).to_vec();
        let at = self.choices.below(bytes.len().max(1));
        match self.choices.below(4) {
            0 => bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1),
            1 => bytes.truncate(at),
            2 => {
                let other = self.blobs.values().nth(self.choices.below(self.blobs.len()));
                return Ok(cut(other.unwrap(), range));
            }
            _ => return Err(BackendError::NotFound),
        }
        Ok(bytes.into())
    }
}

fn is_blob(name: &str) -> bool {
    name.split('/').nth(2).is_some_and(|folder| folder.len() == 2)
}

/// The name of a blob begins with the three numbers of its id.
fn id_of(name: &str) -> String {
    Vec::from_iter(name.rsplit('/').take(1).flat_map(|file| file.split('-')).take(3)).join("-")
}

fn cut(blob: &Bytes, range: &Range<u64>) -> Bytes {
    let within = |at: u64| usize::try_from(at).unwrap().min(blob.len());
    blob.slice(within(range.start)..within(range.end))
}

impl SimBackends {
    pub(crate) fn new(seed: u64, history: History) -> Self {
        let state = State {
            blobs: BTreeMap::new(),
            under_mount_point: BTreeMap::new(),
            stored: BTreeSet::new(),
            deleted: BTreeSet::new(),
            late: Vec::new(),
            unverified: BTreeMap::new(),
            upload_begun: Duration::ZERO,
            outage: None,
            stale: None,
            awaited: None,
            reached: None,
            plaintexts: (1..=VALUES_MAX).map(|value| bytes_of(ValueId(value), 16)).collect(),
            choices: Choices::new(seed, "back ends"),
        };
        Self { state: Arc::new(Mutex::new(state)), history }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(crate) fn for_node(&self, node: usize) -> Arc<dyn Connector> {
        Arc::new(Driver { all: self.clone(), node })
    }

    pub(crate) fn set_outage(&self, outage: Option<Outage>) {
        self.state().outage = outage;
    }

    pub(crate) fn forbid_changes_by(&self, node: usize) {
        self.state().stale = Some(node);
    }

    /// The counters in the markers of both back ends.
    pub(crate) fn marker_counters(&self) -> Vec<u64> {
        let state = self.state();
        let counter = |backend: &str| {
            let (_, text) =
                state.blobs.iter().find(|(name, _)| name.ends_with(&format!("/{backend}/live/owner")))?;
            String::from_utf8_lossy(text).split(' ').next()?.parse().ok()
        };
        BACKENDS.map(|backend| counter(backend).unwrap_or(0)).to_vec()
    }

    pub(crate) fn blob_names(&self) -> BTreeSet<String> {
        self.state().blobs.keys().filter(|name| is_blob(name)).cloned().collect()
    }

    pub(crate) fn is_uploading(&self, now: Duration) -> bool {
        self.state().upload_begun + Duration::from_millis(1) >= now
    }

    pub(crate) fn await_step(&self, step: Option<Step>) {
        let mut state = self.state();
        (state.awaited, state.reached) = (step, None);
    }

    pub(crate) fn node_at_step(&self) -> Option<usize> {
        self.state().reached
    }

    /// The number of blobs on both back ends, including those that are still on their way.
    pub(crate) fn count(&self) -> usize {
        let state = self.state();
        state.blobs.keys().filter(|name| is_blob(name)).count() + state.late.len()
    }

    pub(crate) fn deleted(&self) -> BTreeSet<String> {
        self.state().deleted.clone()
    }

    pub(crate) fn was_stored(&self, id: &str) -> bool {
        self.state().stored.contains(id)
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.state().visible().keys().cloned().collect()
    }
}

#[derive(Clone)]
struct Driver {
    all: SimBackends,
    node: usize,
}

impl Connector for Driver {
    fn connect(&self, _: &Endpoint, _: &str) -> Result<Arc<dyn Backend>, BackendError> {
        Ok(Arc::new(self.clone()))
    }
}

impl Driver {
    /// One way over the network.
    async fn travel(&self) -> Result<(), BackendError> {
        let latency = self.all.state().choices.millis(1..8);
        sleep(latency).await;
        let outage = self.all.state().outage;
        match outage {
            Some(Outage::Down) => Err(BackendError::failed("connection refused")),
            Some(Outage::Hung) => std::future::pending().await,
            _ => Ok(()),
        }
    }

    fn check_not_stale(&self, verb: &str, name: &str) {
        if self.all.state().stale == Some(self.node) {
            self.all.history.wrong(format!("a stale copy of the site {verb} {name}"));
        }
    }

    /// Does not return if the node is to crash here.
    async fn pass(&self, step: Step, name: &str) {
        if self.all.state().reach(step, self.node, name) {
            std::future::pending::<()>().await;
        }
    }
}

impl Backend for Driver {
    fn put<'a>(&'a self, name: &'a str, pieces: Vec<Bytes>) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            let blob = Bytes::from(pieces.concat());
            let is_plain = |window: &[u8]| self.all.state().plaintexts.contains(window);
            if blob.windows(16).take(1024).any(is_plain) || name.contains(BUCKET) {
                self.all.history.wrong(format!("a back end sees plaintext in {name}"));
            }
            self.check_not_stale("writes", name);
            if is_blob(name) {
                self.all.state().upload_begun = elapsed();
            }
            self.travel().await?;
            {
                let mut state = self.all.state();
                if state.awaited == Some(Step::BeforeUpload) && is_blob(name) {
                    let at = elapsed() + state.choices.millis(LATE_MS);
                    state.late.push((at, name.to_owned(), blob.clone()));
                }
            }
            self.pass(Step::BeforeUpload, name).await;
            {
                let mut state = self.all.state();
                state.visible().insert(name.to_owned(), blob);
                state.unverified.insert(name.to_owned(), self.node);
                if state.blobs.contains_key(name) {
                    state.stored.insert(id_of(name));
                }
            }
            self.pass(Step::AfterUpload, name).await;
            self.travel().await
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, BackendError>> {
        Box::pin(async move {
            self.travel().await?;
            let read = {
                let mut state = self.all.state();
                match state.visible().get(name).cloned() {
                    None => Err(BackendError::NotFound),
                    Some(blob) if is_blob(name) && state.lies() => state.falsify(blob, &range),
                    Some(blob) => Ok(cut(&blob, &range)),
                }
            };
            self.pass(Step::AfterRead, name).await;
            self.travel().await?;
            let mut state = self.all.state();
            if state.unverified.remove(name) == Some(self.node) {
                // The node goes on, so that the crash comes before, during or after the swap.
                state.reach(Step::BeforeSwap, self.node, name);
            }
            read
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            self.check_not_stale("deletes", name);
            self.travel().await?;
            self.pass(Step::BeforeDeletion, name).await;
            self.all.state().visible().remove(name);
            self.all.state().deleted.insert(id_of(name));
            self.pass(Step::AfterDeletion, name).await;
            self.travel().await
        })
    }

    fn list<'a>(
        &'a self,
        folder: &'a str,
        after: Option<&'a str>,
        max: usize,
    ) -> BoxFuture<'a, Result<NamePage, BackendError>> {
        Box::pin(async move {
            self.travel().await?;
            let (mut state, prefix) = (self.all.state(), format!("{folder}/"));
            let is_listed = |name: &&String| name.starts_with(&prefix) && Some(name.as_str()) > after;
            let mut names: Vec<String> = state.visible().keys().filter(is_listed).cloned().collect();
            names.retain(|_| !state.lies());
            let has_more = names.len() > max;
            names.truncate(max);
            Ok(NamePage { names, has_more })
        })
    }

    fn check_suitable<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.travel())
    }
}
