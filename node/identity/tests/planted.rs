//! The model of credentials must find each bug that is planted in them. A planted bug holds for the whole
//! process, so this is a test program of its own.
#![allow(unreachable_pub, clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

#[path = "credentials/model.rs"]
mod model;
#[allow(dead_code, reason = "the other test program uses the rest")]
#[path = "credentials/site.rs"]
mod site;

use mucura_types::{PlantedBug, plant};

#[test]
fn the_model_finds_each_planted_bug_by_the_right_invariant() {
    for (bug, invariant) in PlantedBug::FOR_CREDENTIALS.into_iter().zip(["scope:", "revocation:"]) {
        plant(bug);
        let found = model::search(500).err().map(|error| error.to_string()).unwrap_or_default();
        assert!(found.contains(invariant), "{bug:?} was not found: {found}");
    }
}
