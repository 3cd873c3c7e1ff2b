//! Starts, stops and looks up operations.

use std::mem::discriminant;
use std::time::Duration;

use bytes::Bytes;
use mucura_identity::buckets::acts_for;
use mucura_identity::{Principal, ROOT_USER};
use mucura_metadata::operations::{
    Action, Entry, EntryPage, Operation, OperationGrant, OperationId, PAGE_BYTES_MAX, PAGES_MAX, Position,
    READERS_MAX, Skips, State, StopReason, Task, Total, Via, operation,
};
use mucura_metadata::{ExecuteError, OperationChange, Rejection, View, bucket_by_id};
use mucura_s3::front_end::{BodyFacts, Call, Failure};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::StoreError;
use mucura_types::{GroupRole, Timestamp};
use tokio::time::{Instant, sleep};

use super::overlap::rivals;
use super::plan::{Plan, Request, seen_through};
use super::step::{Interruption, Work};
use crate::facts::facts_of;
use crate::files::Files;
use crate::path::{denied, invalid};
use crate::requester::StoredRequester;

/// The most running operations of one user.
const RUNNING_OF_USER_MAX: usize = 20;
/// The encoded size of an entry without its paths, at most.
const ENTRY_OVERHEAD: usize = 5;
const FIRST_POLL_DELAY: Duration = Duration::from_millis(10);
const POLL_DELAY_MAX: Duration = Duration::from_millis(250);

/// What a caller may know of an operation, and do with it.
#[derive(Clone, Copy)]
pub struct Rights {
    pub sees_source: bool,
    pub sees_destination: bool,
    pub may_stop: bool,
    pub may_resume: bool,
    pub may_undo: bool,
}

impl Rights {
    /// `None` if the caller may not know of the operation.
    pub fn of(
        view: &dyn View,
        caller: &Principal,
        operation: &Operation,
    ) -> Result<Option<Self>, ExecuteError> {
        let Operation { task, state, undone_by, .. } = operation;
        let (source, destination) = (bucket_by_id(view, task.source)?, bucket_by_id(view, task.destination)?);
        let owners = [source, destination].map(|bucket| bucket.map(|bucket| bucket.owner));
        let has = |role| {
            owners.map(|owner| {
                caller.user == ROOT_USER || owner.is_some_and(|owner| acts_for(caller, owner, role))
            })
        };
        let (is_author, [writes_source, writes_destination], manages) =
            (task.author == caller.user, has(GroupRole::Writer), has(GroupRole::Manager));
        let controls = is_author || manages == [true; 2];
        let is_reversible = match task.action {
            Action::Move | Action::Copy => true,
            Action::Delete { .. } => writes_source,
            Action::Restore { .. } => false,
        };
        let is_visible = is_author || writes_destination || (writes_source && task.action == Action::Move);
        Ok(is_visible.then_some(Self {
            sees_source: is_author || writes_source,
            sees_destination: is_author || writes_destination,
            may_stop: *state == State::Running && (is_author || manages.contains(&true)),
            may_resume: controls && matches!(state, State::Stopped(_)) && undone_by.is_none(),
            may_undo: controls
                && is_reversible
                && task.undoes.is_none()
                && matches!(state, State::Stopped(_) | State::Done),
        }))
    }
}

fn aborted(reason: &'static str, message: impl Into<String>) -> Failure {
    S3Error::with_message(ErrorCode::OperationAborted, message.into()).because(reason, "").into()
}

fn into_pages(entries: Vec<Entry>) -> Result<Vec<EntryPage>, Failure> {
    let (mut pages, mut page, mut bytes) = (Vec::new(), Vec::new(), 0);
    for entry in entries {
        let size = entry.from.len() + entry.to.len() + ENTRY_OVERHEAD;
        if bytes + size > PAGE_BYTES_MAX {
            pages.push(EntryPage(std::mem::take(&mut page)));
            bytes = 0;
        }
        bytes += size;
        page.push(entry);
    }
    pages.push(EntryPage(page));
    match pages.len() <= PAGES_MAX as usize {
        true => Ok(pages),
        false => Err(invalid(
            "The names of the selected files have more than 4.6 MiB. Select their folder instead.",
        )),
    }
}

/// Whether the second task comes from a repetition of the first one's request.
fn is_repeated(first: &Task, second: &Task) -> bool {
    let request = |task: &Task| {
        (discriminant(&task.action), task.author, task.source, task.destination, task.entries, task.undoes)
    };
    request(first) == request(second)
        && (&first.first.from, &first.first.to) == (&second.first.from, &second.first.to)
}

