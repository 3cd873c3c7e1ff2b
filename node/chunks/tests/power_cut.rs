//! A drive compared with a small model, while the power is cut, or the process
//! killed, at each operation of its disk in turn.
#![allow(clippy::unwrap_used, clippy::panic)]

mod machine;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use machine::{DIR, Machine, cells, header, name, soon, write_at_once};
use mucura_chunks::{ChunkError, Drive, ShardName, ShardWrite};
use mucura_runtime::{Runtime, Unsynced};
use mucura_types::{DriveId, SiteId};
use proptest::prelude::*;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Write a shard and wait until it is acknowledged.
    Write(u64),
    /// Begin a write and send half of the bytes.
    Begin(u64),
    /// Send the rest of all begun writes and wait until they are acknowledged.
    Finish,
    /// Abort the oldest begun write.
    Abort,
    /// Drop all begun writes.
    DropBegun,
    Remove(u64),
    /// List and read everything. What is found must survive from then on.
    Compare,
    /// Damage one byte and verify the shard.
    Damage(u64),
    /// Close the drive and open it again.
    Restart,
    /// Kill the process and open the drive again.
    Kill,
}

/// What the model expects of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expected {
    /// It was acknowledged, so it must be there.
    Present,
    /// It may be there or not, but if it is, it is whole.
    Possible,
    /// No write of it was ever finished, so it must not be there.
    Unfinished,
    /// A byte of it was damaged: it may be there or not, but wrong bytes are
    /// never returned.
    Damaged,
}

const NAMES: u64 = 4;

/// Most shards fill a few sectors; one is too long to be packed.
fn len(counter: u64) -> u64 {
    if counter == 0 { 600_000 } else { 900 * counter }
}

fn shard(counter: u64) -> ShardName {
    name(counter, u8::try_from(counter % 3).unwrap())
}

/// Expects a shard from now on, because it was acknowledged or found on the
/// drive.
fn expect_present(expected: &mut BTreeMap<u64, Expected>, n: u64) {
    // The drive may count a damaged file as the shard as long as nobody reads
    // it.
    if expected.get(&n) != Some(&Expected::Damaged) {
        expected.insert(n, Expected::Present);
    }
}

/// Allows the shard to be there from now on, because a write of it may have
/// finished.
fn expect_possible(expected: &mut BTreeMap<u64, Expected>, n: u64) {
    let expectation = expected.entry(n).or_insert(Expected::Possible);
    if *expectation == Expected::Unfinished {
        *expectation = Expected::Possible;
    }
}

