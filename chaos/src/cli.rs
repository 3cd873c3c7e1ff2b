//! The command line of `mucura-chaos`, and its exit codes.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use mucura_manual::ManualCommand;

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
    about = "Runs failure drills: injects faults into a Mucura site and checks the responses that clients get",
    after_help = EXAMPLES
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Lists the drills, with their preconditions, blast radius and recovery time
    List(list::ListArguments),
    /// Runs a drill on a testbed on this machine or on real sites, and writes a report
    #[command(after_help = hold::RUN_EXAMPLES)]
    Run(hold::RunArguments),
    /// Compares a run with the previous run of the same drill
    #[command(after_help = compare::EXAMPLES)]
    Compare(compare::CompareArguments),
    /// Prints systemd units that run a drill every month
    #[command(after_help = schedule::EXAMPLES)]
    Schedule(schedule::ScheduleArguments),
    /// Repeats the faults of an earlier run on a testbed
    #[command(after_help = hold::REPLAY_EXAMPLES)]
    Replay(hold::ReplayArguments),
    /// Finds the shortest list of a run's faults that still violates the same guarantee
    #[command(after_help = hold::REPLAY_EXAMPLES)]
    Shrink(hold::ReplayArguments),
    #[command(hide = true)]
    InSandbox { folder: PathBuf },
    /// Runs the clients and checks of a drill against a site while you operate the site by hand
    #[command(after_help = load::EXAMPLES)]
    Load(load::LoadArguments),
    /// Relays UDP packets between two addresses with the delay and loss of a WAN link, until it is stopped
    #[command(visible_alias = "wan", after_help = line::EXAMPLES)]
    Line(line::LineArguments),
    /// Runs linked sites on this machine with emulated WAN links between them, until it is stopped
    #[command(after_help = up::EXAMPLES)]
    Up(up::UpArguments),
    /// Checks whether a recorded history of client operations is linearizable
    #[command(after_help = check::EXAMPLES)]
    Check(check::CheckArguments),
    /// Creates file systems on which a power cut can be simulated. Needs root
    #[command(subcommand, after_help = hardware::VOLUME_EXAMPLES)]
    Volume(hardware::VolumeCommand),
    /// Creates simulated machines with their own addresses and disks, until it is stopped or its input ends.
    /// Needs root
    #[command(after_help = hardware::MACHINES_EXAMPLES)]
    Machines(hardware::MachinesArguments),
    /// Runs a shell command on one of the simulated machines
    #[command(after_help = hardware::MACHINES_EXAMPLES)]
    On(hardware::OnArguments),
    #[command(flatten)]
    Manual(ManualCommand),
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
        Command::Manual(command) => Ok(command.run(Arguments::command())?),
    };
    done.map(|()| ExitCode::SUCCESS)
}

fn exit_code(verdict: Conclusion) -> ExitCode {
    ExitCode::from(verdict as u8)
}
