//! Reads an operation with its parts, and the lists of running and recent operations.

use std::ops::ControlFlow;

use mucura_types::{BucketId, UserId};

use super::keys;
use super::record::{EntryPage, Operation, OperationGrant, OperationId, State};
use crate::execute::ExecuteError;
use crate::keys::{RUNNING_OPERATION, all};
use crate::query::{Found, each, get};
use crate::view::View;

const BAD_KEY: ExecuteError = ExecuteError::Key { what: "operation" };

/// A list of operations.
#[derive(Clone, Copy, Debug)]
pub enum Index {
    /// Those that change this bucket.
    Bucket(BucketId),
    Author(UserId),
}

pub fn operation(view: &dyn View, id: OperationId) -> Found<Option<Operation>> {
    get(view, &keys::operation(id))
}

pub fn grant(view: &dyn View, id: OperationId) -> Found<Option<OperationGrant>> {
    get(view, &keys::grant(id))
}

pub fn entries(view: &dyn View, id: OperationId, page: u32) -> Found<EntryPage> {
    Ok(get(view, &keys::page(id, page))?.unwrap_or_default())
}

pub(super) fn running_ids(view: &dyn View) -> Found<Vec<OperationId>> {
    let mut ids = Vec::new();
    each(view, all(&[RUNNING_OPERATION]), |row, _| {
        ids.push(OperationId(u64::from_be_bytes(*row.last_chunk().ok_or(BAD_KEY)?)));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(ids)
}

/// All running operations of the site, the oldest first.
pub fn running(view: &dyn View) -> Found<Vec<Operation>> {
    running_ids(view)?.into_iter().filter_map(|id| operation(view, id).transpose()).collect()
}

/// Up to `max` IDs, the newest first, each with the number of its pages.
pub(super) fn indexed(view: &dyn View, index: Index, max: usize) -> Found<Vec<(OperationId, u32)>> {
    let mut found = Vec::new();
    each(view, all(&keys::index(index)), |row, _| {
        found.push(keys::parse_indexed(row).ok_or(BAD_KEY)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Up to `max` operations that have begun, the newest first.
pub fn latest(view: &dyn View, index: Index, max: usize) -> Found<Vec<Operation>> {
    let mut found = Vec::new();
    for (id, _) in indexed(view, index, max)? {
        found.extend(operation(view, id)?.filter(|it| !matches!(it.state, State::Preparing(_))));
    }
    Ok(found)
}
