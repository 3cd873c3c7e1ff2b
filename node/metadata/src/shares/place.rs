//! Combines what all sites have written about the place of one share.

use bytes::Bytes;
use mucura_types::{BucketId, PlantedBug, SiteId, Timestamp, is_planted};
use serde::{Deserialize, Serialize};

use super::anchor::{Anchor, End, Opening, Suspension};
use super::keys;
use super::saves::Save;
use crate::accounts::{Entry, EntryId, Kind, Share, SharePlace, Value, entries_named};
use crate::merge::{Context, Dot};
use crate::query::{self, Found, get};
use crate::record::BucketRecord;
use crate::view::View;

/// Where a share is now.
#[derive(Clone, Debug)]
pub struct Place {
    pub path: String,
    pub expires: Option<Timestamp>,
    pub end: Option<End>,
    pub opening: Opening,
    /// `None` for a whole bucket, and if a site below format version 15 has placed the share.
    pub(super) anchor: Option<Anchor>,
    /// Covers all known anchors of the share.
    pub(super) anchors: Context,
    /// The highest version among the entries about the place.
    pub(super) version: u64,
}

/// How far this site has checked an anchor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Check {
    pub(super) anchor: Dot,
    pub(super) progress: Progress,
    pub(super) save: Option<Save>,
    /// When this record last changed.
    pub(super) at: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Progress {
    AwaitingBasis,
    /// The current versions up to this key belong to the share.
    Scanning(Bytes),
    Complete,
    /// The share is suspended, and its owner gets a notice.
    Reported,
}

/// Whether a key or folder is the file at `path`, or lies in the folder at `path`.
pub fn covers(path: &[u8], name: &[u8]) -> bool {
    if path.is_empty() || path.ends_with(b"/") { name.starts_with(path) } else { name == path }
}

/// The place of the share that has the entry `id`.
pub fn place_of(view: &dyn View, id: &EntryId, share: &Share) -> Found<Place> {
    let mut entries = entries_named(view, id.subject, Kind::SharePlace, &id.name)?;
    entries.extend(entries_named(view, id.subject, Kind::ShareAnchor, &id.name)?);
    Ok(Place::of_share((id.author, share), &entries))
}

/// Whether the share with this name opens nothing yet, because this site lacks changes or has not checked its files.
pub fn is_waiting(view: &dyn View, bucket: &BucketRecord, name: &str, place: &Place) -> Found<bool> {
    if place.path.is_empty() || bucket.replication.is_none() {
        return Ok(false);
    }
    let check: Option<Check> = get(view, &keys::check(bucket.id, name))?;
    Ok(!place.is_checked(check.as_ref()) || query::is_incomplete(view, bucket.id)?)
}

impl Place {
    /// `entries` are the places and anchors that have the share's name.
    pub(super) fn of_share((maker, share): (SiteId, &Share), entries: &[Entry]) -> Self {
        let places = entries.iter().filter_map(|entry| match entry.value() {
            Some(Value::SharePlace(place)) => Some((entry.record.version, entry.id.author, place)),
            _ => None,
        });
        // While a share has ended, its own entry pretends to be expired for sites below format version 11.
        let expires = match places.clone().find(|(_, author, _)| *author == maker) {
            Some((.., place)) if share.expires == Some(share.created) => place.expires,
            _ => share.expires,
        };
        let newest = places.max_by_key(|(version, author, _)| (*version, *author));
        let version = newest.map_or(0, |(version, ..)| version);
        match Self::of_anchors(share.bucket, entries) {
            Some(anchored) if anchored.version >= version => Self { expires, ..anchored },
            outdated => {
                let place: Option<&SharePlace> = newest.map(|(.., place)| place);
                let moved = place.and_then(|place| place.former.as_ref()).map(|(_, at)| *at);
                let at = moved.unwrap_or(Timestamp(version)).max(share.created);
                Self {
                    path: place.map_or(&share.path, |place| &place.path).clone(),
                    expires,
                    end: place.and_then(|place| place.ended).map(|at| End { at, suspension: None }),
                    opening: Opening { change: None, at, has_moved: moved.is_some() },
                    anchor: None,
                    anchors: outdated.map(|place| place.anchors).unwrap_or_default(),
                    version,
                }
            }
        }
    }

    pub(super) fn of_anchors(bucket: BucketId, entries: &[Entry]) -> Option<Self> {
        let all = entries.iter().filter_map(|entry| match entry.value() {
            Some(Value::ShareAnchor(anchor)) if anchor.bucket == bucket => {
                Some((entry.record.version, &**anchor))
            }
            _ => None,
        });
        let mut replaced = Context::default();
        all.clone().for_each(|(_, anchor)| replaced.merge(&anchor.replaces));
        let is_latest = |anchor: &Anchor| !replaced.covers(anchor.dot);
        let (_, anchor) =
            all.clone().max_by_key(|(version, it)| (is_latest(it), it.end.is_none(), *version, it.dot))?;
        let version = all.clone().map(|(version, _)| version).max()?;
        let mut has_rival = all.clone().any(|(_, other)| other.dot != anchor.dot && is_latest(other));
        if is_planted(PlantedBug::ShareIgnoresRivals) {
            has_rival = false;
        }
        let conflict = End { at: Timestamp(version), suspension: Some(Suspension::Conflict) };
        all.for_each(|(_, anchor)| replaced.raise(anchor.dot.site, anchor.dot.sequence));
        Some(Self {
            path: anchor.path.clone(),
            expires: None,
            end: anchor.end.or(has_rival.then_some(conflict)),
            opening: anchor.opening,
            anchor: Some(anchor.clone()),
            anchors: replaced,
            version,
        })
    }

    pub(super) fn is_checked(&self, check: Option<&Check>) -> bool {
        self.anchor.as_ref().is_none_or(|anchor| {
            check.is_some_and(|check| check.anchor == anchor.dot && check.progress == Progress::Complete)
        })
    }

    pub(super) fn covers(&self, name: &[u8]) -> bool {
        covers(self.path.as_bytes(), name)
    }

    /// Whether a version under the path belongs to the share. Without an anchor, all do.
    pub(super) fn includes(&self, version: (mucura_types::Order, &crate::record::VersionRecord)) -> bool {
        self.anchor.as_ref().is_none_or(|anchor| anchor.includes(version))
    }
}
