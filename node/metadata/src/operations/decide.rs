//! Begins, advances, stops and forgets operations.

use super::keys;
use super::query::{Index, indexed, operation, running_ids};
use super::record::{Action, EntryPage, Operation, OperationGrant, OperationId, Position, Skips, State};
use crate::changes::ObjectChange;
use crate::codec::encoded_len;
use crate::command::{AddOperationPage, BeginOperation, ChangeOperation, OperationChange};
use crate::decide::Decided;
use crate::keys::{OPERATION, all};
use crate::overlay::Overlay;
use crate::query::{Found, records};
use crate::record::ObjectAction;
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::usage::Amount;
use crate::view::View as _;

/// The most bytes of one page of entries.
pub const PAGE_BYTES_MAX: usize = 24 << 10;
pub const PAGES_MAX: u32 = 200;
/// The most running operations of a site.
pub const RUNNING_MAX: usize = 1000;
/// The most new readers that a grant can list.
pub const READERS_MAX: usize = 700;
/// How long an operation is kept after its last change.
pub const RETENTION_MS: u64 = 90 * 86_400_000;
/// A bucket keeps its latest operations, with this many pages in all. Nearly every operation has one page.
const PAGES_OF_BUCKET_MAX: u32 = 1000;
const RECORD_BYTES_MAX: usize = 32_000;
/// How many of the site's oldest operations each new one examines, so that they expire faster than they come.
const EXAMINED_FOR_EXPIRY: usize = 4;

fn check_size(record: &impl serde::Serialize, max: usize) -> Result<(), Rejection> {
    if encoded_len(record) <= max { Ok(()) } else { Err(Rejection::Malformed(MalformedCommand::TextLength)) }
}

fn indexes(operation: &Operation) -> impl Iterator<Item = Vec<u8>> {
    let buckets = operation.task.changed_buckets().into_iter().map(Index::Bucket);
    buckets
        .chain([Index::Author(operation.task.author)])
        .map(|of| keys::indexed(of, operation.id, operation.task.pages))
}

fn store(mut operation: Operation, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let row = keys::running(operation.id);
    match (operation.state == State::Running, rows.get(&row)?.is_some()) {
        (true, false) if running_ids(rows)?.len() >= RUNNING_MAX => return Err(Rejection::OutOfTurn.into()),
        (true, false) => rows.put_empty(row),
        (false, true) => rows.delete(row),
        _ => {}
    }
    operation.updated = stamps.timestamp();
    check_size(&operation, RECORD_BYTES_MAX)?;
    rows.put(keys::operation(operation.id), &operation);
    Ok(())
}

fn store_grant(id: OperationId, grant: &OperationGrant, rows: &Overlay<'_>) -> Decided {
    check_size(grant, RECORD_BYTES_MAX)?;
    rows.put(keys::grant(id), grant);
    Ok(())
}

pub(crate) fn begin(begin: &BeginOperation, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let BeginOperation { id, task, grant, node, page, ran_since } = begin;
    if !(1..=PAGES_MAX).contains(&task.pages) {
        return Err(Rejection::Malformed(MalformedCommand::TooManyVersions).into());
    }
    if operation(rows, *id)?.is_some() {
        return Err(Rejection::PreconditionFailed.into());
    }
    if let Some(undone) = task.undoes {
        let found =
            operation(rows, undone.id)?.filter(|it| matches!(it.state, State::Stopped(_) | State::Done));
        let found = found.ok_or(Rejection::OutOfTurn)?;
        rows.put(keys::operation(undone.id), &Operation { undone_by: Some(*id), ..found });
    }
    let new = Operation {
        id: *id,
        task: task.clone(),
        state: State::Preparing(0),
        started: ran_since.unwrap_or(stamps.timestamp()),
        updated: stamps.timestamp(),
        node: *node,
        position: Position::default(),
        files: 0,
        bytes: 0,
        skips: Skips::default(),
        undone_by: None,
    };
    forget_old(&new, stamps, rows)?;
    indexes(&new).for_each(|row| rows.put_empty(row));
    store_grant(*id, grant, rows)?;
    let (state, files) =
        if ran_since.is_some() { (State::Done, task.total.files) } else { (state_with(&new, 1), 0) };
    store_page(Operation { state, files, ..new }, (0, page), stamps, rows)
}

