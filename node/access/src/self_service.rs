//! Decides about the trash and about sharing.
//!
//! Invariant: only ownership of the bucket or a role in its group allows these actions, and only with a login. A policy
//! can deny them, but no policy, access control list or share allows them.

use crate::decision::{Decision, Reason};
use crate::member::role_for;
use crate::policy::Action;
use crate::question::Question;

pub(crate) fn decide(question: &Question<'_>) -> Decision {
    let (requester, owner) = (question.requester, question.bucket.owner);
    let reason = match requester.role_in(owner).filter(|role| *role >= role_for(question.action)) {
        _ if requester.is_user(owner) => Reason::OwnsBucket,
        Some(role) => Reason::MemberOfOwner(role),
        None => return Decision::refuse(Reason::NeedsRole(role_for(question.action))),
    };
    // A restore is a PUT. For a member who cannot change the policy, the trash also reveals old versions.
    let (plain, of_versions): (&[Action], &[Action]) = match question.action {
        Action::ListTrash => (&[Action::ListBucket], &[Action::ListBucketVersions]),
        Action::RestoreFromTrash => (&[Action::PutObject], &[Action::GetObject, Action::GetObjectVersion]),
        _ => (&[], &[]),
    };
    let denial = question
        .denial_as(&[question.action])
        .or_else(|| question.denial_as(plain))
        .or_else(|| question.denial_as(of_versions).filter(|_| !question.owns_bucket()))
        .or((!question.has_login).then_some(Reason::NeedsLogin));
    denial.map_or(Decision::allow(reason), Decision::refuse)
}
