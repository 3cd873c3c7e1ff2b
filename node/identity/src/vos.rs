//! The virtual organisations (VOs) that this site supports, and the callers who act for one without an account.
//!
//! Such a caller acts as the group that owns the VO's main area, and as a member of the groups that own its other areas.
//! Capabilities confine it to these areas.

use mucura_access::{Ability, Capabilities, Capability};
use mucura_metadata::accounts::{
    Asserted, Entry, Generations, Issuer, IssuerMetadata, IssuerOptions, Kind, VO_FORMAT_VERSION, Value, Vo,
    entries_of,
};
use mucura_types::{BucketId, GroupRole, Membership, Timestamp, UserId};

use crate::accounts::Accounts;
use crate::authenticate::{credential, denial_of, limits};
use crate::error::{AccountError, Denial};
use crate::issuers::{self, KnownIssuer};
use crate::plan::Plan;
use crate::principal::{Credential, CredentialKind, Parent, Principal};
use crate::standing::Standing;
use crate::{areas, groups, identities};

const VOS_MAX: usize = 100;
/// Begins the name under which a VO asserts groups, and under which its issuer's keys are stored.
pub const NAME_PREFIX: &str = "vo:";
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

    /// Whether all paths in the VO's tokens begin with the bucket.
    pub fn has_full_paths(&self, accounts: &Accounts<'_>) -> Result<bool, AccountError> {
        Ok(self.token_issuer(accounts)?.is_some_and(|issuer| issuer.options.has_full_paths))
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
            Grant::Paths(paths) => (None, vec![Capabilities::new(self.vo.bucket, paths).to_text()]),
        };
        let credential = Credential { issued: accounts.now, expires, asserted, policies, ..base };
        let (principal, denial) = delegate(accounts, credential)?;
        denial.map_or(Ok(principal), |denial| Err(denial.into()))
    }

    /// The FQANs and groups of tokens that are mapped to a role in a group.
    pub fn mappings(
        &self,
        accounts: &Accounts<'_>,
        group: UserId,
    ) -> Result<Vec<(String, GroupRole)>, AccountError> {
        let prefix = format!("{} ", self.qualified_name());
        let of_vo = |entry: Entry| match entry.record.value {
            Some(Value::Mapping(role)) => Some((entry.id.name.strip_prefix(&prefix)?.to_owned(), role)),
            _ => None,
        };
        Ok(entries_of(accounts.view, group, Kind::Mapping)?.into_iter().filter_map(of_vo).collect())
    }

    /// Whether these mappings still give a role in one of the VO's areas.
    pub(crate) fn has_role(
        &self,
        accounts: &Accounts<'_>,
        asserted: &[Asserted],
    ) -> Result<bool, AccountError> {
        let memberships = groups::memberships(accounts, self.vo.group, asserted)?;
        Ok(self.areas(accounts)?.iter().any(|area| areas::role_in(&memberships, area.owner).is_some()))
    }
}

