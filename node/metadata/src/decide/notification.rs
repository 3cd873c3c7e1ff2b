//! The notification rules of buckets, and which of them a change concerns.

use std::collections::BTreeSet;

use mucura_types::{BucketId, UserId};

use crate::changes::ObjectChange;
use crate::decide::event_queue::{append, join, leave};
use crate::decide::{Refused, TEXT_MAX};
use crate::execute::ExecuteError;
use crate::imports::is_importing;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    BucketRecord, Event, EventRecord, EventTarget, NotificationRule, Origin, RequestIds, Versioning,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;

/// The most queues of a user. Webhooks do not count.
const QUEUES_MAX: usize = 100;
/// The most rules of a bucket (S3, event notifications).
const RULES_MAX: usize = 100;
/// The longest id of a request, bytes.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// Puts the event of a change into the queue of each target that a rule of the bucket names for it.
pub(crate) fn notify(
    change: &ObjectChange,
    origin: &Origin,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let Some(event) = change.action.event(origin.kind) else { return Ok(()) };
    let mut rules = query::notification_rules(rows, change.bucket)?;
    rules.retain(|rule| rule.matches(event, &change.key));
    // A target gets the event once, even if several of its rules match.
    rules.sort_by(|a, b| a.target.cmp(&b.target));
    rules.dedup_by(|a, b| a.target == b.target);
    if rules.is_empty() {
        return Ok(());
    }
    let Some(name) = query::bucket_name(rows, change.bucket)? else { return Ok(()) };
    let Some(bucket) = query::bucket(rows, &name)? else { return Ok(()) };
    let (at, number) = (stamps.time(), stamps.next_change());
    for rule in rules {
        // The rule may be older than the target, or than the list of who may use it.
        let users = query::target_users(rows, &rule.target)?;
        if !users.is_some_and(|users| users.include(bucket.owner)) {
            continue;
        }
        let record = EventRecord {
            event,
            at,
            change: number,
            rule: rule.id,
            bucket: name.clone(),
            bucket_owner: bucket.owner.canonical(stamps.site()),
            key: change.key.clone(),
            size: change.size,
            etag: change.etag,
            version: (bucket.versioning != Versioning::Never).then_some(change.version),
            user: origin.user.map(|user| user.canonical(stamps.site())),
            source: origin.source,
            request: origin.request.clone(),
        };
        append(&rule.target, &Event::Object(record), rows)?;
    }
    Ok(())
}

/// Limits the length of the ids that are stored of a request.
pub(super) fn check_request(ids: &RequestIds) -> Result<(), Rejection> {
    let longest = ids.request_id.len().max(ids.host_id.len());
    if longest <= REQUEST_ID_BYTES_MAX { Ok(()) } else { Err(too_long()) }
}

fn too_long() -> Rejection {
    Rejection::Malformed(MalformedCommand::TextLength)
}

/// Replaces the rules of a bucket. Makes the queues that the new rules name, and removes queues that no
/// bucket names any more and in which nothing waits.
pub(super) fn set_rules(
    bucket: BucketId,
    (name, owner): (&str, UserId),
    new_rules: &[NotificationRule],
    origin: &Origin,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    check_rules(new_rules)?;
    let targets = |rules: &[NotificationRule]| -> BTreeSet<EventTarget> {
        rules.iter().map(|rule| rule.target.clone()).collect()
    };
    let old = query::notification_rules(rows, bucket)?;
    let (before, after) = (targets(&old), targets(new_rules));
    check_targets(&after, owner, rows)?;
    for target in after.difference(&before) {
        join(target, owner, stamps, rows)?;
        if is_importing(rows, bucket)? {
            continue;
        }
        let (bucket, at) = (name.to_owned(), stamps.time().timestamp());
        append(target, &Event::Test { bucket, at, request: origin.request.clone() }, rows)?;
    }
    for target in before.difference(&after) {
        leave(target, rows)?;
    }
    // The place of a rule fits in a byte, as a bucket has at most `RULES_MAX`.
    (0u8..).zip(&old).for_each(|(place, _)| rows.delete(keys::notification_rule(bucket, place)));
    for (place, rule) in (0u8..).zip(new_rules) {
        rows.put(keys::notification_rule(bucket, place), rule);
    }
    Ok(())
}

/// Replaces the rules of a copy by those of its home site, which has checked them. Queues are made as needed. A rule for a
/// webhook that this site lacks has no effect until an operator adds that webhook.
pub(super) fn copy_rules(
    bucket: &BucketRecord,
    new_rules: &[NotificationRule],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), Refused> {
    check_rules(new_rules)?;
    let targets: BTreeSet<&EventTarget> = new_rules.iter().map(|rule| &rule.target).collect();
    // The new rules are counted first, so that a queue which both name is not removed in between.
    for target in targets {
        if matches!(target, EventTarget::Queue(_)) || query::queue(rows, target)?.is_some() {
            join(target, bucket.owner, stamps, rows)?;
        }
    }
    remove_rules(bucket.id, rows)?;
    for (place, rule) in (0u8..).zip(new_rules) {
        rows.put(keys::notification_rule(bucket.id, place), rule);
    }
    Ok(())
}

/// Removes the rules of a bucket that is removed.
pub(super) fn remove_rules(bucket: BucketId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    let rules = query::notification_rules(rows, bucket)?;
    for (place, _) in (0u8..).zip(&rules) {
        rows.delete(keys::notification_rule(bucket, place));
    }
    let targets: BTreeSet<EventTarget> = rules.into_iter().map(|rule| rule.target).collect();
    targets.iter().try_for_each(|target| leave(target, rows))
}

fn check_rules(rules: &[NotificationRule]) -> Result<(), Rejection> {
    let fits = rules.len() <= RULES_MAX
        && rules.iter().all(|rule| {
            let longest = rule.id.len().max(rule.prefix.len()).max(rule.suffix.len());
            longest <= TEXT_MAX && EventTarget::is_name(rule.target.name())
        });
    if fits { Ok(()) } else { Err(too_long()) }
}

/// Checks that the webhooks exist, that buckets of `owner` may send events to all targets, and that the user does
/// not get too many queues.
fn check_targets(targets: &BTreeSet<EventTarget>, owner: UserId, rows: &Overlay<'_>) -> Result<(), Refused> {
    let mut made = 0;
    for target in targets {
        match (query::target_users(rows, target)?, target) {
            (Some(users), _) if !users.include(owner) => return Err(Rejection::TargetNotAllowed.into()),
            (_, EventTarget::Webhook(name)) if query::webhook(rows, name)?.is_none() => {
                return Err(Rejection::NoSuchWebhook.into());
            }
            (Some(_), _) | (None, EventTarget::Webhook(_)) => {}
            (None, EventTarget::Queue(_)) => made += 1,
        }
    }
    if made > 0 && query::count_queues_of(rows, owner)? + made > QUEUES_MAX {
        return Err(Rejection::TooManyTargets.into());
    }
    Ok(())
}
