//! Finds the last change that another site has made to a bucket, so that a share waits for no later position of that site.
//!
//! A site numbers the changes of all its buckets in one sequence. Two peers that have the same changes of a bucket are
//! therefore usually at different positions, and the one that is behind can advance only while that site is reachable.

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::{FORMAT_VERSION, keys};
use crate::command::TakeChanges;
use crate::merge::Context;
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::record::{BucketRecord, Scope, ScopeRecord};
use crate::stewards::statement_of;
use crate::view::View;

/// A site has not changed the bucket after the number `after`, up to and including `through`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IdleRange {
    after: u64,
    through: u64,
}

/// The context that the site `own` acknowledges to its peers. Its own entry is at or after its last change of the bucket.
/// That entry is left out while the feed has records, and if there is no second peer that could wait for this site.
pub fn acknowledged_context(
    view: &dyn View,
    (bucket, scope): (BucketId, &ScopeRecord),
    own: SiteId,
    peer_count: usize,
) -> Found<Context> {
    let mut context = Context::default();
    scope.context.iter().filter(|(site, _)| *site != own).for_each(|(site, last)| context.raise(site, last));
    if peer_count > 1
        && scope.lost_through == 0
        && query::changes_through(view, Scope::Bucket(bucket), u64::MAX, 1)?.is_empty()
    {
        context.raise(own, scope.trimmed.max(scope.context.last(own)));
    }
    Ok(context)
}

/// Only a third site can be behind the one that writes an anchor.
fn has_third_site(bucket: &BucketRecord) -> bool {
    bucket.replication.as_ref().is_some_and(|replication| replication.sites.len() > 2)
}

/// The sender's last change, if it has stated that. Before format version 15, its own entry means something else.
fn stated_last_change(view: &dyn View, take: &TakeChanges) -> Found<Option<u64>> {
    match take.acknowledged.as_ref().map(|it| it.context.last(take.from)) {
        None | Some(0) => Ok(None),
        Some(last) => Ok(statement_of(view, take.from)?.map(|_| last)),
    }
}

/// The earliest position that is known to have all changes of the bucket that `site` has made up to `position`.
pub(crate) fn last_change(view: &dyn View, bucket: BucketId, site: SiteId, position: u64) -> Found<u64> {
    let range = get::<IdleRange>(view, &keys::idle_range(bucket, site))?;
    Ok(range.filter(|range| position <= range.through).map_or(position, |range| range.after.min(position)))
}

/// Whether a page without versions brings this site to the sender's last change, or tells it which one that is.
pub fn reveals_last_change(view: &dyn View, take: &TakeChanges) -> Found<bool> {
    let Some(stated) = stated_last_change(view, take)? else { return Ok(false) };
    let position = take.changes.after;
    let is_new = position < stated || last_change(view, take.bucket, take.from, position)? > stated;
    Ok(is_new && query::bucket_by_id(view, take.bucket)?.is_some_and(|bucket| has_third_site(&bucket)))
}

/// Records what a page without versions says about its sender. It must end at or after this site's position.
pub(crate) fn note_idle(bucket: &BucketRecord, take: &TakeChanges, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() >= FORMAT_VERSION && has_third_site(bucket) {
        let known = last_change(rows, bucket.id, take.from, take.changes.after)?;
        let after = stated_last_change(rows, take)?.map_or(known, |stated| stated.min(known));
        rows.put(keys::idle_range(bucket.id, take.from), &IdleRange { after, through: take.changes.through });
    }
    Ok(())
}
