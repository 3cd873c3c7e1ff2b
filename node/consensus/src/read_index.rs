//! Finds the log index that a linearizable read must wait for, with as few calls as possible.
//!
//! The leader's commit index is that index if no later leader existed when the read began. A later leader needs the
//! votes of a majority. So it is enough that the members of any majority, each at some moment after the read began,
//! still hold their vote for the current leader. No clock is involved.
//!
//! A follower sends its vote with its request. With three voters, it and the leader are a majority. In all other cases
//! the leader asks as many voters as it needs, and if that fails, it falls back on openraft's round of heartbeats.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use mucura_types::{GroupId, NodeId};
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::{Raft, ReadPolicy};
use tokio::time::{Instant, timeout};

use crate::encoding;
use crate::leader_call::{Attempt, LeaderRequest};
use crate::leadership::{Leadership, LeadershipCache};
use crate::machine::Machine;
use crate::message::{Method, ReadIndex, ReadIndexReply, ReadIndexWithVote, encode_call};
use crate::raft_types::Types;
use crate::rollback::Ballot;
use crate::running::{Parts, Running};
use crate::shared::Shared;
use crate::transport::{HandleError, Transport, TransportError};

/// How long the leader waits for the voters that responded first last time, before it asks all.
const FASTEST_TIMEOUT: Duration = Duration::from_millis(50);
/// How long it waits for a majority of all voters.
const ALL_TIMEOUT: Duration = Duration::from_millis(200);
/// After this time the leader asks all voters again, because others may be faster by now.
const FASTEST_LIFETIME: Duration = Duration::from_secs(1);

/// Asks for the log index that a linearizable read must wait for.
pub(crate) struct ReadIndexRequest;

impl LeaderRequest for ReadIndexRequest {
    const METHOD: Method = Method::ReadIndex;
    type Message = ReadIndex;
    type Reply = ReadIndexReply;
    type Output = u64;

    fn message(&self, timeout_ms: u32) -> ReadIndex {
        ReadIndex { timeout_ms }
    }

    fn send(
        shared: &Shared,
        to: NodeId,
        message: ReadIndex,
        limit: Duration,
    ) -> BoxFuture<'_, Result<ReadIndexReply, TransportError>> {
        Box::pin(async move {
            if let Some(vote) = current_vote(&shared.parts, to) {
                let request = ReadIndexWithVote { timeout_ms: message.timeout_ms, vote };
                match shared.call(to, Method::ReadIndexWithVote, &request, limit).await {
                    // A leader of an earlier release does not know this method.
                    Err(TransportError::Refused { .. }) => {}
                    reply => return reply,
                }
            }
            shared.call(to, Self::METHOD, &message, limit).await
        })
    }

    fn answer_here(
        running: Arc<Running>,
        message: ReadIndex,
    ) -> BoxFuture<'static, Result<ReadIndexReply, HandleError>> {
        async move { read_index_here(&running, message).await }.boxed()
    }

    fn attempt(reply: ReadIndexReply) -> Attempt<u64> {
        match reply {
            ReadIndexReply::At { index } => Attempt::Done(index),
            ReadIndexReply::NotLeader { hint } => Attempt::NotLeader { hint },
            ReadIndexReply::Timeout => Attempt::Unknown,
        }
    }
}

/// The last vote of this node, if it may count towards a majority for `leader`. The log has every vote before it is
/// granted.
pub(crate) fn current_vote(parts: &Parts, leader: NodeId) -> Option<Ballot> {
    let vote = parts.wal.vote(parts.config.group).filter(|_| parts.rollback.may_confirm(leader))?;
    encoding::decode_vote(&vote).ok().as_ref().map(Ballot::from)
}

/// Responds to a voter that believes that this node is the leader.
pub(crate) async fn read_index_with_vote(
    running: &Running,
    from: NodeId,
    request: ReadIndexWithVote,
) -> Result<ReadIndexReply, HandleError> {
    match running.leadership.current().await {
        Some(lead) if lead.is_confirmed_by(&[(from, request.vote)]) => {
            Ok(ReadIndexReply::At { index: lead.committed })
        }
        _ => read_index_here(running, ReadIndex { timeout_ms: request.timeout_ms }).await,
    }
}

