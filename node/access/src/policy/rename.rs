//! Finds the statements that a rename would lift, or bring into effect. Policies name keys, and do not follow a folder.

use std::collections::BTreeSet;

use super::action::{Action, Level};
use super::condition::Condition;
use super::context::Context;
use super::document::Policy;
use super::pattern::Pattern;
use super::principal::Principal;
use super::resource::ResourcePattern;
use super::statement::{Effect, Listed, Statement};

/// The actions whose denial must survive a rename.
const GUARDED: [Action; 5] = [
    Action::GetObject,
    Action::GetObjectVersion,
    Action::ListBucket,
    Action::ListBucketVersions,
    Action::CreateLink,
];
/// Stands for a wildcard in a sample name. Only another wildcard matches it.
const FILLER: char = '\u{10ffff}';
/// A statement that needs more sample names than this counts as lifted.
const SAMPLES_MAX: usize = 2000;

/// The names for which one statement may deny or allow one action.
struct Coverage<'a> {
    statement: &'a Statement,
    /// What precedes a key in the patterns.
    root: String,
    /// A name must be in all these lists.
    names: Vec<Listed<Pattern>>,
    /// The conditions that are not about names.
    conditions: Vec<&'a Condition>,
}

impl<'a> Coverage<'a> {
    fn of(statement: &'a Statement, bucket: &str, (effect, action): (Effect, Action)) -> Option<Self> {
        if statement.effect != effect || !statement.actions.contains(&action) {
            return None;
        }
        if action.level() != Level::Object {
            let names = statement.conditions.iter().filter_map(Condition::listed_prefixes).collect();
            let conditions =
                statement.conditions.iter().filter(|it| it.listed_prefixes().is_none()).collect();
            return statement.names(bucket).then(|| Self {
                statement,
                root: String::new(),
                names,
                conditions,
            });
        }
        let widen = |list: &[ResourcePattern]| list.iter().map(|it| it.pattern.for_any_request()).collect();
        let names = vec![match &statement.resources {
            Listed::These(list) => Listed::These(widen(list)),
            Listed::AllBut(list) => Listed::AllBut(widen(list)),
        }];
        Some(Self {
            statement,
            root: format!("{bucket}/"),
            names,
            conditions: statement.conditions.iter().collect(),
        })
    }

    fn covers(&self, path: &str, rest: &str) -> bool {
        let (name, context) = (format!("{}{path}{rest}", self.root), Context::default());
        self.names.iter().all(|list| list.covers(|pattern| pattern.matches(&name, &context)))
    }

    /// Whether this applies to all callers and requests that `other` applies to.
    fn is_as_strict_as(&self, other: &Self) -> bool {
        let has_principals = match (&self.statement.principals, &other.statement.principals) {
            (Listed::These(own), _) if own.contains(&Principal::Everyone) => true,
            (Listed::These(own), Listed::These(others)) => others.iter().all(|it| own.contains(it)),
            (own, others) => own == others,
        };
        has_principals && self.conditions.iter().all(|condition| other.conditions.contains(condition))
    }

    /// Names in the folder that stand for all which are denied before the rename, or exempt after it.
    fn samples(&self, [from, to]: [&str; 2]) -> impl Iterator<Item = String> {
        self.names.iter().flat_map(move |list| {
            let (patterns, path) = match list {
                Listed::These(patterns) => (patterns, from),
                Listed::AllBut(patterns) => (patterns, to),
            };
            patterns
                .iter()
                .flat_map(move |pattern| pattern.completions(&format!("{}{path}", self.root), FILLER))
        })
    }

    fn is_lifted(&self, all: &[Self], [from, to]: [&str; 2]) -> bool {
        let mut samples = BTreeSet::from([String::new()]);
        if from.ends_with('/') {
            samples.extend(self.samples([from, to]).take(SAMPLES_MAX).chain([FILLER.to_string()]));
        }
        let substitutes: Vec<_> = all.iter().filter(|other| other.is_as_strict_as(self)).collect();
        let is_kept = |rest: &String| substitutes.iter().any(|other| other.covers(to, rest));
        (from.ends_with('/') && self.samples([from, to]).nth(SAMPLES_MAX).is_some())
            || samples.iter().any(|rest| self.covers(from, rest) && !is_kept(rest))
    }
}

