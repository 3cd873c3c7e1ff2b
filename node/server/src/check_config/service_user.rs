//! Runs a check with the permissions of the user who owns the node directory, because root can read every file.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};
use tokio::process::Command;
use tokio::time::timeout;

/// If a directory service does not answer in this time, the check uses only the owner and the group of the node directory.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct ServiceUser {
    pub(super) name: String,
    id: Uid,
    group: Gid,
    groups: Vec<Gid>,
}

impl ServiceUser {
    /// `None` unless this process is root's, and the directory is somebody else's.
    pub(super) async fn of(dir: &Path) -> Option<Self> {
        let owner = rustix::fs::stat(dir).ok().filter(|owner| owner.st_uid != 0 && geteuid().is_root())?;
        let name = look_up("-un", owner.st_uid).await.unwrap_or_else(|| owner.st_uid.to_string());
        let groups = look_up("-G", owner.st_uid).await.unwrap_or_default();
        let groups: Vec<_> =
            groups.split(' ').filter_map(|group| group.parse().ok()).map(Gid::from_raw).collect();
        let group = groups.first().copied().unwrap_or(Gid::from_raw(owner.st_gid));
        Some(Self { name, id: Uid::from_raw(owner.st_uid), group, groups })
    }

    /// On Linux, each thread has its own credentials, which it passes on to the threads that it starts. So the check gets a
    /// runtime of its own, with a single worker.
    pub(super) async fn run(
        self,
        check: impl Future<Output = anyhow::Result<String>> + Send + 'static,
    ) -> anyhow::Result<String> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let task = runtime.spawn(async move {
            set_thread_groups(&self.groups)
                .and_then(|()| set_thread_res_gid(self.group, self.group, self.group))
                .and_then(|()| set_thread_res_uid(self.id, self.id, self.id))
                .context("change the user")?;
            check.await
        });
        let checked = task.await;
        // A drive that hangs must not hold up the result.
        runtime.shutdown_background();
        checked?
    }
}

/// Asks `id`, which also knows the users and groups of LDAP.
async fn look_up(option: &str, user: u32) -> Option<String> {
    let output = Command::new("id").arg(option).arg(user.to_string()).kill_on_drop(true).output();
    let output = timeout(LOOKUP_TIMEOUT, output).await.ok()?.ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
