//! Takes over the webhooks of a site of format version 0, and the events that wait in its queues.

use std::net::IpAddr;

use bytes::Bytes;
use mucura_types::{HybridTime, ObjectEvent, Timestamp, UserId};
use serde::Deserialize;

use crate::command::{ImportEvents, ImportWebhook};
use crate::decide::event_queue::{append, new_queue};
use crate::decide::{Decided, webhook};
use crate::overlay::Overlay;
use crate::record::{
    ETag, Event, EventRecord, EventTarget, OtherUsers, QueueOfUser, RequestIds, TargetUsers, VersionId,
    WebhookRecord,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;
use crate::{keys, query};

/// The most events of one command.
pub const EVENTS_AT_ONCE: usize = 10;
/// The first byte of every record of format version 0.
const OLD_VERSION_BYTE: u8 = 2;

#[derive(Deserialize)]
enum OldEvent {
    Test {
        bucket: String,
        at: Timestamp,
        request: RequestIds,
    },
    Object {
        event: ObjectEvent,
        at: HybridTime,
        rule: String,
        bucket: String,
        bucket_owner: UserId,
        key: Bytes,
        size: Option<u64>,
        etag: Option<ETag>,
        version: Option<VersionId>,
        user: Option<UserId>,
        source: Option<IpAddr>,
        request: RequestIds,
    },
}

/// Reads an event as format version 0 stored it. There, its time was also its sequencer.
pub fn event_of_format_0(record: &[u8]) -> Option<Event> {
    Some(match postcard::from_bytes(record.strip_prefix(&[OLD_VERSION_BYTE])?).ok()? {
        OldEvent::Test { bucket, at, request } => Event::Test { bucket, at, request },
        OldEvent::Object {
            event,
            at,
            rule,
            bucket,
            bucket_owner,
            key,
            size,
            etag,
            version,
            user,
            source,
            request,
        } => Event::Object(EventRecord {
            event,
            at,
            change: at.0,
            rule,
            bucket,
            bucket_owner,
            key,
            size,
            etag,
            version,
            user,
            source,
            request,
        }),
    })
}

pub(crate) fn import_webhook(import: &ImportWebhook, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    webhook::add(&import.webhook, stamps, rows)?;
    let (url, sealed_secret) = (import.webhook.url.clone(), import.webhook.sealed_secret.clone());
    rows.put(
        keys::webhook(&import.webhook.name),
        &WebhookRecord { url, sealed_secret, created: import.created },
    );
    Ok(())
}

/// Appends the events that are newer than those in the queue, so a repetition adds nothing. Any bucket may use a new queue.
pub(crate) fn import_events(import: &ImportEvents, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if !EventTarget::is_name(&import.queue) || import.events.len() > EVENTS_AT_ONCE {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    let target = EventTarget::Queue(import.queue.clone());
    for event in &import.events {
        super::passes::check_size(event)?;
        let queue = match query::queue(rows, &target)? {
            Some(queue) => queue,
            None => {
                rows.put(keys::queue_of_user(import.owner, &import.queue), &QueueOfUser);
                new_queue(
                    &target,
                    &TargetUsers { owner: import.owner, others: OtherUsers::All },
                    stamps,
                    rows,
                )
            }
        };
        let last = query::events(rows, &target, queue.next.saturating_sub(1), 1)?.pop();
        if last.is_none_or(|(_, last)| position(&last) < position(event)) {
            stamps.next_change();
            append(&target, event, rows)?;
        }
    }
    Ok(())
}

/// A test event has only milliseconds, and comes before the events of its bucket.
fn position(event: &Event) -> (Timestamp, Option<HybridTime>, &str) {
    let exact = match event {
        Event::Test { .. } => None,
        Event::Object(record) => Some(record.at),
    };
    (event.at(), exact, event.bucket())
}
