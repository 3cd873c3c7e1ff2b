//! Finds the memberships from an identity provider that lapse soon, because their user has not signed in for long.

use mucura_metadata::accounts::{Kind, Value};
use mucura_types::{Membership, Timestamp, UserId};

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::groups::memberships;
use crate::plan::Plan;
use crate::principal::Principal;
use crate::standing::Standing;
use crate::{DAY_MS, computers, keys};

/// How long before a lapse its user is warned.
const NOTICE_MS: u64 = 7 * DAY_MS;
/// For how long a lapse is still reported after it has happened.
const REPORTED_MS: u64 = 30 * DAY_MS;
/// The most users that one round warns.
const WARNINGS_MAX: usize = 100;

/// The groups that a user loses, or in which the user gets a lower role, without a new sign-in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lapse {
    pub user: UserId,
    pub at: Timestamp,
    pub groups: Vec<String>,
}

/// The caller's memberships if none had lapsed.
pub(crate) fn with_lapsed(
    accounts: &Accounts<'_>,
    caller: &Principal,
) -> Result<Vec<Membership>, AccountError> {
    let asserted = Standing::of(accounts, caller.user)?.map(|user| user.asserted(Timestamp::default()));
    memberships(accounts, caller.user, &asserted.unwrap_or_default())
}

/// The user's last lapse, among those that are near or recent.
pub fn of_user(accounts: &Accounts<'_>, user: &Standing) -> Result<Option<Lapse>, AccountError> {
    let is_near =
        |at: &Timestamp| *at <= accounts.after(NOTICE_MS) && accounts.now.since_ms(*at) <= REPORTED_MS;
    let Some(at) = user.lapse_times().filter(is_near).max() else { return Ok(None) };
    let kept = memberships(accounts, user.id, &user.asserted(Timestamp(at.0.saturating_add(1))))?;
    let mut groups = Vec::new();
    for lost in memberships(accounts, user.id, &user.asserted(at))?.iter().filter(|it| !kept.contains(it)) {
        groups.extend(accounts.name_of(lost.group)?);
    }
    Ok((!groups.is_empty()).then_some(Lapse { user: user.id, at, groups }))
}

/// The coming lapses that this site has yet to mail, each with the address. They affect only users who have a key.
pub fn unwarned(accounts: &Accounts<'_>) -> Result<Vec<(Lapse, String)>, AccountError> {
    let mut found = Vec::new();
    if mucura_metadata::format_version(accounts.view)? < computers::FORMAT_VERSION {
        return Ok(found);
    }
    for (id, record) in mucura_metadata::users(accounts.view)? {
        if found.len() == WARNINGS_MAX || record.email.is_empty() || !accounts.is_home_of(id)? {
            continue;
        }
        let user = Standing::read(accounts, id, record)?;
        if let Some(lapse) = of_user(accounts, &user)?.filter(|lapse| lapse.at > accounts.now)
            && accounts.value(id, Kind::LapseWarning, "")? != Some(Value::LapseWarning(lapse.at))
            && user.denial(accounts.now).is_none()
            && keys::list(accounts, &user)?.iter().any(|key| key.denial(accounts.now).is_none())
        {
            found.push((lapse, user.record.email));
        }
    }
    Ok(found)
}

pub fn note_warned(plan: &mut Plan<'_>, lapse: &Lapse) {
    plan.put(lapse.user, "", Value::LapseWarning(lapse.at));
}
