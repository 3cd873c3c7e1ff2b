//! Calls the admin API of a site through `mucuractl`, and reads from its answers whether the site is healthy.

use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::process::Command;

use super::{Machine, Site};
use crate::program::output;
use crate::workload::BUCKET_PREFIX;

/// The same as the profile file of `mucuractl`.
#[derive(Deserialize)]
pub(crate) struct Profile {
    pub(crate) admin: Vec<String>,
    pub(crate) access_key: String,
    pub(crate) secret_key: String,
}

#[derive(Deserialize)]
pub(crate) struct Status {
    pub(crate) site: String,
    leader: Option<u64>,
    pub(crate) stripes_at_risk: Option<u64>,
    bytes_waiting: Option<u64>,
    pub(crate) may_fail: Option<MayFail>,
    pub(crate) placement: Option<Placement>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) drives: Vec<Drive>,
}

#[derive(Deserialize)]
pub(crate) struct MayFail {
    /// None while the site has no data.
    pub(crate) nodes: Option<usize>,
    pub(crate) drives: Option<usize>,
    pub(crate) voters: usize,
}

#[derive(Deserialize)]
pub(crate) struct Placement {
    pub(crate) profile: String,
    pub(crate) drives: usize,
}

#[derive(Deserialize)]
pub(crate) struct Node {
    pub(crate) id: u64,
    pub(crate) name: String,
    pub(crate) version: Option<String>,
    pub(crate) state: String,
    pub(crate) mesh: String,
    pub(crate) s3: Option<String>,
    pub(crate) admin: Option<String>,
    pub(crate) clock_ahead_ms: Option<i64>,
    maintenance_until_ms: Option<u64>,
    obstacles: Vec<serde_json::Value>,
    pub(crate) log: Option<Log>,
}

#[derive(Deserialize)]
pub(crate) struct Log {
    pub(crate) term: u64,
    pub(crate) voter: bool,
}

#[derive(Deserialize)]
pub(crate) struct Drive {
    pub(crate) id: u64,
    pub(crate) node: u64,
    pub(crate) path: Option<PathBuf>,
    pub(crate) state: String,
}

#[derive(Deserialize)]
pub(crate) struct SharedBucket {
    pub(crate) bucket: String,
    pub(crate) home: String,
    /// What the other site lacks.
    pub(crate) behind: Behind,
    /// Versions whose bytes this site lacks.
    pub(crate) missing: u64,
}

#[derive(Deserialize)]
pub(crate) struct Behind {
    /// None while the other site compares the whole bucket.
    pub(crate) seconds: Option<u64>,
    pub(crate) changes: u64,
}

impl Status {
    pub(crate) fn leader(&self) -> anyhow::Result<&Node> {
        self.nodes.iter().find(|node| Some(node.id) == self.leader).context("the site has no leader")
    }

    /// The newest node of a machine that has joined more than once.
    pub(crate) fn node(&self, machine: &Machine) -> anyhow::Result<&Node> {
        let named = self.nodes.iter().filter(|node| node.name == machine.name);
        named.max_by_key(|node| node.id).with_context(|| format!("{} is not listed", machine.name))
    }

    pub(crate) fn drive(&self, machine: &Machine, path: &PathBuf) -> anyhow::Result<&Drive> {
        let node = self.node(machine)?.id;
        let found = self.drives.iter().find(|drive| drive.node == node && drive.path.as_ref() == Some(path));
        found.with_context(|| format!("{} is not listed", path.display()))
    }

    /// The error names the first thing that an operator would not want to see.
    pub(crate) fn ensure_healthy(&self) -> anyhow::Result<()> {
        for node in &self.nodes {
            ensure!(node.state == "up", "{} is {}", node.name, node.state);
            ensure!(node.maintenance_until_ms.is_none(), "{} is in maintenance", node.name);
            if let Some(obstacle) = node.obstacles.first() {
                bail!("{} is not ready: {obstacle}", node.name);
            }
        }
        self.leader()?;
        for drive in &self.drives {
            ensure!(drive.state == "online", "drive {} is {}", drive.id, drive.state);
        }
        let voters = self.nodes.iter().filter(|node| node.log.as_ref().is_some_and(|log| log.voter)).count();
        ensure!(voters >= 3 || self.nodes.len() < 3, "only {voters} nodes are voters");
        let at_risk = self.stripes_at_risk.context("the degraded chunks are not counted yet")?;
        ensure!(at_risk == 0, "{at_risk} chunks are degraded");
        ensure!(self.bytes_waiting.unwrap_or(0) == 0, "data is waiting to be moved or repaired");
        Ok(())
    }
}

