//! Starts, watches, stops and kills the process of one node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use rustix::fs::{Mode, OFlags};
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// How long a node may take to stop in order before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(40);

/// One node of the demo, with its process if it runs.
pub(super) struct NodeProcess {
    dir: PathBuf,
    /// The drives of the whole demo, which share one file system.
    demo_drives: u32,
    child: Option<Child>,
}

impl NodeProcess {
    pub(super) fn at(dir: PathBuf, demo_drives: u32) -> Self {
        Self { dir, demo_drives, child: None }
    }

    /// The file that holds the node's log lines.
    pub(super) fn log(&self) -> PathBuf {
        self.dir.join("log").join("node.log")
    }

    /// The id of the node's process, if it runs.
    pub(super) fn pid(&self) -> Option<u32> {
        self.child.as_ref().and_then(Child::id)
    }

    /// The exit status of the process, if it has ended since the last call.
    pub(super) fn ended(&mut self) -> Option<ExitStatus> {
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        Some(status)
    }

    /// Starts `program serve` for the node's directory, and returns the process id.
    pub(super) fn start(
        &mut self,
        program: &Path,
        environment: &BTreeMap<String, String>,
    ) -> anyhow::Result<u32> {
        let log = self.open_log().with_context(|| format!("open {}", self.log().display()))?;
        let child = Command::new(program)
            .arg("serve")
            .arg("--config")
            .arg(self.dir.join(mucura_member::CONFIG_FILE))
            .arg("--until-stdin-ends")
            .arg(format!("--drives-per-disk={}", self.demo_drives))
            .envs(environment)
            // The node ends when the demo's end of this pipe closes, even if the demo is killed.
            .stdin(Stdio::piped())
            .stdout(Stdio::from(log.try_clone()?))
            .stderr(Stdio::from(log))
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("start {}", program.display()))?;
        let pid = child.id().context("the node exited immediately")?;
        self.child = Some(child);
        Ok(pid)
    }

    fn open_log(&self) -> anyhow::Result<std::os::fd::OwnedFd> {
        let path = self.log();
        if let Some(dir) = path.parent() {
            match rustix::fs::mkdir(dir, Mode::RWXU) {
                Ok(()) | Err(rustix::io::Errno::EXIST) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::APPEND | OFlags::CLOEXEC;
        Ok(rustix::fs::open(&path, flags, Mode::RUSR | Mode::WUSR)?)
    }

    /// Tells the node to stop, and does not wait for it.
    pub(super) fn tell_to_stop(&mut self) {
        if let Some(child) = &mut self.child {
            drop(child.stdin.take());
        }
    }

    /// Stops the node in order, and kills it if it takes longer than [`STOP_TIMEOUT`].
    pub(super) async fn stop(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        self.tell_to_stop();
        let Some(child) = &mut self.child else { return Ok(None) };
        let status = match timeout(STOP_TIMEOUT, child.wait()).await {
            Ok(status) => status?,
            Err(_) => {
                child.kill().await?;
                child.wait().await?
            }
        };
        self.child = None;
        Ok(Some(status))
    }

    /// Kills the node's process, as a crash would.
    pub(super) async fn kill(&mut self) -> anyhow::Result<()> {
        if let Some(child) = &mut self.child {
            child.kill().await?;
        }
        self.child = None;
        Ok(())
    }
}
