//! This node's own drives, served to itself and to its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_chunks::{AbandonedWrites, BufferPool, ChunkError, Drive, DriveIdentity, DriveState};
use mucura_mesh::{BulkRecv, BulkSend, CallError};
use mucura_types::{CELL_BYTES, DriveId};
use tokio::time::{Instant, timeout};

use super::protocol::{
    DriveDetails, DriveHealth, DriveRef, DriveServiceState, ReadHeader, RemoveRequest, ShardFault,
    ShardNames, ShardRef, WriteHeader, WritePart, decode, encode,
};
use crate::work::Bell;

/// Bytes of a shard that are sent to a peer at a time.
const STEP: u64 = 1 << 20;
/// The most shards of a drive that wait to be removed because other drives have taken them over. Beyond it, the
/// whole drive is compared with the metadata.
const MOVED_MAX: usize = 1 << 14;
/// The most shards that a drive lists at once.
const NAMES_MAX: usize = 4096;
/// How long a drive may take to report its statistics.
const STATS_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest encoded [`WritePart`], bytes.
const PART_BYTES_MAX: usize = 16;
/// How long a peer may take to send a shard: longer than any chunk is kept open.
const SHARD_TIMEOUT: Duration = Duration::from_secs(3600);
/// How long a shard that a peer sends waits for memory.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);

/// This node's own drives, served to itself and to its peers.
pub(crate) struct Keeper {
    drives: Mutex<BTreeMap<DriveId, ServedDrive>>,
    /// The drives that are out of service after a failure.
    failed: Mutex<BTreeMap<DriveId, FailedDrive>>,
    /// Memory for the shards that peers send or read. It is apart from the memory for this node's own
    /// uploads: those wait for peers, and peers must never wait for them in turn.
    pool: BufferPool,
    /// Wakes the repair of drives when damage was found.
    pub(crate) found_damage: Bell,
}

struct ServedDrive {
    drive: Drive,
    audit: DriveAudit,
}

/// A drive that failed. None of its files stays open, so that its disk can be unmounted and examined.
#[derive(Clone, Debug)]
pub(crate) struct FailedDrive {
    pub(crate) identity: DriveIdentity,
    pub(crate) dir: PathBuf,
    pub(crate) reason: String,
    pub(crate) abandoned: AbandonedWrites,
}

/// How the shards on a drive compare with those that the metadata lists for it.
#[derive(Clone, Debug, Default)]
pub(crate) struct DriveAudit {
    /// Whether the whole drive was compared since it was opened.
    pub(crate) complete: bool,
    /// Whether the drive must be compared again.
    pub(crate) due: bool,
    /// Shards that should be on the drive and are missing or damaged, or are suspected to be.
    pub(crate) missing: BTreeSet<ShardRef>,
    /// How many further shards the last comparison found missing.
    pub(crate) unlisted: u64,
    /// The next comparison lists missing shards that come after this one.
    pub(crate) list_after: Option<ShardRef>,
    /// Shards on the drive that other drives have taken over, and that are to be removed.
    pub(crate) moved: BTreeSet<ShardRef>,
}

impl Keeper {
    pub(crate) fn new(pool: BufferPool, found_damage: Bell) -> Self {
        Self { drives: Mutex::default(), failed: Mutex::default(), pool, found_damage }
    }

    /// Memory for the shards that peers send or read.
    pub(crate) fn pool(&self) -> &BufferPool {
        &self.pool
    }

    /// Takes a drive into service. It replaces the one that had the same number.
    pub(crate) fn install(&self, drive: Drive) {
        let id = drive.identity().drive;
        self.failed().remove(&id);
        self.in_service().insert(id, ServedDrive { drive, audit: DriveAudit::default() });
        self.found_damage.ring();
    }

