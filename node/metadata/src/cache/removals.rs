//! Keeps the data of a deleted version while another site may still bring it back with a lock.
//!
//! That site has the data too, but may lose its shards, and every other copy may have been dropped. So in a bucket with a
//! keeper and Object Lock, the trash waits until all sites have applied the deletion. A site acknowledges that only after it
//! has sent its own changes.

use mucura_types::{BucketId, PlantedBug, SiteId, WriteId, is_planted};
use serde::{Deserialize, Serialize};

use super::keys;
use crate::keeping::{FORMAT_VERSION, keeping};
use crate::merge::Context;
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{Body, Scope};
use crate::site_clock::Stamps;
use crate::view::View;

/// The changes that this site had applied when it removed a version.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Removal(Context);

/// Whether the trash of this bucket waits for the acknowledgements of all sites.
pub fn watches_removals(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(keeping(view, bucket)?.is_some()
        && query::bucket_by_id(view, bucket)?.is_some_and(|it| it.lock.is_some()))
}

pub(super) fn note(bucket: BucketId, body: WriteId, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if is_planted(PlantedBug::RemovalNotWatched) {
        return Ok(());
    }
    if !watches_removals(rows, bucket)? {
        return Ok(());
    }
    let scope = query::scope(rows, Scope::Bucket(bucket))?;
    let mut applied = scope.context;
    if let Some(comparison) = scope.comparison {
        applied.merge(&comparison.floor);
        applied.raise(comparison.with, comparison.through);
    }
    applied.raise(stamps.site(), stamps.clock().sequence);
    rows.put(keys::removal(body), &Removal(applied));
    Ok(())
}

pub(super) fn forget(body: WriteId, rows: &Overlay<'_>) -> Found<()> {
    if rows.get(&keys::removal(body))?.is_some() {
        rows.delete(keys::removal(body));
    }
    Ok(())
}

/// Whether a site other than `own` may have locked the version whose body this is before it heard of its removal.
pub(crate) fn may_return(bucket: BucketId, body: &Body, own: SiteId, rows: &Overlay<'_>) -> Found<bool> {
    let Some(body) = body.write().filter(|_| rows.format_version() >= FORMAT_VERSION) else {
        return Ok(false);
    };
    let Some(Removal(applied)) = get(rows, &keys::removal(body))? else { return Ok(false) };
    let Some(record) = query::bucket_by_id(rows, bucket)? else { return Ok(false) };
    let sites = query::accepting_sites(rows, &record)?;
    for &peer in sites.iter().filter(|site| **site != own) {
        let known = query::acknowledged(rows, Scope::Bucket(bucket), peer)?.context;
        if sites.iter().any(|&site| site != peer && known.last(site) < applied.last(site)) {
            return Ok(true);
        }
    }
    Ok(false)
}
