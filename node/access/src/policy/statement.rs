//! One statement of a policy: parsed, and matched with a request.

use std::collections::BTreeSet;

use mucura_s3_wire::S3Error;

use crate::policy::action::Action;
use crate::policy::condition::Condition;
use crate::policy::context::Context;
use crate::policy::json::{Json, text_member};
use crate::policy::key::ConditionKey;
use crate::policy::pattern::{Pattern, Syntax, Variables, Wildcards};
use crate::policy::principal::Principal;
use crate::policy::refusal::{invalid_action, malformed, missing};
use crate::policy::requester::Requester;
use crate::policy::resource::ResourcePattern;
use crate::policy::verdict::{MatchedStatement, PolicyQuestion, PrincipalMatch};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Allow,
    Deny,
}

/// The entries of a member such as `Action`, or of its opposite such as `NotAction`.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Listed<T> {
    These(Vec<T>),
    AllBut(Vec<T>),
}

impl<T> Listed<T> {
    pub(super) fn covers(&self, hit: impl Fn(&T) -> bool) -> bool {
        match self {
            Self::These(list) => list.iter().any(hit),
            Self::AllBut(list) => !list.iter().any(hit),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Statement {
    pub(super) number: usize,
    pub(super) sid: Option<String>,
    pub(super) effect: Effect,
    pub(super) principals: Listed<Principal>,
    pub(super) actions: BTreeSet<Action>,
    /// An entry of `Action` whose actions are on none of the resources.
    idle_action: Option<String>,
    /// Whether an entry of `Action` or `NotAction` stands only for actions of the self-service API.
    pub(super) names_self_service: bool,
    pub(super) resources: Listed<ResourcePattern>,
    pub(super) conditions: Vec<Condition>,
}

/// The members of a statement, each at most once.
#[derive(Default)]
struct Members<'a> {
    sid: Option<&'a str>,
    effect: Option<&'a str>,
    principal: Option<Listed<Principal>>,
    action: Option<Listed<&'a str>>,
    resource: Option<Listed<&'a str>>,
    condition: Option<&'a Json>,
}

impl Statement {
    /// Reads a statement. `number` is its position in the policy, from 1.
    /// `bucket` is `None` in a session policy.
    pub(super) fn parse(
        json: &Json,
        number: usize,
        bucket: Option<&str>,
        variables: Variables,
    ) -> Result<Self, S3Error> {
        let members = Members::read(json)?;
        let effect = match members.effect.ok_or_else(|| missing("Effect"))? {
            "Allow" => Effect::Allow,
            "Deny" => Effect::Deny,
            other => return Err(malformed(format!("Invalid effect: {other}"))),
        };
        let principals = match (members.principal, bucket) {
            (principals, Some(_)) => principals.ok_or_else(|| missing("Principal"))?,
            (None, None) => Listed::These(vec![Principal::Everyone]),
            (Some(_), None) => return Err(malformed("A session policy must not have a principal")),
        };
        if effect == Effect::Allow && matches!(principals, Listed::AllBut(_)) {
            return Err(malformed("Allow with NotPrincipal is not allowed"));
        }
        let mut action_names = members.action.ok_or_else(|| missing("Action"))?;
        if bucket.is_none() {
            let (Listed::These(names) | Listed::AllBut(names)) = &mut action_names;
            names.retain(|name| {
                name.split_once(':').is_none_or(|(service, _)| service.eq_ignore_ascii_case("s3"))
            });
        }
        let resources = match members.resource.ok_or_else(|| missing("Resource"))? {
            Listed::These(texts) => Listed::These(read_resources(&texts, bucket, variables)?),
            Listed::AllBut(texts) => Listed::AllBut(read_resources(&texts, bucket, variables)?),
        };
        let actions = read_actions(&action_names)?;
        let idle_action = idle_action(&action_names, &resources)?;
        let (Listed::These(names) | Listed::AllBut(names)) = &action_names;
        let names_self_service = names
            .iter()
            .flat_map(|name| actions_of(name))
            .any(|all| all.iter().all(|action| action.is_self_service()));
        let conditions = match members.condition {
            Some(block) => Condition::parse_all(block, variables)?,
            None => Vec::new(),
        };
        let sid = members.sid.filter(|sid| !sid.is_empty()).map(str::to_owned);
        Ok(Self {
            number,
            sid,
            effect,
            principals,
            actions,
            idle_action,
            names_self_service,
            resources,
            conditions,
        })
    }

    /// An entry of `Action` that allows or denies nothing, because its actions are on none of the resources:
    /// `s3:GetObject` on a bucket without `/*`, for example.
    pub(super) fn idle_action(&self) -> Option<&str> {
        self.idle_action.as_deref()
    }

    /// The condition key because of which a `Deny` statement never denies anything: no request has it here.
    pub(super) fn unavailable_key(&self) -> Option<&ConditionKey> {
        if self.effect != Effect::Deny {
            return None;
        }
        let of_resources = match &self.resources {
            Listed::These(list) => list.iter().find_map(ResourcePattern::unavailable_variable),
            Listed::AllBut(_) => None,
        };
        of_resources.or_else(|| self.conditions.iter().find_map(Condition::unavailable_key))
    }

    /// Whether the statement names this resource without a policy variable.
    pub(super) fn names(&self, path: &str) -> bool {
        self.resources.covers(|pattern| pattern.matches(path, &Context::default()))
    }

    /// Whether the statement allows the action to the requester on some resource, under some conditions.
    pub(super) fn may_allow(&self, requester: Requester<'_>, action: Action) -> bool {
        self.effect == Effect::Allow
            && self.actions.contains(&action)
            && self.principals.covers(|principal| principal.covers(requester))
    }

    /// Why the statement applies to the question; `None` if it does not. `path` is the resource as it
    /// stands in an ARN.
    pub(super) fn match_question(
        &self,
        question: &PolicyQuestion<'_>,
        path: &str,
    ) -> Option<MatchedStatement> {
        let applies = self.actions.contains(&question.action)
            && self.principals.covers(|principal| principal.covers(question.requester))
            && self.resources.covers(|resource| resource.matches(path, question.context))
            && self.conditions.iter().all(|condition| condition.holds(question.context, self.effect));
        let principal = match &self.principals {
            Listed::AllBut(_) => PrincipalMatch::NotExcepted,
            Listed::These(list) if list.contains(&Principal::Everyone) => PrincipalMatch::Everyone,
            Listed::These(_) => PrincipalMatch::Named,
        };
        applies.then(|| MatchedStatement { number: self.number, sid: self.sid.clone(), principal })
    }
}

impl<'a> Members<'a> {
    fn read(json: &'a Json) -> Result<Self, S3Error> {
        let mut members = Self::default();
        let statement = json.members().ok_or_else(|| malformed("Statement must be an object"))?;
        for (name, value) in statement {
            let texts = || value.texts().ok_or_else(|| missing(name.trim_start_matches("Not")));
            let one = || malformed(format!("Statement has more than one of {name}"));
            match name.as_str() {
                "Sid" => members.sid = Some(text_member(name, value)?),
                "Effect" => members.effect = Some(text_member(name, value)?),
                "Condition" => members.condition = Some(value),
                "Principal" => put(&mut members.principal, Listed::These(Principal::parse_all(value)?), one)?,
                "NotPrincipal" => {
                    put(&mut members.principal, Listed::AllBut(Principal::parse_all(value)?), one)?;
                }
                "Action" => put(&mut members.action, Listed::These(texts()?), one)?,
                "NotAction" => put(&mut members.action, Listed::AllBut(texts()?), one)?,
                "Resource" => put(&mut members.resource, Listed::These(texts()?), one)?,
                "NotResource" => put(&mut members.resource, Listed::AllBut(texts()?), one)?,
                _ => return Err(malformed(format!("Unknown field {name}"))),
            }
        }
        Ok(members)
    }
}

/// Sets a member, which must not be set yet. A statement has either `Action` or `NotAction`, for example, not
/// both.
fn put<T>(slot: &mut Option<T>, value: T, refusal: impl Fn() -> S3Error) -> Result<(), S3Error> {
    if slot.replace(value).is_some() { Err(refusal()) } else { Ok(()) }
}

fn read_resources(
    texts: &[&str],
    bucket: Option<&str>,
    variables: Variables,
) -> Result<Vec<ResourcePattern>, S3Error> {
    let parse = |text: &&str| match bucket {
        Some(bucket) => Some(ResourcePattern::parse(text, bucket, variables)),
        None => ResourcePattern::parse_for_session(text, variables).transpose(),
    };
    texts.iter().filter_map(parse).collect()
}

/// The actions that the names of `Action` or `NotAction` stand for.
fn read_actions(names: &Listed<&str>) -> Result<BTreeSet<Action>, S3Error> {
    let (Listed::These(list) | Listed::AllBut(list)) = names;
    let mut named = BTreeSet::new();
    for name in list {
        named.extend(actions_of(name)?);
    }
    Ok(match names {
        Listed::These(_) => named,
        // A policy that denies everything but reading must not stop the bucket's links.
        Listed::AllBut(_) => Action::ALL
            .iter()
            .copied()
            .filter(|action| !named.contains(action) && !action.is_self_service())
            .collect(),
    })
}

fn idle_action(names: &Listed<&str>, resources: &Listed<ResourcePattern>) -> Result<Option<String>, S3Error> {
    let (Listed::These(names), Listed::These(resources)) = (names, resources) else { return Ok(None) };
    for name in names {
        let applies = |action: &Action| resources.iter().any(|resource| resource.suits(action.level()));
        if !actions_of(name)?.iter().any(applies) {
            return Ok(Some((*name).to_owned()));
        }
    }
    Ok(None)
}

/// The actions that a name stands for, which may have wildcards. `MalformedPolicy` if there are none.
fn actions_of(name: &str) -> Result<Vec<Action>, S3Error> {
    if let Some(action) = Action::from_name(name) {
        return Ok(vec![action]);
    }
    let syntax = Syntax { wildcards: Wildcards::On, variables: Variables::Off };
    let pattern = Pattern::parse(&name.to_ascii_lowercase(), syntax).map_err(|_| invalid_action())?;
    let nothing = Context::default();
    let fits = |action: &Action| pattern.matches(&action.as_str().to_ascii_lowercase(), &nothing);
    let actions: Vec<Action> = Action::ALL.iter().copied().filter(fits).collect();
    if actions.is_empty() { Err(invalid_action()) } else { Ok(actions) }
}
