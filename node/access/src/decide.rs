//! Decides whether a request is allowed: first by the limits of its credential, then by the policy, by
//! ownership and membership, by the grants of access control lists, and by shares.

use mucura_types::{Grantee, GroupRole, Ownership};

use crate::capability::Intent;
use crate::decision::{Decision, Reason};
use crate::grant::grant_for;
use crate::member::{plain_action, role_for};
use crate::policy::{Action, Requester, Resource, Verdict};
use crate::question::Question;
use crate::rights::{AclOf, DecidingOwner, acl_right, deciding_owner};
use crate::share::decide_by_shares;
use crate::{link, self_service};

/// Decides whether an action is allowed. A `Deny` statement that applies refuses it, whatever else allows it.
/// Otherwise one `Allow` statement, ownership, one grant or one share is enough to allow it.
pub fn decide(question: &Question<'_>) -> Decision {
    if let Some(reason) = question.limits.objection(&question.for_policy(), Some(question.bucket.id)) {
        return Decision::refuse(reason);
    }
    if !question.limits.capabilities.iter().all(|capabilities| capabilities.covers(question)) {
        return Decision::refuse(Reason::OutsideCapabilities);
    }
    match question.requester {
        Requester::Operator => return Decision::allow(Reason::Operator),
        Requester::Visitor => return link::decide_for_visitor(question),
        _ if question.action.is_self_service() => return self_service::decide(question),
        Requester::Anonymous | Requester::User { .. } | Requester::Service(_) => {}
    }
    let mut refusal = Reason::NothingAllows;
    match question.verdict() {
        Verdict::Deny(_) if is_owner_managing_policy(question) => {
            return Decision::allow(Reason::OwnerKeepsPolicy);
        }
        Verdict::Deny(by) => return Decision::refuse(Reason::PolicyDenies(by)),
        Verdict::Allow(by) => match why_policy_has_no_effect(question) {
            None => return Decision::allow(Reason::PolicyAllows(by)),
            Some(reason) => refusal = reason,
        },
        Verdict::Silent => {}
    }
    if let Some(reason) = ownership(question) {
        return Decision::allow(reason);
    }
    let owner = match deciding_owner(question.action) {
        DecidingOwner::Bucket => question.bucket.owner,
        DecidingOwner::Object | DecidingOwner::Either => question.object_owner(),
    };
    if let Some(role) = question.requester.role_in(owner).filter(|role| *role >= role_for(question.action)) {
        return unless_plain_action_is_denied(question, Reason::MemberOfOwner(role));
    }
    match grant(question) {
        Granted::Yes(reason) => return Decision::allow(reason),
        Granted::WithoutEffect(reason) => refusal = reason,
        Granted::No => {}
    }
    // Shares come last, because a listing that only they allow is incomplete.
    match decide_by_shares(question) {
        Some(Decision { allowed: true, reason }) => unless_plain_action_is_denied(question, reason),
        other => other.unwrap_or(Decision::refuse(refusal)),
    }
}

/// Decides whether a requester may learn that an object, version or upload does not exist. A requester who
/// may not list the bucket gets `AccessDenied` instead, and so learns nothing about its keys.
///
/// `question` is about the action that was requested. Only a `Deny` statement against that action counts;
/// whether it would have been allowed does not matter.
pub fn decide_missing(question: &Question<'_>) -> Decision {
    let decision = decide(question);
    if decision.reason.is_final() || decision.reason == Reason::ShareWaits {
        return decision;
    }
    let Some(key) = question.resource.key else { return decision };
    // Conditions on the prefix are evaluated as for a listing of this one key.
    let mut context = question.context.clone();
    context.set("s3:prefix", key);
    let listing = decide(&Question {
        action: Action::ListBucket,
        intent: Intent::Stat,
        resource: Resource { key: None, ..question.resource },
        object: None,
        context: &context,
        ..*question
    });
    if listing.reason == Reason::LeadsToShare { Decision::refuse(Reason::NothingAllows) } else { listing }
}

