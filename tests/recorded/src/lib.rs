//! Holds messages and records to what version 1 wrote, so that nodes of two versions understand each other.
//!
//! Each line of a file in `v1/` has a type, bytes that version 1 encoded, and what they meant. Today's program must read the
//! same from them, and write the same bytes. With `MUCURA_RECORD=1`, examples of new types and variants are appended. That takes
//! many minutes, so the variable can also list the beginnings of names, with commas between them. The bytes of a line never change; its meaning is edited by hand when a field is renamed.

#![allow(clippy::unwrap_used, clippy::panic, reason = "all of this is a test")]

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::io::Write as _;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Random inputs from which the examples of one type are chosen.
const TRIES: usize = 500_000;

#[derive(Clone, Copy)]
pub enum Encoding {
    Postcard,
    Json,
}

/// `replay!("file", Postcard: TypeA, TypeB)` replays the recorded examples of these types.
#[macro_export]
macro_rules! replay {
    ($file:literal, $encoding:ident: $($type:ty),+ $(,)?) => {
        $($crate::replay_type::<$type>($file, stringify!($type), $crate::Encoding::$encoding);)+
    };
}

/// Panics if a type has no examples, or if one of them is read or written otherwise than it was recorded.
pub fn replay_type<T: Serialize + DeserializeOwned + Debug>(file: &str, name: &str, encoding: Encoding) {
    let name: String = name.split_whitespace().collect();
    replay_with::<T>(file, &name, &|bytes| encoding.decode(bytes), &|value| encoding.encode(value));
}

/// Like [`replay_type`], for a type that has an encoding of its own.
pub fn replay_with<T: Serialize + DeserializeOwned + Debug>(
    file: &str,
    name: &str,
    decode: &dyn Fn(&[u8]) -> Option<T>,
    encode: &dyn Fn(&T) -> Vec<u8>,
) {
    let path = format!("{}/v1/{file}.txt", env!("CARGO_MANIFEST_DIR"));
    let wanted = std::env::var("MUCURA_RECORD").unwrap_or_default();
    if wanted == "1" || wanted.split_terminator(',').any(|prefix| name.starts_with(prefix)) {
        record(&path, name, decode, encode);
    }
    let examples = examples(&path, name);
    assert!(!examples.is_empty(), "{name} has no examples: run this test once with MUCURA_RECORD=1");
    for (bytes, meaning) in examples {
        let read = decode(&bytes).unwrap_or_else(|| panic!("cannot be read any more: {meaning}"));
        let (now, then) = (without_wrappers(&format!("{read:?}")), without_wrappers(&meaning));
        assert_eq!(now, then, "the bytes of version 1 mean something else now");
        assert_eq!(encode(&read), bytes, "version 1 would misread {meaning}");
    }
}

/// Shortens `Name(Name { .. })` to `Name { .. }`: a variant that wraps a struct of its own name adds no
/// meaning.
fn without_wrappers(meaning: &str) -> String {
    let mut short = String::new();
    // For each open parenthesis, whether it is left out.
    let mut open = Vec::new();
    let (mut in_text, mut escaped) = (false, false);
    for (at, letter) in meaning.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => in_text = !in_text,
            '(' if !in_text => {
                let before = short.trim_end_matches(char::is_alphanumeric).len();
                let wraps = meaning[at + 1..].starts_with(&format!("{} {{", &short[before..]));
                open.push(wraps);
                if wraps {
                    short.truncate(before);
                    continue;
                }
            }
            ')' if !in_text && open.pop() == Some(true) => continue,
            _ => {}
        }
        short.push(letter);
    }
    short
}

fn examples(path: &str, name: &str) -> Vec<(Vec<u8>, String)> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let of_type =
        text.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix('\t')?.split_once('\t'));
    of_type.map(|(bytes, meaning)| (hex::decode(bytes).unwrap(), meaning.to_owned())).collect()
}

/// Decodes mutations of earlier finds, as a fuzzer does, and keeps each value that shows a variant or field not seen before.
fn record<T: Serialize + DeserializeOwned + Debug>(
    path: &str,
    name: &str,
    decode: &dyn Fn(&[u8]) -> Option<T>,
    encode: &dyn Fn(&T) -> Vec<u8>,
) {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open(path).unwrap();
    let recorded = examples(path, name);
    let mut seen: BTreeSet<String> = recorded.iter().flat_map(|(_, meaning)| names(meaning)).collect();
    let (mut random, mut finds) = (SmallRng::seed_from_u64(1), vec![Vec::new()]);
    // A new variant deep inside a known type is reached only from an earlier example.
    let earlier = recorded.iter().filter_map(|(bytes, _)| decode(bytes));
    finds.extend(earlier.map(|value| Encoding::Postcard.encode(&value)));
    for _ in 0..TRIES {
        let mut input: Vec<u8> = finds[random.random_range(0..finds.len())].clone();
        input.truncate(random.random_range(0..=input.len()));
        let (first, later) = ([8, 128][random.random_range(0..2)], random.random_range(2..8));
        input.push(random.random_range(0..first));
        input.extend((0..400).map(|_| random.random_range(0..later)));
        let Ok(value) = postcard::from_bytes::<T>(&input) else { continue };
        // An older version of a record does not hold every value.
        let bytes = encode(&value);
        let Some(value) = decode(&bytes) else { continue };
        let meaning = format!("{value:?}");
        if meaning.len() < 3000 && !names(&meaning).is_subset(&seen) {
            seen.extend(names(&meaning));
            finds.push(Encoding::Postcard.encode(&value));
            writeln!(file, "{name}\t{}\t{meaning}", hex::encode(bytes)).unwrap();
        }
    }
}

/// The names of types, variants and fields in a value's debug text; the empty one stands for any value at all.
fn names(meaning: &str) -> BTreeSet<String> {
    let plain = meaning.replace("\\\\", "").replace("\\\"", "");
    let words =
        plain.split('"').step_by(2).flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && c != '_'));
    let is_name =
        |word: &&str| word.starts_with(char::is_alphabetic) && !word.chars().all(|c| c.is_ascii_hexdigit());
    words.filter(is_name).chain([""]).map(str::to_owned).collect()
}

impl Encoding {
    fn encode(self, value: &impl Serialize) -> Vec<u8> {
        match self {
            Self::Postcard => postcard::to_vec(value).unwrap(),
            Self::Json => serde_json::to_vec(value).unwrap(),
        }
    }

    fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Option<T> {
        match self {
            Self::Postcard => postcard::from_bytes(bytes).ok(),
            Self::Json => serde_json::from_slice(bytes).ok(),
        }
    }
}
