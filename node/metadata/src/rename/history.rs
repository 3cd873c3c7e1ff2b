//! Follows the versions of a file through its earlier names.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;

use mucura_types::{BucketId, Order};

use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::query::{Found, ListedVersion, each_version};
use crate::record::{VersionPlace, VersionRecord};
use crate::view::View;

/// The most versions that one query reads, including those of the key itself.
const READ_MAX: usize = 2000;

/// The versions that the files at `key` have left under their earlier names, the newest first.
pub fn earlier_versions(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
) -> Found<Vec<ListedVersion<VersionRecord>>> {
    let mut walk = Walk { view, bucket, budget: READ_MAX, seen: BTreeSet::new(), links: VecDeque::new() };
    walk.visit(key, None, |_, _| ControlFlow::Continue(()))?;
    let mut found = Vec::new();
    while let Some(VersionPlace { key: name, order }) = walk.links.pop_front() {
        let mut has_version = false;
        // Sites that renamed the file concurrently each added a marker. A marker further down ends the file's history.
        walk.visit(&name, Some(order), |order, version| {
            if version.summary.delete_marker {
                return if has_version { ControlFlow::Break(()) } else { ControlFlow::Continue(()) };
            }
            has_version = true;
            if name != key {
                found.push(ListedVersion {
                    key: name.clone(),
                    order,
                    newest: false,
                    version: version.clone(),
                });
            }
            ControlFlow::Continue(())
        })?;
    }
    found.sort_by_key(|listed| std::cmp::Reverse((listed.version.summary.modified, listed.order)));
    found.dedup_by_key(|listed| listed.order);
    Ok(found)
}

struct Walk<'a> {
    view: &'a dyn View,
    bucket: BucketId,
    budget: usize,
    /// The markers that were put into `links`.
    seen: BTreeSet<Order>,
    links: VecDeque<VersionPlace>,
}

impl Walk<'_> {
    /// Visits the versions of a key from `start` down, and collects the links of those that `visit` goes past.
    fn visit(
        &mut self,
        key: &[u8],
        start: Option<Order>,
        mut visit: impl FnMut(Order, &VersionRecord) -> ControlFlow<()>,
    ) -> Found<()> {
        let (first, end) = keys::all(&keys::versions_of(VersionTable::Current, self.bucket, key));
        let row = |order| keys::version(VersionTable::Current, self.bucket, key, order).to_vec();
        each_version(self.view, (start.map_or(first, row), end), |row, value| {
            let (_, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
            let version: VersionRecord = decode(value)?;
            if self.budget == 0 || visit(order, &version).is_break() {
                return Ok(ControlFlow::Break(()));
            }
            self.budget -= 1;
            // The link of a marker at the key itself belongs to the file that has left.
            let is_own = start.is_some() || !version.summary.delete_marker;
            if let Some(link) = version.lineage.renamed.and_then(|renamed| renamed.history)
                && is_own
                && self.seen.insert(link.order)
            {
                self.links.push_back(link);
            }
            Ok(ControlFlow::Continue(()))
        })
    }
}
