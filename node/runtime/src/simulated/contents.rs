//! The bytes of a simulated file: what reads see, and what a power cut leaves.

use super::entropy::SplitMix;

/// A disk writes each sector of this many bytes either whole or not at all.
const SECTOR: usize = 512;
/// A large simulated site has hundreds of thousands of files up to this size, so they keep no spare capacity.
const SMALL_FILE: usize = 16 << 10;

/// The bytes of one file: `live` is what reads return, `durable` is what the
/// last sync left on the disk, and `pending` are the changes between the two.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) live: Vec<u8>,
    durable: Vec<u8>,
    pending: Vec<Change>,
}

/// A change that was not synced yet.
enum Change {
    Write { offset: usize, bytes: Vec<u8> },
    SetLen(usize),
}

impl Contents {
    pub(super) fn synced(bytes: Vec<u8>) -> Self {
        Self { durable: bytes.clone(), live: bytes, pending: Vec::new() }
    }

    pub(super) fn write(&mut self, offset: usize, bytes: &[u8]) {
        put(&mut self.live, offset, bytes);
        self.pending.push(Change::Write { offset, bytes: bytes.to_vec() });
    }

    pub(super) fn set_len(&mut self, len: usize) {
        self.live.resize(len, 0);
        self.pending.push(Change::SetLen(len));
    }

    /// Whether a power cut during the next sync can tear what is pending: only
    /// bytes in more than one sector can be written in part.
    pub(super) fn can_tear(&self) -> bool {
        self.pending.iter().any(|change| match change {
            Change::Write { offset, bytes } => {
                let first = bytes.iter().position(|byte| *byte != 0);
                let last = bytes.iter().rposition(|byte| *byte != 0);
                first.zip(last).is_some_and(|(a, b)| (offset + a) / SECTOR != (offset + b) / SECTOR)
            }
            Change::SetLen(_) => false,
        })
    }

    pub(super) fn sync(&mut self) {
        for change in std::mem::take(&mut self.pending) {
            change.apply(&mut self.durable);
        }
        if self.live.len() <= SMALL_FILE {
            self.live.shrink_to_fit();
            self.durable.shrink_to_fit();
        }
    }

    /// Fails a sync as Linux does: the unwritten pages count as clean, so that
    /// reads still return them, but no later sync writes them.
    pub(super) fn fail_sync(&mut self) {
        self.pending.clear();
    }

    pub(super) fn flip(&mut self, offset: usize, mask: u8) {
        for bytes in [&mut self.live, &mut self.durable] {
            if let Some(byte) = bytes.get_mut(offset) {
                *byte ^= mask;
            }
        }
    }

    /// A power cut that leaves only what was synced.
    pub(super) fn drop_unsynced(&mut self) {
        self.pending.clear();
        self.live.clone_from(&self.durable);
    }

    /// A power cut while the system was writing back: any of the unsynced
    /// sectors and lengths may have reached the disk.
    pub(super) fn drop_some_unsynced(&mut self, stream: &mut SplitMix) {
        let mode = stream.next() % 4;
        for change in std::mem::take(&mut self.pending) {
            match (mode, change) {
                (0, _) => {}
                (1, change) => change.apply(&mut self.durable),
                (_, Change::SetLen(len)) => {
                    if stream.next_bool() {
                        self.durable.resize(len, 0);
                    }
                }
                (_, Change::Write { offset, bytes }) => {
                    let mut at = 0;
                    while at < bytes.len() {
                        let end = (at + SECTOR - (offset + at) % SECTOR).min(bytes.len());
                        if stream.next_bool() {
                            put(&mut self.durable, offset + at, &bytes[at..end]);
                        }
                        at = end;
                    }
                }
            }
        }
        self.live.clone_from(&self.durable);
    }
}

impl Change {
    fn apply(self, to: &mut Vec<u8>) {
        match self {
            Self::Write { offset, bytes } => put(to, offset, &bytes),
            Self::SetLen(len) => to.resize(len, 0),
        }
    }
}

fn put(to: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    let end = offset + bytes.len();
    if to.len() < end {
        to.resize(end, 0);
    }
    to[offset..end].copy_from_slice(bytes);
}
