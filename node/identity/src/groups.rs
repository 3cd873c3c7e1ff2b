//! Groups, their members, and the mappings by which an issuer asserts membership.

use std::collections::BTreeMap;

use mucura_metadata::accounts::{Asserted, Entry, Issuer, Kind, Value, entries_of, indexed};
use mucura_metadata::usage::Quota;
use mucura_metadata::{NewBucket, Ownership, buckets_of};
use mucura_s3_wire::request::check_bucket_name;
use mucura_types::{GroupRole, Membership, SiteId, UserId};

use crate::accounts::{Accounts, check_text};
use crate::error::{AccountError, Message};
use crate::names::{self, Bearer};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::standing::Standing;
use crate::users::{self, Created};

/// Every request reads the memberships of its user.
const GROUPS_OF_USER_MAX: usize = 100;
/// The asserted groups travel in the token.
const ASSERTED_MAX: usize = 64;
const MAPPINGS_MAX: usize = 20;

/// A group with its members and buckets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupInfo {
    pub id: UserId,
    pub name: String,
    pub home: String,
    pub members: Vec<(String, GroupRole)>,
    /// The URL of an issuer, one of its groups, and the role that its members get.
    pub mappings: Vec<(String, String, GroupRole)>,
    pub buckets: Vec<String>,
}

/// Finds a group by name or by id.
pub fn named(accounts: &Accounts<'_>, name: &str) -> Result<Standing, AccountError> {
    let group = users::find(accounts, name)?.filter(|found| found.is_group);
    group.ok_or_else(|| AccountError::NotFound(format!("there is no group {name}").into()))
}

/// Finds a group that the caller manages. Other people do not learn whether it exists.
pub fn managed_by(accounts: &Accounts<'_>, caller: &Principal, name: &str) -> Result<Standing, AccountError> {
    caller.check_signed_in_here(accounts)?;
    let is_managed = |group: &Standing| caller.requester().role_in(group.id) == Some(GroupRole::Manager);
    let group = users::find(accounts, name)?.filter(is_managed);
    group.ok_or_else(|| {
        AccountError::Forbidden(Message::because(
            "RoleNeeded",
            format!("you are not a manager of a group {name}"),
        ))
    })
}

pub fn all(accounts: &Accounts<'_>) -> Result<Vec<GroupInfo>, AccountError> {
    let mut groups = Vec::new();
    for entry in indexed(accounts.view, Kind::Group, None)? {
        if let Some(group) = Standing::of(accounts, entry.id.subject)? {
            groups.push(describe(accounts, &group)?);
        }
    }
    groups.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(groups)
}

pub fn describe(accounts: &Accounts<'_>, group: &Standing) -> Result<GroupInfo, AccountError> {
    let mut members = Vec::new();
    for (member, role) in self::members(accounts, group.id)? {
        members.extend(accounts.name_of(member)?.map(|name| (name, role)));
    }
    members.sort();
    let mapping = |entry: &Entry| {
        let (issuer, asserted) = entry.id.name.split_once(' ')?;
        Some((issuer.to_owned(), asserted.to_owned(), role_of(entry)?))
    };
    Ok(GroupInfo {
        id: group.id,
        name: group.record.name.clone(),
        home: accounts.site_name(accounts.home_of(group.id)?)?,
        members,
        mappings: entries_of(accounts.view, group.id, Kind::Mapping)?.iter().filter_map(mapping).collect(),
        buckets: buckets_of(accounts.view, group.id, usize::MAX)?.into_iter().map(|(name, _)| name).collect(),
    })
}

/// The names of the managers that were added by name. Only members learn whether the group exists.
pub fn managers(
    accounts: &Accounts<'_>,
    caller: &Principal,
    name: &str,
) -> Result<Vec<String>, AccountError> {
    let is_own = |group: &Standing| caller.requester().role_in(group.id).is_some();
    let group = users::find(accounts, name)?.filter(is_own).ok_or_else(|| {
        AccountError::Forbidden(Message::because(
            "RoleNeeded",
            format!("you are not a member of a group {name}"),
        ))
    })?;
    let mut names = Vec::new();
    for (member, _) in
        members(accounts, group.id)?.into_iter().filter(|(_, role)| *role == GroupRole::Manager)
    {
        names.extend(accounts.name_of(member)?);
    }
    names.sort();
    Ok(names)
}

/// The members that were added by name.
pub(crate) fn members(
    accounts: &Accounts<'_>,
    group: UserId,
) -> Result<Vec<(UserId, GroupRole)>, AccountError> {
    let entries = entries_of(accounts.view, group, Kind::Member)?;
    Ok(entries.iter().filter_map(|entry| Some((entry.id.name.parse().ok()?, role_of(entry)?))).collect())
}

