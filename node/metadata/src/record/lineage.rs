//! The identity of a file, and what a version records about its last rename.

use bytes::Bytes;
use mucura_types::{Order, Timestamp};
use serde::{Deserialize, Serialize};

use crate::codec::{Extended, encoded_len};
use crate::merge::Dot;
use crate::record::{LostVersion, TrashedVersion, VersionPlace, VersionRecord};

/// The user metadata that holds a file's modification time, in decimal seconds since 1970 as rclone writes it.
pub const MTIME_METADATA: &str = "mtime";
/// The stored header with the time of [`VersionRecord::content_written`], in hexadecimal milliseconds. It is not a valid
/// header name, so no release sends it and no client can set it.
const CONTENT_WRITTEN: &str = "x-amz-:at";
/// The stored header with [`VersionRecord::last_restore`]. It is hidden in the same way.
const LAST_RESTORE: &str = "x-amz-:re";

/// Where a version comes from. It is empty for a new file, and before format version 11.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The change that created the file, unless that is the version's own. A delete marker has one only if a rename
    /// added it.
    pub file: Option<Dot>,
    /// The marker of a rename keeps what the renamed version had here before, so that its history stays connected.
    pub renamed: Option<Box<Renamed>>,
}

/// The last rename of a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renamed {
    /// The change that first stored the version's data.
    pub body_of: Dot,
    pub at: Timestamp,
    /// The delete marker under an earlier name, below which the file's older versions are.
    pub history: Option<VersionPlace>,
    /// Identifies the request, so that a client can repeat it.
    pub token: Option<[u8; 16]>,
    /// The keys that the version has had at this site, the oldest first. Stored records append them from format version 15.
    #[serde(skip)]
    pub former_keys: Vec<FormerKey>,
}

/// A key from which a version was renamed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerKey {
    pub key: Bytes,
    pub left: Timestamp,
}

/// A version remembers its last keys, as far as its record stays under 32 KiB.
const FORMER_KEYS_MAX: usize = 8;
const RECORD_BYTES_MAX: usize = 32_000;

impl Lineage {
    pub(crate) fn former_keys(&self) -> &[FormerKey] {
        self.renamed.as_ref().map_or(&[], |renamed| &renamed.former_keys)
    }

    #[must_use]
    pub fn with_former_keys(mut self, keys: Vec<FormerKey>) -> Self {
        if let Some(renamed) = &mut self.renamed {
            renamed.former_keys = keys;
        }
        self
    }
}

impl VersionRecord {
    /// The identity of the file, if the version has this order. It survives a rename and an overwrite.
    pub fn file(&self, order: Order) -> Dot {
        self.lineage.file.unwrap_or(Dot::of(order))
    }

