//! Founds the site, adds nodes, drives and placement tables, and removes nodes.

use std::collections::BTreeSet;

use mucura_types::{
    DriveId, NodeId, PLACEMENT_GROUPS, PLACEMENT_GROUPS_MAX, PlacementTable, SPLIT_TABLES_FORMAT, StoreId,
    TableId, Timestamp,
};

use crate::command::SiteSeed;
use crate::decide::{Decided, TEXT_MAX, check_text, next_number, rebuild, session};
use crate::execute::ExecuteError;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{DriveRecord, MaintenanceEnd, NodeLabel, NodeRecord, SiteRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::{keys, placement};

/// The most bytes of a site's certificate and secrets together, so that their row stays well under 32 KiB.
pub(super) const SECRETS_MAX: usize = 16 << 10;

/// While more chunks have shards that belong elsewhere, no drive is removed.
const DISPLACED_MAX: usize = 10_000;

/// Limits the lengths of a node's name and addresses. Addresses may be empty.
pub(super) fn check_node(node: &NodeRecord) -> Result<(), Rejection> {
    check_text(&node.name)?;
    if node.software.version.len() > TEXT_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength));
    }
    match [&node.mesh, &node.s3, &node.admin, &node.sites].into_iter().all(|text| text.len() <= TEXT_MAX) {
        true => Ok(()),
        false => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}

