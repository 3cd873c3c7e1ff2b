//! Creates accounts, and suspends, bans, revokes and hands them over.

use std::collections::BTreeMap;

use mucura_metadata::accounts::{
    AREA_FORMAT_VERSION, Account, Kind, NewAccount, Value, entries_of, followed_entries, indexed, is_deleted,
};
use mucura_metadata::usage::{Allowance, Quota};
use mucura_metadata::{
    AccountStep, CreateBucket, NewBucket, Replication, WritingSites, buckets_of, peers, remote_buckets,
    user_by_name,
};

use mucura_types::{SiteId, Timestamp, UserId};

use crate::DAY_MS;
use crate::accounts::{Accounts, check_text};
use crate::error::{AccountError, Denial, Message};
use crate::keys;
use crate::names::{self, Bearer};
use crate::plan::Plan;

use crate::standing::{HANDED_OVER, Standing};

/// How many buckets one user or group may have.
pub const BUCKETS_MAX: u32 = 1000;
const EMAIL_BYTES_MAX: usize = 128;
const REASON_BYTES_MAX: usize = 200;
const LIFETIME_MAX_S: u64 = 100 * 366 * DAY_MS / 1000;
/// How many keys another site may delete in a new replicated bucket within ten minutes.
const DELETIONS_MAX: u64 = 10_000;

/// Finds a user or group by name or by id.
pub fn find(accounts: &Accounts<'_>, name: &str) -> Result<Option<Standing>, AccountError> {
    let Some(id) = user_by_name(accounts.view, name)?
        .or_else(|| Some(name.parse::<UserId>().ok()?.internal(accounts.site)))
    else {
        return Ok(None);
    };
    mucura_metadata::user(accounts.view, id)?.map(|record| Standing::read(accounts, id, record)).transpose()
}

/// Finds a user by name or by id.
pub fn named(accounts: &Accounts<'_>, name: &str) -> Result<Standing, AccountError> {
    match find(accounts, name)? {
        Some(group) if group.is_group => Err(AccountError::Invalid(Message::because(
            "AmbiguousAccount",
            format!("{name} is a group, not a user"),
        ))),
        Some(user) => Ok(user),
        None => Err(AccountError::NoSuchUser(name.to_owned())),
    }
}

pub fn user(accounts: &Accounts<'_>, id: UserId) -> Result<Standing, AccountError> {
    named(accounts, &id.to_string())
}

pub fn check_email(email: &str) -> Result<(), AccountError> {
    check_text("an email address", email, EMAIL_BYTES_MAX)
}

/// Changes a user's mail address, or removes it if `email` is empty.
pub fn set_email(plan: &mut Plan<'_>, user: UserId, email: &str) -> Result<(), AccountError> {
    plan.require_format(AREA_FORMAT_VERSION, "changes of mail addresses")?;
    plan.check_home(user)?;
    check_email(email)?;
    if !email.is_empty() {
        let is_plain = |part: &str| {
            !part.is_empty() && !part.contains(|c: char| c.is_whitespace() || "@<>,;:".contains(c))
        };
        if !email.split_once('@').is_some_and(|(name, domain)| is_plain(name) && is_plain(domain)) {
            return Err(AccountError::Invalid(
                format!("{email:?} is not one mail address, such as alice@example.org").into(),
            ));
        }
        check_address_is_free(plan, email, Some(user))?;
    }
    // An open invitation may have gone to the old address, whose confirmation is such an entry too.
    if !self::user(plan, user)?.record.email.eq_ignore_ascii_case(email) {
        plan.depend_on(user, Kind::Invitation);
        entries_of(plan.view, user, Kind::Invitation)?.into_iter().for_each(|entry| plan.delete(entry.id));
    }
    plan.step(AccountStep::SetEmail { user, email: email.to_owned() });
    Ok(())
}