pub(crate) fn add_page(add: &AddOperationPage, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let found = operation(rows, add.id)?.filter(|it| it.state == State::Preparing(add.number));
    let found = found.ok_or(Rejection::OutOfTurn)?;
    store_page(
        Operation { state: state_with(&found, add.number + 1), ..found },
        (add.number, &add.page),
        stamps,
        rows,
    )
}

/// An operation begins to run once all its pages are stored.
fn state_with(operation: &Operation, pages: u32) -> State {
    if pages < operation.task.pages { State::Preparing(pages) } else { State::Running }
}

fn store_page(
    operation: Operation,
    (number, page): (u32, &EntryPage),
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    check_size(page, RECORD_BYTES_MAX)?;
    rows.put(keys::page(operation.id, number), page);
    store(operation, stamps, rows)
}

/// Removes some expired operations, and those that the new one displaces from the lists of its buckets.
fn forget_old(new: &Operation, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let oldest: Vec<((), Operation)> = records(rows, all(&[OPERATION]), EXAMINED_FOR_EXPIRY, |_| Some(()))?;
    let mut old = Vec::from_iter(oldest.into_iter().map(|((), it)| it));
    old.retain(|it| stamps.settled().since_ms(it.updated) > RETENTION_MS);
    for bucket in new.task.changed_buckets() {
        let mut pages = new.task.pages;
        for (id, more) in indexed(rows, Index::Bucket(bucket), usize::MAX)? {
            pages = pages.saturating_add(more);
            if pages > PAGES_OF_BUCKET_MAX {
                old.extend(operation(rows, id)?);
            }
        }
    }
    for operation in old.iter().filter(|it| it.state != State::Running) {
        let pages = (0..operation.task.pages).map(|number| keys::page(operation.id, number));
        let own = [keys::operation(operation.id), keys::grant(operation.id)];
        indexes(operation).chain(pages).chain(own).for_each(|row| rows.delete(row));
    }
    Ok(())
}

pub(crate) fn change(
    ChangeOperation { id, change }: &ChangeOperation,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let mut found = operation(rows, *id)?.ok_or(Rejection::OutOfTurn)?;
    match (change, found.state) {
        (OperationChange::Claim { node, updated }, State::Running)
            if found.node == *node || found.updated == *updated =>
        {
            found.node = *node;
        }
        (OperationChange::Advance { from, to, renamed, skips }, State::Running)
            if found.position == *from =>
        {
            found.files = found.files.saturating_add(*renamed);
            found.skips.append(skips);
            match to {
                Some(to) => found.position.clone_from(to),
                None => found.state = State::Done,
            }
        }
        (OperationChange::Stop(reason), State::Running) => found.state = State::Stopped(*reason),
        (OperationChange::Resume { node, grant }, State::Stopped(_)) if found.undone_by.is_none() => {
            store_grant(*id, grant, rows)?;
            (found.node, found.state) = (*node, State::Running);
        }
        _ => return Err(Rejection::OutOfTurn.into()),
    }
    store(found, stamps, rows)
}

/// Fails unless the operation is running.
pub(super) fn check_running(id: OperationId, rows: &Overlay<'_>) -> Decided {
    rows.get(&keys::running(id))?.map(drop).ok_or_else(|| Rejection::OutOfTurn.into())
}

/// Counts what one command of an operation has done. A move counts when its source is gone.
pub(crate) fn count(
    id: OperationId,
    changes: &[ObjectChange],
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let Some(found) = operation(rows, id)? else { return Ok(()) };
    let is_done = |change: &ObjectChange| match found.task.action {
        _ if change.key.ends_with(b"/") => false,
        Action::Move => matches!(change.action, ObjectAction::Remove | ObjectAction::AddMarker),
        Action::Copy | Action::Delete { .. } | Action::Restore { .. } => true,
    };
    let objects = changes.iter().any(is_done).into();
    let bytes = changes.iter().filter_map(|change| change.size).fold(0, u64::saturating_add);
    add_progress(id, Amount { bytes, objects }, stamps, rows)
}

pub(crate) fn add_progress(id: OperationId, done: Amount, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    let Some(mut found) = operation(rows, id)? else { return Ok(()) };
    found.files = found.files.saturating_add(done.objects);
    found.bytes = found.bytes.saturating_add(done.bytes);
    found.updated = stamps.timestamp();
    rows.put(keys::operation(id), &found);
    Ok(())
}
