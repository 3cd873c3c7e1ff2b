//! Small shards that are packed into segments.
#![allow(clippy::unwrap_used)]

mod machine;

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use machine::{DIR, Machine, cells, header, name, soon, write_at_once};
use mucura_chunks::{
    ChunkError, Drive, DriveOptions, DriveState, PACKED_BYTES_MAX, PACKING_FORMAT, ReportKind, ShardName,
};
use mucura_runtime::{Disk, OpenMode, Runtime, SimFault, Unsynced, read_file};
use mucura_types::{DriveId, SiteId};

const LEN: u64 = 20_000;

fn names(counters: impl IntoIterator<Item = u64>) -> Vec<ShardName> {
    counters.into_iter().map(|counter| name(counter, 0)).collect()
}

async fn filled(machine: &Machine, shards: &[ShardName]) -> Drive {
    let drive = machine.open().await;
    for shard in shards {
        machine.write(&drive, *shard, LEN).await.unwrap();
    }
    drive
}

async fn assert_holds(drive: &Drive, shards: &[ShardName]) {
    assert_eq!(drive.list(None, 10_000).await.unwrap().shards, shards);
    for shard in shards {
        assert!(
            drive.read(*shard, 0..10_000, soon()).await.unwrap() == cells(*shard, LEN)[..10_000],
            "{shard}"
        );
    }
    assert_eq!(drive.stats().await.state, DriveState::Online);
}

#[tokio::test]
async fn a_drive_packs_only_after_its_format_was_raised_and_keeps_its_files() {
    let machine = Machine::new(1).await;
    let drive = filled(&machine, &names([1])).await;
    assert_eq!((drive.identity().format, machine.segments().len()), (1, 0));
    drive.begin_packing().await.unwrap();
    machine.write(&drive, name(2, 0), LEN).await.unwrap();
    assert!(matches!(machine.write(&drive, name(1, 0), LEN).await, Err(ChunkError::Exists { .. })));
    machine.sim.disk.crash(Unsynced::Lost);
    machine.sim.disk.restart();
    let drive = machine.open().await;
    assert_eq!((drive.identity().format, drive.packs()), (PACKING_FORMAT, true));
    assert_holds(&drive, &names(1..=2)).await;
    assert_eq!(machine.place_of(name(1, 0)), (machine.path_of(name(1, 0)), 0));
    assert_eq!(machine.place_of(name(2, 0)), (machine.segments()[0].clone(), 16_384));
}

#[tokio::test]
async fn the_longest_packed_shard_fits_and_a_longer_one_gets_a_file() {
    let machine = Machine::packing(1).await;
    let drive = machine.open().await;
    for (shard, len) in [(name(1, 0), 2 * PACKED_BYTES_MAX), (name(2, 0), 2 * PACKED_BYTES_MAX + 1)] {
        let mut longest = header(shard, len);
        (longest.key, longest.note) = ("k".repeat(4096), vec![1; 3072].into());
        write_at_once(&drive, longest, cells(shard, len)).await.unwrap();
    }
    let drive = machine.reopen(drive).await;
    for (shard, has_file) in [(name(1, 0), false), (name(2, 0), true)] {
        drive.verify(shard).await.unwrap();
        assert_eq!(machine.sim.disk.exists(&machine.path_of(shard)).unwrap(), has_file);
    }
}

#[tokio::test]
async fn a_segment_takes_512_shards_and_is_deleted_with_its_last_one() {
    let machine = Machine::packing(1).await;
    let drive = filled(&machine, &names(0..514)).await;
    assert_eq!(machine.segments().len(), 2);
    let drive = machine.reopen(drive).await;
    assert_holds(&drive, &names(0..514)).await;
    for (shards, left) in [(1..513, 2), (0..1, 1), (513..514, 0)] {
        for shard in names(shards) {
            drive.remove(shard).await.unwrap();
        }
        assert_eq!(machine.segments().len(), left);
    }
    assert_holds(&machine.reopen(drive).await, &[]).await;
}

#[tokio::test]
async fn a_corrupt_or_unreadable_record_costs_only_its_own_shard() {
    let machine = Machine::packing(1).await;
    let drive = filled(&machine, &names(1..=4)).await;
    let ((path, flipped), (_, broken)) = (machine.place_of(name(2, 0)), machine.place_of(name(3, 0)));
    machine.sim.disk.flip(&path, flipped + 5000, 1).unwrap();
    machine.sim.disk.break_sector(&path, broken + 5000).unwrap();
    for shard in names(2..=3) {
        assert!(matches!(drive.verify(shard).await, Err(ChunkError::Corrupt { .. })));
    }
    let kinds: Vec<_> = drive.take_reports().reports.iter().map(|report| report.kind).collect();
    assert_eq!(kinds, [ReportKind::Corrupt; 2]);
    let copy = Path::new(DIR).join("quarantine").join(name(2, 0).to_string());
    assert!(read_file(&machine.sim.disk, &copy, 1 << 20).unwrap().starts_with(b"MUCSHARD"));
    assert_holds(&drive, &names([1, 4])).await;
    machine.write(&drive, name(2, 0), LEN).await.unwrap();
    assert_holds(&machine.reopen(drive).await, &names([1, 2, 4])).await;
}