/// Allows what a role or a share covers, unless the policy denies the corresponding plain action.
fn unless_plain_action_is_denied(question: &Question<'_>, reason: Reason) -> Decision {
    match question.denial_as(plain_action(question.action).as_slice()) {
        Some(denial) if !question.owns_bucket() => Decision::refuse(denial),
        _ => Decision::allow(reason),
    }
}

/// Whether the bucket's owner manages its policy, which no policy can forbid.
fn is_owner_managing_policy(question: &Question<'_>) -> bool {
    question.owns_bucket()
        && matches!(
            question.action,
            Action::GetBucketPolicy | Action::PutBucketPolicy | Action::DeleteBucketPolicy
        )
}

/// Why an `Allow` statement that applies has no effect, if it has none.
fn why_policy_has_no_effect(question: &Question<'_>) -> Option<Reason> {
    let stranger = matches!(question.requester, Requester::Anonymous | Requester::User { .. })
        && !question.owns_bucket();
    let restricted = question.bucket.block.restrict_public_buckets
        && stranger
        && question.bucket.policy.is_some_and(|policy| policy.is_public());
    if restricted {
        return Some(Reason::PublicPolicyRestricted);
    }
    let of_another = deciding_owner(question.action) == DecidingOwner::Object
        && question.object_owner() != question.bucket.owner;
    of_another.then_some(Reason::PolicyOfAnotherOwner)
}

fn ownership(question: &Question<'_>) -> Option<Reason> {
    let decider = deciding_owner(question.action);
    if decider != DecidingOwner::Bucket && question.requester.is_user(question.object_owner()) {
        return Some(match question.object {
            Some(_) => Reason::OwnsObject,
            None => Reason::OwnsBucket,
        });
    }
    if decider != DecidingOwner::Object && question.owns_bucket() {
        let is_owner = question.requester.is_user(question.bucket.owner);
        return Some(if is_owner { Reason::OwnsBucket } else { Reason::MemberOfOwner(GroupRole::Manager) });
    }
    let of_upload =
        matches!(question.action, Action::AbortMultipartUpload | Action::ListMultipartUploadParts);
    let started = question.upload_initiator.is_some_and(|initiator| question.requester.is_user(initiator));
    (of_upload && started).then_some(Reason::StartedUpload)
}

enum Granted {
    Yes(Reason),
    /// There is a grant, but a setting of the bucket takes its effect away.
    WithoutEffect(Reason),
    No,
}

fn grant(question: &Question<'_>) -> Granted {
    let Some((of, wanted)) = acl_right(question.action) else { return Granted::No };
    let acl = match (of, question.object) {
        (AclOf::Bucket, _) => question.bucket.acl,
        (AclOf::Object, Some(object)) => object.acl,
        (AclOf::Object, None) => return Granted::No,
    };
    // Every ACL gives its owner full control. If that is the bucket's group, this must not lift a member above their role.
    let (group, lacks_role) = (question.bucket.owner, |role| role < role_for(question.action));
    let is_capped = question.requester.role_in(group).is_some_and(lacks_role);
    let grants =
        acl.grants.iter().copied().filter(|grant| !(is_capped && grant.grantee == Grantee::User(group)));
    // This is a public grant only if no other grant gives the permission.
    let Some(grant) = grant_for(grants, question.requester, wanted) else { return Granted::No };
    if question.bucket.ownership == Ownership::BucketOwnerEnforced {
        return Granted::WithoutEffect(Reason::AclsDisabled);
    }
    if question.bucket.block.ignore_public_acls && grant.grantee.is_public() {
        return Granted::WithoutEffect(Reason::PublicAclsIgnored);
    }
    Granted::Yes(Reason::AclGrants { of, grantee: grant.grantee, permission: grant.permission })
}
