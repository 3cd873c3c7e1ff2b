//! Marks the keys at which a replica is ahead of its position in a peer's feed, so that reads of them can wait.
//!
//! A peer sends each version as it is now. If it has replaced or removed a version since, and the page ends before that
//! change, the key shows the effect of a write without the writes before it. So does a key at which the page brings a
//! version of a third site, before that site's own feed has.
//!
//! Invariant: the command that applies such a page marks the key. The mark goes with the page that has the later change.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId};

use crate::command::SiteChanges;
use crate::folders::events::is_event;
use crate::keys::{KEY_AHEAD, after, all, key, peer};
use crate::merge::{Dot, Taken};
use crate::overlay::Overlay;
use crate::query::{self, Found, ListPage, ListQuery, VersionPage, VersionQuery, each};
use crate::record::{BucketRecord, SentVersion};
use crate::shares::FORMAT_VERSION;
use crate::view::View;

/// The most leftover marks that one command removes.
const CLEARED_MAX: usize = 1000;

pub(crate) fn prefix_of(bucket: BucketId) -> Vec<u8> {
    key(KEY_AHEAD, &[&bucket.0.to_be_bytes()])
}

fn site_prefix(bucket: BucketId, site: SiteId) -> Vec<u8> {
    key(KEY_AHEAD, &[&bucket.0.to_be_bytes(), &site.0.to_be_bytes()])
}

/// A takeover raises the epoch, and so ends the wait for a site that is down.
fn epoch_prefix(bucket: BucketId, site: SiteId, epoch: u64) -> Vec<u8> {
    [site_prefix(bucket, site), epoch.to_be_bytes().to_vec()].concat()
}