    /// Lets go of the drives that have failed, and returns them. Their files are closed once the last request that
    /// uses them has ended.
    pub(crate) fn let_go_of_failed(&self) -> Vec<FailedDrive> {
        let has_failed =
            |_: &DriveId, served: &mut ServedDrive| matches!(served.drive.state(), DriveState::Failed { .. });
        // The last owner of a drive closes its files when it drops it, which must not happen under the lock.
        let gone: Vec<_> = self.in_service().extract_if(.., has_failed).collect();
        let failed = gone.iter().filter_map(|(_, ServedDrive { drive, .. })| {
            let DriveState::Failed { reason } = drive.state() else { return None };
            let (identity, dir) = (drive.identity().clone(), drive.dir().to_owned());
            Some(FailedDrive { identity, dir, reason, abandoned: drive.abandoned() })
        });
        let failed: Vec<_> = failed.collect();
        self.failed().extend(failed.iter().map(|failed| (failed.identity.drive, failed.clone())));
        failed
    }

    /// The drives that are out of service after a failure.
    pub(crate) fn failed_drives(&self) -> Vec<FailedDrive> {
        self.failed().values().cloned().collect()
    }

    /// Takes a drive out of service.
    pub(crate) fn remove_drive(&self, id: DriveId) -> Option<Drive> {
        self.in_service().remove(&id).map(|served| served.drive)
    }

    /// Takes a drive out of service for good, also one that has failed.
    pub(crate) fn forget(&self, id: DriveId) -> Option<Drive> {
        self.failed().remove(&id);
        self.remove_drive(id)
    }

    /// The numbers of all drives, also of those that have failed.
    pub(crate) fn numbers(&self) -> BTreeSet<DriveId> {
        let failed: Vec<DriveId> = self.failed().keys().copied().collect();
        self.in_service().keys().copied().chain(failed).collect()
    }

    /// All drives, by number.
    pub(crate) fn drives(&self) -> Vec<Drive> {
        self.in_service().values().map(|served| served.drive.clone()).collect()
    }

    /// A drive, if its directory is still the one that `wanted` names.
    pub(crate) fn drive(&self, wanted: DriveRef) -> Result<Drive, ShardFault> {
        let served = self.in_service().get(&wanted.drive).map(|served| served.drive.clone());
        if let Some(drive) = served.filter(|drive| drive.identity().store == wanted.store) {
            return Ok(drive);
        }
        let failed = self.failed().get(&wanted.drive).map(|failed| failed.identity.store);
        Err(if failed == Some(wanted.store) { ShardFault::Failed } else { ShardFault::WrongDrive })
    }

    /// Reads or changes the audit of a drive; `None` if the drive is not in service.
    pub(crate) fn with_audit<T>(&self, id: DriveId, change: impl FnOnce(&mut DriveAudit) -> T) -> Option<T> {
        self.in_service().get_mut(&id).map(|served| change(&mut served.audit))
    }

    /// Reads a range of a shard into memory of `pool`. A shard that is missing or damaged is noted for
    /// repair.
    pub(crate) async fn read(
        &self,
        drive: DriveRef,
        shard: ShardRef,
        range: Range<u64>,
        pool: &BufferPool,
        deadline: Instant,
    ) -> Result<Bytes, ShardFault> {
        let result = self.drive(drive)?.with_pool(pool.clone()).read(shard.into(), range, deadline).await;
        result.map_err(|error| {
            if matches!(error, ChunkError::NotFound { .. } | ChunkError::Corrupt { .. }) {
                tracing::warn!(drive = %drive.drive, %error, "a shard cannot be read; it will be rebuilt");
                self.with_audit(drive.drive, |audit| audit.missing.insert(shard));
                self.found_damage.ring();
            }
            ShardFault::from(&error)
        })
    }

    pub(crate) async fn remove(&self, request: &RemoveRequest) -> Result<(), ShardFault> {
        let drive = self.drive(request.drive)?;
        let mut result = Ok(());
        for shard in &request.shards {
            match drive.remove((*shard).into()).await {
                Ok(()) | Err(ChunkError::NotFound { .. }) => {
                    self.with_audit(request.drive.drive, |audit| audit.missing.remove(shard));
                }
                // One shard that cannot be removed now must not keep the others on the drive.
                Err(error) => result = Err(ShardFault::from(&error)),
            }
        }
        result
    }

