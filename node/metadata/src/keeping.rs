//! Buckets whose names are at all their sites, and whose data is kept by folder.
//!
//! The keeper stores all data of such a bucket. Another site fetches what is marked, and may have [spare copies](crate::cache)
//! of the rest. Any other version is far there: it has `Body::Elsewhere` and no `MissingBody`. A bucket without a [`Keeping`] is stored whole.
//!
//! Invariants:
//! - Only a site that has the data of a version gives it a new dot.
//! - A version is not removed for lack of data while a lost site may have that data, unless an operator purges it.
//!
//! `docs/design/0022-one-space.md` gives the reasons.

mod absent;
mod change;
mod consent;
mod keys;
mod marks;
mod reports;
mod scan;

pub(crate) use absent::{AbsentChanges, AbsentSums, absent_of_owner, note_forwarded, purge};
pub use absent::{absent, guest_room, purgeable};
pub use change::{KeepingChange, KeepingRefusal, sites_to_add};
pub(crate) use change::{
    change, check_sites, forget, note_rename_begun, note_rename_done, note_sites, spread, take,
};
pub use consent::{SiteChoice, agreed_sites, has_enabled, site_choice};
pub(crate) use consent::{choose_sites, set_one_space};
pub use marks::{Keeping, MARKS_MAX};
pub(crate) use reports::{Confirmed, confirmed, forget_peer, note_reports, own_report};
pub use reports::{
    KeptReport, KeptReports, is_complete_at_keeper, new_reports, outdated_reports, quota_is_full_at,
};
pub(crate) use scan::{Scan, scan_key, scan_next};
pub use scan::{is_scanning, scanned_buckets};

use mucura_types::{BucketId, Order, SiteId};

use crate::keys::{KEEPING, all};
use crate::query::{self, Found, get};
use crate::record::{BucketRecord, Replication};
use crate::view::View;

pub const FORMAT_VERSION: u32 = 15;

pub fn keeping(view: &dyn View, bucket: BucketId) -> Found<Option<Keeping>> {
    get(view, &keys::keeping(bucket))
}

pub(crate) fn has_any_keeper(view: &dyn View) -> Found<bool> {
    let first: Vec<((), Keeping)> = query::records(view, all(&[KEEPING]), 1, |_| Some(()))?;
    Ok(!first.is_empty())
}

/// The keeper of a bucket, if that is another site than `own` and is still replicating it.
pub fn other_keeper(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<Option<SiteId>> {
    let Some(replication) = bucket.replication.as_ref().filter(|it| Replication::has_peers(it)) else {
        return Ok(None);
    };
    Ok(keeping(view, bucket.id)?
        .map(|it| it.keeper)
        .filter(|site| *site != own && replication.includes(*site)))
}

/// Whether the site `own` is meant to have the data of a version that it lacks.
pub(crate) fn is_awaited(view: &dyn View, own: SiteId, bucket: BucketId, order: Order) -> Found<bool> {
    Ok(query::missing_body(view, bucket, order)?.is_some()
        || keeping(view, bucket)?.is_none_or(|it| it.keeper == own))
}
