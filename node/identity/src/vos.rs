//! The virtual organisations (VOs) that this site supports, and the callers who act for one without an account.
//!
//! Such a caller acts as the group that owns the VO's area, and is confined to that area by capabilities.

use mucura_access::{Ability, Capabilities, Capability};
use mucura_metadata::accounts::{
    Asserted, Entry, Generations, Issuer, IssuerMetadata, Kind, VO_FORMAT_VERSION, Value, Vo, entries_of,
};
use mucura_types::{BucketId, GroupRole, Timestamp, UserId};

use crate::accounts::{Accounts, check_text};
use crate::authenticate::{credential, denial_of, limits};
use crate::error::{AccountError, Denial};
use crate::issuers::{self, KnownIssuer};
use crate::plan::Plan;
use crate::principal::{Credential, CredentialKind, Parent, Principal};
use crate::standing::Standing;
use crate::{groups, identities};

const VOS_MAX: usize = 100;
const PREFIX_BYTES_MAX: usize = 256;
/// Begins the name under which a VO asserts groups, and under which its issuer's keys are stored.
const NAME_PREFIX: &str = "vo:";
/// The audience of WLCG tokens that every service accepts.
const ANY_AUDIENCE: &str = "https://wlcg.cern.ch/jwt/v1/any";
const GROUPS_CLAIM: &str = "wlcg.groups";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownVo {
    pub name: String,
    pub vo: Vo,
}

impl KnownVo {
    fn qualified_name(&self) -> String {
        format!("{NAME_PREFIX}{}", self.name)
    }

    /// The VO as the issuer of group mappings. They do not depend on its tokens' URL, and also match FQANs.
    pub(crate) fn as_asserter(&self) -> Issuer {
        self.as_issuer(self.qualified_name())
    }

    fn as_issuer(&self, url: String) -> Issuer {
        Issuer {
            url,
            former_urls: Vec::new(),
            client_id: ANY_AUDIENCE.to_owned(),
            audiences: self.vo.audiences.clone(),
            scopes: Vec::new(),
            groups_claim: GROUPS_CLAIM.to_owned(),
            rules: self.vo.rules.clone(),
        }
    }

    /// The issuer of the VO's tokens with its stored keys, if the VO has one.
    pub fn token_issuer(&self, accounts: &Accounts<'_>) -> Result<Option<KnownIssuer>, AccountError> {
        let with_keys =
            |url: String| issuers::with_metadata(accounts, self.qualified_name(), self.as_issuer(url));
        self.vo.issuer.clone().map(with_keys).transpose()
    }

    /// The group mappings that match these FQANs or groups of a token.
    pub(crate) fn asserted(
        &self,
        accounts: &Accounts<'_>,
        names: &[String],
    ) -> Result<Vec<Asserted>, AccountError> {
        groups::asserted(accounts, &self.as_asserter(), names)
    }

    /// The principal of a caller who acts for the VO. Either `asserted` groups or `capabilities` say what it may do.
    pub(crate) fn principal(
        &self,
        accounts: &Accounts<'_>,
        identity: String,
        grant: Grant,
        expires: Option<Timestamp>,
    ) -> Result<Principal, AccountError> {
        let account = account_of(accounts, &identity)?;
        let generations = account.map_or_else(Generations::new, |standing| standing.generations);
        let parent = Parent::Vo { name: self.name.clone(), since: self.vo.since, identity };
        let base = credential(accounts, CredentialKind::WebIdentity, parent, &generations);
        let (asserted, policies) = match grant {
            Grant::Groups(asserted) => (Some(asserted), Vec::new()),
            Grant::Paths(paths) => (None, vec![Capabilities { bucket: self.vo.bucket, paths }.to_text()]),
        };
        let credential = Credential { issued: accounts.now, expires, asserted, policies, ..base };
        let (principal, denial) = delegate(accounts, credential)?;
        denial.map_or(Ok(principal), |denial| Err(denial.into()))
    }

    /// The FQANs and groups of tokens that are mapped to a role in the VO's group.
    pub fn mappings(&self, accounts: &Accounts<'_>) -> Result<Vec<(String, GroupRole)>, AccountError> {
        let prefix = format!("{} ", self.qualified_name());
        let of_vo = |entry: Entry| match entry.record.value {
            Some(Value::Mapping(role)) => Some((entry.id.name.strip_prefix(&prefix)?.to_owned(), role)),
            _ => None,
        };
        Ok(entries_of(accounts.view, self.vo.group, Kind::Mapping)?.into_iter().filter_map(of_vo).collect())
    }

