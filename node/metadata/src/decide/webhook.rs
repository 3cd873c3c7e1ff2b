//! Adds and removes the webhooks that operators allow.

use crate::command::{ChangeWebhook, NewWebhook};
use crate::decide::event_queue::{check_others, drop_events, new_queue, remove_queue};
use crate::decide::{Decided, TEXT_MAX, check_text};
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{EventTarget, WebhookRecord};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;

/// The most webhooks of a site.
const WEBHOOKS_MAX: usize = 100;

pub(crate) fn add(new: &NewWebhook, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let NewWebhook { name, url, sealed_secret, users } = new;
    check_text(url)?;
    check_others(&users.others)?;
    if !EventTarget::is_name(name) || sealed_secret.as_ref().is_some_and(|secret| secret.len() > TEXT_MAX) {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    let target = EventTarget::Webhook(name.clone());
    // If a webhook of this name was removed, the events that waited for it must be gone first.
    if query::webhook(rows, name)?.is_some() || query::queue(rows, &target)?.is_some() {
        return Err(Rejection::WebhookExists.into());
    }
    if query::webhooks(rows)?.len() >= WEBHOOKS_MAX {
        return Err(Rejection::TooManyTargets.into());
    }
    let created = stamps.timestamp();
    let record = WebhookRecord { url: url.clone(), sealed_secret: sealed_secret.clone(), created };
    rows.put(keys::webhook(name), &record);
    new_queue(&target, users, stamps, rows);
    Ok(())
}

pub(crate) fn change(change: &ChangeWebhook, rows: &Overlay<'_>) -> Decided {
    let ChangeWebhook { name, url, sealed_secret } = change.clone();
    check_text(&url)?;
    if sealed_secret.as_ref().is_some_and(|secret| secret.len() > TEXT_MAX) {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    let old = query::webhook(rows, &name)?.ok_or(Rejection::NoSuchWebhook)?;
    rows.put(keys::webhook(&name), &WebhookRecord { url, sealed_secret, ..old });
    Ok(())
}

/// Removes a webhook. Rules that name it stay, but have no effect until there is a webhook of that name
/// again.
pub(crate) fn remove(name: &str, rows: &Overlay<'_>) -> Decided<Completion> {
    let target = EventTarget::Webhook(name.to_owned());
    if query::webhook(rows, name)?.is_none() && query::queue(rows, &target)?.is_none() {
        return Err(Rejection::NoSuchWebhook.into());
    }
    rows.delete(keys::webhook(name));
    let dropped = drop_events(&target, u64::MAX, rows)?;
    if dropped == Completion::Done {
        remove_queue(&target, rows)?;
    }
    Ok(dropped)
}
