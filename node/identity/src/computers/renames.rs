//! Remembers which folder renames a computer was asked to check, and which of them it has not followed.
//!
//! Invariant: a check lasts at most two runs, because the client ignores a new local folder of the old name meanwhile.

use mucura_metadata::accounts::computer::{RenameChecks, UnfollowedRenames};
use mucura_metadata::accounts::{Kind, Value};
use mucura_metadata::folders::EMPTY_FOLDER_MS;
use mucura_types::{BucketId, Timestamp, UserId};

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::mounts::Mount;
use crate::plan::Plan;
use crate::principal::Principal;

const UNFOLLOWED_MAX: usize = 16;

pub(super) fn stored(
    accounts: &Accounts<'_>,
    user: UserId,
    access_key: &str,
) -> Result<RenameChecks, AccountError> {
    Ok(match accounts.value(user, Kind::ComputerRenames, access_key)? {
        Some(Value::ComputerRenames(checks)) => *checks,
        _ => RenameChecks::default(),
    })
}

/// Shows the old names of the folders that the computer has not followed. A new epoch makes it list them.
pub(super) fn apply(checks: &RenameChecks, mount: &mut Mount) {
    let Some(copy) = &mut mount.copy else { return };
    for period in checks.unfollowed.iter().filter(|period| period.bucket == mount.bucket.id) {
        // Later renames are still being offered, and the client would delete those folders if it could list them.
        let shown_through = period.last.min(checks.checked_through);
        copy.unfollowed.extend((period.first <= shown_through).then_some((period.first, shown_through)));
        let state = [period.first.0, period.last.0, shown_through.0].map(u64::to_be_bytes);
        mount.epoch =
            blake3::Hasher::new().update(&mount.epoch).update(state.as_flattened()).finalize().into();
    }
}

fn update(
    plan: &mut Plan<'_>,
    caller: &Principal,
    change: impl FnOnce(&mut RenameChecks),
) -> Result<(), AccountError> {
    let Some(access_key) = caller.parent_key() else { return Ok(()) };
    let before = stored(plan, caller.user, access_key)?;
    let mut checks = before.clone();
    change(&mut checks);
    if checks != before {
        plan.put(caller.user, access_key, Value::ComputerRenames(Box::new(checks)));
    }
    Ok(())
}

/// Notes that a listing is about to offer the check of renames up to this time.
pub fn note_offered(plan: &mut Plan<'_>, caller: &Principal, at: Timestamp) -> Result<(), AccountError> {
    update(plan, caller, |checks| checks.offered_through = checks.offered_through.max(at))
}

/// Notes that the computer has had its run for the renames up to this time.
pub fn note_checked(plan: &mut Plan<'_>, caller: &Principal, at: Timestamp) -> Result<(), AccountError> {
    update(plan, caller, |checks| checks.checked_through = checks.checked_through.max(at))
}

/// Notes that the computer has not followed the rename at this time. Those of one run in one bucket share a period, so
/// that their number is not limited.
pub fn note_unfollowed(
    plan: &mut Plan<'_>,
    caller: &Principal,
    (bucket, at): (BucketId, Timestamp),
) -> Result<(), AccountError> {
    let now = plan.now;
    update(plan, caller, |RenameChecks { checked_through, unfollowed, .. }| {
        if let Some(period) =
            unfollowed.iter_mut().find(|it| it.bucket == bucket && it.last > *checked_through)
        {
            (period.first, period.last) = (period.first.min(at), period.last.max(at));
            return;
        }
        unfollowed.retain(|period| now.since_ms(period.last) <= EMPTY_FOLDER_MS);
        unfollowed.insert(0, UnfollowedRenames { bucket, first: at, last: at });
        unfollowed.truncate(UNFOLLOWED_MAX);
    })
}
