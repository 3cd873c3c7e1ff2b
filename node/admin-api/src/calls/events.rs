//! Calls about the queues that events of buckets wait in.

use http::Method;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use crate::call::{Call, Declaration, Role};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListQueues>(),
    Declaration::of::<ReadEvents>(),
    Declaration::of::<DropEvents>(),
    Declaration::of::<ShareTarget>(),
];

object! {
    /// Lists all event queues, including those of webhooks.
    #[serde(deny_unknown_fields)]
    pub struct ListQueues {}
}

object! {
    /// All queues of the site.
    pub struct Queues {
        /// One entry for each queue and each webhook.
        pub queues: Vec<Queue>,
    }
}

choice! {
    /// How the events of a queue are delivered.
    pub enum QueueKind {
        /// A program reads them with `ReadEvents` and `DropEvents`.
        Queue = "queue",
        /// The site sends them to the URL of a webhook.
        Webhook = "webhook",
    }
}

object! {
    /// The state of one queue.
    pub struct Queue {
        /// How the events of the queue are delivered.
        pub kind: QueueKind,
        /// The name of the queue or of the webhook.
        pub name: String,
        /// Number of waiting events.
        pub waiting: u64,
        /// When the oldest waiting event happened, in milliseconds since 1970; `null` if the queue is empty.
        pub oldest: Option<String>,
        /// Number of events that were dropped because the queue was full.
        pub lost: u64,
        /// The name of the user who owns the queue, or the ID if the user was deleted.
        pub owner: String,
        /// The other users whose buckets may send events to the queue; `*` means all users.
        pub users: Vec<String>,
    }
}

impl Call for ListQueues {
    type Answer = Queues;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Queues) {
        let queue = Queue {
            kind: QueueKind::Queue,
            name: "uploads".to_owned(),
            waiting: 12,
            oldest: Some("2026-03-01T12:00:00.000Z".to_owned()),
            lost: 0,
            owner: "alice".to_owned(),
            users: vec!["bob".to_owned()],
        };
        (Self {}, Queues { queues: vec![queue] })
    }
}

object! {
    /// Reads up to 100 events of a queue, oldest first. They stay in the queue until `DropEvents`.
    #[serde(deny_unknown_fields)]
    pub struct ReadEvents {
        /// The name of the queue.
        pub queue: String,
        /// Only events with a higher number than this are read. By default all are.
        pub after: Option<EventNumber>,
    }
}

object! {
    /// Events of one queue.
    pub struct Events {
        /// The events, oldest first.
        pub events: Vec<Event>,
    }
}

object! {
    /// One event of a queue.
    pub struct Event {
        /// The number of the event in its queue.
        pub number: EventNumber,
        /// The event in the format of S3, or a test message.
        pub record: Value,
    }
}

impl Call for ReadEvents {
    type Answer = Events;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Events) {
        let record = json!({
            "eventTime": "2026-03-01T12:00:00.000Z",
            "eventName": "ObjectCreated:Put",
            "s3": { "bucket": { "name": "photos" }, "object": { "key": "a.jpg", "size": 48_213 } },
        });
        let event = Event { number: EventNumber(42), record };
        (Self { queue: "uploads".to_owned(), after: Some(EventNumber(41)) }, Events { events: vec![event] })
    }
}

object! {
    /// Removes events that were read from a queue.
    #[serde(deny_unknown_fields)]
    pub struct DropEvents {
        /// The name of the queue.
        pub queue: String,
        /// The number of the last event to remove. All earlier events are also removed.
        pub through: EventNumber,
    }
}

object! {
    /// The result of removing events from a queue.
    pub struct EventsDropped {
        /// The number up to which all events are removed.
        pub through: EventNumber,
    }
}

impl Call for DropEvents {
    type Answer = EventsDropped;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, EventsDropped) {
        let through = EventNumber(42);
        (Self { queue: "uploads".to_owned(), through }, EventsDropped { through })
    }
}

object! {
    /// Sets the users whose buckets may send events to a queue or a webhook, in addition to its owner.
    #[serde(deny_unknown_fields)]
    pub struct ShareTarget {
        /// Whether the name is that of a queue or of a webhook.
        pub kind: QueueKind,
        /// The name of the queue or of the webhook.
        pub name: String,
        /// The names or IDs of up to 100 users, or `*` for all users. Users who are not listed lose the
        /// permission.
        pub users: Vec<String>,
    }
}

object! {
    /// The users who may now use a queue or a webhook.
    pub struct TargetShared {
        /// The users as they were given.
        pub users: Vec<String>,
    }
}

impl Call for ShareTarget {
    type Answer = TargetShared;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, TargetShared) {
        let users = vec!["bob".to_owned()];
        let request = Self { kind: QueueKind::Queue, name: "uploads".to_owned(), users: users.clone() };
        (request, TargetShared { users })
    }
}

/// The number of an event in its queue. It is a string, because many JSON parsers cannot represent a 64-bit
/// integer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, schemars::JsonSchema)]
pub struct EventNumber(#[schemars(with = "String")] pub u64);

impl Serialize for EventNumber {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for EventNumber {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let not_a_number = || D::Error::custom(format!("{text:?} is not the number of an event"));
        text.parse().map(Self).map_err(|_| not_a_number())
    }
}
