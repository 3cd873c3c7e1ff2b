//! Tells how far a site has come with its own changes, and whether another one has applied them.

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::replication::{count_changes, scope};
use super::{Found, bucket_by_id, followed_directory, last_directory_change, site_clock};
use crate::accounts::{followed_entries, has_entries_between};
use crate::record::Scope;
use crate::shares::last_change;
use crate::view::View;

/// The last changes that a site has made to its directory, its account entries and some buckets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastChanges {
    directory: u64,
    entries: u64,
    buckets: Vec<(BucketId, u64)>,
    /// The last changes of third sites that it has applied to those buckets, if the other site must have them too.
    of_third_sites: Vec<(BucketId, SiteId, u64)>,
}

impl LastChanges {
    pub fn read(view: &dyn View, buckets: &[BucketId]) -> Found<Self> {
        let end = site_clock(view)?.sequence;
        let of_bucket = |id: &BucketId| {
            let feed = Scope::Bucket(*id);
            let has_later = |number| Ok(count_changes(view, feed, number, 1)? > 0);
            Ok((*id, last_number(scope(view, feed)?.trimmed, end, has_later)?))
        };
        Ok(Self {
            directory: last_directory_change(view)?,
            entries: last_number(0, end, |number| has_entries_between(view, number, end))?,
            buckets: buckets.iter().map(of_bucket).collect::<Found<_>>()?,
            of_third_sites: Vec::new(),
        })
    }

    /// Adds what this site has applied from all sites but these two.
    pub fn with_third_sites(mut self, view: &dyn View, pair: [SiteId; 2]) -> Found<Self> {
        for id in self.buckets() {
            let sites = bucket_by_id(view, id)?.and_then(|bucket| bucket.replication).map(|it| it.sites);
            let context = scope(view, Scope::Bucket(id))?.context;
            for site in sites.into_iter().flatten().filter(|site| !pair.contains(site)) {
                self.of_third_sites.push((id, site, last_change(view, id, site, context.last(site))?));
            }
        }
        Ok(self)
    }

    pub fn buckets(&self) -> Vec<BucketId> {
        self.buckets.iter().map(|(id, _)| *id).collect()
    }

    /// Whether this site has applied these changes of the site `from`.
    pub fn are_applied(&self, view: &dyn View, from: SiteId) -> Found<bool> {
        let own = self.buckets.iter().map(|(id, last)| (*id, from, *last));
        for (id, site, last) in own.chain(self.of_third_sites.iter().copied()) {
            if scope(view, Scope::Bucket(id))?.context.last(site) < last {
                return Ok(false);
            }
        }
        let directory = followed_directory(view, from)?.filter(|it| it.next.is_none());
        Ok(directory.is_some_and(|it| it.through >= self.directory)
            && followed_entries(view, from)?.unwrap_or(0) >= self.entries)
    }
}

/// The last number in a table, or `first` if it has no later one. A view cannot be read backwards, so this bisects.
fn last_number(mut first: u64, mut end: u64, has_later: impl Fn(u64) -> Found<bool>) -> Found<u64> {
    while first < end {
        let middle = first.midpoint(end);
        if has_later(middle)? { first = middle + 1 } else { end = middle }
    }
    Ok(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bisecting_finds_the_last_number_or_the_lower_bound() {
        for (last, expected) in [(0, 5), (5, 5), (6, 6), (77, 77), (u64::MAX, u64::MAX)] {
            assert_eq!(last_number(5, u64::MAX, |number| Ok(last > number)).unwrap(), expected);
        }
    }
}
