//! Groups, scopes and session policies in decisions, against a direct statement of their rules.

use std::sync::Arc;

use mucura_types::{Acl, BucketId, GroupRole, Membership, Ownership, ScopePart, UserId};
use proptest::prelude::*;

use crate::policy::{Action, Level, Policy, with_ids, with_names};
use crate::{BucketFacts, Context, Limits, Question, Requester, Resource, decide, decide_missing};

const GROUP: UserId = UserId(7);
const READS: [Action; 3] = [Action::GetObject, Action::ListBucket, Action::ListBucketVersions];
const WRITES: [Action; 3] = [Action::PutObject, Action::DeleteObject, Action::AbortMultipartUpload];
const OTHERS: [Action; 5] = [
    Action::PutObjectAcl,
    Action::PutBucketPolicy,
    Action::DeleteBucket,
    Action::GetBucketAcl,
    Action::BypassGovernanceRetention,
];

/// Decides about a key, or about a listing with that prefix, in the bucket 1 of the group.
fn ask(
    requester: Requester<'_>,
    limits: &Limits,
    policy: Option<&Policy>,
    action: Action,
    path: &str,
) -> (bool, bool) {
    let (acl, mut context) = (Acl::private(GROUP), Context::default());
    let key = (action.level() == Level::Object).then_some(path);
    if key.is_none() {
        context.set("s3:prefix", path);
    }
    let ownership = Ownership::BucketOwnerEnforced;
    let bucket = BucketFacts {
        id: BucketId(1),
        owner: GROUP,
        acl: &acl,
        ownership,
        block: Default::default(),
        policy,
    };
    let resource = Resource { bucket: "runs", key };
    let question = Question {
        intent: crate::Intent::Plain,
        has_login: false,
        requester,
        limits,
        action,
        resource,
        bucket,
        object: None,
        shares: &[],
        upload_initiator: None,
        context: &context,
    };
    (decide(&question).allowed, decide_missing(&question).allowed)
}

fn member(groups: &[Membership]) -> Requester<'_> {
    Requester::User { id: UserId(9), name: "ann", groups }
}

fn scope_part() -> impl Strategy<Value = ScopePart> {
    (prop::option::of(1..3u64), "[ab/]{0,2}", any::<bool>(), any::<bool>()).prop_map(
        |(bucket, prefix, read, write)| ScopePart { bucket: bucket.map(BucketId), prefix, read, write },
    )
}

proptest! {
    #[test]
    fn a_request_needs_both_the_role_and_the_scope_and_reveals_nothing_beyond_them(
        role in prop::option::of(prop::sample::select(&[GroupRole::Reader, GroupRole::Writer, GroupRole::Manager][..])),
        scope in prop::collection::vec(scope_part(), 0..3),
        action in prop::sample::select([&READS[..], &WRITES, &OTHERS].concat()),
        path in "[ab/]{0,3}",
    ) {
        let covers = |is_given: fn(&ScopePart) -> bool| {
            let here = |part: &&ScopePart| part.bucket != Some(BucketId(2)) && path.starts_with(&part.prefix);
            scope.is_empty() || scope.iter().filter(here).any(is_given)
        };
        let may_read = role.is_some() && covers(|part| part.read);
        let expected = match action {
            _ if READS.contains(&action) => may_read,
            _ if WRITES.contains(&action) => role >= Some(GroupRole::Writer) && covers(|part| part.write),
            _ => role == Some(GroupRole::Manager) && scope.is_empty(),
        };
        let groups = Vec::from_iter(role.map(|role| Membership { group: GROUP, role }));
        let limits = Limits { scope: scope.clone(), ..Limits::default() };
        let (is_allowed, learns_of_absence) = ask(member(&groups), &limits, None, action, &path);
        prop_assert_eq!(is_allowed, expected);
        if action.level() == Level::Object {
            prop_assert!(!learns_of_absence || may_read);
        }
        prop_assert!(!is_allowed || limits.reaches_bucket(BucketId(1)));
    }
}

#[test]
fn every_session_policy_must_allow_a_request_even_for_root() {
    let policy = |statements: &str| {
        Arc::new(Policy::parse_session(&format!(r#"{{"Statement":[{statements}]}}"#)).unwrap())
    };
    let reads = policy(
        r#"{"Effect":"Allow","Action":["s3:Get*","kms:Decrypt"],"Resource":["*","arn:aws:kms:::key/1"]}"#,
    );
    let not_b = policy(
        r#"{"Effect":"Allow","Action":"*","Resource":"arn:aws:s3:::runs/*"},{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::*/b*"}"#,
    );
    let limits = Limits { policies: vec![reads, not_b], ..Limits::default() };
    let allows = |requester, action, key| ask(requester, &limits, None, action, key).0;
    assert!(allows(Requester::Operator, Action::GetObject, "a"));
    assert!(!allows(Requester::Operator, Action::GetObject, "b"));
    assert!(!allows(Requester::Operator, Action::PutObject, "a"));
    assert!(!allows(member(&[]), Action::GetObject, "a"), "a session policy grants nothing");
    assert!(
        Policy::parse_session(
            r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}}"#
        )
        .is_err()
    );
}

#[test]
fn a_policy_names_a_group_in_a_form_that_older_sites_read() {
    let written = r#"{"Statement":{"Effect":"Deny","Principal":{"AWS":"arn:aws:iam:::group/juno"},"Action":"s3:PutObject","Resource":"arn:aws:s3:::runs/*"}}"#;
    let stored = with_ids(written, &[("juno".to_owned(), GROUP)].into()).unwrap();
    assert!(stored.contains("arn:aws:iam:::user/"), "{stored}");
    assert_eq!(with_names(&stored, &[(GROUP, "juno".to_owned())].into()).unwrap(), written);
    let (policy, groups) =
        (Policy::parse(&stored, "runs").unwrap(), [Membership { group: GROUP, role: GroupRole::Manager }]);
    let allows = |action| ask(member(&groups), Limits::NONE, Some(&policy), action, "a").0;
    assert!(allows(Action::DeleteObject) && !allows(Action::PutObject));
}
