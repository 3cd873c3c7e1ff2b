//! Background work that tells the mesh between sites which other sites there are, and where their nodes are.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_mesh::{PeerInfo, Strangers};
use mucura_metadata::{PeerRecord, peers};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::{NodeId, SiteId};

use crate::sites::Sites;

const LOOK: Duration = Duration::from_secs(1);
/// Host names are looked up again after this time.
const RESOLVE: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub(crate) struct KeepAddresses {
    pub(crate) sites: Sites,
    pub(crate) told: Option<BTreeMap<SiteId, PeerRecord>>,
    pub(crate) rounds: u32,
}

impl Work for KeepAddresses {
    const KIND: WorkKind = WorkKind {
        name: "site-addresses",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "a site could still connect after its link has ended" },
        rest_max: LOOK,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let known = self.sites.read(peers).await.map_err(StepFailed::new)?;
        self.rounds += 1;
        let is_due = RESOLVE.as_secs() <= u64::from(self.rounds) * LOOK.as_secs();
        if self.told.as_ref() == Some(&known) && !is_due {
            return Ok(Next::after(LOOK));
        }
        if self.told.as_ref().is_some_and(BTreeMap::is_empty) && !known.is_empty() {
            // The shards of the next session have numbers that metadata from before the link does not know.
            self.sites.inner().store.run_own_work("session");
            // This job ends at a site without peers, and the new one may reveal a rollback.
            self.sites.inner().store.run_own_work("find-shards");
        }
        let mesh = self.sites.mesh();
        let authorities =
            known.iter().map(|(site, record)| (*site, record.ca_certificates.clone())).collect();
        mesh.set_sites(&authorities).map_err(StepFailed::new)?;
        let mut book = BTreeMap::new();
        for (site, record) in &known {
            let addresses = join_all(record.nodes.iter().map(|(_, address)| mesh.resolve(address))).await;
            for ((node, _), addr) in record.nodes.iter().zip(addresses) {
                book.insert(NodeId::at_site(*site, *node), PeerInfo { addr, store: None, key: None });
            }
        }
        // A name without an address is looked up again in the next round.
        let is_complete = book.values().all(|info| info.addr.is_some());
        // A site may have nodes that this one has not heard of. Their certificates tell where they belong.
        mesh.set_peers(book, Strangers { admitted: true, ..Strangers::default() });
        (self.told, self.rounds) = (is_complete.then_some(known), 0);
        Ok(Next::after(LOOK))
    }
}
