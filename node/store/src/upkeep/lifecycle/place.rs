//! How far a pass of the lifecycle rules came, as the metadata notes it.

use mucura_metadata::{Record, Version};
use mucura_types::{Order, Timestamp};
use serde::{Deserialize, Serialize};

use crate::work::walk;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Progress {
    /// No pass is under way. Times are in milliseconds since 1970.
    Done {
        begun_ms: u64,
        ended_ms: u64,
        /// How many rows the pass read. The next one expects about as many.
        looked: u64,
    },
    /// A pass is under way.
    At {
        begun_ms: u64,
        /// How many rows it has read so far.
        looked: u64,
        /// How many rows the pass before it read.
        expected: Option<u64>,
        place: Place,
    },
}

impl Record for Progress {
    const NAME: &str = "lifecycle progress";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

/// Where the next page of a pass begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    pub(super) walk: walk::Place,
    /// What is known of the versions already visited, if the walk stopped between two versions of one key.
    pub(super) newer: Option<NewerVersions>,
}

/// What is known of the versions of a key that a pass has visited already.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NewerVersions {
    /// When the last visited version was written. Since then the next older one is noncurrent.
    pub(super) modified: Timestamp,
    /// The last visited version that no rule deletes.
    pub(super) stays: Order,
    /// How many of the visited noncurrent versions no rule deletes. Only these count as the newer versions
    /// that a rule keeps.
    pub(super) noncurrent: u32,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::work::walk::Within;
    use bytes::Bytes;
    use mucura_metadata::{decode, encode};
    use mucura_types::{BucketId, HybridTime, SiteId};
    use proptest::prelude::*;

    /// The most bytes that the metadata takes as the progress of a work.
    const PLACE_BYTES_MAX: usize = 2048;

    proptest! {
        #[test]
        fn how_far_it_came_is_read_back_and_fits(key in prop::collection::vec(any::<u8>(), 0..1025), time: u64) {
            let order = Order { time: HybridTime(time), site: SiteId(9), sequence: (1 << 48) - 1 };
            let within = Within::Versions { id: BucketId(u64::MAX), after: Some((Bytes::from(key), order)) };
            let walk = walk::Place { bucket: "b".repeat(63), within };
            let newer = NewerVersions { modified: Timestamp(time), stays: order, noncurrent: u32::MAX };
            let place = Place { walk, newer: Some(newer) };
            let progress = Progress::At { begun_ms: u64::MAX, looked: u64::MAX, expected: Some(u64::MAX), place };
            let bytes = encode(&progress, 1);
            prop_assert!(bytes.len() <= PLACE_BYTES_MAX);
            prop_assert_eq!(decode::<Progress>(&bytes).unwrap(), progress);
        }
    }
}
