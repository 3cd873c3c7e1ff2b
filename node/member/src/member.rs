//! One node of a site while it runs: mesh, metadata log and store, and the tasks that keep it in step with
//! the others.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use mucura_consensus::{Consensus, ConsensusConfig};
use mucura_mesh::{BulkTransport, JoinToken, Limits, Mesh, MeshConfig, SocketFactory, Strangers};
use mucura_runtime::Runtime;
use mucura_sites::Sites;
use mucura_store::{Store, StoreConfig};
use mucura_types::NodeId;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::address_book::unresolved;
use crate::authority::Authority;
use crate::dispatch::Dispatch;
use crate::error::MemberError;
use crate::join::{AdmitError, Applicant, Doorkeeper};
use crate::keepers::{CertificateKeeper, MembershipKeeper, SiteKeysKeeper, VotersKeeper};
use crate::moved::Moved;
use crate::node_dir::{KnownNode, Membership, NodeDir};
use crate::observer::Observer;
use crate::papers::{LockedDir, Papers};
use crate::set_up::set_up_site;
use crate::site_keys::{OwnSiteKeys, SiteKeyChange};
use crate::stamping::follow_site;
use crate::tasks::Tasks;
use crate::transport::MeshTransport;

/// How a node runs: everything that is not in its [`Papers`].
pub struct MemberConfig {
    /// The UDP address of the mesh.
    pub listen: SocketAddr,
    pub shard_transport: BulkTransport,
    /// Addresses of other nodes, by name, that differ from those that the site knows.
    pub moved: BTreeMap<String, String>,
    /// The UDP address for nodes of other sites; none: the node takes no part in the exchange with them.
    pub sites_listen: Option<SocketAddr>,
    /// How the other nodes, and clients through them, are to reach this one. The node knows its store id and its
    /// key by itself, whatever this says.
    pub own: KnownNode,
    pub log: ConsensusConfig,
    /// Drives that were added while the node ran need not be among its drives.
    pub store: StoreConfig,
    /// The region for which clients sign their requests. Machines that join get it from here.
    pub region: String,
    /// The life of the certificates that this node issues, to itself and to machines that join.
    pub certificate_life: Duration,
    pub observer: Option<Arc<dyn Observer>>,
}

pub struct Member {
    /// The nodes and drives that the node knew of when it started.
    pub membership: Membership,
    pub mesh: Mesh,
    pub consensus: Consensus,
    pub store: Store,
    /// None if the node has no address for other sites.
    pub sites: Option<Sites>,
    site_keys: OwnSiteKeys,
    authority: Authority,
    doorkeeper: Arc<Doorkeeper>,
    tasks: Tasks,
    _lock: Box<dyn Send + Sync>,
}

