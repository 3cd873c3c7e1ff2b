//! What the scrub has found on each drive. It is kept in the metadata, so it follows a disk to another node.

use std::collections::BTreeMap;

use mucura_metadata::{ExecuteError, Record, Version, View, decode, drives, progress};
use mucura_types::{DriveId, NodeId, StoreId};
use serde::{Deserialize, Serialize};

use super::Scrubber;
use crate::error::StoreError;
use crate::shards::DriveRef;
use crate::store::Store;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveScrub {
    store: StoreId,
    /// When the scrub first met this disk, in milliseconds since 1970.
    pub first_seen_ms: u64,
    pub completed_ms: Option<u64>,
    /// The corrupt and missing shards that all passes have found on this disk.
    pub corrupt_shards: u64,
}

impl Record for DriveScrub {
    const NAME: &str = "scrub of a drive";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

fn note_name(drive: DriveId) -> String {
    format!("scrub of drive {drive}")
}

fn scrub_of(
    view: &dyn View,
    DriveRef { drive, store }: DriveRef,
) -> Result<Option<DriveScrub>, ExecuteError> {
    let saved = progress(view, &note_name(drive))?.and_then(|bytes| decode::<DriveScrub>(&bytes).ok());
    Ok(saved.filter(|saved| saved.store == store))
}

impl Store {
    /// The results for the drives of one node, or of all.
    pub async fn drive_scrubs(
        &self,
        node: Option<NodeId>,
    ) -> Result<BTreeMap<DriveId, DriveScrub>, StoreError> {
        let read = move |view: &dyn View| {
            let mut all = BTreeMap::new();
            for (drive, record) in
                drives(view)?.into_iter().filter(|(_, it)| node.is_none_or(|node| node == it.node))
            {
                all.extend(
                    scrub_of(view, DriveRef { drive, store: record.store })?.map(|scrub| (drive, scrub)),
                );
            }
            Ok(all)
        };
        self.metadata().read(read).await
    }
}

impl Scrubber {
    /// Changes or creates the results of a drive. If that fails, the drive's last scrub only seems older than it is.
    pub(super) async fn record(&self, drive: DriveRef, change: impl FnOnce(&mut DriveScrub)) {
        let Ok(saved) = self.metadata.read(move |view| scrub_of(view, drive)).await else { return };
        let first_seen_ms = self.metadata.clock.now_ms();
        let mut scrub = saved.unwrap_or(DriveScrub {
            store: drive.store,
            first_seen_ms,
            completed_ms: None,
            corrupt_shards: 0,
        });
        change(&mut scrub);
        if saved != Some(scrub) {
            self.save(note_name(drive.drive), &scrub).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_results_keep_their_meaning() {
        mucura_recorded::replay!("store", Postcard: DriveScrub);
    }
}
