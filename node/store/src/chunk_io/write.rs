//! Writes a body as chunks whose shards go to a write quorum of drives.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_metadata::Written;
use mucura_s3_wire::checksum::{BodyPlan, Digests};
use mucura_types::{BucketId, UserId};
use tokio::time::{Instant, timeout};

use crate::body::note::BodyNote;
use crate::body::request_body::BodySize;
use crate::body::source::Source;
use crate::chunk_io::ChunkIo;
use crate::chunk_io::upload::{LOOK_EVERY, Upload};
use crate::chunk_io::written_shards::WrittenShards;
use crate::error::StoreError;
use crate::gateway::Session;

/// How long an upload waits for a session, if there is none.
const SESSION_TIMEOUT: Duration = Duration::from_secs(5);

/// The object that a body belongs to. Every shard has it in its header, so that metadata can be rebuilt from
/// the drives.
#[derive(Clone)]
pub(crate) struct Label {
    pub(crate) bucket: BucketId,
    pub(crate) owner: UserId,
    pub(crate) key: String,
    pub(crate) note: BodyNote,
    /// The storage class, which chooses the pool and the erasure code.
    pub(crate) class: Option<String>,
}

/// A body that is on stable storage, but not committed yet. If it is dropped without a call of
/// [`WrittenShards::hold`], its shards are removed.
pub(crate) struct StoredBody {
    pub(crate) written: Written,
    /// Bytes that the source of the body supplied.
    pub(crate) size: u64,
    pub(crate) digests: Digests,
    pub(crate) shards: WrittenShards,
    /// The session that the shards were written under. As long as it is held here it is not ended, which must
    /// not happen before the commit is answered.
    pub(crate) session: Option<Arc<Session>>,
}

impl ChunkIo {
    /// Stores a body in chunks, which are durable when this returns.
    pub(crate) fn write<'a>(
        &'a self,
        mut source: Source<'a>,
        size: BodySize,
        plan: BodyPlan,
        label: &'a Label,
    ) -> BoxFuture<'a, Result<StoredBody, StoreError>> {
        Box::pin(async move {
            let session = self.metadata.gateway.session(Instant::now() + SESSION_TIMEOUT).await?;
            let mut upload = Upload::begin(self, label, &session, size.most(), plan).await?;
            loop {
                let piece = {
                    let mut next = pin!(source.next());
                    loop {
                        let began = Instant::now();
                        let piece = timeout(LOOK_EVERY, &mut next).await;
                        upload.note_wait(began.elapsed());
                        match piece {
                            Ok(piece) => break piece?,
                            Err(_) => upload.look().await?,
                        }
                    }
                };
                match piece {
                    Some(piece) => {
                        upload.take(piece).await?;
                        // A client that sends a few bytes now and then is never silent for long.
                        upload.look().await?;
                    }
                    None => break,
                }
            }
            let stored = upload.finish(session.clone()).await?;
            match size {
                BodySize::Exact(size) if size != stored.size => Err(StoreError::Body),
                _ => Ok(stored),
            }
        })
    }
}
