//! Calls about webhooks: URLs that events of buckets are sent to.

use http::Method;

use crate::call::{Call, Declaration, Role, call};
use crate::calls::Deleted;
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListWebhooks>(),
    Declaration::of::<AddWebhook>(),
    Declaration::of::<UpdateWebhook>(),
    Declaration::of::<RemoveWebhook>(),
];

object! {
    /// Lists all webhooks.
    #[serde(deny_unknown_fields)]
    pub struct ListWebhooks {}
}

object! {
    /// All webhooks of the site.
    pub struct Webhooks {
        /// The webhooks, by name.
        pub webhooks: Vec<Webhook>,
    }
}

object! {
    /// One webhook, without its secret.
    pub struct Webhook {
        /// The name of the webhook.
        pub name: String,
        /// The URL that events are sent to.
        pub url: String,
        /// Whether the site signs its requests to the webhook with a secret.
        pub signed: bool,
        /// When the webhook was added.
        pub created: String,
    }
}

impl Call for ListWebhooks {
    type Answer = Webhooks;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Webhooks) {
        let webhook = Webhook {
            name: "audit".to_owned(),
            url: "http://10.0.0.9:8080/events".to_owned(),
            signed: true,
            created: "2026-03-01T12:00:00.000Z".to_owned(),
        };
        (Self {}, Webhooks { webhooks: vec![webhook] })
    }
}

object! {
    /// Adds a webhook. The buckets of the listed users can then send notifications to its URL.
    #[serde(deny_unknown_fields)]
    pub struct AddWebhook {
        /// 1 to 80 letters, digits and `- _ .`. The name must be unique.
        pub name: String,
        /// An `http` or `https` URL.
        pub url: String,
        /// A secret of 1 to 256 bytes with which the site signs its requests. By default they are not signed.
        pub secret: Option<String>,
        /// The names or IDs of up to 100 users whose buckets may send events to the webhook, or `*` for all
        /// users. By default only the root user's buckets may.
        pub users: Option<Vec<String>>,
        /// For a webhook that is imported, when it was created, in ISO 8601.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub created: Option<String>,
    }
}

object! {
    /// A webhook that was added.
    pub struct WebhookAdded {
        /// The name of the webhook.
        pub name: String,
        /// The ARN by which the notification configurations of buckets refer to the webhook.
        pub arn: String,
    }
}

impl Call for AddWebhook {
    type Answer = WebhookAdded;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, WebhookAdded) {
        let name = "audit".to_owned();
        let request = Self {
            name: name.clone(),
            url: "http://10.0.0.9:8080/events".to_owned(),
            secret: Some("the-secret".to_owned()),
            users: Some(vec!["alice".to_owned()]),
            created: None,
        };
        (request, WebhookAdded { name, arn: "arn:mucura:sns:us-east-1::audit".to_owned() })
    }
}

object! {
    /// Replaces the URL and the secret of a webhook. Its undelivered events go to the new URL.
    #[serde(deny_unknown_fields)]
    pub struct UpdateWebhook {
        /// The name of the webhook.
        pub name: String,
        /// An `http` or `https` URL.
        pub url: String,
        /// A secret of 1 to 256 bytes; `null` if requests are not to be signed.
        pub secret: Option<String>,
    }
}

call!(UpdateWebhook => Webhooks, POST, Root, {
    let AddWebhook { name, url, secret, .. } = AddWebhook::example().0;
    (Self { name, url, secret }, ListWebhooks::example().1)
});

object! {
    /// Removes a webhook and its undelivered events.
    #[serde(deny_unknown_fields)]
    pub struct RemoveWebhook {
        /// The name of the webhook.
        pub name: String,
    }
}

impl Call for RemoveWebhook {
    type Answer = Deleted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Deleted) {
        (Self { name: "audit".to_owned() }, Deleted { deleted: "audit".to_owned() })
    }
}
