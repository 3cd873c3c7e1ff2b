//! Renames a folder page by page. An intent records how far a rename of more than one page has come.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, UserId};
use serde::{Deserialize, Serialize};

use super::file::{FileRename, renamable_bucket};
use super::keys;
use crate::codec::decode;
use crate::command::{BeginFolderRename, ContinueFolderRename, Execution, FileAction, RenamePage};
use crate::decide::object::check_attributes;
use crate::decide::version::Slot;
use crate::decide::{Decided, Refused};
use crate::keys::{RENAME_INTENT, SITE_TABLE, VersionTable, all, versions_prefix};
use crate::overlay::Overlay;
use crate::query::{self, Found, ListQuery, each, get};
use crate::record::{Attributes, BucketRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::RenamedPage;
use crate::shares::{self, ShareSet};
use crate::view::View;
use crate::{OriginKind, accounts, folders, keeping, sync};

/// The most keys that one command renames. A folder with no more keys than this moves atomically.
pub const FOLDER_PAGE: usize = 1000;
/// The most unfinished folder renames in one bucket.
const INTENTS_MAX: usize = 64;
const REQUESTER_BYTES_MAX: usize = 24 << 10;

/// What is renamed, and for whom.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderRename {
    pub bucket: BucketId,
    /// Both prefixes end with a slash, and neither lies inside the other.
    pub from: Bytes,
    pub to: Bytes,
    /// The owner of the delete markers that the rename adds.
    pub by: UserId,
    /// What the front end needs to authorise the remaining keys. The state machine does not read it.
    pub requester: Bytes,
}

/// A folder rename that has begun and is not complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    pub rename: FolderRename,
    pub position: Position,
    /// How many keys have stayed under the old name so far.
    pub left: u64,
}

/// Where a folder rename goes on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Position {
    /// With the keys after this one. It is empty at the beginning.
    Files(Bytes),
    /// With the folder records after the one of this path. It is empty at the beginning.
    Folders(Bytes),
}

pub fn intent(view: &dyn View, bucket: BucketId, from: &[u8]) -> Found<Option<Intent>> {
    get(view, &keys::intent(bucket, from))
}

