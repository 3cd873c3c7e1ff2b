//! Commands about webhooks and event queues.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::{event_queue, webhook};
use crate::record::{EventTarget, OtherUsers, TargetUsers};
use crate::reply_type::Completion;

commands! {
    pub enum EventCommand {
        AddWebhook {
            number: 26, since: 1, reply: (),
            stores_data: true,
            decide: |c, cx| webhook::add(&c.0, cx.stamps, cx.rows),
        }
        RemoveWebhook {
            number: 27, since: 1, reply: Completion,
            decide: |c, cx| webhook::remove(&c.name, cx.rows),
        }
        DropEvents {
            number: 28, since: 1, reply: Completion,
            decide: |c, cx| event_queue::drop_events(&c.target, c.through, cx.rows),
        }
        SetTargetUsers {
            number: 35, since: 1, reply: (),
            decide: |c, cx| event_queue::set_other_users(&c.target, &c.others, cx.rows),
        }
        ChangeWebhook {
            number: 131, since: 14, reply: (),
            decide: |c, cx| webhook::change(c, cx.rows),
        }
    }
}

/// Adds a webhook, which the notification rules of buckets can then name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddWebhook(pub NewWebhook);

/// Replaces the URL and the secret of a webhook. The events that wait for it stay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeWebhook {
    pub name: String,
    pub url: String,
    pub sealed_secret: Option<Bytes>,
}

/// Removes a webhook and the events that wait for it. Answers
/// [`Completion::More`] while events are left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoveWebhook {
    pub name: String,
}

/// Removes events from a queue after their target has taken them over. Answers [`Completion::More`]
/// while some of them are left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DropEvents {
    pub target: EventTarget,
    /// The number of the last event to remove.
    pub through: u64,
}

/// Replaces the list of users besides the owner whose buckets may send events to a queue or a webhook.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetTargetUsers {
    pub target: EventTarget,
    pub others: OtherUsers,
}

/// A webhook that is added.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewWebhook {
    pub name: String,
    pub url: String,
    /// The secret that signs the calls, sealed by the site key.
    pub sealed_secret: Option<Bytes>,
    pub users: TargetUsers,
}