fn first_rows(view: &dyn View, range: (Vec<u8>, Vec<u8>), max: usize) -> Found<Vec<Vec<u8>>> {
    let mut found = Vec::new();
    each(view, range, |row, _| {
        found.push(row.to_vec());
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Whether any key of the bucket has a mark for the changes of this site.
pub fn has_marks(view: &dyn View, bucket: BucketId, site: SiteId) -> Found<bool> {
    Ok(!first_rows(view, all(&site_prefix(bucket, site)), 1)?.is_empty())
}

/// Updates the marks for a page of the site `from`. `taken` is what this site had applied before the page.
pub(crate) fn note_page(
    bucket: &BucketRecord,
    from: SiteId,
    changes: &SiteChanges,
    taken: &Taken,
    rows: &Overlay<'_>,
) -> Found<()> {
    let Some(replication) = bucket.replication.as_ref().filter(|_| rows.format_version() >= FORMAT_VERSION)
    else {
        return Ok(());
    };
    // An earlier page, or one of another peer, may have brought a version from beyond this page.
    let has_caught_up = |key: &[u8]| -> Found<bool> {
        let newest = query::newest_version(rows, bucket.id, key)?;
        Ok(newest.is_none_or(|(order, _)| order.site != from || order.sequence <= changes.through))
    };
    if changes.versions.is_empty() {
        // The peer has nothing more. What is still marked was removed by a third site, or came with a comparison.
        let key_start = epoch_prefix(bucket.id, from, 0).len();
        for row in first_rows(rows, all(&site_prefix(bucket.id, from)), CLEARED_MAX)? {
            if has_caught_up(row.get(key_start..).unwrap_or_default())? {
                rows.delete(row);
            }
        }
        return Ok(());
    }
    let mut keys: BTreeMap<&Bytes, bool> = BTreeMap::new();
    for SentVersion { key, order, ended, version, .. } in
        changes.versions.iter().filter(|sent| !is_event(sent))
    {
        let dot = Dot::of(*order);
        let is_of_third_site = order.site != from && replication.includes(order.site);
        if is_of_third_site
            && version.is_some()
            && !taken.knows(dot)
            && rows.get(&peer(order.site))?.is_some()
        {
            rows.put_empty([&epoch_prefix(bucket.id, order.site, replication.epoch)[..], key].concat());
        }
        let is_later = match version {
            Some(_) => order.sequence > changes.through,
            None => !ended.contains(&dot) && !taken.knows(dot),
        };
        *keys.entry(key).or_default() |= order.site == from && is_later;
    }
    let (prefix, had_marks) =
        (epoch_prefix(bucket.id, from, replication.epoch), has_marks(rows, bucket.id, from)?);
    for (key, is_ahead) in keys {
        let row = [&prefix[..], key].concat();
        if is_ahead {
            rows.put_empty(row);
        } else if had_marks && rows.get(&row)?.is_some() && has_caught_up(key)? {
            rows.delete(row);
        }
    }
    Ok(())
}

/// The prefixes of the marks that count. Those of a site that no longer has the bucket do not.
fn live_prefixes(view: &dyn View, bucket: BucketId) -> Found<Vec<Vec<u8>>> {
    if first_rows(view, all(&prefix_of(bucket)), 1)?.is_empty() {
        return Ok(Vec::new());
    }
    let Some(replication) = query::bucket_by_id(view, bucket)?.and_then(|it| it.replication) else {
        return Ok(Vec::new());
    };
    Ok(replication.sites.iter().map(|site| epoch_prefix(bucket, *site, replication.epoch)).collect())
}

pub fn is_ahead(view: &dyn View, bucket: BucketId, key: &[u8]) -> Found<bool> {
    for prefix in live_prefixes(view, bucket)? {
        if view.get(&[&prefix[..], key].concat())?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The range of keys that one page of a listing stands for.
pub struct Listed<'a> {
    prefix: &'a [u8],
    delimiter: &'a [u8],
    after: &'a [u8],
    /// `None` if no page follows.
    last: Option<&'a [u8]>,
    common_prefixes: &'a [Bytes],
}

impl<'a> Listed<'a> {
    pub fn objects<T>(query: &'a ListQuery, page: &'a ListPage<T>) -> Self {
        let ListQuery { prefix, delimiter, after, .. } = query;
        let last = page.truncated.then_some(&page.last[..]);
        Self { prefix, delimiter, after, last, common_prefixes: &page.common_prefixes }
    }

    pub fn versions(query: &'a VersionQuery, page: &'a VersionPage) -> Self {
        let VersionQuery { prefix, delimiter, after, .. } = query;
        let last = page.next.as_ref().map(|(key, _)| &key[..]);
        Self { prefix, delimiter, after, last, common_prefixes: &page.common_prefixes }
    }

    /// Whether the page shows or omits a marked key. A listed folder stands for the marked keys in it.
    pub fn is_ahead(&self, view: &dyn View, bucket: BucketId) -> Found<bool> {
        for table in live_prefixes(view, bucket)? {
            let (first, end) = all(&[&table[..], self.prefix].concat());
            let mut start = first.max([&table[..], self.after, &[0]].concat());
            while start < end
                && let Some(row) = first_rows(view, (start, end.clone()), 1)?.pop()
            {
                let key = row.get(table.len()..).unwrap_or_default();
                let folder = self.folder_of(key);
                if self.last.is_some_and(|last| folder.unwrap_or(key) > last) {
                    break;
                }
                let is_listed = |folder: &&[u8]| {
                    *folder <= self.after || self.common_prefixes.iter().any(|it| it == folder)
                };
                let Some(folder) = folder.filter(is_listed) else { return Ok(true) };
                start = after(&[&table[..], folder].concat());
            }
        }
        Ok(false)
    }

    /// The common prefix under which the listing would show this key.
    fn folder_of<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let rest = key.get(self.prefix.len()..).filter(|_| !self.delimiter.is_empty())?;
        let position = rest.windows(self.delimiter.len()).position(|part| part == self.delimiter)?;
        key.get(..self.prefix.len() + position + self.delimiter.len())
    }
}