/// Carries out the steps until they are done or the power is cut.
async fn run(
    machine: &Machine,
    steps: &[Step],
    expected: &mut BTreeMap<u64, Expected>,
) -> Result<(), ChunkError> {
    let mut drive = machine.try_open().await?;
    let mut begun: Vec<(u64, ShardWrite)> = Vec::new();
    for step in steps {
        match *step {
            Step::Write(n) => {
                expect_possible(expected, n);
                match write(machine, &drive, n).await {
                    // The shard has a new file now, whatever happened to
                    // earlier ones.
                    Ok(()) => drop(expected.insert(n, Expected::Present)),
                    Err(ChunkError::Exists { .. }) => expect_present(expected, n),
                    Err(ChunkError::Busy { .. }) => assert!(is_begun(&begun, n)),
                    Err(error) => return Err(error),
                }
            }
            Step::Begin(n) => match drive.begin_write(header(shard(n), len(n))).await {
                Ok(mut write) => {
                    expected.entry(n).or_insert(Expected::Unfinished);
                    let all = cells(shard(n), len(n));
                    write.write(all.slice(..all.len() / 2)).await?;
                    begun.push((n, write));
                }
                Err(ChunkError::Exists { .. }) => expect_present(expected, n),
                Err(ChunkError::Busy { .. }) => assert!(is_begun(&begun, n)),
                Err(error) => return Err(error),
            },
            Step::Finish => {
                for (n, mut write) in begun.drain(..) {
                    expect_possible(expected, n);
                    let all = cells(shard(n), len(n));
                    write.write(all.slice(all.len() / 2..)).await?;
                    write.finish().await?;
                    expected.insert(n, Expected::Present);
                }
            }
            Step::Abort if begun.is_empty() => {}
            Step::Abort => begun.remove(0).1.abort().await,
            Step::DropBegun => begun.clear(),
            Step::Remove(n) => {
                let expectation = expected.get(&n).copied();
                if expectation == Some(Expected::Present) {
                    expected.insert(n, Expected::Possible);
                }
                match drive.remove(shard(n)).await {
                    Ok(()) => assert!(!drive.contains(shard(n)).await?, "shard {n} was removed"),
                    Err(ChunkError::NotFound { .. }) => {
                        assert_ne!(expectation, Some(Expected::Present), "shard {n}")
                    }
                    Err(ChunkError::Busy { .. }) => assert!(is_begun(&begun, n)),
                    Err(error) => return Err(error),
                }
            }
            Step::Compare => compare(&drive, expected).await?,
            Step::Damage(n) => {
                if drive.contains(shard(n)).await? && !machine.sim.disk.is_down() {
                    expected.insert(n, Expected::Damaged);
                    let (path, offset) = machine.place_of(shard(n));
                    machine.sim.disk.flip(&path, offset + 200, 1).unwrap();
                    match drive.verify(shard(n)).await {
                        Err(ChunkError::Corrupt { .. }) => {}
                        Err(error) => return Err(error),
                        Ok(()) => panic!("rot was not found"),
                    }
                }
            }
            Step::Restart => {
                drive.close().await?;
                begun.clear();
                drop(drive);
                drive = machine.try_open().await?;
            }
            Step::Kill => {
                machine.sim.disk.kill();
                begun.clear();
                drop(drive);
                drive = machine.try_open().await?;
            }
        }
    }
    Ok(())
}

fn is_begun(begun: &[(u64, ShardWrite)], n: u64) -> bool {
    begun.iter().any(|(other, _)| *other == n)
}

/// Writes odd shards in one piece, even ones in two.
async fn write(machine: &Machine, drive: &Drive, n: u64) -> Result<(), ChunkError> {
    match n % 2 {
        1 => write_at_once(drive, header(shard(n), len(n)), cells(shard(n), len(n))).await,
        _ => machine.write(drive, shard(n), len(n)).await,
    }
}

/// Compares the drive with the model. What the drive holds now must survive
/// from here on. An error is that of the disk.
async fn compare(drive: &Drive, expected: &mut BTreeMap<u64, Expected>) -> Result<(), ChunkError> {
    drive.stats().await;
    let mut whole = BTreeSet::new();
    for n in 0..NAMES {
        let expectation = expected.get(&n).copied();
        let there = drive.contains(shard(n)).await?;
        assert!(there || expectation != Some(Expected::Present), "acknowledged shard {n} is gone");
        assert!(
            !there || !matches!(expectation, None | Some(Expected::Unfinished)),
            "shard {n} was never finished"
        );
        if there {
            expect_present(expected, n);
        }
        let all = cells(shard(n), len(n));
        match drive.read(shard(n), 0..all.len() as u64, soon()).await {
            Ok(read) => assert!(there && read == all, "shard {n} has other bytes"),
            Err(ChunkError::NotFound { .. }) => assert!(!there, "shard {n} cannot be read"),
            Err(ChunkError::Corrupt { .. }) if expectation == Some(Expected::Damaged) => continue,
            Err(error @ ChunkError::Corrupt { .. }) => panic!("shard {n}, {expectation:?}: {error}"),
            Err(error) => return Err(error),
        }
        if there {
            whole.insert(shard(n));
            drive.verify(shard(n)).await?;
        }
    }
    let mut listed = BTreeSet::new();
    let mut after = None;
    loop {
        let page = drive.list(after, 3).await?;
        listed.extend(page.shards);
        let Some(next) = page.next else { break };
        after = Some(next);
    }
    // A damaged shard that was found just now is in quarantine and no longer
    // listed.
    assert_eq!(listed, whole);
    Ok(())
}

