//! Tells whether this site was set back to an old state, and what it has not got back yet.

use mucura_types::{BucketId, Timestamp};

use super::replication::scope;
use super::{Found, get, site_clock};
use crate::decide::recovery::{NUMBERS_PER_MS, START_NUMBERS};
use crate::keys;
use crate::record::{NumberGaps, RecoveryRecord, Scope};
use crate::view::View;

/// How this site gets back what it has lost.
///
/// # Errors
/// Rows cannot be read.
pub fn recovery(view: &dyn View) -> Found<RecoveryRecord> {
    Ok(get(view, keys::RECOVERY)?.unwrap_or_default())
}

/// The ranges of numbers that this site has left out: the last number before each, and the first after it.
pub(crate) fn number_gaps(view: &dyn View) -> Found<Vec<(u64, u64)>> {
    Ok(get(view, keys::NUMBER_GAPS)?.map(|NumberGaps(gaps)| gaps).unwrap_or_default())
}

/// One of these changes of this site that it does not know, because it was set back to an old state; none once that was noted.
/// Changes after the last one are unknown, too: the clock may stand before the time at which they were made.
pub(crate) fn unknown_change(view: &dyn View, changes: impl IntoIterator<Item = u64>) -> Found<Option<u64>> {
    let (noted, last) = (recovery(view)?.through, site_clock(view)?.sequence);
    let gaps: Vec<(u64, u64)> =
        number_gaps(view)?.into_iter().filter(|(_, through)| *through > noted).collect();
    let is_unknown =
        |change: &u64| *change > last || gaps.iter().any(|(last, next)| (last + 1..*next).contains(change));
    Ok(changes.into_iter().find(is_unknown))
}

/// The range without numbers in which a change lies that the site never made by its own account.
pub(crate) fn gap_around(view: &dyn View, change: u64) -> Found<Option<(u64, u64)>> {
    let gaps = number_gaps(view)?;
    Ok(gaps.into_iter().find(|(last, next)| (last + 1..*next).contains(&change)))
}

/// When gateways of this site started last after none had for a minute; none if they never did since the site has peers.
///
/// # Errors
/// Rows cannot be read.
pub fn last_start(view: &dyn View) -> Found<Option<Timestamp>> {
    let gaps = number_gaps(view)?;
    let start = gaps.iter().rev().find(|(last, next)| next - last > START_NUMBERS);
    Ok(start.map(|(_, next)| Timestamp(next / NUMBERS_PER_MS)))
}

/// Whether this site was set back: another one has seen this change of it, and it does not know of it. False once that was
/// noted.
///
/// # Errors
/// Rows cannot be read.
pub fn was_set_back(view: &dyn View, seen: u64) -> Found<bool> {
    Ok(unknown_change(view, [seen])?.is_some())
}

/// Whether this site may lack objects of a bucket, as it has not compared all of it with other sites yet.
///
/// # Errors
/// Rows cannot be read.
pub fn is_incomplete(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(scope(view, Scope::Bucket(bucket))?.lost_through > 0)
}