    /// Notes shards that other drives have taken over. The next repair of the drive removes them.
    pub(crate) fn release(&self, request: &RemoveRequest) -> Result<(), ShardFault> {
        self.drive(request.drive)?;
        self.with_audit(request.drive.drive, |audit| match audit.moved.len() < MOVED_MAX {
            true => audit.moved.extend(&request.shards),
            false => audit.due = true,
        });
        self.found_damage.ring();
        Ok(())
    }

    /// Receives a shard from a peer, and writes it to its drive.
    pub(crate) async fn serve_write(&self, head: WriteHeader, mut send: BulkSend, mut recv: BulkRecv) {
        let result = self.take_in(&head, &mut recv).await;
        if let Err(fault) = &result {
            tracing::debug!(shard = ?head.shard, %fault, "receive a shard");
        }
        // A peer that has gone away needs no answer.
        if send.send_message(&encode(&result)).await.is_ok() {
            send.finish().ok();
        }
    }

    async fn take_in(&self, head: &WriteHeader, recv: &mut BulkRecv) -> Result<(), ShardFault> {
        let drive = self.drive(head.drive)?;
        let mut write = drive.begin_write(head.shard_header()?).await.map_err(|e| ShardFault::from(&e))?;
        let until = Instant::now() + SHARD_TIMEOUT;
        let chunk_len = loop {
            let len = match next_part(recv, until).await? {
                WritePart::Cells { len } => usize::try_from(len).map_err(|_| ShardFault::Malformed)?,
                WritePart::End { chunk_len } => break chunk_len,
            };
            if len > CELL_BYTES {
                return Err(ShardFault::Malformed);
            }
            let deadline = Instant::now() + MEMORY_TIMEOUT;
            let mut buffer = self.pool.acquire(len, deadline).await.map_err(|_| ShardFault::Busy)?;
            recv.recv_into(&mut buffer).await?;
            write.write(buffer.freeze()).await.map_err(|e| ShardFault::from(&e))?;
        };
        // Read the end of the stream too. A peer that gave up the upload resets the stream, and the shard
        // must not be finished then.
        if recv.has_more().await? {
            return Err(ShardFault::Malformed);
        }
        write.shorten(chunk_len).await.map_err(|e| ShardFault::from(&e))?;
        write.finish().await.map_err(|e| ShardFault::from(&e))
    }

    /// Sends a range of a shard to a peer.
    pub(crate) async fn serve_read(&self, head: ReadHeader, deadline: Instant, mut send: BulkSend) {
        let end = head.offset.saturating_add(head.len);
        let mut at = head.offset;
        loop {
            let until = end.min(at.saturating_add(STEP));
            let result = self.read(head.drive, head.shard, at..until, &self.pool, deadline).await;
            let first = at == head.offset;
            let sent = match result {
                Ok(bytes) if first => {
                    let answer = encode(&Ok::<(), ShardFault>(()));
                    match send.send_message(&answer).await {
                        Ok(()) => send.send(bytes).await,
                        Err(error) => Err(error),
                    }
                }
                Ok(bytes) => send.send(bytes).await,
                Err(fault) if first => {
                    let answer = encode(&Err::<(), ShardFault>(fault));
                    if send.send_message(&answer).await.is_ok() {
                        send.finish().ok();
                    }
                    return;
                }
                // A part of the range was sent already. Dropping the stream tells the peer that the rest will
                // not come.
                Err(_) => return,
            };
            at = until;
            if sent.is_err() {
                return;
            }
            if at >= end {
                send.finish().ok();
                return;
            }
        }
    }

    /// The header of a shard: its layout, and the object that it belongs to.
    pub(crate) async fn header(&self, drive: DriveRef, shard: ShardRef) -> Result<WriteHeader, ShardFault> {
        let header = self.drive(drive)?.header(shard.into()).await.map_err(|e| ShardFault::from(&e))?;
        Ok(WriteHeader::new(drive, &header))
    }

    /// A page of the shards on a drive, in order.
    pub(crate) async fn list(
        &self,
        drive: DriveRef,
        after: Option<ShardRef>,
    ) -> Result<ShardNames, ShardFault> {
        let page = self.drive(drive)?.list(after.map(ShardRef::into), NAMES_MAX).await;
        let page = page.map_err(|e| ShardFault::from(&e))?;
        let shards = page.shards.into_iter().map(ShardRef::from).collect();
        Ok(ShardNames { shards, next: page.next.map(ShardRef::from) })
    }

