//! What shares allow their recipients.

use crate::decision::Reason;
use crate::member::{Use, use_of};
use crate::policy::{Action, Requester};
use crate::question::Question;

/// A folder or a single file of a bucket that is shared with the requester.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedFolder {
    /// It is empty for the whole bucket, ends with a slash for a folder, and is otherwise the key of a file.
    pub prefix: String,
    pub may_write: bool,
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

/// The reason for which a share allows the request, if one does. Nobody can share what they cannot read themselves.
pub(crate) fn allowed_by_share(question: &Question<'_>) -> Option<Reason> {
    let is_user = matches!(question.requester, Requester::User { .. });
    if question.shares.is_empty() || !is_user || question.object_owner() != question.bucket.owner {
        return None;
    }
    let name = question.resource.key.unwrap_or_else(|| question.for_policy().listed_prefix());
    // A listing whose prefix is the key of a shared file would also show the longer keys.
    let reaches =
        |share: &SharedFolder| share.covers(name) && (share.is_folder() || question.resource.key.is_some());
    let covers = |share: &&SharedFolder| match use_of(question.action) {
        Use::Locate => true,
        Use::Read => reaches(share),
        Use::Write => share.may_write && reaches(share),
        Use::Manage => false,
    };
    if let Some(share) = question.shares.iter().find(covers) {
        return Some(Reason::Shared { prefix: share.prefix.clone() });
    }
    let is_above = question.shares.iter().any(|share| share.prefix.starts_with(name));
    (question.action == Action::ListBucket && is_above).then_some(Reason::LeadsToShare)
}
