//! The joining machine's side: it sends its token to the site, and gets its papers.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use mucura_mesh::{CallError, JoinToken, NodeIdentity, SocketFactory, identity};
use mucura_runtime::Runtime;
use mucura_store::Store;
use tokio::time::{Instant, sleep};

use super::applicants::fingerprint;
use super::attempt::Attempt;
use super::{JoinAnswer, JoinRequest, Welcome, decode, encode};
use crate::error::MemberError;
use crate::node_dir::{KnownNode, Membership, NodeDir};
use crate::papers::Papers;

const TIMEOUT: Duration = Duration::from_secs(30);
/// How often a machine asks whether it was admitted.
const ASK_PERIOD: Duration = Duration::from_secs(1);

/// What a site gives to a machine that it lets in.
pub struct Joined {
    pub papers: Papers,
    pub root_access_key: String,
    pub root_secret_key: String,
    /// The region for which clients of the site sign their requests.
    pub region: String,
}

/// The fingerprint by which the operator can admit this machine before it asks to be let in. It belongs to the directory
/// of the node to be.
///
/// # Errors
/// `Directory`, `Identity`.
pub async fn machine_fingerprint(runtime: &Runtime, dir: &NodeDir) -> Result<String, MemberError> {
    Ok(fingerprint(&Attempt::begin(runtime, dir).await?.key.csr_pem))
}

/// Asks the site that made the token to take this machine in as a node, with the name and addresses of `own`.
/// Unless the operator has admitted the machine already, `waits` is told its fingerprint once, and this goes on asking until
/// the token expires.
/// The drives are formatted first, so that a machine whose drives cannot be used never becomes a node. Drives of the site
/// keep what they hold, and the new node takes them over. If a
/// call fails, the same token can be used again with the same directory. [`Papers::settle`] then writes the
/// node's files.
///
/// # Errors
/// `JoinRefused`, with the reason that the site gives; `Identity`: the token is malformed, or the answer is
/// not of its site; `Store`: a drive cannot be formatted; `Directory`.
pub async fn join(
    runtime: &Runtime,
    sockets: &SocketFactory,
    token: &str,
    own: KnownNode,
    dir: &NodeDir,
    drives: &[PathBuf],
    waits: impl Fn(&str),
) -> Result<Joined, MemberError> {
    let parsed = JoinToken::parse(token)?;
    let Attempt { store, key } = Attempt::begin(runtime, dir).await?;
    for drive in drives {
        Store::prepare_drive(runtime, parsed.site(), drive).await?;
    }
    let own = KnownNode { store: Some(store), ..own };
    let machine = fingerprint(&key.csr_pem);
    let request = JoinRequest { token: token.trim().to_owned(), csr_pem: key.csr_pem, node: own.clone() };
    let request = encode(&request)?;
    let mut has_waited = false;
    let answer: Welcome = loop {
        let deadline = Instant::now() + TIMEOUT;
        let answer =
            match mucura_mesh::join(&parsed, request.clone().into(), runtime, sockets, deadline).await {
                Ok(answer) => answer,
                // The site may be without a leader for a while, or the node be restarted.
                Err(error)
                    if has_waited && is_passing(&error) && runtime.clock.now_ms() < parsed.expires_ms() =>
                {
                    sleep(ASK_PERIOD).await;
                    continue;
                }
                Err(error) => {
                    return Err(MemberError::JoinRefused(format!(
                        "the site did not admit this machine: {error}"
                    )));
                }
            };
        match decode(&answer)? {
            JoinAnswer::LetIn(welcome) => break *welcome,
            JoinAnswer::Wait if has_waited => {}
            JoinAnswer::Wait => waits(&machine),
        }
        has_waited = true;
        sleep(ASK_PERIOD).await;
    };

    let identity = NodeIdentity::parse(&answer.ca_cert_pem, &answer.cert_pem, &key.key_pem)?;
    if identity::fingerprint(&answer.ca_cert_pem)? != parsed.ca_fingerprint() {
        return Err(MemberError::JoinMessage("the site sent the certificate of another CA".to_owned()));
    }
    let mut nodes: BTreeMap<_, KnownNode> = answer.nodes.into_iter().collect();
    nodes.insert(answer.node, KnownNode { key: Some(identity.certificate()?.key), ..own });
    let membership = Membership {
        site: parsed.site(),
        site_name: answer.site_name,
        node: answer.node,
        store,
        nodes,
        removed: answer.removed.into_iter().collect(),
        drives: Vec::new(),
    };
    Ok(Joined {
        papers: Papers { membership, identity, site_keys: answer.site_keys, authority: None, founding: None },
        root_access_key: answer.root_access_key,
        root_secret_key: answer.root_secret_key,
        region: answer.region,
    })
}

/// Whether the same request may succeed later.
fn is_passing(error: &CallError) -> bool {
    matches!(
        error,
        CallError::Busy | CallError::Timeout | CallError::PeerClosed | CallError::Unreachable { .. }
    )
}