/// Responds to any node that believes that this node is the leader. Concurrent requests share one confirmation.
pub(crate) async fn read_index_here(
    running: &Running,
    request: ReadIndex,
) -> Result<ReadIndexReply, HandleError> {
    let limit = Duration::from_millis(u64::from(request.timeout_ms));
    match timeout(limit, running.leader_reads.join()).await {
        Ok(Some(LeaderRead::At(index))) => Ok(ReadIndexReply::At { index }),
        Ok(Some(LeaderRead::NotLeader { hint })) => Ok(ReadIndexReply::NotLeader { hint }),
        Ok(Some(LeaderRead::NoQuorum)) | Err(_) => Ok(ReadIndexReply::Timeout),
        Ok(Some(LeaderRead::Stopped) | None) => Err(HandleError::NotRunning),
    }
}

/// The result of one confirmation.
#[derive(Clone, Debug)]
pub(crate) enum LeaderRead {
    At(u64),
    NotLeader { hint: Option<u64> },
    NoQuorum,
    Stopped,
}

/// Confirms that this node is still the leader, one round at a time.
pub(crate) struct Confirmer {
    raft: Raft<Types, Machine>,
    leadership: Arc<LeadershipCache>,
    group: GroupId,
    transport: Arc<dyn Transport>,
    /// The voters that completed a majority first when all were asked, and when that was.
    fastest: Mutex<Option<(Instant, Vec<NodeId>)>>,
}

impl Confirmer {
    pub(crate) fn new(
        raft: Raft<Types, Machine>,
        leadership: Arc<LeadershipCache>,
        parts: &Parts,
    ) -> Arc<Self> {
        Arc::new(Self {
            raft,
            leadership,
            group: parts.config.group,
            transport: parts.transport.clone(),
            fastest: Mutex::default(),
        })
    }

    pub(crate) async fn round(self: Arc<Self>) -> LeaderRead {
        if let Some(lead) = self.leadership.current().await
            && self.confirm(&lead).await
        {
            return LeaderRead::At(lead.committed);
        }
        match self.raft.get_read_log_id(ReadPolicy::ReadIndex).await {
            Ok((read, _)) => LeaderRead::At(read.index()),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                LeaderRead::NotLeader { hint: forward.leader_id }
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => LeaderRead::NoQuorum,
            Err(RaftError::Fatal(_)) => LeaderRead::Stopped,
        }
    }

    async fn confirm(&self, lead: &Leadership) -> bool {
        let known = || self.fastest.lock().unwrap_or_else(PoisonError::into_inner);
        let fastest = known().clone().filter(|(since, _)| since.elapsed() < FASTEST_LIFETIME);
        if let Some((_, voters)) = fastest
            && self.ask(lead, voters, FASTEST_TIMEOUT).await.is_some()
        {
            return true;
        }
        let all: BTreeSet<NodeId> = lead.voters.iter().flatten().copied().map(NodeId).collect();
        let confirmed =
            self.ask(lead, all.into_iter().filter(|voter| *voter != lead.node), ALL_TIMEOUT).await;
        let is_confirmed = confirmed.is_some();
        *known() = confirmed.map(|voters| (Instant::now(), voters));
        is_confirmed
    }

    /// Asks `voters` for their votes until the leader is confirmed, and returns those that have responded by then.
    async fn ask(
        &self,
        lead: &Leadership,
        voters: impl IntoIterator<Item = NodeId>,
        limit: Duration,
    ) -> Option<Vec<NodeId>> {
        let call = |voter| {
            let reply =
                self.transport.call(voter, Method::CurrentVote.number(), encode_call(self.group, &()), limit);
            reply.map(move |reply| {
                Some((voter, encoding::decode::<Option<Ballot>>("vote", &reply.ok()?).ok()??))
            })
        };
        let mut calls: FuturesUnordered<_> = voters.into_iter().map(call).collect();
        let mut votes = Vec::new();
        while !lead.is_confirmed_by(&votes) {
            votes.extend(calls.next().await?);
        }
        Some(votes.into_iter().map(|(voter, _)| voter).collect())
    }
}
