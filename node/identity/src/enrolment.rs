//! Admits the people whom an issuer or a VO vouches for: at once by a rule, or after approval.

use mucura_metadata::accounts::{
    AREA_FORMAT_VERSION, Asserted, Enrolment, Kind, Rule, StatedPerson, Value, entries_of,
};
use mucura_types::{GroupRole, Timestamp};

use crate::DAY_MS;
use crate::accounts::Accounts;
use crate::error::{AccountError, Message};
use crate::identities::{self, Link};
use crate::issuers::KnownIssuer;
use crate::jwt::Person;
use crate::plan::Plan;
use crate::principal::Principal;
use crate::users::{self, Created};

pub const WAITING_MAX: usize = 1000;
const GROUPS_SHOWN_MAX: usize = 10;
const WAITING_LIFETIME_MS: u64 = 30 * DAY_MS;

/// What becomes of a person who has signed in through an issuer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    Known(Link),
    Enrolled(Link, Created),
    /// The request was made now, and waits for approval.
    Requested(Request),
    /// An earlier request still waits.
    Waiting,
}

/// A request for an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub id: String,
    pub enrolment: Enrolment,
    pub stated: StatedPerson,
}

impl Request {
    /// The name and the address that the issuer has stated, or else the identity.
    pub fn person(&self) -> String {
        match (&self.stated.name, &self.stated.email) {
            (Some(name), Some(email)) => format!("{name} <{email}>"),
            (Some(text), None) | (None, Some(text)) => text.clone(),
            (None, None) => self.enrolment.identity.clone(),
        }
    }
}

/// The groups of this site that the person belongs to by the issuer's word.
pub fn asserted(
    accounts: &Accounts<'_>,
    known: &KnownIssuer,
    person: &Person,
) -> Result<Vec<Asserted>, AccountError> {
    crate::groups::asserted(accounts, &known.issuer, &person.groups)
}

/// Finds the person's account, or applies the issuer's rules. Only if `may_wait` is a request stored.
pub fn admit(
    plan: &mut Plan<'_>,
    known: &KnownIssuer,
    person: &Person,
    may_wait: bool,
) -> Result<Admission, AccountError> {
    let issuer = &known.issuer;
    if let Some(link) = identities::find(plan, issuer, &person.subject)? {
        return Ok(Admission::Known(link));
    }
    let mut rules = issuer.rules.iter();
    let Some(rule) = rules.find(|rule| rule.group.as_ref().is_none_or(|group| person.groups.contains(group)))
    else {
        return Err(AccountError::Forbidden(Message::because(
            "NoAccount",
            format!(
                "you have no account here, and no rule of this site admits you; contact its operators, and tell them \
             that the claim {:?} {}",
                issuer.groups_claim,
                describe_groups(person)
            ),
        )));
    };
    let is_trusted = known.options.trusts_email && !person.is_email_unverified;
    let applicant = Applicant {
        identity: identities::name_at(&issuer.url, &person.subject),
        issuer: known.name.clone(),
        names: person.names.clone(),
        email: if is_trusted { person.stated.email.clone() } else { person.email.clone() },
        stated: person.stated.clone(),
    };
    apply(plan, applicant, rule, may_wait)
}

fn describe_groups(person: &Person) -> String {
    let (shown, others) = person.groups.split_at(person.groups.len().min(GROUPS_SHOWN_MAX));
    match others.len() {
        _ if person.are_groups_withheld => {
            "was left out by your provider, because you have too many groups".to_owned()
        }
        0 if shown.is_empty() => "has no groups".to_owned(),
        0 => format!("has {}", shown.join(", ")),
        more => format!("has {} and {more} more", shown.join(", ")),
    }
}

/// A person without an account, who has proved an identity.
pub(crate) struct Applicant {
    pub(crate) identity: String,
    pub(crate) issuer: String,
    /// Texts from which a user name can be made, the best first.
    pub(crate) names: Vec<String>,
    pub(crate) email: Option<String>,
    pub(crate) stated: StatedPerson,
}

/// Enrols the person, or asks for approval, as the rule says.
pub(crate) fn apply(
    plan: &mut Plan<'_>,
    applicant: Applicant,
    rule: &Rule,
    may_wait: bool,
) -> Result<Admission, AccountError> {
    let enrolment = Enrolment {
        identity: applicant.identity,
        issuer: applicant.issuer,
        name: suggested_name(&applicant.names),
        email: applicant.email.filter(|email| users::check_email(email).is_ok()).unwrap_or_default(),
        requested: plan.now,
        approvers: rule.approvers,
        account: rule.account.clone(),
    };
    let id = blake3::hash(enrolment.identity.as_bytes()).to_hex()[..16].to_owned();
    if !rule.needs_approval {
        forget(plan, &id)?;
        let (link, created) = enrol(plan, &enrolment, None)?;
        return Ok(Admission::Enrolled(link, created));
    }
    let waiting = waiting(plan)?;
    if waiting.iter().any(|request| request.id == id) {
        return Ok(Admission::Waiting);
    }
    if !may_wait {
        return Err(AccountError::Forbidden(Message::because(
            "NoAccount",
            "you have no account here yet; sign in with a browser to ask for one",
        )));
    }
    if waiting.len() >= WAITING_MAX {
        return Err(AccountError::Conflict(Message::because(
            "TooManyEnrolments",
            format!("{WAITING_MAX} requests are waiting for approval, which is the limit; try again later"),
        )));
    }
    // Far from the limit, people who enrol at the same moment need not wait for each other.
    if waiting.len() >= WAITING_MAX / 2 {
        plan.depend_on(plan.own_subject(), Kind::Enrolment);
    }
    plan.put_until(plan.own_subject(), &id, Value::Enrolment(enrolment.clone()), Some(ends(&enrolment)));
    let stated = applicant.stated;
    if mucura_metadata::format_version(plan.view)? >= AREA_FORMAT_VERSION {
        plan.put_until(plan.own_subject(), &id, Value::StatedPerson(stated.clone()), Some(ends(&enrolment)));
    }
    Ok(Admission::Requested(Request { id, enrolment, stated }))
}

