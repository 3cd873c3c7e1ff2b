//! The commands of `mucura-chaos` that need root: volumes whose power can be cut, and machines on this one.

use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;

use anyhow::Context as _;
use serde_json::json;
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::{SignalKind, signal};

use crate::{Machines, Volume};

pub(crate) const VOLUME_EXAMPLES: &str = "Example, a power cut under /srv/data:
  mucura-chaos volume create data.img /srv/data
  mucura-chaos volume cut data.img /srv/data
  mucura-chaos volume unmount data.img /srv/data
  mucura-chaos volume mount data.img /srv/data";

pub(crate) const MACHINES_EXAMPLES: &str = "Example, with the second command in another terminal:
  mucura-chaos machines --dir /tmp/machines --count 3
  mucura-chaos on /tmp/machines 1 'mucura --version; ls /srv'";

/// The programs that all machines have, if they are beside this one.
const PROGRAMS: [&str; 2] = ["mucura", "mucuractl"];

#[derive(Debug, clap::Subcommand)]
pub(crate) enum VolumeCommand {
    /// Creates and mounts a file system, and moves the contents of the directory onto it
    Create {
        #[command(flatten)]
        place: Place,
        #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(16..=1 << 20))]
        size_mib: u64,
    },
    /// Mounts the file system again
    Mount(Place),
    /// Simulates a power cut: unsynced data is lost, and writes fail until the file system is mounted again
    Cut(Place),
    /// Unmounts the file system, after waiting up to 30 seconds for open files to be closed
    Unmount(Place),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Place {
    /// Image file of the file system
    image: PathBuf,
    /// Directory on which it is mounted
    folder: PathBuf,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MachinesArguments {
    /// Directory for the disks of the machines: each has its own /srv and /mnt
    #[arg(long)]
    dir: PathBuf,
    /// Number of machines; their addresses start at 10.0.0.1
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=254))]
    count: u8,
}

#[derive(Debug, clap::Args)]
pub(crate) struct OnArguments {
    /// Directory of the machines
    dir: PathBuf,
    /// Number of the machine, from 1
    machine: u8,
    /// Shell command. Begin it with exec if signals must reach the program itself
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<String>,
}

pub(crate) async fn volume(command: VolumeCommand) -> anyhow::Result<()> {
    let at = |place: Place| Volume::at(place.image, place.folder);
    match command {
        VolumeCommand::Create { place, size_mib } => {
            Volume::create(place.image, place.folder, size_mib).await.map(drop)
        }
        VolumeCommand::Mount(place) => at(place).mount().await,
        VolumeCommand::Cut(place) => at(place).cut_power().await,
        VolumeCommand::Unmount(place) => at(place).unmount().await,
    }
}

/// Prints the machines as a line of JSON, and ends them when it is stopped or its standard input ends.
pub(crate) async fn machines(arguments: MachinesArguments) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let machines = Machines::start(&arguments.dir, arguments.count).await?;
    let own = std::env::current_exe().context("find the other programs")?;
    for program in PROGRAMS.map(|name| own.with_file_name(name)) {
        if program.is_file() {
            machines.install(&program)?;
        }
    }
    let addresses: Vec<_> = machines.addresses().collect();
    let mut out = std::io::stdout();
    writeln!(out, "{}", json!({ "dir": machines.dir(), "addresses": addresses }))?;
    out.flush()?;
    tokio::select! {
        () = input_ends() => {}
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    Ok(())
}

pub(super) async fn input_ends() {
    let mut input = tokio::io::stdin();
    while input.read(&mut [0; 64]).await.is_ok_and(|bytes| bytes > 0) {}
}

/// Becomes the command, so that signals reach it and its status is that of this process.
pub(crate) fn on(arguments: &OnArguments) -> anyhow::Result<()> {
    let line = arguments.command.join(" ");
    let error = Machines::command_in(&arguments.dir, arguments.machine, &line)?.exec();
    Err(error).context("start nsenter")
}
