//! `mucuractl`, with which operators run a site over its admin API, and users manage their accounts.
//!
//! Answers are printed as tables, or with `--json` as the admin API gives them. The site is found by
//! `--admin`, the environment, or a profile file; several admin URLs are tried in turn. Exit codes: 0
//! done, 1 failed, 2 wrong arguments, 3 the answer of a check is no.
//!
//! Invariant: `mucuractl` reads no files of a node, and learns all that it prints from the admin API or
//! the self-service API. Only the benchmark also speaks S3.

mod access;
mod cli;
mod clock;
mod commands;
mod output;
mod progress;
mod self_service;
mod table;
mod text_file;
mod units;

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _};
use mucura_types::text::{error_chain, escape_lines};

use crate::output::Outcome;

const NEGATIVE: u8 = 3;

/// Runs the program. `version` is what `--version` prints after its name.
pub fn main(version: &'static str) -> ExitCode {
    let matches = cli::Arguments::command().version(version).get_matches();
    let arguments = cli::Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let result = match runtime {
        Ok(runtime) => runtime.block_on(cli::run(arguments)),
        Err(error) => Err(anyhow::Error::new(error).context("start the async runtime")),
    };
    match result {
        Ok(Outcome::Done) => ExitCode::SUCCESS,
        Ok(Outcome::Negative) => ExitCode::from(NEGATIVE),
        Err(error) => {
            eprintln!("mucuractl: {}", escape_lines(&error_chain(&*error)));
            ExitCode::FAILURE
        }
    }
}
