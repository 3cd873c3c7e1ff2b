//! The question that a site asks the keeper about its spare copies, the keeper's answer, and what the site does with it.

use mucura_types::{BucketId, PlantedBug, SiteId, Timestamp, is_planted};
use serde::{Deserialize, Serialize};

use super::fits;
use super::index::{SpareCopy, SpareState, cache_size, guest_keeping, replace, spare_copy};
use crate::changes::ObjectKey;
use crate::command::DropBodies;
use crate::decide::garbage::discard_body;
use crate::decide::version::Slot;
use crate::decide::{Decided, trash};
use crate::hold::hold;
use crate::keeping::keeping;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{Body, GarbageClass, Scope, TrashedVersion, VersionRecord};
use crate::rename::{self, BodyOwner};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::sync::conflicts;
use crate::view::View;
use crate::{keys, replicas};

/// How long an answer of the keeper counts.
const ANSWER_VALID_MS: u64 = 60_000;

/// Asks the keeper of a bucket whether it has these versions with their dots and their data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldsRequest {
    pub bucket: BucketId,
    /// The digest of the keeper, its epoch and the marks, as the asking site knows them.
    pub keeping: [u8; 16],
    /// A version without dots is not to be examined.
    pub versions: Vec<(BodyOwner, Vec<Dot>)>,
}

fn dots_of(place: &BodyOwner, version: &VersionRecord) -> Vec<Dot> {
    version.merge_state(place.order()).dots.iter().map(|(dot, _)| dot).collect()
}

/// Whether this site has no reason to doubt its records of a bucket. A rebuild has a hold until after its search.
fn is_settled(view: &dyn View, bucket: BucketId) -> Found<bool> {
    let scope = query::scope(view, Scope::Bucket(bucket))?;
    Ok(hold(view)?.is_none()
        && query::recovery(view)?.pending.is_empty()
        && scope.comparison.is_none()
        && scope.lost_through == 0)
}

/// A folder rename that has begun here would have to copy the files whose data is dropped.
fn may_drop(view: &dyn View, bucket: BucketId) -> Found<bool> {
    Ok(is_settled(view, bucket)? && rename::intents(view, Some(bucket), 1)?.is_empty())
}

fn is_locked(version: &VersionRecord, now: Timestamp) -> bool {
    !version.attributes.lock.allows_deletion(now, false)
}

/// What the site `own` asks about these copies of one bucket, and the keeper to ask, unless no copy is spare any more. `None` if
/// the site must not drop anything now.
pub fn holds_request(
    view: &dyn View,
    own: SiteId,
    (bucket, copies): (BucketId, &[SpareCopy]),
    now: Timestamp,
) -> Found<Option<(Option<SiteId>, HoldsRequest)>> {
    if !may_drop(view, bucket)? {
        return Ok(None);
    }
    let (keeping, mut versions) = (guest_keeping(view, own, bucket)?, Vec::new());
    for copy in copies {
        let version = copy.version(view)?.filter(|version| !is_locked(version, now));
        versions.push((copy.place.clone(), version.map(|it| dots_of(&copy.place, &it)).unwrap_or_default()));
    }
    let (keeper, keeping) = keeping.map(|it| (it.keeper, it.digest())).unzip();
    Ok(Some((keeper, HoldsRequest { bucket, keeping: keeping.unwrap_or_default(), versions })))
}

/// For each version of a request, the record by which the keeper `own` has it, if it does. The caller must still verify the
/// data. `None` if this site cannot answer as the keeper now.
pub fn held_versions(
    view: &dyn View,
    own: SiteId,
    request: &HoldsRequest,
) -> Found<Option<Vec<Option<VersionRecord>>>> {
    let held = |(place, dots): &(BodyOwner, Vec<Dot>)| held_version(view, request.bucket, place, dots);
    let all = || request.versions.iter().map(held).collect::<Found<_>>().map(Some);
    if is_planted(PlantedBug::AnySiteConfirms) {
        return all();
    }
    let is_keeper =
        keeping(view, request.bucket)?.is_some_and(|it| it.keeper == own && it.digest() == request.keeping);
    if is_keeper && is_settled(view, request.bucket)? { all() } else { Ok(None) }
}

fn held_version(
    view: &dyn View,
    bucket: BucketId,
    place: &BodyOwner,
    dots: &[Dot],
) -> Found<Option<VersionRecord>> {
    let (key, order) = (place.key(), place.order());
    let live = query::version_at(view, bucket, key, order)?;
    if is_planted(PlantedBug::ConfirmedByBody) && live.is_none() {
        return Ok(query::versions_from(view, bucket, None, 1)?.pop().map(|listed| listed.version));
    }
    if is_planted(PlantedBug::ConfirmedWithoutDots) {
        return Ok(live.filter(|version| version.body != Body::Elsewhere));
    }
    let version = match (live, place) {
        _ if dots.is_empty() => None,
        (live, BodyOwner::Version(_)) => {
            live.filter(|it| dots.iter().all(|dot| dots_of(place, it).contains(dot)))
        }
        (Some(live), BodyOwner::Trashed(_)) => Some(live),
        (None, BodyOwner::Trashed(_)) => {
            query::trashed_at(view, bucket, key, order)?.map(|(_, it)| it.version)
        }
    };
    let Some(version) = version.filter(|version| version.body != Body::Elsewhere) else { return Ok(None) };
    if is_planted(PlantedBug::ConfirmedByRecord) {
        return Ok(Some(version));
    }
    Ok((!replicas::has_damage(view, bucket, Some(version.body_of(order)))?).then_some(version))
}

