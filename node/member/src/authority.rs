//! Certificates of the site's authority. Its key is in a file that the first node has, and those to which an operator
//! copied it. The other nodes ask these.

use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_consensus::Consensus;
use mucura_mesh::identity::{self, SiteCa};
use mucura_mesh::{Mesh, Refusal};
use mucura_metadata::{ChangeAuthority, View, node, nodes};
use mucura_runtime::Runtime;
use mucura_store::SiteKeyRing;
use mucura_types::{NodeId, SiteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::error::MemberError;
use crate::node_dir::{NodeDir, SiteSecrets};
use crate::site_record::site_record;

/// The method of a call that asks for a certificate, or, without a request, whether the node can give any.
pub(crate) const CERTIFY: u16 = u16::MAX - 2;

const ASK: Duration = Duration::from_secs(2);
const FRESH: Duration = Duration::from_secs(2);
const PROPOSE: Duration = Duration::from_secs(8);

#[derive(Clone)]
pub(crate) struct Authority {
    pub(crate) runtime: Runtime,
    pub(crate) dir: NodeDir,
    pub(crate) consensus: Consensus,
    pub(crate) mesh: Mesh,
    pub(crate) site: SiteId,
    pub(crate) node: NodeId,
    /// The life of the certificates that this node gives.
    pub(crate) life: Duration,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CertifyRequest {
    node: NodeId,
    csr_pem: String,
}

/// A certificate, with that of the authority which signed it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Certified {
    pub(crate) ca_cert_pem: String,
    pub(crate) cert_pem: String,
}

impl Authority {
    /// The nodes that have the key of the authority and can be reached.
    pub(crate) async fn holders(&self) -> Result<Vec<NodeId>, MemberError> {
        let read = |view: &dyn View, _| nodes(view);
        let known = self.consensus.read(read).await??;
        let ask = |node: NodeId| async move {
            let has_key = match node == self.node {
                true => self.own().await.is_ok_and(|own| own.is_some()),
                false => self.mesh.call(node, CERTIFY, Bytes::new(), Instant::now() + ASK).await.is_ok(),
            };
            has_key.then_some(node)
        };
        Ok(join_all(known.into_keys().map(ask)).await.into_iter().flatten().collect())
    }

    /// Certifies the key of a signing request as that of a node, which must be on the books with this key.
    pub(crate) async fn certify(&self, node: NodeId, csr_pem: String) -> Result<Certified, MemberError> {
        let request = CertifyRequest { node, csr_pem };
        if let Some(ca) = self.own().await? {
            return self.sign(&ca, &request).await;
        }
        let encoded = serde_json::to_vec(&request).map_err(|e| MemberError::JoinMessage(e.to_string()))?;
        for holder in self.holders().await? {
            let deadline = Instant::now() + ASK + FRESH;
            match self.mesh.call(holder, CERTIFY, encoded.clone().into(), deadline).await {
                Ok(answer) => {
                    return serde_json::from_slice(&answer)
                        .map_err(|e| MemberError::JoinMessage(e.to_string()));
                }
                Err(error) => tracing::warn!(%holder, %error, "a node did not issue a certificate"),
            }
        }
        Err(MemberError::NoAuthority)
    }

    /// Certifies the key of another node, or tells whether this one could.
    pub(crate) async fn answer(&self, request: &[u8]) -> Result<Bytes, Refusal> {
        let failed = |error: MemberError| Refusal::Failed(error.to_string());
        let ca = self.own().await.map_err(failed)?.ok_or_else(|| failed(MemberError::NoAuthority))?;
        if request.is_empty() {
            return Ok(Bytes::new());
        }
        let request = serde_json::from_slice(request).map_err(|_| Refusal::Malformed)?;
        let certified = self.sign(&ca, &request).await.map_err(failed)?;
        serde_json::to_vec(&certified).map(Bytes::from).map_err(|e| Refusal::Failed(e.to_string()))
    }

    /// Makes a new authority, whose key only this node has. Returns the file with it.
    pub(crate) async fn change(&self, ring: &SiteKeyRing) -> Result<PathBuf, MemberError> {
        self.consensus.linearize(PROPOSE).await?;
        let replaced = site_record(&self.consensus).await?.ca_certificate;
        let ca = identity::make_ca(self.site, self.consensus.clock().now_ms())?;
        let sealed_secrets = SiteSecrets::draw(ring, &*self.runtime.entropy)?.into();
        let (disk, dir, next) = (self.runtime.disk.clone(), self.dir.clone(), ca.clone());
        self.runtime.blocking.run(move || dir.set_next_authority(&*disk, &next)).await??;
        let command = ChangeAuthority { replaces: replaced, ca_certificate: ca.cert_pem, sealed_secrets };
        let (index, outcome) = self.consensus.propose_one(command, PROPOSE).await?;
        outcome?;
        self.consensus.wait_applied(index, PROPOSE).await?;
        // This finds the new key, and puts it in the place of the old one. If the node ends before that, a later call does.
        self.own().await?;
        Ok(self.dir.authority())
    }

    /// The present authority; none if this node does not have its key.
    async fn own(&self) -> Result<Option<SiteCa>, MemberError> {
        let certificate = site_record(&self.consensus).await?.ca_certificate;
        let (disk, dir) = (self.runtime.disk.clone(), self.dir.clone());
        Ok(self.runtime.blocking.run(move || dir.authority_of(&*disk, &certificate)).await??)
    }

    async fn sign(&self, ca: &SiteCa, request: &CertifyRequest) -> Result<Certified, MemberError> {
        let CertifyRequest { node: id, csr_pem } = request;
        let key = identity::requested_key(csr_pem)?;
        self.consensus.linearize(FRESH).await?;
        let id = *id;
        let known = self.consensus.read(move |view, _| node(view, id)).await??;
        if known.and_then(|known| known.key) != Some(key) {
            return Err(MemberError::JoinRefused(format!("node {id} is registered with another key")));
        }
        let now_ms = self.consensus.clock().now_ms();
        let cert_pem = identity::sign_request(ca, csr_pem, self.site, id, now_ms, self.life)?;
        Ok(Certified { ca_cert_pem: ca.cert_pem.clone(), cert_pem })
    }
}
