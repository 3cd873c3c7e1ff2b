//! Sends requests to the leader of the group, wherever it is.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use mucura_types::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::encoding;
use crate::error::ConsensusError;
use crate::message::{Method, encode_call};
use crate::running::Running;
use crate::shared::{Phase, Shared};
use crate::transport::{HandleError, TransportError};

/// The pause between two attempts when no node could name the leader.
const PAUSE: Duration = Duration::from_millis(50);
/// How many hints about the leader are followed without a pause.
const HINTS_MAX: u32 = 3;

/// The result of sending a request to one node.
pub(crate) enum Attempt<T> {
    /// The node carried out the request.
    Done(T),
    /// The node is not the leader. It may know who is.
    NotLeader { hint: Option<u64> },
    /// The node did not answer. Whether it carried out the request is unknown.
    Unknown,
}

/// A request that only the leader can answer. It is sent again when an answer
/// is lost, so it must do no harm if it is carried out twice.
pub(crate) trait LeaderRequest: Sync {
    const METHOD: Method;
    type Message: Serialize + Send + Sync + 'static;
    type Reply: DeserializeOwned + Send + 'static;
    type Output: Send;

    /// The message to the leader, which tells it how long this node waits.
    fn message(&self, timeout_ms: u32) -> Self::Message;

    /// Sends the message to another node.
    fn send(
        shared: &Shared,
        to: NodeId,
        message: Self::Message,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Self::Reply, TransportError>> {
        let method = Self::METHOD;
        Box::pin(async move { shared.call(to, method, &message, limit).await })
    }

    /// Answers the message on this node, as it would be answered if it came
    /// from another one.
    fn answer_here(
        running: Arc<Running>,
        message: Self::Message,
    ) -> BoxFuture<'static, Result<Self::Reply, HandleError>>;

    /// Translates a reply.
    fn attempt(reply: Self::Reply) -> Attempt<Self::Output>;
}

impl Shared {
    /// Sends a request to the leader, wherever it is, and again after a change
    /// of leader or a lost answer, until it is answered.
    ///
    /// # Errors
    /// `NoLeader`: the request was sent to nobody; `Timeout`; `Stopped`.
    pub(crate) async fn ask_leader<R: LeaderRequest>(
        &self,
        request: &R,
        deadline: Instant,
    ) -> Result<R::Output, ConsensusError> {
        let mut leader = self.parts.leader.subscribe();
        let mut hint = None;
        let mut hints = 0;
        let mut sent = false;
        while Instant::now() < deadline {
            if matches!(&*self.phase.borrow(), Phase::Stopped | Phase::Fatal(_)) {
                return Err(ConsensusError::Stopped);
            }
            let known = *leader.borrow_and_update();
            if let Some(to) = hint.take().or(known) {
                if sent {
                    tracing::debug!(%to, "sending a request to the leader again");
                }
                sent = true;
                let limit = deadline.saturating_duration_since(Instant::now());
                let outcome = tokio::select! {
                    outcome = self.attempt(request, to, limit).boxed() => outcome,
                    // Another node is the leader now, so the answer may never
                    // come.
                    () = moved_from(&mut leader, to) => Attempt::Unknown,
                    () = sleep_until(deadline) => break,
                };
                match outcome {
                    Attempt::Done(answer) => return Ok(answer),
                    Attempt::NotLeader { hint: Some(next) } if NodeId(next) != to && hints < HINTS_MAX => {
                        hint = Some(NodeId(next));
                        hints += 1;
                        continue;
                    }
                    Attempt::NotLeader { .. } | Attempt::Unknown => hints = 0,
                }
            }
            // Pause before the next attempt, or until the leader changes.
            let until = deadline.min(Instant::now() + PAUSE);
            drop(timeout_at(until, leader.changed()).await);
        }
        Err(if sent { ConsensusError::Timeout } else { ConsensusError::NoLeader })
    }

    async fn attempt<R: LeaderRequest>(
        &self,
        request: &R,
        to: NodeId,
        limit: Duration,
    ) -> Attempt<R::Output> {
        let message = request.message(milliseconds(limit));
        let reply = if to == self.parts.config.node {
            match self.running() {
                Some(running) => R::answer_here(running, message).await.ok(),
                None => None,
            }
        } else {
            R::send(self, to, message, limit).await.ok()
        };
        reply.map_or(Attempt::Unknown, R::attempt)
    }

    /// Calls another node and decodes its answer.
    pub(crate) async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        to: NodeId,
        method: Method,
        request: &Q,
        limit: Duration,
    ) -> Result<A, TransportError> {
        let payload: Bytes = encode_call(self.parts.config.group, request);
        let answer = self.parts.transport.call(to, method.number(), payload, limit).await?;
        encoding::decode("answer", &answer)
            .map_err(|e| TransportError::Refused { node: to, reason: e.to_string() })
    }
}

/// Waits until another node than `from` is the leader.
async fn moved_from(leader: &mut tokio::sync::watch::Receiver<Option<NodeId>>, from: NodeId) {
    if leader.wait_for(|now| now.is_some_and(|now| now != from)).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// A duration in the form that messages carry.
fn milliseconds(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}
