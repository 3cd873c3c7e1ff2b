//! Runs the metadata log, and rebuilds its state when the state store fails.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_runtime::{Disk, PatientDisk, Runtime};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::clocks::{Clocks, compare_clocks, guard_leadership};
use crate::config::ConsensusConfig;
use crate::error::{ConsensusError, FatalError};
use crate::inline_reads::InlineReads;
use crate::network::flatten;
use crate::rollback::{Rollback, guard_against_rollback, read_mark};
use crate::running::{Ended, Parts, Readers, Running, Started};
use crate::shared::{Phase, Shared};
use crate::shortage::is_shortage;
use crate::snapshot_policy::SnapshotPolicy;
use crate::snapshots::Snapshots;
use crate::state_dir::StateDir;
use crate::transport::Transport;
use crate::verification::verify_in_background;
use crate::wal::{Wal, WalOptions};

/// How many rebuilds may follow each other closely before the node gives up.
const REBUILDS_MAX: u32 = 5;
/// If a store has worked for this long, its failure does not count as following
/// the previous one.
const GOOD_STRETCH: Duration = Duration::from_secs(600);
/// The pause before the state store is opened again on a machine that is short of something.
const SHORTAGE_PAUSE: Duration = Duration::from_secs(1);
/// How long a shutdown waits for the write-ahead log to write what is queued.
const WAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The threads for writes and snapshots of the state, those for the write-ahead
/// log, and those for reads.
const THREADS: usize = 4;
const WAL_THREADS: usize = 2;
const SHORT_READ_THREADS: usize = 8;
const LONG_READ_THREADS: usize = 4;

/// Keeps other processes out of the directory until it is dropped.
type Lock = Box<dyn Send + Sync>;

/// Owns all tasks of the log. Restarts openraft over a rebuilt state when the
/// state store has failed, and shuts everything down in order.
pub(crate) struct Supervisor {
    stop: watch::Sender<bool>,
    task: Mutex<Option<JoinHandle<()>>>,
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        if let Some(task) = self.task.get_mut().unwrap_or_else(PoisonError::into_inner).take() {
            task.abort();
        }
    }
}

impl Supervisor {
    pub(crate) fn spawn(
        shared: Arc<Shared>,
        started: Started,
        reading: impl Future<Output = ()> + Send + 'static,
        lock: Lock,
    ) -> Self {
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(supervise(shared, started, Box::pin(reading), lock, stopped));
        Self { stop, task: Mutex::new(Some(task)) }
    }

    /// Stops all tasks at once, as if the process had been killed.
    #[cfg(test)]
    pub(crate) fn kill(&self) {
        if let Some(task) = self.task.lock().unwrap_or_else(PoisonError::into_inner).take() {
            task.abort();
        }
    }

    /// Shuts everything down in order.
    pub(crate) async fn stop(&self) -> Result<(), ConsensusError> {
        self.stop.send_replace(true);
        let task = self.task.lock().unwrap_or_else(PoisonError::into_inner).take();
        match task {
            Some(task) => task.await.map_err(|error| {
                tracing::error!(%error, "the metadata log panicked during its shutdown");
                ConsensusError::Stopped
            }),
            None => Ok(()),
        }
    }
}

