//! Lists who has changed what in a bucket. There is no log of events: this merges the records of operations, the trash,
//! the newest versions and the shares.

use std::collections::{BTreeMap, BinaryHeap};

use bytes::Bytes;
use mucura_identity::trash::{RemovedVersion, TrashGrant};
use mucura_identity::{AccountError, Accounts, shares};
use mucura_metadata::accounts::Audience;
use mucura_metadata::operations::{Action, Index, Operation, is_marked, latest};
use mucura_metadata::{ListQuery, VersionRecord};
use mucura_s3::front_end::{Bucket, Call, Failure, Granted, text, writer};
use mucura_s3_wire::ErrorCode;
use mucura_types::{Timestamp, UserId};

use crate::facts::grant_tree;
use crate::files::{Files, PAGE_OBJECTS};
use crate::operation::trash_grant;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;
/// How far back the list goes.
const ACTIVITY_DAYS: u64 = 30;
const OPERATIONS_MAX: usize = 200;
const EVENTS_MAX: usize = 200;
/// The most entries of the trash that a request reads, and the most versions.
const ROWS_MAX: usize = 5000;
/// Changes of one kind by one user in one top-level folder are one event, unless they are further apart than this.
const PAUSE_MS: u64 = 2 * MINUTE_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    Written,
    Renamed,
    Deleted,
    Shared(UserId),
    Linked,
}

/// Changes that were not part of an operation.
pub struct Event {
    /// The time of the last change.
    pub time: Timestamp,
    pub user: Option<UserId>,
    pub kind: EventKind,
    /// The key of a single file, or the innermost folder that holds all the files.
    pub path: String,
    pub files: u64,
}

#[derive(Default)]
pub struct Activity {
    pub operations: Vec<Operation>,
    /// The newest first.
    pub events: Vec<Event>,
    /// Whether some changes of the period were not read.
    pub is_partial: bool,
}

fn event(time: Timestamp, user: Option<UserId>, kind: EventKind, key: &Bytes) -> Event {
    Event { time, user, kind, path: text(key), files: (!key.ends_with(b"/")).into() }
}

/// The innermost folder that holds both paths.
fn common_folder<'a>(one: &'a str, other: &str) -> &'a str {
    let ends = one.rmatch_indices('/').map(|(slash, _)| &one[..=slash]);
    ends.into_iter().find(|folder| other.starts_with(folder)).unwrap_or_default()
}

fn grouped(mut single: Vec<Event>) -> Vec<Event> {
    single.sort_by_key(|event| event.time);
    let (mut groups, mut open) = (Vec::<Event>::new(), BTreeMap::new());
    for event in single {
        let top = event.path.split_once('/').unwrap_or_default().0.to_owned();
        let index = open.entry((event.user, event.kind, top)).or_insert(groups.len());
        match groups.get_mut(*index).filter(|group| event.time.since_ms(group.time) <= PAUSE_MS) {
            Some(group) if group.path == event.path => group.time = event.time,
            Some(group) => {
                group.path = common_folder(&group.path, &event.path).to_owned();
                (group.time, group.files) = (event.time, group.files + event.files);
            }
            None => {
                *index = groups.len();
                groups.push(event);
            }
        }
    }
    groups
}

/// The deletions outside operations, day by day backwards. Of a busy minute it reads one page.
fn deletions(accounts: &Accounts<'_>, grant: &TrashGrant) -> Result<(Vec<Event>, bool), AccountError> {
    let (mut events, mut read, mut is_partial) = (Vec::new(), 0, false);
    let mut end = Timestamp(u64::MAX);
    for ago in
        [10 * MINUTE_MS, 60 * MINUTE_MS].into_iter().chain((1..=ACTIVITY_DAYS).map(|days| days * DAY_MS))
    {
        let start = Timestamp(accounts.now.0.saturating_sub(ago));
        let mut next = Some(start);
        while let Some(from) = next.take().filter(|from| *from < end) {
            if read >= ROWS_MAX {
                return Ok((events, true));
            }
            let page = grant.removed_within(accounts, from..end, PAGE_OBJECTS)?;
            next = page.get(PAGE_OBJECTS - 1).map(|last| Timestamp(last.removed.0.saturating_add(MINUTE_MS)));
            (read, is_partial) = (read + page.len(), is_partial || next.is_some());
            for RemovedVersion { key, removed, remover, is_replaced } in page {
                if !is_replaced && remover.is_none_or(|it| it.operation.is_none()) {
                    events.push(event(removed, remover.map(|it| it.user), EventKind::Deleted, &key));
                }
            }
        }
        end = start;
    }
    Ok((events, is_partial))
}

