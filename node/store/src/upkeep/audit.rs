//! Compares the shards that a drive holds with those that the metadata places on it.

use std::time::Duration;

use mucura_chunks::{ChunkError, Drive, ShardName};
use mucura_metadata::hold::hold;
use mucura_metadata::{chunk, session};
use mucura_types::{PlantedBug, is_planted};

use crate::error::StoreError;
use crate::site::chunk_records::{PAGE, expected_on};
use crate::upkeep::missing_window::{LISTED_MAX, MissingWindow};
use crate::upkeep::repair::Repairer;

const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// How many shards a comparison found missing, and how many leftovers it removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AuditCounts {
    pub(crate) missing: usize,
    pub(crate) removed: usize,
}

impl Repairer {
    /// Compares what a drive holds with what the metadata lists. Missing shards are noted for repair; shards
    /// that nothing can refer to any more are removed.
    pub(crate) async fn audit_drive(&self, drive: &Drive) -> Result<AuditCounts, StoreError> {
        let missing = self.note_missing(drive).await?;
        let removed = self.remove_leftovers(drive).await?;
        self.keeper.with_audit(drive.identity().drive, |audit| audit.complete = true);
        Ok(AuditCounts { missing, removed })
    }

    async fn note_missing(&self, drive: &Drive) -> Result<usize, StoreError> {
        let id = drive.identity().drive;
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        let (mut after, mut count) = (None, 0);
        let start = self.keeper.with_audit(id, |audit| audit.list_after).flatten();
        let mut window = MissingWindow::new(start, LISTED_MAX);
        loop {
            let rows = self.metadata.chunk_rows(after).await?;
            let expected =
                rows.chunks.iter().flat_map(|(c, record)| expected_on(&rows.topology, *c, record, id));
            let lacking = drive
                .lacking(expected.map(ShardName::from).collect())
                .await
                .map_err(StoreError::unavailable)?;
            count += lacking.len();
            self.keeper.with_audit(id, |audit| {
                for shard in lacking {
                    window.add(shard.into(), &mut audit.missing);
                }
            });
            match rows.chunks.last() {
                Some((chunk, _)) if rows.chunks.len() == PAGE => after = Some(*chunk),
                _ => break,
            }
        }
        self.keeper.with_audit(id, |audit| {
            (audit.unlisted, audit.list_after) = (window.unlisted, window.next_start())
        });
        Ok(count)
    }

    async fn remove_leftovers(&self, drive: &Drive) -> Result<usize, StoreError> {
        let id = drive.identity().drive;
        let (mut after, mut count) = (None, 0);
        loop {
            // The drive must be listed before the metadata is read. The metadata lists a session until none
            // of its writes can be committed any more. So a shard that was there before, and of which then
            // neither the chunk nor the session is known, belongs to nothing and never will.
            let page = drive.list(after, PAGE).await.map_err(StoreError::unavailable)?;
            self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
            let cache = self.metadata.topology.clone();
            let leftovers = self
                .metadata
                .read(move |view| {
                    let topology = cache.of(view)?;
                    let (mut leftovers, hold) = (Vec::new(), hold(view)?);
                    for name in page.shards {
                        if hold.as_ref().is_some_and(|hold| hold.covers_write(name.chunk.write)) {
                            continue;
                        }
                        let record = chunk(view, name.chunk)?;
                        if is_planted(PlantedBug::CollectedInFlight) && record.is_none() {
                            leftovers.push(name);
                            continue;
                        }
                        let leftover = match record {
                            // Without the chunk's placement table it is not known where its shards belong:
                            // keep them.
                            Some(record) if topology.mapped(name.chunk, &record).is_empty() => false,
                            Some(record) => {
                                !expected_on(&topology, name.chunk, &record, id).contains(&name.into())
                            }
                            None => session(view, name.chunk.write.session)?.is_none(),
                        };
                        if leftover {
                            leftovers.push(name);
                        }
                    }
                    Ok(leftovers)
                })
                .await?;
            for shard in leftovers {
                match drive.remove(shard).await {
                    Ok(()) => {
                        tracing::debug!(drive = %id, %shard, "leftover shard removed");
                        count += 1;
                    }
                    // The shard is gone already, or in use. The next comparison looks at it again.
                    Err(ChunkError::NotFound { .. } | ChunkError::Busy { .. }) => {}
                    Err(error) => return Err(StoreError::unavailable(error)),
                }
            }
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(count),
            }
        }
    }

    /// Removes shards that other drives have taken over, if the metadata says so too. This runs in turn with
    /// the repair of the drive: otherwise a repair that finds the shard here could report it as being at home
    /// just before it is removed.
    pub(crate) async fn remove_moved(&self, drive: &Drive) -> Result<(), StoreError> {
        let id = drive.identity().drive;
        let moved = self.keeper.with_audit(id, |audit| audit.moved.clone()).unwrap_or_default();
        if moved.is_empty() {
            return Ok(());
        }
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        for shard in moved {
            let found = self.metadata.chunk_record(shard.chunk).await?;
            let is_wanted = found.is_some_and(|(topology, record)| {
                expected_on(&topology, shard.chunk, &record, id).contains(&shard)
            });
            if !is_wanted {
                match drive.remove(shard.into()).await {
                    Ok(()) | Err(ChunkError::NotFound { .. }) => {}
                    // A reader holds the shard. The next step removes it.
                    Err(ChunkError::Busy { .. }) => continue,
                    Err(error) => return Err(StoreError::unavailable(error)),
                }
            }
            self.keeper.with_audit(id, |audit| audit.moved.remove(&shard));
        }
        Ok(())
    }
}
