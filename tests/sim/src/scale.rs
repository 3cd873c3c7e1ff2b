//! Simulates a large site on spinning disks. The nodes run their real code, and the time of every disk operation and
//! metadata read is charged to them. Shards are tiny, but each costs as much as a real one.

mod checks;
mod clients;
mod hardware;
mod loader;
mod measure;
mod pieces;
mod site;
mod system_calls;
mod table;

use std::process::ExitCode;

pub(crate) const HELP: &str = "\
Simulates a large site on spinning disks, and prints how long its jobs take. WHAT is one of:

  reference [ROW]...  the table for 12 nodes with 12 drives each (the default)
  small [ROW]...      the table for 4 nodes with 12 drives each
  large [ROW]...      the table for 100 nodes with 12 drives each; name one row at a time, to save memory
  check [NAME]...     the tests that count operations
  system-calls        the opens, reads and syncs of a PUT, a GET, a scrub and a repair, as JSON
  pieces              the pieces of a shard among concurrent uploads, with and without preallocation, as JSON

The rows are: imbalance, scrub, power-cut, read, write, write-slow-syncs, garbage, disk, node, drain.";

pub(crate) fn run(words: &[String]) -> ExitCode {
    crate::report::tell_logs(&crate::coverage::Coverage::default());
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let result = match words.as_slice() {
        [] => table::print(table::REFERENCE, &[]),
        ["reference", rows @ ..] => table::print(table::REFERENCE, rows),
        ["small", rows @ ..] => table::print(table::SMALL, rows),
        ["large", rows @ ..] => table::print(table::LARGE, rows),
        ["check", names @ ..] => checks::run(names),
        ["system-calls"] => system_calls::print(),
        ["pieces"] => pieces::print(),
        _ => Err(HELP.to_owned()),
    };
    result.map_or_else(
        |error| {
            eprintln!("{error}");
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}
