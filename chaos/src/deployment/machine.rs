//! A root shell on the machine of one node, and the fault that is installed through it.

use std::cell::Cell;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use tokio::process::Command;

use crate::program::{output, quoted};

const FUNCTIONS: &str = include_str!("machine.sh");

pub(crate) struct Addresses {
    pub(crate) mesh: SocketAddr,
    pub(crate) s3: String,
    pub(crate) admin: String,
}

pub(crate) struct Machine {
    /// The name of its node, as `mucuractl status` shows it.
    pub(crate) name: String,
    pub(crate) addresses: Addresses,
    pub(crate) drives: Vec<PathBuf>,
    /// Clients use members only.
    pub(crate) is_member: Cell<bool>,
    /// Whether the current fault may keep it from answering.
    pub(crate) is_hit: Cell<bool>,
    /// The command that runs another one on the machine, such as `ssh root@n1`.
    entry: Vec<String>,
    functions: String,
    /// The id of the fault that may be in force.
    fault: Cell<Option<u64>>,
    /// False once undoing has begun, so that the timer takes over if that fails.
    wants_fault: Cell<bool>,
}

impl Machine {
    /// `definitions` is the shell text that defines what `machine.sh` asks for.
    pub(crate) fn new(
        name: String,
        addresses: Addresses,
        drives: Vec<PathBuf>,
        entry: Vec<String>,
        definitions: &str,
    ) -> Self {
        let functions = format!("{definitions}\n{FUNCTIONS}");
        let (is_member, is_hit, fault, wants_fault) = Default::default();
        Self { name, addresses, drives, is_member, is_hit, entry, functions, fault, wants_fault }
    }

    /// Runs a shell script, which ends at its first error, and gives its output.
    pub(crate) async fn run(&self, script: &str) -> anyhow::Result<String> {
        let (program, arguments) =
            self.entry.split_first().context("no command is configured to reach the machine")?;
        // The braces keep the shell from running half a script when the connection breaks.
        let input = format!("{{\n{}\n{script}\n}} </dev/null\n", self.functions);
        let done = output(Command::new(program).args(arguments).args(["sh", "-e"]), &input).await;
        done.with_context(|| format!("on {}, `{}`", self.name, script.lines().next().unwrap_or_default()))
    }

    /// A machine has one fault at a time. `undo` must succeed also if `install` has not run, or only in part.
    pub(crate) async fn install(&self, install: &str, undo: &str, dead_man: Duration) -> anyhow::Result<()> {
        let id = crate::seed::fresh_seed();
        self.fault.set(Some(id));
        self.wants_fault.set(true);
        let arguments = format!("{id} {} {} {}", quoted(install), quoted(undo), dead_man.as_secs());
        self.locked("install_fault", &arguments).await.map(drop)
    }

    pub(super) async fn heartbeat(&self) -> anyhow::Result<()> {
        if self.wants_fault.get() {
            self.run("touch --no-create \"$STATE/undo\"").await?;
        }
        Ok(())
    }

    /// False if the dead-man timer has undone the fault already.
    pub(super) async fn undo(&self) -> anyhow::Result<bool> {
        self.wants_fault.set(false);
        let Some(id) = self.fault.get() else { return Ok(true) };
        let printed = self.locked("undo_fault", &id.to_string()).await?;
        self.fault.set(None);
        Ok(printed.contains("undone"))
    }

    /// Stores the functions on the machine, where the timer needs them, and calls one under the lock.
    async fn locked(&self, function: &str, arguments: &str) -> anyhow::Result<String> {
        let script = format!(
            r#"# {function}
            mkdir -p "$STATE"; printf %s {} >"$STATE/$$"; mv "$STATE/$$" "$STATE/functions"
            locked {function} {arguments}"#,
            quoted(&self.functions)
        );
        self.run(&script).await
    }
}
