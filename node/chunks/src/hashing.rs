//! Computes the BLAKE3 hash of a group of a shard's bytes in the way that is cheapest on this processor.
//!
//! Xeons before Ice Lake lower their clock rate for a while after each 512-bit instruction. That slows encryption and
//! the kernel by more than the hash gains, so whole groups are hashed with AVX2 there. The library's `hash` always
//! takes the widest vectors, and only its undocumented module `platform` offers a choice at run time.

use blake3::hazmat::{ChainingValue, Mode, merge_subtrees_root};
use blake3::platform::Platform;
use blake3::{CHUNK_LEN, Hash, IncrementCounter};
use mucura_types::HASH_GROUP_BYTES;

/// The leaves of the hash tree of a group.
const LEAVES: usize = HASH_GROUP_BYTES / CHUNK_LEN;
const _: () = assert!(LEAVES.is_power_of_two() && LEAVES >= 2);

// The initial value and the flags of the BLAKE3 specification, section 2.2.
const IV: [u32; 8] =
    [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19];
const CHUNK_START: u8 = 1;
const CHUNK_END: u8 = 2;
const PARENT: u8 = 4;

/// Returns the same as [`blake3::hash`].
pub(crate) fn hash_group(group: &[u8]) -> Hash {
    match (group.try_into(), narrower_platform()) {
        (Ok(whole), Some(platform)) => hash_tree(platform, whole),
        _ => blake3::hash(group),
    }
}

/// VBMI came with the first processors on which AVX-512 is cheap.
#[cfg(target_arch = "x86_64")]
fn narrower_platform() -> Option<Platform> {
    let lowers_its_clock = is_x86_feature_detected!("avx512f") && !is_x86_feature_detected!("avx512vbmi");
    lowers_its_clock.then(Platform::avx2).flatten()
}

#[cfg(not(target_arch = "x86_64"))]
fn narrower_platform() -> Option<Platform> {
    None
}

fn hash_tree(platform: Platform, group: &[u8; HASH_GROUP_BYTES]) -> Hash {
    let (leaves, _) = group.as_chunks::<CHUNK_LEN>();
    let leaves: [_; LEAVES] = std::array::from_fn(|index| &leaves[index]);
    let mut nodes = [ChainingValue::default(); LEAVES];
    let out = nodes.as_flattened_mut();
    platform.hash_many(&leaves, &IV, 0, IncrementCounter::Yes, 0, CHUNK_START, CHUNK_END, out);
    let mut count = LEAVES;
    while count > 2 {
        count /= 2;
        let children = nodes;
        let (pairs, _) = children.as_flattened().as_chunks::<{ blake3::BLOCK_LEN }>();
        let pairs: [_; LEAVES / 2] = std::array::from_fn(|index| &pairs[index]);
        let out = nodes.as_flattened_mut();
        platform.hash_many(&pairs[..count], &IV, 0, IncrementCounter::No, PARENT, 0, 0, out);
    }
    merge_subtrees_root(&nodes[0], &nodes[1], Mode::Hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_platform_and_length_gives_the_hash_of_the_library() {
        let mut group = vec![0; HASH_GROUP_BYTES];
        blake3::Hasher::new().finalize_xof().fill(&mut group);
        for platform in [Platform::portable(), Platform::detect()].into_iter().chain(narrower_platform()) {
            assert_eq!(
                hash_tree(platform, group[..].try_into().unwrap()),
                blake3::hash(&group),
                "{platform:?}"
            );
        }
        for len in [0, 1, HASH_GROUP_BYTES - 1, HASH_GROUP_BYTES] {
            assert_eq!(hash_group(&group[..len]), blake3::hash(&group[..len]), "{len} bytes");
        }
    }
}
