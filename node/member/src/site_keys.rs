//! The site keys of this node while it runs.
//!
//! Nodes give new keys to each other, and never write them into the metadata: whoever has an old key and a copy of the
//! metadata could read them there.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_consensus::Consensus;
use mucura_mesh::{Mesh, Refusal};
use mucura_metadata::{
    AddSiteKey, ExecuteError, NewSiteKey, SharedKeysRecord, View, node, nodes, shared_keys,
};
use mucura_runtime::Runtime;
use mucura_store::{KeysStatus, Store};
use mucura_types::NodeId;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::error::MemberError;
use crate::node_dir::{NodeDir, SiteKeys};

/// The method of a call that asks for all site keys.
pub(crate) const GIVE_SITE_KEYS: u16 = u16::MAX - 1;

const LOOK: Duration = Duration::from_millis(100);
const ASK: Duration = Duration::from_secs(2);
/// How long a node that is asked for keys reads who belongs to the site. It is shorter than [`ASK`].
const FRESH: Duration = Duration::from_secs(1);
const PROPOSE: Duration = Duration::from_secs(8);

/// How far a change of the site key has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteKeyChange {
    /// The number of the new key.
    pub number: u32,
    /// Whether nodes seal with it.
    pub is_used: bool,
    /// The nodes that do not have it yet. Nobody seals with it before they have.
    pub waits_for: Vec<NodeId>,
}

/// Keeps the site keys in the node's directory and in its store the same. Clones share them.
#[derive(Clone)]
pub(crate) struct OwnSiteKeys {
    pub(crate) runtime: Runtime,
    pub(crate) dir: NodeDir,
    pub(crate) node: NodeId,
    pub(crate) consensus: Consensus,
    pub(crate) mesh: Mesh,
    pub(crate) store: Store,
    pub(crate) keys: Arc<Mutex<SiteKeys>>,
}

impl OwnSiteKeys {
    pub(crate) async fn now(&self) -> SiteKeys {
        self.keys.lock().await.clone()
    }

    /// Changes the keys. They are on disk before they are used, as nothing that they seal could be read without them.
    pub(crate) async fn change(
        &self,
        change: impl FnOnce(&mut SiteKeys) + Send + 'static,
    ) -> Result<(), MemberError> {
        let this = self.clone();
        // In a task of its own: half a change must not be left when the caller goes away.
        let changing = tokio::spawn(async move {
            let mut keys = this.keys.lock().await;
            let mut changed = keys.clone();
            change(&mut changed);
            if changed == *keys {
                return Ok(());
            }
            let ring = changed.ring()?;
            let (disk, dir, written) = (this.runtime.disk.clone(), this.dir.clone(), changed.clone());
            this.runtime.blocking.run(move || dir.set_site_keys(&*disk, &written)).await??;
            this.store.use_site_keys(ring)?;
            *keys = changed;
            Ok(())
        });
        changing.await.map_err(MemberError::ended)?
    }

    /// Makes a new key and announces it, unless there is one already that waits to be used.
    pub(crate) async fn begin_change(&self) -> Result<(), MemberError> {
        self.consensus.linearize(PROPOSE).await?;
        let (shared, nodes) = self.shared().await?;
        if let Some(last) =
            shared.last_site_key.as_ref().filter(|last| shared.site_key.as_ref() != Some(last))
        {
            self.get(Some(last), &nodes).await?;
            if self.now().await.has(last) {
                return Ok(());
            }
        }
        let mut key = [0; 32];
        self.runtime.entropy.fill(&mut key).map_err(MemberError::entropy)?;
        // A number is used once, also if its key was never announced.
        let own = self.now().await.keys.into_keys().max();
        let last = shared.last_site_key.map(|last| last.number);
        let number = SiteKeys::next_number(own.max(last).unwrap_or(0));
        self.change(move |keys| keys.keys.extend([(number, key)])).await?;
        let fingerprint = self.now().await.fingerprint(number).unwrap_or_default();
        let command = AddSiteKey(NewSiteKey { number, fingerprint });
        let (_, outcome) = self.consensus.propose_one(command, PROPOSE).await?;
        Ok(outcome?)
    }

