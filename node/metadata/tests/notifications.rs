//! Checks that events enter the queue of each target that a rule names, for exactly what the rule matches, in
//! order, and within the limit of the queue.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)] // A test fails by panicking.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use bytes::Bytes;
use mucura_metadata::{
    AddWebhook, Attributes, Batch, BucketChange, ChangeBucket, ChangeVersion, ClockReading, Command,
    CompleteUpload, CreateBucket, CreateUpload, DeleteBucket, DeleteCondition, DeleteObject, DropEvents,
    ETag, Envelope, Event, EventRecord, EventTarget, InitSite, LEVEL, NewBucket, NewWebhook, NodeRecord,
    Notification, NotificationRule, ObjectEvent, Origin, OriginKind, OtherUsers, PutObject, PutPart,
    QueueRecord, Rejection, RemoveWebhook, Reply, RequestIds, SetTargetUsers, SiteSeed, Software,
    TargetUsers, VersionChange, VersionId, Versioning, WriteCondition, Written, encode, events, execute,
    notification_rules, queue, queues, webhooks,
};
use mucura_types::{Adler32, BodySums, BucketId, SessionId, SiteId, Timestamp, UserId, WriteId};
use proptest::prelude::*;

const OWNER: UserId = UserId(1);
const WRITER: UserId = UserId(2);
/// The most events that wait in a queue.
const EVENTS_MAX: u64 = 100_000;

#[derive(Default)]
struct Rows(BTreeMap<Bytes, Bytes>);

impl Rows {
    /// Carries out a command of the store itself.
    fn one(&mut self, command: Command) -> Result<Reply, Rejection> {
        self.send(Envelope::repeatable(command))
    }

