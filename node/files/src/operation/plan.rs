//! Works out what a request would do, and refuses it if a permission or a quota is missing. It changes nothing.

use md5::{Digest as _, Md5};
use mucura_metadata::operations::{
    Action, Entry, Operation, OperationId, RestoreScope, Skips, Spares, State, Task, Total, Undone, Via,
    entries,
};
use mucura_metadata::usage::Amount;
use mucura_s3::front_end::{Call, Failure};
use mucura_s3_wire::request::check_key;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::{HybridTime, Timestamp};

use super::survey::Survey;
use super::walk::{Walk, is_folder};
use crate::files::Files;
use crate::path::invalid;
use crate::readers::AccessChange;

/// The most files and folders that one request can name. A folder can hold any number.
pub const ENTRIES_MAX: usize = 100_000;

pub enum Request {
    /// A copy takes another name if its own is taken.
    Transfer {
        is_move: bool,
        buckets: [String; 2],
        entries: Vec<[String; 2]>,
    },
    Delete {
        bucket: String,
        paths: Vec<String>,
    },
    Restore {
        bucket: String,
        paths: Vec<String>,
        since: Timestamp,
        scope: RestoreScope,
    },
    Undo(OperationId),
    Resume(OperationId),
}

pub struct Plan {
    pub task: Task,
    pub(super) entries: Vec<Entry>,
    pub(super) resumes: Option<OperationId>,
    pub access: AccessChange,
    /// The keys of the files that are replaced if the plan is confirmed.
    pub replaced: Vec<String>,
    pub skips: Skips,
    /// The restored files that would get new readers. They are skipped unless the plan is confirmed.
    pub opened: u64,
    /// In an undo, the files that are no longer where the operation has left them.
    pub missing: u64,
    /// In the undo of a rename, the files that were added to a folder or changed since, and go back with it.
    pub carried: u64,
}

impl Plan {
    /// Identifies the request and its effects, without the counts. For a deletion it also says which versions were seen.
    pub fn consent(&self) -> String {
        let mut hash = Md5::new();
        let Task { source, destination, action, .. } = &self.task;
        let kind = std::mem::discriminant(action);
        hash.update(format!(
            "{:?}",
            (kind, source, destination, self.access.fingerprint(), &self.replaced, self.opened > 0)
        ));
        self.entries.iter().for_each(|entry| hash.update(format!("{:?}", entry.from)));
        let through = if let Action::Delete { through, .. } = action { through.0 } else { 0 };
        format!("{}-{through:x}", hex::encode(&hash.finalize()[..8]))
    }
}

/// The time of the newest version that the plan of a deletion has seen.
pub(super) fn seen_through(consent: &str) -> Option<HybridTime> {
    u64::from_str_radix(consent.split_once('-')?.1, 16).ok().map(HybridTime)
}

/// Sorts the entries, and drops those that lie in another one.
fn normalise(mut entries: Vec<Entry>, allows_root: bool) -> Result<Vec<Entry>, Failure> {
    if !(1..=ENTRIES_MAX).contains(&entries.len()) {
        return Err(invalid(format!("Name between 1 and {ENTRIES_MAX} files and folders.")));
    }
    for entry in entries.iter().filter(|entry| !(allows_root && entry.from.is_empty())) {
        if entry.from.is_empty() {
            return Err(invalid("A path is empty. Name a file or a folder in the bucket."));
        }
        check_key(&entry.from)?;
    }
    entries.sort_by(|a, b| a.from.cmp(&b.from));
    entries.dedup_by(|next, kept| {
        next.from == kept.from || (is_folder(&kept.from) && next.from.starts_with(&kept.from))
    });
    Ok(entries)
}

fn deletion(through: HybridTime) -> Action {
    Action::Delete { through, spares: Spares::Nothing }
}

fn plain(paths: Vec<String>) -> Vec<Entry> {
    paths.into_iter().map(|from| Entry { from, ..Entry::default() }).collect()
}

fn conflict(reason: &'static str, message: &'static str) -> Failure {
    S3Error::with_message(ErrorCode::OperationAborted, message).because(reason, "").into()
}

async fn entries_of(call: &Call<'_>, operation: &Operation) -> Result<Vec<Entry>, Failure> {
    let (id, pages) = (operation.id, operation.task.pages);
    let read = call.fresh.read_accounts(move |accounts| {
        let pages: Result<Vec<_>, _> = (0..pages).map(|number| entries(accounts.view, id, number)).collect();
        Ok(pages?.into_iter().flat_map(|page| page.0).collect())
    });
    Ok(read.await?)
}

