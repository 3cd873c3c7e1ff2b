//! Nonces, by which a request that changes something counts once.
//!
//! A signature alone would not do: it stays valid for a quarter of an hour, and at every node.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use http::Uri;
use mucura_admin_api::calls::nonces::{GetNonce, Nonce};
use mucura_admin_api::{ErrorCode, NodeProof};
use mucura_s3_wire::Query;
use tokio::time::Instant;

use crate::admin::authority::Caller;
use crate::admin::error::AdminError;
use crate::admin::handler::Route;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::NONCE];

/// How long a nonce counts. A client uses it at once, but the way to the node may be slow.
const LIFE: Duration = Duration::from_secs(60);
/// The most nonces that are remembered. Only holders of the root key or an admin key get any, so this is never reached in
/// ordinary use; if it is, the oldest no longer counts.
const GIVEN_MAX: usize = 4096;

/// The nonces that this node gave out and that no request has used yet, the oldest first.
#[derive(Default)]
pub(crate) struct Nonces(Mutex<VecDeque<(Instant, String)>>);

impl Nonces {
    fn give(&self, nonce: String) {
        let mut given = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        given.retain(|(at, _)| at.elapsed() < LIFE);
        if given.len() == GIVEN_MAX {
            given.pop_front();
        }
        given.push_back((Instant::now(), nonce));
    }

    /// Refuses a request unless its query has a nonce that this node gave out and that no request had before.
    pub(super) fn take(&self, uri: &Uri) -> Result<(), AdminError> {
        let refuse = |reason: &str| AdminError::new(ErrorCode::AccessDenied, reason);
        let query = Query::parse(uri.query().unwrap_or_default()).map_err(|error| refuse(&error.message))?;
        let nonce =
            query.get("nonce").ok_or_else(|| refuse("the request has no nonce: call GetNonce first"))?;
        let mut given = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = given.iter().position(|(at, known)| known == nonce && at.elapsed() < LIFE);
        let found = found.and_then(|index| given.remove(index));
        found.map(drop).ok_or_else(|| {
            refuse("the nonce was already used, is older than a minute, or was issued by another node")
        })
    }
}

pub(super) fn give_nonce(request: GetNonce, node: &Node, caller: &Caller) -> Result<Nonce, AdminError> {
    if request.certificate.as_ref().is_some_and(|shown| *shown != node.certificate) {
        let reason =
            "the client received a certificate that is not this node's: the connection is intercepted";
        return Err(AdminError::new(ErrorCode::AccessDenied, reason));
    }
    let keys =
        caller.keys.as_ref().ok_or_else(|| AdminError::invalid("calls through the console need no nonce"))?;
    let mut bytes = [0; 16];
    if let Err(error) = node.runtime.entropy.fill(&mut bytes) {
        tracing::error!(%error, "could not generate a nonce");
        return Err(AdminError::internal());
    }
    let nonce = hex::encode(bytes);
    node.nonces.give(nonce.clone());
    let proof = request.certificate.map(|certificate| {
        let challenge = request.challenge.as_deref().unwrap_or_default();
        NodeProof { certificate: &certificate, challenge, nonce: &nonce }.sign(&keys.secret_key)
    });
    Ok(Nonce { nonce, proof })
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn take(nonces: &Nonces, query: &str) -> bool {
        nonces.take(&format!("/admin/v1/CreateUser{query}").parse().unwrap()).is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn a_nonce_counts_once_for_a_minute_and_at_the_node_that_gave_it() {
        let (nonces, other) = (Nonces::default(), Nonces::default());
        for nonce in ["a", "b", "c"] {
            nonces.give(nonce.to_owned());
        }
        assert!(!take(&other, "?nonce=a"));
        assert!(take(&nonces, "?nonce=a"));
        assert!(!take(&nonces, "?nonce=a"), "it was used");
        assert!(!take(&nonces, "") && !take(&nonces, "?nonce=") && !take(&nonces, "?nonce=d"));
        advance(LIFE - Duration::from_secs(1)).await;
        assert!(take(&nonces, "?x=y&nonce=b"));
        advance(Duration::from_secs(1)).await;
        assert!(!take(&nonces, "?nonce=c"), "it is too old");
    }

    #[tokio::test]
    async fn a_node_remembers_no_more_nonces_than_it_may() {
        let nonces = Nonces::default();
        (0..=GIVEN_MAX).for_each(|number| nonces.give(number.to_string()));
        assert!(!take(&nonces, "?nonce=0") && take(&nonces, "?nonce=1"));
    }
}
