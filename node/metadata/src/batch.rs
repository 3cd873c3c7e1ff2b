//! Commands as they stand in the log: with their session, origin and time.

use bytes::Bytes;
use mucura_types::{SessionId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::codec::{DecodeError, Record, Version, decode, encode_single_version, encoded_len};
use crate::command::Command;
use crate::record::Origin;
use crate::site_clock::ClockReading;

/// How many commands of a session may be unanswered at once. The answers to older ones are no longer stored.
pub const SEQUENCE_WINDOW: u64 = 1024;

/// A command, with what makes it harmless to send it again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Envelope {
    /// The gateway session that sends the command. Session 0 is for commands that may be carried out twice.
    pub session: SessionId,
    /// Counts up within the session. A command that is sent again keeps its number.
    pub sequence: u64,
    /// Who or what caused the command, for the feed of changes and for notifications.
    pub origin: Origin,
    /// When the command became due, if it is due to time alone, as by a lifecycle rule. It is refused if the
    /// site's clock is not that far.
    pub due: Timestamp,
    pub command: Command,
}

impl Envelope {
    /// Wraps a command that may be carried out twice.
    pub fn repeatable(command: impl Into<Command>) -> Self {
        Self::repeatable_from(Origin::default(), command.into())
    }

    /// Wraps a command that may be carried out twice, with its origin.
    pub fn repeatable_from(origin: Origin, command: Command) -> Self {
        Self { session: SessionId(0), sequence: 0, origin, due: Timestamp::default(), command }
    }

    /// How many bytes the command takes in a batch.
    pub fn encoded_len(&self) -> usize {
        encoded_len(self)
    }
}

/// One proposal to the log: commands in order, with the time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Batch {
    /// The clocks of the voters when the leader proposed.
    pub clock: ClockReading,
    /// The commands, in the order in which they are carried out.
    pub commands: Vec<Envelope>,
}

impl Record for Batch {
    const NAME: &str = "batch";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl Batch {
    /// Encodes the batch for the log.
    pub fn encode(&self) -> Bytes {
        encode_single_version(self).into()
    }

    /// Decodes what [`Batch::encode`] made.
    ///
    /// # Errors
    /// The bytes are damaged, or were written by a later version.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes)
    }
}
