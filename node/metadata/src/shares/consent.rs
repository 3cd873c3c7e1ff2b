//! Decides whether a restore would give a share a version that it has not opened before.

use mucura_types::{Order, SiteId, Timestamp};

use super::keys;
use super::place::{Check, Place, is_waiting, place_of};
use crate::accounts::{EntryId, Share};
use crate::merge::Dot;
use crate::query::{Found, get};
use crate::record::{BucketRecord, VersionRecord};
use crate::view::View;

/// How a version has ceased to be the current one of its key.
#[derive(Clone, Copy, Debug)]
pub enum Removal {
    /// This site has moved it to the trash at this time.
    At(Timestamp),
    /// A delete marker or another version with this order and time lies directly above it.
    Below(Order, Timestamp),
    /// It has reached the trash as an old version.
    Unknown,
}

/// What a share that is in force has opened at this site.
#[derive(Clone, Debug)]
pub struct ShareReach {
    place: Place,
    /// This site may have lagged behind the one that made the share.
    open_since: Timestamp,
}

impl ShareReach {
    pub fn of(
        view: &dyn View,
        own: SiteId,
        bucket: &BucketRecord,
        (id, share): (&EntryId, &Share),
    ) -> Found<Self> {
        let place = place_of(view, id, share)?;
        let open_since = if is_waiting(view, bucket, &id.name, &place)? {
            Timestamp(u64::MAX)
        } else if place.opening.change.is_none_or(|change| change.site == own) {
            place.opening.at
        } else {
            let check: Option<Check> = get(view, &keys::check(bucket.id, &id.name))?;
            check.map_or(place.opening.at, |check| check.at.max(place.opening.at))
        };
        Ok(Self { place, open_since })
    }

    /// Whether a version that was at `from` would be new to the recipients at `to`.
    ///
    /// A time after the share's is not enough: another site may have written the version without knowing the share.
    pub fn would_reveal(
        &self,
        [from, to]: [&[u8]; 2],
        version: (Order, &VersionRecord),
        removal: Removal,
    ) -> bool {
        let place = &self.place;
        let was_known =
            |above: Order| place.anchor.as_ref().is_some_and(|it| it.basis.covers(Dot::of(above)));
        let was_open = match removal {
            Removal::At(time) => time > self.open_since && place.includes(version),
            Removal::Below(above, time) => {
                time > self.open_since
                    && place.includes(version)
                    && (place.opening.precedes(version) || !was_known(above))
            }
            Removal::Unknown => version.1.arrived() > self.open_since && place.opening.precedes(version),
        };
        place.covers(to) && !(was_open && place.covers(from))
    }

    /// Whether a renamed version would be new to the recipients at a key that it has left at this time.
    pub fn would_reveal_renamed(&self, key: &[u8], left: Timestamp) -> bool {
        self.place.covers(key) && left <= self.open_since
    }
}
