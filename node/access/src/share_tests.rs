//! Shares and links in decisions, against a direct statement of their rules.

use mucura_types::{Acl, BucketId, Ownership, UserId};
use proptest::prelude::*;

use crate::policy::{Action, Level, Policy};
use crate::{
    BucketFacts, Context, Intent, Limits, LinkLimit, LinkMaker, Question, Reason, Requester, Resource,
    SharedFolder, decide, decide_missing,
};

const OWNER: Requester<'_> = Requester::User { id: UserId(7), name: "ada", groups: &[] };
const RECIPIENT: Requester<'_> = Requester::User { id: UserId(9), name: "bo", groups: &[] };
const READS: [Action; 4] =
    [Action::GetObject, Action::GetObjectVersion, Action::ListBucket, Action::ListBucketVersions];
const WRITES: [Action; 3] = [Action::PutObject, Action::DeleteObject, Action::AbortMultipartUpload];
const OTHERS: [Action; 4] =
    [Action::PutObjectAcl, Action::PutBucketPolicy, Action::DeleteBucket, Action::PutBucketVersioning];

/// Who asks about the bucket 1 of [`OWNER`], and with what.
struct Case<'a> {
    requester: Requester<'a>,
    shares: &'a [SharedFolder],
    limits: &'a Limits,
    policy: Option<&'a Policy>,
}

impl Case<'_> {
    /// Decides about a key, or about a listing with that prefix. Returns the reason if the request is allowed, and
    /// whether the requester may learn that the key does not exist.
    fn ask(&self, action: Action, path: &str) -> (Option<Reason>, bool) {
        let (acl, mut context) = (Acl::private(UserId(7)), Context::default());
        let key = (action.level() == Level::Object).then_some(path);
        if key.is_none() {
            context.set("s3:prefix", path);
        }
        let bucket = BucketFacts {
            id: BucketId(1),
            owner: UserId(7),
            acl: &acl,
            ownership: Ownership::BucketOwnerEnforced,
            block: Default::default(),
            policy: self.policy,
        };
        let question = Question {
            intent: Intent::Plain,
            has_login: false,
            requester: self.requester,
            limits: self.limits,
            action,
            resource: Resource { bucket: "runs", key },
            bucket,
            object: None,
            shares: self.shares,
            upload_initiator: None,
            context: &context,
        };
        let decision = decide(&question);
        (decision.allowed.then_some(decision.reason), key.is_some() && decide_missing(&question).allowed)
    }
}

fn action() -> impl Strategy<Value = Action> {
    prop::sample::select([&READS[..], &WRITES, &OTHERS].concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(5000))]

    #[test]
    fn a_share_allows_its_folder_or_file_and_reveals_nothing_outside_it(
        shares in prop::collection::vec(("([ab]/){0,2}[ab]?", any::<bool>()), 0..3),
        action in action(),
        path in "([ab]/){0,2}[ab]{0,2}",
    ) {
        let share = |(prefix, may_write)| SharedFolder { prefix, may_write, is_waiting: false };
        let shares = Vec::from_iter(shares.into_iter().map(share));
        let around = || shares.iter().filter(|share| match share.prefix.ends_with(['a', 'b']) {
            true => path == share.prefix && action.level() == Level::Object,
            false => path.starts_with(&share.prefix),
        });
        let may_read = around().next().is_some();
        let case = Case { requester: RECIPIENT, shares: &shares, limits: Limits::NONE, policy: None };
        let (reason, learns_of_absence) = case.ask(action, &path);

        let is_above = shares.iter().any(|share| share.prefix.starts_with(&path));
        let is_filtered = action == Action::ListBucket && !may_read && is_above;
        prop_assert_eq!(reason == Some(Reason::LeadsToShare), is_filtered);
        let expected = match action {
            _ if READS.contains(&action) => may_read || is_filtered,
            _ if WRITES.contains(&action) => around().any(|share| share.may_write),
            _ => false,
        };
        prop_assert_eq!(reason.is_some(), expected);
        prop_assert!(!learns_of_absence || may_read);
        let anonymous = Case { requester: Requester::Anonymous, ..case };
        prop_assert_eq!(anonymous.ask(action, &path), (None, false));
    }

    #[test]
    fn a_link_allows_only_its_object_or_folder_and_a_drop_box_only_uploads(
        linked in "([ab]/){0,2}[ab]?",
        is_drop_box in any::<bool>(),
        bucket in 1..3u64,
        action in action(),
        path in "([ab]/){0,2}[ab]{0,2}",
    ) {
        let is_folder = linked.is_empty() || linked.ends_with('/');
        let is_inside = bucket == 1 && if is_folder { path.starts_with(&linked) } else { path == linked };
        let Requester::User { id, name, .. } = OWNER else { unreachable!() };
        let maker = LinkMaker { id, name: name.to_owned(), groups: Vec::new() };
        let link = Some(LinkLimit { bucket: BucketId(bucket), path: linked, is_drop_box, maker, is_waiting: false });
        let limits = Limits { link, ..Limits::default() };
        let case = Case { requester: Requester::Visitor, shares: &[], limits: &limits, policy: None };
        let (reason, learns_of_absence) = case.ask(action, &path);

        let expected = is_inside && match action {
            Action::GetObject => !is_drop_box,
            Action::ListBucket => !is_drop_box && is_folder,
            Action::PutObject | Action::AbortMultipartUpload => is_drop_box,
            _ => false,
        };
        prop_assert_eq!(reason.is_some(), expected);
        prop_assert!(!learns_of_absence || (is_inside && !is_drop_box));
    }
}

#[test]
fn a_deny_statement_overrides_a_share() {
    let text = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::runs/a/b*"}}"#;
    let policy = Policy::parse(text, "runs").unwrap();
    let shares = [SharedFolder { prefix: "a/".to_owned(), may_write: false, is_waiting: false }];
    let case = Case { requester: RECIPIENT, shares: &shares, limits: Limits::NONE, policy: Some(&policy) };
    assert!(case.ask(Action::GetObject, "a/a").0.is_some());
    assert_eq!(case.ask(Action::GetObject, "a/b"), (None, false));
}