/// Opens everything that stays the same when the state is rebuilt.
pub(crate) async fn open_parts(
    config: ConsensusConfig,
    runtime: Runtime,
    transport: Arc<dyn Transport>,
) -> Result<(Parts, Lock), FatalError> {
    let io = |e: std::io::Error| FatalError::Io(e.to_string());
    // An error of the log or of a snapshot would end the process, so they wait where the machine is short.
    let disk = PatientDisk::new(runtime.disk.clone());
    let disk_waits = disk.waits().clone();
    let runtime = Runtime { disk: Arc::new(disk), ..runtime };
    let blocking = runtime.blocking.separate(THREADS);
    let wal_runtime = Runtime { blocking: runtime.blocking.separate(WAL_THREADS), ..runtime.clone() };
    let readers = Readers {
        short: runtime.blocking.separate(SHORT_READ_THREADS),
        long: runtime.blocking.separate(LONG_READ_THREADS),
        inline: InlineReads::new(),
    };
    let runtime = Runtime { blocking, ..runtime };
    let (disk, dir, boot) = (runtime.disk.clone(), config.dir.clone(), config.boot_id.clone());
    let prepared = runtime.blocking.run(move || {
        make_dir(&*disk, &dir)?;
        for part in ["wal", "snapshots", "state"] {
            disk.create_dir_all(&dir.join(part))?;
        }
        disk.sync_dir(&dir)?;
        let lock = disk.lock(&dir.join("lock"))?;
        let boot = boot.map_or_else(|| disk.boot_id(), Ok)?;
        Ok((lock, boot, read_mark(&*disk, &dir)?))
    });
    let (lock, boot, forgotten) = flatten(prepared.await).map_err(|e| match e.kind() {
        std::io::ErrorKind::WouldBlock => FatalError::InUse(config.dir.display().to_string()),
        _ => io(e),
    })?;
    let options = WalOptions { segment_bytes: config.log_segment_bytes, ..WalOptions::default() };
    let opened = Wal::open(wal_runtime, &config.dir.join("wal"), options).await;
    let (wal, recovered) = opened.map_err(|e| FatalError::Log(e.to_string()))?;
    tracing::info!(?recovered, "opened the write-ahead log");
    let snapshots = {
        let (runtime, dir, group) = (runtime.clone(), config.dir.join("snapshots"), config.group);
        let blocking = runtime.blocking.clone();
        let opened =
            blocking.run(move || Snapshots::open(runtime, dir, group).map_err(std::io::Error::other));
        Arc::new(flatten(opened.await).map_err(io)?)
    };
    let state_dir = StateDir {
        runtime: runtime.clone(),
        dir: config.dir.join("state"),
        group: config.group,
        kind: config.store,
        boot,
        verify_at_start_bytes: config.verify_at_start_bytes,
    };
    let leader = watch::Sender::new(None);
    let clocks = Arc::new(Clocks::new(config.node, runtime.clock.clone()));
    let rollback = Rollback::new(config.node, forgotten);
    let parts = Parts {
        config,
        runtime,
        readers,
        disk_waits,
        transport,
        wal,
        snapshots,
        state_dir,
        leader,
        clocks,
        rollback,
    };
    Ok((parts, lock))
}

/// Creates a directory with its missing parents, and syncs them. Without this a
/// power cut could remove the directory's name, and with it the log, however
/// well the log itself was synced.
pub(crate) fn make_dir(disk: &dyn Disk, dir: &Path) -> std::io::Result<()> {
    let named = |path: &Path| if path.as_os_str().is_empty() { PathBuf::from(".") } else { path.to_owned() };
    let mut holders = Vec::new();
    for (dir, holder) in dir.ancestors().zip(dir.ancestors().skip(1)) {
        if disk.exists(&named(dir))? {
            break;
        }
        holders.push(named(holder));
    }
    disk.create_dir_all(dir)?;
    holders.iter().try_for_each(|holder| disk.sync_dir(holder))
}