fn role_of(entry: &Entry) -> Option<GroupRole> {
    match entry.value()? {
        Value::Member(role) | Value::Mapping(role) => Some(*role),
        _ => None,
    }
}

/// The highest role of a user in each group, by name or through the asserted mappings that still exist.
pub(crate) fn memberships(
    accounts: &Accounts<'_>,
    user: UserId,
    asserted: &[Asserted],
) -> Result<Vec<Membership>, AccountError> {
    let mut entries = indexed(accounts.view, Kind::Member, Some(&user.to_string()))?;
    for Asserted { group, mapping } in asserted {
        let mappings = entries_of(accounts.view, *group, Kind::Mapping)?;
        entries.extend(mappings.into_iter().filter(|entry| mapping_hash(&entry.id.name) == *mapping));
    }
    let mut roles = BTreeMap::new();
    for entry in entries {
        let role = roles.entry(entry.id.subject).or_insert(None);
        *role = role_of(&entry).max(*role);
    }
    Ok(roles.into_iter().filter_map(|(group, role)| Some(Membership { group, role: role? })).collect())
}

/// The mappings that match the groups which an issuer has asserted.
pub(crate) fn asserted(
    accounts: &Accounts<'_>,
    issuer: &Issuer,
    groups: &[String],
) -> Result<Vec<Asserted>, AccountError> {
    let mut found = Vec::new();
    for url in [&issuer.url].into_iter().chain(&issuer.former_urls) {
        for name in groups.iter().map(|group| format!("{url} {group}")) {
            let entries = indexed(accounts.view, Kind::Mapping, Some(&name))?;
            found.extend(
                entries
                    .iter()
                    .map(|entry| Asserted { group: entry.id.subject, mapping: mapping_hash(&name) }),
            );
        }
    }
    // Groups of this site come first, so that another site's mappings cannot crowd them out.
    found.sort_by_key(|asserted| (asserted.group.site() != accounts.site, *asserted));
    found.dedup();
    found.truncate(ASSERTED_MAX);
    Ok(found)
}

fn mapping_hash(name: &str) -> u64 {
    let mut bytes = [0; 8];
    blake3::Hasher::new().update(name.as_bytes()).finalize_xof().fill(&mut bytes);
    u64::from_be_bytes(bytes)
}

/// Creates a group with a first bucket.
pub fn create(
    plan: &mut Plan<'_>,
    name: &str,
    manager: Option<UserId>,
    replicate: bool,
) -> Result<Created, AccountError> {
    let id = users::create_record(plan, name, "", Bearer::Group)?;
    plan.put(id, "", Value::Group);
    if let Some(manager) = manager {
        set_member(plan, id, manager, Some(GroupRole::Manager))?;
    }
    let bucket = names::bucket_name(name, Bearer::Group);
    create_bucket(plan, id, &bucket, replicate)?;
    Ok(Created { id, name: name.to_owned(), bucket })
}

/// Creates a bucket of a group. All objects in it belong to the group, whoever writes them.
pub fn create_bucket(
    plan: &mut Plan<'_>,
    group: UserId,
    name: &str,
    replicate: bool,
) -> Result<(), AccountError> {
    let sites = users::linked_sites_if(plan, replicate)?;
    create_enforced_bucket(plan, group, name, Quota::default(), sites)
}

/// Creates a bucket with a name that a person has chosen. All objects in it belong to its owner.
pub(crate) fn create_enforced_bucket(
    plan: &mut Plan<'_>,
    owner: UserId,
    name: &str,
    quota: Quota,
    sites: Vec<SiteId>,
) -> Result<(), AccountError> {
    if check_bucket_name(name).is_err() {
        let rule = "a bucket name must have 3 to 63 lower-case letters, digits, dots and hyphens";
        return Err(AccountError::Invalid(Message::because("InvalidBucketName", rule)));
    }
    if mucura_metadata::bucket(plan.view, name)?.is_some() {
        return Err(AccountError::Conflict(Message::because(
            "NameUnavailable",
            format!("the bucket {name} already exists"),
        )));
    }
    if names::owner_elsewhere(plan.view, name, owner)?.is_some() {
        return Err(AccountError::Conflict(Message::because(
            "NameUnavailable",
            format!("a linked site has a bucket {name}; choose another name"),
        )));
    }
    if names::is_reserved_for_other(plan.view, name, owner)? {
        return Err(AccountError::Conflict(Message::because(
            "NameUnavailable",
            format!(
                "the bucket name {name} is reserved for the user or group of that name; choose another name"
            ),
        )));
    }
    let settings = NewBucket { ownership: Some(Ownership::BucketOwnerEnforced), ..NewBucket::default() };
    users::create_bucket(plan, owner, name, (settings, quota), sites)
}

