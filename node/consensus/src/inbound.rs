//! Answers the calls that other nodes make to the metadata log.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use mucura_metadata::Envelope;
use mucura_types::{NodeId, PlantedBug, SessionId, Timestamp, is_planted};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::AppendEntriesRequest;
use serde::Serialize;
use tokio::time::timeout;

use crate::batcher::{Submitted, measure};
use crate::consensus::LogIndex;
use crate::encoding::{self, Malformed};
use crate::leader_call::{Attempt, LeaderRequest};
use crate::message::{
    Append, AppendReply, ChangeMembers, Method, Propose, ProposeReply, ReadIndex, RequestVote, SnapshotPiece,
    Transfer, TransferReply, VoteReply, decode_call,
};
use crate::proposal::Proposed;
use crate::raft_types::Types;
use crate::read_index::{current_vote, read_index_here, read_index_with_vote};
use crate::rollback::answer_position;
use crate::running::Running;
use crate::shared::Shared;
use crate::transport::HandleError;

/// How long a call may wait for the check whether this node was rolled back.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

impl From<Malformed> for HandleError {
    fn from(error: Malformed) -> Self {
        Self::Malformed(error.to_string())
    }
}

fn stopped<E>(_: E) -> HandleError {
    HandleError::NotRunning
}

fn answer<T: Serialize>(reply: &T) -> Bytes {
    encoding::encode(reply)
}

impl Shared {
    /// Answers a call of node `from`.
    pub(crate) async fn handle(
        &self,
        from: NodeId,
        method: u16,
        payload: Bytes,
    ) -> Result<Bytes, HandleError> {
        let method = Method::of(method)
            .ok_or_else(|| HandleError::Malformed(format!("method {method} is not known")))?;
        if method == Method::Clock {
            // This is answered at all times, as a node cannot lead before a majority has told its time.
            return Ok(answer(&Timestamp(self.parts.runtime.clock.now_ms())));
        }
        let (rollback, group) = (&self.parts.rollback, self.parts.config.group);
        let running = self.running().ok_or(HandleError::NotRunning)?;
        let raft = &running.raft;
        if matches!(method, Method::Append | Method::Vote | Method::PreVote | Method::Snapshot) {
            timeout(ASK_TIMEOUT, rollback.wait_until_asked(from)).await.map_err(stopped)?;
        }
        match method {
            Method::Append => {
                let request: AppendEntriesRequest<Types> =
                    decode_call::<Append>(group, &payload)?.try_into()?;
                if let Some(vote) = rollback.vote_against(&request.vote) {
                    return Ok(answer(&AppendReply::HigherVote((&vote).into())));
                }
                self.parts.clocks.hear_leader();
                let response = raft.append_entries(request).await.map_err(stopped)?;
                Ok(answer(&AppendReply::from(response)))
            }
            Method::Vote | Method::PreVote => {
                let own_vote = raft.metrics().borrow_watched().vote;
                let request = decode_call::<RequestVote>(group, &payload)?.into_request(own_vote);
                if !rollback.may_vote_for(request.last_log_id) {
                    return Err(HandleError::NotRunning);
                }
                let response = match method {
                    Method::Vote => raft.vote(request).await,
                    _ => raft.pre_vote(request).await,
                };
                Ok(answer(&VoteReply::from(&response.map_err(stopped)?)))
            }
            Method::Clock => Err(HandleError::NotRunning),
            Method::Position => {
                let position = answer_position(&self.parts, from, decode_call(group, &payload)?).await;
                Ok(answer(&position.map_err(stopped)?))
            }
            // The others will elect another leader.
            Method::TransferLeader if self.parts.clocks.reading().is_none() || rollback.is_rolled_back() => {
                Err(HandleError::NotRunning)
            }
            Method::TransferLeader => {
                let request = decode_call::<Transfer>(group, &payload)?.into();
                let response = raft.handle_transfer_leader(request).await.map_err(stopped)?;
                Ok(answer(&TransferReply::from(response)))
            }
            Method::Snapshot => {
                let piece = decode_call::<SnapshotPiece>(group, &payload)?;
                let reply = self.incoming.take(&running, &self.parts.snapshots, from, piece).await?;
                Ok(answer(&reply))
            }
            Method::Propose => {
                let request = decode_call::<Propose>(group, &payload)?;
                if !request.commands.iter().all(|envelope| envelope.command.may_come_from(from)) {
                    return Err(HandleError::Malformed(format!(
                        "node {from} sent a message in the name of another node"
                    )));
                }
                Ok(answer(&propose_here(&running, request).await?))
            }
            Method::ReadIndex => {
                let request = decode_call::<ReadIndex>(group, &payload)?;
                Ok(answer(&read_index_here(&running, request).await?))
            }
            Method::ReadIndexWithVote => {
                Ok(answer(&read_index_with_vote(&running, from, decode_call(group, &payload)?).await?))
            }
            Method::CurrentVote => {
                decode_call::<()>(group, &payload)?;
                Ok(answer(&current_vote(&self.parts, from)))
            }
            Method::ChangeMembers => {
                let request = decode_call::<ChangeMembers>(group, &payload)?;
                Ok(answer(&crate::members::change_here(&running, request).await?))
            }
        }
    }
}

/// Answers a proposal. The sender believes that this node is the leader.
async fn propose_here(running: &Running, request: Propose) -> Result<ProposeReply, HandleError> {
    let bytes = measure(&request.commands).map_err(|e| HandleError::Malformed(e.to_string()))?;
    let limit = Duration::from_millis(u64::from(request.timeout_ms));
    match timeout(limit, running.batcher.submit(request.commands, bytes)).await {
        Ok(Submitted::Applied { index, outcomes }) => Ok(ProposeReply::Applied { index, outcomes }),
        Ok(Submitted::NotLeader { hint }) => Ok(ProposeReply::NotLeader { hint }),
        Ok(Submitted::Stopped) => Err(HandleError::NotRunning),
        Err(_) => Ok(ProposeReply::Timeout),
    }
}

/// Commands that the leader is to propose.
pub(crate) struct ProposeRequest {
    pub(crate) commands: Vec<Envelope>,
    /// Whether they were sent before. Only a planted bug looks at it.
    pub(crate) were_sent: AtomicBool,
}

impl LeaderRequest for ProposeRequest {
    const METHOD: Method = Method::Propose;
    type Message = Propose;
    type Reply = ProposeReply;
    type Output = Proposed;

    fn message(&self, timeout_ms: u32) -> Propose {
        let mut commands = self.commands.clone();
        if is_planted(PlantedBug::ForgottenResult) && self.were_sent.swap(true, Ordering::Relaxed) {
            commands.iter_mut().for_each(|envelope| envelope.session = SessionId(0));
        }
        Propose { commands, timeout_ms }
    }

    fn answer_here(
        running: Arc<Running>,
        message: Propose,
    ) -> BoxFuture<'static, Result<ProposeReply, HandleError>> {
        async move { propose_here(&running, message).await }.boxed()
    }

    fn attempt(reply: ProposeReply) -> Attempt<Proposed> {
        match reply {
            ProposeReply::Applied { index, outcomes } => {
                Attempt::Done(Proposed { index: LogIndex(index), outcomes })
            }
            ProposeReply::NotLeader { hint } => Attempt::NotLeader { hint },
            ProposeReply::Timeout => Attempt::Unknown,
        }
    }
}
