//! What shares allow their recipients, and what links are limited to.

use mucura_types::BucketId;

use crate::decision::Reason;
use crate::member::{Use, use_of};
use crate::policy::{Action, PolicyQuestion, Requester};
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

/// All that the holder of a link can do. It never includes old versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkLimit {
    pub bucket: BucketId,
    /// One object, or a folder, which is empty or ends with a slash.
    pub path: String,
    pub is_drop_box: bool,
}

impl LinkLimit {
    pub fn is_folder(&self) -> bool {
        self.path.is_empty() || self.path.ends_with('/')
    }

    pub(crate) fn covers(&self, question: &PolicyQuestion<'_>, bucket: Option<BucketId>) -> bool {
        let name = question.resource.key.unwrap_or_else(|| question.listed_prefix());
        let is_inside = if self.is_folder() { name.starts_with(&self.path) } else { name == self.path };
        bucket == Some(self.bucket)
            && match question.action {
                Action::GetBucketLocation => true,
                Action::GetObject => is_inside && !self.is_drop_box,
                Action::ListBucket => is_inside && !self.is_drop_box && self.is_folder(),
                Action::PutObject | Action::AbortMultipartUpload | Action::ListMultipartUploadParts => {
                    // The owner's tools would resolve such a key to a place outside the visitor's folder.
                    is_inside && self.is_drop_box && !name.split(['/', '\\']).any(|part| part == "..")
                }
                _ => false,
            }
    }
}
