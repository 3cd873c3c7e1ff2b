//! Tells how a site was rebuilt from a copy of its metadata, and what was found since.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::BucketId;

use super::{Found, each, get};
use crate::keys;
use crate::record::{FoundObject, FoundWhat, RebuildRecord};
use crate::view::View;

/// How the site was rebuilt last, after all of its nodes had lost their metadata; none if it never was.
///
/// # Errors
/// Rows cannot be read.
pub fn rebuild(view: &dyn View) -> Found<Option<RebuildRecord>> {
    get(view, keys::REBUILD)
}

/// The last rebuild, until an operator has ended its hold.
pub fn unended_rebuild(view: &dyn View) -> Found<Option<RebuildRecord>> {
    Ok(rebuild(view)?.filter(|rebuild| rebuild.ended.is_none()))
}

/// Whether the site was rebuilt, and may still find data on its drives and back ends.
pub fn is_searching(view: &dyn View) -> Found<bool> {
    Ok(unended_rebuild(view)?.is_some_and(|rebuild| rebuild.searched.is_none()))
}

/// The objects that the report on a rebuilt site names for this reason.
///
/// # Errors
/// Rows cannot be read.
pub fn found_objects(view: &dyn View, what: FoundWhat) -> Found<Vec<FoundObject>> {
    let (prefix, mut objects) = (keys::found_objects(what), Vec::new());
    each(view, keys::all(&prefix), |key, _| {
        if let Some((bucket, key)) = key.get(prefix.len()..).and_then(<[u8]>::split_first_chunk) {
            let (bucket, key) = (BucketId(u64::from_be_bytes(*bucket)), Bytes::copy_from_slice(key));
            objects.push(FoundObject { what, bucket, key });
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(objects)
}