    fn send(&mut self, envelope: Envelope) -> Result<Reply, Rejection> {
        // The wall clock stands still, so that the order of events must come from the state machine.
        let batch = Batch { clock: ClockReading::agreed(Timestamp(1000)), commands: vec![envelope] };
        let mut done = execute(&Batch::decode(&batch.encode()).unwrap(), &self.0).unwrap();
        let refused = done.replies[0].is_err();
        assert!(!refused || done.writes.is_empty(), "what is refused writes nothing");
        for (key, value) in done.writes {
            match value {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
        done.replies.remove(0)
    }

    fn site() -> (Self, BucketId) {
        let mut rows = Self::default();
        let node = NodeRecord {
            name: "n1".into(),
            mesh: String::new(),
            s3: String::new(),
            admin: String::new(),
            sites: String::new(),
            store: None,
            key: None,
            software: Software { version: "test".into(), level: LEVEL },
        };
        let seed = SiteSeed {
            site: SiteId(2),
            name: "lyon".into(),
            ca_certificate: String::new(),
            sealed_secrets: Bytes::new(),
            nodes: vec![node],
        };
        rows.one(Command::from(InitSite(seed))).unwrap();
        let bucket = rows.bucket("data");
        (rows, bucket)
    }

    fn bucket(&mut self, name: &str) -> BucketId {
        self.bucket_of(OWNER, name)
    }

    fn bucket_of(&mut self, owner: UserId, name: &str) -> BucketId {
        let (name, settings) = (name.to_owned(), NewBucket::default());
        match self.one(Command::from(CreateBucket { name, owner, limit: 2000, settings })) {
            Ok(Reply::Bucket(bucket)) => bucket,
            other => panic!("{other:?}"),
        }
    }

    fn tell(&mut self, bucket: BucketId, rules: Vec<NotificationRule>) -> Result<Reply, Rejection> {
        let text = Bytes::from_static(b"<text/>");
        let new = Some(Notification { text, rules }).filter(|new| !new.rules.is_empty());
        let command = Command::from(ChangeBucket { bucket, change: BucketChange::Notification(new) });
        self.send(from(OriginKind::Plain, command))
    }

    fn waiting(&self, target: &EventTarget) -> Vec<(u64, Event)> {
        events(&self.0, target, 0, usize::MAX).unwrap()
    }

    /// The events about objects that wait in a queue.
    fn object_events(&self, target: &EventTarget) -> Vec<EventRecord> {
        let records = self.waiting(target).into_iter().filter_map(|(_, event)| match event {
            Event::Object(record) => Some(record),
            Event::Test { .. } => None,
        });
        records.collect()
    }
}

fn request() -> RequestIds {
    RequestIds { request_id: "R".into(), host_id: "H".into() }
}

/// A command that a client's request has caused.
fn from(kind: OriginKind, command: Command) -> Envelope {
    let source = Some(IpAddr::V4(Ipv4Addr::LOCALHOST));
    let origin = Origin { kind, user: Some(WRITER), source, request: request() };
    Envelope { origin, ..Envelope::repeatable(command) }
}

fn rule(target: EventTarget, events: &[ObjectEvent], prefix: &str, suffix: &str) -> NotificationRule {
    NotificationRule {
        id: format!("to-{}", target.name()),
        target,
        events: events.to_vec(),
        prefix: Bytes::copy_from_slice(prefix.as_bytes()),
        suffix: Bytes::copy_from_slice(suffix.as_bytes()),
    }
}

/// Adds a webhook of the operator's, which others may use.
fn add_webhook(name: &str, others: OtherUsers) -> Command {
    let users = TargetUsers { owner: UserId(9), others };
    let url = "http://127.0.0.1/".into();
    Command::from(AddWebhook(NewWebhook { name: name.into(), url, sealed_secret: None, users }))
}

fn to_queue(name: &str) -> EventTarget {
    EventTarget::Queue(name.into())
}

const ALL: [ObjectEvent; 12] = [
    ObjectEvent::CreatedPut,
    ObjectEvent::CreatedPost,
    ObjectEvent::CreatedCopy,
    ObjectEvent::CreatedByParts,
    ObjectEvent::Removed,
    ObjectEvent::RemovedByMarker,
    ObjectEvent::TagsPut,
    ObjectEvent::TagsDeleted,
    ObjectEvent::AclPut,
    ObjectEvent::Expired,
    ObjectEvent::ExpiredByMarker,
    ObjectEvent::Transitioned,
];

fn put(bucket: BucketId, key: &str, kind: OriginKind) -> Envelope {
    let body = Written::Inline(Bytes::from_static(b"x"));
    let put = PutObject {
        bucket,
        key: Bytes::copy_from_slice(key.as_bytes()),
        owner: WRITER,
        size: 7,
        etag: ETag { md5: [3; 16], parts: None },
        checksum: None,
        adler32: Adler32::default(),
        attributes: Attributes::default(),
        body,
        seal: None,
        condition: WriteCondition::default(),
    };
    from(kind, Command::from(put))
}

fn delete(bucket: BucketId, key: &str, version: Option<VersionId>, kind: OriginKind) -> Envelope {
    let delete = DeleteObject {
        bucket,
        key: Bytes::copy_from_slice(key.as_bytes()),
        version,
        by: WRITER,
        bypass: false,
        condition: DeleteCondition::default(),
    };
    from(kind, Command::from(delete))
}

fn change(bucket: BucketId, key: &str, change: VersionChange, kind: OriginKind) -> Envelope {
    let key = Bytes::copy_from_slice(key.as_bytes());
    let change = ChangeVersion { bucket, key, version: None, at: None, change };
    from(kind, Command::from(change))
}

fn enable_versions(rows: &mut Rows, bucket: BucketId, versioning: Versioning) {
    let change = BucketChange::Versioning(versioning);
    rows.one(Command::from(ChangeBucket { bucket, change })).unwrap();
}

/// The record that counts the waiting events of a bucket.
fn waiting_events(count: u64) -> Bytes {
    postcard::to_vec(&(5_u8, count)).unwrap().into()
}

#[test]
fn a_record_says_what_happened_and_a_new_target_hears_of_its_bucket() {
    let (mut rows, bucket) = Rows::site();
    let target = to_queue("q");
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    let first = rows.waiting(&target).remove(0).1;
    let test = Event::Test { bucket: "data".into(), at: first.at(), request: request() };
    assert_eq!(first, test);
    rows.send(put(bucket, "a/k", OriginKind::Plain)).unwrap();
    rows.send(change(bucket, "a/k", VersionChange::RemoveTags, OriginKind::Plain)).unwrap();
    rows.send(delete(bucket, "a/k", None, OriginKind::Plain)).unwrap();
    let etag = ETag { md5: [3; 16], parts: None };
    let records = rows.object_events(&target);
    let made = EventRecord {
        event: ObjectEvent::CreatedPut,
        at: records[0].at,
        change: records[0].change,
        rule: "to-q".into(),
        bucket: "data".into(),
        bucket_owner: OWNER,
        key: Bytes::from_static(b"a/k"),
        size: Some(7),
        etag: Some(etag),
        version: None,
        user: Some(WRITER),
        source: Some(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        request: request(),
    };
    let tagged = EventRecord {
        event: ObjectEvent::TagsDeleted,
        at: records[1].at,
        change: records[1].change,
        size: None,
        ..made.clone()
    };
    let deleted = EventRecord {
        event: ObjectEvent::Removed,
        at: records[2].at,
        change: records[2].change,
        etag: None,
        ..tagged.clone()
    };
    assert_eq!(records, [made, tagged, deleted]);
    assert!(records.is_sorted_by(|a, b| a.at < b.at), "what happened later has the greater time");
    assert!(records.is_sorted_by(|a, b| a.change < b.change), "and the greater number");
}

#[test]
fn versions_are_named_where_they_are_kept() {
    let (mut rows, bucket) = Rows::site();
    let target = to_queue("q");
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    enable_versions(&mut rows, bucket, Versioning::Enabled);
    let Ok(Reply::Stored { order, .. }) = rows.send(put(bucket, "k", OriginKind::Copy)) else { panic!() };
    let Ok(Reply::Deleted { version: marker, .. }) = rows.send(delete(bucket, "k", None, OriginKind::Plain))
    else {
        panic!()
    };
    let at = VersionId::At(order);
    rows.send(delete(bucket, "k", Some(at), OriginKind::Plain)).unwrap();
    // The version is gone already, so there is no event.
    rows.send(delete(bucket, "k", Some(at), OriginKind::Plain)).unwrap();
    rows.send(delete(bucket, "k", marker, OriginKind::Lifecycle)).unwrap();
    enable_versions(&mut rows, bucket, Versioning::Suspended);
    rows.send(put(bucket, "k", OriginKind::FormUpload)).unwrap();
    rows.send(delete(bucket, "k", None, OriginKind::Lifecycle)).unwrap();
    let records: Vec<_> =
        rows.object_events(&target).into_iter().map(|record| (record.event, record.version)).collect();
    assert_eq!(
        records,
        [
            (ObjectEvent::CreatedCopy, Some(at)),
            (ObjectEvent::RemovedByMarker, marker),
            (ObjectEvent::Removed, Some(at)),
            (ObjectEvent::Expired, marker),
            (ObjectEvent::CreatedPost, Some(VersionId::Null)),
            (ObjectEvent::ExpiredByMarker, Some(VersionId::Null)),
        ]
    );
}

#[test]
fn a_change_made_while_the_rules_are_being_set_is_told() {
    let (mut rows, bucket) = Rows::site();
    let target = to_queue("q");
    // This command comes from a node that read the bucket when it had no rules, and gives no details of the
    // request.
    let begun = Envelope { origin: Origin::default(), ..put(bucket, "k", OriginKind::Plain) };
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    rows.send(begun).unwrap();
    let records: Vec<_> =
        rows.object_events(&target).into_iter().map(|record| (record.event, record.user)).collect();
    assert_eq!(records, [(ObjectEvent::CreatedPut, None)]);
}

#[test]
fn a_completed_upload_is_told_once() {
    let (mut rows, bucket) = Rows::site();
    let target = to_queue("q");
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    let (key, upload) = (Bytes::from_static(b"k"), WriteId { session: SessionId(1), counter: 1 });
    rows.one(Command::from(CreateUpload {
        bucket,
        key: key.clone(),
        upload,
        initiator: WRITER,
        owner: WRITER,
        attributes: Attributes::default(),
        checksum: None,
    }))
    .unwrap();
    rows.one(Command::from(PutPart {
        bucket,
        key: key.clone(),
        upload,
        number: 1,
        size: 9,
        md5: [1; 16],
        checksum: None,
        sums: BodySums::default(),
        body: Written::Inline(Bytes::from_static(b"x")),
        seal: None,
    }))
    .unwrap();
    let etag = ETag { md5: [5; 16], parts: Some(1) };
    let complete = Command::from(CompleteUpload {
        bucket,
        key,
        upload,
        parts: vec![(1, [1; 16])],
        etag,
        checksum: None,
        condition: WriteCondition::default(),
        part_bytes_min: 0,
    });
    assert_eq!(rows.one(complete.clone()), rows.one(complete));
    let records = rows.object_events(&target);
    let summaries: Vec<_> = records.iter().map(|record| (record.event, record.size, record.etag)).collect();
    assert_eq!(summaries, [(ObjectEvent::CreatedByParts, Some(9), Some(etag))]);
}

#[test]
fn what_is_refused_or_asks_for_too_much_tells_nobody() {
    let (mut rows, bucket) = Rows::site();
    let target = to_queue("q");
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    assert_eq!(
        rows.send(change(bucket, "none", VersionChange::Acl(None), OriginKind::Plain)),
        Err(Rejection::NoSuchKey)
    );
    let mut long = put(bucket, "k", OriginKind::Plain);
    long.origin.request.host_id = "h".repeat(129);
    assert!(matches!(rows.send(long), Err(Rejection::Malformed(_))));
    rows.send(delete(bucket, "none", None, OriginKind::Plain)).unwrap();
    assert_eq!(rows.object_events(&target), []);
    for name in ["", "a b", "a/b", &"q".repeat(81)] {
        let rules = vec![rule(to_queue(name), &ALL, "", "")];
        assert!(matches!(rows.tell(bucket, rules), Err(Rejection::Malformed(_))), "{name:?}");
    }
    let long = rule(to_queue("q"), &ALL, &"p".repeat(1025), "");
    assert!(matches!(rows.tell(bucket, vec![long]), Err(Rejection::Malformed(_))));
}

#[test]
fn queues_come_with_the_first_rule_that_names_them_and_go_when_empty_and_unnamed() {
    let (mut rows, bucket) = Rows::site();
    let other = rows.bucket("other");
    let target = to_queue("q");
    let rules = || vec![rule(to_queue("q"), &ALL, "", "")];
    for bucket in [bucket, other, bucket] {
        rows.tell(bucket, rules()).unwrap();
    }
    assert_eq!(queue(&rows.0, &target).unwrap().map(|queue| (queue.waiting(), queue.buckets)), Some((2, 2)));
    rows.tell(bucket, Vec::new()).unwrap();
    rows.one(Command::from(DeleteBucket { name: "other".into(), id: other })).unwrap();
    assert_eq!(notification_rules(&rows.0, bucket).unwrap(), []);
    let left = queue(&rows.0, &target).unwrap().unwrap();
    assert_eq!((left.waiting(), left.buckets), (2, 0), "what waits is kept");
    let drop = Command::from(DropEvents { target: target.clone(), through: left.first });
    assert_eq!(rows.one(drop.clone()), Ok(Reply::Done));
    assert_eq!(rows.one(drop), Ok(Reply::Done), "may be repeated");
    assert_eq!(rows.waiting(&target).len(), 1);
    rows.one(Command::from(DropEvents { target: target.clone(), through: u64::MAX })).unwrap();
    assert_eq!(queues(&rows.0).unwrap(), []);
    // The new queue of this name has other numbers, so a late `DropEvents` for the old one hits none of its
    // events.
    rows.tell(bucket, rules()).unwrap();
    rows.one(Command::from(DropEvents { target: target.clone(), through: left.next })).unwrap();
    assert_eq!(rows.waiting(&target).len(), 1);
}

#[test]
fn a_user_has_so_many_queues_and_takes_none_from_others() {
    let (mut rows, first) = Rows::site();
    let (second, of_another) = (rows.bucket("second"), rows.bucket_of(WRITER, "another"));
    let rules = |name: &str, count: usize| -> Vec<_> {
        (0..count).map(|at| rule(to_queue(&format!("{name}{at}")), &ALL, &at.to_string(), "")).collect()
    };
    assert_eq!(rows.tell(first, rules("a", 100)), Ok(Reply::Done));
    assert_eq!(rows.tell(second, rules("b", 1)), Err(Rejection::TooManyTargets));
    assert_eq!(rows.tell(second, rules("a", 100)), Ok(Reply::Done), "these are there already");
    assert_eq!(rows.tell(of_another, rules("c", 100)), Ok(Reply::Done));
}

#[test]
fn a_queue_takes_events_of_its_owner_and_of_whom_operators_list() {
    let (mut rows, bucket) = Rows::site();
    let strange = rows.bucket_of(WRITER, "strange");
    let rules = || vec![rule(to_queue("q"), &ALL, "", "")];
    let share = |others| Command::from(SetTargetUsers { target: to_queue("q"), others });
    assert_eq!(rows.one(share(OtherUsers::All)), Err(Rejection::NoSuchTarget));
    rows.tell(bucket, rules()).unwrap();
    assert_eq!(rows.tell(strange, rules()), Err(Rejection::TargetNotAllowed));
    rows.one(share(OtherUsers::Only(vec![WRITER]))).unwrap();
    rows.tell(strange, rules()).unwrap();
    rows.send(put(strange, "k", OriginKind::Plain)).unwrap();
    // The rule stays after the right was taken away, but has no effect.
    rows.one(share(OtherUsers::Only(vec![]))).unwrap();
    rows.send(put(strange, "l", OriginKind::Plain)).unwrap();
    rows.send(put(bucket, "m", OriginKind::Plain)).unwrap();
    let keys: Vec<_> = rows.object_events(&to_queue("q")).into_iter().map(|record| record.key).collect();
    assert_eq!(keys, ["k", "m"]);
    let many = (0..101).map(UserId).collect();
    assert!(matches!(rows.one(share(OtherUsers::Only(many))), Err(Rejection::Malformed(_))));
    for bucket in [bucket, strange] {
        rows.tell(bucket, Vec::new()).unwrap();
    }
    rows.one(Command::from(DropEvents { target: to_queue("q"), through: u64::MAX })).unwrap();
    let left = rows.0.keys().filter(|key| (0x70..0x80).contains(&key[0])).count();
    assert_eq!(left, 0, "nothing is left of the queue");
    rows.tell(strange, rules()).unwrap();
    assert_eq!(rows.tell(bucket, rules()), Err(Rejection::TargetNotAllowed), "it belongs to another now");
}

#[test]
fn a_webhook_that_is_added_anew_takes_no_events_by_old_rules_of_others() {
    let (mut rows, bucket) = Rows::site();
    let target = EventTarget::Webhook("hook".into());
    rows.one(add_webhook("hook", OtherUsers::Only(vec![OWNER]))).unwrap();
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    rows.one(Command::from(RemoveWebhook { name: "hook".into() })).unwrap();
    rows.one(add_webhook("hook", OtherUsers::Only(vec![WRITER]))).unwrap();
    rows.send(put(bucket, "k", OriginKind::Plain)).unwrap();
    assert_eq!(rows.waiting(&target), []);
}

#[test]
fn a_flood_of_one_bucket_costs_another_no_events() {
    let (mut rows, flooding) = Rows::site();
    let quiet = rows.bucket("quiet");
    let target = to_queue("q");
    for bucket in [flooding, quiet] {
        rows.tell(bucket, vec![rule(target.clone(), &[ObjectEvent::CreatedPut], "", "")]).unwrap();
    }
    rows.send(put(quiet, "early", OriginKind::Plain)).unwrap();
    // Makes the queue look as if the other bucket had filled it, without the rows of those events.
    let there = queue(&rows.0, &target).unwrap().unwrap();
    let full = QueueRecord { next: there.first + EVENTS_MAX, ..there };
    rows.0.insert(Bytes::from_static(b"\x70\x00q"), encode(&full, 1).into());
    rows.0.insert(Bytes::from_static(b"\x75\x00q\x00\x00data"), waiting_events(EVENTS_MAX - 2));
    for key in ["takes the place of its own", "is lost", "is lost"] {
        rows.send(put(flooding, key, OriginKind::Plain)).unwrap();
    }
    rows.send(put(quiet, "late", OriginKind::Plain)).unwrap();
    let keys: Vec<_> = rows.object_events(&target).into_iter().map(|record| record.key).collect();
    assert_eq!(keys, ["early", "takes the place of its own", "late"]);
    let after = queue(&rows.0, &target).unwrap().unwrap();
    assert_eq!((after.waiting(), after.lost), (EVENTS_MAX + 1, 3));
}

#[test]
fn only_webhooks_that_are_there_can_be_named() {
    let (mut rows, bucket) = Rows::site();
    let target = EventTarget::Webhook("hook".into());
    let rules = || vec![rule(EventTarget::Webhook("hook".into()), &ALL, "", "")];
    assert_eq!(rows.tell(bucket, rules()), Err(Rejection::NoSuchWebhook));
    let add = |name: &str| add_webhook(name, OtherUsers::All);
    assert_eq!(rows.one(add("hook")), Ok(Reply::Done));
    assert_eq!(rows.one(add("hook")), Err(Rejection::WebhookExists));
    assert!(matches!(rows.one(add("a/b")), Err(Rejection::Malformed(_))));
    rows.tell(bucket, rules()).unwrap();
    for _ in 0..2500 {
        rows.send(put(bucket, "k", OriginKind::Plain)).unwrap();
    }
    assert_eq!(rows.waiting(&target).len(), 2501);
    // The events of a webhook are removed in steps. Until they are gone, no other webhook can have the name.
    let remove = || Command::from(RemoveWebhook { name: "hook".into() });
    assert_eq!(rows.one(remove()), Ok(Reply::More));
    assert_eq!(rows.one(add("hook")), Err(Rejection::WebhookExists));
    assert_eq!([rows.one(remove()), rows.one(remove())], [Ok(Reply::More), Ok(Reply::Done)]);
    assert_eq!(rows.one(remove()), Err(Rejection::NoSuchWebhook));
    assert_eq!((rows.waiting(&target), queues(&rows.0).unwrap()), (vec![], vec![]));
    // The rules that name the webhook stay, but have no effect until there is a webhook of that name again.
    rows.send(put(bucket, "k", OriginKind::Plain)).unwrap();
    assert_eq!(rows.waiting(&target), []);
    rows.one(add("hook")).unwrap();
    rows.send(put(bucket, "k", OriginKind::Plain)).unwrap();
    assert_eq!(rows.object_events(&target).len(), 1);
    let names: Vec<_> = webhooks(&rows.0).unwrap().into_iter().map(|(name, _)| name).collect();
    assert_eq!(names, ["hook"]);
    for more in 1..100 {
        rows.one(add(&format!("hook{more}"))).unwrap();
    }
    assert_eq!(rows.one(add("one-more")), Err(Rejection::TooManyTargets));
}

#[test]
fn beyond_the_bound_the_oldest_events_are_dropped_and_counted() {
    let (mut rows, bucket) = Rows::site();
    let target = to_queue("q");
    rows.tell(bucket, vec![rule(target.clone(), &ALL, "", "")]).unwrap();
    rows.send(put(bucket, "first", OriginKind::Plain)).unwrap();
    // Makes the queue look as if many more events had come, without the rows of those between.
    let key = Bytes::from_static(b"\x70\x00q");
    let there = queue(&rows.0, &target).unwrap().unwrap();
    let nearly = QueueRecord { next: there.first + EVENTS_MAX - 1, ..there };
    rows.0.insert(key, encode(&nearly, 1).into());
    rows.0.insert(Bytes::from_static(b"\x75\x00q\x00\x00data"), waiting_events(EVENTS_MAX - 1));
    rows.send(put(bucket, "fits", OriginKind::Plain)).unwrap();
    assert_eq!(
        queue(&rows.0, &target).unwrap().map(|queue| (queue.waiting(), queue.lost)),
        Some((EVENTS_MAX, 0))
    );
    assert_eq!(rows.waiting(&target).len(), 3);
    for lost in 1..=2 {
        rows.send(put(bucket, "more", OriginKind::Plain)).unwrap();
        let full = queue(&rows.0, &target).unwrap().unwrap();
        assert_eq!((full.waiting(), full.lost, full.first), (EVENTS_MAX, lost, there.first + lost));
    }
    let keys: Vec<_> = rows.object_events(&target).into_iter().map(|record| record.key).collect();
    assert_eq!(keys, ["fits", "more", "more"], "the test event and the first were the oldest");
}

/// A step of a random history.
#[derive(Clone, Debug)]
enum Step {
    Put(String, OriginKind),
    Delete(String, OriginKind),
    Tag(String),
    Drop(usize, u64),
    Rules(Vec<(usize, Vec<ObjectEvent>, String, String)>),
}

fn step() -> impl Strategy<Value = Step> {
    let key = || "[ab]{1,3}";
    let short = || "[ab]{0,2}";
    let some = proptest::sample::subsequence(ALL.to_vec(), 0..6);
    prop_oneof![
        4 => (key(), prop_oneof![Just(OriginKind::Plain), Just(OriginKind::Copy), Just(OriginKind::FormUpload)])
            .prop_map(|(key, act)| Step::Put(key, act)),
        2 => (key(), prop_oneof![Just(OriginKind::Plain), Just(OriginKind::Lifecycle)])
            .prop_map(|(key, act)| Step::Delete(key, act)),
        1 => key().prop_map(Step::Tag),
        1 => (0..3usize, 0..6u64).prop_map(|(queue, count)| Step::Drop(queue, count)),
        1 => proptest::collection::vec((0..3usize, some, short(), short()), 0..4).prop_map(Step::Rules),
    ]
}

proptest! {
    #[test]
    fn events_wait_exactly_for_whom_rules_name_in_order(
        steps in proptest::collection::vec(step(), 1..60),
        versioning in prop_oneof![Just(None), Just(Some(Versioning::Enabled)), Just(Some(Versioning::Suspended))],
    ) {
        let (mut rows, bucket) = Rows::site();
        if let Some(versioning) = versioning {
            enable_versions(&mut rows, bucket, versioning);
        }
        let target = |at: usize| to_queue(&format!("q{at}"));
        let mut objects: BTreeMap<String, bool> = BTreeMap::new();
        let mut rules: Vec<NotificationRule> = Vec::new();
        // For each queue, the event and key of everything that must wait in it; none for the test event.
        let mut model: [Vec<Option<(ObjectEvent, String)>>; 3] = Default::default();
        for step in steps {
            let (key, event, command) = match step {
                Step::Rules(new) => {
                    let named = |rules: &[NotificationRule], at| rules.iter().any(|rule| rule.target == target(at));
                    let new: Vec<_> = new
                        .iter()
                        .map(|(at, events, prefix, suffix)| rule(target(*at), events, prefix, suffix))
                        .collect();
                    for (at, queue) in model.iter_mut().enumerate() {
                        if named(&new, at) && !named(&rules, at) {
                            queue.push(None);
                        }
                    }
                    prop_assert_eq!(rows.tell(bucket, new.clone()), Ok(Reply::Done));
                    rules = new;
                    continue;
                }
                Step::Drop(at, count) => {
                    let waiting = rows.waiting(&target(at));
                    let count = usize::try_from(count).unwrap().min(waiting.len());
                    if let Some(last) = count.checked_sub(1) {
                        let through = waiting[last].0;
                        rows.one(Command::from(DropEvents { target: target(at), through })).unwrap();
                    }
                    model[at].drain(..count);
                    continue;
                }
                Step::Put(key, act) => {
                    let event = match act {
                        OriginKind::Plain => ObjectEvent::CreatedPut,
                        OriginKind::Copy => ObjectEvent::CreatedCopy,
                        _ => ObjectEvent::CreatedPost,
                    };
                    objects.insert(key.clone(), true);
                    let command = put(bucket, &key, act);
                    (key, Some(event), command)
                }
                Step::Delete(key, act) => {
                    let there = objects.insert(key.clone(), false) == Some(true);
                    let event = match (versioning, act) {
                        (Some(_), OriginKind::Plain) => Some(ObjectEvent::RemovedByMarker),
                        (Some(_), _) => Some(ObjectEvent::ExpiredByMarker),
                        (None, OriginKind::Plain) => there.then_some(ObjectEvent::Removed),
                        (None, _) => there.then_some(ObjectEvent::Expired),
                    };
                    let command = delete(bucket, &key, None, act);
                    (key, event, command)
                }
                Step::Tag(key) => {
                    let there = objects.get(&key) == Some(&true);
                    let command = change(bucket, &key, VersionChange::Tags(vec![]), OriginKind::Plain);
                    (key, there.then_some(ObjectEvent::TagsPut), command)
                }
            };
            // Tags for an object that does not exist are refused, which the model expects.
            rows.send(command).ok();
            for (at, queue) in model.iter_mut().enumerate() {
                let fits = |event: &ObjectEvent| {
                    rules.iter().any(|rule| {
                        rule.target == target(at)
                            && rule.events.contains(event)
                            && key.as_bytes().starts_with(&rule.prefix)
                            && key.as_bytes().ends_with(&rule.suffix)
                    })
                };
                queue.extend(event.filter(fits).map(|event| Some((event, key.clone()))));
            }
            for (at, expected) in model.iter().enumerate() {
                let waiting = rows.waiting(&target(at));
                prop_assert!(waiting.is_sorted_by(|a, b| a.0 + 1 == b.0), "numbers have no gaps");
                let records: Vec<_> = waiting.into_iter().map(|(_, event)| match event {
                    Event::Test { .. } => None,
                    Event::Object(record) => {
                        Some((record.event, String::from_utf8(record.key.to_vec()).unwrap()))
                    }
                }).collect();
                prop_assert_eq!(&records, expected);
            }
        }
    }
}