/// Whether an operation can begin now.
pub(super) enum Admission {
    Free,
    /// The same request has started it already.
    Running(Box<Operation>),
    Refused(Failure),
}

/// Also gives the task and the entries back.
pub(super) async fn admission(
    call: &Call<'_>,
    task: Task,
    entries: Vec<Entry>,
) -> Result<(Admission, Task, Vec<Entry>), Failure> {
    let fresh = call.incoming.fresh().await?;
    let checked =
        fresh.read_accounts(move |accounts| Ok((rivals(accounts.view, &task, &entries)?, task, entries)));
    let ((running, rival), task, entries) = checked.await?;
    let admission = match rival {
        Some(rival) if is_repeated(&rival.task, &task) => Admission::Running(Box::new(rival)),
        Some(_) => Admission::Refused(aborted(
            "OperationInProgress",
            "Another operation is working on these files. Wait for it, or stop it.",
        )),
        None if running >= RUNNING_OF_USER_MAX => Admission::Refused(aborted(
            "TooManyOperations",
            format!("You have {RUNNING_OF_USER_MAX} running operations. Wait for one of them."),
        )),
        None => Admission::Free,
    };
    Ok((admission, task, entries))
}

fn new_id(call: &Call<'_>) -> Result<OperationId, Failure> {
    let (runtime, mut random) = (&call.shared.runtime, [0; 4]);
    runtime.entropy.fill(&mut random).map_err(|error| StoreError::Internal { detail: error.to_string() })?;
    Ok(OperationId::new(Timestamp(runtime.clock.now_ms()), u32::from_le_bytes(random)))
}

/// The grant of a plan. Without consent, nothing is replaced and no restored file gets new readers.
fn grant_of(call: &Call<'_>, plan: &mut Plan, has_consent: bool) -> OperationGrant {
    if !has_consent && plan.task.undoes.is_none() {
        plan.entries.iter_mut().for_each(|entry| entry.replaces = false);
    }
    let readers = plan.access.gains.hashes();
    let is_restore = matches!(plan.task.action, Action::Restore { .. });
    let is_confirmed = has_consent && readers.len() <= READERS_MAX && (!is_restore || plan.opened > 0);
    OperationGrant { requester: StoredRequester::of(call).encode(), readers: is_confirmed.then_some(readers) }
}

impl Files {
    /// Plans a request again and starts it. With `consent`, it fails if the effects differ from those of that plan.
    /// An operation without a record is complete when this returns.
    pub async fn start_operation(
        &self,
        call: &Call<'_>,
        request: Request,
        consent: Option<&str>,
    ) -> Result<(Operation, bool), Failure> {
        let plan = Box::pin(self.plan(call, request, consent.and_then(seen_through))).await?;
        if consent.is_some_and(|consent| consent != plan.consent()) {
            return Err(aborted(
                "PlanChanged",
                "The effects have changed since the plan was made. Look at the new plan.",
            ));
        }
        self.begin(call, plan, (consent.is_some(), true)).await
    }

    /// Also returns whether the operation has a record.
    pub(super) async fn begin(
        &self,
        call: &Call<'_>,
        mut plan: Plan,
        (has_consent, may_record): (bool, bool),
    ) -> Result<(Operation, bool), Failure> {
        let (grant, store, id) = (
            grant_of(call, &mut plan, has_consent),
            call.store(),
            plan.resumes.map_or_else(|| new_id(call), Ok)?,
        );
        let Plan { task, entries, resumes, .. } = plan;
        let (task, entries) = match admission(call, task, entries).await? {
            (Admission::Free, task, entries) => (task, entries),
            (Admission::Running(same), ..) => return Ok((*same, true)),
            (Admission::Refused(failure), ..) => return Err(failure),
        };
        let pages = into_pages(entries)?;
        let task = Task { pages: u32::try_from(pages.len()).unwrap_or(u32::MAX), ..task };
        if !may_record || !call.fresh.records_operations().await? {
            return Ok((self.run_in_request(call, (id, task), &pages, &grant).await?, false));
        }
        let started = match resumes {
            Some(_) => {
                store
                    .change_operation(
                        id,
                        OperationChange::Resume { node: store.own_node(), grant },
                        call.deadline(),
                    )
                    .await
            }
            None => store.begin_operation((id, task), grant, pages, None, call.deadline()).await,
        };
        match started {
            Err(StoreError::Rejected(Rejection::OutOfTurn)) => Err(ErrorCode::SlowDown.into()),
            started => Ok((started.map(|()| self.operation(call, id))?.await?.0, true)),
        }
    }