    /// The highest role in the VO's group that these mappings still give.
    pub(crate) fn role(
        &self,
        accounts: &Accounts<'_>,
        asserted: &[Asserted],
    ) -> Result<Option<GroupRole>, AccountError> {
        let memberships = groups::memberships(accounts, self.vo.group, asserted)?;
        Ok(memberships.iter().find(|membership| membership.group == self.vo.group).map(|found| found.role))
    }
}

/// What a VO has given to a caller.
pub(crate) enum Grant {
    Groups(Vec<Asserted>),
    Paths(Vec<Capability>),
}

fn account_of(accounts: &Accounts<'_>, identity: &str) -> Result<Option<Standing>, AccountError> {
    let link = identities::find_named(accounts, &[identity.to_owned()])?;
    Ok(link.map(|link| Standing::of(accounts, link.user)).transpose()?.flatten())
}

/// The principal of a credential whose parent is a VO, by the present state of that VO.
pub(crate) fn delegate(
    accounts: &Accounts<'_>,
    credential: Credential,
) -> Result<(Principal, Option<Denial>), AccountError> {
    let Parent::Vo { name, since, identity } = &credential.parent else {
        return Err(Denial::InvalidToken.into());
    };
    // Each site has its own VOs, so such a session is valid only where it began.
    let known =
        find(accounts, name)?.filter(|known| known.vo.since == *since && credential.site == accounts.site);
    let known = known.ok_or(Denial::TokenRevoked)?;
    let group = Standing::of(accounts, known.vo.group)?.ok_or(Denial::TokenRevoked)?;
    // A person whom the site has banned or suspended must not come back in the name of the VO.
    let denial = account_of(accounts, identity)?.and_then(|standing| {
        let parent = Parent::Identity { name: identity.clone(), linked: *since };
        let is_revoked = standing.has_revoked(&credential.generations);
        denial_of(accounts, &standing, &parent).or(is_revoked.then_some(Denial::TokenRevoked))
    });
    let role = match &credential.asserted {
        Some(asserted) => known.role(accounts, asserted)?,
        None => Some(GroupRole::Writer),
    };
    let area = role.map(|role| {
        let abilities = match role {
            GroupRole::Reader => vec![Ability::Read, Ability::List],
            _ => vec![Ability::Read, Ability::List, Ability::Create, Ability::Delete],
        };
        Capability(known.vo.prefix, abilities)
    });
    let mut limits = limits(accounts, &credential, Vec::new())?;
    limits.capabilities.push(Capabilities { bucket: known.vo.bucket, paths: area.into_iter().collect() });
    Ok((
        Principal { user: group.id, name: group.record.name, groups: Vec::new(), limits, credential },
        denial,
    ))
}

fn of_entry(entry: Entry) -> Option<KnownVo> {
    let Some(Value::Vo(vo)) = entry.record.value else { return None };
    Some(KnownVo { name: entry.id.name, vo })
}

pub fn all(accounts: &Accounts<'_>) -> Result<Vec<KnownVo>, AccountError> {
    Ok(entries_of(accounts.view, accounts.own_subject(), Kind::Vo)?
        .into_iter()
        .filter_map(of_entry)
        .collect())
}

pub(crate) fn find(accounts: &Accounts<'_>, name: &str) -> Result<Option<KnownVo>, AccountError> {
    Ok(accounts.entry(accounts.own_subject(), Kind::Vo, name)?.and_then(of_entry))
}

fn named(accounts: &Accounts<'_>, name: &str) -> Result<KnownVo, AccountError> {
    find(accounts, name)?.ok_or_else(|| AccountError::NotFound(format!("there is no VO {name}")))
}

/// Finds who asserts the groups of a mapping: an issuer by its name, or a VO by `vo:NAME`. Also returns the name
/// of the group as it is stored.
pub fn asserter(accounts: &Accounts<'_>, name: &str, group: &str) -> Result<(Issuer, String), AccountError> {
    Ok(match name.strip_prefix(NAME_PREFIX) {
        Some(name) => (named(accounts, name)?.as_asserter(), mucura_grid::normalise_fqan(group).to_owned()),
        None => (issuers::named(accounts, name)?.issuer, group.to_owned()),
    })
}

