//! This node's own drives, served to itself and to its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_chunks::{
    AbandonedWrites, BufferPool, ChunkError, Drive, DriveIdentity, DriveState, READ_BYTES_MAX,
};
use mucura_mesh::{BulkRecv, BulkSend, CallError};
use mucura_types::{CELL_BYTES, DriveId};
use tokio::time::{Instant, timeout};

use super::drive_audit::DriveAudit;
use super::protocol::{
    DriveDetails, DriveHealth, DriveRef, DriveServiceState, ReadHeader, RemoveRequest, ShardFault,
    ShardNames, ShardRef, WriteHeader, WritePart, decode, encode,
};
use super::startup::DriveStartup;
use crate::work::Bell;

/// Bytes of a shard that are read and sent to a peer at a time.
const STEP: u64 = READ_BYTES_MAX as u64;

/// The most shards that a drive lists at once.
const NAMES_MAX: usize = 4096;
/// The drives are checked at most this often, however many nodes ask for their health.
const CHECK_INTERVAL: Duration = Duration::from_millis(750);
/// How long a report waits for the check of a drive. After that it has the drive's last figures.
const CHECK_TIMEOUT: Duration = Duration::from_millis(250);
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
    next_check: Mutex<Instant>,
    startup: Mutex<DriveStartup>,
    /// A node can learn of its rollback before it has opened its drives.
    was_rolled_back: AtomicBool,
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

impl Keeper {
    pub(crate) fn new(pool: BufferPool, found_damage: Bell) -> Self {
        Self {
            drives: Mutex::default(),
            failed: Mutex::default(),
            next_check: Instant::now().into(),
            startup: Mutex::default(),
            was_rolled_back: AtomicBool::new(false),
            pool,
            found_damage,
        }
    }

    /// Memory for the shards that peers send or read.
    pub(crate) fn pool(&self) -> &BufferPool {
        &self.pool
    }

    /// Takes a drive into service. It replaces the one that had the same number.
    pub(crate) fn install(&self, drive: Drive, mut audit: DriveAudit) {
        let id = drive.identity().drive;
        self.startup().record_open_drive();
        self.failed().remove(&id);
        let mut in_service = self.in_service();
        audit.was_rolled_back |= self.was_rolled_back.load(Ordering::SeqCst);
        audit.has_unverified_writes = !drive.was_closed_cleanly() && drive.shards() > 0;
        in_service.insert(id, ServedDrive { drive, audit });
        self.found_damage.ring();
    }

    /// Whether the node has just started, and still waits for drives to open.
    pub(crate) fn is_starting(&self) -> bool {
        self.startup().is_waiting()
    }

    pub(crate) fn finish_startup(&self) {
        *self.startup() = DriveStartup::Finished;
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

    /// As [`Keeper::with_audit`], unless another disk has replaced this one.
    pub(crate) fn with_audit_of<T>(
        &self,
        drive: &Drive,
        change: impl FnOnce(&mut DriveAudit) -> T,
    ) -> Option<T> {
        let mut drives = self.in_service();
        let served = drives.get_mut(&drive.identity().drive)?;
        (served.drive.identity().store == drive.identity().store).then(|| change(&mut served.audit))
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
        self.with_audit(request.drive.drive, |audit| audit.add_unwanted(&request.shards));
        self.found_damage.ring();
        Ok(())
    }

    pub(crate) fn free_unused_buffers(&self) {
        self.pool.free_unused();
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

    pub(crate) async fn salvage(
        &self,
        drive: DriveRef,
        shard: ShardRef,
        group: u32,
    ) -> Result<(WriteHeader, Bytes), ShardFault> {
        let (header, bytes) =
            self.drive(drive)?.salvage(shard.into(), group).await.map_err(|e| ShardFault::from(&e))?;
        Ok((WriteHeader::new(drive, &header), bytes))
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

    /// The health of this node's drives. A drive that is too busy for its check is still reported.
    pub(crate) async fn health(&self) -> Vec<DriveHealth> {
        let drives = self.drives();
        let is_due = {
            let mut next = self.next_check.lock().unwrap_or_else(PoisonError::into_inner);
            (*next <= Instant::now()).then(|| *next = Instant::now() + CHECK_INTERVAL).is_some()
        };
        let checks = drives.iter().filter(|drive| is_due || drive.space().is_none());
        join_all(checks.map(|drive| timeout(CHECK_TIMEOUT, drive.stats()))).await;
        let mut all: Vec<DriveHealth> = self.failed().values().map(FailedDrive::health).collect();
        all.extend(drives.iter().filter_map(|drive| self.health_of(drive)));
        all
    }

    /// Returns none if the drive has left, or has not finished its first check.
    fn health_of(&self, drive: &Drive) -> Option<DriveHealth> {
        let (state, space) = match drive.state() {
            DriveState::Online => (DriveServiceState::Online, Some(drive.space()?)),
            DriveState::Full => (DriveServiceState::Full, drive.space()),
            DriveState::Failed { .. } => (DriveServiceState::Failed, None),
        };
        let (missing, audited) =
            self.with_audit_of(drive, |audit| (audit.missing.len() as u64 + audit.unlisted, audit.complete))?;
        Some(DriveHealth {
            drive: drive.identity().drive,
            store: drive.identity().store,
            state,
            shards: drive.shards(),
            bytes_total: space.map_or(0, |space| space.total),
            bytes_free: space.map_or(0, |space| space.free),
            missing,
            audited,
            latency: drive.latency(),
        })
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

    pub(crate) fn read_only_drives(&self) -> Vec<DriveId> {
        self.drives()
            .iter()
            .filter(|drive| drive.is_read_only())
            .map(|drive| drive.identity().drive)
            .collect()
    }

    /// Has every shard checked again, because the machine was rolled back.
    pub(crate) fn audit_all(&self) {
        self.was_rolled_back.store(true, Ordering::SeqCst);
        for served in self.in_service().values_mut() {
            (served.audit.complete, served.audit.due, served.audit.was_rolled_back) = (false, true, true);
        }
        self.found_damage.ring();
    }

    fn startup(&self) -> MutexGuard<'_, DriveStartup> {
        self.startup.lock().unwrap_or_else(PoisonError::into_inner)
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
