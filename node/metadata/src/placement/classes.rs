//! Commands about pools and storage classes.

use std::collections::BTreeSet;

use mucura_types::{DriveId, Profile, TableId};

use super::record::{ClassTarget, PlacementRecord, PoolName};
use super::{CLASSES_MAX, DEFAULT_POOL, keys, query};
use crate::decide::topology::next_epoch;
use crate::decide::{Decided, check_text};
use crate::keys::PLACEMENT;
use crate::overlay::Overlay;
use crate::query::{Found, drives};
use crate::reply::{MalformedCommand, Rejection};
use crate::view::View as _;

/// Notes that stored bodies may have to move, and changes the record of the site's placement.
pub(crate) fn note_change(rows: &Overlay<'_>, change: impl FnOnce(&mut PlacementRecord)) -> Found<()> {
    let mut record = query::placement(rows)?.unwrap_or_default();
    record.changes += 1;
    change(&mut record);
    rows.put(PLACEMENT, &record);
    Ok(())
}

/// Like [`note_change`], for what nodes cache until the epoch ends: pools, classes and back ends.
pub(super) fn begin_epoch(rows: &Overlay<'_>, change: impl FnOnce(&mut PlacementRecord)) -> Decided {
    next_epoch(rows)?.ok_or(Rejection::NotInitialised)?;
    Ok(note_change(rows, change)?)
}

/// The drives of a pool that take new data.
pub(crate) fn active_drives(rows: &Overlay<'_>, pool: &str) -> Found<BTreeSet<DriveId>> {
    let pools = query::pools_of_drives(rows)?;
    let is_in_pool = |id: &DriveId| pools.get(id).map_or(DEFAULT_POOL, String::as_str) == pool;
    Ok(drives(rows)?
        .into_iter()
        .filter(|(id, drive)| !drive.leaves && is_in_pool(id))
        .map(|(id, _)| id)
        .collect())
}

fn pools_of(which: &[DriveId], rows: &Overlay<'_>) -> Found<BTreeSet<String>> {
    let pools = query::pools_of_drives(rows)?;
    Ok(which.iter().map(|id| pools.get(id).map_or(DEFAULT_POOL, String::as_str).to_owned()).collect())
}

/// Rejects the command if one of these pools is needed and has no drive for new data.
fn check_pools(pools: BTreeSet<String>, rows: &Overlay<'_>) -> Decided {
    let classes = query::classes(rows)?;
    for name in pools {
        let names_it =
            |target: &ClassTarget| matches!(target, ClassTarget::Drives { pool, .. } if *pool == name);
        if (name == DEFAULT_POOL || classes.values().any(names_it)) && active_drives(rows, &name)?.is_empty()
        {
            return Err(Rejection::EmptyPool { pool: name }.into());
        }
    }
    Ok(())
}

/// Checks the pools of drives that have just stopped taking new data.
pub(crate) fn check_pools_of(which: &[DriveId], rows: &Overlay<'_>) -> Decided {
    check_pools(pools_of(which, rows)?, rows)
}

pub(crate) fn label_drives(which: &[DriveId], pool: &str, rows: &Overlay<'_>) -> Decided {
    check_text(pool)?;
    let (known, former) = (drives(rows)?, pools_of(which, rows)?);
    for drive in which {
        match pool {
            _ if !known.contains_key(drive) => return Err(Rejection::NoSuchDrive.into()),
            DEFAULT_POOL => rows.delete(keys::pool_of_drive(*drive)),
            _ => rows.put(keys::pool_of_drive(*drive), &PoolName(pool.to_owned())),
        }
    }
    check_pools(former, rows)?;
    begin_epoch(rows, |_| ())
}

pub(crate) fn note_pool_of_table(table: TableId, pool: &str, rows: &Overlay<'_>) {
    if pool != DEFAULT_POOL {
        rows.put(keys::pool_of_table(table), &PoolName(pool.to_owned()));
    }
}

/// Removes the label of a drive that has left the site.
pub(crate) fn forget_drive(drive: DriveId, rows: &Overlay<'_>) -> Found<()> {
    if rows.get(&keys::pool_of_drive(drive))?.is_some() {
        rows.delete(keys::pool_of_drive(drive));
    }
    Ok(())
}

pub(crate) fn set_class(class: &str, target: Option<&ClassTarget>, rows: &Overlay<'_>) -> Decided {
    check_text(class)?;
    match target {
        None => rows.delete(keys::class(class)),
        Some(target) => rows.put(keys::class(class), target),
    }
    match target {
        Some(ClassTarget::Drives { profile, .. }) if profile.data == 0 => {
            return Err(Rejection::Malformed(MalformedCommand::ShardPosition).into());
        }
        Some(ClassTarget::Drives { pool, .. }) => check_pools([pool.clone()].into(), rows)?,
        Some(ClassTarget::Backend { backend, .. })
            if query::backend(rows, *backend)?.ok_or(Rejection::NoSuchBackend)?.is_given_up =>
        {
            return Err(Rejection::BackendGivenUp.into());
        }
        Some(ClassTarget::Backend { .. }) | None => {}
    }
    if query::classes(rows)?.len() > CLASSES_MAX {
        return Err(Rejection::TooManyPlaces.into());
    }
    begin_epoch(rows, |_| ())
}

pub(crate) fn set_reencoding(profile: Option<Profile>, rows: &Overlay<'_>) -> Decided {
    begin_epoch(rows, |record| record.reencoding = profile)
}
