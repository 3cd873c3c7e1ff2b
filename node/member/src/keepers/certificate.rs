//! Background work that renews this node's certificate before it expires, and when the site gets another authority.

use std::time::Duration;

use mucura_consensus::Consensus;
use mucura_mesh::{Mesh, NodeIdentity, identity};
use mucura_runtime::Runtime;
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

use crate::authority::{Authority, Certified};
use crate::error::MemberError;
use crate::node_dir::NodeDir;
use crate::site_record::site_record;

/// Time between two looks at the clock, which somebody may have set, and at the site's authority.
const LOOK: Duration = Duration::from_secs(5);
/// The longest time between two tries of a renewal that fails.
const RETRY: Duration = Duration::from_secs(5);
/// Time between two looks whether the clock was compared with those of the other nodes.
const CLOCK: Duration = Duration::from_secs(1);
/// How long a renewal waits for the present state of the metadata.
const FRESH: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct CertificateKeeper {
    pub(crate) runtime: Runtime,
    pub(crate) dir: NodeDir,
    pub(crate) authority: Authority,
    pub(crate) consensus: Consensus,
    /// The mesh of the site, and that between sites if there is one.
    pub(crate) meshes: Vec<Mesh>,
    pub(crate) current: NodeIdentity,
}

impl Work for CertificateKeeper {
    const KIND: WorkKind = WorkKind {
        name: "certificate",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never {
            because: "nodes that do not know this node yet would reject it once its certificate expires",
        },
        rest_max: RETRY,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        // By a clock that is wrong, a new certificate would be valid in another year.
        if self.consensus.clock_status().ahead_ms.is_none() {
            return Ok(Next::after(CLOCK));
        }
        let due = self.due_in();
        if !due.is_zero() && !run.is_requested() && !self.is_of_former_authority().await {
            return Ok(Next::after(due.min(LOOK)));
        }
        self.consensus.linearize(FRESH).await.map_err(StepFailed::new)?;
        self.current = self.renew().await.map_err(|error| {
            // The runner says of no failure that a person must look, but nobody else renews the certificate.
            tracing::warn!(%error, "the node's certificate could not be renewed; retrying soon");
            StepFailed::new(error)
        })?;
        tracing::info!("certificate renewed");
        Ok(Next::after(RETRY))
    }
}

impl CertificateKeeper {
    /// Returns the time until the certificate is to be renewed.
    fn due_in(&self) -> Duration {
        let now_ms = self.consensus.clock().now_ms();
        self.meshes
            .iter()
            .map(|mesh| mesh.certificate_validity().renewal_in(now_ms))
            .min()
            .unwrap_or_default()
    }

    async fn is_of_former_authority(&self) -> bool {
        let site = site_record(&self.consensus).await;
        site.is_ok_and(|site| site.ca_certificate != self.current.ca_cert_pem)
    }

    async fn renew(&self) -> Result<NodeIdentity, MemberError> {
        let (node, request) = (self.current.name()?.node, identity::request_renewal(&self.current)?);
        let Certified { ca_cert_pem, cert_pem } = self.authority.certify(node, request).await?;
        let renewed = NodeIdentity::parse(&ca_cert_pem, &cert_pem, &self.current.key_pem)?;
        let (disk, dir, papers) = (self.runtime.disk.clone(), self.dir.clone(), renewed.clone());
        self.runtime.blocking.run(move || dir.set_identity(&*disk, &papers)).await??;
        self.meshes.iter().try_for_each(|mesh| mesh.set_identity(&renewed))?;
        Ok(renewed)
    }
}
