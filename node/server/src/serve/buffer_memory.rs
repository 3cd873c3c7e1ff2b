//! How much memory a node uses for bodies in transfer, if its operator leaves that to the node.

use mucura_types::MIB;

use crate::machine_memory::machine_memory;

/// The share of the machine's memory: one part of so many.
const SHARE: u64 = 8;
/// Enough for two stripes of the widest profile, reads and recovery.
const BYTES_MIN: u64 = 128 * MIB as u64;
const BYTES_MAX: u64 = 16_384 * MIB as u64;

/// The memory for bodies in transfer by the memory of the machine, or of the container.
pub(super) fn usual_bytes() -> usize {
    usize::try_from(share_of(machine_memory())).unwrap_or(usize::MAX)
}

fn share_of(memory: u64) -> u64 {
    (memory / SHARE).clamp(BYTES_MIN, BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_grows_with_the_machine_within_bounds() {
        let gib = 1 << 30;
        for (memory, share) in [(gib / 2, gib / 8), (24 * gib, 3 * gib), (1024 * gib, 16 * gib)] {
            assert_eq!(share_of(memory), share);
        }
        assert!(usual_bytes() >= 128 * MIB);
    }
}
