//! Refuses directories of another format version before a command writes anything.
//!
//! The layers below check each directory when they open it. A command that uses several directories checks
//! them all here first, so that it has changed none of them when it refuses one.

use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use mucura_chunks::{ChunkError, Drive};
use mucura_member::{NodeDir, NodeDirError};
use mucura_runtime::Runtime;
use tokio::time::timeout;

use crate::config::Environment;

/// How long a disk may take to answer. One that hangs must not keep the node from starting.
const DISK_TIMEOUT: Duration = Duration::from_secs(5);

/// Checks a node's directory, these drives, and the drives that were added while the node ran.
pub(crate) async fn check_node(runtime: &Runtime, dir: &Path, drives: &[PathBuf]) -> anyhow::Result<()> {
    check(runtime, dir).await?;
    let (disk, files) = (runtime.disk.clone(), NodeDir::at(dir));
    let membership = runtime.blocking.run(move || files.membership(&*disk)).await?;
    let mut all = membership.map(|membership| membership.drives).unwrap_or_default();
    all.retain(|drive| !drives.contains(drive));
    all.extend_from_slice(drives);
    check_all(runtime, &all).await
}

/// Checks several directories at once. One that does not answer in time is left to whoever opens it.
pub(crate) async fn check_all(runtime: &Runtime, dirs: &[PathBuf]) -> anyhow::Result<()> {
    let checks = dirs.iter().map(|dir| timeout(DISK_TIMEOUT, check(runtime, dir)));
    join_all(checks).await.into_iter().flatten().collect()
}

/// Checks one directory both as a node's and as a drive, because an operator may name one for the other. All
/// faults other than its format are left to whoever opens it.
pub(crate) async fn check(runtime: &Runtime, dir: &Path) -> anyhow::Result<()> {
    let (disk, files) = (runtime.disk.clone(), NodeDir::at(dir));
    if let Err(NodeDirError::Format(error)) = runtime.blocking.run(move || files.check_format(&*disk)).await?
    {
        return Err(error.into());
    }
    match Drive::identify(runtime, dir).await {
        Err(error @ ChunkError::OtherFormat { .. }) => Err(error.into()),
        _ => Ok(()),
    }
}

/// The node's directory according to a configuration file that this program may not understand in full.
pub(crate) fn configured_dir(config: &Path, text: &str, environment: &Environment) -> PathBuf {
    let fields = text.parse::<toml::Table>().unwrap_or_default();
    let in_file = || fields.get("node")?.get("dir")?.as_str();
    let beside = config.parent().unwrap_or(config);
    match environment.get("MUCURA_NODE_DIR").or_else(in_file) {
        Some(dir) => beside.join(dir),
        None => beside.to_owned(),
    }
}