/// The users who have this mail address. A closed account has given up its address.
pub(crate) fn with_address(accounts: &Accounts<'_>, email: &str) -> Result<Vec<Standing>, AccountError> {
    let (wanted, mut found) = (email.to_lowercase(), Vec::new());
    for (id, record) in mucura_metadata::users(accounts.view)? {
        if !wanted.is_empty() && record.email.to_lowercase() == wanted {
            found.extend(Some(Standing::read(accounts, id, record)?).filter(|user| !user.is_closed()));
        }
    }
    Ok(found)
}

/// Shares and sign-ins find a user by the address.
pub(crate) fn check_address_is_free(
    accounts: &Accounts<'_>,
    email: &str,
    user: Option<UserId>,
) -> Result<(), AccountError> {
    match with_address(accounts, email)?.into_iter().find(|other| Some(other.id) != user) {
        Some(other) => Err(AccountError::Conflict(
            format!("the user {} already has the address {email}", other.record.name).into(),
        )),
        None => Ok(()),
    }
}

pub(crate) fn expiry(accounts: &Accounts<'_>, lifetime_s: u64) -> Result<Timestamp, AccountError> {
    if !(1..=LIFETIME_MAX_S).contains(&lifetime_s) {
        return Err(AccountError::Invalid("a lifetime must be from 1 second to 100 years".into()));
    }
    Ok(accounts.after(lifetime_s * 1000))
}

/// A user or group that a plan creates, with its first bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Created {
    pub id: UserId,
    pub name: String,
    pub bucket: String,
}

/// Creates a user with a personal bucket, and without a key.
pub(crate) fn create(
    plan: &mut Plan<'_>,
    (name, email): (&str, &str),
    new: &NewAccount,
    needs_sign_in: bool,
) -> Result<Created, AccountError> {
    let id = create_record(plan, name, email, Bearer::User)?;
    let expires = new.lifetime_s.map(|seconds| expiry(plan, seconds)).transpose()?;
    plan.put(id, "", Value::Account(Account { suspended: None, expires, needs_sign_in }));
    let bucket = names::bucket_name(name, Bearer::User);
    let sites = linked_sites_if(plan, new.replicate)?;
    create_bucket(plan, id, &bucket, Default::default(), sites)?;
    Ok(Created { id, name: name.to_owned(), bucket })
}

pub(crate) fn create_record(
    plan: &mut Plan<'_>,
    name: &str,
    email: &str,
    bearer: Bearer,
) -> Result<UserId, AccountError> {
    names::check(plan, name, bearer)?;
    check_email(email)?;
    let id = UserId::new(plan.site, u64::from_be_bytes(plan.random()?));
    plan.check_home(id)?;
    plan.step(AccountStep::CreateUser { id, name: name.to_owned(), email: email.to_owned() });
    Ok(id)
}

/// The other sites of a new bucket: all linked ones, or none.
pub(crate) fn linked_sites_if(accounts: &Accounts<'_>, replicate: bool) -> Result<Vec<SiteId>, AccountError> {
    Ok(if replicate { peers(accounts.view)?.into_keys().collect() } else { Vec::new() })
}

/// Creates a bucket that is replicated to the other `sites`.
pub(crate) fn create_bucket(
    plan: &mut Plan<'_>,
    owner: UserId,
    name: &str,
    (settings, quota): (NewBucket, Quota),
    mut sites: Vec<SiteId>,
) -> Result<(), AccountError> {
    let (home, is_replicated) = (plan.site, !sites.is_empty());
    sites.push(home);
    sites.sort_unstable();
    let replication =
        Replication { sites, home, epoch: 0, writes: WritingSites::Any, deletions_max: DELETIONS_MAX };
    let bucket = CreateBucket { name: name.to_owned(), owner, limit: BUCKETS_MAX, settings };
    plan.step(AccountStep::CreateBucket { bucket, replication: is_replicated.then_some(replication) });
    crate::buckets::set_up(plan, name, quota)
}

/// Suspends an account at all sites, or resumes it if there is no reason.
pub fn set_suspended(
    plan: &mut Plan<'_>,
    standing: &Standing,
    reason: Option<&str>,
) -> Result<(), AccountError> {
    check_text("a reason", reason.unwrap_or_default(), REASON_BYTES_MAX)?;
    let account = Account { suspended: reason.map(str::to_owned), ..standing.account.clone() };
    set_account(plan, standing.clone(), account)
}

