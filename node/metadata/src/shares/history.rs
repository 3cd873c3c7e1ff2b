//! Decides which versions of a key a share opens.

use std::ops::ControlFlow;

use mucura_types::{BucketId, Order, PlantedBug, is_planted};

use super::anchor::Opening;
use crate::query::{Found, current_version, visit_versions};
use crate::record::VersionRecord;
use crate::view::View;

/// The most old versions that count as the history of a file.
const HISTORY_MAX: usize = 1000;

/// The file that a key has now.
#[derive(Clone, Copy, Debug)]
pub struct CurrentFile {
    newest: Order,
    /// Its history ends at a delete marker or at another file, because a concurrent upload can continue a file that
    /// its owner has removed or replaced.
    oldest: Order,
}

impl CurrentFile {
    pub fn read(view: &dyn View, bucket: BucketId, key: &[u8]) -> Found<Option<Self>> {
        let Some((newest, version)) = current_version(view, bucket, key)? else { return Ok(None) };
        let (mut oldest, mut count) = (newest, 0);
        visit_versions(view, bucket, Some((key, newest)), |older| {
            let is_same_file = older.key == key && older.version.file(older.order) == version.file(newest);
            if !is_same_file || older.version.summary.delete_marker || count == HISTORY_MAX {
                return ControlFlow::Break(());
            }
            (oldest, count) = (older.order, count + 1);
            ControlFlow::Continue(())
        })?;
        Ok(Some(Self { newest, oldest }))
    }
}

impl Opening {
    /// Whether a share that is in force opens a version under its path.
    pub fn opens(&self, (order, version): (Order, &VersionRecord), current: Option<CurrentFile>) -> bool {
        if is_planted(PlantedBug::ShareOpensAllHistory) {
            return true;
        }
        // The share's maker may never have seen the earlier versions of other sites.
        let was_known = self.change.is_none_or(|change| change.site == order.site);
        let is_history = |file: CurrentFile| was_known && order >= file.oldest;
        self.precedes((order, version))
            || current.is_some_and(|file| order == file.newest || (!self.has_moved && is_history(file)))
    }
}
