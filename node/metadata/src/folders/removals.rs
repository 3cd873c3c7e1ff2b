//! Remembers that a user has deleted or renamed a folder, and decides who still sees its empty records.
//!
//! A sync client deletes a folder that vanishes, with the work that it has not uploaded yet. So the records of a removed
//! folder stay until they expire, and only the computers that may need them see them.
//!
//! Invariant: a removal never hides a folder that has keys, or that has changed since.

use mucura_types::{BucketId, Timestamp};
use serde::{Deserialize, Serialize};

use super::record::{DEPTH_MAX, FolderId, FolderRecord, ancestors, depth_of, key_of};
use super::update::Update;
use crate::command::{ClientId, HideFolder};
use crate::keys::{FOLDER_REMOVAL, key};
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::site_clock::Stamps;
use crate::view::View;

/// The format version from which removed folders keep their records.
pub(super) const FORMAT_VERSION: u32 = 15;
const HIDDEN_FROM_MAX: usize = 16;

/// The last deletion or rename of a folder. It applies to the records at and below the folder that were empty by then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Removal {
    at: Timestamp,
    rename: Option<Renaming>,
    /// The credentials whose computers have removed the folder themselves.
    hidden_from: Vec<ClientId>,
    /// Bit N is set if the folder N levels above has got this one only by a later move. Its recipients must not learn the name.
    foreign_levels: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Renaming {
    /// The id that has gone to the new path.
    id: FolderId,
    /// How far above the old path the first folder is that also contains the new one. Later renames do not change this.
    levels_up: u8,
}

/// A computer that keeps a copy of a folder tree.
#[derive(Clone, Debug)]
pub struct LocalCopy {
    pub client: ClientId,
    /// When it was first shown the tree. It cannot have a folder that was removed before.
    pub since: Timestamp,
    /// The depth of the tree's top folder in its bucket.
    pub top_depth: usize,
    /// The periods whose renames it cannot follow, for example because it had outdated ids.
    pub unfollowed: Vec<(Timestamp, Timestamp)>,
}

pub(super) fn removal_key(bucket: BucketId, path: &[u8]) -> Vec<u8> {
    key(FOLDER_REMOVAL, &[&bucket.0.to_be_bytes(), path])
}

