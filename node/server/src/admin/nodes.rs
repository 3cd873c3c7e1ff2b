//! Handlers of the calls about the nodes of the site.

use std::time::Duration;

use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::nodes::{
    AdmitNode, CreateJoinToken, JoinToken, Leader, Maintenance, NodeAdmitted, NodeRemoved, NodesLabelled,
    RemoveNode, SetMaintenance, SetRack, SetVote, TransferLeader, Vote,
};
use mucura_member::AdmitError;
use mucura_metadata::{NodeLabel, VotePreference};
use mucura_s3_wire::time::iso8601;
use mucura_store::Removal;
use mucura_types::text::error_chain;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{CALL_TIMEOUT, Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<CreateJoinToken>(),
    Route::to::<AdmitNode>(),
    Route::to::<TransferLeader>(),
    Route::to::<RemoveNode>(),
    Route::to::<SetMaintenance>(),
    Route::to::<SetRack>(),
    Route::to::<SetVote>(),
];

const TOKEN_MINUTES: u32 = 60;
const TOKEN_MINUTES_MAX: u32 = 7 * 24 * 60;
const RACK_BYTES_MAX: usize = 32;
const MAINTENANCE_MINUTES_MAX: u32 = 30 * 24 * 60;

impl Handler for CreateJoinToken {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<JoinToken, AdminError> {
        let minutes = self.minutes.unwrap_or(TOKEN_MINUTES);
        if !(1..=TOKEN_MINUTES_MAX).contains(&minutes) {
            return Err(AdminError::invalid(format!("minutes must be 1 to {TOKEN_MINUTES_MAX}")));
        }
        let is_fingerprint =
            |text: &String| text.len() == 32 && text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        if self.machine.as_ref().is_some_and(|machine| !is_fingerprint(machine)) {
            return Err(AdminError::invalid(
                "`machine` must be 32 hexadecimal digits, as `mucura fingerprint` prints them",
            ));
        }
        let life = Duration::from_secs(u64::from(minutes) * 60);
        let minted = node.member.join_token(life).await;
        let (token, expires_ms) = minted.map_err(|error| AdminError::unavailable(error_chain(&error)))?;
        if let Some(machine) = &self.machine {
            node.member.expect_machine(machine, life);
        }
        Ok(JoinToken { token: token.to_string(), expires: iso8601(expires_ms) })
    }
}

impl Handler for AdmitNode {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<NodeAdmitted, AdminError> {
        let admitted = node.member.admit_machine(&self.machine).map_err(|error| {
            let code = match error {
                AdmitError::NotWaiting(_) => ErrorCode::NotFound,
                AdmitError::Ambiguous { .. } => ErrorCode::Conflict,
            };
            AdminError::new(code, error.to_string())
        })?;
        tracing::info!(name = admitted.name, fingerprint = admitted.fingerprint, "a machine was admitted");
        Ok(NodeAdmitted { name: admitted.name, mesh: admitted.mesh, fingerprint: admitted.fingerprint })
    }
}

impl Handler for TransferLeader {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Leader, AdminError> {
        let leader = *node.consensus.leader().borrow();
        if leader != Some(node.membership.node) {
            let hint = match leader {
                Some(leader) => format!("node {leader} is the leader: send the request to that node"),
                None => "the site has no leader at the moment; try again".to_owned(),
            };
            return Err(AdminError::new(ErrorCode::NotLeader, hint));
        }
        node.consensus.transfer_leader(self.to, CALL_TIMEOUT).await?;
        Ok(Leader { leader: *node.consensus.leader().borrow() })
    }
}

impl Handler for RemoveNode {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<NodeRemoved, AdminError> {
        let (accept_loss, alive) = (self.accept_loss.unwrap_or(false), self.alive.unwrap_or(false));
        let lost_chunks = node.store.remove_node(Removal { node: self.node, accept_loss, alive }).await?;
        Ok(NodeRemoved { node: self.node, lost_chunks })
    }
}

impl Handler for SetMaintenance {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Maintenance, AdminError> {
        if self.minutes > MAINTENANCE_MINUTES_MAX {
            return Err(AdminError::invalid("maintenance is limited to 43200 minutes (30 days)"));
        }
        let time = Duration::from_secs(u64::from(self.minutes) * 60);
        let until = node.store.set_maintenance(self.node, time).await?;
        Ok(Maintenance { node: self.node, until_ms: until.0 })
    }
}

impl Handler for SetRack {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<NodesLabelled, AdminError> {
        let is_name = |rack: &String| {
            (1..=RACK_BYTES_MAX).contains(&rack.len())
                && rack.bytes().all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
        };
        if !self.rack.as_ref().is_none_or(is_name) {
            return Err(AdminError::invalid(
                "the name of a rack must have 1 to 32 letters, digits, '.', '_' and '-'",
            ));
        }
        node.store.label_nodes(self.nodes.clone(), NodeLabel::Rack(self.rack), deadline).await?;
        Ok(NodesLabelled { nodes: self.nodes })
    }
}

impl Handler for SetVote {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<NodesLabelled, AdminError> {
        let vote = match self.vote {
            Vote::Prefer => VotePreference::Prefer,
            Vote::Auto => VotePreference::Auto,
            Vote::Avoid => VotePreference::Avoid,
        };
        node.store.label_nodes(self.nodes.clone(), NodeLabel::Vote(vote), deadline).await?;
        Ok(NodesLabelled { nodes: self.nodes })
    }
}
