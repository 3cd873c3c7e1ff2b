//! Machines with addresses and disks of their own, on this one: to follow what the pages for operators say.
//!
//! They share a network namespace, which lasts as long as a process in it. Each command has a mount namespace, in which
//! `/srv` and `/mnt` are those of its machine.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::Permissions;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;
use tokio::time::timeout;

const START_TIME_MAX: Duration = Duration::from_secs(30);
/// How often the processes on the machines are looked for at the end. Those that start others quickly need more than two.
const KILL_ROUNDS: usize = 1000;
/// A link to the network namespace, in the directory of the machines.
const NETWORK: &str = "network";
const PROGRAMS: &str = "bin";

/// Gives the namespace its addresses, says so with an empty line, and stays until its standard input ends.
const KEEP: &str = r#"ip link set lo up
for address in "$@"; do ip addr add "$address/32" dev lo; done
echo
exec cat"#;
/// Runs the shell line `$2` with the disks that are in the directory `$1`, and with its name as the host name.
const RUN: &str = r#"mount --bind "$1/srv" /srv
mount --bind "$1/mnt" /mnt
hostname "${1##*/}"
exec sh -ec "$2""#;

/// They have the addresses 10.0.0.1 and so on, which only they can reach. Needs root. Dropping this kills all processes
/// on them; their disks stay.
#[derive(Debug)]
pub struct Machines {
    dir: PathBuf,
    count: u8,
    /// The device and inode of the network namespace.
    network: (u64, u64),
    _keeper: Child,
}

impl Machines {
    /// The directory gets the disks of the machines. Everybody may read it, as not all programs run as root.
    ///
    /// # Errors
    /// Machines run in the directory already, or this process may not make namespaces.
    pub async fn start(dir: &Path, count: u8) -> anyhow::Result<Self> {
        let dir = std::path::absolute(dir)?;
        let link = dir.join(NETWORK);
        if is_theirs(&link) {
            bail!("simulated machines are already running in {}", dir.display());
        }
        create(&dir.join(PROGRAMS))?;
        for machine in 1..=count {
            create(&disks(&dir, machine).join("srv"))?;
            create(&disks(&dir, machine).join("mnt"))?;
        }
        std::fs::set_permissions(&dir, Permissions::from_mode(0o755))
            .with_context(|| format!("make {} accessible to all users", dir.display()))?;
        let mut command = tokio::process::Command::new("unshare");
        command.args(["--net", "sh", "-ec", KEEP, "sh"]);
        command.args((1..=count).map(|machine| address(machine).to_string()));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut keeper = command.spawn().context("start unshare")?;
        let out = keeper.stdout.take().context("unshare has no output")?;
        let line = timeout(START_TIME_MAX, BufReader::new(out).lines().next_line()).await;
        line.context("create a network namespace")??.context("unshare did not create a network namespace")?;

        let namespace = PathBuf::from(format!("/proc/{}/ns/net", keeper.id().context("unshare has ended")?));
        let network = identity(&namespace).context("the network namespace is gone")?;
        remove_link(&link)?;
        symlink(&namespace, &link).with_context(|| format!("create {}", link.display()))?;
        Ok(Self { dir, count, network, _keeper: keeper })
    }

    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn addresses(&self) -> impl Iterator<Item = Ipv4Addr> {
        (1..=self.count).map(address)
    }

    /// Copies a program to where the commands on all machines find it.
    ///
    /// # Errors
    /// It cannot be copied.
    pub fn install(&self, program: &Path) -> anyhow::Result<()> {
        let name = program.file_name().context("a program has a name")?;
        let copied = std::fs::copy(program, self.dir.join(PROGRAMS).join(name));
        copied.map(drop).with_context(|| format!("copy {}", program.display()))
    }

    /// A command that runs a line of a shell on one of the machines, which count from 1.
    ///
    /// # Errors
    /// There is no such machine.
    pub fn command(&self, machine: u8, shell_line: &str) -> anyhow::Result<Command> {
        Self::command_in(&self.dir, machine, shell_line)
    }

    /// The same for machines that another process has started in this directory.
    ///
    /// # Errors
    /// No machines run there, or there is no such machine.
    pub fn command_in(dir: &Path, machine: u8, shell_line: &str) -> anyhow::Result<Command> {
        let dir = std::path::absolute(dir)?;
        let network = dir.join(NETWORK);
        if !is_theirs(&network) {
            bail!("no simulated machines are running in {}", dir.display());
        }
        let disks = disks(&dir, machine);
        if !disks.is_dir() {
            bail!("there is no machine {machine}");
        }
        let mut net = OsString::from("--net=");
        net.push(network);
        let mut path = dir.join(PROGRAMS).into_os_string();
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        let mut command = Command::new("nsenter");
        command
            .arg(net)
            .args(["unshare", "--mount", "--uts", "sh", "-ec", RUN, "sh"])
            .arg(disks)
            .arg(shell_line);
        command.env("PATH", path);
        Ok(command)
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        let mut killed = HashSet::new();
        for _ in 0..KILL_ROUNDS {
            let before = killed.len();
            for process in processes_in(self.network) {
                // An error means that it has ended by itself.
                kill_process(process, Signal::KILL).ok();
                killed.insert(process);
            }
            // A killed process starts no others, even if it takes a moment to end.
            if killed.len() == before {
                break;
            }
        }
        remove_link(&self.dir.join(NETWORK)).ok();
    }
}

fn address(machine: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, machine)
}

fn disks(dir: &Path, machine: u8) -> PathBuf {
    dir.join(format!("machine{machine}"))
}

fn create(dir: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir).with_context(|| format!("create {}", dir.display()))
}

/// Two paths with the same result lead to the same namespace.
fn identity(namespace: &Path) -> Option<(u64, u64)> {
    namespace.metadata().ok().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// Whether the link leads to the network of machines. After a crash it may lead to that of this process, as another one has the
/// number of the one that kept the machines.
fn is_theirs(link: &Path) -> bool {
    identity(link).is_some_and(|found| Some(found) != identity(Path::new("/proc/self/ns/net")))
}

fn processes_in(network: (u64, u64)) -> Vec<Pid> {
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let inside = processes.filter(|process| identity(&process.path().join("ns/net")) == Some(network));
    inside.filter_map(|process| Pid::from_raw(process.file_name().to_str()?.parse().ok()?)).collect()
}

fn remove_link(link: &Path) -> anyhow::Result<()> {
    match std::fs::remove_file(link) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(error).with_context(|| format!("remove {}", link.display()))
        }
        _ => Ok(()),
    }
}