/// Creates a bucket at a manager's request. It goes to the sites that have all replicated buckets of the group.
pub fn add_bucket(plan: &mut Plan<'_>, group: UserId, name: &str) -> Result<(), AccountError> {
    plan.check_home(group)?;
    let buckets = buckets_of(plan.view, group, usize::MAX)?;
    let mut replicated = Vec::from_iter(buckets.iter().filter_map(|(_, bucket)| bucket.replication.as_ref()));
    replicated.retain(|replication| replication.has_peers());
    let mut sites = users::linked_sites_if(plan, !replicated.is_empty())?;
    sites.retain(|site| replicated.iter().all(|replication| replication.includes(*site)));
    create_enforced_bucket(plan, group, name, Quota::default(), sites)
}

/// Gives a user a role in a group, or removes the user if there is no role.
pub fn set_member(
    plan: &mut Plan<'_>,
    group: UserId,
    user: UserId,
    role: Option<GroupRole>,
) -> Result<(), AccountError> {
    plan.check_home(group)?;
    let name = user.to_string();
    let Some(role) = role else {
        return match plan.delete_own(group, Kind::Member, &name)? {
            true => Ok(()),
            false => Err(AccountError::NotFound("the user was not added to this group by name".into())),
        };
    };
    let others = indexed(plan.view, Kind::Member, Some(&name))?
        .iter()
        .filter(|entry| entry.id.subject != group)
        .count();
    if others >= GROUPS_OF_USER_MAX {
        return Err(AccountError::Conflict(Message::about(
            "LimitReached",
            &GROUPS_OF_USER_MAX,
            format!("a user can be in at most {GROUPS_OF_USER_MAX} groups"),
        )));
    }
    plan.put(group, &name, Value::Member(role));
    Ok(())
}

/// Gives everybody in a group of the issuer a role in this group, or ends that if there is no role.
pub fn set_mapping(
    plan: &mut Plan<'_>,
    group: UserId,
    issuer: &Issuer,
    asserted: &str,
    role: Option<GroupRole>,
) -> Result<(), AccountError> {
    plan.check_home(group)?;
    check_text("the group of an issuer", asserted, 256)?;
    let mut was_there = false;
    for url in &issuer.former_urls {
        was_there |= plan.delete_own(group, Kind::Mapping, &format!("{url} {asserted}"))?;
    }
    let name = format!("{} {asserted}", issuer.url);
    let Some(role) = role else {
        return match plan.delete_own(group, Kind::Mapping, &name)? || was_there {
            true => Ok(()),
            false => Err(AccountError::NotFound(format!("the group has no mapping from {asserted}").into())),
        };
    };
    crate::issuers::check_typing(asserted)?;
    if issuer.url.starts_with(crate::vos::NAME_PREFIX) && !asserted.starts_with('/') {
        return Err(AccountError::Invalid(
            format!("the groups of a VO begin with a slash, as in /{asserted}").into(),
        ));
    }
    if entries_of(plan.view, group, Kind::Mapping)?.iter().filter(|entry| entry.id.name != name).count()
        >= MAPPINGS_MAX
    {
        return Err(AccountError::Conflict(
            format!("a group can have at most {MAPPINGS_MAX} mappings").into(),
        ));
    }
    plan.put(group, &name, Value::Mapping(role));
    Ok(())
}

/// Removes the members and mappings of a group that owns no buckets.
/// Returns whether some are left for another command.
pub fn empty(plan: &mut Plan<'_>, group: UserId) -> Result<bool, AccountError> {
    const ENTRIES_MAX: usize = 2000;
    plan.check_home(group)?;
    if let Some((bucket, _)) = buckets_of(plan.view, group, 1)?.pop() {
        return Err(AccountError::Conflict(
            format!("the group owns buckets, such as {bucket}; delete them first").into(),
        ));
    }
    let mut entries = entries_of(plan.view, group, Kind::Mapping)?;
    entries.extend(entries_of(plan.view, group, Kind::Member)?);
    let has_more = entries.len() > ENTRIES_MAX;
    entries.into_iter().take(ENTRIES_MAX).for_each(|entry| plan.delete(entry.id));
    Ok(has_more)
}

/// The mail addresses of a user, or of the managers of a group.
pub fn addresses(accounts: &Accounts<'_>, owner: UserId) -> Result<Vec<String>, AccountError> {
    let managers = members(accounts, owner)?.into_iter().filter(|(_, role)| *role == GroupRole::Manager);
    let mut addresses = Vec::new();
    for id in managers.map(|(id, _)| id).chain([owner]) {
        addresses.extend(
            mucura_metadata::user(accounts.view, id)?.map(|user| user.email).filter(|to| !to.is_empty()),
        );
    }
    Ok(addresses)
}
