//! Checks the declarations of all commands.

use std::collections::BTreeSet;

use super::*;
use crate::format_version::{FIRST_LEVEL, LEVEL};

/// The wire number, name and lowest format version of each command. Lines are only ever appended.
const PINNED: &str = include_str!("../../tests/golden/command_numbers.txt");

#[test]
fn wire_numbers_and_format_versions_never_change() {
    let mut kinds = Command::KINDS.concat();
    kinds.sort_by_key(|kind| kind.number);
    let declared: Vec<String> =
        kinds.iter().map(|kind| format!("{} {} {}", kind.number, kind.name, kind.since)).collect();
    assert_eq!(declared, Vec::from_iter(PINNED.lines()), "append new commands to command_numbers.txt");
}

#[test]
fn each_command_has_its_own_number_and_a_known_format_version() {
    let mut numbers = BTreeSet::new();
    for kind in Command::KINDS.concat() {
        assert!(numbers.insert(kind.number), "number {} is used twice", kind.number);
        assert!((FIRST_LEVEL..=LEVEL).contains(&kind.since), "{} needs a higher LEVEL", kind.name);
    }
}

#[test]
fn an_unknown_number_is_refused() {
    let read = |number: u32| postcard::from_bytes::<Command>(&postcard::to_vec(&number).unwrap());
    assert_eq!(read(56), Ok(EndRecovery.into()));
    assert!(read(u32::MAX).is_err());
}
