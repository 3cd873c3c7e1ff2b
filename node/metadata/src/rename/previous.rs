//! Connects a renamed version whose data has not arrived with the previous version of its file, which is in the trash under
//! another key. That one is the last good copy, so it stays, and comes back if the data never arrives.

use std::ops::ControlFlow;

use mucura_types::{BucketId, Order, SiteId};

use super::bodies::BodyOwner;
use super::keys;
use crate::codec::decode;
use crate::keys::all;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::{Body, TrashPlace, VersionPlace, VersionRecord};
use crate::shares::FORMAT_VERSION;
use crate::view::View;

/// Which of the two kinds of rows of a file is meant.
const AWAITED: u8 = 0;
const TRASHED: u8 = 1;
/// Only concurrent renames give a file several awaited versions.
const AWAITED_MAX: usize = 32;

fn row(bucket: BucketId, kind: u8, (order, version): (Order, &VersionRecord)) -> Vec<u8> {
    [keys::versions_of_file(bucket, version.file(order), kind), order.to_inverted_bytes().to_vec()].concat()
}

/// Lists a version in the trash, or a renamed one without data.
pub(super) fn index(
    bucket: BucketId,
    version: (Order, &VersionRecord),
    place: &BodyOwner,
    rows: &Overlay<'_>,
) {
    match place {
        _ if rows.format_version() < FORMAT_VERSION => {}
        BodyOwner::Version(_) if version.1.body != Body::Elsewhere => {}
        BodyOwner::Version(_) => rows.put(row(bucket, AWAITED, version), place),
        BodyOwner::Trashed(_) if version.1.body == Body::Elsewhere => {}
        BodyOwner::Trashed(_) => rows.put(row(bucket, TRASHED, version), place),
    }
}

pub(super) fn unindex_version(bucket: BucketId, version: (Order, &VersionRecord), rows: &Overlay<'_>) {
    if rows.format_version() >= FORMAT_VERSION {
        rows.delete(row(bucket, AWAITED, version));
    }
}

pub(crate) fn unindex_trashed(
    bucket: BucketId,
    place: &TrashPlace,
    version: &VersionRecord,
    rows: &Overlay<'_>,
) -> Found<()> {
    let row = row(bucket, TRASHED, (place.order, version));
    if matches!(get(rows, &row)?, Some(BodyOwner::Trashed(listed)) if listed == *place) {
        rows.delete(row);
    }
    Ok(())
}

fn newest(bucket: BucketId, file: Dot, (kind, max): (u8, usize), view: &dyn View) -> Found<Vec<BodyOwner>> {
    let mut found = Vec::new();
    each(view, all(&keys::versions_of_file(bucket, file, kind)), |_, value| {
        found.push(decode(value)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// The renamed versions of a file that arrived without their data.
pub(crate) fn awaited(view: &dyn View, bucket: BucketId, file: Dot) -> Found<Vec<VersionPlace>> {
    let place = |owner| if let BodyOwner::Version(place) = owner { Some(place) } else { None };
    Ok(newest(bucket, file, (AWAITED, AWAITED_MAX), view)?.into_iter().filter_map(place).collect())
}

/// Whether a renamed version of the file still waits for its data.
pub(crate) fn awaits_data(bucket: BucketId, file: Dot, own: SiteId, rows: &Overlay<'_>) -> Found<bool> {
    for place in awaited(rows, bucket, file)? {
        if query::version_at(rows, bucket, &place.key, place.order)?
            .is_some_and(|it| it.body == Body::Elsewhere)
            && crate::keeping::is_awaited(rows, own, bucket, place.order)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The newest version of the file that another site's change has put into the trash with its data.
pub(crate) fn last_with_data(bucket: BucketId, file: Dot, rows: &Overlay<'_>) -> Found<Option<TrashPlace>> {
    Ok(match newest(bucket, file, (TRASHED, 1), rows)?.pop() {
        Some(BodyOwner::Trashed(place)) => Some(place),
        _ => None,
    })
}
