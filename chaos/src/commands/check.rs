//! `mucura-chaos check`: tells whether what clients were answered can be.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use serde_json::json;

use crate::{Action, Operation, Verdict, check_key, contradiction, read_history};

pub(crate) const EXAMPLES: &str = "Each line of the file is one operation of a client on one key:
  {\"id\":1,\"client\":\"anna\",\"key\":\"run1\",\"action\":\"put\",\"value\":\"9a0364b9\",\"began\":1000,\"ended\":5000}
  {\"id\":2,\"client\":\"bert\",\"key\":\"run1\",\"action\":\"read\",\"value\":null,\"began\":6000,\"ended\":7000}
Times are in nanoseconds. A value identifies the data and must be unique to its write; null means that the
object did not exist. A write with an unknown outcome has no \"ended\". In this example, the read should have
returned the data of the write, so the check prints both lines.

Exit codes: 0 linearizable, 1 not linearizable, 2 undecided.";

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArguments {
    /// File with the operations of the clients and their results
    history: PathBuf,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

/// Of how many keys the contradiction is shown. It takes longer to find than that there is one.
const SHOWN: usize = 3;
const VIOLATED: u8 = 1;
const UNDECIDED: u8 = 2;

pub(crate) fn run(arguments: &CheckArguments) -> anyhow::Result<ExitCode> {
    let keys = read_history(&arguments.history)?;
    let (mut violated, mut undecided) = (Vec::new(), Vec::new());
    for (key, operations) in &keys {
        match check_key(operations) {
            Verdict::Explained => {}
            Verdict::Violated => violated.push(key.as_str()),
            Verdict::Undecided => undecided.push(key.as_str()),
        }
    }
    let operations: usize = keys.values().map(Vec::len).sum();
    let shown: Vec<(&str, Vec<Operation>)> =
        violated.iter().take(SHOWN).filter_map(|key| Some((*key, contradiction(keys.get(*key)?)?))).collect();
    let mut out = std::io::stdout().lock();
    if arguments.json {
        let shown: Vec<_> =
            shown.iter().map(|(key, operations)| json!({ "key": key, "operations": operations })).collect();
        let answer = json!({
            "keys": keys.len(), "operations": operations,
            "violated": violated, "undecided": undecided, "contradictions": shown,
        });
        writeln!(out, "{answer}")?;
    } else {
        writeln!(out, "{operations} operations on {} keys", keys.len())?;
        for (key, operations) in &shown {
            writeln!(
                out,
                "\n{key}: no order of these operations explains the last response\n{}",
                table(operations)
            )?;
        }
        writeln!(out, "{}", summary(violated.len(), undecided.len()))?;
    }
    Ok(match (violated.is_empty(), undecided.is_empty()) {
        (true, true) => ExitCode::SUCCESS,
        (true, false) => ExitCode::from(UNDECIDED),
        (false, _) => ExitCode::from(VIOLATED),
    })
}

fn summary(violated: usize, undecided: usize) -> String {
    match (violated, undecided) {
        (0, 0) => "The history is linearizable.".to_owned(),
        (0, _) => format!("{undecided} keys have too many concurrent writes to be checked."),
        _ => format!("{violated} keys have a history that is not linearizable."),
    }
}

/// The operations with their times, counted from the first one.
fn table(operations: &[Operation]) -> String {
    let start = operations.iter().map(|operation| operation.began).min().unwrap_or(0);
    let time = |at: u64| {
        let micros = at.saturating_sub(start) / 1000;
        format!("{:>8}.{:03} ms", micros / 1000, micros % 1000)
    };
    let mut text = format!("  {:>15}  {:>15}  {:<7} {:<34} CLIENT\n", "START", "END", "ACTION", "VALUE");
    for operation in operations {
        let action = match operation.action {
            Action::Put => "put",
            Action::Delete => "delete",
            Action::Read => "read",
        };
        let value = operation.value.as_deref().unwrap_or("no object");
        let ended = operation.ended.map_or_else(|| "no response".to_owned(), time);
        let (began, client) = (time(operation.began), &operation.client);
        text += &format!("  {began:>15}  {ended:>15}  {action:<7} {value:<34} {client}\n");
    }
    text
}
