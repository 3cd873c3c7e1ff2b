//! When the rows are compared with their digest, and that writes do not disturb the comparison.

use mucura_metadata::WriteSet;
use mucura_runtime::RealDisk;
use proptest::collection::vec;
use proptest::prelude::*;

use super::cluster::{Cluster, until};
use super::snapshots::{empty, entry};
use super::storage::stores;
use crate::StoreKind;
use crate::redb_store::RedbStore;
use crate::state_store::StateStore;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]
    #[test]
    fn writes_between_the_steps_of_a_verification_do_not_fail_it(during in vec(vec(any::<(u8, bool)>(), 20..40), 4)) {
        // Each user takes more than 1 kB, so these need more than one step.
        let users: Vec<(u8, bool)> = (1..=255).map(|user| (user, true)).collect();
        let state = empty();
        state.apply(&[entry(0, &users)]).unwrap();
        let verification = state.verifications.begin();
        prop_assert!(!state.verify_step(&verification).unwrap());
        for (index, users) in (1..).zip(&during) {
            state.apply(&[entry(index, users)]).unwrap();
        }
        while !state.verify_step(&verification).unwrap() {}
    }
}

async fn large_site() -> Cluster {
    let mut cluster = Cluster::real(1);
    (cluster.store, cluster.verify_at_start_bytes) = (StoreKind::Redb { cache_bytes: 1 << 20 }, 0);
    cluster.begin().await;
    cluster.put(1, "a").await.1.unwrap();
    cluster
}

#[tokio::test]
async fn a_large_store_is_read_at_the_start_only_after_a_kill() {
    let mut cluster = large_site().await;
    let was_read = |cluster: &Cluster| cluster.node(1).shared.running().unwrap().state.was_verified_at_start;
    cluster.shut_down(1).await;
    cluster.start(1).await;
    assert!(!was_read(&cluster));
    cluster.kill(1).await;
    cluster.start(1).await;
    assert!(was_read(&cluster));
}

#[tokio::test]
async fn a_store_that_was_not_read_at_the_start_is_rebuilt_if_it_differs_from_its_digest() {
    let mut cluster = large_site().await;
    cluster.shut_down(1).await;
    let store = RedbStore::open(&RealDisk, &cluster.config(1).dir.join("state/redb-0"), 1 << 20).unwrap();
    store.apply(&WriteSet::from([(b"\xffnever"[..].into(), Some("written".into()))])).unwrap();
    store.close().unwrap();
    cluster.start(1).await;
    until(|| (stores(&cluster, 1) == ["redb-1"]).then_some(())).await;
    assert!(cluster.sees(1, "a").await);
    cluster.agree().await;
}
