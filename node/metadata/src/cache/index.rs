//! Lists the spare copies by their body and by time, and counts them.
//!
//! The index is derived from the versions and the trash that each command has written. A body keeps its entry through renames,
//! deletions and restores.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use super::{keys, removals};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keeping::{FORMAT_VERSION, Keeping, keeping, other_keeper};
use crate::keys::{CURRENT_VERSION, OTHER_VERSION, TRASH, after, parse_trash, parse_version};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::record::{Body, TrashedVersion, VersionPlace, VersionRecord};
use crate::rename::BodyOwner;
use crate::site_clock::Stamps;
use crate::usage::Amount;
use crate::view::View;

/// The keeper needs about this long to fetch a new file.
const FIRST_ATTEMPT_MS: u64 = 2000;
/// The pause between two attempts doubles this many times, to 18 hours.
const DOUBLINGS_MAX: u8 = 15;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpareCopy {
    pub body: WriteId,
    pub bucket: BucketId,
    pub place: BodyOwner,
    pub bytes: u64,
    pub state: SpareState,
    /// When a cached copy was last used, or when the keeper is next asked about another one.
    pub time: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SpareState {
    /// It may be the only copy, or it is locked. It counts for the owner's quota as a guest.
    Unconfirmed {
        attempts: u8,
    },
    Cached,
}

/// The spare copies of one bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpareSums {
    pub cached: Amount,
    pub cached_trash: Amount,
    pub unconfirmed: Amount,
}

/// The bytes in the cache of the whole site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheSize {
    pub cached: u64,
    /// For the files that are being fetched.
    pub reserved: u64,
}

impl CacheSize {
    pub const fn used(self) -> u64 {
        self.cached.saturating_add(self.reserved)
    }
}

impl SpareCopy {
    fn time_key(&self) -> Vec<u8> {
        [&keys::at_time(self.state == SpareState::Cached, self.time)[..], &self.body.to_bytes()].concat()
    }

    /// The same copy, for which the keeper is asked again after a pause that grows with the attempts.
    pub(super) fn unconfirmed(&self, attempts: u8, now: Timestamp) -> Self {
        let time = Timestamp(now.0.saturating_add(FIRST_ATTEMPT_MS << attempts.min(DOUBLINGS_MAX)));
        Self { state: SpareState::Unconfirmed { attempts }, time, ..self.clone() }
    }

    pub(super) fn cached(&self, now: Timestamp) -> Self {
        Self { state: SpareState::Cached, time: now, ..self.clone() }
    }

    pub fn version(&self, view: &dyn View) -> Found<Option<VersionRecord>> {
        Ok(self.place.version(view, self.bucket)?.filter(|version| version.body.write() == Some(self.body)))
    }
}

pub fn spare_copy(view: &dyn View, body: WriteId) -> Found<Option<SpareCopy>> {
    get(view, &keys::copy(body))
}

pub(crate) fn is_cached(view: &dyn View, body: &Body) -> Found<bool> {
    let Some(body) = body.write() else { return Ok(false) };
    Ok(spare_copy(view, body)?.is_some_and(|copy| copy.state == SpareState::Cached))
}

pub fn spare_sums(view: &dyn View, bucket: BucketId) -> Found<SpareSums> {
    Ok(get(view, &keys::sums(bucket))?.unwrap_or_default())
}

pub fn cache_size(view: &dyn View) -> Found<CacheSize> {
    Ok(get(view, keys::SIZE)?.unwrap_or_default())
}

