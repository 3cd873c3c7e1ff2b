//! Removes the shards of writes that were given up before their commit.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::chunk_io::written_shards::{GivenUp, Shards, WAITING_MAX};
use crate::shards::{ShardClient, ShardRef};
use crate::site::topology::Target;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// How long a node may take to remove the shards of one write.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time until shards are removed a second time. A drive may have been finishing a shard when the first
/// removal came, which then missed it.
const AGAIN: Duration = Duration::from_secs(10);
/// How long the work waits when there is nothing to remove.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// Background work that removes the shards of given-up writes at once, and a second time a little later.
pub(crate) struct RemoveGivenUp {
    shards: ShardClient,
    given_up: GivenUp,
    /// Shards that are to be removed a second time, and when; the oldest first.
    again: VecDeque<(Instant, Shards)>,
}

impl RemoveGivenUp {
    pub(crate) fn new(shards: ShardClient, given_up: GivenUp) -> Self {
        Self { shards, given_up, again: VecDeque::new() }
    }
}

impl Work for RemoveGivenUp {
    const KIND: WorkKind = WorkKind {
        name: "cleanup",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "aborted uploads would fill the drives" },
        rest_max: AGAIN,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        if self.again.front().is_some_and(|(at, _)| *at <= Instant::now())
            && let Some((_, shards)) = self.again.pop_front()
        {
            remove(&self.shards, shards).await;
            return Ok(Next::now());
        }
        let Ok(shards) = self.given_up.lock().await.try_recv() else {
            let next = self.again.front().map_or_else(|| Instant::now() + IDLE_MAX, |(at, _)| *at);
            return Ok(Next::Idle(next));
        };
        remove(&self.shards, shards.clone()).await;
        run.count("remove_write");
        if self.again.len() < WAITING_MAX {
            self.again.push_back((Instant::now() + AGAIN, shards));
        }
        Ok(Next::now())
    }
}

async fn remove(client: &ShardClient, shards: Shards) {
    let mut by_target: BTreeMap<Target, Vec<ShardRef>> = BTreeMap::new();
    for (target, shard) in shards {
        by_target.entry(target).or_default().push(shard);
    }
    for (target, shards) in by_target {
        let count = shards.len();
        let removed = client.remove(target, shards, Instant::now() + REMOVE_TIMEOUT).await;
        tracing::debug!(drive = %target.drive, count, ok = removed.is_ok(), "clean up after an aborted write");
        if let Err(fault) = removed {
            tracing::info!(drive = %target.drive, count, %fault, "clean up after an aborted write; it will be removed when the session ends");
            // If the network is down, every removal fails at once: the pause keeps this from becoming a busy
            // loop.
            sleep(Duration::from_millis(10)).await;
        }
    }
}