/// Runs the steps once for each operation of the disk, with a power cut at that
/// operation and another one soon after.
async fn cut_everywhere(seed: u64, steps: &[Step], first: Unsynced, second: Unsynced) {
    cut_everywhere_on(Machine::new, seed, steps, first, second).await;
}

async fn cut_everywhere_on(
    new_machine: impl AsyncFn(u64) -> Machine,
    seed: u64,
    steps: &[Step],
    first: Unsynced,
    second: Unsynced,
) {
    for at in 1.. {
        let machine = new_machine(seed.wrapping_add(at)).await;
        let mut expected = BTreeMap::new();
        machine.sim.disk.crash_at(at, first);
        let result = Box::pin(run(&machine, steps, &mut expected)).await;
        let finished = !machine.sim.disk.is_down();
        if finished {
            result.unwrap();
            machine.sim.disk.crash(first);
        }
        machine.sim.disk.restart();
        // Cuts the power again while the drive is opened or checked.
        machine.sim.disk.crash_at(1 + at % 9, second);
        let again = Box::pin(run(&machine, &[Step::Compare], &mut expected)).await;
        assert!(again.is_ok() || machine.sim.disk.is_down(), "{again:?}");
        machine.sim.disk.crash(second);
        machine.sim.disk.restart();
        let drive = machine.open().await;
        compare(&drive, &mut expected).await.unwrap();

        // The drive still works: every name can be written, and then survives
        // the worst power cut.
        for n in 0..NAMES {
            match write(&machine, &drive, n).await {
                Ok(()) => drop(expected.insert(n, Expected::Present)),
                Err(ChunkError::Exists { .. }) => expect_present(&mut expected, n),
                Err(error) => panic!("shard {n} cannot be written: {error}"),
            }
        }
        machine.sim.disk.crash(Unsynced::Lost);
        machine.sim.disk.restart();
        compare(&machine.open().await, &mut expected).await.unwrap();
        if finished {
            break;
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..NAMES).prop_map(Step::Write),
        3 => (0..NAMES).prop_map(Step::Begin),
        2 => Just(Step::Finish),
        1 => Just(Step::Abort),
        1 => Just(Step::DropBegun),
        2 => (0..NAMES).prop_map(Step::Remove),
        1 => Just(Step::Compare),
        1 => (0..NAMES).prop_map(Step::Damage),
        1 => Just(Step::Restart),
        1 => Just(Step::Kill),
    ]
}

fn block_on(work: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(work);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(12) })]

    #[test]
    fn finished_shards_survive_a_power_cut_and_unfinished_ones_are_never_seen(
        seed: u64, steps in proptest::collection::vec(step(), 1..14), first in 0usize..3, partly: bool
    ) {
        let first = [Unsynced::Lost, Unsynced::Partly, Unsynced::Kept][first];
        let second = if partly { Unsynced::Partly } else { Unsynced::Lost };
        block_on(cut_everywhere(seed, &steps, first, second));
        block_on(cut_everywhere_on(Machine::packing, seed, &steps, first, second));
    }
}

/// Cases that random steps seldom reach.
#[test]
fn what_is_torn_given_up_or_rotten_is_never_taken_for_a_shard() {
    use Step::{Abort, Begin, Compare, Damage, DropBegun, Finish, Kill, Remove, Restart, Write};
    let histories: [&[Step]; 7] = [
        // The name of a torn file becomes durable through another write's sync
        // of the directory; then the file is removed, and the drive is closed
        // cleanly.
        &[Begin(0), Write(1), DropBegun, Restart, Write(2)],
        // The drive is closed while it holds a file that was never checked.
        &[Begin(1), Kill, Restart, Compare],
        &[Begin(1), Kill, Write(1), Compare],
        &[Begin(1), Compare, Abort, Compare, Write(1), Remove(1), Write(1)],
        &[Begin(1), DropBegun, Begin(1), Finish, Compare],
        &[Write(1), Damage(1), Compare, Write(1), Compare],
        // One long and one short shard, both complete when the process is
        // killed.
        &[Begin(0), Begin(1), Begin(2), Finish, Kill, Compare],
    ];
    for steps in histories {
        for first in [Unsynced::Partly, Unsynced::Kept] {
            block_on(cut_everywhere(7, steps, first, Unsynced::Lost));
            block_on(cut_everywhere_on(Machine::packing, 7, steps, first, Unsynced::Lost));
        }
    }
}

