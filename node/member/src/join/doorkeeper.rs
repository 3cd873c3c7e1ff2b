//! The site's side of joining: makes tokens, and lets in machines that hold one.

use std::net::SocketAddr;
use std::sync::{self, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use mucura_consensus::{Consensus, LogIndex};
use mucura_mesh::{BoxFuture, JoinHandler, JoinToken, Mesh, Refusal, identity};
use mucura_metadata::{AddNode, ExecuteError, View, nodes, removed_nodes};
use mucura_runtime::Runtime;
use mucura_store::{Store, StoreError};
use mucura_types::{NodeId, StoreId};
use tokio::sync::Mutex;

use super::applicants::{AdmitError, Applicant, Applicants, Verdict, fingerprint};
use super::tokens::UsedTokens;
use super::{JoinAnswer, JoinRequest, Welcome, decode, encode};
use crate::address_book::is_host_and_port;
use crate::authority::{Authority, Certified};
use crate::error::MemberError;
use crate::node_dir::{KnownNode, Membership, NodeDir};
use crate::site_keys::OwnSiteKeys;
use crate::site_record::site_and_secrets;

const PROPOSE: Duration = Duration::from_secs(8);
/// No token is made to last longer: a week, and an hour by which clocks may differ.
const TOKEN_LIFE_MAX_MS: u64 = 7 * 86_400_000 + 3_600_000;
/// The longest name or address that a joining machine may give.
const TEXT_BYTES_MAX: usize = 256;

/// Lets in machines that hold a token which this node made.
pub(crate) struct Doorkeeper {
    pub(crate) runtime: Runtime,
    pub(crate) dir: NodeDir,
    pub(crate) membership: Membership,
    pub(crate) site_keys: OwnSiteKeys,
    pub(crate) authority: Authority,
    pub(crate) consensus: Consensus,
    pub(crate) store: Store,
    pub(crate) mesh: Mesh,
    /// Where other machines reach this node, `HOST:PORT`.
    pub(crate) contact: String,
    pub(crate) region: String,
    /// Held while a machine is let in. Otherwise two could use one token at the same time.
    pub(crate) one_at_a_time: Mutex<()>,
    pub(crate) applicants: sync::Mutex<Applicants>,
}

impl Doorkeeper {
    /// Makes a token that lets one machine in through this node. Returns also when it expires, in Unix
    /// milliseconds.
    pub(crate) async fn make_token(&self, life: Duration) -> Result<(JoinToken, u64), MemberError> {
        self.consensus.linearize(PROPOSE).await?;
        let (record, secrets) = site_and_secrets(&self.consensus, &self.store.site_keys()).await?;
        let (disk, dir) = (self.runtime.disk.clone(), self.dir.clone());
        let own = self.runtime.blocking.run(move || dir.identity(&*disk)).await??;
        if own.ca_cert_pem != record.ca_certificate {
            return Err(refused("this node is about to get a certificate from the site's new CA: try again"));
        }
        let mut id = [0; 16];
        self.runtime.entropy.fill(&mut id).map_err(MemberError::entropy)?;
        let contact = self.mesh.resolve(&self.contact).await.ok_or_else(|| {
            MemberError::JoinRefused("this node's mesh address does not resolve".to_owned())
        })?;
        let life_ms = u64::try_from(life.as_millis()).unwrap_or(u64::MAX);
        let expires_ms = self.consensus.clock().now_ms().saturating_add(life_ms);
        let fingerprint = identity::fingerprint(&record.ca_certificate)?;
        let site = self.membership.site;
        let token = JoinToken::mint(&secrets.join_secret, site, id, fingerprint, contact, expires_ms);
        Ok((token, expires_ms))
    }

    /// Lets the machine with this fingerprint in as soon as it asks with a token, within `life`.
    pub(crate) fn expect(&self, fingerprint: &str, life: Duration) {
        self.applicants().expect(fingerprint.to_owned(), life);
    }

    /// Lets in the machine that waits under this name or fingerprint.
    pub(crate) fn admit(&self, machine: &str) -> Result<Applicant, AdmitError> {
        self.applicants().admit(machine)
    }

    fn applicants(&self) -> sync::MutexGuard<'_, Applicants> {
        self.applicants.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn let_in(&self, request: &[u8]) -> Result<Vec<u8>, MemberError> {
        let request: JoinRequest = decode(request)?;
        self.consensus.linearize(PROPOSE).await?;
        let (site_record, secrets) = site_and_secrets(&self.consensus, &self.store.site_keys()).await?;
        let now_ms = self.consensus.clock().now_ms();
        let token = JoinToken::parse(&request.token)?;
        token.verify(&secrets.join_secret, self.membership.site, now_ms)?;
        if token.expires_ms() > now_ms.saturating_add(TOKEN_LIFE_MAX_MS) {
            return Err(refused("the token was created while a clock was ahead: create a new token"));
        }
        if Some(token.contact()?) != self.mesh.resolve(&self.contact).await {
            return Err(refused("the token was created by another node: contact that node"));
        }
        let store = check(&request.node)?;
        // The key counts that the machine has proved to hold, not one that it names.
        let record = KnownNode { key: Some(identity::requested_key(&request.csr_pem)?), ..request.node };
        let KnownNode { name, mesh, .. } = record.clone();
        let applicant = Applicant { name, mesh, fingerprint: fingerprint(&request.csr_pem) };
        match self.applicants().ask(applicant.clone()) {
            Verdict::Admitted => {}
            Verdict::Waits { is_new } => {
                if is_new {
                    let Applicant { name, mesh, fingerprint } = applicant;
                    tracing::info!(
                        name,
                        mesh,
                        fingerprint,
                        "a machine is waiting to join: admit it with `mucuractl node admit`"
                    );
                }
                return encode(&JoinAnswer::Wait);
            }
        }

        let _one = self.one_at_a_time.lock().await;
        // A machine that nobody can certify must not use up its token and leave a node.
        if self.authority.holders().await?.is_empty() {
            return Err(MemberError::NoAuthority);
        }
        self.use_up(&token, store, now_ms).await?;
        let (node, index) = self.add_node(record.clone()).await?;
        self.consensus.wait_applied(index, PROPOSE).await?;
        let Certified { ca_cert_pem, cert_pem } = self.authority.certify(node, request.csr_pem).await?;
        let root = self.store.root_key().await?;
        let read = |view: &dyn View, _| Ok::<_, ExecuteError>((nodes(view)?, removed_nodes(view)?));
        let (known, removed) = self.consensus.read(read).await??;
        tracing::info!(%node, name = record.name, mesh = record.mesh, "a machine joined");
        encode(&JoinAnswer::LetIn(Box::new(Welcome {
            node,
            site_name: site_record.name,
            ca_cert_pem,
            cert_pem,
            site_keys: self.site_keys.now().await,
            root_access_key: root.access_key,
            root_secret_key: root.secret_key,
            region: self.region.clone(),
            nodes: known.into_iter().collect(),
            removed: removed.into_keys().collect(),
        })))
    }

    /// Notes on disk that the token is used. This comes before the machine gets a number or a certificate.
    async fn use_up(&self, token: &JoinToken, store: StoreId, now_ms: u64) -> Result<(), MemberError> {
        let (disk, dir) = (self.runtime.disk.clone(), self.dir.clone());
        let (id, expires_ms) = (token.id(), token.expires_ms());
        let note = move || {
            let mut used = UsedTokens::load(&*disk, &dir)?;
            used.take(id, expires_ms, store, now_ms).map_err(|error| refused(&error.to_string()))?;
            Ok(used.save(&*disk, &dir)?)
        };
        self.runtime.blocking.run(note).await?
    }

    /// Adds the machine to the site. Returns its number, and the index of the log entry that added it.
    async fn add_node(&self, node: KnownNode) -> Result<(NodeId, LogIndex), MemberError> {
        let (index, outcome) = self.consensus.propose_one(AddNode { node }, PROPOSE).await?;
        Ok((outcome?, index))
    }
}

impl JoinHandler for Doorkeeper {
    fn join(&self, from: SocketAddr, request: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            match self.let_in(&request).await {
                Ok(answer) => Ok(answer.into()),
                // The metadata cannot be read or changed now, as while no node leads.
                Err(MemberError::Store(error)) if !matches!(error, StoreError::Rejected(_)) => {
                    tracing::warn!(%from, %error, "a join request failed; the machine will retry");
                    Err(Refusal::Busy)
                }
                Err(error) => {
                    tracing::warn!(%from, %error, "a machine was not admitted");
                    Err(Refusal::Failed(error.to_string()))
                }
            }
        })
    }
}

/// Checks the name and the addresses that a machine gives, and returns its store id.
fn check(node: &KnownNode) -> Result<StoreId, MemberError> {
    for text in [&node.name, &node.mesh, &node.s3, &node.admin] {
        if !(1..=TEXT_BYTES_MAX).contains(&text.len()) {
            return Err(refused("a name or address is empty or too long"));
        }
    }
    if !is_host_and_port(&node.mesh) {
        return Err(refused(&format!("{:?} is not HOST:PORT", node.mesh)));
    }
    node.store.ok_or_else(|| refused("the request has no store ID"))
}

fn refused(reason: &str) -> MemberError {
    MemberError::JoinRefused(reason.to_owned())
}
