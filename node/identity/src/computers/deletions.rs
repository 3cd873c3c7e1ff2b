//! Makes a computer's mass deletion of other users' files wait until its user has decided.

use mucura_metadata::AccountStep;
use mucura_metadata::accounts::computer::{DeletionCount, DeletionDecision, Deletions};
use mucura_metadata::accounts::{Kind, Value};
use mucura_types::UserId;

use super::Tree;
use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::plan::Plan;
use crate::principal::Principal;
use crate::{DAY_MS, HOUR_MS};

/// How long a decision lasts once the computer has met it. The client retries a refused request within an hour.
const IN_USE_MS: u64 = 2 * HOUR_MS;
/// How long a permission waits for the computer.
const ALLOWED_MS: u64 = DAY_MS;
/// How long a refusal waits for it.
const DECLINED_MS: u64 = 365 * DAY_MS;

/// Whether a computer may delete files of other users in a mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Proceed,
    Held,
    Declined,
}

fn stored(accounts: &Accounts<'_>, user: UserId, access_key: &str) -> Result<Deletions, AccountError> {
    Ok(match accounts.value(user, Kind::ComputerDeletions, access_key)? {
        Some(Value::ComputerDeletions(deletions)) => *deletions,
        _ => Deletions::default(),
    })
}

/// The entry after the computer has met its decision, if that changes it.
fn in_use(accounts: &Accounts<'_>, deletions: &Deletions) -> Option<Value> {
    let until = accounts.after(IN_USE_MS);
    let decision = deletions.decision.clone().filter(|decision| decision.until > until)?;
    let decision = Some(DeletionDecision { until, ..decision });
    Some(Value::ComputerDeletions(Box::new(Deletions { decision, ..deletions.clone() })))
}

/// A client that is told that it may not delete a file fetches it again.
pub(super) fn apply(
    accounts: &Accounts<'_>,
    (user, access_key): (UserId, &str),
    tree: &mut Tree,
) -> Result<(), AccountError> {
    tree.deletions = stored(accounts, user, access_key)?;
    if tree.deletions.decision.as_ref().is_some_and(|decision| !decision.is_allowed) {
        for mount in
            tree.shared.iter_mut().filter(|it| tree.deletions.decision_on(&it.id, accounts.now).is_some())
        {
            mount.is_restoring = true;
            mount.epoch = blake3::hash(&mount.epoch).into();
        }
        tree.unsaved.extend(in_use(accounts, &tree.deletions).map(|value| (access_key.to_owned(), value)));
    }
    Ok(())
}

/// Counts files that the caller is about to delete. The [`verdict`] afterwards tells whether it may.
pub fn count(
    plan: &mut Plan<'_>,
    caller: &Principal,
    mount: &str,
    count: DeletionCount,
) -> Result<(), AccountError> {
    let Some(access_key) = caller.parent_key() else { return Ok(()) };
    let (user, deletions) = (caller.user, stored(plan, caller.user, access_key)?);
    if deletions.decision_on(mount, plan.now).is_some() {
        in_use(plan, &deletions).into_iter().for_each(|value| plan.put(user, access_key, value));
    } else if !deletions.is_held() {
        let (access_key, mount) = (access_key.to_owned(), mount.to_owned());
        plan.step(AccountStep::CountDeletions { user, access_key, mount, count });
    }
    Ok(())
}

pub fn verdict(accounts: &Accounts<'_>, caller: &Principal, mount: &str) -> Result<Verdict, AccountError> {
    let deletions = stored(accounts, caller.user, caller.parent_key().unwrap_or_default())?;
    Ok(match deletions.decision_on(mount, accounts.now) {
        Some(decision) if decision.is_allowed => Verdict::Proceed,
        Some(_) => Verdict::Declined,
        None if deletions.is_held() => Verdict::Held,
        None => Verdict::Proceed,
    })
}

pub(super) fn decide(
    plan: &mut Plan<'_>,
    (user, access_key): (UserId, &str),
    is_allowed: bool,
) -> Result<(), AccountError> {
    let deletions = stored(plan, user, access_key)?;
    if !deletions.is_held() {
        return Err(AccountError::Conflict("no deletion of this computer waits for a decision".to_owned()));
    }
    let until = plan.after(if is_allowed { ALLOWED_MS } else { DECLINED_MS });
    let decision =
        Some(DeletionDecision { is_allowed, mounts: deletions.counts.into_keys().collect(), until });
    plan.put(
        user,
        access_key,
        Value::ComputerDeletions(Box::new(Deletions { decision, ..Deletions::default() })),
    );
    Ok(())
}
