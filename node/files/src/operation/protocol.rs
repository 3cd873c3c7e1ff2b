//! Runs the folder operations of network drives and sync clients, which confirm no plan and wait for the result.

use std::time::Duration;

use mucura_metadata::operations::{
    Action, Entry, Operation, Skip, SkipReason, Spares, State, StopReason, Task, Total, Via,
};
use mucura_metadata::usage::Amount;
use mucura_s3::front_end::{BodyFacts, Call, Failure, asks_for_copy, destination_exists};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::StoreError;
use mucura_types::HybridTime;
use tokio::time::{Instant, sleep};

use super::control::{Admission, admission};
use super::plan::{Plan, finish};
use super::survey::{Survey, authorise_entry};
use super::walk::Walk;
use crate::files::Files;
use crate::path::{Path, invalid};

/// How long a request waits for operations that overlap its own, and then for its own.
const OVERLAP_TIMEOUT: Duration = Duration::from_secs(60);
const RESULT_TIMEOUT: Duration = Duration::from_secs(3600);
const OVERLAP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An operation on one folder.
pub(crate) struct FolderTask<'a> {
    pub(crate) action: Action,
    pub(crate) from: &'a Path,
    /// `None` for a deletion.
    pub(crate) to: Option<&'a Path>,
}

impl FolderTask<'_> {
    fn entry(&self) -> Entry {
        Entry { from: self.from.prefix(), to: self.to.map(Path::prefix).unwrap_or_default(), replaces: false }
    }

    async fn walk<'c>(&self, call: &'c Call<'c>) -> Result<Walk<'c>, Failure> {
        Walk::between(call, self.action, None, [&self.from.bucket, &self.to.unwrap_or(self.from).bucket])
            .await
    }

    /// Checks the permissions for the folder and its first file.
    pub(crate) async fn authorise(&self, call: &Call<'_>) -> Result<(), Failure> {
        let (walk, entry) = (self.walk(call).await?, self.entry());
        authorise_entry(&walk, &entry, walk.list(&entry, "", 1).await?.0.first()).await
    }

    /// Checks the permissions for all files, and adds up what their copies would take in an empty destination.
    pub(crate) async fn amount(&self, files: &Files, call: &Call<'_>) -> Result<Amount, Failure> {
        let _permit = files.tree_permit(call).await?;
        let Total { files, bytes, .. } =
            Survey::of_folder(&self.walk(call).await?, self.entry()).await?.total;
        Ok(Amount { bytes, objects: files })
    }

    async fn plan(&self, files: &Files, call: &Call<'_>) -> Result<Plan, Failure> {
        let (_permit, walk) = (files.tree_permit(call).await?, self.walk(call).await?);
        let mut plan = finish(&walk, Survey::of_folder(&walk, self.entry()).await?).await?;
        plan.task.via = Via::of_protocol(call.incoming.options.decides_locally);
        match plan.skips.first.iter().find(|skip| skip.reason == SkipReason::CustomerKey) {
            Some(skip) => Err(failure_of(skip)),
            None => Ok(plan),
        }
    }

    /// Waits until no running operation overlaps this one. Returns true if that was the same, as when a client repeats
    /// its request, and it has succeeded.
    pub(crate) async fn join(&self, files: &Files, call: &Call<'_>) -> Result<bool, Failure> {
        let (Walk { source, destination, .. }, end) =
            (self.walk(call).await?, Instant::now() + OVERLAP_TIMEOUT);
        let (source, destination, total) = (source.record.id, destination.record.id, Total::default());
        let (action, author, via, first) = (self.action, call.user, Via::Drive, self.entry());
        let task = Task {
            action,
            author,
            via,
            source,
            destination,
            first,
            entries: 1,
            pages: 1,
            total,
            undoes: None,
        };
        loop {
            match admission(call, task.clone(), vec![self.entry()]).await?.0 {
                Admission::Free => return Ok(false),
                Admission::Running(same) => {
                    return result_of(&files.await_operation(call, same.id, RESULT_TIMEOUT).await?)
                        .map(|()| true);
                }
                Admission::Refused(failure) if Instant::now() >= end => return Err(failure),
                Admission::Refused(_) => sleep(OVERLAP_POLL_INTERVAL).await,
            }
        }
    }

    pub(crate) async fn perform(&self, files: &Files, call: &Call<'_>) -> Result<(), Failure> {
        let call = &call.refreshed(BodyFacts::None).await?;
        let plan = Box::pin(self.plan(files, call)).await?;
        // The record cannot hold a customer's key, and must belong to somebody who can look it up.
        let may_record = call.principal().is_some() && !call.is_link_visitor() && !asks_for_copy(call);
        match Box::pin(files.begin(call, plan, (false, may_record))).await? {
            (started, true) => result_of(&files.await_operation(call, started.id, RESULT_TIMEOUT).await?),
            (done, false) => result_of(&done),
        }
    }
}

fn failure_of(Skip { key, reason }: &Skip) -> Failure {
    let error = |code, what: &str| S3Error::with_message(code, format!("{key} {what}.")).into();
    match reason {
        SkipReason::NameTaken => destination_exists(),
        SkipReason::Changed => error(ErrorCode::PreconditionFailed, "was changed meanwhile, and is kept"),
        SkipReason::Denied | SkipReason::NewReaders => {
            error(ErrorCode::AccessDenied, "is denied or locked, and is kept")
        }
        SkipReason::Unreadable => {
            error(ErrorCode::ServiceUnavailable, "cannot be read at this site now, and is kept")
        }
        SkipReason::CustomerKey => {
            invalid(format!("{key} is encrypted with a customer's key. Send that key with the request."))
        }
        SkipReason::Rejected => {
            error(ErrorCode::InvalidRequest, "cannot be stored at the destination, and is kept")
        }
    }
}

fn result_of(operation: &Operation) -> Result<(), Failure> {
    let unavailable = |reason: &str| {
        StoreError::Unavailable { reason: format!("operation {} {reason}", operation.id) }.into()
    };
    match operation.state {
        State::Done => operation.skips.first.first().map_or(Ok(()), |skip| Err(failure_of(skip))),
        State::Preparing(_) | State::Running => {
            Err(unavailable("is still running, and completes in the background"))
        }
        State::Stopped(StopReason::Failed) => Err(unavailable("has failed")),
        State::Stopped(StopReason::Quota) => Err(S3Error::with_message(
            ErrorCode::QuotaExceeded,
            "Quota exceeded: the rest of the folder does not fit.",
        )
        .into()),
        State::Stopped(StopReason::Requested) => {
            Err(S3Error::with_message(ErrorCode::OperationAborted, "A user has stopped the operation.")
                .into())
        }
        State::Stopped(StopReason::Revoked | StopReason::Denied | StopReason::NewReaders) => {
            Err(ErrorCode::AccessDenied.into())
        }
    }
}

impl Files {
    /// Deletes a folder, after checking the permissions for all its files. With `spares_unseen`, the files stay that
    /// [`crate::is_spared`] names.
    pub async fn delete_tree(
        &self,
        call: &Call<'_>,
        path: &Path,
        spares_unseen: bool,
    ) -> Result<(), Failure> {
        let spares = if spares_unseen {
            Spares::Unseen { known_through: path.known_through }
        } else {
            Spares::Nothing
        };
        let task = FolderTask {
            action: Action::Delete { through: HybridTime(u64::MAX), spares },
            from: path,
            to: None,
        };
        if task.join(self, call).await? { Ok(()) } else { task.perform(self, call).await }
    }
}