/// What a VO has given to a caller.
pub(crate) enum Grant {
    Groups(Vec<Asserted>),
    Paths(Vec<(BucketId, Capability)>),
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
    // A token with scopes has no groups, and is limited by its scopes alone.
    let mapped = credential
        .asserted
        .as_ref()
        .map(|asserted| groups::memberships(accounts, group.id, asserted))
        .transpose()?;
    let (mut groups, mut paths) = (Vec::new(), Vec::new());
    for areas::KnownArea { owner, area, .. } in known.areas(accounts)? {
        let role = mapped.as_ref().map_or(Some(GroupRole::Writer), |mapped| areas::role_in(mapped, owner));
        let Some(role) = role.min(Some(GroupRole::Writer)) else { continue };
        let abilities = match role {
            GroupRole::Reader => vec![Ability::Read, Ability::List],
            _ => vec![Ability::Read, Ability::List, Ability::Create, Ability::Delete],
        };
        paths.push((area.bucket, Capability(area.prefix, abilities)));
        if owner != group.id && areas::role_in(&groups, owner).is_none() {
            groups.push(Membership { group: owner, role });
        }
    }
    let mut limits = limits(accounts, &credential, Vec::new())?;
    limits.capabilities.push(Capabilities::new(known.vo.bucket, paths));
    limits.read_only = areas::read_only(accounts, &mapped.unwrap_or_default())?;
    Ok((Principal { user: group.id, name: group.record.name, groups, limits, credential }, denial))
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

pub(crate) fn named(accounts: &Accounts<'_>, name: &str) -> Result<KnownVo, AccountError> {
    find(accounts, name)?.ok_or_else(|| AccountError::NotFound(format!("there is no VO {name}").into()))
}

/// Finds who asserts the groups of a mapping: an issuer by its name, or a VO by `vo:NAME`. Also returns the name
/// of the group as it is stored.
pub fn asserter(accounts: &Accounts<'_>, name: &str, group: &str) -> Result<(Issuer, String), AccountError> {
    Ok(match name.strip_prefix(NAME_PREFIX) {
        Some(name) => (named(accounts, name)?.as_asserter(), mucura_grid::normalise_fqan(group).to_owned()),
        None => (issuers::named(accounts, name)?.issuer, group.to_owned()),
    })
}

pub(crate) fn check_name(of: &str, name: &str) -> Result<(), AccountError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    if (1..=100).contains(&name.len()) && name.bytes().all(is_plain) {
        return Ok(());
    }
    Err(AccountError::Invalid(
        format!("the name of {of} must have 1 to 100 letters, digits, dots, hyphens and underscores").into(),
    ))
}

/// Checks the name and the settings of a VO.
pub fn check(known: &KnownVo) -> Result<(), AccountError> {
    check_name("a VO", &known.name)?;
    known.vo.issuer.as_deref().map_or(Ok(()), issuers::check_url)?;
    issuers::check_lists(&known.as_asserter())?;
    let is_foreign = |fqan: &&String| fqan.split('/').take(2).ne(["", &known.name]);
    if let Some(fqan) = known.vo.rules.iter().flat_map(|rule| &rule.group).find(is_foreign) {
        return Err(AccountError::Invalid(
            format!("the FQAN {fqan} does not begin with /{}", known.name).into(),
        ));
    }
    if known.vo.rules.iter().any(|rule| rule.group.is_none() && !rule.needs_approval) {
        return Err(AccountError::Invalid("a rule without an FQAN must ask for approval".into()));
    }
    Ok(())
}

/// Adds a VO or replaces its settings. `metadata` is what its issuer has published.
pub fn set(
    plan: &mut Plan<'_>,
    known: &KnownVo,
    metadata: Option<&IssuerMetadata>,
    has_full_paths: bool,
) -> Result<(), AccountError> {
    plan.require_format(VO_FORMAT_VERSION, "VOs")?;
    check(known)?;
    for lifetime_s in known.vo.rules.iter().filter_map(|rule| rule.account.lifetime_s) {
        crate::users::expiry(plan, lifetime_s)?;
    }
    let (subject, new) = (plan.own_subject(), &known.vo);
    plan.depend_on(subject, Kind::Vo);
    let (same, others): (Vec<_>, Vec<_>) = all(plan)?.into_iter().partition(|other| other.name == known.name);
    if others.len() >= VOS_MAX {
        return Err(AccountError::Conflict(format!("a site can have at most {VOS_MAX} VOs").into()));
    }
    if let Some(other) = areas::further(plan, Some(&known.name))?.pop() {
        return Err(AccountError::Conflict(
            format!("the VO {} has an area of this name", other.area.vo).into(),
        ));
    }
    // Nothing else in a token says for which VO its scopes are meant.
    for other in others.iter().filter(|other| new.issuer.is_some() && other.vo.issuer == new.issuer) {
        if !has_full_paths || !other.has_full_paths(plan)? {
            return Err(AccountError::Conflict(
                format!(
                    "the VO {} already has this issuer; to share it, set both VOs with --full-paths",
                    other.name
                )
                .into(),
            ));
        }
    }
    issuers::set_options(
        plan,
        &known.qualified_name(),
        IssuerOptions { has_full_paths, ..IssuerOptions::default() },
    )?;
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
    for area in known.further_areas(plan)? {
        areas::remove(plan, &area.name)?;
    }
    issuers::set_options(plan, &known.qualified_name(), IssuerOptions::default())?;
    plan.delete_own(subject, Kind::IssuerMetadata, &known.qualified_name()).map(drop)
}
