//! Lists the subfolders of a folder as the sync endpoint shows them, including those without keys.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Timestamp};

use super::record::{DEPTH_MAX, Folder, FolderRecord, depth_of, folder, key_at, parse_key};
use super::removals::{LocalCopy, Removal, is_returning, removal, removals_along};
use crate::codec::decode;
use crate::keys::all;
use crate::query::{self, Found, ListQuery, each};
use crate::view::View;

const PAGE: usize = 1000;

/// As [`folder`], if some client may see the folder. One that is too deep for a record of its own needs a key.
pub fn existing_folder(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Option<Folder>> {
    let Some(found) = folder(view, bucket, path)? else { return Ok(None) };
    Ok((found.path_len == path.len() || query::has_keys(view, bucket, path)?).then_some(found))
}

/// Whether a sync client may have another folder than `from` under the name `to`.
pub(crate) fn may_be_known(view: &dyn View, bucket: BucketId, [from, to]: [&[u8]; 2]) -> Found<bool> {
    Ok(existing_folder(view, bucket, to)?.is_some() && !is_returning(view, bucket, [from, to])?)
}

/// As [`existing_folder`], if this computer sees the folder. `None` stands for a client without a local copy.
pub fn visible_folder(
    view: &dyn View,
    bucket: BucketId,
    path: &[u8],
    copy: Option<&LocalCopy>,
) -> Found<Option<Folder>> {
    match existing_folder(view, bucket, path)? {
        Some(found) if found.record.keys == 0 && !path.is_empty() => {
            let removals = removals_along(view, bucket, path)?;
            Ok((!is_hidden(view, (bucket, path), &found.record, &removals, copy)?).then_some(found))
        }
        found => Ok(found),
    }
}

/// Whether an empty folder is left out. It gives way to a file of its name, unless it may hold unsent work.
fn is_hidden(
    view: &dyn View,
    (bucket, path): (BucketId, &[u8]),
    record: &FolderRecord,
    removals: &[(usize, Removal)],
    copy: Option<&LocalCopy>,
) -> Found<bool> {
    let name = path.strip_suffix(b"/").unwrap_or(path);
    Ok(removals.iter().any(|(depth, removal)| removal.hides(*depth, record, copy))
        || (copy.is_none_or(|copy| record.changed < copy.since)
            && query::current_version(view, bucket, name)?.is_some()))
}

/// When this folder was renamed, if it is hidden only because the computer is expected to follow that rename.
pub fn renamed_at(
    view: &dyn View,
    bucket: BucketId,
    path: &[u8],
    copy: &LocalCopy,
) -> Found<Option<Timestamp>> {
    let Some(Folder { record, .. }) = folder(view, bucket, path)? else { return Ok(None) };
    followed_rename(view, (bucket, path), &record, &removals_along(view, bucket, path)?, copy)
}

/// As [`renamed_at`], given the removals along the path. A folder that has given its name to a file does not count.
fn followed_rename(
    view: &dyn View,
    (bucket, path): (BucketId, &[u8]),
    record: &FolderRecord,
    removals: &[(usize, Removal)],
    copy: &LocalCopy,
) -> Found<Option<Timestamp>> {
    let Some(((depth, own), above)) = removals.split_last() else { return Ok(None) };
    let Some(at) = own.followed_at(*depth, record, copy) else { return Ok(None) };
    let is_only_reason = *depth == depth_of(path)
        && !above.iter().any(|(depth, removal)| removal.hides(*depth, record, Some(copy)))
        && query::current_version(view, bucket, path.strip_suffix(b"/").unwrap_or(path))?.is_none();
    Ok(is_only_reason.then_some(at))
}

/// The old name of a renamed folder.
pub struct RenamedFolder {
    pub path: Bytes,
    pub folder: Folder,
    pub at: Timestamp,
}

pub struct Subfolders {
    /// In the order of their paths.
    pub visible: Vec<(Bytes, Folder)>,
    /// When the last of the others was moved into another folder.
    pub last_moved_out: Option<Timestamp>,
    /// The others for which [`renamed_at`] gives a time.
    pub renamed: Vec<RenamedFolder>,
}

/// `None` if more than `max` are visible. The bucket's first count must be complete.
pub fn subfolders(
    view: &dyn View,
    (bucket, path): (BucketId, &[u8]),
    copy: Option<&LocalCopy>,
    max: usize,
) -> Found<Option<Subfolders>> {
    let (mut found, mut last_moved_out, depth) = (Vec::new(), None, depth_of(path) + 1);
    let mut renamed = Vec::new();
    if depth <= DEPTH_MAX.into() {
        let (mut empty, mut removals) = (Vec::new(), removals_along(view, bucket, path)?);
        each(view, all(&key_at(bucket, depth, path)), |row, value| {
            let path = parse_key(row)?.1;
            let folder = Folder { record: decode(value)?, path_len: path.len() };
            let list = if folder.record.keys == 0 { &mut empty } else { &mut found };
            list.push((Bytes::copy_from_slice(path), folder));
            Ok(if found.len() <= max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        let above = removals.len();
        for (path, folder) in empty {
            removals.truncate(above);
            removals.extend(removal(view, bucket, &path)?.map(|own| (depth, own)));
            if is_hidden(view, (bucket, &path), &folder.record, &removals, copy)? {
                last_moved_out =
                    removals.get(above).and_then(|(_, own)| own.left_parent()).max(last_moved_out);
                if let Some(copy) = copy
                    && let Some(at) = followed_rename(view, (bucket, &path), &folder.record, &removals, copy)?
                {
                    renamed.push(RenamedFolder { path, folder, at });
                }
            } else {
                found.push((path, folder));
            }
        }
        found.sort_by(|(one, _), (other, _)| one.cmp(other));
    } else if let Some(ancestor) = folder(view, bucket, path)? {
        let mut next = Some(Bytes::new());
        while let Some(after) = next.take().filter(|_| found.len() <= max) {
            let query =
                ListQuery { prefix: Bytes::copy_from_slice(path), delimiter: "/".into(), after, max: PAGE };
            let page = query::list_objects(view, bucket, &query)?;
            found.extend(page.common_prefixes.into_iter().map(|path| (path, ancestor)));
            next = page.truncated.then_some(page.last);
        }
    }
    Ok((found.len() <= max).then_some(Subfolders { visible: found, last_moved_out, renamed }))
}