pub(super) fn removal(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Option<Removal>> {
    get(view, &removal_key(bucket, path))
}

/// The removals of a folder and of those above it, each with its depth.
pub(super) fn removals_along(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Vec<(usize, Removal)>> {
    let found = |path| Ok(removal(view, bucket, path)?.map(|removal| (depth_of(path), removal)));
    ancestors(path).skip(1).map(found).filter_map(Result::transpose).collect()
}

impl Removal {
    fn applies_to(&self, record: &FolderRecord) -> bool {
        record.keys == 0 && record.changed <= self.at
    }

    /// Whether this removal of a folder at `depth` hides a record from a computer, or with `None` from other clients.
    pub(super) fn hides(&self, depth: usize, record: &FolderRecord, copy: Option<&LocalCopy>) -> bool {
        let is_unneeded = |copy| self.is_unknown_to(depth, copy) || self.is_followed_by(depth, copy);
        self.applies_to(record) && copy.is_none_or(is_unneeded)
    }

    /// The time of this rename, if it hides the record only because the computer is expected to follow it.
    pub(super) fn followed_at(
        &self,
        depth: usize,
        record: &FolderRecord,
        copy: &LocalCopy,
    ) -> Option<Timestamp> {
        (self.applies_to(record) && !self.is_unknown_to(depth, copy) && self.is_followed_by(depth, copy))
            .then_some(self.at)
    }

    /// Whether the computer has never had the folder, or has removed it.
    fn is_unknown_to(&self, depth: usize, copy: &LocalCopy) -> bool {
        self.at < copy.since
            || depth.checked_sub(copy.top_depth).is_some_and(|levels| self.foreign_levels >> levels & 1 == 1)
            || self.hidden_from.contains(&copy.client)
    }

    fn is_followed_by(&self, depth: usize, copy: &LocalCopy) -> bool {
        self.rename.is_some_and(|rename| copy.top_depth + usize::from(rename.levels_up) <= depth)
            && !copy.unfollowed.iter().any(|(first, last)| (*first..=*last).contains(&self.at))
    }

    /// When the folder was moved into another parent, if it was.
    pub(super) fn left_parent(&self) -> Option<Timestamp> {
        self.rename.filter(|rename| rename.levels_up > 1).map(|_| self.at)
    }
}

fn record_of(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Option<FolderRecord>> {
    if depth_of(path) > DEPTH_MAX.into() { Ok(None) } else { get(view, &key_of(bucket, path)) }
}

/// Whether the folder `from` has had the name `to` until its last rename, and nothing has been there since.
pub(super) fn is_returning(view: &dyn View, bucket: BucketId, [from, to]: [&[u8]; 2]) -> Found<bool> {
    let (Some(source), Some(left)) = (record_of(view, bucket, from)?, record_of(view, bucket, to)?) else {
        return Ok(false);
    };
    let is_its_own = |it: Removal| it.applies_to(&left) && it.rename.is_some_and(|it| it.id == source.id);
    Ok(removal(view, bucket, to)?.is_some_and(is_its_own))
}

/// The depth of the deepest folder that contains both paths.
fn common_depth([one, other]: [&[u8]; 2]) -> usize {
    ancestors(one).filter(|above| other.starts_with(above)).last().map_or(0, depth_of)
}

/// Gives the removal of a folder to its new path, when it or a folder above it is renamed. Both paths must have records.
pub(super) fn carry(
    bucket: BucketId,
    [from, to]: [&[u8]; 2],
    [path, new_path]: [&[u8]; 2],
    rows: &Overlay<'_>,
) -> Found<()> {
    let earlier = match path == from {
        true => removals_along(rows, bucket, path)?.into_iter().map(|(_, it)| it).max_by_key(|it| it.at),
        false => removal(rows, bucket, path)?,
    };
    let Some(mut earlier) = earlier else {
        rows.delete(removal_key(bucket, new_path));
        return Ok(());
    };
    let [to_top, to_old_common, to_new_common] =
        [(path, depth_of(from)), (path, common_depth([from, to])), (new_path, common_depth([from, to]))]
            .map(|(path, above)| depth_of(path).saturating_sub(above));
    let moved_along = (2 << to_top) - 1;
    let gained = ((1 << to_new_common) - 1) & !moved_along;
    let old = earlier.foreign_levels;
    earlier.foreign_levels = (old & moved_along) | gained | (old >> to_old_common << to_new_common);
    rows.put(removal_key(bucket, new_path), &earlier);
    Ok(())
}

/// Notes the rename of a folder that had this record.
pub(super) fn note_rename(
    bucket: BucketId,
    [from, to]: [&[u8]; 2],
    record: &FolderRecord,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) {
    let levels_up = u8::try_from(depth_of(from) - common_depth([from, to])).unwrap_or(u8::MAX);
    let (at, rename) = (stamps.timestamp().max(record.changed), Some(Renaming { id: record.id, levels_up }));
    rows.put(removal_key(bucket, from), &Removal { at, rename, hidden_from: Vec::new(), foreign_levels: 0 });
}

/// Notes the deletion of a folder, unless it was removed before. `client` no longer sees it in either case.
pub(crate) fn note_deletion(
    (bucket, path): (BucketId, &[u8]),
    client: Option<ClientId>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let Some(record) = record_of(rows, bucket, path)?.filter(|_| path.ends_with(b"/")) else { return Ok(()) };
    let earlier = removal(rows, bucket, path)?.filter(|earlier| earlier.applies_to(&record));
    let at = stamps.timestamp().max(record.changed);
    let mut removal =
        earlier.unwrap_or(Removal { at, rename: None, hidden_from: Vec::new(), foreign_levels: 0 });
    if let Some(client) = client.filter(|client| !removal.hidden_from.contains(client)) {
        removal.hidden_from.insert(0, client);
        removal.hidden_from.truncate(HIDDEN_FROM_MAX);
    }
    rows.put(removal_key(bucket, path), &removal);
    let mut update = Update::new(bucket, stamps, rows);
    update.touch(path, at)?;
    update.touch_above(path)?;
    update.store()
}

pub(crate) fn hide(hide: &HideFolder, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    note_deletion((hide.bucket, &hide.path), Some(hide.client), stamps, rows)
}

/// Runs when a rename leaves the records of its source in place, because its destination had one.
pub(crate) fn note_kept_source(
    bucket: BucketId,
    path: &[u8],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    match rows.format_version() {
        ..FORMAT_VERSION => Ok(()),
        _ => note_deletion((bucket, path), None, stamps, rows),
    }
}
