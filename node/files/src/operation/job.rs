//! The background job that runs the operations of this node, and takes over those of nodes that have stopped.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use mucura_metadata::operations::{
    Action, Operation, OperationId, State, StopReason, Via, entries, grant, operation, running,
};
use mucura_metadata::{OperationChange, Rejection};
use mucura_s3::front_end::Failure;
use mucura_s3_wire::ErrorCode;
use mucura_store::{Next, OPERATIONS_JOB, Pausing, RunsOn, StepFailed, Store, StoreError, WorkKind, WorkRun};
use mucura_types::Timestamp;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::step::{Interruption, Progress, Work, code_of};
use crate::files::Files;
use crate::requester::Client;

const POLL_INTERVAL: Duration = Duration::from_secs(3);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Another node takes over an operation whose record has not changed for this long. It does no harm if the first
/// one is still at work.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// An operation stops if one step has failed for this long.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(600);
/// The most operations that a node runs at once. Other nodes take over those that wait.
const OPERATIONS_AT_ONCE: usize = 64;

pub(crate) struct RunOperations {
    files: Files,
    /// Dropping the job, as a pause does, ends these tasks.
    tasks: JoinSet<()>,
    active: BTreeMap<OperationId, AbortHandle>,
    /// The operations of other nodes, with the time in their records and since when they have had it.
    seen: BTreeMap<OperationId, (Timestamp, Instant)>,
}

impl RunOperations {
    pub(crate) fn new(files: Files) -> Self {
        Self { files, tasks: JoinSet::new(), active: BTreeMap::new(), seen: BTreeMap::new() }
    }
}

impl mucura_store::Work for RunOperations {
    const KIND: WorkKind = WorkKind {
        name: OPERATIONS_JOB,
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: POLL_INTERVAL,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let store = &self.files.s3().shared().store;
        self.active.retain(|_, task| !task.is_finished());
        while let Some(ended) = self.tasks.try_join_next() {
            ended?;
        }
        let found =
            store.read_accounts(|accounts| running(accounts.view)).await?.map_err(StoreError::from)?;
        let before = std::mem::take(&mut self.seen);
        for Operation { id, node, updated, .. } in found {
            if self.active.contains_key(&id) || self.active.len() >= OPERATIONS_AT_ONCE {
                continue;
            }
            if node != store.own_node() {
                let since = before
                    .get(&id)
                    .filter(|(seen, _)| *seen == updated)
                    .map_or_else(Instant::now, |(_, since)| *since);
                self.seen.insert(id, (updated, since));
                if since.elapsed() < STALL_TIMEOUT
                    || !change(store, id, OperationChange::Claim { node: store.own_node(), updated }).await?
                {
                    continue;
                }
            }
            self.active.insert(id, self.tasks.spawn(drive(self.files.clone(), id, run.clone())));
        }
        Ok(Next::after(POLL_INTERVAL))
    }
}

/// Returns false if the operation is no longer in the state that the change expects.
async fn change(store: &Store, id: OperationId, change: OperationChange) -> Result<bool, StoreError> {
    match store.change_operation(id, change, Instant::now() + COMMAND_TIMEOUT).await {
        Err(StoreError::Rejected(Rejection::OutOfTurn)) => Ok(false),
        result => result.map(|()| true),
    }
}

/// Runs steps for as long as the operation is running, and belongs to this node.
async fn drive(files: Files, id: OperationId, run: WorkRun) {
    let (store, mut failing_since) = (&files.s3().shared().store, None);
    loop {
        let mut step = pin!(next_step(&files, id));
        let result = loop {
            match timeout(HEARTBEAT_INTERVAL, &mut step).await {
                Ok(result) => break result,
                Err(_) => {
                    let heartbeat =
                        OperationChange::Claim { node: store.own_node(), updated: Timestamp::default() };
                    // The step must go on meanwhile, because the heartbeat may wait for one of its commands.
                    tokio::select! {
                        biased;
                        result = &mut step => break result,
                        _ = change(store, id, heartbeat) => {}
                    }
                }
            }
        };
        let reason = match result {
            Ok(false) => return,
            Ok(true) => {
                run.count("operation_step");
                failing_since = None;
                continue;
            }
            Err(Interruption::Stop(reason, failure)) => {
                tracing::info!(%id, ?reason, ?failure, "an operation on files stops");
                Some(reason)
            }
            // The operation was stopped during the step.
            Err(Interruption::Retry(Failure::Store(StoreError::Rejected(Rejection::OutOfTurn)))) => continue,
            Err(Interruption::Retry(failure)) => {
                run.note_failure(format!("operation {id}: {failure:?}"));
                (failing_since.get_or_insert_with(Instant::now).elapsed() >= FAILURE_TIMEOUT)
                    .then_some(StopReason::Failed)
            }
        };
        match reason {
            Some(reason) if change(store, id, OperationChange::Stop(reason)).await.is_ok() => {}
            _ => sleep(RETRY_DELAY).await,
        }
    }
}

/// Returns false if there is nothing more to do for this node.
async fn next_step(files: &Files, id: OperationId) -> Result<bool, Interruption> {
    let (shared, retry) = (files.s3().shared(), |error: StoreError| Interruption::Retry(error.into()));
    let fresh = shared.store.fresh(Instant::now() + COMMAND_TIMEOUT).await.map_err(retry)?;
    let found = fresh.read_accounts(move |accounts| {
        let Some((found, grant)) = operation(accounts.view, id)?.zip(grant(accounts.view, id)?) else {
            return Ok(None);
        };
        Ok(Some((entries(accounts.view, id, found.position.page)?.0, found, grant)))
    });
    let is_due = |found: &Operation| found.state == State::Running && found.node == shared.store.own_node();
    let Some((entries, Operation { task, position, .. }, grant)) =
        found.await.map_err(retry)?.filter(|(_, found, _)| is_due(found))
    else {
        return Ok(false);
    };
    let client = Client::stored(&grant.requester).map_err(retry)?;
    let uses_trash = task.undoes.is_some() || matches!(task.action, Action::Restore { .. });
    let Some(call) = client.resume(shared, uses_trash).await? else {
        return Err(Interruption::Stop(StopReason::Revoked, ErrorCode::AccessDenied.into()));
    };
    let work = Work {
        files,
        id: Some(id),
        task: &task,
        entries: &entries,
        position: position.clone(),
        readers: grant.readers.as_deref(),
    };
    let Progress { next, renamed, skips } = match Box::pin(work.run(&call)).await {
        // The client of a protocol is waiting for the error, and has retries of its own.
        Err(Interruption::Retry(failure))
            if task.via != Via::Api && code_of(&failure) != ErrorCode::SlowDown =>
        {
            return Err(Interruption::Stop(StopReason::Failed, failure));
        }
        result => result?,
    };
    if files.may_record_step().await {
        let advance = OperationChange::Advance { from: position, to: next, renamed, skips };
        change(&shared.store, id, advance).await.map_err(retry)?;
    }
    Ok(true)
}
