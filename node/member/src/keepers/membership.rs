//! Background work that keeps the node's list of nodes and drives in step with the metadata, and the node's
//! own record there up to date.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_consensus::Consensus;
use mucura_mesh::{Mesh, Strangers};
use mucura_metadata::{Envelope, ExecuteError, ReportNode, View, drives, nodes, removed_nodes};
use mucura_runtime::Runtime;
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::address_book::address_book;
use crate::dispatch::GREET;
use crate::error::MemberError;
use crate::moved::Moved;
use crate::node_dir::{KnownNode, Membership, NodeDir};

const LOOK: Duration = Duration::from_secs(1);
/// How long a look waits for the present state of the metadata.
const FRESH: Duration = Duration::from_secs(1);
const GREETING: Duration = Duration::from_secs(1);
const PROPOSE: Duration = Duration::from_secs(5);

/// Tells the mesh the addresses and the keys of the other nodes, writes nodes and drives into the node's directory for its
/// next start, and reports this node's addresses in the metadata.
#[derive(Clone)]
pub(crate) struct MembershipKeeper {
    pub(crate) runtime: Runtime,
    pub(crate) dir: NodeDir,
    pub(crate) consensus: Consensus,
    pub(crate) mesh: Mesh,
    /// The site as this node knows it.
    pub(crate) membership: Membership,
    /// Whether the file in the node's directory says the same.
    pub(crate) is_saved: bool,
    /// The name, the addresses and the key by which the other nodes are to know this one.
    pub(crate) own: KnownNode,
    /// Whether the mesh has the nodes that this one knew when it started.
    pub(crate) has_begun: bool,
    /// Nodes that joined while this one was off, as the others tell. It forgets them once it has read of them.
    pub(crate) heard_of: BTreeMap<NodeId, KnownNode>,
    pub(crate) moved: Moved,
}

impl Work for MembershipKeeper {
    const KIND: WorkKind = WorkKind {
        name: "membership",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never {
            because: "nodes would lose contact with each other when an address changes",
        },
        rest_max: LOOK,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        if !self.has_begun {
            self.tell_mesh(false).await;
            self.has_begun = true;
        }
        // Only the present rows can tell that a node does not belong to the site. If this node was off or cut
        // off for long, it may know none of the nodes that it needs to catch up.
        let is_current = self.consensus.linearize(FRESH).await.is_ok();
        match is_current {
            true => self.heard_of.clear(),
            false => self.greet().await,
        }
        let Some(rows) = self.site().await else {
            self.tell_mesh(false).await;
            return Ok(Next::after(LOOK));
        };
        let is_known_otherwise =
            rows.nodes.get(&self.membership.node).is_some_and(|known| *known != self.own);
        let reported = if is_known_otherwise { self.report().await } else { Ok(()) };
        let saved = self.note(rows).await;
        // The mesh is told even if no record changed, as host names may resolve to other addresses now.
        self.tell_mesh(is_current).await;
        reported.and(saved)?;
        Ok(Next::after(LOOK))
    }
}

/// What the metadata says of the nodes of the site, and of the drives of this one.
struct SiteRows {
    nodes: BTreeMap<NodeId, KnownNode>,
    removed: BTreeSet<NodeId>,
    own_drives: Vec<PathBuf>,
}

impl MembershipKeeper {
    /// Tells the mesh which nodes there are. Unless the list `is_current`, others may connect too if they have a
    /// valid certificate.
    async fn tell_mesh(&self, is_current: bool) {
        let strangers = Strangers { removed: self.membership.removed.clone(), admitted: !is_current };
        let mut known = self.heard_of.clone();
        known.extend(self.membership.nodes.clone());
        self.moved.apply(&mut known);
        self.mesh.set_peers(address_book(&self.mesh, &known).await, strangers);
    }

    /// Reads the metadata; none while this node has no rows.
    async fn site(&self) -> Option<SiteRows> {
        let read =
            |view: &dyn View, _| Ok::<_, ExecuteError>((nodes(view)?, removed_nodes(view)?, drives(view)?));
        let (nodes, removed, drives) = self.consensus.read(read).await.ok()?.ok()?;
        let own = drives.values().filter(|drive| drive.node == self.membership.node);
        let own: BTreeSet<PathBuf> = own.map(|drive| PathBuf::from(&drive.path)).collect();
        let removed = removed.into_keys().collect();
        (!nodes.is_empty()).then(|| SiteRows { nodes, removed, own_drives: own.into_iter().collect() })
    }

    /// Makes this node known to the others as reachable, and asks them who else there is. The leader makes a node that
    /// joined a voter only once they are connected, and until then nobody calls it. And the leader may have joined, and the
    /// site have got another authority, while this node was off: it would then refuse the leader.
    async fn greet(&mut self) {
        let (own, mesh) = (self.membership.node, &self.mesh);
        let address = &Bytes::from(self.own.mesh.clone());
        let others = self.membership.nodes.keys().copied().filter(|node| *node != own);
        let greetings = others.map(|node| async move {
            let answer = mesh.call(node, GREET, address.clone(), Instant::now() + GREETING).await;
            if let Err(error) = &answer {
                tracing::debug!(%node, %error, "could not contact a node");
            }
            serde_json::from_slice::<Vec<(NodeId, KnownNode)>>(&answer.ok()?).ok()
        });
        let told: Vec<_> = join_all(greetings).await.into_iter().flatten().flatten().collect();
        let is_new = |node: &NodeId| *node != self.membership.node && !self.membership.removed.contains(node);
        self.heard_of.extend(told.into_iter().filter(|(node, _)| is_new(node)));
    }

    async fn report(&self) -> Result<(), StepFailed> {
        let command = ReportNode { id: self.membership.node, node: self.own.clone() };
        let proposed = self.consensus.propose(vec![Envelope::repeatable(command)], PROPOSE).await;
        let outcomes = proposed.map_err(StepFailed::new)?.outcomes;
        for rejection in outcomes.into_iter().filter_map(Result::err) {
            tracing::error!(%rejection, "the site rejects the registration of this node");
        }
        Ok(())
    }

    async fn note(&mut self, rows: SiteRows) -> Result<(), StepFailed> {
        let SiteRows { nodes, mut removed, own_drives: drives } = rows;
        // A node that is catching up reads of a time before the removals that it knows of.
        removed.extend(&self.membership.removed);
        let changed = Membership { nodes, removed, drives, ..self.membership.clone() };
        if self.is_saved && changed == self.membership {
            return Ok(());
        }
        self.is_saved = false;
        self.membership = changed;
        self.save().await.map_err(StepFailed::new)?;
        self.is_saved = true;
        tracing::info!(nodes = self.membership.nodes.len(), "registered the nodes and drives of the site");
        Ok(())
    }

    async fn save(&self) -> Result<(), MemberError> {
        let (disk, dir, membership) = (self.runtime.disk.clone(), self.dir.clone(), self.membership.clone());
        Ok(self.runtime.blocking.run(move || dir.set_membership(&*disk, &membership)).await??)
    }
}
