//! Handlers of the calls about queues of events.

use std::collections::BTreeMap;

use mucura_admin_api::calls::events::{
    DropEvents, Event, EventNumber, Events, EventsDropped, ListQueues, Queue, QueueKind, Queues, ReadEvents,
    ShareTarget, TargetShared,
};
use mucura_metadata::{EventTarget, OtherUsers};
use mucura_s3_wire::time::iso8601;
use mucura_server_http::notify::to_json;
use mucura_store::QueueStatus;
use mucura_types::UserId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::users::find_user;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListQueues>(),
    Route::to::<ReadEvents>(),
    Route::to::<DropEvents>(),
    Route::to::<ShareTarget>(),
];

/// Stands for all users where users are listed.
pub(super) const ALL_USERS: &str = "*";

/// The most events in one answer.
const EVENTS_MAX: usize = 100;

impl Handler for ListQueues {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Queues, AdminError> {
        let fresh = node.store.fresh(deadline).await?;
        let queues = fresh.queues().await?;
        let ids =
            queues.iter().flat_map(|queue| listed(&queue.users.others).iter().chain([&queue.users.owner]));
        let names = fresh.user_names(ids.copied().collect()).await?;
        Ok(Queues { queues: queues.iter().map(|queue| queue_answer(queue, &names)).collect() })
    }
}

fn queue_answer(queue: &QueueStatus, names: &BTreeMap<UserId, String>) -> Queue {
    let kind = match queue.target {
        EventTarget::Queue(_) => QueueKind::Queue,
        EventTarget::Webhook(_) => QueueKind::Webhook,
    };
    let name_of = |id: &UserId| names.get(id).cloned().unwrap_or_else(|| id.to_string());
    let users = match &queue.users.others {
        OtherUsers::All => vec![ALL_USERS.to_owned()],
        OtherUsers::Only(users) => users.iter().map(name_of).collect(),
    };
    Queue {
        kind,
        name: queue.target.name().to_owned(),
        waiting: queue.waiting,
        oldest: queue.oldest.map(|oldest| iso8601(oldest.0)),
        lost: queue.lost,
        owner: name_of(&queue.users.owner),
        users,
    }
}

fn listed(others: &OtherUsers) -> &[UserId] {
    match others {
        OtherUsers::Only(users) => users,
        OtherUsers::All => &[],
    }
}

impl Handler for ShareTarget {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<TargetShared, AdminError> {
        let target = match self.kind {
            QueueKind::Queue => EventTarget::Queue(self.name),
            QueueKind::Webhook => EventTarget::Webhook(self.name),
        };
        let others = other_users(node, &self.users).await?;
        node.store.set_target_users(target, others, deadline).await?;
        Ok(TargetShared { users: self.users })
    }
}

/// Finds the users of a list by their names or ids.
pub(super) async fn other_users(node: &Node, users: &[String]) -> Result<OtherUsers, AdminError> {
    if users.iter().any(|user| user == ALL_USERS) {
        return Ok(OtherUsers::All);
    }
    let mut found = Vec::with_capacity(users.len());
    for user in users {
        found.push(find_user(node, user).await?);
    }
    Ok(OtherUsers::Only(found))
}

impl Handler for ReadEvents {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Events, AdminError> {
        let target = EventTarget::Queue(self.queue.clone());
        let after = self.after.unwrap_or_default().0;
        let events = node.store.fresh(deadline).await?.events(target, after, EVENTS_MAX).await?;
        let events = events.ok_or_else(|| {
            AdminError::not_found(format!(
                "there is no queue {}; `mucuractl events` lists the queues",
                self.queue
            ))
        })?;
        let event = |(number, event): &(u64, mucura_metadata::Event)| Event {
            number: EventNumber(*number),
            record: to_json(event, &node.region),
        };
        Ok(Events { events: events.iter().map(event).collect() })
    }
}

impl Handler for DropEvents {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<EventsDropped, AdminError> {
        node.store.drop_events(&EventTarget::Queue(self.queue), self.through.0, deadline).await?;
        Ok(EventsDropped { through: self.through })
    }
}
