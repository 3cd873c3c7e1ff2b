//! Makes the first node of a site whose nodes have all lost their metadata, from a copy of it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_consensus::{
    Consensus, ConsensusConfig, ConsensusError, FoundCopy, StoreKind, Transport, TransportError,
};
use mucura_mesh::identity::{self, SiteCa};
use mucura_metadata::{
    Envelope, RebuildSite, SiteRecord, is_about_site, nodes, rebuild, removed_nodes, site, site_clock,
};
use mucura_runtime::Runtime;
use mucura_store::{COPIES_DIR, EARLIER_COPIES_PREFIX};
use mucura_types::{NodeId, SiteId, Timestamp};
use tokio::time::{Instant, sleep};

use crate::error::MemberError;
use crate::format::check_copy;
use crate::new_site::{CERTIFICATE_LIFE, random_store};
use crate::node_dir::{KnownNode, Membership, NodeDir, SiteKeys, SiteSecrets};
use crate::papers::Papers;

const PROPOSE: Duration = Duration::from_secs(10);
pub(crate) const CLOSE: Duration = Duration::from_secs(30);
/// How long the node may take to lead its log, which has no other member.
const ELECTION: Duration = Duration::from_secs(60);

/// A copy of a site's metadata that was found on a drive.
pub struct SiteCopy {
    found: FoundCopy,
    record: SiteRecord,
    nodes: BTreeMap<NodeId, KnownNode>,
    removed: BTreeSet<NodeId>,
    last_change: Timestamp,
    rebuilt: Option<Timestamp>,
}

/// The files of a node that operators keep elsewhere.
pub struct KeptFiles {
    /// The text of `recovery.pem`: certificate and key of the site's authority.
    pub authority: String,
    /// The text of `site.key`.
    pub site_keys: String,
}

impl SiteCopy {
    /// Reads the copies on a drive, the backups in a directory, or one file. One that cannot be
    /// used is in the list with the reason.
    ///
    /// # Errors
    /// `Rebuild`: the directory cannot be listed. `Format`: a copy has another format version. It is not
    /// passed over like a damaged one, because the site would be rebuilt from an outdated copy beside it.
    pub async fn list(runtime: &Runtime, dir: PathBuf) -> Result<Vec<Result<Self, String>>, MemberError> {
        let disk = runtime.disk.clone();
        let list = move || {
            let entries = disk.list(&dir).unwrap_or_default().into_iter().filter(|entry| entry.is_dir);
            let has_copies = |name: &String| name == COPIES_DIR || name.starts_with(EARLIER_COPIES_PREFIX);
            let mut found = FoundCopy::list(&*disk, &dir, is_about_site)?;
            for name in entries.map(|entry| entry.name).filter(has_copies) {
                found.extend(FoundCopy::list(&*disk, &dir.join(name), is_about_site)?);
            }
            Ok(found)
        };
        let found = runtime.blocking.run(list).await?.map_err(MemberError::Rebuild)?;
        found.iter().flatten().try_for_each(|copy| check_copy(copy.path(), copy.rows()))?;
        Ok(found.into_iter().map(|copy| copy.and_then(Self::read)).collect())
    }

    fn read(found: FoundCopy) -> Result<Self, String> {
        let rows = found.rows();
        let read = || {
            let removed = removed_nodes(rows)?.into_keys().collect();
            Ok::<_, mucura_metadata::ExecuteError>((site(rows)?, nodes(rows)?, removed, site_clock(rows)?))
        };
        let (record, nodes, removed, clock) = read().map_err(|error| error.to_string())?;
        let record = record.ok_or("it contains no site")?;
        let last_change = clock.last.timestamp().max(record.created);
        let rebuilt = rebuild(rows).map_err(|error| error.to_string())?.map(|rebuild| rebuild.begun);
        Ok(Self { record, nodes, removed, last_change, rebuilt, found })
    }

    pub fn path(&self) -> &std::path::Path {
        self.found.path()
    }

    pub fn site(&self) -> SiteId {
        self.record.site
    }

    pub fn site_name(&self) -> &str {
        &self.record.name
    }

    /// The nodes that the site had.
    pub fn nodes(&self) -> &BTreeMap<NodeId, KnownNode> {
        &self.nodes
    }

    /// When something was written last that the copy has.
    pub fn last_change(&self) -> Timestamp {
        self.last_change
    }

    /// Why the end of the file cannot be used, if that is so. Everything else here describes the part before the damage.
    pub fn damage(&self) -> Option<&str> {
        self.found.damage()
    }

    /// Greater for the newer of two copies of a site, or else for the intact one. A rebuild sets the log position back.
    pub fn recency(&self) -> (Option<Timestamp>, (u64, u64), bool) {
        (self.rebuilt, self.position(), self.damage().is_none())
    }

