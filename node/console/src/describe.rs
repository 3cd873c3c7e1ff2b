//! Converts between accounts and the types that the admin API and the self-service API share.

pub mod computers;
pub(crate) mod operations;
pub mod quotas;
pub mod reports;
pub mod shares;
pub mod trash;

use mucura_admin_api::calls::accounts::{AccountState, UserDetails, UserGroup};
use mucura_admin_api::calls::groups::{Group, GroupMapping, GroupMember, GroupRole};
use mucura_admin_api::calls::issuers::{Enrolment, EnrolmentDecided, Enrolments};
use mucura_admin_api::calls::keys::{Key, KeyCreated, Keys, ScopePart};
use mucura_identity::enrolment::Request;
use mucura_identity::groups::GroupInfo;
use mucura_identity::keys::{CreatedKey, KeyInfo, KeyRequest, NamedScope};
use mucura_identity::users::Created;
use mucura_identity::{
    ANONYMOUS_USER, AccountError, Accounts, Denial, Principal, ROOT_NAME, ROOT_USER, Standing, authenticate,
    groups, identities, keys, users,
};
use mucura_metadata::buckets_of;
use mucura_s3_wire::time::iso8601;
use mucura_types::{GroupRole as Role, Timestamp, UserId};

/// The name of a user or group, or its id if it was deleted.
pub fn owner_name(accounts: &Accounts<'_>, id: UserId) -> Result<String, AccountError> {
    Ok(match id {
        ROOT_USER => ROOT_NAME.to_owned(),
        ANONYMOUS_USER => "anonymous".to_owned(),
        _ => accounts.name_of(id)?.unwrap_or_else(|| id.to_string()),
    })
}

fn name_of(accounts: &Accounts<'_>, id: Option<UserId>) -> Result<Option<String>, AccountError> {
    id.map(|id| owner_name(accounts, id)).transpose()
}

pub fn time(at: Timestamp) -> String {
    iso8601(at.0)
}

pub fn role_of_api(role: GroupRole) -> Role {
    match role {
        GroupRole::Reader => Role::Reader,
        GroupRole::Writer => Role::Writer,
        GroupRole::Manager => Role::Manager,
    }
}

fn role(role: Role) -> GroupRole {
    match role {
        Role::Reader => GroupRole::Reader,
        Role::Writer => GroupRole::Writer,
        Role::Manager => GroupRole::Manager,
    }
}

pub fn state(denial: Option<Denial>) -> AccountState {
    match denial {
        None => AccountState::Active,
        Some(Denial::Banned) => AccountState::Banned,
        Some(Denial::AccountExpired) => AccountState::Expired,
        Some(Denial::Lapsed) => AccountState::Lapsed,
        Some(_) => AccountState::Suspended,
    }
}

pub fn user(accounts: &Accounts<'_>, id: UserId) -> Result<UserDetails, AccountError> {
    let standing = users::user(accounts, id)?;
    Ok(UserDetails {
        id: id.canonical(accounts.site).to_string(),
        home: accounts.site_name(accounts.home_of(id)?)?,
        state: state(standing.denial(accounts.now)),
        expires: standing.account.expires.map(time),
        last_sign_in: standing.last_sign_in().map(time),
        identities: identities::of_user(accounts, id)?.into_iter().map(|link| link.name).collect(),
        groups: groups_of(accounts, &authenticate::supposed(accounts, id, None, None)?.0)?,
        buckets: buckets_of(accounts.view, id, usize::MAX)?.into_iter().map(|(name, _)| name).collect(),
        reason: standing.ban.or(standing.account.suspended).filter(|reason| !reason.is_empty()),
        name: standing.record.name,
        email: standing.record.email,
    })
}

pub fn groups_of(accounts: &Accounts<'_>, principal: &Principal) -> Result<Vec<UserGroup>, AccountError> {
    let mut groups = Vec::new();
    for membership in &principal.groups {
        groups.extend(accounts.name_of(membership.group)?.map(|group| UserGroup {
            group,
            id: membership.group.to_string(),
            role: role(membership.role),
        }));
    }
    groups.sort_by(|a, b| a.group.cmp(&b.group));
    Ok(groups)
}

pub fn group(info: GroupInfo) -> Group {
    let mapping = |(issuer_url, asserted, given)| GroupMapping { issuer_url, asserted, role: role(given) };
    Group {
        id: info.id.to_string(),
        name: info.name,
        home: info.home,
        members: info
            .members
            .into_iter()
            .map(|(user, given)| GroupMember { user, role: role(given) })
            .collect(),
        mappings: info.mappings.into_iter().map(mapping).collect(),
        buckets: info.buckets,
    }
}

pub fn group_by_id(accounts: &Accounts<'_>, id: UserId) -> Result<Group, AccountError> {
    groups::describe(accounts, &groups::named(accounts, &id.to_string())?).map(group)
}

pub fn scope(accounts: &Accounts<'_>, key: &KeyInfo) -> Result<Vec<ScopePart>, AccountError> {
    let part = |NamedScope { bucket, prefix, read, write }| ScopePart { bucket, prefix, read, write };
    Ok(key.named_scope(accounts)?.into_iter().map(part).collect())
}

pub fn keys(accounts: &Accounts<'_>, user: &Standing) -> Result<Keys, AccountError> {
    let mut described = Vec::new();
    for key in keys::list(accounts, user)? {
        described.push(Key {
            enabled: key.is_enabled(),
            created: time(key.key.created),
            expires: key.key.expires.map(time),
            last_used: key.last_use(accounts)?.map(time),
            scope: scope(accounts, &key)?,
            login: key.is_login(),
            name: key.key.label,
            access_key: key.access_key,
        });
    }
    Ok(Keys { keys: described })
}

pub fn key_request(name: String, lifetime_s: Option<u64>, scope: Vec<ScopePart>) -> KeyRequest {
    let part = |ScopePart { bucket, prefix, read, write }| NamedScope { bucket, prefix, read, write };
    KeyRequest { label: name, lifetime_s, scope: scope.into_iter().map(part).collect() }
}

pub fn created_key(key: CreatedKey) -> KeyCreated {
    KeyCreated {
        id: key.user.to_string(),
        access_key: key.access_key,
        secret_key: key.secret_key,
        expires: key.expires.map(time),
    }
}

pub fn enrolments(requests: Vec<Request>) -> Enrolments {
    let describe = |request: Request| Enrolment {
        person: request.person(),
        id: request.id,
        name: request.enrolment.name,
        email: request.enrolment.email,
        issuer: request.enrolment.issuer,
        identity: request.enrolment.identity,
        requested: time(request.enrolment.requested),
    };
    Enrolments { enrolments: requests.into_iter().map(describe).collect() }
}

pub fn decided((request, created): (Request, Option<Created>)) -> EnrolmentDecided {
    let (user, bucket) = created.map(|created| (created.name, created.bucket)).unzip();
    EnrolmentDecided { id: request.id, user, bucket }
}
