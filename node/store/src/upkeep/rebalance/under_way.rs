//! The chunks whose shards are on their way to other drives, with a limit for each of these drives.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mucura_types::{ChunkId, DriveId};
use tokio::time::Instant;

use crate::site::chunk_records::PAGE;

/// Chunks that may be on their way to one drive. Repair takes them in any order, so this is also how many may come
/// before a more endangered one.
const PER_DRIVE_MAX: usize = 256;
/// The same for all drives together. Every node reads the records of all of them.
const TOTAL_MAX: usize = 16_384;
/// A drive at which no shard has arrived for this long no longer holds up the others.
const STALLED_AFTER: Duration = Duration::from_secs(20);
/// The most chunks that are no longer waited for, and whose arrival still counts as progress.
const LATE_MAX: usize = 1 << 20;

/// Whether another chunk can be sent on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Admission {
    Now,
    /// A drive has enough to do, and makes progress.
    Soon,
    Stalled,
}

#[derive(Default)]
pub(super) struct UnderWay {
    /// The drives that get shards of each chunk, and until when the chunk is waited for.
    chunks: BTreeMap<ChunkId, (Vec<DriveId>, Instant)>,
    /// How many chunks each drive waits for, and when it last made progress.
    drives: BTreeMap<DriveId, (usize, Instant)>,
    /// The chunks that are no longer waited for. If they were never counted, slow repair would show far too much time left.
    late: VecDeque<ChunkId>,
}

impl UnderWay {
    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub(super) fn admission(&self, drive: DriveId) -> Admission {
        match self.drives.get(&drive) {
            Some((count, progress)) if *count >= PER_DRIVE_MAX && progress.elapsed() >= STALLED_AFTER => {
                Admission::Stalled
            }
            Some((count, _)) if *count >= PER_DRIVE_MAX => Admission::Soon,
            _ if self.chunks.len() >= TOTAL_MAX => Admission::Soon,
            _ => Admission::Now,
        }
    }

    pub(super) fn add(&mut self, chunk: ChunkId, drives: Vec<DriveId>, patience: Duration) {
        self.remove(chunk, false);
        for drive in &drives {
            self.drives.entry(*drive).or_insert((0, Instant::now())).0 += 1;
        }
        self.chunks.insert(chunk, (drives, Instant::now() + patience));
    }

    pub(super) fn remove(&mut self, chunk: ChunkId, has_arrived: bool) {
        for drive in self.chunks.remove(&chunk).into_iter().flat_map(|(drives, _)| drives) {
            if let Some((count, progress)) = self.drives.remove(&drive).filter(|(count, _)| *count > 1) {
                self.drives.insert(drive, (count - 1, if has_arrived { Instant::now() } else { progress }));
            }
        }
    }

    pub(super) fn forget_late(&mut self) {
        self.late.clear();
    }

    /// The chunks whose arrival should be checked now.
    pub(super) fn to_check(&self) -> Vec<ChunkId> {
        self.chunks.keys().chain(self.late.iter().take(PAGE)).copied().collect()
    }

    /// Takes the result of that check. Returns whether any chunk is no longer waited for, although it has not arrived.
    pub(super) fn update(&mut self, arrived: &BTreeSet<ChunkId>, stuck: &BTreeSet<ChunkId>) -> bool {
        let checked: Vec<ChunkId> = self.late.drain(..self.late.len().min(PAGE)).collect();
        self.late.extend(checked.into_iter().filter(|chunk| !arrived.contains(chunk)));
        arrived.iter().for_each(|chunk| self.remove(*chunk, true));
        let is_late = |(chunk, (_, until)): &(&ChunkId, &(_, Instant))| {
            stuck.contains(chunk) || *until <= Instant::now()
        };
        let late: Vec<ChunkId> = self.chunks.iter().filter(is_late).map(|(chunk, _)| *chunk).collect();
        late.iter().for_each(|chunk| self.remove(*chunk, false));
        self.late.extend(&late);
        self.late.truncate(LATE_MAX);
        !late.is_empty()
    }
}