/// Up to `max` unfinished folder renames of one bucket, or of all.
pub fn intents(view: &dyn View, bucket: Option<BucketId>, max: usize) -> Found<Vec<Intent>> {
    let prefix = bucket.map_or_else(|| vec![RENAME_INTENT], |bucket| keys::intent(bucket, &[]));
    let mut found = Vec::new();
    each(view, all(&prefix), |_, value| {
        found.push(decode(value)?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

fn overlap(one: &[u8], other: &[u8]) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

impl FolderRename {
    fn check(&self) -> Result<(), Rejection> {
        for prefix in [&self.from, &self.to] {
            check_attributes(prefix, &Attributes::default())?;
        }
        let are_folders = self.from.ends_with(b"/") && self.to.ends_with(b"/");
        if !are_folders || overlap(&self.from, &self.to) || self.requester.len() > REQUESTER_BYTES_MAX {
            return Err(Rejection::Malformed(MalformedCommand::TextLength));
        }
        Ok(())
    }

    /// Whether one of these prefixes lies above or below the source or the destination.
    pub fn overlaps(&self, prefixes: [&[u8]; 2]) -> bool {
        prefixes.iter().any(|prefix| overlap(prefix, &self.from) || overlap(prefix, &self.to))
    }

    /// The new name of a key in the folder.
    pub fn new_key(&self, key: &[u8]) -> Bytes {
        [&self.to[..], key.get(self.from.len()..).unwrap_or_default()].concat().into()
    }
}

pub(crate) fn begin(begin: &BeginFolderRename, cx: &mut Execution<'_>) -> Decided<RenamedPage> {
    let (rename, rows) = (&begin.rename, cx.rows);
    rename.check()?;
    let bucket = renamable_bucket(rename.bucket, begin.is_conditional, rows)?;
    let running = intents(rows, Some(bucket.id), INTENTS_MAX)?;
    if running.len() == INTENTS_MAX
        || running.iter().any(|other| other.rename.overlaps([&rename.from, &rename.to]))
    {
        return Err(Rejection::RenameInProgress.into());
    }
    let file = rename.to.strip_suffix(b"/").unwrap_or_default();
    let stamp = || Found::Ok(folders::folder(rows, bucket.id, &rename.from)?.map(|it| it.record.stamp));
    if query::has_keys(rows, bucket.id, &rename.to)?
        || query::current_version(rows, bucket.id, file)?.is_some()
        || (begin.stamp.is_some() && begin.stamp != stamp()?)
    {
        return Err(Rejection::PreconditionFailed.into());
    }
    let has_keys = query::has_keys(rows, bucket.id, &rename.from)?;
    let has_shares = match rows.format_version() >= shares::FORMAT_VERSION {
        true => ShareSet::load(&bucket, rows)?.follow_folder(rename, begin.shares_follow, cx.stamps, rows)?,
        false => accounts::move_shares(&bucket, rename, begin.shares_follow, cx.stamps, rows)?,
    };
    let has_records = rows.format_version() >= sync::FORMAT_VERSION;
    // Only a computer can still have a folder that was removed.
    let source = match cx.origin.kind == OriginKind::Desktop || rows.format_version() < shares::FORMAT_VERSION
    {
        true => folders::existing_folder(rows, bucket.id, &rename.from)?,
        false => folders::visible_folder(rows, bucket.id, &rename.from, None)?,
    };
    if !has_keys && !has_shares && source.filter(|_| has_records).is_none() {
        return Err(Rejection::NoSuchKey.into());
    }
    // A sync client that knows the destination already would take the source for deleted, and discard its unsent work.
    if has_records && folders::may_be_known(rows, bucket.id, [&rename.from, &rename.to])? {
        rows.put_empty(keys::kept_source(bucket.id, &rename.from));
    }
    keeping::note_rename_begun(rename, cx.stamps, rows)?;
    let intent = Intent { rename: rename.clone(), position: Position::Files(Bytes::new()), left: 0 };
    let renamed = match &begin.page {
        Some(page) => advance(&bucket, intent, page, cx)?,
        None => store(&intent, rows),
    };
    ShareSet::load(&bucket, rows)?.note_folder_rename(rename, cx.stamps, rows)?;
    Ok(renamed)
}

pub(crate) fn continue_folder(next: &ContinueFolderRename, cx: &mut Execution<'_>) -> Decided<RenamedPage> {
    let found = intent(cx.rows, next.bucket, &next.from)?;
    let intent = found.filter(|intent| intent.position == next.position).ok_or(Rejection::OutOfTurn)?;
    match renamable_bucket(next.bucket, false, cx.rows) {
        Ok(bucket) => {
            let renamed = advance(&bucket, intent.clone(), &next.page, cx)?;
            // The rest of the folder may have been shared while the rename was running.
            if renamed.is_complete {
                ShareSet::load(&bucket, cx.rows)?.note_folder_rename(&intent.rename, cx.stamps, cx.rows)?;
            }
            Ok(renamed)
        }
        // The bucket will not take this site's writes again, so the remaining keys stay.
        Err(Refused::Rejection(
            Rejection::NoSuchBucket | Rejection::WrittenElsewhere { .. } | Rejection::Detached,
        )) => finish(&intent.rename, intent.left + 1, cx),
        Err(refused) => Err(refused),
    }
}

fn finish(rename: &FolderRename, left: u64, cx: &Execution<'_>) -> Decided<RenamedPage> {
    let rows = cx.rows;
    if left == 0 {
        keeping::note_rename_done(rename, cx.stamps, rows)?;
    }
    rows.delete(keys::intent(rename.bucket, &rename.from));
    if rows.format_version() >= sync::FORMAT_VERSION {
        rows.delete(keys::kept_source(rename.bucket, &rename.from));
    }
    Ok(RenamedPage { is_complete: true, left })
}

fn store(intent: &Intent, rows: &Overlay<'_>) -> RenamedPage {
    rows.put(keys::intent(intent.rename.bucket, &intent.rename.from), intent);
    RenamedPage { is_complete: false, left: intent.left }
}

fn advance(
    bucket: &BucketRecord,
    mut intent: Intent,
    page: &RenamePage,
    cx: &mut Execution<'_>,
) -> Decided<RenamedPage> {
    if let Position::Files(after) = intent.position.clone() {
        // The folder records must be up to date before they change their ids, so this command updates them itself.
        let own = cx.rows.nested();
        let mut nested = Execution { origin: cx.origin, stamps: &mut *cx.stamps, rows: &own };
        intent.position = rename_files(bucket, &mut intent, after, page, &mut nested)?;
        folders::account_for(cx.stamps, cx.rows, &own)?;
        cx.rows.apply(own.into_writes());
    }
    if let Position::Folders(after) = &intent.position {
        if cx.rows.get(&keys::kept_source(bucket.id, &intent.rename.from))?.is_some() {
            folders::note_kept_source(bucket.id, &intent.rename.from, cx.stamps, cx.rows)?;
            return finish(&intent.rename, intent.left, cx);
        }
        let paths = [&intent.rename.from[..], &intent.rename.to];
        let Some(last) = folders::move_ids(bucket.id, paths, after, cx.stamps, cx.rows)? else {
            folders::events::publish(bucket, &paths, cx.stamps, cx.rows);
            return finish(&intent.rename, intent.left, cx);
        };
        intent.position = Position::Folders(last);
    }
    Ok(store(&intent, cx.rows))
}

/// Reads in a few scans what the renames of a page would look up key by key.
fn prefetch_page(rename: &FolderRename, after: &[u8], view: &dyn View) -> Found<()> {
    let name = after.get(rename.from.len()..).unwrap_or_default();
    for table in [VersionTable::Current, VersionTable::Other] {
        for folder in [&rename.from, &rename.to] {
            let first = versions_prefix(table, rename.bucket, &[folder, name].concat());
            let (_, end) = all(&versions_prefix(table, rename.bucket, folder));
            // The range begins with the last key of the previous page, and a listing reads one key ahead.
            view.prefetch(&first, &end, FOLDER_PAGE + 2)?;
        }
    }
    let (first, end) = all(&[SITE_TABLE]);
    Ok(view.prefetch(&first, &end, FOLDER_PAGE)?)
}

/// Renames the files of one page, and returns the position after it.
fn rename_files(
    bucket: &BucketRecord,
    Intent { rename, left, .. }: &mut Intent,
    after: Bytes,
    page: &RenamePage,
    cx: &mut Execution<'_>,
) -> Decided<Position> {
    if page.files.len() > FOLDER_PAGE {
        return Err(Rejection::Malformed(MalformedCommand::TooManyVersions).into());
    }
    prefetch_page(rename, &after, cx.rows)?;
    let actions: BTreeMap<Order, &FileAction> = page.files.iter().map(|(order, it)| (*order, it)).collect();
    let query = ListQuery { prefix: rename.from.clone(), after, max: FOLDER_PAGE, ..ListQuery::default() };
    let listed = query::list_objects(cx.rows, bucket.id, &query)?;
    let mut unchecked = Some(ShareSet::load(bucket, cx.rows)?).filter(ShareSet::has_unchecked);
    let is_in_page = |key: &Bytes| page.through.as_ref().is_none_or(|through| key <= through);
    for object in listed.objects.iter().take_while(|object| is_in_page(&object.key)) {
        let wrapped_key = match actions.get(&object.order) {
            Some(FileAction::Rename { wrapped_key }) => wrapped_key.as_ref(),
            None if page.is_strict => return Err(Rejection::OutOfTurn.into()),
            Some(FileAction::Leave) | None => {
                *left += 1;
                continue;
            }
        };
        let new_key = rename.new_key(&object.key);
        let source = Slot::open(bucket, &object.key, cx.rows)?;
        let destination = Slot::open(bucket, &new_key, cx.rows)?;
        let (order, by) = (object.order, rename.by);
        if let (Some(shares), Some(version)) = (&mut unchecked, source.current()) {
            shares.check_source([&object.key, &new_key], (order, version), cx.stamps, cx.rows)?;
        }
        let file =
            FileRename { source: &source, order, destination: &destination, by, wrapped_key, token: None };
        match destination.current().is_none().then(|| file.apply(cx)) {
            Some(Ok(_)) => {}
            Some(Err(Refused::Rejection(Rejection::NotRenamable))) if page.is_strict => {
                return Err(Rejection::OutOfTurn.into());
            }
            Some(Err(Refused::Rejection(_))) | None => *left += 1,
            Some(Err(broken)) => return Err(broken),
        }
    }
    Ok(match (&page.through, listed.truncated) {
        (Some(through), true) => Position::Files(through.min(&listed.last).clone()),
        (Some(through), false) => Position::Files(through.clone()),
        (None, true) if page.is_strict => return Err(Rejection::OutOfTurn.into()),
        (None, true) => Position::Files(listed.last),
        (None, false) => Position::Folders(Bytes::new()),
    })
}
