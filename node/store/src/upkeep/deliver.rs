//! Background work of the leader that sends waiting events to the webhooks of the site.
//!
//! Invariants:
//! - A webhook gets its events in the order of their numbers, one message after another. A message is
//!   repeated until the webhook accepts it.
//! - An event leaves its queue only after its webhook accepted it. So each event arrives at least once, and
//!   again if the leader fails between the two.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::{Event, EventTarget, QueueRecord, events, queue, queues, webhook};
use mucura_types::Backoff;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::encryption::node_keys::NodeKeys;
use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::store::Store;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks for waiting events.
const PERIOD: Duration = Duration::from_millis(250);
const MESSAGE_EVENTS_MAX: usize = 10;
/// How long a webhook may take to accept a message.
const DELIVER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one read or change of the metadata may take.
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a webhook is left alone after a message has failed.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), REST_MAX);
const REST_MAX: Duration = Duration::from_secs(30);
/// Time between two warnings about lost events of the same queue.
const WARN_PERIOD: Duration = Duration::from_secs(60);

/// An HTTP endpoint that receives events.
#[derive(Clone, PartialEq, Eq)]
pub struct Webhook {
    pub name: String,
    /// The address that gets the requests.
    pub url: String,
    /// The key that signs the requests; none: they are not signed.
    pub secret: Option<Vec<u8>>,
}

/// A webhook did not accept a message. The text says why, for operators.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NotDelivered(pub String);

/// Sends events to webhooks. The server implements it, as the store knows no HTTP.
pub trait Courier: Send + Sync {
    /// Sends events in one message, and returns once the webhook has accepted them.
    fn deliver<'a>(
        &'a self,
        to: &'a Webhook,
        events: &'a [Event],
    ) -> Pin<Box<dyn Future<Output = Result<(), NotDelivered>> + Send + 'a>>;
}

/// Why a message could not be delivered.
#[derive(Debug, thiserror::Error)]
enum DeliveryError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Courier(#[from] NotDelivered),
}

/// What became of an attempt to deliver the next message.
#[derive(PartialEq, Eq)]
enum Delivery {
    Done,
    QueueEmpty,
}

impl Store {
    /// Delivers events through `courier` from now on, whenever this node leads the metadata log.
    pub fn deliver_events(&self, courier: Arc<dyn Courier>) {
        let deliverer =
            Arc::new(Deliverer { metadata: self.metadata().clone(), keys: self.node_keys().clone() });
        self.run(move || DeliverEvents::new(deliverer.clone(), courier.clone()));
    }
}

/// Reads the queue of a webhook and sends its events.
struct Deliverer {
    metadata: Arc<SiteMetadata>,
    keys: Arc<NodeKeys>,
}

/// Looks for waiting events. Each webhook has a task of its own, so that one that does not answer delays no
/// other.
struct DeliverEvents {
    deliverer: Arc<Deliverer>,
    courier: Arc<dyn Courier>,
    /// One task for each webhook that has waiting events. A task ends with the webhook's name once its queue
    /// is empty.
    lanes: JoinSet<String>,
    /// The webhooks that have a task.
    busy: BTreeSet<String>,
    losses: Losses,
}

impl DeliverEvents {
    fn new(deliverer: Arc<Deliverer>, courier: Arc<dyn Courier>) -> Self {
        let (lanes, busy, losses) = (JoinSet::new(), BTreeSet::new(), Losses::default());
        Self { deliverer, courier, lanes, busy, losses }
    }
}

impl Work for DeliverEvents {
    const KIND: WorkKind = WorkKind {
        name: "webhooks",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(1),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        while let Some(ended) = self.lanes.try_join_next() {
            match ended {
                Ok(webhook) => self.busy.remove(&webhook),
                // The error does not say which webhook's task panicked, so all tasks are dropped and begin
                // anew.
                Err(panicked) => {
                    (self.lanes, self.busy) = (JoinSet::new(), BTreeSet::new());
                    return Err(panicked.into());
                }
            };
        }
        // This node's rows may lag behind the log. An event that is missed now is found at the next look.
        let queues = self.deliverer.metadata.read(|view| queues(view)).await?;
        self.losses.forget_others(&queues);
        for (target, queue) in queues {
            self.losses.note(&target, queue.lost);
            if let EventTarget::Webhook(name) = target
                && queue.waiting() > 0
                && self.busy.insert(name.clone())
            {
                let (deliverer, courier, run) = (self.deliverer.clone(), self.courier.clone(), run.clone());
                self.lanes.spawn(deliverer.deliver_all(name, courier, run));
            }
        }
        Ok(Next::after(PERIOD))
    }
}

