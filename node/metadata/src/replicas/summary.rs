//! Lets a download learn its replication status from one record for each peer.
//!
//! Invariant: the record is a copy of the peer's acknowledgement. It exists only while that peer reports no gaps in the
//! bucket, this site knows of no damage in it, and it has no keeper.

use mucura_types::{BucketId, SiteId};

use super::{FORMAT_VERSION, damage, gaps};
use crate::keeping::keeping;
use crate::keys;
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{Acknowledged, Scope};
use crate::view::View;

fn key_of(bucket: BucketId, peer: SiteId) -> Vec<u8> {
    [keys::acknowledged(Scope::Bucket(bucket), peer), vec![1]].concat()
}

pub(super) fn summary(view: &dyn View, bucket: BucketId, peer: SiteId) -> Found<Option<Acknowledged>> {
    get(view, &key_of(bucket, peer))
}

pub(super) fn remove(bucket: BucketId, peer: SiteId, rows: &Overlay<'_>) {
    rows.delete(key_of(bucket, peer));
}

/// Must follow every change of an acknowledgement or of a peer's gaps.
pub(crate) fn update_summary(bucket: BucketId, peer: SiteId, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() >= FORMAT_VERSION {
        let is_plain = !gaps::exist(rows, peer, bucket)?
            && !damage::exists(rows, bucket, None)?
            && keeping(rows, bucket)?.is_none();
        match get::<Acknowledged>(rows, &keys::acknowledged(Scope::Bucket(bucket), peer))? {
            Some(acknowledged) if is_plain => rows.put(key_of(bucket, peer), &acknowledged),
            _ => remove(bucket, peer, rows),
        }
    }
    Ok(())
}

/// Must follow every change of a bucket's damage.
pub(crate) fn update_all(bucket: BucketId, rows: &Overlay<'_>) -> Found<()> {
    query::peers(rows)?.into_keys().try_for_each(|peer| update_summary(bucket, peer, rows))
}
