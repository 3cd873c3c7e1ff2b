//! A bucket policy as a whole: parsed, and evaluated for a request.

use std::collections::BTreeSet;

use mucura_s3_wire::S3Error;
use mucura_s3_wire::request::{POLICY_LEN_MAX, policy_too_long};

use crate::policy::action::Action;
use crate::policy::context::Context;
use crate::policy::json::{Json, len_without_layout, text_member};
use crate::policy::pattern::Variables;
use crate::policy::refusal::{malformed, missing, not_json};
use crate::policy::requester::Requester;
use crate::policy::statement::{Effect, Listed, Statement};
use crate::policy::verdict::{PolicyQuestion, Verdict};

#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    pub(super) statements: Vec<Statement>,
}

impl Policy {
    /// Reads a policy that a client sent for the bucket of that name.
    ///
    /// Fails like [`Policy::parse`], and if the text is too long. With ids in place of names it may become longer.
    pub fn parse_new(text: &str, bucket: &str) -> Result<Self, S3Error> {
        if len_without_layout(text) > POLICY_LEN_MAX {
            return Err(policy_too_long());
        }
        Self::parse(text, bucket)
    }

    /// Reads a policy, as it is stored, for the bucket of that name. Users who are named and not given by id are
    /// nobody: see [`with_ids`](crate::policy::with_ids).
    ///
    /// Fails with `MalformedPolicy` if the text is not a policy, names other buckets, or has unknown actions,
    /// operators or condition keys. The messages are those of AWS where they are known.
    pub fn parse(text: &str, bucket: &str) -> Result<Self, S3Error> {
        Self::parse_for(text, Some(bucket))
    }

    /// Reads a session policy. It has no principals, and may name any bucket. Actions and resources of other
    /// AWS services are accepted and match nothing.
    pub fn parse_session(text: &str) -> Result<Self, S3Error> {
        Self::parse_for(text, None)
    }

    /// Checks a session policy, and returns it without white space.
    pub fn compact_session(text: &str) -> Result<String, S3Error> {
        Self::parse_session(text)?;
        Ok(Json::parse(text)?.to_string())
    }

    fn parse_for(text: &str, bucket: Option<&str>) -> Result<Self, S3Error> {
        if !text.trim_start().starts_with('{') {
            return Err(not_json());
        }
        let json = Json::parse(text)?;
        let mut variables = Variables::Off;
        let mut statements = None;
        for (name, value) in json.members().ok_or_else(not_json)? {
            match name.as_str() {
                "Version" => {
                    variables = match value.text() {
                        Some("2012-10-17") => Variables::On,
                        Some("2008-10-17") => Variables::Off,
                        _ => return Err(malformed("The policy must contain a valid version string")),
                    };
                }
                "Id" => {
                    text_member(name, value)?;
                }
                "Statement" => statements = Some(value.one_or_many()),
                _ => return Err(malformed(format!("Unknown field {name}"))),
            }
        }
        let statements = statements.ok_or_else(|| missing("Statement"))?;
        if statements.is_empty() {
            return Err(malformed("Statement is empty!"));
        }
        let read = |(index, json)| Statement::parse(json, index + 1, bucket, variables);
        let statements = statements.iter().enumerate().map(read).collect::<Result<Vec<_>, _>>()?;
        let mut sids = BTreeSet::new();
        if !statements.iter().filter_map(|statement| statement.sid.as_ref()).all(|sid| sids.insert(sid)) {
            return Err(malformed("Statement IDs (SID) in a single policy must be unique"));
        }
        Ok(Self { statements })
    }

    /// Fails with `MalformedPolicy` if a statement has an action that is on none of its resources, or if a
    /// `Deny` statement depends on a condition key that no request has here: it would never allow or deny
    /// anything. Call this only for new policies: older ones with such a statement may be stored.
    pub fn check_has_effect(&self) -> Result<(), S3Error> {
        if let Some(action) = self.statements.iter().find_map(Statement::idle_action) {
            return Err(
                malformed("Action does not apply to any resource(s) in statement").field("Detail", action)
            );
        }
        match self.statements.iter().find_map(Statement::unavailable_key) {
            None => Ok(()),
            Some(key) => Err(malformed(format!(
                "A Deny on the condition key {key} would have no effect, because Mucura does not support \
                 this key"
            ))
            .field("Detail", key.as_str())),
        }
    }

    /// Whether the policy may allow the action to the requester at all, depending on resource and conditions.
    pub fn may_allow(&self, requester: Requester<'_>, action: Action) -> bool {
        self.statements.iter().any(|statement| statement.may_allow(requester, action))
    }

    /// The prefixes of keys in this bucket to which `Allow` statements are limited.
    pub(crate) fn allowed_prefixes(&self, bucket: &str, context: &Context) -> Vec<String> {
        let resources = self.statements.iter().flat_map(|statement| match &statement.resources {
            Listed::These(resources) if statement.effect == Effect::Allow => resources.as_slice(),
            _ => &[],
        });
        let prefix_of = |start: String| Some(start.strip_prefix(bucket)?.strip_prefix('/')?.to_owned());
        resources.filter_map(|it| prefix_of(it.pattern.start(context))).filter(|it| !it.is_empty()).collect()
    }

    /// Whether each statement names either both keys or neither.
    pub fn treats_alike(&self, bucket: &str, keys: [&str; 2]) -> bool {
        let [one, other] = keys.map(|key| format!("{bucket}/{key}"));
        self.statements.iter().all(|statement| statement.names(&one) == statement.names(&other))
    }

    /// Whether the policy names an action on the trash or on sharing. Nodes before format version 9 cannot read it then.
    pub fn names_self_service_action(&self) -> bool {
        self.statements.iter().any(|statement| statement.names_self_service)
    }

    /// Whether the policy allows or denies the request. One `Deny` statement that applies outweighs every
    /// `Allow`.
    pub fn evaluate(&self, question: &PolicyQuestion<'_>) -> Verdict {
        let path = question.resource.to_string();
        let mut verdict = Verdict::Silent;
        for statement in &self.statements {
            if statement.effect == Effect::Allow && verdict != Verdict::Silent {
                continue;
            }
            match (statement.match_question(question, &path), statement.effect) {
                (Some(by), Effect::Deny) => return Verdict::Deny(by),
                (Some(by), Effect::Allow) => verdict = Verdict::Allow(by),
                (None, _) => {}
            }
        }
        verdict
    }
}
