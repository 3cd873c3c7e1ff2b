//! Keeps the feed of changes for other sites as long as they need it, and no longer.

use mucura_types::{BucketId, SiteId};

use crate::decide::Decided;
use crate::execute::ExecuteError;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{Replication, Scope, ScopeRecord};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::{keys, shares, stewards};

/// The most rows of the feed that one command removes.
const TRIMMED_MAX: usize = 4000;

/// Notes that other sites share a bucket from now on.
pub(super) fn change_sites(
    bucket: BucketId,
    before: Option<&Replication>,
    after: &Replication,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let scope = Scope::Bucket(bucket);
    let mut record = query::scope(rows, scope)?;
    let had_peers = before.is_some_and(Replication::has_peers);
    let lost_one = before.is_some_and(|before| before.sites.iter().any(|site| !after.sites.contains(site)));
    if !had_peers || lost_one {
        // What was done without peers is not in the feed, and nobody else tells what a lost site did: the others compare the
        // bucket, also those that have taken the last change.
        record.trimmed = stamps.end_change();
    }
    // A comparison with a site that is gone would never end.
    record.comparison = record.comparison.filter(|under_way| after.sites.contains(&under_way.with));
    let waited = !record.to_compare.is_empty();
    record.to_compare.retain(|site| after.sites.contains(site));
    if !after.has_peers() || (waited && record.to_compare.is_empty()) {
        // What is here by now is all that there is.
        shares::suspend_after_rollback((bucket, &record), 0, stamps, rows)?;
        record.found_all(stamps);
    }
    rows.put(keys::scope(scope), &record);
    if before.is_none_or(|before| before.sites != after.sites) {
        crate::keeping::note_sites(bucket, after, stamps.site(), rows)?;
    }
    Ok(())
}

/// Notes up to which change a peer has taken this site's directory.
pub(super) fn acknowledge_directory(
    peer: SiteId,
    through: u64,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let scope = Scope::Directory;
    let mut known = query::acknowledged(rows, scope, peer)?;
    known.context.raise(stamps.site(), through);
    rows.put(keys::acknowledged(scope, peer), &known);
    let mut record = query::scope(rows, scope)?;
    // A merge needs to know what this site has changed as the steward.
    let is_merging = stewards::moved(rows)?.values().any(|it| !it.unmerged.is_empty());
    if !is_merging && trim(scope, &mut record, query::peers(rows)?.into_keys(), stamps, rows)? {
        rows.put(keys::scope(scope), &record);
    }
    Ok(())
}

/// Removes the oldest rows of a feed that has become too long.
pub(crate) fn trim_feed(scope: Scope, through: u64, rows: &Overlay<'_>) -> Decided<Completion> {
    let mut record = query::scope(rows, scope)?;
    if !trim_through(scope, &mut record, through, rows)? {
        return Ok(Completion::Done);
    }
    rows.put(keys::scope(scope), &record);
    Ok(if record.trimmed < through { Completion::More } else { Completion::Done })
}

/// Removes the rows of a feed that all other sites have taken. Tells whether there were any.
pub(super) fn trim(
    scope: Scope,
    record: &mut ScopeRecord,
    sites: impl Iterator<Item = SiteId>,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Result<bool, ExecuteError> {
    let mut taken_by_all = u64::MAX;
    for site in sites.filter(|site| *site != stamps.site()) {
        taken_by_all = taken_by_all.min(query::acknowledged(rows, scope, site)?.context.last(stamps.site()));
    }
    trim_through(scope, record, taken_by_all, rows)
}

fn trim_through(
    scope: Scope,
    record: &mut ScopeRecord,
    through: u64,
    rows: &Overlay<'_>,
) -> Result<bool, ExecuteError> {
    let gone = query::changes_through(rows, scope, through, TRIMMED_MAX)?;
    gone.iter().for_each(|number| rows.delete(keys::change(scope, *number)));
    // Rows may be left from before a time in which no other site followed, and nothing was noted.
    record.trimmed = gone.last().map_or(record.trimmed, |last| record.trimmed.max(*last));
    Ok(!gone.is_empty())
}
