//! Counts a chunked upload with its announced size from its beginning, so that uploads cannot starve each other.
//!
//! Invariant: only one upload in a bucket is credited with the file that it will replace, and its completion is checked
//! against the quota. Otherwise many uploads could claim the space of one file.

use mucura_types::{BucketId, WriteId};
use serde::{Deserialize, Serialize};

use super::check::replaced_bytes;
use super::keys;
use super::record::UploadUsage;
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::UploadRecord;
use crate::view::View;

/// The format version from which uploads can reserve space.
pub const RESERVATIONS_FORMAT_VERSION: u32 = 15;
/// The stored header in which a new upload announces its size. No client can set it, and no response has it.
pub const RESERVED_BYTES: &str = "x-amz-:reserved";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reservation {
    bytes: u64,
    credit: u64,
}

impl Reservation {
    /// The default for an upload that has reserved nothing.
    pub(super) fn of(view: &dyn View, upload: WriteId) -> Found<Self> {
        Ok(get(view, &keys::reservation(upload))?.unwrap_or_default())
    }

    /// The bytes that count for the upload while its parts have this size.
    pub(super) fn counted(self, parts_bytes: u64) -> u64 {
        parts_bytes.max(self.bytes).saturating_sub(self.credit)
    }

    pub(super) fn has_credit(self) -> bool {
        self.credit > 0
    }

    pub(super) fn begin(
        (bucket, key): (BucketId, &[u8]),
        (upload, record): (WriteId, &UploadRecord),
        rows: &Overlay<'_>,
    ) -> Found<Self> {
        let announced = record.attributes.headers.iter().find(|(name, _)| name == RESERVED_BYTES);
        let bytes = announced.and_then(|(_, bytes)| bytes.parse::<u64>().ok());
        let Some(bytes) =
            bytes.filter(|bytes| *bytes > 0 && rows.format_version() >= RESERVATIONS_FORMAT_VERSION)
        else {
            return Ok(Self::default());
        };
        let credit = match query::bucket_by_id(rows, bucket)? {
            Some(record) if rows.get(&keys::credited_upload(bucket))?.is_none() => {
                replaced_bytes(rows, &record, key)?.min(bytes)
            }
            _ => 0,
        };
        if credit > 0 {
            rows.put_empty(keys::credited_upload(bucket));
        }
        rows.put(keys::reservation(upload), &Self { bytes, credit });
        Ok(Self { bytes, credit })
    }

    pub(super) fn end(self, bucket: BucketId, upload: WriteId, rows: &Overlay<'_>) {
        if self != Self::default() {
            rows.delete(keys::reservation(upload));
        }
        if self.has_credit() {
            rows.delete(keys::credited_upload(bucket));
        }
    }
}

/// The bytes that an upload has reserved, and that its parts do not use yet.
pub fn unused_reservation(view: &dyn View, upload: WriteId) -> Found<u64> {
    let reserved = Reservation::of(view, upload)?.bytes;
    if reserved == 0 {
        return Ok(0);
    }
    Ok(reserved.saturating_sub(get::<UploadUsage>(view, &keys::upload(upload))?.map_or(0, |it| it.bytes)))
}
