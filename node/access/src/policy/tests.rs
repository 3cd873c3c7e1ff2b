//! Policies are parsed, refused and evaluated as AWS does.

use mucura_types::UserId;
use proptest::prelude::*;

use mucura_s3_wire::request::POLICY_LEN_MAX;

use super::*;

const ANN: Requester<'_> = Requester::User { id: UserId(0xaa), name: "ann", groups: &[] };
const BOB: Requester<'_> = Requester::User { id: UserId(0xbb), name: "bob", groups: &[] };

fn parse(text: &str) -> Policy {
    Policy::parse(text, "photos").unwrap()
}

fn refusal(text: &str) -> String {
    let error = Policy::parse_new(text, "photos").unwrap_err();
    assert_eq!(error.code.as_str(), "MalformedPolicy", "{text}");
    error.message.into_owned()
}

fn verdict(policy: &Policy, requester: Requester<'_>, action: Action, key: Option<&str>) -> Verdict {
    policy.evaluate(&PolicyQuestion {
        requester,
        action,
        resource: Resource { bucket: "photos", key },
        context: &Context::of(requester),
    })
}

/// A policy with one statement, which has this effect and these other members.
fn one(effect: &str, members: &str) -> String {
    format!(r#"{{"Version": "2012-10-17", "Statement": {{"Effect": "{effect}", {members}}}}}"#)
}

const READ: &str = r#""Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*""#;

#[test]
fn one_that_forbids_outweighs_all_that_allow() {
    let policy = parse(
        r#"{"Version": "2012-10-17", "Id": "x", "Statement": [
            {"Sid": "Read", "Effect": "Allow", "Principal": {"AWS": "*"},
             "Action": ["s3:Get*", "s3:listBUCKET"], "Resource": ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]},
            {"Sid": "", "Effect": "Deny", "NotPrincipal": {"AWS": "00000000000000aa"},
             "NotAction": "s3:ListBucket", "NotResource": "arn:aws:s3:::photos/open/*"}]}"#,
    );
    let read = || {
        Verdict::Allow(MatchedStatement {
            number: 1,
            sid: Some("Read".into()),
            principal: PrincipalMatch::Everyone,
        })
    };
    let closed =
        || Verdict::Deny(MatchedStatement { number: 2, sid: None, principal: PrincipalMatch::NotExcepted });
    assert_eq!(verdict(&policy, ANN, Action::GetObject, Some("a")), read());
    assert_eq!(verdict(&policy, BOB, Action::GetObject, Some("a")), closed());
    assert_eq!(verdict(&policy, BOB, Action::GetObject, Some("open/a")), read());
    assert_eq!(verdict(&policy, BOB, Action::ListBucket, None), read());
    assert_eq!(verdict(&policy, Requester::Anonymous, Action::PutObject, Some("a")), closed());
    assert_eq!(verdict(&policy, ANN, Action::PutObject, Some("a")), Verdict::Silent);
    assert_eq!(read_text(&read()), r#"statement "Read" of the bucket policy, which applies to everyone"#);
    assert_eq!(
        read_text(&closed()),
        "statement 2 of the bucket policy, whose NotPrincipal does not exempt the caller"
    );
}

fn read_text(verdict: &Verdict) -> String {
    match verdict {
        Verdict::Allow(by) | Verdict::Deny(by) => by.to_string(),
        Verdict::Silent => String::new(),
    }
}

#[test]
fn an_action_on_objects_needs_a_resource_of_objects() {
    let members = r#""Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::photos""#;
    let policy = parse(&one("Allow", members));
    assert_eq!(verdict(&policy, BOB, Action::PutObject, Some("a")), Verdict::Silent);
}

