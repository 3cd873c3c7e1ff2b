//! What each command does to the rows. A command may write before it has checked
//! everything: if it is refused, none of its writes count.

pub(crate) mod bucket;
pub(crate) mod chunk;
pub(crate) mod copies;
pub(crate) mod directory;
pub(crate) mod event_queue;
pub(crate) mod exchange;
pub(crate) mod feed;
pub(crate) mod garbage;
pub(crate) mod losses;
pub(crate) mod merger;
pub(crate) mod missing;
pub(crate) mod notification;
pub(crate) mod object;
pub(crate) mod peer;
pub(crate) mod rebuild;
pub(crate) mod recovery;
mod replaced_files;
pub(crate) mod session;
pub(crate) mod shared_keys;
pub(crate) mod topology;
pub(crate) mod trash;
pub(crate) mod upload;
pub(crate) mod users;
pub(crate) mod version;
pub(crate) mod webhook;
pub(crate) mod young_files;

use bytes::Bytes;

use crate::batch::Envelope;
use crate::changes;
use crate::command::{Command, Execution, KeepingCommand, ReplicationCommand};
use crate::execute::ExecuteError;
use crate::keys;
use crate::operations::Remover;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{CounterRecord, SettingValue};
use crate::reply::{MalformedCommand, Rejection, Reply};
use crate::site_clock::Stamps;

/// The reply of a command, or why it was not executed.
pub(crate) type Decided<T = ()> = Result<T, Refused>;

/// Why a command was not carried out.
pub(crate) enum Refused {
    /// The sender asked for something that cannot be done. The sender is told so, and the log goes on.
    Rejection(Rejection),
    /// This node cannot read its own rows, and must stop.
    Broken(ExecuteError),
}

impl From<Rejection> for Refused {
    fn from(rejection: Rejection) -> Self {
        Self::Rejection(rejection)
    }
}

impl<E: Into<ExecuteError>> From<E> for Refused {
    fn from(error: E) -> Self {
        Self::Broken(error.into())
    }
}

/// The most bytes of a name, an address or a path in a record.
const TEXT_MAX: usize = 1024;

/// Carries out a command, and then writes what it changed to the feed and the queues.
pub(crate) fn decide(envelope: &Envelope, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Reply> {
    notification::check_request(&envelope.origin.request)?;
    stamps.actor = Remover::of(&envelope.origin, rows)?;
    let reply = envelope.command.decide(&mut Execution { origin: &envelope.origin, stamps, rows })?;
    // Nobody deletes by mistake what is lost, so that other sites need not ask an operator.
    let is_lost = matches!(
        envelope.command,
        Command::Replication(ReplicationCommand::GiveUpBody(_))
            | Command::Keeping(KeepingCommand::PurgeVersion(_))
    );
    changes::close(&envelope.origin, is_lost, stamps, rows)?;
    Ok(reply)
}

/// Counts one of the counters up, and gives its new value.
fn next_number<T>(
    rows: &Overlay<'_>,
    count: impl FnOnce(&mut CounterRecord) -> T,
) -> Result<T, ExecuteError> {
    let mut counters = query::get(rows, keys::COUNTERS)?.unwrap_or_default();
    let number = count(&mut counters);
    rows.put(keys::COUNTERS, &counters);
    Ok(number)
}

pub(crate) fn note_progress(work: &str, place: &Bytes, rows: &Overlay<'_>) -> Decided {
    check_text(work)?;
    if place.len() > 2 * TEXT_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    match place.is_empty() {
        true => rows.delete(keys::progress(work)),
        false => rows.put_opaque(keys::progress(work), place.clone()),
    }
    Ok(())
}

pub(crate) fn pause_work(work: &str, paused: bool, rows: &Overlay<'_>) -> Decided {
    check_text(work)?;
    match paused {
        true => rows.put_empty(keys::paused_work(work)),
        false => rows.delete(keys::paused_work(work)),
    }
    Ok(())
}

pub(crate) fn change_setting(name: &str, value: Option<u64>, rows: &Overlay<'_>) -> Decided {
    check_text(name)?;
    match value {
        Some(value) => rows.put(keys::setting(name), &SettingValue(value)),
        None => rows.delete(keys::setting(name)),
    }
    Ok(())
}

pub(crate) fn check_text(text: &str) -> Result<(), Rejection> {
    match text.len() {
        1..=TEXT_MAX => Ok(()),
        _ => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}