impl Policy {
    fn coverages(&self, bucket: &str, kind: (Effect, Action)) -> Vec<Coverage<'_>> {
        self.statements.iter().filter_map(|it| Coverage::of(it, bucket, kind)).collect()
    }

    /// Whether this policy may let somebody read a file or folder under the first name, and `other` does not under the
    /// second. Each policy comes with the name of its bucket. Conditions count as met.
    pub fn allows_more_readers(&self, bucket: &str, other: Option<(&Self, &str)>, names: [&str; 2]) -> bool {
        let kind = (Effect::Allow, Action::GetObject);
        let of_other = other.map(|(policy, bucket)| policy.coverages(bucket, kind)).unwrap_or_default();
        self.coverages(bucket, kind).iter().any(|allowed| allowed.is_lifted(&of_other, names))
    }

    /// The number of a statement that denies reading, listing or linking under the old name of a file or folder, and
    /// not under the new one. For a folder, this includes keys that do not exist yet.
    pub fn deny_lifted_by_rename(&self, bucket: &str, names: [&str; 2]) -> Option<usize> {
        GUARDED.into_iter().find_map(|action| {
            let all = self.coverages(bucket, (Effect::Deny, action));
            all.iter().find(|denial| denial.is_lifted(&all, names)).map(|denial| denial.statement.number)
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn policy(statements: &[&str]) -> Policy {
        let deny = |rest: &&str| {
            format!(r#"{{"Effect":"Deny","Principal":"*",{}}}"#, rest.replace('@', "arn:aws:s3:::data"))
        };
        let list = Vec::from_iter(statements.iter().map(deny)).join(",");
        Policy::parse(&format!(r#"{{"Version":"2012-10-17","Statement":[{list}]}}"#), "data").unwrap()
    }

    #[test]
    fn only_a_deny_that_is_as_strict_under_the_new_name_allows_a_rename() {
        let old = r#""Action":"s3:GetObject","Resource":"@/old/x/*""#;
        let without_tls =
            r#""Action":"s3:*","Resource":"@/*","Condition":{"Bool":{"aws:SecureTransport":"false"}}"#;
        for (statements, lifted) in [
            (&[old][..], Some(1)),
            (&[without_tls, old], Some(2)),
            (&[without_tls], None),
            (&[old, r#""Action":"s3:GetObject","Resource":"@/new/*""#], None),
            (&[r#""Action":"s3:GetObject","Resource":["@/old/x/*","@/new/x/*"]"#], None),
            (&[r#""Action":"s3:GetObject","Resource":"@/*.key""#], None),
            (&[r#""Action":"s3:PutObject","Resource":"@/old/*""#], None),
            (&[r#""Action":"s3:CreateLink","Resource":"@/old/${aws:username}/*""#], Some(1)),
            (&[r#""Action":"s3:GetObject","NotResource":"@/new/public/*""#], Some(1)),
            (
                &[
                    r#""Action":"s3:ListBucket","Resource":"@","Condition":{"StringLike":{"s3:prefix":"old/x/*"}}"#,
                ],
                Some(1),
            ),
        ] {
            assert_eq!(
                policy(statements).deny_lifted_by_rename("data", ["old/", "new/"]),
                lifted,
                "{statements:?}"
            );
        }
    }

    proptest! {
        #[test]
        fn no_allowed_rename_of_a_folder_frees_a_key(
            patterns in prop::array::uniform2("[ab/*]{1,5}"),
            member in "(Not)?Resource",
            names in prop::collection::vec("[ab/]{0,4}", 60),
        ) {
            let [one, other] = patterns;
            let policy = policy(&[&format!(r#""Action":"s3:GetObject","{member}":["@/{one}","@/{other}"]"#)]);
            let is_denied = |folder, name| policy.statements[0].names(&format!("data/{folder}{name}"));
            let frees_key = names.iter().any(|name| is_denied("a/", name) && !is_denied("b/", name));
            prop_assert!(!frees_key || policy.deny_lifted_by_rename("data", ["a/", "b/"]).is_some());
        }
    }
}
