//! Reads the versions of keys from their two tables as if these were one.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order};

use super::{Found, each};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::record::VersionRecord;
use crate::view::View;

/// The most rows that are taken from each table at once.
const PAGE_ROWS_MAX: usize = 64;

type Row = (Vec<u8>, Bytes);

/// The first version of a key in one of the tables.
pub(crate) fn newest_in(
    view: &dyn View,
    table: VersionTable,
    bucket: BucketId,
    key: &[u8],
) -> Found<Option<(Order, VersionRecord)>> {
    let mut found = None;
    each(view, keys::all(&keys::versions_of(table, bucket, key)), |row, value| {
        let (_, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        found = Some((order, decode(value)?));
        Ok(ControlFlow::Break(()))
    })?;
    Ok(found)
}

/// The value of a version's row, whichever table has it.
pub(super) fn version_row(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    order: Order,
) -> Found<Option<Bytes>> {
    match view.get(&keys::version(VersionTable::Current, bucket, key, order))? {
        Some(row) => Ok(Some(row)),
        None => Ok(view.get(&keys::version(VersionTable::Other, bucket, key, order))?),
    }
}

/// Visits the versions of a range in order of key, then newest first, until `visit` fails or breaks off. The
/// range and the rows that `visit` gets are given by keys of the table of current versions.
pub(crate) fn each_version(
    view: &dyn View,
    (mut from, to): (Vec<u8>, Vec<u8>),
    mut visit: impl FnMut(&[u8], &[u8]) -> Found<ControlFlow<()>>,
) -> Found<()> {
    // Many callers want few rows, so the first pages are short.
    let mut page_rows = 1;
    loop {
        let current = rows(view, (from.clone(), to.clone()), page_rows)?;
        let others = rows(view, (keys::of_others(&from), keys::of_others(&to)), page_rows)?;
        let others: Vec<Row> =
            others.into_iter().map(|(key, value)| (keys::of_current(&key), value)).collect();
        // Behind the last row of a full page, its table may have more rows that come before those of the
        // other table.
        let full = [&current, &others].into_iter().filter(|rows| rows.len() == page_rows);
        let last = full.filter_map(|rows| Some(rows.last()?.0.clone())).min();
        for (key, value) in merged(current, others) {
            if last.as_ref().is_some_and(|last| key > *last) {
                break;
            }
            if visit(&key, &value)?.is_break() {
                return Ok(());
            }
        }
        let Some(last) = last else { return Ok(()) };
        from = [&last[..], &[0]].concat();
        page_rows = (2 * page_rows).min(PAGE_ROWS_MAX);
    }
}

fn rows(view: &dyn View, range: (Vec<u8>, Vec<u8>), max: usize) -> Found<Vec<Row>> {
    let mut found = Vec::new();
    each(view, range, |key, value| {
        found.push((key.to_vec(), Bytes::copy_from_slice(value)));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Merges rows that are in order of key.
fn merged(a: Vec<Row>, b: Vec<Row>) -> impl Iterator<Item = Row> {
    let (mut a, mut b) = (a.into_iter().peekable(), b.into_iter().peekable());
    std::iter::from_fn(move || match (a.peek(), b.peek()) {
        (Some((first, _)), Some((second, _))) if first > second => b.next(),
        (Some(_), _) => a.next(),
        (None, _) => b.next(),
    })
}
