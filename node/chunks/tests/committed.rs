//! After a crash, a drive trusts the names of committed shards, and that trust is justified.
#![allow(clippy::unwrap_used)]

mod machine;

use std::path::Path;

use machine::{DIR, Machine, cells, header, name};
use mucura_chunks::{ChunkError, Drive, ShardName, WriteKind};
use mucura_runtime::{Disk, OpenMode, Unsynced, replace_file};

async fn repair(drive: &Drive, shard: ShardName, len: u64) -> Result<(), ChunkError> {
    let mut write = drive.begin_write_as(header(shard, len), WriteKind::Repair).await?;
    write.write(cells(shard, len)).await?;
    write.finish().await
}

fn cut_power(machine: &Machine, unsynced: Unsynced) {
    machine.sim.disk.crash(unsynced);
    machine.sim.disk.restart();
}

#[tokio::test]
async fn a_power_cut_during_a_repair_leaves_the_whole_shard_or_no_name() {
    let shard = name(1, 0);
    for (seed, len) in (0..24).flat_map(|seed| [(seed, 9_000), (seed, 600_000)]) {
        for operation in 1.. {
            let machine = Machine::packing(seed).await;
            let drive = machine.open().await;
            machine.sim.disk.crash_at(operation, Unsynced::Partly);
            let is_repaired = repair(&drive, shard, len).await.is_ok();
            cut_power(&machine, Unsynced::Partly);
            let drive = machine.open().await;
            match drive.lacking_committed(vec![shard]).await.unwrap().is_empty() {
                true => drive.verify(shard).await.unwrap(),
                false => assert!(!is_repaired),
            }
            let files = machine.sim.disk.list(&Path::new(DIR).join("shards")).unwrap();
            assert!(files.iter().all(|file| !file.name.ends_with(".new")), "{files:?}");
            if is_repaired {
                break;
            }
        }
    }
}

/// A drive after a power cut, with a file that only an open would show to be incomplete.
async fn with_truncated_shard() -> Machine {
    let machine = Machine::new(1).await;
    machine.write(&machine.open().await, name(1, 0), 9_000).await.unwrap();
    let file = machine.sim.disk.open(&machine.path_of(name(1, 0)), OpenMode::ReadWrite).unwrap();
    file.set_len(100).and_then(|()| file.sync()).unwrap();
    cut_power(&machine, Unsynced::Lost);
    machine
}

async fn is_trusted(drive: &Drive) -> bool {
    drive.lacking_committed(vec![name(1, 0)]).await.unwrap().is_empty()
}

#[tokio::test]
async fn names_are_trusted_until_a_rollback_is_noticed() {
    for crashes_again in [false, true] {
        let machine = with_truncated_shard().await;
        let mut drive = machine.open().await;
        assert!(is_trusted(&drive).await);
        drive.distrust_names().await.unwrap();
        if crashes_again {
            cut_power(&machine, Unsynced::Lost);
            drive = machine.open().await;
        }
        assert!(!is_trusted(&drive).await);
    }
}

#[tokio::test]
async fn names_are_not_trusted_after_the_crash_of_an_older_program() {
    let machine = with_truncated_shard().await;
    replace_file(&machine.sim.disk, &Path::new(DIR).join("stop-mark"), b"in use, boot earlier\n").unwrap();
    drop(machine.open().await);
    cut_power(&machine, Unsynced::Lost);
    assert!(!is_trusted(&machine.open().await).await);
}

#[tokio::test]
async fn a_quarantined_shard_does_not_come_back_after_a_power_cut() {
    for len in [9_000, 600_000] {
        let machine = Machine::packing(1).await;
        let drive = machine.open().await;
        for counter in [1, 2] {
            machine.write(&drive, name(counter, 0), len).await.unwrap();
        }
        let (path, offset) = machine.place_of(name(1, 0));
        machine.sim.disk.flip(&path, offset + 4_200, 1).unwrap();
        assert!(matches!(drive.verify(name(1, 0)).await, Err(ChunkError::Corrupt { .. })));
        cut_power(&machine, Unsynced::Lost);
        assert!(!is_trusted(&machine.open().await).await);
    }
}
