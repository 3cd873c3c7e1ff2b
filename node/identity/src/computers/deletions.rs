//! Makes a computer's mass deletion of other users' files wait until its user has decided.

use mucura_metadata::AccountStep;
use mucura_metadata::accounts::computer::{
    DeletionCount, DeletionDecision, Deletions, ScopedDeletions, common_folder,
};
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

fn stored(accounts: &Accounts<'_>, user: UserId, access_key: &str) -> Result<ScopedDeletions, AccountError> {
    Ok(ScopedDeletions::from_value(accounts.value(user, Kind::ComputerDeletions, access_key)?))
}

/// The entry after the computer has met its decision, if that changes it.
fn in_use(accounts: &Accounts<'_>, deletions: &ScopedDeletions) -> Option<Value> {
    let (mut changed, until) = (deletions.clone(), accounts.after(IN_USE_MS));
    changed.totals.decision.as_mut().filter(|decision| decision.until > until)?.until = until;
    Some(changed.into_value())
}

/// A client that is told that it may not delete a file fetches it again.
pub(super) fn apply(
    accounts: &Accounts<'_>,
    (user, access_key): (UserId, &str),
    tree: &mut Tree,
) -> Result<(), AccountError> {
    tree.deletions = stored(accounts, user, access_key)?;
    let totals = &tree.deletions.totals;
    if totals.decision.as_ref().is_some_and(|decision| !decision.is_allowed) {
        for mount in tree.shared.iter_mut().filter(|it| totals.decision_on(&it.id, accounts.now).is_some()) {
            mount.is_restoring = true;
            mount.epoch = blake3::hash(&mount.epoch).into();
        }
        tree.unsaved.extend(in_use(accounts, &tree.deletions).map(|value| (access_key.to_owned(), value)));
    }
    Ok(())
}

/// Counts files under the prefix `folder` that the caller is about to delete, apart from those that a permission covers.
/// The [`verdict`] afterwards tells whether it may.
pub fn count(
    plan: &mut Plan<'_>,
    caller: &Principal,
    (mount, folder): (&str, &str),
    count: DeletionCount,
) -> Result<(), AccountError> {
    let Some(access_key) = caller.parent_key() else { return Ok(()) };
    let (user, deletions) = (caller.user, stored(plan, caller.user, access_key)?);
    if let Some(decision) = deletions.totals.decision_on(mount, plan.now) {
        in_use(plan, &deletions).into_iter().for_each(|value| plan.put(user, access_key, value));
        if !decision.is_allowed {
            return Ok(());
        }
    }
    let is_elsewhere = deletions.counted_folder(mount).is_some_and(|counted| !folder.starts_with(counted));
    if count.files > 0 && (!deletions.totals.is_held() || is_elsewhere) {
        let (access_key, mount, folder) = (access_key.to_owned(), mount.to_owned(), folder.to_owned());
        plan.step(AccountStep::CountDeletionsIn { user, access_key, mount, folder, count });
    }
    Ok(())
}

/// `counted` is the number of files that was passed to [`count`].
pub fn verdict(
    accounts: &Accounts<'_>,
    caller: &Principal,
    mount: &str,
    counted: u64,
) -> Result<Verdict, AccountError> {
    let totals = stored(accounts, caller.user, caller.parent_key().unwrap_or_default())?.totals;
    Ok(match totals.decision_on(mount, accounts.now) {
        Some(decision) if !decision.is_allowed => Verdict::Declined,
        _ if counted > 0 && totals.is_held() => Verdict::Held,
        _ => Verdict::Proceed,
    })
}

pub(super) fn decide(
    plan: &mut Plan<'_>,
    (user, access_key): (UserId, &str),
    is_allowed: bool,
) -> Result<(), AccountError> {
    let deletions = stored(plan, user, access_key)?;
    if !deletions.totals.is_held() {
        return Err(AccountError::Conflict("no deletion of this computer waits for a decision".into()));
    }
    let decided = deletions.counted.iter().map(|(mount, folder)| {
        // A program that stops at each refusal would otherwise need a permission for every subfolder.
        (mount.clone(), common_folder(deletions.allowed_folder(mount, plan.now).unwrap_or(folder), folder))
    });
    let until = plan.after(if is_allowed { ALLOWED_MS } else { DECLINED_MS });
    let decision =
        DeletionDecision { is_allowed, mounts: deletions.totals.counts.keys().cloned().collect(), until };
    let changed = ScopedDeletions {
        totals: Deletions { decision: Some(decision), ..Deletions::default() },
        decided: decided.collect(),
        decided_at: Some(plan.now),
        ..ScopedDeletions::default()
    };
    plan.put(user, access_key, changed.into_value());
    Ok(())
}