impl Activity {
    fn event_of(&self, key: &Bytes, version: &VersionRecord, since: Timestamp) -> Option<Event> {
        let (written, arrived) = (version.summary.modified, version.arrived());
        let moves_then =
            |it: &Operation| it.task.action == Action::Move && (it.started..=it.updated).contains(&arrived);
        if arrived > written && !self.operations.iter().any(moves_then) {
            return (arrived >= since).then(|| event(arrived, None, EventKind::Renamed, key));
        }
        let is_upload = written >= since && !is_marked(version) && !key.ends_with(b"/");
        is_upload.then(|| event(written, Some(writer::of(version)), EventKind::Written, key))
    }

    /// Finds the recent versions, in the folders that have changed last.
    async fn add_versions(
        &mut self,
        call: &Call<'_>,
        tree: &Granted<Bucket>,
        since: Timestamp,
    ) -> Result<(), Failure> {
        let (mut folders, mut read) = (BinaryHeap::from([(Timestamp(u64::MAX), Bytes::new())]), 0);
        while let Some((_, prefix)) = folders.pop() {
            if read >= ROWS_MAX {
                self.is_partial = true;
                break;
            }
            let fresh = call.fresh.fork(call.deadline());
            let query = ListQuery { prefix, delimiter: "/".into(), after: Bytes::new(), max: PAGE_OBJECTS };
            let page = tree.files(&fresh, query).await?;
            read += 1 + page.objects.len() + page.common_prefixes.len();
            self.is_partial |= page.truncated;
            let events = Vec::from_iter(
                page.objects.iter().filter_map(|it| self.event_of(&it.key, &it.summary, since)),
            );
            self.events.extend(events);
            let records = tree.folders(&fresh, page.common_prefixes.clone()).await?;
            let changed =
                records.into_iter().map(|folder| folder.map_or(since, |folder| folder.record.changed));
            folders.extend(changed.zip(page.common_prefixes).filter(|(changed, _)| *changed >= since));
        }
        Ok(())
    }
}

impl Files {
    /// The caller needs the same permission as for the bucket's trash.
    pub async fn activity(&self, call: &Call<'_>, bucket: &str) -> Result<Activity, Failure> {
        let grant = trash_grant(call, bucket, "").await?;
        let _permit = self.tree_permit(call).await?;
        let tree = grant_tree(call, bucket, "").await?.ok_or(ErrorCode::AccessDenied)?;
        let (id, owner) = (tree.record.id, tree.record.owner);
        let since = Timestamp(call.shared.accounts.now().0.saturating_sub(ACTIVITY_DAYS * DAY_MS));
        let read = call.fresh.read_accounts(move |accounts| {
            let (operations, (events, is_partial)) =
                (latest(accounts.view, Index::Bucket(id), OPERATIONS_MAX)?, deletions(accounts, &grant)?);
            let is_partial = is_partial || operations.len() == OPERATIONS_MAX;
            Ok((Activity { operations, events, is_partial }, shares::of_owner(accounts, owner)?))
        });
        let (mut activity, shares) = read.await?;
        activity.add_versions(call, &tree, since).await?;
        activity.events = grouped(activity.events);
        for share in
            shares.into_iter().map(|known| known.share).filter(|it| it.bucket == id && it.created >= since)
        {
            let kind = if let Audience::Account { id, .. } = share.audience {
                EventKind::Shared(id)
            } else {
                EventKind::Linked
            };
            activity.events.push(Event {
                time: share.created,
                user: Some(share.maker),
                kind,
                path: share.path,
                files: 0,
            });
        }
        activity.events.sort_by_key(|event| std::cmp::Reverse(event.time));
        activity.is_partial |= activity.events.len() > EVENTS_MAX;
        activity.events.truncate(EVENTS_MAX);
        Ok(activity)
    }
}