#[test]
fn variables_stand_for_the_caller_since_2012_only() {
    let members =
        r#""Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::photos/${aws:username}/*""#;
    let policy = parse(&one("Allow", members));
    assert_ne!(verdict(&policy, ANN, Action::GetObject, Some("ann/x")), Verdict::Silent);
    assert_eq!(verdict(&policy, ANN, Action::GetObject, Some("bob/x")), Verdict::Silent);
    assert_eq!(verdict(&policy, Requester::Anonymous, Action::GetObject, Some("/x")), Verdict::Silent);
    for old in [one("Allow", members).replace("2012", "2008"), one("Allow", members).replace("Version", "Id")]
    {
        assert_eq!(verdict(&parse(&old), ANN, Action::GetObject, Some("ann/x")), Verdict::Silent);
    }
}

#[test]
fn what_is_no_policy_is_refused_in_the_words_of_aws() {
    let json = "Policies must be valid JSON and the first byte must be '{'";
    let without = |field: &str| READ.replace(field, "Sid");
    for (text, message) in [
        (String::new(), json),
        ("[]".into(), json),
        ("{\n".into(), "Policies must be valid JSON: EOF while parsing an object at line 2 column 0"),
        ("{}".into(), "Missing required field Statement"),
        (r#"{"Statement": []}"#.into(), "Statement is empty!"),
        (r#"{"Statement": "x"}"#.into(), "Statement must be an object"),
        (r#"{"Statements": []}"#.into(), "Unknown field Statements"),
        (one("Allow", READ).replace("2012", "2015"), "The policy must contain a valid version string"),
        (one("allow", READ), "Invalid effect: allow"),
        (one("Allow", r#""Sid": "x""#), "Missing required field Principal"),
        (one("Allow", &without("Principal")), "Missing required field Principal"),
        (one("Allow", &without("Action")), "Missing required field Action"),
        (one("Allow", &without("Resource")), "Missing required field Resource"),
        (one("Allow", READ).replace("Effect", "Sid"), "Missing required field Effect"),
        (one("Allow", &READ.replace("\"s3:GetObject\"", "[]")), "Missing required field Action"),
        (one("Allow", &READ.replace("Principal", "NotPrincipal")), "Allow with NotPrincipal is not allowed"),
        (one("Allow", &READ.replace("s3:GetObject", "s3:GetObjects")), "Policy has invalid action"),
        (one("Allow", &READ.replace("s3:GetObject", "sts:AssumeRole")), "Policy has invalid action"),
        (one("Allow", &READ.replace("photos/*", "videos/*")), "Policy has invalid resource"),
        (one("Allow", &READ.replace("\"*\"", "\"ann\"")), "Invalid principal in policy"),
        (one("Allow", &format!("{READ}, \"Colour\": 1")), "Unknown field Colour"),
        (
            one("Allow", &format!("{READ}, \"NotAction\": \"s3:*\"")),
            "Statement has more than one of NotAction",
        ),
        (
            format!(
                r#"{{"Statement": [{{"Sid": "a", "Effect": "Allow", {READ}}}, {{"Sid": "a", "Effect": "Deny", {READ}}}]}}"#
            ),
            "Statement IDs (SID) in a single policy must be unique",
        ),
    ] {
        assert_eq!(refusal(&text), message, "{text}");
    }
    assert!(refusal(r#"{"Statement": 1, "Statement": 2}"#).starts_with("Policies must be valid JSON: "));
}

#[test]
fn the_size_of_a_policy_is_measured_without_its_layout() {
    let spaces = " ".repeat(POLICY_LEN_MAX);
    assert!(Policy::parse_new(&format!("{}{spaces}", one("Allow", READ)), "photos").is_ok());
    let message = refusal(&one("Allow", &READ.replace("photos/*", &format!("photos/{spaces}"))));
    assert!(message.starts_with("Your policy exceeds the maximum") && message.contains("20480"), "{message}");
}

#[test]
fn a_policy_is_public_unless_it_names_someone_or_fixed_values() {
    let with = |condition: &str| one("Allow", &format!(r#"{READ}, "Condition": {condition}"#));
    for (text, public) in [
        (one("Allow", READ), true),
        (one("Deny", READ), false),
        (one("Allow", &READ.replace("\"*\"", r#"{"AWS": "ann"}"#)), false),
        (one("Allow", &READ.replace("\"*\"", r#"{"AWS": ["ann", "*"]}"#)), true),
        (one("Allow", &READ.replace("\"*\"", r#"{"Service": "logging.s3.amazonaws.com"}"#)), false),
        (with(r#"{"IpAddress": {"aws:SourceIp": "10.0.0.0/32"}}"#), false),
        (with(r#"{"IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "0.0.0.0/1"]}}"#), true),
        (with(r#"{"NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}}"#), true),
        (with(r#"{"IpAddressIfExists": {"aws:SourceIp": "10.0.0.0/8"}}"#), true),
        (with(r#"{"StringLike": {"aws:SourceVpc": "vpc-*"}}"#), true),
        (with(r#"{"StringEquals": {"aws:SourceVpc": "vpc-1"}}"#), false),
        (with(r#"{"StringEquals": {"aws:SourceVpc": "${aws:username}"}}"#), true),
        (with(r#"{"ForAllValues:StringEquals": {"aws:SourceVpc": "vpc-1"}}"#), true),
        (with(r#"{"StringLike": {"aws:Referer": "http://example.org/"}}"#), true),
        (with(r#"{"Null": {"aws:SourceVpc": "false"}}"#), true),
        (with(r#"{"StringEquals": {"aws:userid": "00000000000000aa"}}"#), false),
        (with(r#"{"StringEquals": {"aws:userid": ["00000000000000aa", "anonymous"]}}"#), true),
        (with(r#"{"StringLike": {"AWS:UserId": "anonymous"}}"#), true),
        (with(r#"{"StringEqualsIgnoreCase": {"aws:userid": "Anonymous"}}"#), true),
        (with(r#"{"StringEquals": {"aws:SourceIp": "10.0.0.1"}}"#), true),
        (with(r#"{"ArnLike": {"s3:DataAccessPointArn": "arn:aws:s3:x:1:accesspoint/*"}}"#), false),
        (with(r#"{"ArnLike": {"s3:DataAccessPointArn": "arn:aws:s3:x:*:accesspoint/*"}}"#), true),
    ] {
        assert_eq!(parse(&text).is_public(), public, "{text}");
    }
}

#[test]
fn an_action_that_is_on_no_resource_is_no_new_policy() {
    for (actions, resource, is_idle) in [
        ("\"s3:GetObject\"", "photos", true),
        ("\"s3:GetObject\"", "photos/", true),
        ("\"s3:GetObject\"", "phot??", true),
        ("\"s3:GetObject\"", "photos*", false),
        ("\"s3:GetObject\"", "photos/a", false),
        ("\"s3:ListBucket\"", "photos/*", true),
        ("\"s3:ListBucket\"", "photos", false),
        ("[\"s3:GetObject\", \"s3:ListBucket\"]", "photos/*", true),
        ("\"s3:Get*\"", "photos", false),
        ("\"s3:*\"", "photos/*", false),
        ("\"s3:ListAllMyBuckets\"", "photos*", true),
    ] {
        for effect in ["Allow", "Deny"] {
            let members =
                format!(r#""Principal": "*", "Action": {actions}, "Resource": "arn:aws:s3:::{resource}""#);
            let refused = parse(&one(effect, &members)).check_has_effect();
            assert_eq!(refused.is_err(), is_idle, "{effect} {actions} on {resource}");
        }
    }
    let both = r#""Principal": "*", "Action": ["s3:GetObject", "s3:ListBucket"],
        "Resource": ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]"#;
    assert!(parse(&one("Deny", both)).check_has_effect().is_ok());
}

#[test]
fn a_denial_on_what_is_never_known_is_no_new_policy() {
    let policy = |effect: &str, resource: &str, condition: &str| {
        let read = READ.replace("photos/*", resource);
        parse(&one(effect, &format!(r#"{read}, "Condition": {condition}"#)))
    };
    for (condition, key) in [
        (r#"{"NumericLessThan": {"s3:TlsVersion": 1.2}}"#, Some("s3:tlsversion")),
        (r#"{"StringEquals": {"aws:PrincipalTag/Team": "x"}}"#, Some("aws:principaltag/Team")),
        (r#"{"Null": {"aws:SourceVpce": "false"}}"#, Some("aws:sourcevpce")),
        (r#"{"ForAnyValue:StringNotEquals": {"aws:CalledVia": "x"}}"#, Some("aws:calledvia")),
        (r#"{"StringLike": {"s3:prefix": "${s3:BucketTag/a}/*"}}"#, Some("s3:buckettag/a")),
        (
            r#"{"Bool": {"aws:SecureTransport": "false"}, "StringEquals": {"aws:ResourceAccount": "1"}}"#,
            Some("aws:resourceaccount"),
        ),
        // A `Deny` with one of these conditions can apply to requests, so it is accepted.
        (r#"{"StringNotEquals": {"aws:SourceVpce": "vpce-1"}}"#, None),
        (r#"{"Null": {"aws:MultiFactorAuthAge": "true"}}"#, None),
        (r#"{"BoolIfExists": {"aws:MultiFactorAuthPresent": "false"}}"#, None),
        (r#"{"NumericGreaterThan": {"s3:signatureAge": 600000}}"#, None),
        (r#"{"StringEquals": {"s3:ExistingObjectTag/a": "b"}}"#, None),
        (r#"{"StringLike": {"s3:prefix": "${s3:BucketTag/a, 'b'}/*"}}"#, None),
    ] {
        let refused = policy("Deny", "photos/*", condition).check_has_effect();
        let detail = refused.map_err(|error| error.message.into_owned());
        let expected = key.map(|key| {
            format!("A Deny on the condition key {key} would have no effect, because Mucura does not support this key")
        });
        assert_eq!(detail.err(), expected, "{condition}");
        assert!(policy("Allow", "photos/*", condition).check_has_effect().is_ok(), "{condition}");
    }
    let known = r#"{"StringEquals": {"s3:prefix": "a"}}"#;
    assert!(policy("Deny", "photos/${aws:username}/*", known).check_has_effect().is_ok());
    assert!(policy("Deny", "photos/${aws:PrincipalTag/a}/*", known).check_has_effect().is_err());
}

#[test]
fn the_worst_policy_is_read_and_asked_in_no_time() {
    let fill = |member: &str, item: &dyn Fn(usize) -> String| {
        let mut items = String::new();
        for index in 0.. {
            let item = item(index);
            if items.len() + item.len() > POLICY_LEN_MAX - 300 {
                break;
            }
            items += &item;
        }
        let items = items.trim_end_matches(',');
        one("Allow", &READ.replacen(member, &format!("[{items}]"), 1))
    };
    let key = "a".repeat(1_024);
    let actions = fill("\"s3:GetObject\"", &|index| format!("\"s3:*{}\",", "*t?*".repeat(index % 3)));
    assert_ne!(verdict(&parse(&actions), ANN, Action::GetObject, Some(&key)), Verdict::Silent);
    let resources = fill("\"arn:aws:s3:::photos/*\"", &|_| "\"arn:aws:s3:::photos/*a?a*b\",".into());
    assert_eq!(verdict(&parse(&resources), ANN, Action::GetObject, Some(&key)), Verdict::Silent);
}

proptest! {
    #[test]
    fn arbitrary_texts_never_panic(text in ".{0,200}", member in "[ -~]{0,60}") {
        let _parsed = Policy::parse(&text, "photos");
        let _parsed = Policy::parse(&one("Allow", &member), "photos");
        let replaced = READ.replace("photos/*", &format!("photos/{member}"));
        if let Ok(policy) = Policy::parse(&one("Allow", &replaced), "photos") {
            verdict(&policy, ANN, Action::GetObject, Some(&text));
            policy.is_public();
        }
    }
}
