//! Verifies the newest shards of a drive after an unclean stop, because a disk or a controller may lose synced writes.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use mucura_chunks::{Drive, ShardName};
use mucura_metadata::nodes;
use mucura_types::{SessionId, Timestamp};
use tokio::time::{Instant, sleep};

use super::{Interrupted, Scrubber};
use crate::body::note::{BodyNote, BodyOf};
use crate::shards::DriveRef;
use crate::site::chunk_records::PAGE;
use crate::work::WorkRun;

/// The other drives of the node get this time to finish their comparison with the metadata.
const START_DELAY: Duration = Duration::from_secs(5);
/// A node's session from before the stop, the one before that, and two since.
const SESSIONS_PER_NODE: usize = 4;
const SHARDS_PER_SESSION_MAX: usize = 2048;
/// An upload is recent if it began at most this long before the last one of its session.
const RECENT_MS: u64 = 300_000;

impl Scrubber {
    pub(super) async fn verify_recent(&self, reference: DriveRef, run: &WorkRun) -> Result<(), Interrupted> {
        sleep(START_DELAY).await;
        for shards in self.newest_shards(reference).await?.into_values().rev() {
            let mut newest = Timestamp::default();
            for shard in shards {
                let (drive, begun) = (self.drive(reference)?, Instant::now());
                self.scrub_shard(&drive, shard).await?;
                if let Some(written) = upload_time(drive, shard).await {
                    newest = newest.max(written);
                    if newest.since_ms(written) > RECENT_MS {
                        break;
                    }
                }
                sleep(self.throttle.rest_for_clients(begun.elapsed(), run).await).await;
            }
        }
        self.keeper.with_audit(reference.drive, |audit| audit.has_unverified_writes = false);
        Ok(())
    }

    /// The last shards of the last sessions, newest first. Within a session, names are in the order of the uploads.
    async fn newest_shards(
        &self,
        reference: DriveRef,
    ) -> Result<BTreeMap<SessionId, VecDeque<ShardName>>, Interrupted> {
        let nodes = self.metadata.read(nodes).await.map_err(|_| Interrupted(reference.drive))?.len();
        let (mut sessions, mut after) = (BTreeMap::<_, VecDeque<_>>::new(), None);
        loop {
            let page =
                self.drive(reference)?.list(after, PAGE).await.map_err(|_| Interrupted(reference.drive))?;
            for shard in page.shards {
                let shards = sessions.entry(shard.chunk.write.session).or_default();
                shards.truncate(SHARDS_PER_SESSION_MAX - 1);
                shards.push_front(shard);
                if sessions.len() > nodes * SESSIONS_PER_NODE {
                    sessions.pop_first();
                }
            }
            after = page.next;
            if after.is_none() {
                return Ok(sessions);
            }
        }
    }
}

/// A moved copy has only the date of its version.
async fn upload_time(drive: Drive, shard: ShardName) -> Option<Timestamp> {
    let note = BodyNote::decode(&drive.header(shard).await.ok()?.note).ok()?;
    (!matches!(note.of, BodyOf::Moved { .. })).then_some(note.begun)
}