impl Member {
    /// Starts a node: once this returns it answers other nodes, and clients as soon as its metadata has
    /// caught up.
    ///
    /// # Errors
    /// `Mesh`, `OpenLog`, `Directory`, `Store`.
    pub async fn start(
        config: MemberConfig,
        dir: LockedDir,
        runtime: &Runtime,
        sockets: &SocketFactory,
    ) -> Result<Self, MemberError> {
        let LockedDir { dir, papers, lock } = dir;
        // Until the lock was taken, a newer program could still raise the stamp.
        let (disk, files) = (runtime.disk.clone(), dir.clone());
        let stamp = runtime.blocking.run(move || files.check_format(&*disk)).await??;
        let key = papers.identity.certificate()?.key;
        let own = KnownNode { store: Some(papers.membership.store), key: Some(key), ..config.own };
        let mesh = start_mesh(config.listen, config.shard_transport, None, &papers, runtime, sockets)?;
        let strangers = Strangers { removed: papers.membership.removed.clone(), admitted: true };
        mesh.set_peers(unresolved(&papers.membership.nodes), strangers);
        let consensus = open_log(config.log, &papers.membership, &dir, runtime, &mesh).await?;
        if let Some(observer) = &config.observer {
            observer.opened(&consensus);
        }
        let store = start_store(config.store, &papers, runtime, &consensus, &mesh)?;
        let authority = Authority {
            runtime: runtime.clone(),
            dir: dir.clone(),
            consensus: consensus.clone(),
            mesh: mesh.clone(),
            site: papers.membership.site,
            node: papers.membership.node,
            life: config.certificate_life,
        };
        let site_keys = OwnSiteKeys {
            runtime: runtime.clone(),
            dir: dir.clone(),
            node: papers.membership.node,
            consensus: consensus.clone(),
            mesh: mesh.clone(),
            store: store.clone(),
            keys: Arc::new(Mutex::new(papers.site_keys.clone())),
        };
        let moved = Moved::by_name(&config.moved, &papers.membership.nodes);
        mesh.serve(Arc::new(Dispatch {
            consensus: consensus.clone(),
            store: store.clone(),
            site_keys: site_keys.clone(),
            authority: authority.clone(),
            observer: config.observer,
            moved: moved.clone(),
        }));
        let doorkeeper = Arc::new(Doorkeeper {
            runtime: runtime.clone(),
            dir: dir.clone(),
            membership: papers.membership.clone(),
            site_keys: site_keys.clone(),
            authority: authority.clone(),
            consensus: consensus.clone(),
            store: store.clone(),
            mesh: mesh.clone(),
            contact: own.mesh.clone(),
            region: config.region,
            one_at_a_time: Mutex::default(),
            applicants: Default::default(),
        });
        mesh.serve_joins(doorkeeper.clone());
        let sites = match config.sites_listen {
            Some(listen) => {
                let far = start_mesh(
                    listen,
                    BulkTransport::Quic,
                    Some(Limits::between_sites()),
                    &papers,
                    runtime,
                    sockets,
                )?;
                Some(Sites::start(
                    (papers.membership.site, papers.membership.node),
                    runtime,
                    consensus.clone(),
                    store.clone(),
                    far,
                ))
            }
            None => None,
        };
        let membership = papers.membership.clone();
        let member = Self {
            membership,
            mesh,
            consensus,
            store,
            sites,
            site_keys,
            authority,
            doorkeeper,
            tasks: Tasks::default(),
            _lock: lock,
        };
        member.spawn(follow_site(runtime.clone(), dir.clone(), member.consensus.clone(), stamp));
        member.spawn_keepers(runtime, &dir, papers, own, moved);
        Ok(member)
    }

    fn spawn_keepers(&self, runtime: &Runtime, dir: &NodeDir, papers: Papers, own: KnownNode, moved: Moved) {
        let Papers { membership, identity, founding, .. } = papers;
        let (consensus, mesh) = (self.consensus.clone(), self.mesh.clone());
        if let Some(sealed_secrets) = founding {
            let ca = identity.ca_cert_pem.clone();
            let (runtime, dir, consensus) = (runtime.clone(), dir.clone(), consensus.clone());
            self.spawn(set_up_site(runtime, dir, membership.clone(), ca, consensus, sealed_secrets));
        }
        let membership_keeper = MembershipKeeper {
            runtime: runtime.clone(),
            dir: dir.clone(),
            consensus: consensus.clone(),
            mesh: mesh.clone(),
            own,
            membership: membership.clone(),
            is_saved: true,
            has_begun: false,
            heard_of: BTreeMap::new(),
            moved,
        };
        self.store.run(move || membership_keeper.clone());
        let voters_keeper = VotersKeeper::new(consensus.clone(), mesh.clone());
        self.store.run(move || voters_keeper.clone());
        let site_keys_keeper = SiteKeysKeeper(self.site_keys.clone());
        self.store.run(move || site_keys_keeper.clone());
        let certificate_keeper = CertificateKeeper {
            runtime: runtime.clone(),
            dir: dir.clone(),
            authority: self.authority.clone(),
            consensus,
            meshes: [Some(mesh), self.sites.as_ref().map(|sites| sites.mesh().clone())]
                .into_iter()
                .flatten()
                .collect(),
            current: identity,
        };
        self.store.run(move || certificate_keeper.clone());
    }

    /// Runs a task until it ends by itself or the node closes.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }

    /// Makes a token with which one machine can ask this node to be let in. Returns also when it expires, in Unix
    /// milliseconds.
    ///
    /// # Errors
    /// `NoSite`, `Store`: the metadata cannot be read now.
    pub async fn join_token(&self, life: Duration) -> Result<(JoinToken, u64), MemberError> {
        self.doorkeeper.make_token(life).await
    }

    /// Lets in the machine with this fingerprint as soon as it asks with a token, within `life`.
    pub fn expect_machine(&self, fingerprint: &str, life: Duration) {
        self.doorkeeper.expect(fingerprint, life);
    }

