//! Renames one version.

use bytes::Bytes;
use mucura_types::{Order, PlantedBug, Timestamp, UserId, is_planted};

use crate::accounts::{self, FileEvent};
use crate::changes;
use crate::codec::encoded_len;
use crate::command::{Execution, Links, RenameVersion, Replaces, VacatePath};
use crate::decide::Decided;
use crate::decide::object::{add_marker, check_attributes, writable_bucket};
use crate::decide::version::Slot;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::record::{
    Body, BucketRecord, EncryptionMethod, Lineage, ObjectAction, Renamed, VersionPlace, VersionRecord,
    Versioning,
};
use crate::reply::Rejection;
use crate::reply_type::{Completion, StoredVersion};
use crate::shares::{self, FileDeparture, ShareSet};
use crate::site_clock::Stamps;
use crate::sync::conflicts;
use crate::{folders, query, search};

/// A record that would pass this size with the name of its history does without, to stay under 32 KiB.
const RECORD_BYTES_MAX: usize = 32_000;

/// Why a version cannot be renamed, and must be copied instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Locked,
    /// Only the client can wrap the data key for another name.
    CustomerKey,
    DataElsewhere,
}

impl Obstacle {
    pub fn of(version: &VersionRecord, now: Timestamp) -> Option<Self> {
        let method = version.attributes.encryption.as_ref().map(|encryption| &encryption.method);
        if !version.attributes.lock.allows_deletion(now, false) {
            Some(Self::Locked)
        } else if matches!(method, Some(EncryptionMethod::SseC { .. })) {
            Some(Self::CustomerKey)
        } else {
            (version.body == Body::Elsewhere).then_some(Self::DataElsewhere)
        }
    }

    /// The obstacle that a site with the version's data would have too.
    pub fn at_any_site(version: &VersionRecord, now: Timestamp) -> Option<Self> {
        Self::of(version, now).filter(|obstacle| *obstacle != Self::DataElsewhere)
    }
}

pub(crate) fn rename_file(rename: &RenameVersion, cx: &mut Execution<'_>) -> Decided<StoredVersion> {
    let (RenameVersion { from, to, .. }, rows) = (rename, cx.rows);
    let bucket = renamable_bucket(rename.bucket, rename.is_conditional, rows)?;
    let (source, destination) = (Slot::open(&bucket, from, rows)?, Slot::open(&bucket, to, rows)?);
    let version = source.current().ok_or(Rejection::NoSuchKey)?;
    let replaced = destination.current().and(destination.newest_order());
    let is_expected = match rename.replaces {
        Replaces::Anything => true,
        Replaces::Nothing => replaced.is_none(),
        Replaces::Version(order) => replaced == Some(order),
    };
    if from == to || source.newest_order() != Some(rename.source) || !is_expected {
        return Err(Rejection::PreconditionFailed.into());
    }
    let step = FileRename {
        source: &source,
        order: rename.source,
        destination: &destination,
        by: rename.by,
        wrapped_key: rename.wrapped_key.as_ref(),
        token: rename.token,
    };
    let stored = step.apply(cx)?;
    if rows.format_version() >= shares::FORMAT_VERSION {
        if let Some(token) = rename.token {
            super::tokens::note(bucket.id, token, to, cx.stamps.timestamp(), rows)?;
        }
        let mut shares = ShareSet::load(&bucket, rows)?;
        shares.check_source([from, to], (rename.source, version), cx.stamps, rows)?;
        let file =
            FileDeparture { from, to: Some(to), links: rename.links, change: Some(Dot::of(stored.order)) };
        shares.note_file(&file, cx.stamps, rows)?;
        return Ok(stored);
    }
    let event = FileEvent::Renamed { to, written: version.summary.modified, links: rename.links };
    accounts::update_links(&bucket, from, event, cx.stamps, rows)?;
    Ok(stored)
}

/// Finds the bucket of a rename. As with a deletion, changes that another site is about to send back could undo it.
pub(crate) fn renamable_bucket(
    id: mucura_types::BucketId,
    is_conditional: bool,
    rows: &Overlay<'_>,
) -> Decided<BucketRecord> {
    let bucket = writable_bucket(id, is_conditional, rows)?;
    if query::is_incomplete(rows, id)? { Err(Rejection::BucketRecovers.into()) } else { Ok(bucket) }
}

/// The rename of the current version of `source`, which has this order.
pub(super) struct FileRename<'a> {
    pub(super) source: &'a Slot<'a>,
    pub(super) order: Order,
    pub(super) destination: &'a Slot<'a>,
    pub(super) by: UserId,
    pub(super) wrapped_key: Option<&'a Bytes>,
    pub(super) token: Option<[u8; 16]>,
}

