//! Rebuilds a site from a copy of its metadata, after all of its nodes have lost theirs.

use std::collections::BTreeSet;

use mucura_types::{DriveId, NodeId, SessionId, StoreId, Timestamp};

use crate::command::{FoundPlaces, NewPlaces, PutObject, SearchStage};
use crate::decide::{Decided, chunk, next_number, object, recovery, session, topology};
use crate::execute::ExecuteError;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{ChunkRecord, DriveRecord, FoundShards, FoundWhat, NodeRecord, RebuildRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::StoredVersion;
use crate::site_clock::Stamps;
use crate::view::View;
use crate::{hold, keys, placement, search};

/// So many drives may have joined after the copy was written. They keep their numbers, which new ones do not get.
const DRIVES_APART: u32 = 100;
/// The most objects that the report names. All are counted, and named in the log of the node that found them.
const LISTED_MAX: usize = 1000;

/// Begins the site anew with one node. All others have lost their metadata: they must not come back under their old numbers.
pub(crate) fn begin(id: NodeId, node: &NodeRecord, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    topology::check_node(node)?;
    topology::check_level(node, rows)?;
    if let Some(known) = query::node(rows, id)? {
        return if known.store == node.store { Ok(()) } else { Err(Rejection::WrongStore.into()) };
    }
    // The clock of the copy is that of its last batch.
    let copied = stamps.clock().last.timestamp();
    for (old, record) in query::nodes(rows)? {
        rows.delete(keys::node(old));
        rows.put(keys::removed_node(old), &record);
    }
    let mut open_sessions: BTreeSet<SessionId> = query::sessions(rows)?.into_keys().collect();
    for old in &open_sessions {
        session::forget(*old, rows)?;
    }
    let (now, mut late_drives) = (stamps.timestamp().0, BTreeSet::new());
    let mut last_session = SessionId::default();
    let sessions_from = next_number(rows, |counters| {
        counters.node = counters.node.max(id.0);
        late_drives = (1..=DRIVES_APART).map(|n| DriveId(counters.drive + n)).collect();
        counters.drive += DRIVES_APART;
        counters.bucket = counters.bucket.max(now);
        last_session = SessionId(counters.session);
        counters.session = counters.session.max(now);
        SessionId(counters.session + 1)
    })?;
    rows.put(keys::node(id), node);
    topology::raise_level(stamps, rows)?;
    topology::next_epoch(rows)?;
    recovery::begin_after_rebuild(stamps, rows)?;
    // The copy may be from a site whose own search had not ended, and this search takes that one over.
    if query::format_version(rows)? >= hold::FORMAT_VERSION
        && let Some(unended) = query::unended_rebuild(rows)?
    {
        last_session = unended.last_session;
        open_sessions.extend(unended.open_sessions);
        late_drives.extend(unended.late_drives);
    }
    let record = RebuildRecord {
        begun: stamps.timestamp(),
        copied,
        sessions_from,
        last_session,
        open_sessions,
        late_drives,
        compared: None,
        searched: None,
        ended: None,
        found: FoundShards::default(),
    };
    rows.put(keys::REBUILD, &record);
    Ok(())
}

/// Notes that a drive is on another node now. The sender has its directory, and has seen that no other node serves it.
pub(crate) fn adopt_drive(
    (id, store): (DriveId, StoreId),
    node: NodeId,
    weight: u64,
    path: &str,
    rows: &Overlay<'_>,
) -> Decided<DriveId> {
    super::check_text(path)?;
    if query::node(rows, node)?.is_none() {
        return Err(Rejection::NoSuchNode.into());
    }
    let before = match query::drives(rows)?.remove(&id) {
        Some(drive) if drive.store != store && may_be_replaced(&drive, rows)? => {
            DriveRecord { store, weight: weight.max(1), ..drive }
        }
        Some(drive) if drive.store != store => return Err(Rejection::NoSuchDrive.into()),
        Some(drive) if drive.node == node && drive.path == path => return Ok(id),
        Some(drive) => drive,
        // The drive may have joined after the copy was written. Else it was removed.
        None if may_be_late(id, rows)? => DriveRecord {
            node,
            store,
            weight: weight.max(1),
            path: String::new(),
            epoch: 0,
            leaves: false,
            given_up: false,
        },
        None => return Err(Rejection::NoSuchDrive.into()),
    };
    let Some(epoch) = topology::next_epoch(rows)? else { return Err(Rejection::NotInitialised.into()) };
    topology::pass_labels_on(before.node, node, rows)?;
    rows.put(keys::drive(id), &DriveRecord { node, path: path.to_owned(), epoch, ..before });
    Ok(id)
}

/// Whether only the metadata copy knows this disk, so that another one may have replaced it since.
fn may_be_replaced(drive: &DriveRecord, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    Ok(rows.format_version() >= search::FORMAT_VERSION
        && query::unended_rebuild(rows)?.is_some()
        && query::node(rows, drive.node)?.is_none())
}

fn may_be_late(id: DriveId, rows: &Overlay<'_>) -> Result<bool, ExecuteError> {
    let rebuild = query::rebuild(rows)?;
    Ok(rebuild.is_some_and(|rebuild| rebuild.ended.is_none() && rebuild.late_drives.contains(&id)))
}

/// Has a drive that an operator removes not be taken for one that joined after the copy, if its node still names it.
pub(super) fn note_removed(id: DriveId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if may_be_late(id, rows)?
        && let Some(mut rebuild) = query::rebuild(rows)?
    {
        rebuild.late_drives.remove(&id);
        rows.put(keys::REBUILD, &rebuild);
    }
    Ok(())
}

/// Adds an object that came back, as of the time when it was written.
pub(crate) fn bring_back(
    put: &PutObject,
    written: Timestamp,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<StoredVersion> {
    let Some(rebuild) = query::rebuild(rows)?.filter(|rebuild| rebuild.ended.is_none()) else {
        return Err(Rejection::OutOfTurn.into());
    };
    match query::newest_version(rows, put.bucket, &put.key)? {
        // A client may have written the key while the object was read.
        Some((order, newest)) if rebuild.is_newer(order, newest.summary.modified, written) => {
            Err(Rejection::PreconditionFailed.into())
        }
        _ => object::put(put, (Some(written), None), stamps, rows),
    }
}

fn count_listed(rows: &Overlay<'_>) -> Result<usize, ExecuteError> {
    let all = [FoundWhat::CameBack, FoundWhat::Lost, FoundWhat::Unknown];
    all.into_iter().try_fold(0, |count, what| Ok(count + query::found_objects(rows, what)?.len()))
}

/// Notes where the shards of chunks were found, and how far the drives were compared with the metadata.
pub(crate) fn place_shards(found: &FoundPlaces, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    if found.chunks.len() > chunk::MOVED_CHUNKS_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TooManyChunks).into());
    }
    let Some(mut rebuild) = query::rebuild(rows)?.filter(|rebuild| rebuild.ended.is_none()) else {
        return Err(Rejection::OutOfTurn.into());
    };
    for NewPlaces { chunk: id, before, after } in &found.chunks {
        // It may have been mended or removed since the sender looked.
        if let Some(record) = query::chunk(rows, *id)?.filter(|record| record.exceptions == *before) {
            if after.iter().any(|e| usize::from(e.position) >= record.profile.shards()) {
                return Err(Rejection::Malformed(MalformedCommand::ShardPosition).into());
            }
            chunk::put(*id, &ChunkRecord { exceptions: after.clone(), ..record }, rows);
        }
    }
    if found.stage == SearchStage::Begins {
        let is_in_findings = rows.format_version() >= hold::FORMAT_VERSION;
        for what in [FoundWhat::Lost, FoundWhat::Unknown]
            .into_iter()
            .chain(is_in_findings.then_some(FoundWhat::CameBack))
        {
            query::found_objects(rows, what)?
                .iter()
                .for_each(|object| rows.delete(keys::found_object(object)));
        }
    }
    let mut room = LISTED_MAX.saturating_sub(count_listed(rows)?);
    for object in &found.objects {
        let row = keys::found_object(object);
        if room > 0 && rows.get(&row)?.is_none() {
            rows.put_empty(row);
            room -= 1;
        }
    }
    rebuild.found = found.total;
    let has_holds = rows.format_version() >= hold::FORMAT_VERSION;
    if has_holds && found.stage == SearchStage::Whole && placement::placement(rows)?.is_some() {
        // What was recovered may not be where its storage class belongs.
        placement::note_change(rows, |_| ())?;
    }
    match found.stage {
        SearchStage::Begins if has_holds => rebuild.searched = None,
        SearchStage::Begins | SearchStage::GoesOn => {}
        SearchStage::Compared => rebuild.compared = Some(stamps.timestamp()),
        SearchStage::Whole => rebuild.searched = Some(stamps.timestamp()),
        SearchStage::Ends => rebuild.ended = Some(stamps.timestamp()),
    }
    rows.put(keys::REBUILD, &rebuild);
    Ok(())
}
