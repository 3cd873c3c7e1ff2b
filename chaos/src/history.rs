//! What clients did and were answered, one operation in each line of a file.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

/// What an operation does to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Put,
    Delete,
    Read,
}

/// One operation of a client on one key. A listing counts as a read of each key that it covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    pub id: u64,
    /// Who did it and through which node, in words for people.
    pub client: String,
    pub key: String,
    pub action: Action,
    /// The bytes that were stored or read, by a name that no other write of the key shares, such as the ETag. None: the
    /// object was deleted, or was not there.
    pub value: Option<String>,
    /// When the client began, in nanoseconds of a clock that all clients share and that never jumps.
    pub began: u64,
    /// When the client had the answer. None: it got none, or one that leaves open whether the write was done.
    pub ended: Option<u64>,
}

/// Reads a history, by key. Clients note a write before they send it, and again when it is answered: of the lines of one
/// operation, the last counts.
///
/// # Errors
/// The file cannot be read, or a line is no operation.
pub fn read_history(path: &Path) -> anyhow::Result<BTreeMap<String, Vec<Operation>>> {
    let file = File::open(path).with_context(|| format!("open {}", path.display()))?;
    let mut operations = BTreeMap::new();
    for (number, line) in (1..).zip(BufReader::new(file).lines()) {
        let operation: Operation = serde_json::from_str(&line?)
            .with_context(|| format!("line {number} of {} is not an operation", path.display()))?;
        operations.insert(operation.id, operation);
    }
    let mut keys: BTreeMap<String, Vec<Operation>> = BTreeMap::new();
    for operation in operations.into_values() {
        keys.entry(operation.key.clone()).or_default().push(operation);
    }
    Ok(keys)
}