    /// The Raft term and the log index.
    pub fn position(&self) -> (u64, u64) {
        self.found.position()
    }

    /// Makes the metadata of a new node in `dir`, with all that the copy has. It is the only node of the site; the others have
    /// to join again, with their drives. Returns its papers, which are not written yet.
    ///
    /// # Errors
    /// `Rebuild`: a kept file does not belong to the site; `Directory`: the directory is a node's already; `OpenLog`, `Store`.
    pub async fn rebuild(
        &self,
        runtime: &Runtime,
        own: KnownNode,
        dir: &NodeDir,
        engine: StoreKind,
        kept: &KeptFiles,
    ) -> Result<Papers, MemberError> {
        let (papers, log) = self.restore(runtime, own, dir, engine, kept).await?;
        log.shutdown(CLOSE).await?;
        Ok(papers)
    }

    /// Does the work of [`SiteCopy::rebuild`], and leaves the new log running, without any connection to other nodes.
    pub(crate) async fn restore(
        &self,
        runtime: &Runtime,
        own: KnownNode,
        dir: &NodeDir,
        engine: StoreKind,
        kept: &KeptFiles,
    ) -> Result<(Papers, Consensus), MemberError> {
        let ca = SiteCa::parse(&kept.authority)?;
        if identity::fingerprint(&ca.cert_pem)? != identity::fingerprint(&self.record.ca_certificate)? {
            return Err(wrong_file("recovery.pem does not belong to the site's current CA"));
        }
        let site_keys = SiteKeys::parse(&kept.site_keys).map_err(|reason| wrong_file(&reason))?;
        if SiteSecrets::open(&site_keys.ring()?, &self.record.sealed_secrets).is_err() {
            return Err(wrong_file("site.key lacks the key with which the site last encrypted its secrets"));
        }
        let known = self.nodes.keys().chain(&self.removed);
        let node = NodeId(known.map(|node| node.0).max().unwrap_or(0) + 1);
        let (site, now_ms) = (self.record.site, runtime.clock.now_ms());
        let identity = identity::issue(&ca, site, node, now_ms, CERTIFICATE_LIFE)?;
        let store = random_store(runtime)?;
        let own = KnownNode { store: Some(store), key: Some(identity.certificate()?.key), ..own };

        let (disk, files) = (runtime.disk.clone(), dir.clone());
        runtime.blocking.run(move || files.create(&*disk)).await??;
        let log = ConsensusConfig { store: engine, ..ConsensusConfig::new(node, dir.meta()) };
        self.found.restore(&log, runtime, own.mesh.clone()).await.map_err(MemberError::OpenLog)?;
        let log = begin_anew(log, runtime, own.clone()).await?;
        let membership = Membership {
            site,
            site_name: self.record.name.clone(),
            node,
            store,
            nodes: BTreeMap::from([(node, own)]),
            removed: self.removed.iter().chain(self.nodes.keys()).copied().collect(),
            drives: Vec::new(),
        };
        Ok((Papers { membership, identity, site_keys, authority: Some(ca), founding: None }, log))
    }
}

fn wrong_file(reason: &str) -> MemberError {
    MemberError::Rebuild(reason.to_owned())
}

/// Runs the log alone, to have the metadata say that this node is the only one. Before that, the log must not run
/// as that of a node: it would look for the others.
async fn begin_anew(
    log: ConsensusConfig,
    runtime: &Runtime,
    own: KnownNode,
) -> Result<Consensus, MemberError> {
    let id = log.node;
    let consensus =
        Consensus::open(log, runtime.clone(), Arc::new(Nobody)).await.map_err(MemberError::OpenLog)?;
    let deadline = Instant::now() + ELECTION;
    let outcomes = loop {
        let command = Envelope::repeatable(RebuildSite { id, node: own.clone() });
        match consensus.propose(vec![command], PROPOSE).await {
            Ok(proposed) => break Ok(proposed.outcomes),
            Err(ConsensusError::NoLeader | ConsensusError::Timeout | ConsensusError::NotReady(_))
                if Instant::now() < deadline =>
            {
                sleep(Duration::from_millis(100)).await;
            }
            Err(error) => break Err(error),
        }
    };
    let accepted =
        || outcomes?.into_iter().try_for_each(|outcome| outcome.map(drop)).map_err(MemberError::from);
    if let Err(error) = accepted() {
        consensus.shutdown(CLOSE).await?;
        return Err(error);
    }
    Ok(consensus)
}

/// A site without other nodes.
struct Nobody;

impl Transport for Nobody {
    fn call(
        &self,
        node: NodeId,
        _: u16,
        _: Bytes,
        _: Duration,
    ) -> std::pin::Pin<Box<dyn Future<Output = Result<Bytes, TransportError>> + Send>> {
        Box::pin(async move { Err(TransportError::Unreachable { node, reason: "it is gone".to_owned() }) })
    }
}
