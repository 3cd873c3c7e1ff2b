//! Replays a recorded log: it must give the recorded rows, for ever. If it does not, the format has changed
//! (`docs/formats/metadata.md`).

#![allow(unreachable_pub, clippy::unwrap_used, clippy::expect_used, clippy::panic)] // A test fails by panicking.

mod accounts;
mod commands;
mod files;
mod linked_sites;
mod log;
mod storage;

use std::collections::BTreeSet;

use commands::{
    commands, commands_of_a_rebuild, commands_of_a_removal, commands_of_events, commands_of_shared_keys,
    commands_of_sites, commands_of_trash, commands_of_versions,
};
use log::Log;
use mucura_metadata::{EndHold, hold::hold};

/// Runs every command of format version 1 at a site of the given format version.
fn first_commands(format_version: u32) -> Log {
    let mut log = Log::default();
    log.run_all(commands(format_version));
    log.run_all(commands_of_versions());
    log.run_all(commands_of_events());
    log.run_all(commands_of_a_removal());
    log.run_all(commands_of_shared_keys());
    log.run_all(commands_of_sites());
    // The rollback has begun a hold, which would keep the trash.
    if let Some(hold) = hold(&log.rows).unwrap() {
        log.run(EndHold { since: hold.since });
    }
    log.run_all(commands_of_trash(&log.rows));
    log.run_all(commands_of_a_rebuild(&log.rows, format_version));
    log
}

fn assert_has_every_command(effects: &[String], format_version: u32) {
    let run = BTreeSet::from_iter(effects.iter().filter_map(|line| line.split(' ').next()));
    for line in include_str!("command_numbers.txt").lines() {
        let [_, name, since] = Vec::from_iter(line.split(' '))[..] else { panic!("{line}") };
        assert!(
            run.contains(name) || since.parse::<u32>().unwrap() > format_version,
            "{name} is not in the log"
        );
    }
}

#[test]
fn every_command_has_its_recorded_effect_at_format_version_14() {
    let mut site = Log::default();
    site.run_all(commands(14));
    site.effects.clear();
    let mut effects = first_commands(14).effects;
    for scenario in [
        accounts::entries_and_usage,
        accounts::first_count,
        accounts::imports,
        files::trash,
        files::renames,
        files::sync,
        linked_sites::accounts_and_copies,
        linked_sites::own_bucket,
        storage::pools,
        storage::backends,
        storage::search,
    ] {
        let mut log = site.clone();
        scenario(&mut log);
        effects.extend(log.effects);
    }
    assert_has_every_command(&effects, 14);
    let recorded = Vec::from_iter(include_str!("../../../../tests/recorded/v14/effects.txt").lines());
    for (line, (found, recorded)) in (1..).zip(effects.iter().zip(&recorded)) {
        assert_eq!(found, recorded, "line {line}: the encoding or the effect of a command has changed");
    }
    assert_eq!(effects.len(), recorded.len());
}

#[test]
fn a_recorded_log_comes_to_the_recorded_rows() {
    let Log { rows, bytes: log, effects, .. } = first_commands(1);
    assert_has_every_command(&effects, 1);
    let mut hash = blake3::Hasher::new();
    for (key, value) in &rows {
        for bytes in [key, value] {
            hash.update(&(bytes.len() as u64).to_be_bytes());
            hash.update(bytes);
        }
    }
    let found = [blake3::hash(&log), hash.finalize()].map(|hash| hash.to_hex().to_string());
    assert_eq!(found, [LOG, ROWS], "the bytes of commands, or what they come to, have changed");
}

const LOG: &str = "c70f5f65b1267737ef817634cd977acee48c55a2cccf8adde4337aed74c7552c";
const ROWS: &str = "9f981c382ec961a41904b7918a901c5e4363ce3163662fe24770466092272bc3";