    async fn run_in_request(
        &self,
        call: &Call<'_>,
        (id, task): (OperationId, Task),
        pages: &[EntryPage],
        grant: &OperationGrant,
    ) -> Result<Operation, Failure> {
        let (started, mut skips, mut next) =
            (call.shared.accounts.now(), Skips::default(), Some(Position::default()));
        while let Some(position) = next {
            let entries = pages.get(position.page as usize).map_or(&[][..], |page| &page.0);
            let work = Work {
                files: self,
                id: None,
                task: &task,
                entries,
                position,
                readers: grant.readers.as_deref(),
            };
            let progress = match Box::pin(work.run(&call.refreshed(BodyFacts::None).await?)).await {
                Ok(progress) => progress,
                Err(Interruption::Stop(_, failure) | Interruption::Retry(failure)) => return Err(failure),
            };
            skips.append(&progress.skips);
            next = progress.next;
        }
        let (updated, node, position) =
            (call.shared.accounts.now(), call.store().own_node(), Position::default());
        let (files, bytes) = (task.total.files, task.total.bytes);
        Ok(Operation {
            id,
            task,
            state: State::Done,
            started,
            updated,
            node,
            position,
            files,
            bytes,
            skips,
            undone_by: None,
        })
    }

    /// Records a folder rename that a network drive or a sync client has made, so that it has an author and an undo.
    pub(crate) async fn record_rename(
        &self,
        call: &Call<'_>,
        bucket: &str,
        [from, to]: [String; 2],
        since: Timestamp,
    ) -> Result<(), Failure> {
        let call = &call.refreshed(BodyFacts::None).await?;
        let (Some(record), true) = (call.fresh.bucket(bucket).await?, call.fresh.records_operations().await?)
        else {
            return Ok(());
        };
        let facts = facts_of(call, bucket, &to).await?.unwrap_or_default();
        let total = Total {
            files: facts.files.unwrap_or(0),
            bytes: facts.bytes.unwrap_or(0),
            is_partial: facts.files.is_none(),
        };
        let (first, source, author) = (Entry { from, to, replaces: false }, record.id, call.user);
        let (grant, pages) =
            (OperationGrant { requester: Bytes::new(), readers: None }, vec![EntryPage(vec![first.clone()])]);
        let task = Task {
            action: Action::Move,
            author,
            via: Via::of_protocol(call.incoming.options.decides_locally),
            source,
            destination: source,
            first,
            entries: 1,
            pages: 1,
            total,
            undoes: None,
        };
        Ok(call
            .store()
            .begin_operation((new_id(call)?, task), grant, pages, Some(since), call.deadline())
            .await?)
    }

    /// Looks up the present state of an operation that the caller may know of.
    pub async fn operation(&self, call: &Call<'_>, id: OperationId) -> Result<(Operation, Rights), Failure> {
        let (caller, fresh) =
            (call.principal().ok_or(ErrorCode::AccessDenied)?.clone(), call.incoming.fresh().await?);
        let found = fresh.read_accounts(move |accounts| {
            let Some(found) = operation(accounts.view, id)? else { return Ok(None) };
            Ok(Rights::of(accounts.view, &caller, &found)?.map(|rights| (found, rights)))
        });
        let missing = || {
            S3Error::with_message(
                ErrorCode::NoSuchKey,
                format!("There is no operation {id} that you may see."),
            )
            .because("NoSuchOperation", "")
        };
        Ok(found.await?.ok_or_else(missing)?)
    }

    /// Waits until the operation has ended or stopped, but no longer than this.
    pub async fn await_operation(
        &self,
        call: &Call<'_>,
        id: OperationId,
        limit: Duration,
    ) -> Result<Operation, Failure> {
        let (end, mut delay) = (Instant::now() + limit, FIRST_POLL_DELAY);
        loop {
            let (found, _) = self.operation(call, id).await?;
            if found.state != State::Running || Instant::now() >= end {
                return Ok(found);
            }
            sleep(delay).await;
            delay = POLL_DELAY_MAX.min(delay * 3 / 2);
        }
    }

    /// No file changes after this has returned, except in a folder that is being renamed as a whole.
    pub async fn stop_operation(&self, call: &Call<'_>, id: OperationId) -> Result<Operation, Failure> {
        let (found, rights) = self.operation(call, id).await?;
        if found.state == State::Running && !rights.may_stop {
            return Err(denied("Access Denied: only its author or a manager can stop an operation."));
        }
        if rights.may_stop {
            match call
                .store()
                .change_operation(id, OperationChange::Stop(StopReason::Requested), call.deadline())
                .await
            {
                Ok(()) | Err(StoreError::Rejected(Rejection::OutOfTurn)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(self.operation(call, id).await?.0)
    }
}