/// Lets an account expire after so many seconds, or never.
pub fn set_lifetime(
    plan: &mut Plan<'_>,
    standing: &Standing,
    lifetime_s: Option<u64>,
) -> Result<(), AccountError> {
    let expires = lifetime_s.map(|seconds| expiry(plan, seconds)).transpose()?;
    set_account(plan, standing.clone(), Account { expires, ..standing.account.clone() })
}

fn set_account(plan: &mut Plan<'_>, mut standing: Standing, account: Account) -> Result<(), AccountError> {
    plan.check_home(standing.id)?;
    plan.put(standing.id, "", Value::Account(account.clone()));
    standing.account = account;
    keys::settle(plan, &standing)
}

/// Bans a user of any site at this site, or lifts the ban if there is no reason.
pub fn set_banned(plan: &mut Plan<'_>, id: UserId, reason: Option<&str>) -> Result<(), AccountError> {
    if reason.is_none() && is_deleted(plan.view, id)? {
        let why = "the account was deleted at its home site, and is listed only because it owns buckets here";
        return Err(AccountError::Conflict(why.into()));
    }
    let Some(reason) = reason else { return plan.delete_own(id, Kind::Ban, "").map(drop) };
    check_text("a reason", reason, REASON_BYTES_MAX)?;
    plan.put(id, "", Value::Ban { reason: reason.to_owned() });
    Ok(())
}

/// Makes all keys, tokens and sessions of a user void, including those that another site issues before it
/// hears of this. The user can still sign in.
pub fn revoke_credentials(plan: &mut Plan<'_>, standing: &Standing) -> Result<(), AccountError> {
    let standing = raise_generation(plan, standing.clone())?;
    keys::settle(plan, &standing)
}

fn raise_generation(plan: &mut Plan<'_>, mut standing: Standing) -> Result<Standing, AccountError> {
    // With the time as its floor, a number is not repeated after a rollback of this site.
    let number = standing.generations.entry(plan.site).or_default();
    *number = number.saturating_add(1).max(plan.now.0);
    plan.put(standing.id, "", Value::Generation(*number));
    for kind in [Kind::Invitation, Kind::AdminKey] {
        entries_of(plan.view, standing.id, kind)?.into_iter().for_each(|entry| plan.delete(entry.id));
    }
    Ok(standing)
}

/// What the departure of a user changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Departure {
    pub buckets: Vec<String>,
    /// The buckets that only their home site can hand over, each with the name of that site.
    pub elsewhere: Vec<(String, String)>,
    pub identities: usize,
    pub keys: usize,
    /// The shares and links that end.
    pub shares: usize,
    /// What the buckets add to the usage of the heir.
    pub bytes: u64,
    /// How much of its quota the heir uses afterwards, if it has one.
    pub quota_percent: Option<u64>,
}