impl Deliverer {
    /// Delivers messages to a webhook until its queue is empty, and returns the webhook's name.
    async fn deliver_all(self: Arc<Self>, name: String, courier: Arc<dyn Courier>, run: WorkRun) -> String {
        let target = EventTarget::Webhook(name.clone());
        let mut backoff = BACKOFF;
        loop {
            match self.deliver_next(&target, &*courier).await {
                Ok(Delivery::QueueEmpty) => return name,
                Ok(Delivery::Done) => {
                    run.count("deliver_message");
                    backoff.reset();
                }
                Err(reason) => {
                    run.note_failure(format_args!("webhook {name}: {reason}"));
                    sleep(backoff.after_failure()).await;
                }
            }
        }
    }

    /// Delivers the next message, and removes its events from the queue.
    async fn deliver_next(
        &self,
        target: &EventTarget,
        courier: &dyn Courier,
    ) -> Result<Delivery, DeliveryError> {
        // A node that no longer leads may not know it yet. Its old rows would make it send events again that
        // the new leader has delivered.
        self.metadata.consensus.linearize(METADATA_TIMEOUT).await.map_err(StoreError::from)?;
        let wanted = target.clone();
        let read = self.metadata.read(move |view| {
            let (Some(record), Some(queue)) = (webhook(view, wanted.name())?, queue(view, &wanted)?) else {
                return Ok(None);
            };
            Ok(Some((record, events(view, &wanted, queue.first, MESSAGE_EVENTS_MAX)?)))
        });
        let Some((record, waiting)) = read.await? else { return Ok(Delivery::QueueEmpty) };
        let (message, last) = message(waiting);
        let Some(last) = last else { return Ok(Delivery::QueueEmpty) };
        let name = target.name().to_owned();
        let to = Webhook { secret: self.keys.webhook_secret(&name, &record)?, url: record.url, name };
        match timeout(DELIVER_TIMEOUT, courier.deliver(&to, &message)).await {
            Ok(taken) => taken?,
            Err(_) => return Err(NotDelivered("it timed out".to_owned()).into()),
        }
        self.metadata.drop_events(target, last, Instant::now() + METADATA_TIMEOUT).await?;
        Ok(Delivery::Done)
    }
}

/// Returns the events of the next message, and the number of the last one. A test event is a message of its
/// own: S3 gives it another form than events of objects.
fn message(waiting: Vec<(u64, Event)>) -> (Vec<Event>, Option<u64>) {
    let is_test = |event: &Event| matches!(event, Event::Test { .. });
    let alone = waiting.first().is_some_and(|(_, event)| is_test(event));
    let count = if alone { 1 } else { waiting.iter().take_while(|(_, event)| !is_test(event)).count() };
    let last = waiting.get(..count).and_then(<[_]>::last).map(|(number, _)| *number);
    (waiting.into_iter().take(count).map(|(_, event)| event).collect(), last)
}

/// How many events each queue had lost at the last warning, and when that was.
#[derive(Default)]
struct Losses(BTreeMap<EventTarget, (u64, Option<Instant>)>);

impl Losses {
    /// Forgets the queues that no longer exist.
    fn forget_others(&mut self, queues: &[(EventTarget, QueueRecord)]) {
        // Queues are listed in the order of their targets.
        self.0.retain(|target, _| queues.binary_search_by(|(there, _)| there.cmp(target)).is_ok());
    }

    /// Warns if a queue has lost events since the last warning, at most once in `WARN_PERIOD`.
    fn note(&mut self, target: &EventTarget, lost: u64) {
        let (before, warned) = self.0.entry(target.clone()).or_insert((lost, None));
        let quiet = warned.is_some_and(|warned| warned.elapsed() < WARN_PERIOD);
        if lost > *before && !quiet {
            tracing::warn!(
                ?target,
                lost = lost - *before,
                "an event queue is full; the oldest events were dropped"
            );
            (*before, *warned) = (lost, Some(Instant::now()));
        }
        *before = (*before).min(lost);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_metadata::{EventRecord, ObjectEvent, RequestIds};
    use mucura_types::{HybridTime, Timestamp, UserId};

    fn test() -> Event {
        Event::Test { bucket: "b".into(), at: Timestamp(1), request: RequestIds::default() }
    }

    fn object() -> Event {
        Event::Object(EventRecord {
            event: ObjectEvent::CreatedPut,
            at: HybridTime(1),
            change: 1,
            rule: String::new(),
            bucket: "b".into(),
            bucket_owner: UserId(1),
            key: bytes::Bytes::new(),
            size: None,
            etag: None,
            version: None,
            user: None,
            source: None,
            request: RequestIds::default(),
        })
    }

    #[test]
    fn a_test_event_goes_alone() {
        let cut = |events: &[fn() -> Event]| {
            let (events, last) = message((7..).zip(events.iter().map(|event| event())).collect());
            (events.len(), last)
        };
        assert_eq!(cut(&[]), (0, None));
        assert_eq!(cut(&[object, object, object]), (3, Some(9)));
        assert_eq!(cut(&[object, test, object]), (1, Some(7)));
        assert_eq!(cut(&[test, test, object]), (1, Some(7)));
    }
}
