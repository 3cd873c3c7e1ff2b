//! Bodies of uploads, in memory.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::Checksum;
use mucura_store::{Body, BodyFailed, BodyPlan, BodySize, Digests, checksum_record};

/// Random bytes, which are the same for the same seed.
pub(crate) fn bytes(seed: u64, len: usize) -> Vec<u8> {
    let mut out = vec![0; len];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut out);
    out
}

/// The body of an upload, in memory.
pub(crate) struct MemoryBody {
    pieces: Vec<Bytes>,
    fails: bool,
    pub(super) size: BodySize,
    /// How long the client waits before it sends the last piece.
    pause: Duration,
    /// The digests that the body must have, and the plan that computes them.
    pub(crate) stated: Option<(BodyPlan, Digests)>,
}

impl MemoryBody {
    pub(crate) fn whole(bytes: &[u8]) -> Self {
        Self::declared(bytes, bytes.len())
    }

    /// The client goes away after `len` bytes.
    pub(crate) fn cut(bytes: &[u8], len: usize) -> Self {
        Self { fails: true, size: BodySize::Exact(bytes.len() as u64), ..Self::whole(&bytes[..len]) }
    }

    /// The client sends nothing for a while before the last bytes.
    pub(crate) fn pausing(bytes: &[u8], pause: Duration) -> Self {
        Self { pause, ..Self::whole(bytes) }
    }

    /// The client sends more or less than it says.
    pub(crate) fn declared(bytes: &[u8], declared: usize) -> Self {
        let pieces = bytes.chunks(100_000).rev().map(Bytes::copy_from_slice).collect();
        let size = BodySize::Exact(declared as u64);
        Self { pieces, fails: false, size, pause: Duration::ZERO, stated: None }
    }

    /// The client does not say how much it sends.
    pub(crate) fn unmeasured(self, most: usize) -> Self {
        Self { size: BodySize::AtMost(most as u64), ..self }
    }
}

impl Body for MemoryBody {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async {
            // This pause is the fault that the test is about: the client is slow.
            if self.pieces.len() == 1 {
                tokio::time::sleep(self.pause).await;
            }
            match self.pieces.pop() {
                None if self.fails => Err(BodyFailed),
                next => Ok(next),
            }
        })
    }

    fn plan(&self) -> BodyPlan {
        self.stated.as_ref().map(|(plan, _)| *plan).unwrap_or_default()
    }

    fn check(&mut self, digests: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        match &self.stated {
            Some((_, stated)) if stated != digests => Err(BodyFailed),
            _ => Ok(digests.checksum.as_ref().map(checksum_record)),
        }
    }
}
