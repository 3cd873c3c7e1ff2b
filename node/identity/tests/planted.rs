//! The model of credentials must find each bug that is planted in them. A planted bug holds for the whole
//! process, so this is a test program of its own.
#![allow(unreachable_pub, clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

#[path = "credentials/model.rs"]
mod model;
#[allow(dead_code, reason = "the other test program uses the rest")]
#[path = "credentials/share_model.rs"]
mod share_model;
#[allow(dead_code, reason = "the other test program uses the rest")]
#[path = "credentials/share_sites.rs"]
mod share_sites;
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
    let is_missed = |(bug, history): &(PlantedBug, &str)| {
        plant(*bug);
        let found =
            share_model::play(mucura_metadata::Versioning::Enabled, history).err().unwrap_or_default();
        !found.starts_with("exposed:") && !found.starts_with("revived:")
    };
    let cases = PlantedBug::FOR_SHARES.into_iter().zip(share_model::HARD_HISTORIES);
    assert_eq!(Vec::from_iter(cases.filter(is_missed)), []);
}