#[test]
fn an_index_never_hides_a_shard_or_lists_a_torn_one() {
    use Step::{Begin, Compare, Kill, Remove, Restart, Write};
    let steps = [Write(1), Write(2), Restart, Remove(1), Write(3), Begin(1), Kill, Compare, Restart, Compare];
    for first in [Unsynced::Lost, Unsynced::Partly] {
        block_on(cut_everywhere_on(Machine::with_index, 7, &steps, first, Unsynced::Partly));
        block_on(cut_everywhere_on(Machine::packing_with_index, 7, &steps, first, Unsynced::Partly));
    }
}

/// A power cut can bring back a removed record, or only its entry, beside the record that has replaced it.
#[test]
fn a_removal_that_is_undone_never_costs_a_packed_shard() {
    use Step::{Compare, Kill, Remove, Restart, Write};
    let histories: [&[Step]; 3] = [
        &[Write(1), Write(2), Restart, Remove(1), Write(1), Compare],
        &[Write(1), Write(2), Remove(1), Kill, Write(1), Compare, Restart],
        &[Write(1), Write(2), Write(3), Remove(1), Restart, Remove(2), Remove(3), Write(2)],
    ];
    for steps in histories {
        for (seed, first) in [(1, Unsynced::Lost), (100, Unsynced::Partly), (200, Unsynced::Partly)] {
            block_on(cut_everywhere_on(Machine::packing, seed, steps, first, Unsynced::Partly));
        }
    }
}

/// The system writes unsynced data in any order, so after a power cut the
/// trailer may be there without the cells.
#[test]
fn a_trailer_that_overtook_its_cells_makes_no_shard() {
    block_on(async {
        for seed in 0..150 {
            // A run without a power cut tells how many operations the write
            // takes.
            let n = seed % 2;
            let machine = Machine::new(seed).await;
            let drive = machine.open().await;
            let before = machine.sim.disk.operations();
            machine.write(&drive, shard(n), len(n)).await.unwrap();
            let operations = machine.sim.disk.operations() - before;
            let machine = Machine::new(seed).await;
            let drive = machine.open().await;
            // The last operation syncs the directory, the one before it the
            // file.
            machine.sim.disk.crash_at(operations - 1, Unsynced::Partly);
            machine.write(&drive, shard(n), len(n)).await.unwrap_err();
            machine.sim.disk.restart();
            let mut expected = BTreeMap::from([(n, Expected::Possible)]);
            compare(&machine.open().await, &mut expected).await.unwrap();
        }
    });
}

#[test]
fn a_power_cut_during_formatting_leaves_a_drive_or_none() {
    block_on(async {
        for at in 1.. {
            let sim = Runtime::simulated(at, 0);
            let format = || Drive::format(&sim.runtime, Path::new(DIR), SiteId(2), DriveId(4), 1);
            sim.disk.crash_at(at, Unsynced::Partly);
            let finished = format().await.is_ok();
            sim.disk.crash(Unsynced::Partly);
            sim.disk.restart();
            match Drive::identify(&sim.runtime, Path::new(DIR)).await {
                Ok(identity) => assert_eq!(identity.drive, DriveId(4)),
                Err(ChunkError::NotFormatted { .. }) => {
                    assert!(!finished);
                    format().await.unwrap();
                }
                Err(error) => panic!("{error}"),
            }
            let store = Drive::identify(&sim.runtime, Path::new(DIR)).await.unwrap().store;
            let options = mucura_chunks::DriveOptions {
                pool: mucura_chunks::BufferPool::new(1 << 20),
                reserve_bytes: Some(0),
                abandoned: mucura_chunks::AbandonedWrites::default(),
                inventory_entries_max: mucura_chunks::INVENTORY_ENTRIES_MAX,
            };
            Drive::open(&sim.runtime, Path::new(DIR), store, options).await.unwrap();
            if finished {
                break;
            }
        }
    });
}
