//! Reads the site, its nodes, drives, placement tables and sessions.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use mucura_types::{
    ChunkId, DriveId, NodeId, PLACEMENT_GROUPS_MAX, PlacementGroup, PlacementTable, SessionId, TableId,
    Timestamp,
};

use super::{Found, each, get, number};
use crate::codec::{Record, decode};
use crate::format_version::FIRST_LEVEL;
use crate::keys;
use crate::record::{
    CounterRecord, DriveRecord, MaintenanceEnd, NodeLabels, NodeRecord, SessionRecord, SharedKeysRecord,
    SiteRecord,
};
use crate::view::View;

/// The site; none before it is set up.
///
/// # Errors
/// Rows cannot be read.
pub fn site(view: &dyn View) -> Found<Option<SiteRecord>> {
    get(view, keys::SITE)
}

/// The format version that the site has enabled. It never decreases.
///
/// # Errors
/// Rows cannot be read.
pub fn format_version(view: &dyn View) -> Found<u32> {
    Ok(site(view)?.as_ref().map_or(FIRST_LEVEL, SiteRecord::format_version))
}

/// The keys that all nodes share, as far as an operator has changed them.
///
/// # Errors
/// Rows cannot be read.
pub fn shared_keys(view: &dyn View) -> Found<SharedKeysRecord> {
    Ok(get(view, keys::SHARED_KEYS)?.unwrap_or_default())
}

/// Finds a node by its number.
///
/// # Errors
/// Rows cannot be read.
pub fn node(view: &dyn View, id: NodeId) -> Found<Option<NodeRecord>> {
    get(view, &keys::node(id))
}

/// All nodes.
///
/// # Errors
/// Rows cannot be read.
pub fn nodes(view: &dyn View) -> Found<BTreeMap<NodeId, NodeRecord>> {
    by_node(view, keys::ALL_NODES)
}

fn by_node<R: Record>(view: &dyn View, table: &[u8]) -> Found<BTreeMap<NodeId, R>> {
    let mut all = BTreeMap::new();
    each(view, keys::all(table), |key, value| {
        all.insert(NodeId(u64::from_be_bytes(number(R::NAME, key)?)), decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(all)
}

/// The nodes that were removed. They never belong to the site again.
///
/// # Errors
/// Rows cannot be read.
pub fn removed_nodes(view: &dyn View) -> Found<BTreeMap<NodeId, NodeRecord>> {
    by_node(view, keys::ALL_REMOVED_NODES)
}

/// The nodes that are in maintenance, and until when.
///
/// # Errors
/// Rows cannot be read.
pub fn maintenance(view: &dyn View) -> Found<BTreeMap<NodeId, Timestamp>> {
    let ends = by_node(view, keys::ALL_MAINTENANCE)?;
    Ok(ends.into_iter().map(|(node, MaintenanceEnd(until))| (node, until)).collect())
}

/// The labels of the nodes that were given any. After a site was rebuilt, its former nodes are among them.
///
/// # Errors
/// Rows cannot be read.
pub fn node_labels(view: &dyn View) -> Found<BTreeMap<NodeId, NodeLabels>> {
    by_node(view, keys::ALL_NODE_LABELS)
}

/// All drives.
///
/// # Errors
/// Rows cannot be read.
pub fn drives(view: &dyn View) -> Found<BTreeMap<DriveId, DriveRecord>> {
    let mut all = BTreeMap::new();
    each(view, keys::all(keys::ALL_DRIVES), |key, value| {
        all.insert(DriveId(u32::from_be_bytes(number("drive", key)?)), decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(all)
}

/// Finds a placement table by its id.
///
/// # Errors
/// Rows cannot be read.
pub fn table(view: &dyn View, id: TableId) -> Found<Option<PlacementTable>> {
    Ok(tables_below(view, &keys::table(id))?.remove(&id))
}

/// The drive that a table gives to one shard. This reads only the record that has the chunk's group.
pub(crate) fn mapped_drive(
    view: &dyn View,
    id: TableId,
    chunk: ChunkId,
    position: u8,
) -> Found<Option<DriveId>> {
    let [mut page, _] = PlacementGroup::of(chunk, PLACEMENT_GROUPS_MAX).0.to_be_bytes();
    loop {
        let key = if page == 0 { keys::table(id) } else { keys::table_page(id, page) };
        match (get::<PlacementTable>(view, &key)?, page.checked_ilog2()) {
            (Some(groups), _) => return Ok(groups.drives(chunk).get(usize::from(position)).copied()),
            // The table has fewer groups, so it does not use this bit of the hash.
            (None, Some(highest_bit)) => page ^= 1 << highest_bit,
            (None, None) => return Ok(None),
        }
    }
}

/// The id of the newest placement table.
pub(crate) fn last_table(view: &dyn View) -> Found<Option<TableId>> {
    let mut last = None;
    each(view, keys::all(keys::ALL_TABLES), |_, value| {
        last = Some(value.to_vec());
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(last.as_deref().map(decode::<PlacementTable>).transpose()?.map(|page| page.id))
}

/// All placement tables.
///
/// # Errors
/// Rows cannot be read.
pub fn tables(view: &dyn View) -> Found<BTreeMap<TableId, PlacementTable>> {
    tables_below(view, keys::ALL_TABLES)
}

/// Reads the tables whose keys begin with `prefix`, and joins the records of each.
fn tables_below(view: &dyn View, prefix: &[u8]) -> Found<BTreeMap<TableId, PlacementTable>> {
    let mut all = BTreeMap::<TableId, PlacementTable>::new();
    each(view, keys::all(prefix), |_, value| {
        let page: PlacementTable = decode(value)?;
        match all.get_mut(&page.id) {
            Some(table) => table.groups.extend(page.groups),
            None => drop(all.insert(page.id, page)),
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(all)
}

/// Finds a session. One that has ended is not there.
///
/// # Errors
/// Rows cannot be read.
pub fn session(view: &dyn View, id: SessionId) -> Found<Option<SessionRecord>> {
    get(view, &keys::session(id))
}

/// The highest number that a session of this site can have had so far.
///
/// # Errors
/// Rows cannot be read.
pub fn last_session(view: &dyn View) -> Found<SessionId> {
    Ok(SessionId(get::<CounterRecord>(view, keys::COUNTERS)?.unwrap_or_default().session))
}

/// All sessions that have not been ended.
///
/// # Errors
/// Rows cannot be read.
pub fn sessions(view: &dyn View) -> Found<BTreeMap<SessionId, SessionRecord>> {
    let mut all = BTreeMap::new();
    each(view, keys::all(keys::ALL_SESSIONS), |key, value| {
        all.insert(SessionId(u64::from_be_bytes(number("session", key)?)), decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(all)
}
