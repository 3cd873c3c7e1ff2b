//! The queues in which events wait for their targets.
//!
//! Invariant: an event enters its queues in the command that makes the change, and leaves them only by a
//! command, or when too many wait.

use std::collections::BTreeMap;

use mucura_types::UserId;

use crate::decide::Decided;
use crate::execute::ExecuteError;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{Event, EventTarget, OtherUsers, QueueOfUser, QueueRecord, TargetUsers, WaitingEvents};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;

/// How many events may wait in a queue before some are lost.
const EVENTS_MAX: u64 = 100_000;
/// The most users besides the owner who may be listed for a target.
const USERS_MAX: usize = 100;
/// The most events that one command drops.
const STEP: u64 = 1000;

/// Adds an event to the queue of a target. If the target is a webhook that was removed, it has no queue, and
/// the event is dropped.
///
/// A command adds one event to a queue at most, and each such command takes a number of its own for its change.
/// A new queue begins to count at the number of the next change. So the numbers of a queue stay below that of
/// the next change, and a later queue of the same name does not use them again.
pub(crate) fn append(target: &EventTarget, event: &Event, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let Some(mut queue) = query::queue(rows, target)? else { return Ok(()) };
    let bucket = event.bucket();
    if queue.waiting() >= EVENTS_MAX && !make_room(target, bucket, &mut queue, rows)? {
        queue.lost += 1;
        rows.put(keys::queue(target), &queue);
        return Ok(());
    }
    rows.put(keys::event(target, queue.next), event);
    queue.next += 1;
    rows.put(keys::queue(target), &queue);
    let waiting = query::waiting_of_bucket(rows, target, bucket)?;
    rows.put(keys::waiting_of_bucket(target, bucket), &WaitingEvents(waiting + 1));
    Ok(())
}

/// Decides what is lost when an event comes to a full queue: the oldest event or, if this returns `false`, the new one.
///
/// The buckets that name the target have equal shares of the queue. A bucket with more events than that loses events
/// to others, and never pushes out theirs. While the oldest event belongs to a bucket within its share, a queue may
/// grow to twice its size, so that other buckets within their shares lose nothing either.
fn make_room(
    target: &EventTarget,
    bucket: &str,
    queue: &mut QueueRecord,
    rows: &Overlay<'_>,
) -> Result<bool, ExecuteError> {
    let share = EVENTS_MAX / queue.buckets.max(1);
    let may_grow =
        query::waiting_of_bucket(rows, target, bucket)? < share && queue.waiting() < 2 * EVENTS_MAX;
    let oldest = query::events(rows, target, queue.first, 1)?;
    let oldest_may_go = match oldest.first().map(|(_, event)| event.bucket()) {
        Some(other) if other != bucket => query::waiting_of_bucket(rows, target, other)? > share,
        _ => !may_grow,
    };
    if oldest_may_go {
        remove_first(target, queue, 1, rows)?;
        queue.lost += 1;
        return Ok(true);
    }
    Ok(may_grow)
}

/// Removes the oldest `count` events of a queue. The caller writes the queue.
fn remove_first(
    target: &EventTarget,
    queue: &mut QueueRecord,
    count: u64,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let end = queue.first + count;
    let most = usize::try_from(count).unwrap_or(usize::MAX);
    let mut removed: BTreeMap<String, u64> = BTreeMap::new();
    for (number, event) in query::events(rows, target, queue.first, most)? {
        if number < end {
            *removed.entry(event.bucket().to_owned()).or_default() += 1;
            rows.delete(keys::event(target, number));
        }
    }
    for (bucket, count) in removed {
        let key = keys::waiting_of_bucket(target, &bucket);
        match query::waiting_of_bucket(rows, target, &bucket)?.saturating_sub(count) {
            0 => rows.delete(key),
            left => rows.put(key, &WaitingEvents(left)),
        }
    }
    queue.first = end;
    Ok(())
}

/// Counts another bucket that names the target, and makes the queue if there is none. It then belongs to `owner`.
pub(super) fn join(
    target: &EventTarget,
    owner: UserId,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let mut queue = match query::queue(rows, target)? {
        Some(queue) => queue,
        None => {
            rows.put(keys::queue_of_user(owner, target.name()), &QueueOfUser);
            new_queue(target, &TargetUsers { owner, others: OtherUsers::Only(Vec::new()) }, stamps, rows)
        }
    };
    queue.buckets += 1;
    rows.put(keys::queue(target), &queue);
    Ok(())
}

/// Counts one bucket less that names the target.
pub(super) fn leave(target: &EventTarget, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if let Some(queue) = query::queue(rows, target)? {
        put_queue(target, QueueRecord { buckets: queue.buckets.saturating_sub(1), ..queue }, rows)?;
    }
    Ok(())
}

/// Writes an empty queue, which counts from the number of the present change.
pub(crate) fn new_queue(
    target: &EventTarget,
    users: &TargetUsers,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> QueueRecord {
    let number = stamps.next_change();
    let queue = QueueRecord { first: number, next: number, lost: 0, buckets: 0 };
    rows.put(keys::queue(target), &queue);
    rows.put(keys::target_users(target), users);
    queue
}

/// Writes a queue. Removes it instead if no bucket names it and nothing waits in it, unless it is that of a
/// webhook.
fn put_queue(target: &EventTarget, queue: QueueRecord, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let needed = queue.buckets > 0 || queue.waiting() > 0 || matches!(target, EventTarget::Webhook(_));
    match needed {
        true => rows.put(keys::queue(target), &queue),
        false => remove_queue(target, rows)?,
    }
    Ok(())
}

/// Removes a queue in which nothing waits.
pub(super) fn remove_queue(target: &EventTarget, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    if let (EventTarget::Queue(name), Some(users)) = (target, query::target_users(rows, target)?) {
        rows.delete(keys::queue_of_user(users.owner, name));
    }
    rows.delete(keys::target_users(target));
    rows.delete(keys::queue(target));
    Ok(())
}

/// Drops the events of a queue up to the number `through`, some with each command.
pub(crate) fn drop_events(target: &EventTarget, through: u64, rows: &Overlay<'_>) -> Decided<Completion> {
    let Some(mut queue) = query::queue(rows, target)? else { return Ok(Completion::Done) };
    let end = queue.next.min(through.saturating_add(1)).max(queue.first);
    let reached = end.min(queue.first + STEP);
    let count = reached - queue.first;
    remove_first(target, &mut queue, count, rows)?;
    put_queue(target, queue, rows)?;
    Ok(if reached == end { Completion::Done } else { Completion::More })
}

/// Replaces the list of users besides the owner whose buckets may send events to a target.
pub(crate) fn set_other_users(target: &EventTarget, others: &OtherUsers, rows: &Overlay<'_>) -> Decided {
    check_others(others)?;
    let Some(users) = query::target_users(rows, target)? else { return Err(Rejection::NoSuchTarget.into()) };
    rows.put(keys::target_users(target), &TargetUsers { others: others.clone(), ..users });
    Ok(())
}

/// Limits the number of users that are listed for a target.
pub(super) fn check_others(others: &OtherUsers) -> Result<(), Rejection> {
    match others {
        OtherUsers::Only(users) if users.len() > USERS_MAX => {
            Err(Rejection::Malformed(MalformedCommand::TooManyUsers))
        }
        _ => Ok(()),
    }
}
