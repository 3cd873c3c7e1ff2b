//! What shares allow their recipients.

use crate::capability::Intent;
use crate::decision::{Decision, Reason};
use crate::member::{Use, use_of};
use crate::policy::{Action, Requester};
use crate::question::Question;

/// A folder or a single file of a bucket that is shared with the requester.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedFolder {
    /// It is empty for the whole bucket, ends with a slash for a folder, and is otherwise the key of a file.
    pub prefix: String,
    pub may_write: bool,
    /// Whether the site has yet to receive or check its files.
    pub is_waiting: bool,
}

impl SharedFolder {
    fn is_folder(&self) -> bool {
        self.prefix.is_empty() || self.prefix.ends_with('/')
    }

    /// Whether the share includes the object with this key.
    pub fn covers(&self, key: &str) -> bool {
        if self.is_folder() { key.starts_with(&self.prefix) } else { key == self.prefix }
    }
}

/// What the shares say about the request, if any concerns it. Nobody can share what they cannot read themselves.
pub(crate) fn decide_by_shares(question: &Question<'_>) -> Option<Decision> {
    let is_user = matches!(question.requester, Requester::User { .. });
    if question.shares.is_empty() || !is_user || question.object_owner() != question.bucket.owner {
        return None;
    }
    let name = question.resource.key.unwrap_or_else(|| question.for_policy().listed_prefix());
    // A listing whose prefix is the key of a shared file would also show the longer keys.
    let reaches =
        |share: &SharedFolder| share.covers(name) && (share.is_folder() || question.resource.key.is_some());
    let is_removal = question.action == Action::DeleteObject
        && matches!(question.intent, Intent::Move { .. } | Intent::Vacate);
    let takes_away = |share: &SharedFolder| {
        is_removal && (share.prefix == name || (name.ends_with('/') && share.prefix.starts_with(name)))
    };
    let covers = |share: &&SharedFolder| match use_of(question.action) {
        Use::Locate => true,
        Use::Read => reaches(share),
        Use::Write => share.may_write && reaches(share) && !takes_away(share),
        Use::Manage => false,
    };
    if let Some(share) = question.shares.iter().filter(covers).min_by_key(|share| share.is_waiting) {
        return Some(unless_waiting(share, Reason::Shared { prefix: share.prefix.clone() }));
    }
    if question.shares.iter().any(takes_away) {
        return Some(Decision::refuse(Reason::SharedItself));
    }
    // A listing without a waiting share would look complete.
    let below = question
        .shares
        .iter()
        .filter(|share| share.prefix.starts_with(name))
        .max_by_key(|share| share.is_waiting);
    below
        .filter(|_| question.action == Action::ListBucket)
        .map(|share| unless_waiting(share, Reason::LeadsToShare))
}

fn unless_waiting(share: &SharedFolder, reason: Reason) -> Decision {
    if share.is_waiting { Decision::refuse(Reason::ShareWaits) } else { Decision::allow(reason) }
}
