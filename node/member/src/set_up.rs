//! The first start of a new site: its first node makes the group of voters and the first rows.

use std::time::Duration;

use mucura_consensus::{Consensus, ConsensusError};
use mucura_metadata::{Envelope, InitSite, Rejection, SiteSeed};
use mucura_runtime::Runtime;
use tokio::time::sleep;

use crate::error::MemberError;
use crate::node_dir::{Membership, NodeDir};

const RETRY: Duration = Duration::from_millis(200);
const PROPOSE: Duration = Duration::from_secs(10);

/// Sets up the site whose first node this is. Each step may have been done by an earlier start that broke
/// off.
pub(crate) async fn set_up_site(
    runtime: Runtime,
    dir: NodeDir,
    membership: Membership,
    ca_certificate: String,
    consensus: Consensus,
    sealed_secrets: Vec<u8>,
) {
    make_group(&consensus, &membership).await;
    let seed = SiteSeed {
        site: membership.site,
        name: membership.site_name.clone(),
        ca_certificate,
        sealed_secrets: sealed_secrets.into(),
        nodes: membership.nodes.values().cloned().collect(),
    };
    write_first_rows(&consensus, &seed).await;
    match clear_founding(&runtime, dir).await {
        Ok(()) => tracing::info!(site = seed.name, "site is set up"),
        // The next start sets the site up again, which changes nothing.
        Err(error) => tracing::warn!(%error, "the site is set up, but this could not be recorded"),
    }
}

async fn make_group(consensus: &Consensus, membership: &Membership) {
    let members: Vec<_> = membership.nodes.iter().map(|(id, known)| (*id, known.mesh.clone())).collect();
    loop {
        match consensus.initialize(members.clone()).await {
            // `CannotInitialise`: an earlier start made the group.
            Ok(()) | Err(ConsensusError::CannotInitialise(_)) => return,
            Err(error) => tracing::debug!(%error, "the group is not set up yet"),
        }
        sleep(RETRY).await;
    }
}

async fn write_first_rows(consensus: &Consensus, seed: &SiteSeed) {
    loop {
        let envelope = Envelope::repeatable(InitSite(seed.clone()));
        match consensus.propose(vec![envelope], PROPOSE).await.map(|proposed| proposed.outcomes) {
            Ok(outcomes) => match outcomes.as_slice() {
                [Ok(_) | Err(Rejection::AlreadyInitialised)] => return,
                other => tracing::error!(?other, "the site could not be set up"),
            },
            Err(error) => tracing::debug!(%error, "the site is not set up yet"),
        }
        sleep(RETRY).await;
    }
}

async fn clear_founding(runtime: &Runtime, dir: NodeDir) -> Result<(), MemberError> {
    let disk = runtime.disk.clone();
    Ok(runtime.blocking.run(move || dir.clear_founding(&*disk)).await??)
}
