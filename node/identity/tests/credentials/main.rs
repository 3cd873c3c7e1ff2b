//! Accounts and credentials on the real state machine, at one site and between sites.
#![allow(unreachable_pub, clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod centres;
mod computers;
mod lifecycle;
mod model;
mod mounts;
mod password_reset;
mod peers;
mod share_model;
mod share_sites;
mod shares_between_sites;
mod sharing;
mod site;
mod stewards;
mod tokens;
mod two_stewards;
mod upload_cost;

#[test]
fn no_token_exceeds_its_parent_and_revocations_hold_through_partitions_and_rollbacks() {
    let cases = std::env::var("PROPTEST_CASES").map_or(1000, |cases| cases.parse().unwrap());
    model::search(cases).unwrap();
}
