//! Lists the subfolders of a folder as sync clients see them, including those that S3 clients have emptied.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::BucketId;

use super::record::{DEPTH_MAX, Folder, depth_of, folder, key_at, parse_key};
use crate::codec::decode;
use crate::keys::all;
use crate::query::{self, Found, ListQuery, each};
use crate::view::View;

const PAGE: usize = 1000;

/// As [`folder`], if a listing shows the folder. One that is too deep for a record of its own needs a key.
pub fn visible_folder(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Option<Folder>> {
    let Some(found) = folder(view, bucket, path)? else { return Ok(None) };
    Ok((found.path_len == path.len() || query::has_keys(view, bucket, path)?).then_some(found))
}

/// All visible subfolders in the order of their paths; `None` if there are more than `max`. The bucket's first count must
/// be complete.
pub fn subfolders(
    view: &dyn View,
    bucket: BucketId,
    path: &[u8],
    max: usize,
) -> Found<Option<Vec<(Bytes, Folder)>>> {
    let mut found = Vec::new();
    if depth_of(path) < DEPTH_MAX.into() {
        each(view, all(&key_at(bucket, depth_of(path) + 1, path)), |row, value| {
            let path = parse_key(row)?.1;
            let folder = Folder { record: decode(value)?, path_len: path.len() };
            found.push((Bytes::copy_from_slice(path), folder));
            Ok(if found.len() <= max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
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
    Ok((found.len() <= max).then_some(found))
}
