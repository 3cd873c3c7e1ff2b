//! Tells which deletions of another site do not count for the limit, because their contents were uploaded just before.
//!
//! A rename, a restore and a change of metadata keep the time of a content. Any other copy onto itself counts as an overwrite
//! if it removes the old version, and otherwise has that version beneath it.

use mucura_types::{BucketId, Timestamp};

use crate::keys;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{SettingValue, VersionRecord};
use crate::view::View;

/// The name of the setting with the age in seconds below which a content is young.
pub const YOUNG_CONTENT_S: &str = "replication.young_content_s";
pub const YOUNG_CONTENT_DEFAULT_S: u64 = super::exchange::BRAKE_MS / 1000;
/// How many of a key's newest versions are looked at.
const VERSIONS_MAX: usize = 16;

#[derive(Clone, Copy)]
pub(super) struct YoungFiles {
    now: Timestamp,
    age_ms: u64,
}

impl YoungFiles {
    pub(super) fn at(now: Timestamp, rows: &Overlay<'_>) -> Found<Self> {
        if rows.format_version() < crate::shares::FORMAT_VERSION {
            return Ok(Self { now, age_ms: 0 });
        }
        let setting: Option<SettingValue> = query::get(rows, &keys::setting(YOUNG_CONTENT_S))?;
        Ok(Self { now, age_ms: setting.map_or(YOUNG_CONTENT_DEFAULT_S, |it| it.0).saturating_mul(1000) })
    }

    /// A time far ahead comes from a wrong clock, and says nothing about the age.
    pub(super) fn includes(self, version: &VersionRecord) -> bool {
        self.now.0.abs_diff(version.content_written().0) < self.age_ms
    }

    /// Whether a deletion of the key hides only young contents. Those below a delete marker were hidden before.
    pub(super) fn fill_key(
        self,
        bucket: BucketId,
        key: &[u8],
        current: &VersionRecord,
        view: &dyn View,
    ) -> Found<bool> {
        if !self.includes(current) {
            return Ok(false);
        }
        let (orders, mut was_hidden) = (query::places(view, bucket, key, None, VERSIONS_MAX)?, false);
        for order in &orders {
            let Some(version) = query::version_at(view, bucket, key, *order)? else { continue };
            was_hidden |= version.summary.delete_marker;
            let is_same = !version.summary.delete_marker && version.summary.etag == current.summary.etag;
            if !self.includes(&version) && (is_same || !was_hidden) {
                return Ok(false);
            }
        }
        Ok(was_hidden || orders.len() < VERSIONS_MAX)
    }
}
