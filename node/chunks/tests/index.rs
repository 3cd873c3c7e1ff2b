//! A drive with more shards than it keeps in memory.
#![allow(clippy::unwrap_used)]

mod machine;

use std::path::{Path, PathBuf};

use machine::{DIR, Machine, name};
use mucura_chunks::{Drive, DriveState, ShardName};
use mucura_runtime::{Disk, OpenMode, SimFault, read_file};

fn names(counters: impl IntoIterator<Item = u64>) -> Vec<ShardName> {
    counters.into_iter().map(|counter| name(counter, 0)).collect()
}

fn index() -> PathBuf {
    Path::new(DIR).join("index")
}

/// A machine whose drive was closed with the shards 1 to 5.
async fn filled() -> Machine {
    let machine = Machine::with_index(1).await;
    let drive = machine.open().await;
    for shard in names(1..=5) {
        machine.write(&drive, shard, 100).await.unwrap();
    }
    drive.close().await.unwrap();
    machine
}

async fn assert_holds(drive: &Drive, shards: &[ShardName]) {
    assert_eq!(drive.list(None, 100).await.unwrap().shards, shards);
    assert_eq!(drive.lacking(shards.to_vec()).await.unwrap(), []);
    let stats = drive.stats().await;
    assert_eq!((stats.state, stats.shards), (DriveState::Online, shards.len() as u64));
}

#[tokio::test]
async fn a_start_after_a_clean_close_keeps_the_index() {
    let machine = filled().await;
    let file = machine.sim.disk.open(&index(), OpenMode::Read).unwrap();
    let contents = || {
        let mut bytes = vec![0; usize::try_from(file.len().unwrap()).unwrap()];
        file.read_at(&mut bytes, 0).unwrap();
        bytes
    };
    let drive = machine.open().await;
    drive.remove(name(1, 0)).await.unwrap();
    assert_holds(&drive, &names(2..=5)).await;
    // A rebuilt index would be another file.
    assert!(read_file(&machine.sim.disk, &index(), 1 << 24).unwrap() == contents());
    assert_holds(&machine.reopen(drive).await, &names(2..=5)).await;
}

#[tokio::test]
async fn files_that_were_removed_or_added_while_the_drive_was_closed_are_noticed() {
    let machine = filled().await;
    let (path, away) = (machine.path_of(name(5, 0)), Path::new(DIR).join("away"));
    machine.sim.disk.rename(&path, &away).unwrap();
    let drive = machine.open().await;
    assert_holds(&drive, &names(1..=4)).await;
    drive.close().await.unwrap();
    drop(drive);
    machine.sim.disk.rename(&away, &path).unwrap();
    assert_holds(&machine.open().await, &names(1..=5)).await;
}

#[tokio::test]
async fn an_index_that_is_missing_empty_or_corrupt_loses_no_shard() {
    let damages: [fn(&Machine); 4] = [
        |machine| machine.sim.disk.remove_file(&index()).unwrap(),
        |machine| drop(machine.sim.disk.open(&index(), OpenMode::Truncate).unwrap()),
        |machine| machine.sim.disk.flip(&index(), 0, 1).unwrap(),
        |machine| {
            let bytes = read_file(&machine.sim.disk, &index(), 1 << 24).unwrap();
            let id = name(3, 0).chunk.to_bytes();
            for (at, _) in (0..).zip(bytes.windows(id.len())).filter(|(_, window)| *window == id) {
                machine.sim.disk.flip(&index(), at + 15, 8).unwrap();
            }
        },
    ];
    for damage in damages {
        let machine = filled().await;
        damage(&machine);
        assert_holds(&machine.open().await, &names(1..=5)).await;
    }
}

#[tokio::test]
async fn a_drive_whose_index_cannot_be_written_stays_in_service() {
    let machine = filled().await;
    let drive = machine.open().await;
    machine.sim.disk.fail(index(), SimFault::Write);
    for shard in names(6..=8) {
        machine.write(&drive, shard, 100).await.unwrap();
    }
    assert_holds(&drive, &names(1..=8)).await;
    assert_holds(&machine.reopen(drive).await, &names(1..=8)).await;
}
