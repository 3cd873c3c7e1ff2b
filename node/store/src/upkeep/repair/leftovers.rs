//! Removes the shards of a drive that the metadata does not place there.

use std::collections::BTreeSet;

use mucura_chunks::{ChunkError, Drive, ShardName};
use mucura_metadata::hold::hold;
use mucura_metadata::{ExecuteError, View, chunk, exchange, last_session, peers, session};
use mucura_types::{ChunkId, DriveId, PlantedBug, SessionId, Timestamp, WriteId, is_planted};
use tokio::time::{Instant, sleep};

use super::{READ_TIMEOUT, Repaired, Repairer};
use crate::error::StoreError;
use crate::shards::ShardRef;
use crate::site::chunk_records::{PAGE, expected_on};
use crate::site::metadata::SiteMetadata;
use crate::site::topology::Topology;

/// When this node started. It may have started from old metadata, to which its newer shards look like leftovers.
#[derive(Clone, Copy)]
pub(super) struct NodeStart(Timestamp);

impl NodeStart {
    pub(super) fn now(metadata: &SiteMetadata) -> Self {
        Self(Timestamp(metadata.consensus.clock().now_ms()))
    }

    /// Whether a linked site may still reveal a rollback, which starts a hold. There is no time limit, because the shards
    /// may be the only copy of their files. Unlinking a site ends the wait for it.
    pub(super) fn may_be_rolled_back(self, view: &dyn View) -> Result<bool, ExecuteError> {
        for peer in peers(view)?.into_keys() {
            if exchange(view, peer)?.in_step < self.0 {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Repairer {
    /// Removes what ended sessions have written to a drive and not committed. The shards of a session have consecutive
    /// names, so the rest of the drive is not listed.
    pub(super) async fn check_sessions(
        &self,
        drive: &Drive,
        ended: Vec<SessionId>,
    ) -> Result<Repaired, StoreError> {
        for session in ended {
            // A write that finishes during the check adds its session again.
            self.with_audit(drive, |audit| audit.sessions.remove(&session));
            let removed = self.remove_leftovers(drive, Some(session), false).await;
            removed.inspect_err(|_| self.with_audit(drive, |audit| audit.sessions.extend([session])))?;
        }
        Ok(Repaired::default())
    }

    /// Removes the leftovers of one session, or of the whole drive, and returns how many there were.
    pub(super) async fn remove_leftovers(
        &self,
        drive: &Drive,
        only: Option<SessionId>,
        is_paced: bool,
    ) -> Result<usize, StoreError> {
        if self.is_newer_than_metadata(drive).await? {
            self.with_audit(drive, |audit| audit.is_newer_than_metadata = true);
            return Ok(0);
        }
        let is_meant = |shard: &ShardName| only.is_none_or(|session| shard.chunk.write.session == session);
        let (id, mut after, mut removed) = (drive.identity().drive, only.map(start_of), 0);
        loop {
            // The drive must be listed before the metadata is read. The metadata lists a session until none
            // of its writes can be committed any more. So a shard that was there before, and of which then
            // neither the chunk nor the session is known, belongs to nothing and never will.
            let begun = Instant::now();
            let mut page = drive.list(after, PAGE).await.map_err(StoreError::unavailable)?;
            page.shards.retain(is_meant);
            self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
            let (topology, start) = (self.metadata.topology.clone(), self.start);
            let sort = move |view: &dyn View| {
                let (mut leftovers, mut later) = find_leftovers(view, &*topology.of(view)?, id, page.shards)?;
                if start.may_be_rolled_back(view)? {
                    later.extend(leftovers.drain(..).map(|shard| shard.chunk.write.session));
                }
                Ok((leftovers, later))
            };
            let (leftovers, later) = self.metadata.scan(sort).await?;
            self.with_audit(drive, |audit| audit.sessions.extend(later));
            removed += self.remove_unless_wanted(drive, leftovers).await?;
            after = page.next.filter(is_meant);
            if after.is_none() {
                return Ok(removed);
            }
            if is_paced {
                sleep(begun.elapsed()).await;
            }
        }
    }

    /// Whether the drive has a shard of a session that the metadata has not opened yet. A link raises the numbers of sessions, so
    /// this reveals a rollback to before the link, about which the site can ask no peer.
    async fn is_newer_than_metadata(&self, drive: &Drive) -> Result<bool, StoreError> {
        let next = SessionId(self.metadata.read(last_session).await?.0.saturating_add(1));
        let page = drive.list(Some(start_of(next)), 1).await.map_err(StoreError::unavailable)?;
        let Some(newer) = page.shards.first() else { return Ok(false) };
        // This node may not have applied the opening of that session yet.
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        Ok(newer.chunk.write.session > self.metadata.read(last_session).await?)
    }

    /// Removes the shards that other drives have taken over, and those that were in use at the last try.
    pub(super) async fn remove_unwanted(&self, drive: &Drive) -> Result<Repaired, StoreError> {
        let unwanted: Vec<ShardRef> =
            self.with_audit(drive, |audit| audit.unwanted.iter().copied().collect());
        let mut done = 0;
        for page in unwanted.chunks(PAGE) {
            self.with_audit(drive, |audit| page.iter().for_each(|shard| _ = audit.unwanted.remove(shard)));
            let removed = self.remove_unless_wanted(drive, page.to_vec()).await;
            done += removed.inspect_err(|_| self.with_audit(drive, |audit| audit.add_unwanted(page)))?;
        }
        Ok(Repaired { done, failed: 0 })
    }

    /// Removes shards that no upload can commit any more, unless the metadata places them on the drive after all.
    async fn remove_unless_wanted(&self, drive: &Drive, shards: Vec<ShardRef>) -> Result<usize, StoreError> {
        let (id, mut claims, mut claimed, mut in_use) =
            (drive.identity().drive, Vec::new(), Vec::new(), Vec::new());
        for shard in shards {
            let claim = self.claims.try_claim(id, shard);
            if claim.is_some() { &mut claimed } else { &mut in_use }.push(shard);
            claims.push(claim);
        }
        let mut removed = 0;
        for shard in self.without_wanted(id, claimed).await? {
            match drive.remove(shard.into()).await {
                Ok(()) => {
                    tracing::debug!(drive = %id, ?shard, "leftover shard removed");
                    removed += 1;
                }
                Err(ChunkError::NotFound { .. }) => {}
                Err(ChunkError::Busy { .. }) => in_use.push(shard),
                Err(error) => return Err(StoreError::unavailable(error)),
            }
        }
        drop(claims);
        self.with_audit(drive, |audit| audit.add_unwanted(&in_use));
        Ok(removed)
    }

    async fn without_wanted(
        &self,
        drive: DriveId,
        shards: Vec<ShardRef>,
    ) -> Result<Vec<ShardRef>, StoreError> {
        if shards.is_empty() {
            return Ok(shards);
        }
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        let topology = self.metadata.topology.clone();
        let read = move |view: &dyn View| {
            let (topology, mut unwanted) = (topology.of(view)?, Vec::new());
            for shard in shards {
                let is_here = |record| expected_on(&topology, shard.chunk, &record, drive).contains(&shard);
                unwanted.extend((!chunk(view, shard.chunk)?.is_some_and(is_here)).then_some(shard));
            }
            Ok(unwanted)
        };
        self.metadata.scan(read).await
    }
}

/// A name before those of all shards of a session, whose writes count from 1.
fn start_of(session: SessionId) -> ShardName {
    ShardName { chunk: ChunkId { write: WriteId { session, counter: 0 }, number: 0 }, position: 0 }
}

/// Returns the leftovers among the shards of a drive, and the open sessions that may still commit others.
fn find_leftovers(
    view: &dyn View,
    topology: &Topology,
    drive: DriveId,
    shards: Vec<ShardName>,
) -> Result<(Vec<ShardRef>, BTreeSet<SessionId>), ExecuteError> {
    let (mut leftovers, mut open_sessions, hold) = (Vec::new(), BTreeSet::new(), hold(view)?);
    for name in shards {
        if hold.as_ref().is_some_and(|hold| hold.covers_write(name.chunk.write)) {
            continue;
        }
        let is_leftover = match chunk(view, name.chunk)? {
            // Without the chunk's placement table it is not known where its shards belong.
            Some(record) if topology.mapped(name.chunk, &record).is_empty() => false,
            Some(record) => !expected_on(topology, name.chunk, &record, drive).contains(&name.into()),
            None if session(view, name.chunk.write.session)?.is_none() => true,
            None => {
                if is_planted(PlantedBug::CollectedInFlight) {
                    leftovers.push(name.into());
                }
                open_sessions.insert(name.chunk.write.session);
                false
            }
        };
        leftovers.extend(is_leftover.then_some(ShardRef::from(name)));
    }
    Ok((leftovers, open_sessions))
}
