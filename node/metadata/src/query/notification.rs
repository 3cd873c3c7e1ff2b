//! Reads notification rules, queues, events and webhooks.

use std::ops::ControlFlow;

use mucura_types::{BucketId, UserId};

use super::{Found, each, get};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys;
use crate::record::{
    Event, EventTarget, NotificationRule, QueueRecord, TargetUsers, WaitingEvents, WebhookRecord,
};
use crate::view::View;

/// The notification rules of a bucket.
///
/// # Errors
/// Rows cannot be read.
pub fn notification_rules(view: &dyn View, bucket: BucketId) -> Found<Vec<NotificationRule>> {
    let mut found = Vec::new();
    each(view, keys::all(&keys::notification_rules(bucket)), |_, value| {
        found.push(decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// The queue of a target.
///
/// # Errors
/// Rows cannot be read.
pub fn queue(view: &dyn View, target: &EventTarget) -> Found<Option<QueueRecord>> {
    get(view, &keys::queue(target))
}

/// Whose buckets may send events to a target; `None` if there is no such target.
///
/// # Errors
/// Rows cannot be read.
pub fn target_users(view: &dyn View, target: &EventTarget) -> Found<Option<TargetUsers>> {
    get(view, &keys::target_users(target))
}

/// How many queues belong to a user.
pub(crate) fn count_queues_of(view: &dyn View, owner: UserId) -> Found<usize> {
    let mut count = 0;
    each(view, keys::all(&keys::queue_of_user(owner, "")), |_, _| {
        count += 1;
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(count)
}

/// How many events of a bucket wait for a target.
pub(crate) fn waiting_of_bucket(view: &dyn View, target: &EventTarget, bucket: &str) -> Found<u64> {
    Ok(get(view, &keys::waiting_of_bucket(target, bucket))?.map_or(0, |WaitingEvents(count)| count))
}

/// All queues.
///
/// # Errors
/// Rows cannot be read.
pub fn queues(view: &dyn View) -> Found<Vec<(EventTarget, QueueRecord)>> {
    let mut found = Vec::new();
    each(view, keys::all(keys::ALL_QUEUES), |key, value| {
        let target = keys::parse_queue(key).ok_or(ExecuteError::Key { what: "queue" })?;
        found.push((target, decode(value)?));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Up to `max` events of a queue with numbers from `from` on, in order.
///
/// # Errors
/// Rows cannot be read.
pub fn events(view: &dyn View, target: &EventTarget, from: u64, max: usize) -> Found<Vec<(u64, Event)>> {
    let mut found = Vec::new();
    if max > 0 {
        let (_, end) = keys::all(&keys::events_of(target));
        each(view, (keys::event(target, from), end), |key, value| {
            let number = keys::parse_event(key).ok_or(ExecuteError::Key { what: "event" })?;
            found.push((number, decode(value)?));
            Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
    }
    Ok(found)
}

/// Finds a webhook by its name.
///
/// # Errors
/// Rows cannot be read.
pub fn webhook(view: &dyn View, name: &str) -> Found<Option<WebhookRecord>> {
    get(view, &keys::webhook(name))
}

/// All webhooks, by name.
///
/// # Errors
/// Rows cannot be read.
pub fn webhooks(view: &dyn View) -> Found<Vec<(String, WebhookRecord)>> {
    let mut found = Vec::new();
    each(view, keys::all(keys::ALL_WEBHOOKS), |key, value| {
        let name = std::str::from_utf8(&key[1..]).map_err(|_| ExecuteError::Key { what: "webhook" })?;
        found.push((name.to_owned(), decode(value)?));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}
