//! Carries out a batch of commands on the rows of a site.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::{PlantedBug, SessionId, SiteId, is_planted};

use crate::batch::{Batch, Envelope, SEQUENCE_WINDOW};
use crate::codec::{DecodeError, decode, encode};
use crate::command::{Command, RenameCommand, ReplicationCommand};
use crate::decide::{Refused, decide};
use crate::format_version::FIRST_LEVEL;
use crate::overlay::Overlay;
use crate::record::{ResultRecord, SiteRecord};
use crate::reply::{Outcome, Rejection};
use crate::site_clock::Stamps;
use crate::usage;
use crate::view::{View, ViewError};
use crate::{folders, keys, placement};
use crate::{query, shares};

/// Physical writes by key; `None` deletes the row.
pub type WriteSet = BTreeMap<Bytes, Option<Bytes>>;

/// The result of a batch.
#[derive(Clone, Debug, PartialEq)]
pub struct Executed {
    /// The writes must be applied all together or not at all.
    pub writes: WriteSet,
    /// The outcome of each command, in order.
    pub replies: Vec<Outcome>,
}

/// Why a batch cannot be executed on this node. The node must then stop: if it went on, its rows would differ
/// from those of the other nodes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExecuteError {
    /// The rows cannot be read.
    #[error(transparent)]
    View(#[from] ViewError),
    /// A row is damaged, or of a later version.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The key of a row is damaged.
    #[error("a record of {what} has an invalid key")]
    Key {
        /// The table of the row.
        what: &'static str,
    },
}

/// Carries out a batch on the rows of `view`. A pure function.
///
/// # Errors
/// [`ExecuteError`]: the node must stop.
pub fn execute(batch: &Batch, view: &dyn View) -> Result<Executed, ExecuteError> {
    let site = query::site(view)?;
    // A format version that this batch enables applies from the next batch on.
    let format_version = site.as_ref().map_or(FIRST_LEVEL, SiteRecord::format_version);
    let rows = Overlay::new(view, format_version);
    let clock = query::site_clock(&rows)?;
    let site = site.map_or(SiteId(0), |site| site.site);
    let mut stamps = Stamps::new(site, batch.clock, clock);
    let begun = stamps.clock();
    let mut replies = Vec::with_capacity(batch.commands.len());
    for envelope in &batch.commands {
        replies.push(once(envelope, &mut stamps, &rows)?);
    }
    let mut writes = rows.into_writes();
    // A batch that changes nothing, but may have stored answers, does not write the time either.
    let has_changes = writes.keys().any(|key| !keys::is_result(key));
    if stamps.clock() != begun || (begun != clock && has_changes) {
        writes.insert(keys::CLOCK.into(), Some(encode(&stamps.clock(), format_version).into()));
    }
    Ok(Executed { writes, replies })
}

/// Carries out a command. If its session has sent it before, gives the stored answer instead.
fn once(envelope: &Envelope, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<Outcome, ExecuteError> {
    if envelope.session == SessionId(0) {
        return carry_out(envelope, stamps, rows);
    }
    if query::session(rows, envelope.session)?.is_none() {
        return Ok(Err(Rejection::SessionEnded));
    }
    let slot = keys::result(envelope.session, envelope.sequence % SEQUENCE_WINDOW);
    if let Some(bytes) = rows.get(&slot)? {
        let last: ResultRecord = decode(&bytes)?;
        if last.sequence == envelope.sequence {
            return Ok(last.outcome);
        }
        if last.sequence > envelope.sequence {
            return Ok(Err(Rejection::SequenceForgotten));
        }
    }
    let outcome = carry_out(envelope, stamps, rows)?;
    // No answer is stored for a session that has just ended, as nothing would ever remove it.
    if rows.get(&keys::session(envelope.session))?.is_some() {
        rows.put(slot, &ResultRecord { sequence: envelope.sequence, outcome: outcome.clone() });
    }
    Ok(outcome)
}

/// Carries out a command with an overlay of its own. The writes join those of the batch only if the command
/// is accepted, so that a rejected command has written nothing.
fn carry_out(envelope: &Envelope, stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<Outcome, ExecuteError> {
    if !stamps.is_due(envelope.due) {
        return Ok(Err(Rejection::NotDue));
    }
    let (own, clock) = (rows.nested(), stamps.clock());
    let decided = decide(envelope, stamps, &own).and_then(|reply| {
        shares::after_command(&envelope.command, clock.sequence, stamps, [rows, &own])?;
        crate::cache::account_for(stamps, rows, &own)?;
        usage::account_for(envelope, stamps.site(), rows, &own)?;
        update_folders(&envelope.command, stamps, rows, &own)?;
        placement::queue_changed_versions(stamps, rows, &own)?;
        Ok(reply)
    });
    match decided {
        Ok(reply) => {
            let writes = own.into_writes();
            rows.apply(writes);
            Ok(Ok(reply))
        }
        Err(Refused::Rejection(rejection)) => {
            stamps.restore(clock);
            Ok(Err(rejection))
        }
        Err(Refused::Broken(error)) => Err(error),
    }
}

fn update_folders(
    command: &Command,
    stamps: &mut Stamps,
    before: &Overlay<'_>,
    after: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    if is_planted(PlantedBug::ReplicationSkipsFolders)
        && matches!(command, Command::Replication(ReplicationCommand::TakeChangesV2(_)))
    {
        return Ok(());
    }
    match command {
        // These have done it already.
        Command::Rename(RenameCommand::BeginFolderRename(_) | RenameCommand::ContinueFolderRename(_)) => {
            Ok(())
        }
        Command::Replication(ReplicationCommand::TakeChangesV2(take)) => {
            folders::account_for(stamps, before, after)?;
            folders::events::apply(&take.0.0, stamps, before, after)
        }
        _ => folders::account_for(stamps, before, after),
    }
}