/// Reads an area in the form `BUCKET` or `BUCKET/PREFIX`. Returns the group that owns it, the bucket and the prefix.
pub fn area(accounts: &Accounts<'_>, text: &str) -> Result<(UserId, BucketId, String), AccountError> {
    let text = text.strip_prefix("s3://").unwrap_or(text).trim_matches('/');
    let (name, path) = text.split_once('/').unwrap_or((text, ""));
    check_text("the prefix of an area", path, PREFIX_BYTES_MAX)?;
    if !path.is_empty() && path.split('/').any(|segment| ["", ".", ".."].contains(&segment)) {
        return Err(AccountError::Invalid("the prefix of an area must not contain //, . or ..".to_owned()));
    }
    let bucket = mucura_metadata::bucket(accounts.view, name)?;
    let bucket = bucket.ok_or_else(|| AccountError::NotFound(format!("there is no bucket {name}")))?;
    if !Standing::of(accounts, bucket.owner)?.is_some_and(|owner| owner.is_group) {
        return Err(AccountError::Invalid(format!(
            "the bucket {name} does not belong to a group; create one with `mucuractl group create`"
        )));
    }
    Ok((bucket.owner, bucket.id, if path.is_empty() { String::new() } else { format!("{path}/") }))
}

/// Checks the name and the settings of a VO.
pub fn check(known: &KnownVo) -> Result<(), AccountError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    if !(1..=100).contains(&known.name.len()) || !known.name.bytes().all(is_plain) {
        let rule = "the name of a VO must have 1 to 100 letters, digits, dots, hyphens and underscores";
        return Err(AccountError::Invalid(rule.to_owned()));
    }
    known.vo.issuer.as_deref().map_or(Ok(()), issuers::check_url)?;
    issuers::check_lists(&known.as_asserter())?;
    let is_foreign = |fqan: &&String| fqan.split('/').take(2).ne(["", &known.name]);
    if let Some(fqan) = known.vo.rules.iter().flat_map(|rule| &rule.group).find(is_foreign) {
        return Err(AccountError::Invalid(format!("the FQAN {fqan} does not begin with /{}", known.name)));
    }
    if known.vo.rules.iter().any(|rule| rule.group.is_none() && !rule.needs_approval) {
        return Err(AccountError::Invalid("a rule without an FQAN must ask for approval".to_owned()));
    }
    Ok(())
}

/// Adds a VO or replaces its settings. `metadata` is what its issuer has published.
pub fn set(
    plan: &mut Plan<'_>,
    known: &KnownVo,
    metadata: Option<&IssuerMetadata>,
) -> Result<(), AccountError> {
    if mucura_metadata::format_version(plan.view)? < VO_FORMAT_VERSION {
        let message =
            "VOs need format version 4; finish the upgrade of all nodes (see `mucuractl upgrade check`)";
        return Err(AccountError::Conflict(message.to_owned()));
    }
    check(known)?;
    for lifetime_s in known.vo.rules.iter().filter_map(|rule| rule.account.lifetime_s) {
        crate::users::expiry(plan, lifetime_s)?;
    }
    let (subject, new) = (plan.own_subject(), &known.vo);
    plan.depend_on(subject, Kind::Vo);
    let (same, others): (Vec<_>, Vec<_>) = all(plan)?.into_iter().partition(|other| other.name == known.name);
    if others.len() >= VOS_MAX {
        return Err(AccountError::Conflict(format!("a site can have at most {VOS_MAX} VOs")));
    }
    if let Some(other) = others.iter().find(|other| new.issuer.is_some() && other.vo.issuer == new.issuer) {
        return Err(AccountError::Conflict(format!("the VO {} already has this issuer", other.name)));
    }
    let is_same =
        |old: &&Vo| (old.bucket, &old.prefix, &old.issuer) == (new.bucket, &new.prefix, &new.issuer);
    let since = same.first().map(|old| &old.vo).filter(is_same).map_or(plan.now, |old| old.since);
    plan.put(subject, &known.name, Value::Vo(Vo { since, ..new.clone() }));
    match metadata {
        Some(metadata) => plan.put(subject, &known.qualified_name(), Value::IssuerMetadata(metadata.clone())),
        None => drop(plan.delete_own(subject, Kind::IssuerMetadata, &known.qualified_name())?),
    }
    Ok(())
}

/// Removes a VO. Its group, its data and the accounts of its members stay.
pub fn remove(plan: &mut Plan<'_>, name: &str) -> Result<(), AccountError> {
    let (subject, known) = (plan.own_subject(), named(plan, name)?);
    plan.delete_own(subject, Kind::Vo, name)?;
    plan.delete_own(subject, Kind::IssuerMetadata, &known.qualified_name()).map(drop)
}
