//! Finds the files that another site's renames have replaced. Each counts for the limit on deletions.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp};

use super::exchange::BRAKE_MS;
use crate::merge::Dot;
use crate::query::{self, Found};
use crate::record::VersionRecord;
use crate::rename::versions_with_body;
use crate::view::View;

/// The key of each replaced file, by the change that stored its data.
#[derive(Default)]
pub(super) struct ReplacedFiles(BTreeMap<Dot, Bytes>);

impl ReplacedFiles {
    /// Compares a version that arrives at a key with the newest one there.
    pub(super) fn note(&mut self, key: &Bytes, mut versions: [(Order, &VersionRecord); 2], now: Timestamp) {
        versions.sort_by_key(|(order, _)| *order);
        let [(old_order, old), (new_order, new)] = versions;
        let are_files = !old.summary.delete_marker && !new.summary.delete_marker;
        let is_other_file = new.lineage.renamed.is_some() && new.file(new_order) != old.file(old_order);
        // A program that saves its state through a temporary name writes each version after it has renamed the last.
        let is_update =
            new.content_written() >= old.arrived() && now.since_ms(old.content_written()) <= BRAKE_MS;
        if are_files && is_other_file && !is_update {
            self.0.insert(old.body_of(old_order), key.clone());
        }
    }

    /// How many of the files are current under no name, apart from those at keys that are `counted` already.
    pub(super) fn count(&self, bucket: BucketId, counted: &BTreeSet<Bytes>, view: &dyn View) -> Found<u64> {
        let mut count = 0;
        for (body_of, _) in self.0.iter().filter(|(_, key)| !counted.contains(*key)) {
            let mut is_current = false;
            for place in versions_with_body(view, bucket, *body_of)? {
                is_current |= query::current_version(view, bucket, &place.key)?
                    .is_some_and(|(order, _)| order == place.order);
            }
            count += u64::from(!is_current);
        }
        Ok(count)
    }
}
