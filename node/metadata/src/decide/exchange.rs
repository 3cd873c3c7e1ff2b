//! Notes how the exchange with other sites goes on, and holds it if deletions look like a mistake.

use mucura_types::{BucketId, SiteId, Timestamp};

use crate::decide::{Decided, Refused};
use crate::execute::ExecuteError;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{Brake, ExchangeRecord, Exchanged, ReturnReport, Scope};
use crate::reply::Rejection;
use crate::search;
use crate::site_clock::Stamps;
use crate::view::View;

/// If two sites did not have all changes of each other for longer than this, the return is worth a report.
const CUT_MS: u64 = 60_000;
/// The most reports that are kept.
const REPORTS_MAX: usize = 200;
/// The time in which deleted and overwritten keys are counted together.
pub(super) const BRAKE_MS: u64 = 600_000;

/// Adds to what this site has taken from another one. `conflicts` is how many more there are: a change that saw both sides
/// ends some.
pub(super) fn add(
    from: SiteId,
    taken: Exchanged,
    conflicts: i64,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    if taken != Exchanged::default() || conflicts != 0 {
        let mut record = query::exchange(rows, from)?;
        record.taken.add(taken);
        record.taken.conflicts = record.taken.conflicts.saturating_add_signed(conflicts);
        rows.put(keys::exchange(from), &record);
    }
    Ok(())
}

/// Notes that this site and another have all changes of each other. `given` is what the other one has taken so far.
pub(crate) fn note_in_step(
    site: SiteId,
    given: Exchanged,
    was_away: bool,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if rows.get(&keys::peer(site))?.is_none() {
        return Err(Rejection::NoSuchPeer.into());
    }
    let (record, now) = (query::exchange(rows, site)?, stamps.timestamp());
    if was_away && record.in_step != Timestamp::default() && now.since_ms(record.in_step) > CUT_MS {
        let report = ReturnReport {
            site,
            from: record.in_step,
            until: now,
            taken: record.taken.since(record.taken_then),
            given: given.since(record.given_then),
        };
        let reports = query::return_reports(rows)?;
        for old in reports.iter().take((reports.len() + 1).saturating_sub(REPORTS_MAX)) {
            rows.delete(keys::return_report(old.until, old.site));
        }
        rows.put(keys::return_report(now, site), &report);
    }
    let record = ExchangeRecord { in_step: now, taken_then: record.taken, given_then: given, ..record };
    rows.put(keys::exchange(site), &record);
    Ok(search::stop_awaiting(site, rows)?)
}

impl Brake {
    /// Counts keys that another site has deleted or overwritten. Refuses more than `max` within ten minutes.
    pub(super) fn count(&mut self, emptied: u64, max: u64, now: Timestamp) -> Result<(), Refused> {
        if emptied == 0 {
            return Ok(());
        }
        if now < self.since || now.since_ms(self.since) > BRAKE_MS {
            (self.since, self.emptied) = (now, 0);
        }
        self.emptied += emptied;
        match self.emptied > max && now >= self.released_until {
            true => Err(Rejection::TooManyDeletions { emptied: self.emptied }.into()),
            false => Ok(()),
        }
    }
}

/// Has the changes that another site makes in a bucket wait until an operator has looked.
pub(crate) fn hold(bucket: BucketId, from: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    if !query::is_shared(rows, bucket, from)? {
        return Err(Rejection::NotShared.into());
    }
    let scope = Scope::Bucket(bucket);
    let mut record = query::scope(rows, scope)?;
    record.brake.held.entry(from).or_insert_with(|| stamps.timestamp());
    rows.put(keys::scope(scope), &record);
    Ok(())
}

/// Lets the changes of all other sites in a bucket pass until a time, however much they delete.
pub(crate) fn release(bucket: BucketId, until: Timestamp, rows: &Overlay<'_>) -> Decided {
    let scope = Scope::Bucket(bucket);
    let mut record = query::scope(rows, scope)?;
    record.brake = Brake { released_until: until, ..Brake::default() };
    rows.put(keys::scope(scope), &record);
    Ok(())
}