fn forget(plan: &mut Plan<'_>, id: &str) -> Result<(), AccountError> {
    plan.delete_own(plan.own_subject(), Kind::StatedPerson, id)?;
    plan.delete_own(plan.own_subject(), Kind::Enrolment, id).map(drop)
}

fn ends(enrolment: &Enrolment) -> Timestamp {
    Timestamp(enrolment.requested.0.saturating_add(WAITING_LIFETIME_MS))
}

/// A valid user name that resembles the person's name at the issuer.
fn suggested_name(names: &[String]) -> String {
    let clean = |text: &String| {
        let local = text.split('@').next().unwrap_or_default().to_lowercase();
        let words = local
            .split(|c: char| !(c.is_ascii_alphanumeric() || "._".contains(c)))
            .filter(|word| !word.is_empty());
        let name: String = words.collect::<Vec<_>>().join("-").chars().take(40).collect();
        crate::names::check_form(&name).is_ok().then_some(name)
    };
    names.iter().find_map(clean).unwrap_or_else(|| "member".to_owned())
}

fn enrol(
    plan: &mut Plan<'_>,
    enrolment: &Enrolment,
    name: Option<&str>,
) -> Result<(Link, Created), AccountError> {
    let name = match name {
        Some(name) => name.to_owned(),
        None => crate::names::first_free(plan, &enrolment.name)?,
    };
    let created = users::create(plan, (&name, &enrolment.email), &enrolment.account, true)?;
    plan.put(created.id, &enrolment.identity, Value::Identity { linked: plan.now });
    Ok((Link { user: created.id, name: enrolment.identity.clone(), linked: plan.now }, created))
}

/// The requests that wait for approval, the oldest first.
pub fn waiting(accounts: &Accounts<'_>) -> Result<Vec<Request>, AccountError> {
    let entries = entries_of(accounts.view, accounts.own_subject(), Kind::Enrolment)?.into_iter();
    let request = |entry: mucura_metadata::accounts::Entry| match entry.record.value {
        Some(Value::Enrolment(enrolment)) if ends(&enrolment) > accounts.now => {
            Some(Request { id: entry.id.name, enrolment, stated: StatedPerson::default() })
        }
        _ => None,
    };
    let mut requests: Vec<Request> = entries.filter_map(request).collect();
    for request in &mut requests {
        if let Some(Value::StatedPerson(stated)) =
            accounts.value(accounts.own_subject(), Kind::StatedPerson, &request.id)?
        {
            request.stated = stated;
        }
    }
    requests.sort_by_key(|request| request.enrolment.requested);
    Ok(requests)
}

/// The requests that the caller may decide as a manager of a group.
pub fn waiting_for(accounts: &Accounts<'_>, caller: &Principal) -> Result<Vec<Request>, AccountError> {
    caller.check_signed_in_here(accounts)?;
    let manages = |group| caller.requester().role_in(group) == Some(GroupRole::Manager);
    let mut requests = waiting(accounts)?;
    requests.retain(|request| request.enrolment.approvers.is_some_and(manages));
    Ok(requests)
}

/// The mail addresses of the managers who may decide a request.
pub fn approver_addresses(accounts: &Accounts<'_>, request: &Request) -> Result<Vec<String>, AccountError> {
    request.enrolment.approvers.map_or(Ok(Vec::new()), |group| crate::groups::addresses(accounts, group))
}

/// A decision about a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    pub id: String,
    pub approve: bool,
    /// Replaces the suggested user name.
    pub name: Option<String>,
}

/// Approves or rejects one of the `requests`. An approval creates the account and its bucket.
pub fn decide(
    plan: &mut Plan<'_>,
    requests: Vec<Request>,
    decision: &Decision,
) -> Result<(Request, Option<Created>), AccountError> {
    let missing = || AccountError::NotFound(format!("there is no waiting request {}", decision.id).into());
    let request = requests.into_iter().find(|request| request.id == decision.id).ok_or_else(missing)?;
    forget(plan, &request.id)?;
    if !decision.approve {
        return Ok((request, None));
    }
    for other in
        mucura_metadata::accounts::indexed(plan.view, Kind::Identity, Some(&request.enrolment.identity))?
    {
        if let Some(name) = plan.name_of(other.id.subject)? {
            return Err(AccountError::Conflict(Message::because(
                "AlreadyEnrolled",
                format!("this person already has the account {name}; reject the request"),
            )));
        }
    }
    let (_, created) = enrol(plan, &request.enrolment, decision.name.as_deref())?;
    Ok((request, Some(created)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_at_an_issuer_gives_a_valid_user_name() {
        let suggest = |user_name: &str, email: Option<&str>| {
            suggested_name(&[user_name].into_iter().chain(email).map(str::to_owned).collect::<Vec<_>>())
        };
        assert_eq!(suggest("Marie Curie", None), "marie-curie");
        assert_eq!(suggest("m.curie@in2p3.example", None), "m.curie");
        assert_eq!(suggest("王芳", Some("wang.fang@ihep.example")), "wang.fang");
        assert_eq!(suggest("<script>", None), "script");
        assert_eq!(suggest("0123456789abcdef", None), "member");
        assert_eq!(suggest(&"x".repeat(500), None).len(), 40);
    }
}
