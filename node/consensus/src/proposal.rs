//! The only way by which commands enter the log. It refuses those that the site's format version does not
//! allow yet.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use mucura_metadata::{Command, Envelope, Outcome, Rejection, ReplyType, TypedCommand, format_version};
use mucura_runtime::BoxFuture;
use tokio::time::Instant;

use crate::batcher::measure;
use crate::consensus::{Consensus, LogIndex};
use crate::error::ConsensusError;
use crate::inbound::ProposeRequest;

/// The result of a proposal.
#[derive(Clone, Debug, PartialEq)]
pub struct Proposed {
    /// The index of its log entry. Rows at this index or a later one contain
    /// its changes.
    pub index: LogIndex,
    /// One outcome for each command, in order.
    pub outcomes: Vec<Outcome>,
}

impl Consensus {
    /// Proposes commands in one log entry, through the leader, and returns once they are applied there. If an
    /// answer is lost, the commands are sent again; their sessions make sure that they take effect once.
    ///
    /// # Errors
    /// `TooLarge`, `FormatNotEnabled`, `NotReady`, `NoLeader`: nothing was proposed; `Timeout`, `Stopped`:
    /// whether the commands take effect is unknown.
    pub fn propose(
        &self,
        commands: Vec<Envelope>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Proposed, ConsensusError>> {
        Box::pin(async move {
            let deadline = Instant::now() + limit;
            measure(&commands)?;
            for envelope in &commands {
                self.check_format_version(&envelope.command, deadline).await?;
            }
            let request = ProposeRequest { commands, were_sent: AtomicBool::new(false) };
            self.shared.ask_leader(&request, deadline).await
        })
    }

    /// Proposes one command that may be executed twice. Returns the index of its log entry, and its outcome.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn propose_one<C: TypedCommand>(
        &self,
        command: C,
        limit: Duration,
    ) -> Result<(LogIndex, Result<C::Reply, Rejection>), ConsensusError> {
        let Proposed { index, mut outcomes } =
            self.propose(vec![Envelope::repeatable(command)], limit).await?;
        Ok(match outcomes.pop().ok_or(ConsensusError::Stopped)? {
            Ok(reply) => (index, Ok(ReplyType::from_wire(reply)?)),
            Err(rejection) => (index, Err(rejection)),
        })
    }

    /// The site's format version never decreases, so a command that passes here is still allowed when it is
    /// applied. Before a command is refused, the version is read linearizably: this node may lag behind.
    async fn check_format_version(&self, command: &Command, deadline: Instant) -> Result<(), ConsensusError> {
        let needed = since(command);
        if needed <= self.format_version.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.linearize(deadline.saturating_duration_since(Instant::now())).await?;
        let enabled = self.read(|view, _| format_version(view)).await?;
        let enabled = enabled.map_err(|error| ConsensusError::NotReady(error.to_string()))?;
        self.format_version.fetch_max(enabled, Ordering::Relaxed);
        if needed > enabled {
            return Err(ConsensusError::FormatNotEnabled { command: command.name(), needed, enabled });
        }
        Ok(())
    }
}

fn since(command: &Command) -> u32 {
    #[cfg(test)]
    if *command == crate::tests::format_version::future_command() {
        return crate::tests::format_version::FUTURE;
    }
    command.since()
}