/// Up to `max` of the cached or of the unconfirmed copies after `last`, whose time is not later than `until`.
pub fn copies_by_time(
    view: &dyn View,
    is_cached: bool,
    (last, until): (Option<&SpareCopy>, Timestamp),
    max: usize,
) -> Found<Vec<SpareCopy>> {
    let start = last.map_or_else(|| keys::at_time(is_cached, Timestamp(0)), |last| after(&last.time_key()));
    let mut bodies = Vec::new();
    each(view, (start, after(&keys::at_time(is_cached, until))), |row, _| {
        bodies.push(WriteId::from_bytes(*row.last_chunk().ok_or(ExecuteError::Key { what: "spare copy" })?));
        Ok(if bodies.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    bodies.into_iter().filter_map(|body| spare_copy(view, body).transpose()).collect()
}

/// Replaces the entry of one body.
pub(super) fn replace(old: Option<&SpareCopy>, new: Option<&SpareCopy>, rows: &Overlay<'_>) -> Found<()> {
    if let Some(old) = old {
        rows.delete(keys::copy(old.body));
        rows.delete(old.time_key());
        count(old, Amount::minus, rows)?;
    }
    if let Some(new) = new {
        rows.put(keys::copy(new.body), new);
        rows.put_empty(new.time_key());
        count(new, Amount::plus, rows)?;
    }
    Ok(())
}

fn count(copy: &SpareCopy, change: fn(Amount, Amount) -> Amount, rows: &Overlay<'_>) -> Found<()> {
    let (mut sums, amount) = (spare_sums(rows, copy.bucket)?, Amount::object(copy.bytes));
    let sum = match (copy.state, &copy.place) {
        (SpareState::Unconfirmed { .. }, _) => &mut sums.unconfirmed,
        (SpareState::Cached, BodyOwner::Version(_)) => &mut sums.cached,
        (SpareState::Cached, BodyOwner::Trashed(_)) => &mut sums.cached_trash,
    };
    *sum = change(*sum, amount);
    match sums == SpareSums::default() {
        true => rows.delete(keys::sums(copy.bucket)),
        false => rows.put(keys::sums(copy.bucket), &sums),
    }
    if copy.state == SpareState::Cached {
        let size = cache_size(rows)?;
        rows.put(
            keys::SIZE,
            &CacheSize { cached: change(Amount::object(size.cached), amount).bytes, ..size },
        );
    }
    Ok(())
}

/// The keeper and the marks of a bucket, if another site is its keeper.
pub(super) fn guest_keeping(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<Option<Keeping>> {
    match query::bucket_by_id(view, bucket)? {
        Some(record) if other_keeper(view, own, &record)?.is_some() => keeping(view, bucket),
        _ => Ok(None),
    }
}

/// Lists a body with its size at its present place if it is spare there, and otherwise removes its entry.
pub(crate) fn reconcile(
    (bucket, body): (BucketId, WriteId),
    spare_at: Option<(BodyOwner, u64)>,
    now: Timestamp,
    rows: &Overlay<'_>,
) -> Found<()> {
    let old = spare_copy(rows, body)?;
    let new = spare_at.map(|(place, bytes)| match &old {
        Some(old) if old.state == SpareState::Cached => SpareCopy { place, ..old.clone() },
        _ => {
            SpareCopy { body, bucket, place, bytes, state: SpareState::Cached, time: now }.unconfirmed(0, now)
        }
    });
    if old == new { Ok(()) } else { replace(old.as_ref(), new.as_ref(), rows) }
}

/// Removes the records of a body whose bucket is gone.
pub(crate) fn forget_body(body: &Body, rows: &Overlay<'_>) -> Found<()> {
    let Some(body) = body.write().filter(|_| rows.format_version() >= FORMAT_VERSION) else { return Ok(()) };
    removals::forget(body, rows)?;
    replace(spare_copy(rows, body)?.as_ref(), None, rows)
}

/// The body in a record of a version or of the trash, with its place and size.
fn body_in(row: &[u8], value: &[u8]) -> Found<Option<(WriteId, (BodyOwner, u64))>> {
    let bad_key = ExecuteError::Key { what: "version" };
    let (place, version) = if row[0] == TRASH {
        (BodyOwner::Trashed(parse_trash(row).ok_or(bad_key)?.1), decode::<TrashedVersion>(value)?.version)
    } else {
        let (key, order) = parse_version(row).ok_or(bad_key)?;
        (BodyOwner::Version(VersionPlace { key: Bytes::from(key), order }), decode(value)?)
    };
    Ok(version.body.write().map(|body| (body, (place, version.summary.size))))
}

/// Updates the index after a command has written to `after`.
pub(crate) fn account_for(stamps: &Stamps, before: &Overlay<'_>, after: &Overlay<'_>) -> Found<()> {
    if after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let mut buckets: BTreeMap<BucketId, Vec<_>> = BTreeMap::new();
    for write in [CURRENT_VERSION, OTHER_VERSION, TRASH].into_iter().flat_map(|it| after.writes_to(it, it)) {
        buckets.entry(query::bucket_of_row(&write.0)?).or_default().push(write);
    }
    for (bucket, writes) in buckets {
        if after.unreplicated.get() == Some(bucket) || keeping(after, bucket)?.is_none() {
            continue;
        }
        let (mut places, mut was_trashed) = (BTreeMap::new(), BTreeSet::new());
        for (row, new) in writes {
            if let Some(old) = before.get(&row)?
                && let Some((body, _)) = body_in(&row, &old)?
            {
                places.entry(body).or_insert(None);
                was_trashed.extend((row[0] == TRASH).then_some(body));
            }
            if let Some(new) = new
                && let Some((body, place)) = body_in(&row, &new)?
            {
                places.insert(body, Some(place));
            }
        }
        if places.is_empty() {
            continue;
        }
        let guest = guest_keeping(after, stamps.site(), bucket)?;
        for (body, place) in places {
            match (was_trashed.contains(&body), matches!(place, Some((BodyOwner::Trashed(_), _)))) {
                (false, true) => removals::note(bucket, body, stamps, after)?,
                (true, false) => removals::forget(body, after)?,
                _ => {}
            }
            let spare_at =
                place.filter(|(place, _)| guest.as_ref().is_some_and(|it| !it.is_marked(place.key())));
            reconcile((bucket, body), spare_at, stamps.timestamp(), after)?;
        }
    }
    Ok(())
}