    /// The change that first stored the data, if the version has this order.
    pub fn body_of(&self, order: Order) -> Dot {
        self.lineage.renamed.as_ref().map_or(Dot::of(order), |renamed| renamed.body_of)
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.attributes.headers.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    fn set_header(&mut self, name: &str, value: String) {
        self.attributes.headers.retain(|(found, _)| found != name);
        self.attributes.headers.push((name.to_owned(), value));
    }

    /// When the data was uploaded. That is before Last-Modified if a copy has changed only the metadata.
    pub fn content_written(&self) -> Timestamp {
        let noted = self.header(CONTENT_WRITTEN).and_then(|ms| u64::from_str_radix(ms, 16).ok());
        noted.map_or(self.summary.modified, Timestamp)
    }

    pub(crate) fn note_content_written(&mut self, time: Timestamp) {
        self.set_header(CONTENT_WRITTEN, format!("{:x}", time.0));
    }

    /// Names the change that last took this file out of the trash. The file may also live on under another key, so only
    /// this and its identity together are unique.
    pub fn last_restore(&self) -> Option<&str> {
        self.header(LAST_RESTORE)
    }

    /// Does nothing if the client's own headers leave no space.
    pub(crate) fn note_restore(&mut self, restore: Option<&str>) {
        let Some(restore) = restore else { return };
        self.set_header(LAST_RESTORE, restore.to_owned());
        if !self.attributes.has_fitting_headers() {
            self.attributes.headers.pop();
        }
    }

    /// When the version was written or renamed to its key, and so replaced the one before it.
    pub fn arrived(&self) -> Timestamp {
        let renamed = self.lineage.renamed.as_ref().map(|renamed| renamed.at);
        self.summary.modified.max(renamed.unwrap_or_default())
    }

    /// The key that the version had at a time, if it is at `key` now; `None` if it was written later.
    pub fn key_at<'a>(&'a self, key: &'a Bytes, time: Timestamp) -> Option<&'a Bytes> {
        let former = self.former_key_at(time).map(|former| &former.key);
        former.or((self.arrived() < time).then_some(key))
    }

    /// The key that the version had at a time, if it has been renamed since.
    pub fn former_key_at(&self, time: Timestamp) -> Option<&FormerKey> {
        let existed = self.content_written() < time && !self.summary.delete_marker;
        self.lineage.former_keys().iter().find(|former| existed && former.left >= time)
    }

    /// Gives a renamed version the former keys of its source, and the key `from` that the source has left.
    pub(crate) fn inherit_keys(&mut self, source: &Self, from: Option<&Bytes>) {
        let mut keys = source.lineage.former_keys().to_vec();
        keys.extend(from.map(|key| FormerKey { key: key.clone(), left: self.arrived() }));
        while !keys.is_empty()
            && (keys.len() > FORMER_KEYS_MAX
                || encoded_len(&(&*self, &self.lineage, &keys)) > RECORD_BYTES_MAX)
        {
            keys.remove(0);
        }
        self.lineage = std::mem::take(&mut self.lineage).with_former_keys(keys);
    }

    /// Whether this delete marker only hides the older versions of a file that was renamed.
    pub fn is_left_by_rename(&self) -> bool {
        self.summary.delete_marker && self.lineage.file.is_some()
    }

    /// The modification time that the client has stated, or else Last-Modified.
    pub fn mtime(&self) -> Timestamp {
        let stated = self.attributes.user.iter().find(|(name, _)| name == MTIME_METADATA);
        stated.and_then(|(_, text)| parse_mtime(text)).unwrap_or(self.summary.modified)
    }
}

/// Reads decimal seconds. Sync clients refuse dates outside 1 to 2^32 - 1, so those do not count.
pub fn parse_mtime(text: &str) -> Option<Timestamp> {
    let (seconds, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), ""));
    if !seconds.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let seconds = seconds.parse::<u32>().ok().filter(|seconds| *seconds > 0)?;
    let digits = fraction.bytes().chain([b'0'; 3]).take(3);
    let ms = digits.fold(0, |ms, digit| ms * 10 + u64::from(digit - b'0'));
    Some(Timestamp(u64::from(seconds) * 1000 + ms))
}

/// Implements [`Extended`] for records that hold a version at the given path of fields.
macro_rules! with_lineage {
    ($($type:ty: $($field:ident).+;)+) => {$(
        impl Extended for $type {
            type Extension = Lineage;

            fn extension(&self) -> &Lineage {
                &self.$($field).+
            }

            fn set_extension(&mut self, lineage: Lineage) {
                self.$($field).+ = lineage;
            }
        }
    )+};
}

with_lineage! {
    VersionRecord: lineage;
    TrashedVersion: version.lineage;
    LostVersion: version.lineage;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modification_times_are_decimal_seconds_that_sync_clients_accept() {
        for (text, ms) in [("1", 1000), (" 1700000000.5 ", 1_700_000_000_500), ("7.123456789", 7123)] {
            assert_eq!(parse_mtime(text), Some(Timestamp(ms)), "{text}");
        }
        for text in ["", "0", "0.9", "-5", "+5", "4294967296", "1e9", "1.2.3", "1,5", "2026-01-01", "1.é"] {
            assert_eq!(parse_mtime(text), None, "{text}");
        }
    }
}
