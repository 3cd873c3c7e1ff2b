//! Reads the records about imports. Every function fails only if the records cannot be read.

use mucura_types::BucketId;

use super::keys;
use super::record::{FormerUser, FormerVersion, ImportProblem, ImportProgress, ImportSource};
use crate::keys::{IMPORT_PROGRESS, all};
use crate::query::{Found, get, records};
use crate::view::View;

pub fn is_importing(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(view.get(&keys::source(bucket))?.is_some())
}

pub fn source(view: &dyn View, bucket: BucketId) -> Found<Option<ImportSource>> {
    get(view, &keys::source(bucket))
}

pub fn progress(view: &dyn View, bucket: BucketId) -> Found<Option<ImportProgress>> {
    get(view, &keys::progress(bucket))
}

/// The buckets that are importing or were imported.
pub fn all_imports(view: &dyn View) -> Found<Vec<(BucketId, ImportProgress)>> {
    let bucket = |key: &[u8]| Some(BucketId(u64::from_be_bytes(key.get(1..)?.try_into().ok()?)));
    records(view, all(&[IMPORT_PROGRESS]), usize::MAX, bucket)
}

/// The listed problems of the last pass.
pub fn problems(view: &dyn View, bucket: BucketId) -> Found<Vec<ImportProblem>> {
    let count = progress(view, bucket)?.map_or(0, |progress| progress.counts.problems);
    let found =
        records(view, (keys::problem(bucket, 0), keys::problem(bucket, count)), usize::MAX, |_| Some(()))?;
    Ok(found.into_iter().map(|((), problem)| problem).collect())
}

/// The version that had this id at the source. It may have been deleted since.
pub fn former_version(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    id: &str,
) -> Found<Option<FormerVersion>> {
    get(view, &keys::former_version(bucket, key, id))
}

/// All former ids of the versions of a key. A `null` version is among them only if its ETag has changed.
pub fn former_versions(view: &dyn View, bucket: BucketId, key: &[u8]) -> Found<Vec<(String, FormerVersion)>> {
    let prefix = keys::former_version(bucket, key, "");
    records(view, all(&prefix), usize::MAX, |row| String::from_utf8(row.get(prefix.len()..)?.to_vec()).ok())
}

/// The user who had this id at the source. The user may have been deleted since.
pub fn former_user(view: &dyn View, id: &str) -> Found<Option<FormerUser>> {
    get(view, &keys::former_user(id))
}