pub(super) fn check_authority(ca_certificate: &str, sealed_secrets: &[u8]) -> Result<(), Rejection> {
    match ca_certificate.len() + sealed_secrets.len() {
        0..=SECRETS_MAX => Ok(()),
        _ => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}

pub(crate) fn init_site(seed: &SiteSeed, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    check_text(&seed.name)?;
    check_authority(&seed.ca_certificate, &seed.sealed_secrets)?;
    if !seed.site.is_valid() {
        return Err(Rejection::Malformed(MalformedCommand::SiteNumber).into());
    }
    for node in &seed.nodes {
        check_node(node)?;
    }
    if query::site(rows)?.is_some() {
        return Err(Rejection::AlreadyInitialised.into());
    }
    for node in &seed.nodes {
        put_new_node(node, rows)?;
    }
    let record = SiteRecord {
        site: seed.site,
        name: seed.name.clone(),
        created: stamps.timestamp(),
        epoch: 1,
        table: None,
        ca_certificate: seed.ca_certificate.clone(),
        sealed_secrets: seed.sealed_secrets.clone(),
        level: seed.nodes.iter().map(|node| node.software.level).min().unwrap_or_default(),
    };
    rows.put(keys::SITE, &record);
    stamps.found(seed.site);
    Ok(())
}

pub(crate) fn add_node(node: &NodeRecord, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<NodeId> {
    check_node(node)?;
    check_level(node, rows)?;
    if node.store.is_none() {
        return Err(Rejection::WrongStore.into());
    }
    if let Some((id, known)) = query::nodes(rows)?.into_iter().find(|(_, n)| n.store == node.store) {
        // The number is worth the node's rights, and store ids are no secret.
        return if known.key == node.key { Ok(id) } else { Err(Rejection::WrongKey.into()) };
    }
    let id = put_new_node(node, rows)?;
    raise_level(stamps, rows)?;
    Ok(id)
}

fn put_new_node(node: &NodeRecord, rows: &Overlay<'_>) -> Result<NodeId, ExecuteError> {
    let id = NodeId(next_number(rows, |c| {
        c.node += 1;
        c.node
    })?);
    rows.put(keys::node(id), node);
    Ok(id)
}

pub(crate) fn report_node(id: NodeId, node: &NodeRecord, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    check_node(node)?;
    check_level(node, rows)?;
    let Some(known) = query::node(rows, id)? else {
        return Err(Rejection::NoSuchNode.into());
    };
    // A node that lost its metadata must not vote under its old number.
    if known.store.is_some() && known.store != node.store {
        return Err(Rejection::WrongStore.into());
    }
    if known.key.is_some() && known.key != node.key {
        return Err(Rejection::WrongKey.into());
    }
    rows.put(keys::node(id), node);
    raise_level(stamps, rows)?;
    Ok(())
}

/// Refuses a node whose program is older than what the site uses already.
pub(super) fn check_level(node: &NodeRecord, rows: &Overlay<'_>) -> Decided {
    let site = query::site(rows)?.ok_or(Rejection::NotInitialised)?;
    match node.software.level < site.level {
        true => Err(Rejection::TooOld { level: site.level }.into()),
        false => Ok(()),
    }
}

/// Brings the site to the level that all its nodes have.
pub(super) fn raise_level(stamps: &mut Stamps, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let level = query::nodes(rows)?.values().map(|node| node.software.level).min().unwrap_or_default();
    if let Some(site) = query::site(rows)?.filter(|site| site.level < level) {
        if site.level < crate::shares::FORMAT_VERSION && level >= crate::shares::FORMAT_VERSION {
            crate::usage::keep_settings_in_force(stamps, rows)?;
            crate::stewards::adopt_earlier_losses(stamps, rows)?;
            crate::sync::conflicts::begin_marks(stamps, rows)?;
            crate::sync::begin_computers(stamps, rows);
        }
        rows.put(keys::SITE, &SiteRecord { level, ..site });
    }
    Ok(())
}

pub(crate) fn add_drive(
    node: NodeId,
    store: StoreId,
    weight: u64,
    path: &str,
    rows: &Overlay<'_>,
) -> Decided<DriveId> {
    check_text(path)?;
    if query::node(rows, node)?.is_none() {
        return Err(Rejection::NoSuchNode.into());
    }
    if let Some((id, _)) = query::drives(rows)?.into_iter().find(|(_, d)| d.store == store) {
        return Ok(id);
    }
    let Some(epoch) = next_epoch(rows)? else {
        return Err(Rejection::NotInitialised.into());
    };
    let id = DriveId(next_number(rows, |c| {
        c.drive += 1;
        c.drive
    })?);
    let record = DriveRecord {
        node,
        store,
        weight: weight.max(1),
        path: path.to_owned(),
        epoch,
        leaves: false,
        given_up: false,
    };
    rows.put(keys::drive(id), &record);
    Ok(id)
}

pub(crate) fn replace_drive(
    id: DriveId,
    replaces: StoreId,
    store: StoreId,
    path: &str,
    rows: &Overlay<'_>,
) -> Decided<DriveId> {
    check_text(path)?;
    let drives = query::drives(rows)?;
    let Some(drive) = drives.get(&id) else {
        return Err(Rejection::NoSuchDrive.into());
    };
    if drive.store == store {
        return Ok(id);
    }
    // A command that comes late must not bring back a directory that was replaced since.
    if drive.store != replaces {
        return Err(Rejection::NoSuchDrive.into());
    }
    let Some(epoch) = next_epoch(rows)? else {
        return Err(Rejection::NotInitialised.into());
    };
    let record = DriveRecord { store, path: path.to_owned(), epoch, ..drive.clone() };
    rows.put(keys::drive(id), &record);
    Ok(id)
}

/// Adds a table, which must have been made for the drives of `pool` that take new data, after the last other table.
pub(crate) fn set_table(
    pool: &str,
    table: &PlacementTable,
    replaces: Option<TableId>,
    for_new_chunks: bool,
    rows: &Overlay<'_>,
) -> Decided<TableId> {
    let Some(site) = query::site(rows)? else {
        return Err(Rejection::NotInitialised.into());
    };
    if query::table(rows, table.id)?.as_ref() == Some(table)
        && (site.table == Some(table.id)) == for_new_chunks
    {
        return Ok(table.id);
    }
    let last = query::last_table(rows)?;
    if last != replaces || table.id != TableId(last.map_or(1, |last| last.0 + 1)) {
        return Err(Rejection::StaleEpoch { current: site.epoch }.into());
    }
    let drives = placement::active_drives(rows, pool)?;
    // Only old chunks may have several shards on one drive, if there are not enough drives.
    let distinct = match for_new_chunks {
        true => table.profile.shards(),
        false => table.profile.shards().min(drives.len()),
    };
    let groups_max =
        if rows.format_version() >= SPLIT_TABLES_FORMAT { PLACEMENT_GROUPS_MAX } else { PLACEMENT_GROUPS };
    let sound = table.profile.data > 0
        && drives.iter().eq(&table.made_for)
        && table.groups.len().is_power_of_two()
        && (PLACEMENT_GROUPS.into()..=groups_max.into()).contains(&table.groups.len())
        && table.groups.iter().all(|group| {
            group.len() == table.profile.shards()
                && group.iter().collect::<BTreeSet<_>>().len() >= distinct
                && group.iter().all(|drive| drives.contains(drive))
        });
    if !sound {
        return Err(Rejection::Malformed(MalformedCommand::TableDrives).into());
    }
    for (page, groups) in (0..).zip(table.groups.chunks(PLACEMENT_GROUPS.into())) {
        let (key, made_for) = match page {
            0 => (keys::table(table.id), table.made_for.clone()),
            _ => (keys::table_page(table.id, page), Vec::new()),
        };
        rows.put(key, &PlacementTable { groups: groups.to_vec(), made_for, ..*table });
    }
    placement::note_pool_of_table(table.id, pool, rows);
    let current = if for_new_chunks { Some(table.id) } else { site.table };
    rows.put(keys::SITE, &SiteRecord { table: current, epoch: site.epoch + 1, ..site });
    Ok(table.id)
}

pub(crate) fn set_leaving(which: &[DriveId], leaves: bool, rows: &Overlay<'_>) -> Decided {
    let drives = query::drives(rows)?;
    if which.iter().any(|drive| !drives.contains_key(drive)) {
        return Err(Rejection::NoSuchDrive.into());
    }
    if leaves && drives.iter().all(|(id, drive)| drive.leaves || which.contains(id)) {
        return Err(Rejection::LastDrive.into());
    }
    let changed: Vec<_> = drives
        .into_iter()
        .filter(|(id, drive)| which.contains(id) && (drive.leaves, drive.given_up) != (leaves, false))
        .collect();
    if !changed.is_empty() {
        next_epoch(rows)?;
    }
    for (id, drive) in changed {
        rows.put(keys::drive(id), &DriveRecord { leaves, given_up: false, ..drive });
    }
    if leaves { placement::check_pools_of(which, rows) } else { Ok(()) }
}

/// Has drives emptied that do not answer, or takes that back. What an operator has emptied stays as it is.
pub(crate) fn give_up(which: &[DriveId], given_up: bool, rows: &Overlay<'_>) -> Decided {
    let drives = query::drives(rows)?;
    let changes = |drive: &DriveRecord| if given_up { !drive.leaves } else { drive.given_up };
    let changed: Vec<DriveId> =
        which.iter().copied().filter(|id| drives.get(id).is_some_and(changes)).collect();
    set_leaving(&changed, given_up, rows)?;
    for id in changed {
        if let Some(drive) = query::drives(rows)?.remove(&id) {
            rows.put(keys::drive(id), &DriveRecord { given_up, ..drive });
        }
    }
    Ok(())
}

pub(crate) fn set_maintenance(
    node: NodeId,
    until: Timestamp,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if query::node(rows, node)?.is_none() {
        return Err(Rejection::NoSuchNode.into());
    }
    match until > stamps.timestamp() {
        true => rows.put(keys::maintenance(node), &MaintenanceEnd(until)),
        false => rows.delete(keys::maintenance(node)),
    }
    Ok(())
}

pub(crate) fn label_nodes(which: &[NodeId], label: &NodeLabel, rows: &Overlay<'_>) -> Decided {
    if let NodeLabel::Rack(Some(rack)) = label {
        check_text(rack)?;
    }
    let (nodes, mut all) = (query::nodes(rows)?, query::node_labels(rows)?);
    if which.iter().any(|node| !nodes.contains_key(node)) {
        return Err(Rejection::NoSuchNode.into());
    }
    for node in which {
        let labels = all.entry(*node).or_default();
        match label {
            NodeLabel::Rack(rack) => labels.rack.clone_from(rack),
            NodeLabel::Vote(vote) => labels.vote = *vote,
        }
        rows.put(keys::node_labels(*node), labels);
    }
    if matches!(label, NodeLabel::Rack(_)) {
        next_epoch(rows)?;
    }
    Ok(())
}

/// Gives a machine that has joined again, under its old name and a new number, the labels that it had.
pub(super) fn pass_labels_on(old: NodeId, new: NodeId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let (labels, mut nodes) = (query::node_labels(rows)?, query::removed_nodes(rows)?);
    nodes.extend(query::nodes(rows)?);
    let name = |node| nodes.get(&node).map(|record| &record.name);
    if let (Some(had), None) = (labels.get(&old), labels.get(&new))
        && name(old) == name(new)
    {
        rows.put(keys::node_labels(new), had);
    }
    Ok(())
}

pub(crate) fn weigh_drive(id: DriveId, weight: u64, rows: &Overlay<'_>) -> Decided {
    let drive = query::drives(rows)?.remove(&id).ok_or(Rejection::NoSuchDrive)?;
    next_epoch(rows)?;
    rows.put(keys::drive(id), &DriveRecord { weight: weight.max(1), ..drive });
    Ok(())
}

/// The drives that hold shards which belong elsewhere, but for garbage; none if there are too many to look at. Uploads that
/// began before a drive was to be emptied can still bring some there.
fn drives_of_displaced(rows: &Overlay<'_>) -> Result<Option<BTreeSet<DriveId>>, ExecuteError> {
    let chunks = query::chunks_at_risk(rows, None, DISPLACED_MAX + 1)?;
    if chunks.len() > DISPLACED_MAX {
        return Ok(None);
    }
    let mut found = BTreeSet::new();
    for id in chunks {
        if query::garbage_of_write(rows, id.write)?.is_none()
            && let Some(record) = query::chunk(rows, id)?
        {
            found.extend(record.exceptions.iter().filter_map(|exception| exception.at));
        }
    }
    Ok(Some(found))
}

/// Takes drives off the books. The sender has seen that no chunk has a shard there; a write that began before is refused, as
/// this begins another epoch.
pub(crate) fn remove_drives(which: &[DriveId], rows: &Overlay<'_>) -> Decided {
    let drives = query::drives(rows)?;
    let known: Vec<_> = which.iter().filter_map(|id| Some((*id, drives.get(id)?))).collect();
    let table = match query::site(rows)?.and_then(|site| site.table) {
        Some(table) => query::table(rows, table)?,
        None => None,
    };
    let is_used = |drive: DriveId| {
        table.as_ref().is_some_and(|table| table.groups.iter().any(|group| group.contains(&drive)))
    };
    let written = drives_of_displaced(rows)?;
    let is_empty = |drive| written.as_ref().is_some_and(|written| !written.contains(&drive));
    if let Some((drive, _)) = known.iter().find(|(id, drive)| !drive.leaves || is_used(*id) || !is_empty(*id))
    {
        return Err(Rejection::DriveInUse { drive: *drive }.into());
    }
    if !known.is_empty() {
        next_epoch(rows)?;
    }
    for (id, _) in known {
        rebuild::note_removed(id, rows)?;
        rows.delete(keys::drive(id));
        placement::forget_drive(id, rows)?;
    }
    Ok(())
}

/// Takes a node off the books. Its record stays among those of removed nodes, by which the other nodes refuse
/// it if it ever comes back.
pub(crate) fn remove_node(id: NodeId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if query::removed_nodes(rows)?.contains_key(&id) {
        return Ok(());
    }
    let nodes = query::nodes(rows)?;
    let Some(node) = nodes.get(&id) else {
        return Err(Rejection::NoSuchNode.into());
    };
    if nodes.len() == 1 {
        return Err(Rejection::LastNode.into());
    }
    // What the node wrote and did not commit can never be committed now.
    for (session, _) in query::sessions(rows)?.into_iter().filter(|(_, session)| session.node == id) {
        session::forget(session, rows)?;
    }
    for (drive, _) in query::drives(rows)?.into_iter().filter(|(_, drive)| drive.node == id) {
        rebuild::note_removed(drive, rows)?;
        rows.delete(keys::drive(drive));
        placement::forget_drive(drive, rows)?;
    }
    rows.delete(keys::node(id));
    rows.delete(keys::maintenance(id));
    rows.delete(keys::node_labels(id));
    rows.put(keys::removed_node(id), node);
    raise_level(stamps, rows)?;
    next_epoch(rows)?;
    Ok(())
}

/// Moves the site to the next epoch; none if there is no site.
pub(crate) fn next_epoch(rows: &Overlay<'_>) -> Result<Option<u64>, ExecuteError> {
    let Some(mut site) = query::site(rows)? else {
        return Ok(None);
    };
    site.epoch += 1;
    rows.put(keys::SITE, &site);
    Ok(Some(site.epoch))
}