impl Site {
    /// Runs `mucuractl` with the words of a line, and reads its answer.
    pub(crate) async fn query<T: DeserializeOwned>(&self, line: &str) -> anyhow::Result<T> {
        let words: Vec<&str> = line.split(' ').collect();
        ensure!(
            !self.is_real || is_harmless(&words),
            "a drill must not run `mucuractl {line}` on a real site"
        );
        let mut command = Command::new(&self.mucuractl);
        command
            .args(words)
            .arg("--json")
            .env("MUCURA_ADMIN", self.admin_urls().join(","))
            .env_remove("MUCURA_PROFILE");
        command
            .env("MUCURA_ACCESS_KEY", &self.profile.access_key)
            .env("MUCURA_SECRET_KEY", &self.profile.secret_key);
        let answer = output(&mut command, "").await?;
        let answer = if answer.trim().is_empty() { "null" } else { &answer };
        serde_json::from_str(answer).with_context(|| format!("read the output of `mucuractl {line}`"))
    }

    pub(crate) async fn command(&self, line: &str) -> anyhow::Result<()> {
        self.query::<IgnoredAny>(line).await.map(drop)
    }

    /// One text of the answer to a command, such as a token.
    pub(crate) async fn text(&self, line: &str, field: &str) -> anyhow::Result<String> {
        let answer: serde_json::Value = self.query(line).await?;
        Ok(answer[field]
            .as_str()
            .with_context(|| format!("the output of `mucuractl {line}` has no {field}"))?
            .to_owned())
    }

    pub(crate) async fn status(&self) -> anyhow::Result<Status> {
        self.query("status").await
    }

    pub(crate) async fn shared_buckets(&self, prefix: &str) -> anyhow::Result<Vec<SharedBucket>> {
        #[derive(Deserialize)]
        struct Answer {
            buckets: Vec<SharedBucket>,
        }
        let Answer { mut buckets } = self.query("bucket list").await?;
        buckets.retain(|shared| shared.bucket.starts_with(prefix));
        Ok(buckets)
    }

    pub(crate) async fn bucket_names(&self) -> anyhow::Result<Vec<String>> {
        #[derive(Deserialize)]
        struct Bucket {
            name: String,
        }
        #[derive(Deserialize)]
        struct Listing {
            all_buckets: Vec<Bucket>,
        }
        let Listing { all_buckets } = self.query("bucket list").await?;
        Ok(all_buckets.into_iter().map(|bucket| bucket.name).collect())
    }

    /// Nodes that a fault has hit come last, as they may hang.
    fn admin_urls(&self) -> Vec<&str> {
        let mut members = self.members();
        if members.is_empty() {
            return self.profile.admin.iter().map(String::as_str).collect();
        }
        let turn = self.calls.replace(self.calls.get() + 1) % members.len();
        members.rotate_left(turn);
        members.sort_by_key(|machine| machine.is_hit.get());
        members.into_iter().map(|machine| machine.addresses.admin.as_str()).collect()
    }
}

/// Whether a command leaves nothing behind that concerns users, even if the drill dies right after it.
fn is_harmless(words: &[&str]) -> bool {
    match words {
        ["status"] | ["site" | "bucket", "list"] | ["node", "transfer-leader"] => true,
        ["bucket", "replicate", bucket, ..] => bucket.starts_with(BUCKET_PREFIX),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn real_sites_get_no_call_that_moves_or_removes_the_data_of_users() {
        let is_allowed = |line: &str| is_harmless(&line.split(' ').collect::<Vec<_>>());
        assert!(is_allowed("status") && is_allowed("bucket replicate mucura-drill-1-shared --to beijing"));
        for line in [
            "node remove 3",
            "site takeover lyon",
            "bucket replicate runs",
            "config set storage.gc_grace_s 0",
        ] {
            assert!(!is_allowed(line), "{line}");
        }
    }
}
