//! Sets up the process, and runs the command that its arguments name.

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _};
use mucura_runtime::collect_thread_heap;
use mucura_types::text::{error_chain, escape_lines};

use crate::cli::Arguments;

/// Runs the program. `version` is what `--version` prints after its name.
pub fn main(version: &'static str) -> ExitCode {
    let matches = Arguments::command().version(version).get_matches();
    let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    // No other user of the machine may open the keys, certificates and data that this process writes.
    rustix::process::umask(rustix::fs::Mode::RWXG | rustix::fs::Mode::RWXO);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().on_thread_park(collect_thread_heap).enable_all().build();
    let result = match runtime {
        Ok(runtime) => runtime.block_on(crate::run(arguments)),
        Err(error) => Err(anyhow::Error::new(error).context("start the async runtime")),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("mucura: {}", escape_lines(&error_chain(&*error)));
            ExitCode::FAILURE
        }
    }
}
