//! What shares allow their recipients.

use crate::decision::Reason;
use crate::member::{Use, use_of};
use crate::policy::{Action, Requester};
use crate::question::Question;

/// A folder of a bucket that is shared with the requester.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedFolder {
    /// It is empty for the whole bucket, or ends with a slash.
    pub prefix: String,
    pub may_write: bool,
}

/// The reason for which a share allows the request, if one does. Nobody can share what they cannot read themselves.
pub(crate) fn allowed_by_share(question: &Question<'_>) -> Option<Reason> {
    let is_user = matches!(question.requester, Requester::User { .. });
    if question.shares.is_empty() || !is_user || question.object_owner() != question.bucket.owner {
        return None;
    }
    let name = question.resource.key.unwrap_or_else(|| question.for_policy().listed_prefix());
    let covers = |share: &&SharedFolder| match use_of(question.action) {
        Use::Locate => true,
        Use::Read => name.starts_with(&share.prefix),
        Use::Write => share.may_write && name.starts_with(&share.prefix),
        Use::Manage => false,
    };
    if let Some(share) = question.shares.iter().find(covers) {
        return Some(Reason::Shared { prefix: share.prefix.clone() });
    }
    let is_above = question.shares.iter().any(|share| share.prefix.starts_with(name));
    (question.action == Action::ListBucket && is_above).then_some(Reason::LeadsToShare)
}