    /// Waits until the last new key is used, here too.
    pub(crate) async fn wait_for_change(&self, deadline: Instant) -> Result<SiteKeyChange, MemberError> {
        loop {
            let (SharedKeysRecord { site_key, last_site_key, .. }, _) = self.shared().await?;
            let Some(last) = last_site_key.clone().filter(|_| site_key != last_site_key) else {
                self.use_site_key(site_key.as_ref()).await?;
                let number = site_key.map_or(0, |key| key.number);
                return Ok(SiteKeyChange { number, is_used: true, waits_for: Vec::new() });
            };
            if Instant::now() >= deadline {
                let known = self.store.keys_of_nodes().await?.into_iter();
                let waits_for =
                    known.filter_map(|(node, keys)| (!has_key(keys.as_ref(), &last)).then_some(node));
                let waits_for = waits_for.collect();
                return Ok(SiteKeyChange { number: last.number, is_used: false, waits_for });
            }
            sleep(LOOK).await;
        }
    }

    /// Seals with this key from now on, or with the first one if there is none. Does nothing if the node lacks the key.
    pub(crate) async fn use_site_key(&self, key: Option<&NewSiteKey>) -> Result<(), MemberError> {
        let key = key.cloned();
        let activate = move |keys: &mut SiteKeys| match key {
            Some(key) if keys.has(&key) => keys.active = key.number,
            None if keys.keys.contains_key(&0) => keys.active = 0,
            _ => {}
        };
        self.change(activate).await
    }

    /// Gets the keys that this node lacks from the others, until it has `new`.
    pub(crate) async fn get(&self, new: Option<&NewSiteKey>, nodes: &[NodeId]) -> Result<(), MemberError> {
        for node in nodes.iter().filter(|node| **node != self.node) {
            let answer = self.mesh.call(*node, GIVE_SITE_KEYS, Bytes::new(), Instant::now() + ASK).await;
            let theirs = answer.ok().and_then(|answer| serde_json::from_slice::<SiteKeys>(&answer).ok());
            let Some(theirs) = theirs else { continue };
            let (has_new, wanted) = (new.is_none_or(|new| theirs.has(new)), new.map(|new| new.number));
            let take = move |keys: &mut SiteKeys| {
                for (number, key) in theirs.keys {
                    // Another key of this number may have been made here, which the site has not taken.
                    if has_new && wanted == Some(number) || !keys.keys.contains_key(&number) {
                        keys.keys.insert(number, key);
                    }
                }
            };
            self.change(take).await?;
            if has_new {
                break;
            }
        }
        Ok(())
    }

    /// The keys that the metadata names, and the nodes of the site.
    pub(crate) async fn shared(&self) -> Result<(SharedKeysRecord, Vec<NodeId>), MemberError> {
        let read = |view: &dyn View, _| {
            Ok::<_, ExecuteError>((shared_keys(view)?, nodes(view)?.into_keys().collect()))
        };
        Ok(self.consensus.read(read).await??)
    }

    /// Answers [`GIVE_SITE_KEYS`]. Only nodes that are on the books now get the keys: a thief may hold the key of one that
    /// was removed.
    pub(crate) async fn give(&self, to: NodeId) -> Result<Bytes, Refusal> {
        self.consensus.linearize(FRESH).await.map_err(|_| Refusal::Busy)?;
        let read = move |view: &dyn View, _| Ok::<_, ExecuteError>(node(view, to)?.is_some());
        let is_known = self.consensus.read(read).await.map_err(|_| Refusal::Starting)?;
        match is_known {
            Ok(true) if self.mesh.knows_key_of(to) => serde_json::to_vec(&self.now().await)
                .map(Bytes::from)
                .map_err(|error| Refusal::Failed(error.to_string())),
            _ => Err(Refusal::Failed("the site has no such node".to_owned())),
        }
    }
}

/// Whether a node that reports these keys has this one.
pub(crate) fn has_key(keys: Option<&KeysStatus>, key: &NewSiteKey) -> bool {
    let is_it =
        |known: &mucura_store::KeyStatus| known.number == key.number && known.fingerprint == key.fingerprint;
    keys.is_some_and(|keys| keys.keys.iter().any(is_it))
}
