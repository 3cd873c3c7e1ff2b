//! Sends this node's commands to the metadata, under a session by which each can be carried out exactly once.

mod sequence_window;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::{BoxFuture, FutureExt, Map};
use mucura_consensus::{Consensus, ConsensusError};
use mucura_metadata::{
    Command, EndSession, Envelope, OpenSession, Origin, Outcome, Rejection, Reply, ReplyType, TypedCommand,
};
use mucura_runtime::Entropy;
use mucura_types::{NodeId, SessionId, Timestamp, WriteId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::gateway::sequence_window::SequenceWindow;
use crate::site::room::MetadataRoom;

/// The reply to a command in its wire form. Code that waits for it is compiled once for all commands.
pub(crate) type UntypedReply<'a> = BoxFuture<'a, Result<Reply, StoreError>>;

/// The reply to a command whose reply type is `R`.
pub type PendingReply<'a, R> = Map<UntypedReply<'a>, fn(Result<Reply, StoreError>) -> Result<R, StoreError>>;

pub(crate) fn typed<R: ReplyType>(reply: UntypedReply<'_>) -> PendingReply<'_, R> {
    reply.map(|reply| R::from_wire(reply?).map_err(StoreError::internal))
}

/// Sends commands to the metadata. It opens a session when one is needed and there is none.
pub(crate) struct Gateway {
    node: NodeId,
    consensus: Consensus,
    current: Mutex<Option<Arc<Session>>>,
    /// Locked while a session is opened, so that only one is opened at a time.
    opening: tokio::sync::Mutex<Opening>,
    entropy: Arc<dyn Entropy>,
    room: Arc<MetadataRoom>,
}

/// Whether a session is being opened.
enum Opening {
    /// No session is being opened. The first session that a process opens takes over from the process that
    /// ran on this node before: what that left uncommitted will never be committed.
    Idle { first: bool },
    /// A command to open a session was sent, and no answer has come yet.
    Begun { nonce: [u8; 16], takes_over: bool },
}

/// A session of this node in the metadata. Shards that are written under it are safe from garbage collection
/// until it is ended.
pub(crate) struct Session {
    id: SessionId,
    /// The counter of the last write that began.
    writes: AtomicU64,
    window: SequenceWindow,
}

impl Session {
    fn new(id: SessionId) -> Self {
        Self { id, writes: AtomicU64::new(0), window: SequenceWindow::new() }
    }

    /// A new id, for a write that begins.
    pub(crate) fn next_write(&self) -> WriteId {
        WriteId { session: self.id, counter: self.writes.fetch_add(1, Ordering::Relaxed) + 1 }
    }
}

impl Gateway {
    pub(crate) fn new(
        node: NodeId,
        consensus: Consensus,
        entropy: Arc<dyn Entropy>,
        room: Arc<MetadataRoom>,
    ) -> Self {
        Self {
            node,
            consensus,
            current: Mutex::default(),
            opening: Opening::Idle { first: true }.into(),
            entropy,
            room,
        }
    }

    /// The session for a write that begins. If there is none, one is opened.
    pub(crate) fn session(&self, deadline: Instant) -> BoxFuture<'_, Result<Arc<Session>, StoreError>> {
        Box::pin(async move {
            if let Some(session) = self.current() {
                return Ok(session);
            }
            let mut opening = tokio::time::timeout_at(deadline, self.opening.lock())
                .await
                .map_err(|_| StoreError::unavailable("no session could be opened in time"))?;
            if let Some(session) = self.current() {
                return Ok(session);
            }
            // Send the same nonce until an answer comes: if an earlier attempt is carried out late, it then
            // does not open a second session.
            let (nonce, takes_over) = match *opening {
                Opening::Begun { nonce, takes_over } => (nonce, takes_over),
                Opening::Idle { first } => {
                    let mut nonce = [0; 16];
                    self.entropy.fill(&mut nonce).map_err(StoreError::internal)?;
                    *opening = Opening::Begun { nonce, takes_over: first };
                    (nonce, first)
                }
            };
            let command = OpenSession { node: self.node, nonce, takes_over };
            let id = self.repeatable(command, deadline).await?;
            *opening = Opening::Idle { first: false };
            let session = Arc::new(Session::new(id));
            *self.current.lock().unwrap_or_else(PoisonError::into_inner) = Some(session.clone());
            Ok(session)
        })
    }

    /// Carries out a command exactly once. Its origin is the store itself.
    pub(crate) fn once<C: TypedCommand>(&self, command: C, deadline: Instant) -> PendingReply<'_, C::Reply> {
        self.once_from(Origin::default(), command, deadline)
    }

    /// Carries out a command exactly once. Notifications report `origin`, the request that it comes from.
    pub(crate) fn once_from<C: TypedCommand>(
        &self,
        origin: Origin,
        command: C,
        deadline: Instant,
    ) -> PendingReply<'_, C::Reply> {
        typed(self.send_once(origin, command.into(), deadline))
    }

    /// The part of [`Gateway::once_from`] that is not generic.
    pub(crate) fn send_once(&self, origin: Origin, command: Command, deadline: Instant) -> UntypedReply<'_> {
        Box::pin(async move {
            let outcome = self.all_once(origin, vec![command], deadline).await?.pop();
            Ok(outcome.ok_or(ConsensusError::Stopped)??)
        })
    }

    /// Carries out commands in order, each exactly once and all in one log entry. Returns the outcome of each.
    pub(crate) fn all_once(
        &self,
        origin: Origin,
        commands: Vec<Command>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<Outcome>, StoreError>> {
        Box::pin(async move {
            let session = self.session(deadline).await?;
            let open = session.window.open(commands.len(), deadline).await?;
            let envelope = |(command, sequence)| Envelope {
                session: session.id,
                sequence,
                ..Envelope::repeatable_from(origin.clone(), command)
            };
            let envelopes = commands.into_iter().zip(open.first..).map(envelope).collect();
            let outcomes = self.propose(envelopes, deadline).await?;
            if outcomes.contains(&Err(Rejection::SessionEnded)) {
                self.forget(&session);
            }
            Ok(outcomes)
        })
    }

    /// Carries out a command at least once. It must be one that does no harm if it is repeated. Its origin is
    /// the store itself.
    pub(crate) fn repeatable<C: TypedCommand>(
        &self,
        command: C,
        deadline: Instant,
    ) -> PendingReply<'_, C::Reply> {
        typed(self.send(Envelope::repeatable(command), deadline))
    }

    /// Like [`Gateway::repeatable`], with the request that the command comes from.
    pub(crate) fn repeatable_from(
        &self,
        origin: Origin,
        command: Command,
        deadline: Instant,
    ) -> UntypedReply<'_> {
        self.send(Envelope::repeatable_from(origin, command), deadline)
    }

    /// Like [`Gateway::repeatable`], for a command that is due to time alone. The site refuses it if its
    /// clock is not at `due` yet.
    pub(crate) fn when_due<C: TypedCommand>(
        &self,
        due: Timestamp,
        origin: Origin,
        command: C,
        deadline: Instant,
    ) -> PendingReply<'_, C::Reply> {
        typed(self.send(Envelope { due, ..Envelope::repeatable_from(origin, command.into()) }, deadline))
    }

    /// Ends the current session, at the end of the process. What was written under it and not committed is
    /// garbage from then on.
    pub(crate) async fn close(&self, deadline: Instant) -> Result<(), StoreError> {
        let session = self.current.lock().unwrap_or_else(PoisonError::into_inner).take();
        match session {
            Some(session) => self.end(&session, deadline).await,
            None => Ok(()),
        }
    }

    /// Ends a session. No write may be under way in it any more.
    pub(crate) async fn end(&self, session: &Session, deadline: Instant) -> Result<(), StoreError> {
        self.repeatable(EndSession { session: session.id }, deadline).await
    }

    /// Has new writes begin in another session. Those that are under way in this one go on.
    pub(crate) fn retire(&self, session: &Arc<Session>) {
        self.forget(session);
    }

    fn send(&self, envelope: Envelope, deadline: Instant) -> UntypedReply<'_> {
        Box::pin(async move {
            Ok(self.propose(vec![envelope], deadline).await?.pop().ok_or(ConsensusError::Stopped)??)
        })
    }

    fn propose(
        &self,
        envelopes: Vec<Envelope>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<Outcome>, StoreError>> {
        Box::pin(async move {
            if envelopes.iter().any(|envelope| envelope.command.stores_data()) {
                self.room.check()?;
            }
            let limit = deadline.saturating_duration_since(Instant::now());
            Ok(self.consensus.propose(envelopes, limit).await?.outcomes)
        })
    }

    fn current(&self) -> Option<Arc<Session>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn forget(&self, session: &Arc<Session>) {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.as_ref().is_some_and(|c| Arc::ptr_eq(c, session)) {
            *current = None;
        }
    }
}
