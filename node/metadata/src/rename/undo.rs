//! Gives a version the key that it had at an earlier time.

use crate::changes;
use crate::command::{Execution, Links, UndoRename, VersionSource};
use crate::decide::version::Slot;
use crate::decide::{Decided, trash};
use crate::merge::Dot;
use crate::query;
use crate::record::{BucketRecord, ObjectAction, VersionPlace};
use crate::rename::{renamable_bucket, rewrapped};
use crate::reply::Rejection;
use crate::search;
use crate::shares::{FileDeparture, ShareSet};

pub(crate) fn undo(undo: &UndoRename, cx: &mut Execution<'_>) -> Decided {
    let (UndoRename { to, since, .. }, rows) = (undo, cx.rows);
    let bucket = renamable_bucket(undo.bucket, false, rows)?;
    let destination = Slot::open(&bucket, to, rows)?;
    if destination.current().is_some_and(|current| current.key_at(to, *since) == Some(to)) {
        return Err(Rejection::PreconditionFailed.into());
    }
    match &undo.source {
        VersionSource::Stored(place) => move_back(&bucket, place, undo, cx),
        VersionSource::Trashed(place) => {
            let current = destination.current().and(destination.newest_order());
            trash::restore_over(bucket.id, place, (to, undo.wrapped_key.as_ref()), current, cx.stamps, rows)
                .map(drop)
        }
    }
}

/// Unlike a rename, this uncovers the version that the source had replaced.
fn move_back(
    bucket: &BucketRecord,
    place: &VersionPlace,
    undo: &UndoRename,
    cx: &mut Execution<'_>,
) -> Decided {
    let (VersionPlace { key: from, order }, to, stamps, rows) = (place, &undo.to, &mut *cx.stamps, cx.rows);
    let old = query::version_at(rows, bucket.id, from, *order)?.filter(|_| from != to);
    let old = old.ok_or(Rejection::NoSuchVersion)?;
    let mut new = rewrapped(&old, to, undo.wrapped_key.as_ref(), stamps)?;
    let mut shares = ShareSet::load(bucket, rows)?;
    shares.check_source([from, to], (*order, &old), stamps, rows)?;
    let (source, destination) = (Slot::open(bucket, from, rows)?, Slot::open(bucket, to, rows)?);
    search::note_rename(bucket.id, stamps.timestamp(), rows);
    source.detach((*order, &old), stamps, rows)?;
    source.promote_after(*order, rows)?;
    if bucket.replication.is_some() {
        source.reopened(rows)?.settle_null(rows)?;
    }
    if let Some(renamed) = &mut new.lineage.renamed {
        (renamed.at, renamed.token) = (stamps.timestamp(), None);
    }
    new.inherit_keys(&old, Some(from));
    new.summary.null = destination.make_room(stamps, rows)?;
    let new_order = stamps.version_order(destination.newest_order());
    (new.merge, new.seen) = (None, destination.seen(stamps, rows)?);
    destination.put(new_order, &new, ObjectAction::Put, Vec::new(), rows);
    changes::close_rename(cx.origin, old.body_of(*order), stamps, rows)?;
    if source.newest_order() == Some(*order) && !from.ends_with(b"/") {
        let file =
            FileDeparture { from, to: Some(to), links: Links::Follow, change: Some(Dot::of(new_order)) };
        shares.note_file(&file, stamps, rows)?;
    }
    Ok(shares.note_undone_rename(from, undo.since, stamps, rows)?)
}
