//! The records of renamed and deleted paths. They stop shares that other sites have placed there concurrently.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, PlantedBug, SiteId, Timestamp, is_planted};
use serde::{Deserialize, Serialize};

use super::anchor::Suspension;
use super::exchange::log_after;
use super::keys::{self, Log};
use super::place::{Place, covers};
use super::set::{ShareSet, applied};
use crate::codec::decode;
use crate::keys::{DEPARTURE, DEPARTURE_COUNT, all};
use crate::merge::{Context, Dot};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get, records};
use crate::record::{BucketRecord, Scope};
use crate::rename::intents;
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::usage::oldest_trash;
use crate::view::View;

/// The most departures that a bucket keeps. Those of files are dropped first.
const DEPARTURES_MAX: u64 = 100_000;
/// A departure stays at least this long, for interrupted uploads and for peers that are rolled back.
const RETENTION_MS: u64 = 7 * 86_400_000;
/// The most departures of files, and of folders, that one command removes.
const TRIMMED_MAX: usize = 1000;
/// How many stored departures of a file are searched for one that a new departure repeats.
const COMPARED_MAX: usize = 16;

/// A person has renamed or deleted a file or folder. Deletions through S3 are no departures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    pub dot: Dot,
    pub path: Bytes,
    pub at: Timestamp,
    pub kind: DepartureKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DepartureKind {
    Deleted,
    Renamed(Bytes),
    /// Stands for all departures that a site has dropped before its peers had them. Its path is empty.
    Dropped {
        of_files: Context,
        of_folders: Context,
        /// Covers the anchors that the site had compared with them.
        checked: Context,
    },
    /// A deletion has made an old version current at a site that lacks its data, and so could not give it a new dot.
    /// Its path is empty, so that the check of every anchor reads it.
    Uncovered {
        key: Bytes,
        /// The openings of the shares that the site served at the key.
        known: Vec<Dot>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredDeparture {
    pub(super) departure: Departure,
    /// Its position in this site's log.
    position: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DepartureCount(u64);

impl Departure {
    /// Whether the share was placed at or below this path by a site that did not know of the departure.
    pub(super) fn displaces(&self, place: &Place) -> bool {
        if is_planted(PlantedBug::ShareIgnoresDepartures) {
            return false;
        }
        match (&self.kind, &place.anchor) {
            (DepartureKind::Dropped { of_files, of_folders, checked }, Some(anchor)) => {
                let has_missed_file = !place.path.ends_with('/') && !anchor.basis.includes(of_files);
                !checked.covers(anchor.dot) && (has_missed_file || !anchor.basis.includes(of_folders))
            }
            (DepartureKind::Uncovered { key, known }, Some(anchor)) => {
                let was_known = anchor.opening.change.is_some_and(|change| known.contains(&change));
                place.covers(key) && !anchor.basis.covers(self.dot) && !was_known
            }
            (DepartureKind::Dropped { .. } | DepartureKind::Uncovered { .. }, None) => false,
            _ if !covers(&self.path, place.path.as_bytes()) => false,
            (_, Some(anchor)) => !anchor.basis.covers(self.dot),
            (_, None) => self.at > place.opening.at,
        }
    }

    /// Why the shares that it displaces are suspended.
    pub(super) fn reason(&self) -> Suspension {
        match self.kind {
            DepartureKind::Uncovered { .. } => Suspension::ForeignFile,
            _ => Suspension::Departed,
        }
    }

    fn log(&self) -> Log {
        match self.kind {
            DepartureKind::Dropped { .. } => Log::Dropped,
            _ if self.path.ends_with(b"/") => Log::Folders,
            _ => Log::Files,
        }
    }

    fn key(&self, bucket: BucketId) -> Vec<u8> {
        match self.log() {
            Log::Dropped => summary_key(bucket, self.dot.site),
            _ => keys::departure(bucket, &self.path, self.dot),
        }
    }
}

/// Each site has one record for the departures that it has dropped.
fn summary_key(bucket: BucketId, site: SiteId) -> Vec<u8> {
    keys::departure(bucket, &[], Dot { site, sequence: 0 })
}

/// The folders that contain a key or folder, from the top down. A folder contains itself.
pub(super) fn folders_above(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    name.iter().enumerate().filter(|(_, byte)| **byte == b'/').filter_map(|(end, _)| name.get(..=end))
}

pub(super) fn departures_at(view: &dyn View, bucket: BucketId, path: &[u8]) -> Found<Vec<Departure>> {
    let found: Vec<((), StoredDeparture)> =
        records(view, all(&keys::departures_at(bucket, path)), usize::MAX, |_| Some(()))?;
    Ok(found.into_iter().map(|((), stored)| stored.departure).collect())
}

/// The first stored departure that displaces the share.
pub(super) fn displacing(view: &dyn View, bucket: BucketId, place: &Place) -> Found<Option<Departure>> {
    let path = place.path.as_bytes();
    for path in folders_above(path).filter(|above| *above != path).chain([&[][..], path]) {
        if let Some(found) = departures_at(view, bucket, path)?.into_iter().find(|it| it.displaces(place)) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The old and new paths of the renames that concern a share, and whose files may still have their old names here.
pub fn renames_under_way(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Found<Vec<[Bytes; 2]>> {
    let mut shares = ShareSet::read(bucket, view)?;
    let paths = Vec::from_iter(shares.active().map(|share| share.place.path.as_bytes()));
    let mut found = Vec::new();
    if paths.is_empty() {
        return Ok(found);
    }
    let running = intents(view, Some(bucket.id), usize::MAX)?;
    found.extend(running.into_iter().map(|intent| [intent.rename.from, intent.rename.to]));
    let applied = applied(view, bucket.id, Dot { site: own, sequence: u64::MAX })?;
    each(view, all(&keys::of_bucket(DEPARTURE, bucket.id)), |_, value| {
        let StoredDeparture { departure: Departure { dot, path, kind, .. }, .. } = decode(value)?;
        if let DepartureKind::Renamed(to) = kind
            && !applied.covers(dot)
            && (to.ends_with(b"/") || paths.contains(&&to[..]))
        {
            found.push([path, to]);
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Stores a departure at this position of its log. Returns false if it is stored already.
pub(super) fn add(
    bucket: &BucketRecord,
    departure: Departure,
    position: u64,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<bool> {
    let (key, log) = (departure.key(bucket.id), departure.log());
    match get::<StoredDeparture>(rows, &key)? {
        Some(known) if known.departure.dot >= departure.dot => return Ok(false),
        Some(known) => rows.delete(log.key(bucket.id, known.position)),
        None if log == Log::Files => remove_repeated(bucket.id, &departure, rows)?,
        None => {}
    }
    rows.put(key.clone(), &StoredDeparture { departure, position });
    rows.put_opaque(log.key(bucket.id, position), key.into());
    if log != Log::Dropped && count(bucket.id, 1, rows)? > DEPARTURES_MAX {
        drop_oldest(bucket, stamps, rows)?;
    }
    Ok(true)
}

/// Removes the earlier departures by which the same site did the same to a file, as an editor does at each save. A share
/// that has missed one of them has missed the new one too. Those of folders must stay, because restores retrace them.
fn remove_repeated(bucket: BucketId, new: &Departure, rows: &Overlay<'_>) -> Found<()> {
    let at_path: Vec<((), StoredDeparture)> =
        records(rows, all(&keys::departures_at(bucket, &new.path)), COMPARED_MAX, |_| Some(()))?;
    let is_repeated = |old: &Departure| {
        (old.dot.site, &old.path, &old.kind) == (new.dot.site, &new.path, &new.kind)
            && old.dot.sequence < new.dot.sequence
            && old.at <= new.at
    };
    at_path
        .iter()
        .filter(|(_, it)| is_repeated(&it.departure))
        .try_for_each(|(_, it)| remove(bucket, it, rows))
}

fn count(bucket: BucketId, change: i64, rows: &Overlay<'_>) -> Found<u64> {
    let key = keys::of_bucket(DEPARTURE_COUNT, bucket);
    let count = get(rows, &key)?.map_or(0, |DepartureCount(count)| count).saturating_add_signed(change);
    if count == 0 {
        rows.delete(key)
    } else {
        rows.put(key, &DepartureCount(count))
    }
    Ok(count)
}

fn remove(bucket: BucketId, stored: &StoredDeparture, rows: &Overlay<'_>) -> Found<()> {
    rows.delete(stored.departure.key(bucket));
    rows.delete(stored.departure.log().key(bucket, stored.position));
    count(bucket, -1, rows).map(drop)
}

fn oldest(view: &dyn View, bucket: BucketId, log: Log, max: usize) -> Found<Vec<StoredDeparture>> {
    log_after(view, bucket, log, 0, max)?.iter().filter_map(|(_, key)| get(view, key).transpose()).collect()
}

fn drop_oldest(bucket: &BucketRecord, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let [file, folder] = [Log::Files, Log::Folders].map(|log| oldest(rows, bucket.id, log, 1));
    let Some(stored) = file?.pop().or(folder?.pop()) else { return Ok(()) };
    remove(bucket.id, &stored, rows)?;
    if is_known_everywhere(rows, bucket, stamps.site(), &stored)? {
        return Ok(());
    }
    let earlier: Option<StoredDeparture> = get(rows, &summary_key(bucket.id, stamps.site()))?;
    let (mut of_files, mut of_folders) = match earlier.map(|it| it.departure.kind) {
        Some(DepartureKind::Dropped { of_files, of_folders, .. }) => (of_files, of_folders),
        _ => Default::default(),
    };
    // An uncovered version concerns the shares of folders too.
    let is_of_file = stored.departure.log() == Log::Files && !stored.departure.path.is_empty();
    let dropped = if is_of_file { &mut of_files } else { &mut of_folders };
    dropped.raise(stored.departure.dot.site, stored.departure.dot.sequence);
    let dot = stamps.dot();
    let kind = DepartureKind::Dropped { of_files, of_folders, checked: applied(rows, bucket.id, dot)? };
    let summary = Departure { dot, path: Bytes::new(), at: stamps.timestamp(), kind };
    add(bucket, summary, stamps.end_change(), stamps, rows).map(drop)
}

/// Whether this site has applied the departure, and all peers have received it.
fn is_known_everywhere(
    view: &dyn View,
    bucket: &BucketRecord,
    own: SiteId,
    stored: &StoredDeparture,
) -> Found<bool> {
    let (scope, dot) = (Scope::Bucket(bucket.id), stored.departure.dot);
    for peer in query::accepting_sites(view, bucket)?.into_iter().filter(|site| *site != own) {
        let is_known = match peer == dot.site {
            true => query::scope(view, scope)?.context.covers(dot),
            false => query::acknowledged(view, scope, peer)?.context.last(own) >= stored.position,
        };
        if !is_known {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Up to `max` departures of each log that nothing needs any more.
fn expired(
    view: &dyn View,
    (bucket, own): (BucketId, SiteId),
    now: Timestamp,
    max: usize,
) -> Found<Vec<StoredDeparture>> {
    let Some(bucket) = query::bucket_by_id(view, bucket)? else { return Ok(Vec::new()) };
    let trash = oldest_trash(view, bucket.id, Timestamp(0)..now, None, 1)?.pop();
    let mut found = Vec::new();
    // A replica may have put a version into its trash some time after the rename.
    for (log, needed_from) in [(Log::Files, now), (Log::Folders, trash.map_or(now, |it| it.removed))] {
        for stored in oldest(view, bucket.id, log, max)? {
            let is_recent = needed_from.since_ms(stored.departure.at) <= RETENTION_MS;
            if is_recent || !is_known_everywhere(view, &bucket, own, &stored)? {
                break;
            }
            found.push(stored);
        }
    }
    Ok(found)
}

pub fn buckets_with_expired_departures(view: &dyn View, own: SiteId, now: Timestamp) -> Found<Vec<BucketId>> {
    let mut found = Vec::new();
    for bucket in query::buckets_in(view, DEPARTURE_COUNT)? {
        found.extend(expired(view, (bucket, own), now, 1)?.first().map(|_| bucket));
    }
    Ok(found)
}

pub(crate) fn trim(bucket: BucketId, stamps: &Stamps, rows: &Overlay<'_>) -> Found<Completion> {
    let found = expired(rows, (bucket, stamps.site()), stamps.settled(), TRIMMED_MAX)?;
    found.iter().try_for_each(|stored| remove(bucket, stored, rows))?;
    Ok(if found.len() < TRIMMED_MAX { Completion::Done } else { Completion::More })
}
