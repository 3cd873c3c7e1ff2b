//! Derives independent streams of random numbers from the one seed of a drill.

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

/// How much is drawn from one stream changes nothing in the others, so a fault can be left out without moving the rest.
pub(crate) fn stream(seed: u64, name: &str) -> SmallRng {
    let mut first = [0; 8];
    blake3::Hasher::new().update(&seed.to_be_bytes()).update(name.as_bytes()).finalize_xof().fill(&mut first);
    SmallRng::seed_from_u64(u64::from_be_bytes(first))
}

/// Another seed each time, short enough to type.
pub fn fresh_seed() -> u64 {
    let now = format!("{:?}", crate::timing::wall_time());
    stream(std::process::id().into(), &now).random::<u32>().into()
}
