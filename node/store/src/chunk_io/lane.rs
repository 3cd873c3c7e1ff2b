//! Sends one shard of a chunk to its drive, cell by cell, while the chunk is being written.

use std::time::Duration;

use bytes::Bytes;
use mucura_chunks::{ShardHeader, WriteKind};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use crate::shards::{ShardClient, ShardFault};
use crate::site::topology::Target;

/// Cells that may wait for one drive: enough to keep it busy, few enough that a slow drive is noticed soon.
const CELLS_WAITING: usize = 2;
/// How long a drive may take for one cell before it counts as failed.
const CELL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a drive may take to make a shard durable. This is long because disks that have much to write are
/// slow, not broken; a node that is gone is noticed sooner.
const FINISH_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one shard may take from its first cell to its last: longer than any chunk is kept open.
const SHARD_TIMEOUT: Duration = Duration::from_secs(3600);

/// One shard of a chunk that is being written. Each has a task of its own, so that no drive waits for
/// another. If a lane is dropped before [`Lane::finish`], nothing of the shard stays on the drive.
pub(crate) struct Lane {
    pub(crate) target: Target,
    cells: Option<mpsc::Sender<Step>>,
    task: AbortOnDropHandle<Result<(), ShardFault>>,
}

enum Step {
    Cell(Bytes),
    /// All cells were sent. The chunk has so many bytes.
    Finish {
        chunk_len: u64,
    },
}

impl Lane {
    pub(crate) fn begin(client: &ShardClient, target: Target, header: ShardHeader) -> Self {
        let (cells, steps) = mpsc::channel(CELLS_WAITING);
        let task = tokio::spawn(carry(client.clone(), target, header, steps));
        Self { target, cells: Some(cells), task: AbortOnDropHandle::new(task) }
    }

    /// Queues the next cell for the drive. If the lane has failed, or its queue stays full for
    /// [`CELL_TIMEOUT`], it takes no more cells.
    pub(crate) async fn push(&mut self, cell: Bytes) {
        if let Some(cells) = &self.cells
            && !matches!(timeout(CELL_TIMEOUT, cells.send(Step::Cell(cell))).await, Ok(Ok(())))
        {
            self.cells = None;
        }
    }

    /// Whether the lane still takes cells.
    pub(crate) fn is_alive(&self) -> bool {
        self.cells.is_some()
    }

    /// Finishes the shard of a chunk of `chunk_len` bytes. The shard is on stable storage if this returns
    /// `Ok`.
    pub(crate) async fn finish(self, chunk_len: u64) -> Result<(), ShardFault> {
        let Self { cells, task, .. } = self;
        let deadline = Instant::now() + FINISH_TIMEOUT;
        if let Some(cells) = cells {
            // If the lane has failed, nothing can be sent to it, and its task returns the reason below.
            timeout_at(deadline, cells.send(Step::Finish { chunk_len })).await.ok();
        }
        match timeout_at(deadline, task).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(ShardFault::Unreachable),
        }
    }
}

async fn carry(
    client: ShardClient,
    target: Target,
    header: ShardHeader,
    mut steps: mpsc::Receiver<Step>,
) -> Result<(), ShardFault> {
    let deadline = Instant::now() + SHARD_TIMEOUT;
    let opening = client.write(target, header, WriteKind::Upload, deadline);
    let mut sink = timeout(CELL_TIMEOUT, opening).await.map_err(|_| ShardFault::Unreachable)??;
    while let Some(step) = steps.recv().await {
        match step {
            Step::Cell(cell) => {
                timeout(CELL_TIMEOUT, sink.push(cell)).await.map_err(|_| ShardFault::Unreachable)??;
            }
            Step::Finish { chunk_len } => {
                return timeout(FINISH_TIMEOUT, sink.finish(chunk_len))
                    .await
                    .map_err(|_| ShardFault::Unreachable)?;
            }
        }
    }
    // The lane was dropped, so the upload is given up. Dropping the sink removes what was written of the
    // shard.
    Err(ShardFault::Unreachable)
}
