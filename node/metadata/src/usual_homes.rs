//! Remembers the site to which a failback returns a bucket, after a switchover or a takeover.
//!
//! The record is an account entry, so it reaches all peers and survives a rebuild. It counts only for the move that it
//! describes: once an operator moves the bucket by itself, its new home is the usual one.

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use crate::accounts::{Kind, Value, entries_named, indexed, put_own, site_subject};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::Replication;
use crate::site_clock::Stamps;
use crate::stewards::FORMAT_VERSION;
use crate::view::View;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsualHome {
    site: SiteId,
    /// The epoch and the home that the bucket has after the move.
    after_move: (u64, SiteId),
}

pub fn usual_home(view: &dyn View, bucket: BucketId, replication: &Replication) -> Found<SiteId> {
    let entries = indexed(view, Kind::UsualHome, Some(&bucket.0.to_string()))?;
    let usual = entries.iter().find_map(|entry| match entry.value() {
        Some(Value::UsualHome(it)) if it.after_move == (replication.epoch, replication.home) => Some(it.site),
        _ => None,
    });
    Ok(usual.filter(|site| replication.sites.contains(site)).unwrap_or(replication.home))
}

/// Records that the next move of a bucket's home goes to `to`, and whether it is temporary.
pub(crate) fn note_move(
    bucket: BucketId,
    to: SiteId,
    is_temporary: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let replication = query::bucket_by_id(rows, bucket)?.and_then(|bucket| bucket.replication);
    let Some(replication) = replication.filter(|it| it.home != to && rows.format_version() >= FORMAT_VERSION)
    else {
        return Ok(());
    };
    let (subject, name) = (site_subject(stamps.site()), bucket.0.to_string());
    let old = entries_named(rows, subject, Kind::UsualHome, &name)?.pop();
    let version = old.map_or(0, |old| old.record.version.saturating_add(1)).max(stamps.timestamp().0);
    let site = if is_temporary { usual_home(rows, bucket, &replication)? } else { to };
    let value = Value::UsualHome(UsualHome { site, after_move: (replication.epoch + 1, to) });
    put_own(subject, &name, (value, version), stamps, rows)
}