async fn supervise(
    shared: Arc<Shared>,
    mut started: Started,
    reading: impl Future<Output = ()> + Send + 'static,
    lock: Lock,
    mut stop: watch::Receiver<bool>,
) {
    let mut common_tasks = JoinSet::new();
    common_tasks.spawn(reading);
    common_tasks.spawn(compare_clocks(shared.clone()));
    let mut rebuilds = 0;
    loop {
        let since = Instant::now();
        let running = started.running.clone();
        started.tasks.spawn(recover(shared.clone(), running.clone()));
        started.tasks.spawn(guard_leadership(shared.clone(), running.clone()));
        started.tasks.spawn(guard_against_rollback(shared.clone(), running.clone()));
        started.tasks.spawn(SnapshotPolicy::new(shared.clone()).run(running.clone()));
        started.tasks.spawn(verify_in_background(running.state.clone(), shared.parts.readers.long.clone()));
        let ended = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => None,
            ended = running.ended(&mut started.tasks, &shared.parts.wal) => Some(ended),
        };
        shared.phase.send_replace(match &ended {
            None => Phase::Stopped,
            Some(Ended::Fatal(error)) => Phase::Fatal(error.clone()),
            Some(Ended::StoreBad(why)) => Phase::Rebuilding(why.clone()),
        });
        shared.parts.leader.send_replace(None);
        running.stop(&mut started.tasks).await;
        let why = match ended {
            None => {
                close(&shared, &running).await;
                break;
            }
            Some(Ended::Fatal(error)) => {
                tracing::error!(%error, "the metadata log has failed; the node must stop");
                break;
            }
            Some(Ended::StoreBad(why)) => why,
        };
        drop((running, started));
        let restarted = if is_shortage(&why) {
            tracing::warn!(%why, "the machine is out of file descriptors, memory or disk space; reopening the state store");
            pause(&mut stop).await;
            reopen(&shared.parts, false, &mut stop).await
        } else {
            tracing::error!(%why, "state store failed; rebuilding it from snapshot and log");
            rebuilds = if since.elapsed() > GOOD_STRETCH { 1 } else { rebuilds + 1 };
            match rebuilds > REBUILDS_MAX {
                true => Err(FatalError::Io(format!("the state store failed {rebuilds} times: {why}"))),
                false => reopen(&shared.parts, true, &mut stop).await,
            }
        };
        match restarted {
            Ok(again) => {
                shared.phase.send_replace(Phase::Running(again.running.clone()));
                started = again;
            }
            Err(_) if *stop.borrow() => {
                shared.phase.send_replace(Phase::Stopped);
                break;
            }
            Err(error) => {
                tracing::error!(%error, "could not rebuild the state; the node must stop");
                shared.phase.send_replace(Phase::Fatal(error));
                break;
            }
        }
    }
    common_tasks.shutdown().await;
    drop(lock);
}

/// Opens the state again, or a new one if `discard` is set. While the machine is short of files, memory or space, this
/// tries again until it is told to stop.
async fn reopen(
    parts: &Parts,
    discard: bool,
    stop: &mut watch::Receiver<bool>,
) -> Result<Started, FatalError> {
    loop {
        match Running::start(parts, discard).await {
            Err(FatalError::Io(error)) if is_shortage(&error) && !*stop.borrow() => {
                tracing::info!(%error, "the state store cannot be opened yet");
                pause(stop).await;
            }
            other => return other,
        }
    }
}

/// Gives the machine time to get what it is short of. Ends early if the log has to stop.
async fn pause(stop: &mut watch::Receiver<bool>) {
    // An error means that the time is over, or that nobody can tell the log to stop any more.
    timeout(SHORTAGE_PAUSE, stop.wait_for(|stop| *stop)).await.ok();
}

/// Waits until the state has caught up with what was committed before this
/// start. Until then no reads are answered.
async fn recover(shared: Arc<Shared>, running: Arc<Running>) {
    const ROUND: Duration = Duration::from_secs(5);
    while !*running.recovered.borrow() {
        let deadline = Instant::now() + ROUND;
        if let Ok(index) = shared.read_index(deadline).await
            && let Ok(caught_up) = shared.applied(index, deadline).await
        {
            caught_up.recovered.send_replace(true);
        } else {
            sleep(Duration::from_millis(100)).await;
        }
    }
    // This task must not end before the log does, because `Running::ended`
    // takes the end of a task as a failure.
    std::future::pending().await
}

/// Closes the state store and the write-ahead log in order.
async fn close(shared: &Shared, running: &Arc<Running>) {
    let (state, dir) = (running.state.clone(), shared.parts.state_dir.clone());
    match shared.parts.runtime.blocking.run(move || dir.close(&state)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(%error, "state store did not close; it will be rebuilt"),
        Err(error) => tracing::warn!(%error, "state store did not close; it will be rebuilt"),
    }
    match timeout(WAL_TIMEOUT, shared.parts.wal.shutdown()).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::error!(%error, "write-ahead log did not close cleanly"),
        Err(_) => tracing::error!("write-ahead log does not close"),
    }
}