/// Drops the confirmed copies, or takes those that were unconfirmed into the cache if they fit. The others wait.
pub(crate) fn drop_bodies(command: &DropBodies, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (DropBodies { bucket, asked, cache_bytes, copies, .. }, now) = (command, stamps.timestamp());
    let keeping = guest_keeping(rows, stamps.site(), *bucket)?;
    let is_current = keeping.as_ref().is_none_or(|it| it.digest() == command.keeping);
    if is_planted(PlantedBug::KeeperEpochIgnored) && !is_current {
        let mut renewed = command.clone();
        renewed.keeping = keeping.map(|it| it.digest()).unwrap_or_default();
        for (copy, _) in &mut renewed.copies {
            *copy = spare_copy(rows, copy.body)?.unwrap_or_else(|| copy.clone());
        }
        return drop_bodies(&renewed, stamps, rows);
    }
    if !is_current || now.since_ms(*asked) > ANSWER_VALID_MS || !may_drop(rows, *bucket)? {
        return Err(Rejection::OutOfTurn.into());
    }
    for (copy, confirmed) in copies {
        // It may have been used, renamed or kept since.
        if copy.bucket != *bucket || spare_copy(rows, copy.body)?.as_ref() != Some(copy) {
            continue;
        }
        let is_spare = keeping.as_ref().is_some_and(|it| !it.is_marked(copy.place.key()));
        let Some(version) = copy.version(rows)?.filter(|_| is_spare) else {
            replace(Some(copy), None, rows)?;
            continue;
        };
        let is_needed = match &copy.place {
            BodyOwner::Version(place) => conflicts::is_queued(*bucket, place.order, rows)?,
            BodyOwner::Trashed(place) => trash::is_needed(*bucket, place, stamps.site(), rows)?,
        };
        let is_locked = is_locked(&version, stamps.settled());
        let must_stay = is_locked || is_needed || *confirmed != dots_of(&copy.place, &version);
        let next = match copy.state {
            SpareState::Cached if is_locked => copy.unconfirmed(0, now),
            SpareState::Cached if must_stay => copy.cached(now),
            SpareState::Unconfirmed { attempts } if must_stay => {
                copy.unconfirmed(attempts.saturating_add(1), now)
            }
            SpareState::Unconfirmed { .. } if fits(cache_size(rows)?, copy.bytes, *cache_bytes) => {
                copy.cached(now)
            }
            SpareState::Cached | SpareState::Unconfirmed { .. } => {
                make_far(copy, version, stamps, rows)?;
                // Other sites then reveal a rollback to metadata that still counts on this copy.
                stamps.end_change();
                continue;
            }
        };
        replace(Some(copy), Some(&next), rows)?;
    }
    Ok(())
}

/// Makes the copies far whose shards a rebuilt site has not found, because it had dropped them after its metadata was copied.
pub(crate) fn forget_dropped(copies: &[SpareCopy], stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if !query::is_searching(rows)? {
        return Err(Rejection::OutOfTurn.into());
    }
    for copy in copies {
        if spare_copy(rows, copy.body)?.as_ref() == Some(copy)
            && let Some(version) = copy.version(rows)?
        {
            make_far(copy, version, stamps, rows)?;
            // Its folder may have been marked since.
            crate::keeping::scan_key(copy.bucket, copy.place.key(), stamps.site(), rows)?;
        }
    }
    Ok(())
}

/// The shards stay for the grace period, so that running downloads finish.
fn make_far(
    copy: &SpareCopy,
    mut version: VersionRecord,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let bucket = query::bucket_by_id(rows, copy.bucket)?.ok_or(Rejection::NoSuchBucket)?;
    discard_body(
        &std::mem::replace(&mut version.body, Body::Elsewhere),
        GarbageClass::AfterGrace,
        stamps,
        rows,
    );
    replace(Some(copy), None, rows)?;
    match &copy.place {
        BodyOwner::Version(place) => {
            Slot::open(&bucket, &place.key, rows)?.restate((place.order, &version), rows);
            rename::index_version(
                ObjectKey { bucket: &bucket, key: &place.key },
                (place.order, &version),
                rows,
            );
        }
        BodyOwner::Trashed(place) => {
            let trashed = query::trashed(rows, bucket.id, place)?.ok_or(Rejection::NoSuchVersion)?;
            rename::previous::unindex_trashed(bucket.id, place, &version, rows)?;
            rows.put(keys::trash(bucket.id, place), &TrashedVersion { version, ..trashed });
        }
    }
    Ok(())
}
