//! Computes the MD5 of pieces of several uploads in one pass, which costs little more than that of one piece.

use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use mucura_runtime::{Blocking, BlockingError};
use mucura_s3_wire::checksum::{MD5_LANES, Md5};
use tokio::sync::oneshot;

/// The pieces of all uploads of a node that wait to be hashed. Fewer than [`MD5_LANES`] wait at any time.
#[derive(Clone)]
pub(crate) struct Md5Batches {
    blocking: Blocking,
    waiting: Arc<Mutex<Batch>>,
}

#[derive(Default)]
struct Batch {
    /// Counts the batches, so that a piece can tell whether its own has started.
    number: u64,
    jobs: Vec<Job>,
}

struct Job {
    md5: Md5,
    piece: Bytes,
    done: oneshot::Sender<Md5>,
}

impl Md5Batches {
    pub(crate) fn new(blocking: Blocking) -> Self {
        Self { blocking, waiting: Arc::default() }
    }

    /// Adds `piece` to `md5`. The piece waits for those of other uploads until the batch is full, or until the future
    /// `due` of one of its pieces completes. The caller must await the result, because others may depend on it.
    pub(super) async fn hash(
        &self,
        md5: Md5,
        piece: Bytes,
        due: impl Future<Output = ()>,
    ) -> Result<Md5, BlockingError> {
        let (done, mut result) = oneshot::channel();
        let (number, mut jobs) = self.join(Job { md5, piece, done });
        if jobs.is_empty() {
            tokio::select! {
                biased;
                hashed = &mut result => return hashed.map_err(|_| BlockingError::Ending),
                () = due => jobs = self.take(number),
            }
        }
        if !jobs.is_empty() {
            self.blocking.run(move || hash_together(jobs)).await?;
        }
        result.await.map_err(|_| BlockingError::Ending)
    }

    /// Adds a job to the waiting batch. Returns the number of that batch, and its jobs if it is full now.
    fn join(&self, job: Job) -> (u64, Vec<Job>) {
        let mut batch = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        batch.jobs.push(job);
        (batch.number, if batch.jobs.len() == MD5_LANES { batch.start() } else { Vec::new() })
    }

    /// Takes the jobs of batch `number`, unless it has started already.
    fn take(&self, number: u64) -> Vec<Job> {
        let mut batch = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if batch.number == number { batch.start() } else { Vec::new() }
    }
}

impl Batch {
    fn start(&mut self) -> Vec<Job> {
        self.number += 1;
        std::mem::take(&mut self.jobs)
    }
}

fn hash_together(mut jobs: Vec<Job>) {
    Md5::update_many(jobs.iter_mut().map(|job| (&mut job.md5, &job.piece[..])));
    for Job { md5, piece, done } in jobs {
        drop(piece);
        // Fails only if the process is ending.
        done.send(md5).ok();
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::time::Duration;

    use futures_util::future::join_all;
    use tokio::time::{Instant, sleep};

    use super::*;

    fn alone(piece: &[u8]) -> [u8; 16] {
        let mut md5 = Md5::default();
        md5.update(piece);
        md5.finish()
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_batch_starts_at_once_and_each_upload_gets_its_own_hash() {
        let batches = Md5Batches::new(Blocking::inline());
        let pieces: Vec<Bytes> = (0..8).map(|lane| vec![lane; 1000 + usize::from(lane)].into()).collect();
        let hashes =
            join_all(pieces.iter().map(|piece| batches.hash(Md5::default(), piece.clone(), pending())));
        let hashes = tokio::time::timeout(Duration::from_secs(1), hashes).await.unwrap();
        for (piece, md5) in pieces.iter().zip(hashes) {
            assert_eq!(md5.unwrap().finish(), alone(piece));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_piece_that_is_due_first_takes_the_others_along() {
        let (batches, began) = (Md5Batches::new(Blocking::inline()), Instant::now());
        let hash =
            |ms| batches.hash(Md5::default(), Bytes::from_static(b"piece"), sleep(Duration::from_millis(ms)));
        let hashes = join_all([hash(20), hash(5), hash(10)]).await;
        assert_eq!(began.elapsed(), Duration::from_millis(5));
        assert!(hashes.into_iter().all(|md5| md5.unwrap().finish() == alone(b"piece")));
    }
}
