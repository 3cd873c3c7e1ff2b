//! Computes the digests of a body while it is being stored.

use bytes::Bytes;
use mucura_metadata::{Checksum as ChecksumRecord, ChecksumKind};
use mucura_runtime::{Blocking, BlockingError};
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan, Checksum, Digests};
use mucura_types::BodySums;

use crate::error::StoreError;

/// What is stored with every body besides its bytes.
pub(crate) struct Sums {
    /// The entity tag.
    pub(crate) md5: [u8; 16],
    pub(crate) sums: BodySums,
    pub(crate) checksum: ChecksumRecord,
}

impl Sums {
    /// Takes them from the digests of a body. `asked` is the checksum that the client asked for; without one it is
    /// CRC64NVME, as on AWS.
    ///
    /// # Errors
    /// `Internal` if the plan of the body did not ask for them.
    pub(crate) fn of(digests: &Digests, asked: Option<ChecksumRecord>) -> Result<Self, StoreError> {
        let (Some(md5), Some(sums)) = (digests.md5, digests.sums) else {
            return Err(StoreError::internal("an object was stored without its checksums"));
        };
        Ok(Self { md5, sums, checksum: asked.unwrap_or_else(|| checksum_record(&sums.into())) })
    }
}

/// The record of a checksum over all bytes of an object or part.
pub fn checksum_record(checksum: &Checksum) -> ChecksumRecord {
    let value = Bytes::copy_from_slice(checksum.as_bytes());
    ChecksumRecord { algorithm: checksum.algorithm(), kind: ChecksumKind::FullObject, value }
}

/// Hashes a body on the threads for blocking work, one piece behind the task that reads it.
pub(crate) struct HashLane {
    blocking: Blocking,
    /// The hasher, or the task that has it while it hashes a piece.
    state: State,
}

enum State {
    Idle(Box<BodyHasher>),
    Working(tokio::task::JoinHandle<Result<Box<BodyHasher>, BlockingError>>),
    Lost,
}

impl HashLane {
    pub(crate) fn new(plan: BodyPlan, blocking: Blocking) -> Self {
        Self { blocking, state: State::Idle(Box::new(BodyHasher::new(plan))) }
    }

    /// Waits until the piece before is hashed, then starts to hash this one.
    pub(crate) async fn push(&mut self, piece: Bytes) -> Result<(), BlockingError> {
        let mut hashing = self.settle().await?;
        if hashing.is_idle() {
            self.state = State::Idle(hashing);
            return Ok(());
        }
        let blocking = self.blocking.clone();
        self.state = State::Working(tokio::spawn(async move {
            blocking
                .run(move || {
                    hashing.update(&piece);
                    hashing
                })
                .await
        }));
        Ok(())
    }

    pub(crate) async fn finish(mut self) -> Result<Digests, BlockingError> {
        Ok(self.settle().await?.finish())
    }

    async fn settle(&mut self) -> Result<Box<BodyHasher>, BlockingError> {
        match std::mem::replace(&mut self.state, State::Lost) {
            State::Idle(hashing) => Ok(hashing),
            State::Working(job) => job.await.map_err(|_| BlockingError::Ending)?,
            State::Lost => Err(BlockingError::Ending),
        }
    }
}

#[cfg(test)]
mod tests {
    use mucura_types::ChecksumAlgorithm;

    use super::*;

    #[tokio::test]
    async fn pieces_are_hashed_in_their_order() {
        let plan = BodyPlan { sha256: true, checksum: Some(ChecksumAlgorithm::Crc32), ..BodyPlan::default() };
        let mut lane = HashLane::new(plan, Blocking::threads(2));
        for piece in [&b"12"[..], b"", b"3456", b"789"] {
            lane.push(Bytes::from_static(piece)).await.unwrap();
        }
        assert_eq!(lane.finish().await.unwrap(), BodyHasher::digests(plan, b"123456789"));
    }
}