#[tokio::test]
async fn a_damaged_table_costs_only_the_shards_that_it_no_longer_lists() {
    let machine = Machine::packing(1).await;
    for counters in [1..=2, 3..=4] {
        filled(&machine, &names(counters)).await.close().await.unwrap();
    }
    let segments = machine.segments();
    machine.sim.disk.flip(&segments[0], 22, 1).unwrap();
    machine.sim.disk.break_sector(&segments[1], 0).unwrap();
    assert_holds(&machine.open().await, &names([2])).await;
    assert_eq!(machine.segments(), segments, "nothing that may be readable again is deleted");
}

#[tokio::test]
async fn a_scrub_finds_a_damaged_entry_of_the_table() {
    let machine = Machine::packing(1).await;
    let drive = filled(&machine, &names(1..=2)).await;
    machine.sim.disk.flip(&machine.segments()[0], 22, 1).unwrap();
    assert!(matches!(drive.verify(name(1, 0)).await, Err(ChunkError::Corrupt { .. })));
    drive.verify(name(2, 0)).await.unwrap();
    let reports = drive.take_reports().reports;
    assert!(reports.iter().map(|report| (report.shard, report.kind)).eq([(name(1, 0), ReportKind::Corrupt)]));
    machine.write(&drive, name(1, 0), LEN).await.unwrap();
    assert_holds(&machine.reopen(drive).await, &names(1..=2)).await;
}

#[tokio::test]
async fn no_shard_is_appended_to_a_segment_that_was_deleted() {
    let machine = Machine::packing(1).await;
    let drive = filled(&machine, &names([1])).await;
    machine.sim.disk.remove_file(&machine.segments()[0]).unwrap();
    machine.write(&drive, name(2, 0), LEN).await.unwrap();
    assert!(matches!(drive.verify(name(1, 0)).await, Err(ChunkError::NotFound { .. })));
    assert_eq!(drive.take_reports().reports[0].kind, ReportKind::Missing);
    assert_holds(&machine.reopen(drive).await, &names([2])).await;
}

#[tokio::test]
async fn a_record_whose_sync_failed_is_gone_when_the_drive_is_opened_again() {
    let machine = Machine::packing(1).await;
    let drive = filled(&machine, &names([1])).await;
    let (path, offset) = machine.place_of(name(1, 0));
    machine.sim.disk.fail(&path, SimFault::Sync);
    assert!(matches!(machine.write(&drive, name(2, 0), LEN).await, Err(ChunkError::Failed { .. })));
    machine.sim.disk.clear_faults();
    assert_eq!((machine.place_of(name(1, 0)).1, machine.place_of(name(2, 0)).1), (offset, 0));
    let options = DriveOptions { abandoned: drive.abandoned(), ..machine.options() };
    drop(drive);
    let drive = Drive::open(&machine.sim.runtime, Path::new(DIR), machine.store, options).await.unwrap();
    assert_holds(&drive, &names([1])).await;
}

#[tokio::test]
async fn a_full_disk_rejects_a_record_and_still_reads_and_removes() {
    let machine = Machine::packing(1).await;
    let drive = filled(&machine, &names(1..=2)).await;
    machine.sim.disk.fail(DIR, SimFault::Full);
    assert!(matches!(machine.write(&drive, name(3, 0), LEN).await, Err(ChunkError::NoSpace { .. })));
    drive.remove(name(1, 0)).await.unwrap();
    machine.sim.disk.clear_faults();
    machine.write(&drive, name(3, 0), LEN).await.unwrap();
    assert_holds(&machine.reopen(drive).await, &names(2..=3)).await;
}

#[tokio::test]
async fn a_file_that_is_back_beside_the_record_of_its_shard_is_removed() {
    let machine = Machine::packing(1).await;
    filled(&machine, &names([1])).await.close().await.unwrap();
    machine.sim.disk.open(&machine.path_of(name(1, 0)), OpenMode::CreateNew).unwrap();
    assert_holds(&machine.open().await, &names([1])).await;
    assert!(!machine.sim.disk.exists(&machine.path_of(name(1, 0))).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_real_disk_takes_concurrent_writers_and_gets_the_space_of_removed_shards_back() {
    let (dir, runtime, machine) = (tempfile::tempdir().unwrap(), Runtime::real(4), Machine::new(1).await);
    let store = Drive::format(&runtime, dir.path(), SiteId(2), DriveId(1), 0).await.unwrap().store;
    let drive = Drive::open(&runtime, dir.path(), store, machine.options()).await.unwrap();
    drive.begin_packing().await.unwrap();
    let mut tasks = tokio::task::JoinSet::new();
    for shard in names(0..200) {
        let drive = drive.clone();
        tasks.spawn(
            async move { write_at_once(&drive, header(shard, LEN), cells(shard, LEN)).await.unwrap() },
        );
    }
    tasks.join_all().await;
    let used = || dir.path().join("shards/segments/00000001").metadata().unwrap().blocks();
    let full = used();

    // A reader that meets a removal must not report a corrupt shard.
    let mut tasks = tokio::task::JoinSet::new();
    for shard in names(20..200) {
        let (reader, remover) = (drive.clone(), drive.clone());
        tasks.spawn(async move { remover.remove(shard).await.unwrap() });
        tasks.spawn(async move {
            assert!(matches!(reader.verify(shard).await, Ok(()) | Err(ChunkError::NotFound { .. })));
        });
    }
    tasks.join_all().await;
    assert_eq!(drive.take_reports().reports, []);
    assert!(used() < full / 5, "{} of {full} blocks are in use", used());
    assert_holds(&drive, &names(0..20)).await;
}
