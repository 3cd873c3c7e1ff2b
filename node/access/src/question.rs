//! The input of a decision: the requester, the action, and the facts about bucket and object that count.

use mucura_types::{Acl, BucketId, GroupRole, Ownership, PublicAccessBlock, UserId};

use crate::capability::Intent;
use crate::decision::Reason;
use crate::limits::Limits;
use crate::policy::{Action, Context, Policy, PolicyQuestion, Requester, Resource, Verdict};
use crate::share::SharedFolder;

/// Asks whether a requester may do something with an existing bucket, or with an object in it. Listing and
/// creating buckets needs no such question, because every user may do that.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    pub requester: Requester<'a>,
    /// The limits of the credential that signed the request.
    pub limits: &'a Limits,
    /// Whether a person has signed in at this site, as opposed to a program with a key or a token.
    pub has_login: bool,
    pub action: Action,
    pub intent: Intent<'a>,
    /// Has a key if and only if the action is one on objects.
    pub resource: Resource<'a>,
    pub bucket: BucketFacts<'a>,
    /// The folders of the bucket that are shared with the requester.
    pub shares: &'a [SharedFolder],
    /// The object or version, if it exists. When the source of a copy is read, this is the source.
    pub object: Option<ObjectFacts<'a>>,
    /// The user who started the multipart upload that the request names.
    pub upload_initiator: Option<UserId>,
    /// The values of condition keys.
    pub context: &'a Context,
}

/// The facts about the bucket that count for a decision.
#[derive(Clone, Copy, Debug)]
pub struct BucketFacts<'a> {
    pub id: BucketId,
    pub owner: UserId,
    pub acl: &'a Acl,
    pub ownership: Ownership,
    pub block: PublicAccessBlock,
    pub policy: Option<&'a Policy>,
}

/// The facts about the object that count for a decision.
#[derive(Clone, Copy, Debug)]
pub struct ObjectFacts<'a> {
    /// An object that was uploaded without a signature belongs to the owner of the bucket.
    pub owner: UserId,
    pub acl: &'a Acl,
}

impl<'a> Question<'a> {
    /// The owner of the object. It is the owner of the bucket if there is no object, or if the bucket
    /// enforces that its owner owns everything in it.
    pub(super) fn object_owner(&self) -> UserId {
        match self.object {
            Some(object) if self.bucket.ownership != Ownership::BucketOwnerEnforced => object.owner,
            _ => self.bucket.owner,
        }
    }

    /// What the policy of the bucket says; `Silent` if it has none.
    pub(super) fn verdict(&self) -> Verdict {
        self.bucket.policy.map_or(Verdict::Silent, |policy| policy.evaluate(&self.for_policy()))
    }

    /// The statement that denies this request as one of these actions, if any does.
    pub(super) fn denial_as(&self, actions: &[Action]) -> Option<Reason> {
        actions.iter().find_map(|&action| match (Self { action, ..*self }).verdict() {
            Verdict::Deny(by) => Some(Reason::PolicyDenies(by)),
            Verdict::Allow(_) | Verdict::Silent => None,
        })
    }

    /// Whether the requester owns the bucket, or manages the group that does.
    pub(super) fn owns_bucket(&self) -> bool {
        let owner = self.bucket.owner;
        self.requester.is_user(owner) || self.requester.role_in(owner) == Some(GroupRole::Manager)
    }

    pub(super) fn for_policy(&self) -> PolicyQuestion<'a> {
        let Self { requester, action, resource, context, .. } = *self;
        PolicyQuestion { requester, action, resource, context }
    }
}