    /// Lets in a machine that waits with a token of this node.
    ///
    /// # Errors
    /// None waits under this name or fingerprint, or several do.
    pub fn admit_machine(&self, name_or_fingerprint: &str) -> Result<Applicant, AdmitError> {
        self.doorkeeper.admit(name_or_fingerprint)
    }

    /// Makes a new site key. All nodes get it, and then seal with it; what was sealed before stays readable. Waits for that
    /// until the deadline; after that the site goes on by itself. If an earlier key still waits for nodes, it stays with that
    /// one.
    ///
    /// # Errors
    /// `Store`, `Directory`, `Machine`.
    pub async fn change_site_key(&self, deadline: Instant) -> Result<SiteKeyChange, MemberError> {
        self.site_keys.begin_change().await?;
        self.site_keys.wait_for_change(deadline).await
    }

    /// Makes a new authority of the site, of which all nodes get new certificates. Only this node has its key, in the
    /// file that is returned.
    ///
    /// # Errors
    /// `Store`, `Directory`, `Identity`.
    pub async fn change_authority(&self) -> Result<PathBuf, MemberError> {
        self.authority.change(&self.store.site_keys()).await
    }

    /// The nodes that can be reached and have the key of the site's authority.
    ///
    /// # Errors
    /// `Store`.
    pub async fn authority_holders(&self) -> Result<Vec<NodeId>, MemberError> {
        self.authority.holders().await
    }

    /// Returns when the node cannot go on: its metadata log or its socket failed.
    pub async fn failed(&self) -> MemberError {
        tokio::select! {
            error = self.consensus.fatal() => MemberError::LogStopped(error),
            () = self.mesh.stopped() => MemberError::MeshStopped,
        }
    }

    /// Ends the node in good order, from the top down. What has not ended at the deadline is given up;
    /// nothing that was acknowledged is lost.
    pub async fn close(&self, deadline: Instant) {
        // Each part gets half of the time that is left, so that a slow one leaves some to those below it.
        let share = || Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        self.tasks.end(share()).await;
        self.store.shutdown(share()).await;
        if let Err(error) = self.consensus.shutdown(share() - Instant::now()).await {
            tracing::warn!(%error, "the metadata log was not closed cleanly");
        }
        if let Some(sites) = &self.sites {
            sites.mesh().shutdown(share()).await;
        }
        self.mesh.shutdown(share()).await;
    }
}

/// Starts the mesh of the site or, with limits for long lines, that between sites.
fn start_mesh(
    listen: SocketAddr,
    bulk_transport: BulkTransport,
    between_sites: Option<Limits>,
    papers: &Papers,
    runtime: &Runtime,
    sockets: &SocketFactory,
) -> Result<Mesh, MemberError> {
    let config = MeshConfig {
        site: papers.membership.site,
        node: papers.membership.node,
        store: papers.membership.store,
        listen,
        identity: papers.identity.clone(),
        between_sites: between_sites.is_some(),
        bulk_transport,
        build: env!("CARGO_PKG_VERSION").to_owned(),
        limits: between_sites.unwrap_or_default(),
    };
    Mesh::start(config, runtime, sockets).map_err(MemberError::Mesh)
}

/// Opens the metadata log, and marks the directory so that the next start notices if the log is gone.
async fn open_log(
    config: ConsensusConfig,
    membership: &Membership,
    dir: &NodeDir,
    runtime: &Runtime,
    mesh: &Mesh,
) -> Result<Consensus, MemberError> {
    let transport = Arc::new(MeshTransport(mesh.clone()));
    let opened = Consensus::open(config, runtime.clone(), transport).await;
    let consensus = opened.map_err(MemberError::OpenLog)?;
    let (disk, dir, store) = (runtime.disk.clone(), dir.clone(), membership.store);
    runtime.blocking.run(move || dir.mark_metadata(&*disk, store)).await??;
    Ok(consensus)
}

fn start_store(
    mut config: StoreConfig,
    papers: &Papers,
    runtime: &Runtime,
    consensus: &Consensus,
    mesh: &Mesh,
) -> Result<Store, MemberError> {
    let drives: BTreeSet<_> = config.drives.iter().chain(&papers.membership.drives).cloned().collect();
    config.drives = drives.into_iter().collect();
    let site_keys = papers.site_keys.ring()?;
    Ok(Store::start(config, runtime.clone(), consensus.clone(), mesh.clone(), site_keys)?)
}