impl Files {
    /// `through` replaces the time up to which a deletion takes versions, which is otherwise the present.
    pub async fn plan(
        &self,
        call: &Call<'_>,
        request: Request,
        through: Option<HybridTime>,
    ) -> Result<Plan, Failure> {
        let _permit = self.tree_permit(call).await?;
        let start = async |action, buckets: [&str; 2]| Walk::between(call, action, None, buckets).await;
        match request {
            Request::Transfer { is_move, buckets: [from, to], entries } => {
                let entries =
                    entries.into_iter().map(|[from, to]| Entry { from, to, replaces: false }).collect();
                let walk = start(if is_move { Action::Move } else { Action::Copy }, [&from, &to]).await?;
                complete(&walk, normalise(entries, false)?).await
            }
            Request::Delete { bucket, paths } => {
                let clock = call
                    .fresh
                    .read_accounts(|accounts| Ok(mucura_metadata::site_clock(accounts.view)?))
                    .await?;
                let walk = start(deletion(through.unwrap_or(HybridTime(u64::MAX))), [&bucket; 2]).await?;
                let survey = Survey::of(&walk, normalise(plain(paths), false)?).await?;
                // Another site with a fast clock may have dated a version later than this site's clock.
                let through = through.unwrap_or(clock.last.max(survey.newest));
                finish(&Walk { action: deletion(through), ..walk }, survey).await
            }
            Request::Restore { bucket, paths, since, scope } => {
                let walk = start(Action::Restore { since, scope }, [&bucket; 2]).await?;
                complete(&walk, normalise(plain(paths), scope != RestoreScope::Paths)?).await
            }
            Request::Undo(id) => self.plan_undo(call, id).await,
            Request::Resume(id) => self.plan_resume(call, id).await,
        }
    }

    async fn plan_undo(&self, call: &Call<'_>, id: OperationId) -> Result<Plan, Failure> {
        let (done, rights) = self.operation(call, id).await?;
        if done.state == State::Running {
            return Err(conflict("StillRunning", "The operation is still running. Stop it first."));
        }
        if !rights.may_undo {
            return Err(conflict(
                "CannotUndo",
                "You cannot undo this operation. Only its author or a manager can, and nobody can undo a restore or an undo.",
            ));
        }
        let (Task { source, destination, .. }, mut entries) =
            (done.task.clone(), entries_of(call, &done).await?);
        let (action, source, destination) = match done.task.action {
            Action::Move => (Action::Move, destination, source),
            Action::Copy => (deletion(HybridTime(u64::MAX)), destination, destination),
            _ => (Action::Restore { since: done.started, scope: RestoreScope::Paths }, source, source),
        };
        if matches!(done.task.action, Action::Move | Action::Copy) {
            entries.iter_mut().for_each(|entry| std::mem::swap(&mut entry.from, &mut entry.to));
        }
        let undoes = Some(Undone { id, started: done.started });
        let walk = Walk::of(call, &Task { action, source, destination, undoes, ..done.task }).await?;
        let plan = complete(&walk, entries).await?;
        let found = plan.task.total.files - plan.carried + plan.skips.count;
        Ok(Plan {
            missing: if plan.task.total.is_partial { 0 } else { done.files.saturating_sub(found) },
            ..plan
        })
    }

    async fn plan_resume(&self, call: &Call<'_>, id: OperationId) -> Result<Plan, Failure> {
        let (stopped, rights) = self.operation(call, id).await?;
        if !rights.may_resume {
            return Err(conflict(
                "CannotResume",
                "Only its author or a manager can resume an operation, and only while it is stopped and not undone.",
            ));
        }
        let walk = Walk::of(call, &stopped.task).await?;
        let survey = Survey { entries: entries_of(call, &stopped).await?, ..Survey::default() };
        Ok(Plan { task: stopped.task, resumes: Some(id), ..finish(&walk, survey).await? })
    }
}

async fn complete(walk: &Walk<'_>, entries: Vec<Entry>) -> Result<Plan, Failure> {
    finish(walk, Survey::of(walk, entries).await?).await
}

pub(super) async fn finish(walk: &Walk<'_>, survey: Survey) -> Result<Plan, Failure> {
    let (Walk { call, source, destination, .. }, Total { files, bytes, .. }) = (walk, survey.total);
    for bucket in [destination].into_iter().chain((walk.action == Action::Move).then_some(source)) {
        call.fresh.fork(call.deadline()).check_write(&bucket.record, false).await?;
    }
    // Between the buckets of one owner, each moved file frees the quota for the next.
    let frees_quota =
        source.record.owner == destination.record.owner && (walk.is_rename() || !source.keeps_versions());
    if files > 0 && (walk.action == Action::Copy || (walk.action == Action::Move && !frees_quota)) {
        call.fresh
            .fork(call.deadline())
            .check_copies(&destination.record, Amount { bytes, objects: files })
            .await?;
    }
    let mut access = AccessChange::of(call, walk.action, [source, destination], &survey.entries).await?;
    access.losses.by_policy |= survey.drops_acl;
    let replaced = survey.entries.iter().filter(|entry| entry.replaces && walk.undoes.is_none());
    let task = Task {
        action: walk.action,
        author: call.user,
        via: Via::Api,
        source: source.record.id,
        destination: destination.record.id,
        first: survey.entries.first().cloned().unwrap_or_default(),
        entries: u32::try_from(survey.entries.len()).unwrap_or(u32::MAX),
        pages: 0,
        total: survey.total,
        undoes: walk.undoes,
    };
    let replaced = replaced.map(|entry| entry.to.clone()).collect();
    let Survey { entries, skips, opened, carried, .. } = survey;
    Ok(Plan { task, entries, resumes: None, access, replaced, skips, opened, missing: 0, carried })
}
