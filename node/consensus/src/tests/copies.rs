//! Copies of the metadata on other disks, and sites that are recovered from one.

use std::path::Path;
use std::time::Duration;

use mucura_runtime::{Disk, Runtime, Unsynced};
use mucura_types::NodeId;

use super::cluster::{Cluster, LONG, Machine};
use crate::{CopyError, CopyProgress, FoundCopy, LogIndex, MetadataCopy};

const DRIVE: &str = "/drive/metadata";

fn machine(cluster: &Cluster, node: u64) -> (Runtime, mucura_runtime::SimDisk) {
    let Machine::Simulated(simulated) = &cluster.nodes[&node].machine else { panic!("a real machine") };
    (simulated.runtime.clone(), simulated.disk.clone())
}

async fn catch_up(copy: &mut MetadataCopy) -> CopyProgress {
    loop {
        let progress = copy.step().await.unwrap();
        if progress.is_current {
            return progress;
        }
    }
}

fn newest(runtime: &Runtime) -> FoundCopy {
    let mut found = FoundCopy::list(&*runtime.disk, Path::new(DRIVE), |_| true).unwrap();
    found.remove(0).unwrap()
}

/// Starts a node of a new number from a copy that is on another machine.
async fn recover(cluster: &mut Cluster, copy: &FoundCopy, runtime: &Runtime, node: u64) {
    let machine = Machine::Simulated(Box::new(Runtime::simulated(77, 1_800_000_000_000)));
    cluster.add(node, machine);
    // The disk of the copy is taken to the machine of the new node.
    let Machine::Simulated(new) = &cluster.nodes[&node].machine else { unreachable!() };
    let bytes = mucura_runtime::read_file(&*runtime.disk, copy.path(), 1 << 30).unwrap();
    new.disk.create_dir_all(Path::new(DRIVE)).unwrap();
    let file = new.runtime.disk.open(copy.path(), mucura_runtime::OpenMode::Truncate).unwrap();
    file.write_at(&bytes, 0).unwrap();
    let (runtime, config) = (new.runtime.clone(), cluster.config(node));
    copy.restore(&config, &runtime, format!("node-{node}:7")).await.unwrap();
    cluster.start(node).await;
}

#[tokio::test(start_paused = true)]
async fn a_site_whose_nodes_all_lost_their_metadata_goes_on_from_a_copy() {
    let mut cluster = Cluster::simulated(3, 31);
    cluster.begin().await;
    cluster.put_many(1, (0..50).map(|n| format!("early-{n}"))).await;
    let (runtime, _) = machine(&cluster, 2);
    let mut copy = cluster.node(2).begin_copy(&runtime, Path::new(DRIVE)).await.unwrap();
    catch_up(&mut copy).await;
    for round in 0..5 {
        cluster.put_many(1, (0..20).map(|n| format!("r{round}-{n}"))).await;
        cluster.node(2).linearize(LONG).await.unwrap();
        let progress = catch_up(&mut copy).await;
        assert_eq!(progress.reached, cluster.node(2).status().await.applied);
    }
    let expected = cluster.node(2).digest().unwrap().1;
    cluster.put(1, "never-copied").await.1.unwrap();
    cluster.cut_power(Unsynced::Lost).await;

    let copy = newest(&runtime);
    cluster.nodes.clear();
    recover(&mut cluster, &copy, &runtime, 7).await;
    cluster.node(7).linearize(LONG).await.unwrap();
    assert_eq!(cluster.node(7).digest().unwrap().1, expected);
    assert!(cluster.sees(7, "r4-19").await && !cluster.sees(7, "never-copied").await);
    // The site goes on: it takes writes, new nodes, and a restart.
    cluster.put(7, "later").await.1.unwrap();
    for node in [8, 9] {
        let machine = Machine::Simulated(Box::new(Runtime::simulated(node, 1_800_000_000_000)));
        cluster.add(node, machine);
        cluster.start(node).await;
        cluster.node(7).add_voter(NodeId(node), format!("node-{node}:7"), LONG).await.unwrap();
    }
    assert!(cluster.sees(9, "later").await && cluster.sees(8, "early-7").await);
    cluster.cut_power(Unsynced::Lost).await;
    for node in [7, 8, 9] {
        cluster.start(node).await;
    }
    assert!(cluster.sees(8, "later").await);
    cluster.agree().await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_grows_after_it_was_found_is_restored_as_it_was_found() {
    let mut cluster = Cluster::simulated(1, 35);
    cluster.begin().await;
    let (runtime, _) = machine(&cluster, 1);
    let mut copy = cluster.node(1).begin_copy(&runtime, Path::new(DRIVE)).await.unwrap();
    cluster.put(1, "before").await.1.unwrap();
    catch_up(&mut copy).await;
    let found = newest(&runtime);
    cluster.put(1, "after").await.1.unwrap();
    catch_up(&mut copy).await;
    cluster.cut_power(Unsynced::Lost).await;

    cluster.nodes.clear();
    recover(&mut cluster, &found, &runtime, 7).await;
    cluster.node(7).linearize(LONG).await.unwrap();
    assert!(cluster.sees(7, "before").await && !cluster.sees(7, "after").await);
}

#[tokio::test(start_paused = true)]
async fn a_power_cut_costs_a_copy_no_more_than_its_last_step() {
    for (seed, unsynced) in [(41, Unsynced::Lost), (42, Unsynced::Partly), (43, Unsynced::Partly)] {
        let mut cluster = Cluster::simulated(1, seed);
        cluster.begin().await;
        let (runtime, disk) = machine(&cluster, 1);
        let mut copy = cluster.node(1).begin_copy(&runtime, Path::new(DRIVE)).await.unwrap();
        let mut reached = None;
        for n in 0..4 {
            cluster.put(1, &format!("bucket-{n}")).await.1.unwrap();
            reached = catch_up(&mut copy).await.reached;
        }
        // Of this step, the power cut leaves a part of a frame, or nothing.
        cluster.put(1, "lost").await.1.unwrap();
        disk.crash_at(1 + seed % 3, unsynced);
        copy.step().await.ok();
        cluster.cut_power(unsynced).await;
        let (_, index) = newest(&runtime).position();
        assert!(Some(LogIndex(index)) >= reached, "{index} instead of {reached:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_cannot_be_written_ends_and_writes_go_on() {
    let mut cluster = Cluster::simulated(1, 51);
    cluster.begin().await;
    let other = Runtime::simulated(5, 0);
    let mut copy = cluster.node(1).begin_copy(&other.runtime, Path::new(DRIVE)).await.unwrap();
    catch_up(&mut copy).await;
    other.disk.crash(Unsynced::Lost);
    cluster.put(1, "one").await.1.unwrap();
    assert!(matches!(copy.step().await, Err(CopyError::Disk(_))));
    assert!(matches!(copy.step().await, Err(CopyError::Overtaken)));
    tokio::time::timeout(Duration::from_secs(5), cluster.put(1, "two")).await.unwrap().1.unwrap();
}
