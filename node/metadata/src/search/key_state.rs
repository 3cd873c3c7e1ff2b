//! Tells a file that a found version has overwritten from one that was renamed before its name was used again.

use mucura_types::{BucketId, Order, Timestamp};
use serde::{Deserialize, Serialize};

use super::FORMAT_VERSION;
use crate::keys::{self, LAST_RENAME};
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{Found, current_version, get};
use crate::record::{ETag, VersionRecord};
use crate::view::View;

/// When this site last renamed a file of a bucket.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LastRename(Timestamp);

/// What was known of a key when an upload began. The shards of the upload record it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyState {
    /// In the whole bucket; 0 if there was none.
    pub last_rename: Timestamp,
    /// The identity and the ETag of the file at the key. They are left out in a bucket without renames.
    pub file: Option<(Dot, ETag)>,
}

fn key_of(bucket: BucketId) -> Vec<u8> {
    keys::key(LAST_RENAME, &[&bucket.0.to_be_bytes()])
}

pub(crate) fn note_rename(bucket: BucketId, at: Timestamp, rows: &Overlay<'_>) {
    if rows.format_version() >= FORMAT_VERSION {
        rows.put(key_of(bucket), &LastRename(at));
    }
}

pub(crate) fn forget_renames(bucket: BucketId, rows: &Overlay<'_>) {
    if rows.format_version() >= FORMAT_VERSION {
        rows.delete(key_of(bucket));
    }
}

impl KeyState {
    pub fn read(view: &dyn View, bucket: BucketId, key: &[u8]) -> Found<Self> {
        let Some(LastRename(last_rename)) = get(view, &key_of(bucket))? else { return Ok(Self::default()) };
        let file = current_version(view, bucket, key)?
            .map(|(order, version)| (version.file(order), version.summary.etag));
        Ok(Self { last_rename, file })
    }

    /// Whether an earlier version of the key was overwritten or deleted, and not renamed. The metadata copy has all
    /// renames before `copied`. A recovered version has a new identity, so its ETag counts too.
    pub(super) fn shows_removal_of(&self, order: Order, earlier: &VersionRecord, copied: Timestamp) -> bool {
        self.last_rename < copied.max(earlier.arrived())
            || self
                .file
                .is_some_and(|(file, etag)| file == earlier.file(order) || etag == earlier.summary.etag)
    }
}
