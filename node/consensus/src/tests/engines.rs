//! The state in redb, and the change from one engine to the other.

use super::cluster::{Cluster, until};
use super::storage::stores;
use crate::StoreKind;

const SLED: StoreKind = StoreKind::Sled { cache_bytes: 1 << 20 };
const REDB: StoreKind = StoreKind::Redb { cache_bytes: 1 << 20 };

#[tokio::test]
async fn the_engine_changes_with_a_restart_and_back_from_snapshot_and_log() {
    let mut cluster = Cluster::real(1);
    cluster.snapshot_log_entries = 5;
    cluster.begin().await;
    for (round, (engine, name)) in [(REDB, "redb-1"), (SLED, "sled-2")].into_iter().enumerate() {
        let covered =
            || cluster.node(1).shared.parts.snapshots.newest().and_then(|snapshot| snapshot.index());
        let covered_before = covered();
        for n in 0..10 {
            cluster.put(1, &format!("b{round}-{n}")).await.1.unwrap();
        }
        until(|| (covered() > covered_before).then_some(())).await;
        cluster.put(1, &format!("last-{round}")).await.1.unwrap();
        let before = cluster.node(1).digest().unwrap().1;
        cluster.shut_down(1).await;
        cluster.store = engine;
        cluster.start(1).await;
        assert_eq!(stores(&cluster, 1), [name]);
        assert!(cluster.sees(1, &format!("last-{round}")).await && cluster.sees(1, "b0-0").await);
        assert_eq!(cluster.node(1).digest().unwrap().1, before);
        cluster.agree().await;
    }
}

#[tokio::test]
async fn nodes_with_different_engines_agree() {
    let mut cluster = Cluster::real(3);
    cluster.begin().await;
    cluster.shut_down(2).await;
    cluster.store = REDB;
    cluster.start(2).await;
    cluster.put_many(2, (0..600).map(|n| format!("b{n}"))).await;
    cluster.agree().await;
}

#[tokio::test]
async fn redb_is_used_again_after_a_stop_or_a_kill_but_not_after_a_power_cut() {
    let mut cluster = Cluster::real(1);
    cluster.store = REDB;
    cluster.begin().await;
    for (step, (is_orderly, boots, name)) in
        [(true, 1, "redb-0"), (false, 0, "redb-0"), (false, 1, "redb-1")].into_iter().enumerate()
    {
        cluster.put_many(1, (0..300).map(|n| format!("b{step}-{n}"))).await;
        match is_orderly {
            true => cluster.shut_down(1).await,
            false => cluster.kill(1).await,
        }
        cluster.nodes.get_mut(&1).unwrap().boot += boots;
        cluster.start(1).await;
        assert_eq!(stores(&cluster, 1), [name]);
        assert!(cluster.sees(1, &format!("b{step}-299")).await);
        cluster.agree().await;
    }
}
