//! Computes the digests of a body while it is being stored.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::OptionFuture;
use mucura_runtime::{Blocking, BlockingError};
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan, Digests};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use crate::chunk_io::md5_batches::Md5Batches;

/// A piece of at most this many bytes is hashed at once, which takes about 100 µs.
const INLINE_BYTES_MAX: usize = 64 << 10;
/// The longest time that a piece waits for those of other uploads. It holds the memory of a stripe meanwhile.
const DELAY_MAX: Duration = Duration::from_millis(25);
/// How fast a slow processor computes an MD5.
const MD5_BYTES_PER_SECOND: f64 = 500e6;

/// Computes the fast digests of a body as its bytes arrive. MD5 and SHA run on the threads for blocking work, one piece
/// behind.
pub(super) struct HashLane {
    blocking: Blocking,
    batches: Md5Batches,
    fast: BodyHasher,
    /// The hasher of the other digests, or the task that has it while it hashes a piece.
    state: State,
    /// When the last piece was taken, or the body began.
    last_push: Instant,
}

enum State {
    Idle(Box<BodyHasher>),
    Working {
        task: JoinHandle<Result<Box<BodyHasher>, BlockingError>>,
        /// Dropping this ends the wait for other uploads.
        may_wait: oneshot::Sender<()>,
    },
    Lost,
}

impl HashLane {
    pub(super) fn new(plan: BodyPlan, blocking: Blocking, batches: Md5Batches) -> Self {
        let mut hasher = Box::new(BodyHasher::new(plan));
        Self {
            blocking,
            batches,
            fast: hasher.split_off_fast(),
            state: State::Idle(hasher),
            last_push: Instant::now(),
        }
    }

    /// Takes the next bytes while they are in the processor's cache. They must also be pushed later.
    pub(super) fn note_arrival(&mut self, bytes: &[u8]) {
        self.fast.update(bytes);
    }

    /// Waits until the piece before is hashed, then starts to hash this one.
    pub(super) async fn push(&mut self, piece: Bytes) -> Result<(), BlockingError> {
        let delay = affordable_delay(self.last_push.elapsed(), piece.len());
        let mut hasher = self.settle().await?;
        self.last_push = Instant::now();
        if hasher.is_idle() || piece.len() <= INLINE_BYTES_MAX {
            hasher.update(&piece);
            self.state = State::Idle(hasher);
            return Ok(());
        }
        let (may_wait, needed) = oneshot::channel();
        let due = async move {
            if !delay.is_zero() {
                // Either result means that the piece is due.
                timeout(delay, needed).await.ok();
            }
        };
        let task = tokio::spawn(hash_piece(self.blocking.clone(), self.batches.clone(), hasher, piece, due));
        self.state = State::Working { task, may_wait };
        Ok(())
    }

    pub(super) async fn finish(mut self) -> Result<Digests, BlockingError> {
        Ok(self.settle().await?.finish().or(self.fast.finish()))
    }

    async fn settle(&mut self) -> Result<Box<BodyHasher>, BlockingError> {
        match std::mem::replace(&mut self.state, State::Lost) {
            State::Idle(hasher) => Ok(hasher),
            State::Working { task, may_wait } => {
                drop(may_wait);
                task.await.map_err(|_| BlockingError::Ending)?
            }
            State::Lost => Err(BlockingError::Ending),
        }
    }
}

async fn hash_piece(
    blocking: Blocking,
    batches: Md5Batches,
    mut hasher: Box<BodyHasher>,
    piece: Bytes,
    due: impl Future<Output = ()>,
) -> Result<Box<BodyHasher>, BlockingError> {
    let (md5, bytes) = (hasher.md5.take(), piece.clone());
    let md5 = OptionFuture::from(md5.map(|md5| batches.hash(md5, piece, due)));
    let sha = async move {
        if hasher.is_idle() {
            return Ok(hasher);
        }
        let update = move || {
            hasher.update(&bytes);
            hasher
        };
        blocking.run(update).await
    };
    let (md5, hasher) = tokio::join!(md5, sha);
    let mut hasher = hasher?;
    hasher.md5 = md5.transpose()?;
    Ok(hasher)
}

/// How long a piece may wait and still be hashed before the next one is there, if that takes as long to arrive as this
/// one did. An upload that is limited by its MD5 never waits.
fn affordable_delay(arrival: Duration, bytes: usize) -> Duration {
    let hashing = Duration::from_secs_f64(bytes as f64 / MD5_BYTES_PER_SECOND);
    (arrival.saturating_sub(hashing) * 3 / 4).min(DELAY_MAX)
}

#[cfg(test)]
mod tests {
    use mucura_types::ChecksumAlgorithm;

    use super::*;

    fn lane(plan: BodyPlan) -> HashLane {
        HashLane::new(plan, Blocking::inline(), Md5Batches::new(Blocking::inline()))
    }

    #[tokio::test]
    async fn short_and_long_pieces_are_hashed_in_their_order() {
        let body: Bytes = (0..=250).cycle().take(300_000).collect();
        for (sha256, checksum) in [
            (true, ChecksumAlgorithm::Crc32),
            (false, ChecksumAlgorithm::Sha1),
            (false, ChecksumAlgorithm::Crc32c),
        ] {
            let plan = BodyPlan { sha256, checksum: Some(checksum), ..BodyPlan::default() };
            let mut lane = lane(plan);
            lane.note_arrival(&body);
            for range in [0..2, 2..2, 2..100_001, 100_001..200_000, 200_000..200_009, 200_009..300_000] {
                lane.push(body.slice(range)).await.unwrap();
            }
            assert_eq!(lane.finish().await.unwrap(), BodyHasher::digests(plan, &body));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_that_needs_its_hash_does_not_wait_for_others() {
        let mut lane = lane(BodyPlan::default());
        tokio::time::advance(Duration::from_secs(1)).await;
        let began = Instant::now();
        lane.push(vec![0; 100_000].into()).await.unwrap();
        lane.finish().await.unwrap();
        assert_eq!(began.elapsed(), Duration::ZERO);
    }

    #[test]
    fn only_a_client_that_is_slower_than_the_hash_waits() {
        let delay = |ms| affordable_delay(Duration::from_millis(ms), 2_000_000);
        assert_eq!([delay(3), delay(12), delay(5000)], [Duration::ZERO, Duration::from_millis(6), DELAY_MAX]);
    }
}