    /// The shards that should be on a drive and are missing or damaged, as far as is known, from behind `after` on.
    pub(crate) fn missing(&self, drive: DriveRef, after: Option<ShardRef>) -> Result<ShardNames, ShardFault> {
        self.drive(drive)?;
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let page = |audit: &mut DriveAudit| {
            audit.missing.range((from, Bound::Unbounded)).take(NAMES_MAX).copied().collect::<Vec<_>>()
        };
        let shards = self.with_audit(drive.drive, page).unwrap_or_default();
        let next = shards.last().copied().filter(|_| shards.len() == NAMES_MAX);
        Ok(ShardNames { shards, next })
    }

    /// The health of this node's drives, without those that do not answer in time.
    pub(crate) async fn health(&self) -> Vec<DriveHealth> {
        let drives = self.drives();
        let mut all: Vec<DriveHealth> = self.failed().values().map(FailedDrive::health).collect();
        // Disks that hang must not hold back the report on the others.
        let stats = join_all(drives.iter().map(|drive| timeout(STATS_TIMEOUT, drive.stats()))).await;
        for (drive, stats) in drives.iter().zip(stats) {
            let audit = self.with_audit(drive.identity().drive, |audit| {
                (audit.missing.len() as u64 + audit.unlisted, audit.complete)
            });
            let (Ok(stats), Some((missing, audited))) = (stats, audit) else { continue };
            all.push(DriveHealth {
                drive: drive.identity().drive,
                store: drive.identity().store,
                state: match stats.state {
                    DriveState::Online => DriveServiceState::Online,
                    DriveState::Full => DriveServiceState::Full,
                    DriveState::Failed { .. } => DriveServiceState::Failed,
                },
                shards: stats.shards,
                bytes_total: stats.space_total_bytes,
                bytes_free: stats.space_free_bytes,
                missing,
                audited,
                latency: drive.latency(),
            });
        }
        all
    }

    /// The details of the drives that are in service. Does no I/O.
    pub(crate) fn details(&self) -> Vec<DriveDetails> {
        let details = |drive: &Drive| {
            let inodes = drive.space().and_then(|space| space.inodes);
            DriveDetails {
                drive: drive.identity().drive,
                is_hung: drive.is_hung(),
                is_limited_by_inodes: inodes.is_some_and(|inodes| inodes.are_the_limit),
                inodes: inodes.map(|inodes| (inodes.total, inodes.free)),
            }
        };
        self.drives().iter().map(details).collect()
    }

    /// Has every drive compared with the metadata again.
    pub(crate) fn audit_all(&self) {
        for served in self.in_service().values_mut() {
            (served.audit.complete, served.audit.due) = (false, true);
        }
        self.found_damage.ring();
    }

    fn failed(&self) -> MutexGuard<'_, BTreeMap<DriveId, FailedDrive>> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn in_service(&self) -> MutexGuard<'_, BTreeMap<DriveId, ServedDrive>> {
        self.drives.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl FailedDrive {
    fn health(&self) -> DriveHealth {
        DriveHealth {
            drive: self.identity.drive,
            store: self.identity.store,
            state: DriveServiceState::Failed,
            shards: 0,
            bytes_total: 0,
            bytes_free: 0,
            missing: 0,
            audited: false,
            latency: None,
        }
    }
}

/// The next part of a shard. The peer may pause between two parts, while it waits for its client or for
/// memory. If the peer is gone, its connection ends.
async fn next_part(recv: &mut BulkRecv, until: Instant) -> Result<WritePart, ShardFault> {
    loop {
        match recv.has_more().await {
            Ok(true) => break,
            Ok(false) => return Err(ShardFault::Malformed),
            Err(CallError::Timeout) if Instant::now() < until => {}
            Err(error) => return Err(error.into()),
        }
    }
    let part = recv.recv_message(PART_BYTES_MAX).await?.ok_or(ShardFault::Malformed)?;
    decode(&part)
}
