//! Raises the stamp of a running node's directory to the format version of its site.
//!
//! The stamp follows the site and not the program: until the last node of a site is upgraded, nothing is
//! stored in the new format, and the operator can go back to the old program.

use std::time::Duration;

use mucura_consensus::Consensus;
use mucura_metadata::{LEVEL, site};
use mucura_runtime::Runtime;
use tokio::time::sleep;

use crate::error::MemberError;
use crate::format::OLDEST_FORMAT;
use crate::node_dir::NodeDir;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// Runs until the stamp, which shows `stamp` now, has reached the format version of this program.
pub(crate) async fn follow_site(
    runtime: Runtime,
    dir: NodeDir,
    consensus: Consensus,
    mut stamp: Option<u32>,
) {
    while stamp < Some(LEVEL) {
        let version = site_format(&consensus).await.unwrap_or_default().clamp(OLDEST_FORMAT, LEVEL);
        if Some(version) <= stamp {
            sleep(POLL_INTERVAL).await;
            continue;
        }
        match raise(&runtime, &dir, version).await {
            Ok(()) => stamp = Some(version),
            // A node with a full disk must keep running, so that clients can read and delete.
            Err(error) => {
                tracing::warn!(%error, version, "the format stamp cannot be written; trying again later");
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

async fn site_format(consensus: &Consensus) -> Option<u32> {
    Some(consensus.read(|view, _| site(view)).await.ok()?.ok()??.level)
}

async fn raise(runtime: &Runtime, dir: &NodeDir, version: u32) -> Result<(), MemberError> {
    let (disk, dir) = (runtime.disk.clone(), dir.clone());
    Ok(runtime.blocking.run(move || dir.raise_stamp(&*disk, version)).await??)
}
