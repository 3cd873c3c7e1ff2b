//! The command line of `mucura-chaos`, and its exit codes.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::commands::{Usage, check, compare, hardware, hold, line, list, load, schedule, up};
use crate::{Conclusion, Refusal};

const USAGE: u8 = 4;
const EXAMPLES: &str = "Examples:
  mucura-chaos list
  sudo mucura-chaos run site-cut
  mucura-chaos run lose-leader --inventory inventory.toml";

#[derive(Debug, Parser)]
#[command(
    name = "mucura-chaos",
    about = "Holds drills: breaks sites of Mucura on purpose, and checks what clients are answered",
    after_help = EXAMPLES
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Explains each drill: its precondition, blast radius and time to recover
    List(list::ListArguments),
    /// Holds a drill, on a testbed on this machine or on real sites, and leaves a report
    #[command(after_help = hold::RUN_EXAMPLES)]
    Run(hold::RunArguments),
    /// Shows a run beside the last one of the same drill
    #[command(after_help = compare::EXAMPLES)]
    Compare(compare::CompareArguments),
    /// Prints the systemd units that hold a drill every month
    #[command(after_help = schedule::EXAMPLES)]
    Schedule(schedule::ScheduleArguments),
    /// Repeats the faults of an earlier run on a testbed
    #[command(after_help = hold::REPLAY_EXAMPLES)]
    Replay(hold::ReplayArguments),
    /// Finds the fewest faults of a run that still break the same promise
    #[command(after_help = hold::REPLAY_EXAMPLES)]
    Shrink(hold::ReplayArguments),
    #[command(hide = true)]
    InSandbox { folder: PathBuf },
    /// Runs the clients and checkers of a drill against a site, while you work on it by hand
    #[command(after_help = load::EXAMPLES)]
    Load(load::LoadArguments),
    /// Carries UDP packets between two addresses as a long line would, until it is stopped
    #[command(after_help = line::EXAMPLES)]
    Line(line::LineArguments),
    /// Runs linked sites of real processes with long lines between them, until it is stopped
    #[command(after_help = up::EXAMPLES)]
    Up(up::UpArguments),
    /// Tells whether what clients were answered can be, given what they did
    #[command(after_help = check::EXAMPLES)]
    Check(check::CheckArguments),
    /// Makes file systems whose power can be cut. Needs root
    #[command(subcommand, after_help = hardware::VOLUME_EXAMPLES)]
    Volume(hardware::VolumeCommand),
    /// Makes machines with addresses and disks of their own, until it is stopped or its input ends. Needs root
    #[command(after_help = hardware::MACHINES_EXAMPLES)]
    Machines(hardware::MachinesArguments),
    /// Runs a line of a shell on one of these machines
    #[command(after_help = hardware::MACHINES_EXAMPLES)]
    On(hardware::OnArguments),
}

/// Runs the program. `version` is what `--version` prints after its name.
pub fn main(version: &'static str) -> ExitCode {
    let matches = Arguments::command().version(version).try_get_matches();
    let arguments = match matches.and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => arguments,
        Err(error) => {
            // The exit code tells of the mistake even if it cannot be printed.
            error.print().ok();
            return if error.use_stderr() { USAGE.into() } else { ExitCode::SUCCESS };
        }
    };
    let done = tokio::runtime::Runtime::new().map_err(Into::into).and_then(|runtime| {
        let done = runtime.block_on(Box::pin(run(arguments.command)));
        // The thread that waits for the next word on the standard input cannot be told to end.
        runtime.shutdown_background();
        done
    });
    done.unwrap_or_else(|error| {
        eprintln!("mucura-chaos: {error:#}");
        match error.downcast_ref() {
            Some(Refusal::NotReady(_)) => exit_code(Conclusion::Inconclusive),
            Some(Refusal::NotAllowed(_)) => USAGE.into(),
            None if error.is::<Usage>() => USAGE.into(),
            None => exit_code(Conclusion::HarnessFailed),
        }
    })
}

async fn run(command: Command) -> anyhow::Result<ExitCode> {
    let done = match command {
        Command::Run(arguments) => return hold::run(arguments).await.map(exit_code),
        Command::Replay(arguments) => return hold::replay(arguments).await.map(exit_code),
        Command::Shrink(arguments) => return hold::shrink(arguments).await.map(exit_code),
        Command::InSandbox { folder } => return hold::in_sandbox(&folder).await.map(exit_code),
        Command::Load(arguments) => return load::run(arguments).await.map(exit_code),
        Command::Check(arguments) => return check::run(&arguments),
        Command::List(arguments) => list::run(&arguments),
        Command::Compare(arguments) => compare::run(&arguments),
        Command::Schedule(arguments) => schedule::run(&arguments),
        Command::Line(arguments) => line::run(arguments).await,
        Command::Up(arguments) => up::run(arguments).await,
        Command::Volume(command) => hardware::volume(command).await,
        Command::Machines(arguments) => hardware::machines(arguments).await,
        Command::On(arguments) => hardware::on(&arguments),
    };
    done.map(|()| ExitCode::SUCCESS)
}

fn exit_code(verdict: Conclusion) -> ExitCode {
    ExitCode::from(verdict as u8)
}