impl FileRename<'_> {
    /// Writes the rename as one record of the feed. A rejection comes before any write.
    pub(super) fn apply(&self, cx: &mut Execution<'_>) -> Decided<StoredVersion> {
        let (stamps, rows) = (&mut *cx.stamps, cx.rows);
        let old = self.source.current().ok_or(Rejection::NoSuchKey)?;
        let mut new = rewrapped(old, self.destination.key(), self.wrapped_key, stamps)?;
        let (file, body_of) = (Some(old.file(self.order)), old.body_of(self.order));
        let marker = self.remove_source(old, stamps, rows)?;
        // Sites know a version by the number of its change, so the marker and the new version each need their own.
        stamps.end_change();

        let earlier = old.lineage.renamed.as_ref().and_then(|renamed| renamed.history.clone());
        let history = marker.or(earlier).filter(|place| encoded_len(&(&new, place)) <= RECORD_BYTES_MAX);
        let renamed =
            Renamed { body_of, at: stamps.timestamp(), history, token: self.token, former_keys: Vec::new() };
        new.lineage = Lineage { file, renamed: Some(Box::new(renamed)) };
        new.inherit_keys(old, Some(self.source.key()));
        new.summary.null = self.destination.make_room(stamps, rows)?;
        let order = stamps.version_order(self.destination.newest_order());
        (new.merge, new.seen) = (None, self.destination.seen(stamps, rows)?);
        self.destination.put(order, &new, ObjectAction::Put, Vec::new(), rows);
        changes::close_rename(cx.origin, body_of, stamps, rows)?;
        Ok(StoredVersion { order, modified: new.summary.modified, null: new.summary.null })
    }

    /// Removes the source without its body. Returns the delete marker that hides its older versions, if it has any.
    fn remove_source(
        &self,
        old: &VersionRecord,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Decided<Option<VersionPlace>> {
        let (source, bucket) = (self.source, self.source.bucket());
        search::note_removal(bucket.id, source.key(), stamps.timestamp(), rows)?;
        search::note_rename(bucket.id, stamps.timestamp(), rows);
        if is_planted(PlantedBug::RenamedSourceTrashed) {
            source.remove((self.order, old), stamps, rows)?;
        }
        source.detach((self.order, old), stamps, rows)?;
        if bucket.versioning == Versioning::Never {
            if bucket.replication.is_none() {
                return Ok(None);
            }
            // As with a deletion, the losers of conflicts go to the trash, unless they are about to become files.
            for (order, conflict) in source.reopened(rows)?.replaceable(rows)? {
                if !conflicts::is_queued(bucket.id, order, rows)? {
                    source.remove((order, &conflict), stamps, rows)?;
                }
            }
        }
        let has_older = source.promote_after(self.order, rows)?.is_some();
        if bucket.replication.is_some() {
            source.reopened(rows)?.settle_null(rows)?;
        }
        if !has_older {
            return Ok(None);
        }
        let source = source.reopened(rows)?;
        source.retire_newest(rows)?;
        let lineage = Lineage { file: Some(old.file(self.order)), renamed: old.lineage.renamed.clone() };
        let (order, _) = add_marker(&source, self.by, (false, lineage), stamps, rows)?;
        Ok(Some(VersionPlace { key: source.key().clone(), order }))
    }
}

/// The version with its data key wrapped for the new name.
pub(crate) fn rewrapped(
    old: &VersionRecord,
    to: &[u8],
    wrapped_key: Option<&Bytes>,
    stamps: &Stamps,
) -> Decided<VersionRecord> {
    let mut new = old.clone();
    if is_planted(PlantedBug::FarVersionRenamed) && old.body == Body::Elsewhere {
        return Ok(new);
    }
    match (Obstacle::of(old, stamps.settled()), &mut new.attributes.encryption, wrapped_key) {
        (None, Some(encryption), Some(wrapped_key)) => encryption.wrapped_key.clone_from(wrapped_key),
        (None, None, None) => {}
        _ => return Err(Rejection::NotRenamable.into()),
    }
    check_attributes(to, &new.attributes)?;
    Ok(new)
}

/// Ends or moves the shares, links and folder records of a path that a person has deleted, or moved by copying.
/// `of_deleted` tells who has deleted a file.
pub(crate) fn vacate(
    vacate: &VacatePath,
    of_deleted: Links,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<Completion> {
    let VacatePath { bucket, path, moved_to } = vacate;
    let bucket = query::bucket_by_id(rows, *bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let has_anchors = rows.format_version() >= shares::FORMAT_VERSION;
    if path.ends_with(b"/") {
        match has_anchors {
            true => ShareSet::load(&bucket, rows)?.note_folder_deletion(path, stamps, rows)?,
            false => accounts::end_empty_shares(&bucket, path, stamps, rows)?,
        }
        folders::events::publish(&bucket, &[path], stamps, rows);
        return Ok(folders::remove_empty(bucket.id, path, stamps, rows)?);
    }
    let is_vacant = query::current_version(rows, bucket.id, path)?.is_none();
    if is_vacant && has_anchors && !path.is_empty() {
        let (to, links) = moved_to.as_ref().map_or((None, of_deleted), |(to, links)| (Some(&to[..]), *links));
        ShareSet::load(&bucket, rows)?.note_file(
            &FileDeparture { from: path, to, links, change: None },
            stamps,
            rows,
        )?;
    } else if is_vacant && !has_anchors {
        let event = match moved_to {
            Some((to, links)) => FileEvent::Renamed { to, written: Timestamp::default(), links: *links },
            None => FileEvent::Deleted,
        };
        accounts::update_links(&bucket, path, event, stamps, rows)?;
    }
    Ok(Completion::Done)
}
