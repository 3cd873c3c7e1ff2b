//! The limits of a credential: the scope of an access key, the policies of a session, capabilities and links.

use std::sync::Arc;

use mucura_types::{BucketId, ScopePart};

use crate::capability::Capabilities;
use crate::decision::Reason;
use crate::link::LinkLimit;
use crate::member::{Use, use_of};
use crate::policy::{Action, Policy, PolicyQuestion, Verdict};

/// What a credential is limited to. Limits never grant anything: the user must also have the permission.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Limits {
    /// Empty if the key has no scope.
    pub scope: Vec<ScopePart>,
    /// Each of these session policies must allow a request.
    pub policies: Vec<Arc<Policy>>,
    /// Each of these sets must cover a request.
    pub capabilities: Vec<Capabilities>,
    /// Set if the credential came from a link.
    pub link: Option<LinkLimit>,
    /// The areas in which the caller may change nothing, although it is a writer of their bucket.
    pub read_only: Vec<(BucketId, String)>,
}

impl Limits {
    /// The limits of a credential that has all permissions of its user.
    pub const NONE: &'static Self = &Self {
        scope: Vec::new(),
        policies: Vec::new(),
        capabilities: Vec::new(),
        link: None,
        read_only: Vec::new(),
    };

    pub fn is_empty(&self) -> bool {
        self.scope.is_empty()
            && self.policies.is_empty()
            && self.capabilities.is_empty()
            && self.link.is_none()
            && self.read_only.is_empty()
    }

    /// Whether the scope covers something in this bucket, so that a list of buckets may show it.
    pub fn reaches_bucket(&self, bucket: BucketId) -> bool {
        self.capabilities.iter().all(|capabilities| capabilities.reaches(bucket))
            && (self.scope.is_empty()
                || self.scope.iter().any(|part| part.bucket.is_none_or(|id| id == bucket)))
    }

    /// Whether a caller who may write this key may also replace an object that has it.
    pub fn allows_overwriting(&self, bucket: BucketId, key: &str) -> bool {
        self.link.is_none()
            && self.capabilities.iter().all(|capabilities| capabilities.allows_overwriting(bucket, key))
    }

    /// Why the limits forbid a request, if they do. `bucket` is `None` for listing and creating buckets.
    pub fn objection(&self, question: &PolicyQuestion<'_>, bucket: Option<BucketId>) -> Option<Reason> {
        if !self.scope.is_empty() && !self.scope.iter().any(|part| covers(part, question, bucket)) {
            return Some(Reason::OutsideScope);
        }
        if self.link.as_ref().is_some_and(|link| !link.covers(question, bucket)) {
            return Some(Reason::OutsideLink);
        }
        if !self.capabilities.is_empty() && question.action == Action::CreateBucket {
            return Some(Reason::OutsideCapabilities);
        }
        if let Some(key) = question.resource.key
            && matches!(use_of(question.action), Use::Write | Use::Manage)
            && self.read_only.iter().any(|(id, prefix)| Some(*id) == bucket && is_in_folder(key, prefix))
        {
            return Some(Reason::ReadOnlyArea);
        }
        self.policies.iter().find_map(|policy| match policy.evaluate(question) {
            Verdict::Allow(_) => None,
            Verdict::Deny(by) => Some(Reason::SessionPolicyDenies { statement: by.number }),
            Verdict::Silent => Some(Reason::OutsideSessionPolicy),
        })
    }
}

/// A file with the folder's own name counts, because it would hide the folder from WebDAV clients.
fn is_in_folder(key: &str, prefix: &str) -> bool {
    key.starts_with(prefix) || prefix.strip_suffix('/') == Some(key)
}

fn covers(part: &ScopePart, question: &PolicyQuestion<'_>, bucket: Option<BucketId>) -> bool {
    let Some(bucket) = bucket else { return question.action == Action::ListAllMyBuckets };

    let is_inside =
        question.resource.key.unwrap_or_else(|| question.listed_prefix()).starts_with(&part.prefix);
    part.bucket.is_none_or(|id| id == bucket)
        && match use_of(question.action) {
            Use::Locate => true,
            Use::Read => part.read && is_inside,
            Use::Write => part.write && is_inside,
            Use::Manage => false,
        }
}
