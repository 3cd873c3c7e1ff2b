//! Runs openraft's conformance suite with our log and each of our stores.

use std::io;
use std::sync::Arc;

use futures_util::{Stream, TryStreamExt, stream};
use mucura_runtime::{Runtime, SimFault};
use mucura_types::GroupId;
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::SnapshotOf;
use openraft::{EntryPayload, StorageError};
use tokio::sync::watch;

use crate::config::StoreKind;
use crate::log_store::LogStore;
use crate::machine::Machine;
use crate::raft_types::{Entry, LeaderId, LogId, SnapshotMeta, StoredMembership, Types};
use crate::snapshots::{Snapshots, StoredSnapshot};
use crate::state_dir::StateDir;
use crate::wal::{Wal, WalOptions};

/// The suite skips log indexes, which our state machine refuses. This fills the gaps with blank entries.
struct WithoutGaps(Machine);

impl RaftStateMachine<Types> for WithoutGaps {
    type SnapshotData = StoredSnapshot;
    type SnapshotBuilder = Machine;

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let mut next = self.0.state.applied().index().map_or(0, |last| last + 1);
        let mut filled = Vec::new();
        while let Some((entry, responder)) = entries.try_next().await? {
            let leader = *entry.log_id.committed_leader_id();
            let blank = |index| Entry { log_id: LogId::new(leader, index), payload: EntryPayload::Blank };
            filled.extend((next..entry.log_id.index()).map(|index| Ok((blank(index), None))));
            next = entry.log_id.index() + 1;
            filled.push(Ok((entry, responder)));
        }
        self.0.apply(stream::iter(filled)).await
    }

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        self.0.applied_state().await
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.0.get_snapshot_builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: StoredSnapshot) -> io::Result<()> {
        self.0.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, StoredSnapshot>>> {
        self.0.get_current_snapshot().await
    }
}

struct Builder {
    store: StoreKind,
}

impl StoreBuilder<Types, LogStore, WithoutGaps, tempfile::TempDir> for Builder {
    async fn build(&self) -> Result<(tempfile::TempDir, LogStore, WithoutGaps), StorageError<Types>> {
        // Uses the real disk, because the suite copies snapshots from one store
        // to another.
        let guard = tempfile::tempdir().unwrap();
        let (dir, runtime) = (guard.path().to_owned(), Runtime::real(2));
        let group = GroupId(0);
        for part in ["wal", "snapshots", "state"] {
            runtime.disk.create_dir_all(&dir.join(part)).unwrap();
        }
        let options = WalOptions { segment_bytes: 1 << 18, ..WalOptions::default() };
        let (wal, _) = Wal::open(runtime.clone(), &dir.join("wal"), options).await.unwrap();
        let state_dir = StateDir {
            runtime: runtime.clone(),
            dir: dir.join("state"),
            group,
            kind: self.store,
            boot: "boot".into(),
            verify_at_start_bytes: 0,
        };
        let machine = Machine {
            runtime: runtime.clone(),
            state: Arc::new(state_dir.open(false).unwrap()),
            snapshots: Arc::new(Snapshots::open(runtime, dir.join("snapshots"), group).unwrap()),
            cannot_apply: watch::channel(None).0,
        };
        Ok((guard, LogStore { wal, group }, WithoutGaps(machine)))
    }
}

#[tokio::test]
async fn the_log_with_state_in_memory_conforms() {
    Suite::test_all(Builder { store: StoreKind::Memory }).await.unwrap();
}

#[tokio::test]
async fn the_log_with_state_in_sled_conforms() {
    Suite::test_all(Builder { store: StoreKind::Sled { cache_bytes: 1 << 20 } }).await.unwrap();
}

#[tokio::test]
async fn the_log_with_state_in_redb_conforms() {
    Suite::test_all(Builder { store: StoreKind::Redb { cache_bytes: 1 << 20 } }).await.unwrap();
}

#[tokio::test]
async fn an_append_is_reported_only_when_it_is_on_the_disk() {
    let machine = Runtime::simulated(1, 0);
    let dir = std::path::Path::new("/wal");
    machine.runtime.disk.create_dir_all(dir).unwrap();
    let (wal, _) = Wal::open(machine.runtime.clone(), dir, WalOptions::default()).await.unwrap();
    let mut log = LogStore { wal, group: GroupId(0) };
    let blank = |index| Entry {
        log_id: LogId::new(LeaderId { term: 1, node_id: 1 }, index),
        payload: EntryPayload::Blank,
    };
    let (done, reported) = Types::oneshot();
    log.append([blank(0)], IOFlushed::signal(done)).await.unwrap();
    reported.await.unwrap().unwrap();
    machine.disk.fail(dir, SimFault::Sync);
    let (done, reported) = Types::oneshot();
    log.append([blank(1)], IOFlushed::signal(done)).await.unwrap();
    reported.await.unwrap().unwrap_err();
}