/// Gives the buckets of a user who leaves to another user or a group. The account loses its identities, keys
/// and memberships, and stays suspended. After that, other sites can hand over the buckets that only they have.
pub fn hand_over(plan: &mut Plan<'_>, leaver: &Standing, heir: &Standing) -> Result<Departure, AccountError> {
    if !leaver.is_closed() {
        plan.check_home(leaver.id)?;
    }
    if leaver.id == heir.id {
        return Err(AccountError::Invalid("an account cannot be handed over to itself".into()));
    }
    let inherited = Allowance::of_owner(plan.view, plan.site, leaver.id)?.usage.total();
    let mut afterwards = Allowance::of_owner(plan.view, plan.site, heir.id)?;
    let used = &mut afterwards.usage.current;
    (used.bytes, used.objects) =
        (used.bytes.saturating_add(inherited.bytes), used.objects.saturating_add(inherited.objects));
    let mut departure = Departure {
        keys: keys::list(plan, leaver)?.len(),
        shares: crate::shares::of_owner(plan, leaver.id)?.len(),
        bytes: inherited.bytes,
        quota_percent: afterwards.percent(),
        ..Departure::default()
    };
    for (name, bucket) in buckets_of(plan.view, leaver.id, usize::MAX)? {
        if let Some(replication) = &bucket.replication {
            check_can_change_owner(plan, &name, replication, heir)?;
            crate::heirs::note(plan, &bucket, heir.id)?;
        }
        plan.step(AccountStep::GiveBucket { bucket: bucket.id, owner: heir.id });
        departure.buckets.push(name);
    }
    departure.elsewhere = buckets_elsewhere(plan, leaver.id)?;
    if !heir.is_group {
        crate::personal::record(plan, heir.id)?;
    }
    crate::shares::revoke_all(plan, leaver.id)?;
    if !plan.is_home_of(leaver.id)? {
        return Ok(departure);
    }
    for identity in entries_of(plan.view, leaver.id, Kind::Identity)? {
        plan.delete(identity.id);
        departure.identities += 1;
    }
    for membership in indexed(plan.view, Kind::Member, Some(&leaver.id.to_string()))? {
        if plan.is_home_of(membership.id.subject)? {
            plan.delete(membership.id);
        }
    }
    let standing = raise_generation(plan, leaver.clone())?;
    let suspended = Some(format!("{HANDED_OVER}{}", heir.record.name));
    set_account(plan, standing, Account { suspended, ..leaver.account.clone() })?;
    Ok(departure)
}

/// The buckets of an owner that this site has no replica of, each with the name of its home site.
pub fn buckets_elsewhere(
    accounts: &Accounts<'_>,
    owner: UserId,
) -> Result<Vec<(String, String)>, AccountError> {
    let buckets = remote_buckets::of_owner(accounts.view, owner)?;
    buckets.into_iter().map(|bucket| Ok((bucket.name, accounts.site_name(bucket.site)?))).collect()
}

pub(crate) fn check_can_change_owner(
    accounts: &Accounts<'_>,
    bucket: &str,
    replication: &Replication,
    heir: &Standing,
) -> Result<(), AccountError> {
    let conflict = |why: String| {
        Err(AccountError::Conflict(format!("the bucket {bucket} cannot be handed over: {why}").into()))
    };
    if replication.home != accounts.site || replication.is_detached() {
        return conflict(format!("its home site is {}", accounts.site_name(replication.home)?));
    }
    for site in replication.sites.iter().filter(|site| **site != accounts.site) {
        if followed_entries(accounts.view, *site)?.is_none() {
            let site = accounts.site_name(*site)?;
            return conflict(format!(
                "it is replicated to {site}, which needs format version 3 to change the owner"
            ));
        }
        if !mucura_metadata::stewards::may_have(accounts.view, *site, heir.id.site())? {
            return conflict(format!("{} belongs to a third site", heir.record.name));
        }
    }
    Ok(())
}

/// What a list of all users shows besides their records.
#[derive(Debug, Default)]
pub struct Overview {
    pub groups: std::collections::BTreeSet<UserId>,
    /// The users who are suspended, expired or banned.
    pub denials: BTreeMap<UserId, Denial>,
}

/// Reads the state of all accounts. It does not read their keys or sign-ins.
pub fn overview(accounts: &Accounts<'_>) -> Result<Overview, AccountError> {
    let mut overview = Overview::default();
    for kind in [Kind::Group, Kind::Account, Kind::Ban] {
        for entry in indexed(accounts.view, kind, None)? {
            let denial = match entry.value() {
                Some(Value::Group) => {
                    overview.groups.insert(entry.id.subject);
                    continue;
                }
                Some(Value::Ban { .. }) => Denial::Banned,
                Some(Value::Account(Account { suspended: Some(_), .. })) => Denial::Suspended,
                Some(Value::Account(Account { expires: Some(at), .. })) if *at <= accounts.now => {
                    Denial::AccountExpired
                }
                _ => continue,
            };
            overview.denials.insert(entry.id.subject, denial);
        }
    }
    Ok(overview)
}
