//! Describes operations on files, their plans, and the activity of a bucket.

use mucura_admin_api::self_service::files::{
    self as api, BucketActivity, FileAction, FileEvent, FileEventKind, FilePlace, OperationPlan,
    OperationState, SkippedFile,
};
use mucura_files::{Activity, Event, EventKind, Plan, Readers, Rights};
use mucura_identity::shares::KnownShare;
use mucura_identity::{AccountError, Accounts, Principal};
use mucura_metadata::accounts::Audience;
use mucura_metadata::bucket_name;
use mucura_metadata::operations::{Action, Operation, Skip, SkipReason, Skips, State, StopReason};

use super::{name_of, owner_name, shares, time};

const REPLACED_NAMED_MAX: usize = 20;

fn action(action: Action) -> FileAction {
    match action {
        Action::Move => FileAction::Move,
        Action::Copy => FileAction::Copy,
        Action::Delete { .. } => FileAction::Delete,
        Action::Restore { .. } => FileAction::Restore,
    }
}

fn skipped_files(skips: &Skips) -> Vec<SkippedFile> {
    let describe = |Skip { key, reason }: &Skip| SkippedFile {
        key: key.clone(),
        reason: match reason {
            SkipReason::NameTaken => api::SkipReason::NameTaken,
            SkipReason::Changed => api::SkipReason::Changed,
            SkipReason::Denied => api::SkipReason::Denied,
            SkipReason::Unreadable => api::SkipReason::Unreadable,
            SkipReason::CustomerKey => api::SkipReason::CustomerKey,
            SkipReason::NewReaders => api::SkipReason::NewReaders,
            SkipReason::Rejected => api::SkipReason::Rejected,
        },
    };
    skips.first.iter().map(describe).collect()
}

fn stop_reason(reason: StopReason) -> api::StopReason {
    match reason {
        StopReason::Requested => api::StopReason::Requested,
        StopReason::Revoked => api::StopReason::Revoked,
        StopReason::Quota => api::StopReason::Quota,
        StopReason::NewReaders => api::StopReason::NewReaders,
        StopReason::Denied => api::StopReason::Denied,
        StopReason::Failed => api::StopReason::Failed,
    }
}

pub(crate) fn plan(accounts: &Accounts<'_>, plan: &Plan) -> Result<OperationPlan, AccountError> {
    let describe = |mut known: Vec<&KnownShare>| {
        known.sort_by_key(|it| (matches!(it.share.audience, Audience::Link { .. }), it.share.created));
        known.into_iter().map(|it| shares::share(accounts, it)).collect::<Result<Vec<_>, _>>()
    };
    let readers = |Readers { user, group, shares, by_link, by_policy, others }: &Readers| {
        let (user, group, shares) = (user.clone(), group.clone(), describe(shares.values().collect())?);
        Ok::<_, AccountError>(api::Readers {
            user,
            group,
            shares,
            by_link: *by_link,
            by_policy: *by_policy,
            others: *others,
        })
    };
    Ok(OperationPlan {
        action: action(plan.task.action),
        files: plan.task.total.files,
        bytes: plan.task.total.bytes,
        truncated: plan.task.total.is_partial,
        gains: readers(&plan.access.gains)?,
        losses: readers(&plan.access.losses)?,
        ending: describe(plan.access.ending.values().collect())?,
        replaced: plan.replaced.len() as u64,
        replaced_keys: plan.replaced.iter().take(REPLACED_NAMED_MAX).cloned().collect(),
        new_readers: plan.opened,
        skipped: plan.skips.count,
        skipped_files: skipped_files(&plan.skips),
        missing: plan.missing,
        carried: plan.carried,
        consent: plan.consent(),
    })
}

/// `None` if the caller may not know of the operation.
pub(crate) fn operation(
    accounts: &Accounts<'_>,
    caller: &Principal,
    found: &Operation,
) -> Result<Option<api::Operation>, AccountError> {
    let Some(rights) = Rights::of(accounts.view, caller, found)? else { return Ok(None) };
    let (task, is_transfer) = (&found.task, matches!(found.task.action, Action::Move | Action::Copy));
    let place = |bucket, key: &String, is_seen: bool| {
        let name = bucket_name(accounts.view, bucket)?.filter(|_| is_seen);
        Ok::<_, AccountError>(name.map(|bucket| FilePlace { bucket, key: key.clone() }))
    };
    let (state, reason) = match found.state {
        State::Preparing(_) | State::Running => (OperationState::Running, None),
        State::Stopped(reason) => (OperationState::Stopped, Some(stop_reason(reason))),
        State::Done => (OperationState::Done, None),
    };
    let total = Some(task.total).filter(|total| !total.is_partial);
    Ok(Some(api::Operation {
        id: Some(found.id.to_string()),
        action: action(task.action),
        author: owner_name(accounts, task.author)?,
        from: place(task.source, &task.first.from, rights.sees_source)?,
        to: place(task.destination, &task.first.to, is_transfer && rights.sees_destination)?,
        paths: task.entries,
        state,
        stop_reason: reason,
        started: time(found.started),
        updated: time(found.updated),
        files: found.files,
        bytes: found.bytes,
        total_files: total.map(|total| total.files),
        total_bytes: total.map(|total| total.bytes),
        skipped: found.skips.count,
        skipped_files: if rights.sees_source { skipped_files(&found.skips) } else { Vec::new() },
        undoes: task.undoes.map(|undone| undone.id.to_string()),
        undone_by: found.undone_by.map(|id| id.to_string()),
        can_stop: rights.may_stop,
        can_resume: rights.may_resume,
        can_undo: rights.may_undo,
    }))
}

pub(crate) fn operations(
    accounts: &Accounts<'_>,
    caller: &Principal,
    found: &[Operation],
) -> Result<Vec<api::Operation>, AccountError> {
    found.iter().filter_map(|it| operation(accounts, caller, it).transpose()).collect()
}

pub(crate) fn activity(
    accounts: &Accounts<'_>,
    caller: &Principal,
    found: Activity,
) -> Result<BucketActivity, AccountError> {
    let mut events = Vec::new();
    for Event { time: at, user, kind, path, files } in found.events {
        let (kind, recipient) = match kind {
            EventKind::Written => (FileEventKind::Written, None),
            EventKind::Renamed => (FileEventKind::Renamed, None),
            EventKind::Deleted => (FileEventKind::Deleted, None),
            EventKind::Shared(recipient) => (FileEventKind::Shared, Some(recipient)),
            EventKind::Linked => (FileEventKind::Linked, None),
        };
        let (user, recipient) = (name_of(accounts, user)?, name_of(accounts, recipient)?);
        events.push(FileEvent { time: time(at), user, kind, path, files, recipient });
    }
    Ok(BucketActivity {
        operations: operations(accounts, caller, &found.operations)?,
        events,
        truncated: found.is_partial,
    })
}
