//! Gives the mounts the ids and names that a computer knows, and finds those that it has lost access to.

use std::collections::{BTreeMap, BTreeSet};

use mucura_metadata::accounts::computer::{MountPlace, OfferedMount};
use mucura_types::Timestamp;

use crate::mounts::{MOUNTS_MAX, Mount, short_hash};

/// By the id of the mount.
pub(super) type Offers = BTreeMap<String, OfferedMount>;

fn place_of(mount: &Mount) -> MountPlace {
    let folder = mount.folder.filter(|folder| folder.path_len == mount.prefix.len()).map(|it| it.record.id);
    MountPlace { source: mount.id.clone(), bucket: mount.bucket.id, prefix: mount.prefix.clone(), folder }
}

fn has_same_source(offer: &OfferedMount, place: &MountPlace, _name: &str) -> bool {
    offer.place.as_ref().is_some_and(|old| old.source == place.source)
}

/// A renewed share takes over from the old one, also if its folder was renamed meanwhile.
fn has_same_folder(offer: &OfferedMount, place: &MountPlace, name: &str) -> bool {
    offer.place.as_ref().map_or(offer.name == name, |old| {
        old.bucket == place.bucket
            && (old.prefix == place.prefix || (old.folder.is_some() && old.folder == place.folder))
    })
}

/// Takes the offer of each mount out of `offers`.
fn claim(mounts: &[(MountPlace, Mount)], offers: &mut Offers) -> Vec<Option<(String, OfferedMount)>> {
    let unchanged = |(place, mount): &(MountPlace, Mount)| {
        offers.get(&mount.id).filter(|offer| has_same_source(offer, place, ""))?;
        offers.remove_entry(&mount.id)
    };
    let mut claimed = Vec::from_iter(mounts.iter().map(unchanged));
    for fits in [has_same_source, has_same_folder] {
        for ((place, mount), slot) in mounts.iter().zip(&mut claimed).filter(|(_, slot)| slot.is_none()) {
            *slot = offers.extract_if(.., |_, offer| fits(offer, place, &mount.name)).next();
        }
    }
    claimed
}

fn with_suffix(mount: &Mount) -> String {
    format!("{} {:.8}", mount.name, mount.id)
}

/// Settles the ids and names of the mounts, and returns all offers from now on. Those without a mount are closed.
/// A new offer dates from `now` at the earliest.
///
/// No mount takes a name that a computer may have for another, because the local files would go with the name.
pub(super) fn settle(mounts: &mut Vec<Mount>, mut offers: Offers, now: Timestamp) -> Offers {
    // Nothing has changed for nearly all polls.
    let offered_since = |mount: &Mount| {
        let offer = offers.get(&mount.id)?;
        (offer.name == mount.name && offer.place == Some(place_of(mount))).then_some(offer.since)
    };
    if let Some(times) = mounts.iter().map(offered_since).collect::<Option<Vec<_>>>() {
        mounts.iter_mut().zip(times).for_each(|(mount, since)| mount.since = since);
        return offers;
    }
    let ids = BTreeSet::from_iter(offers.keys().cloned());
    let taken = BTreeSet::from_iter(offers.values().map(|offer| offer.name.to_lowercase()));
    let mut free = MOUNTS_MAX.saturating_sub(offers.len());
    let placed = Vec::from_iter(mounts.drain(..).map(|mount| (place_of(&mount), mount)));
    let claimed = claim(&placed, &mut offers);
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    placed.iter().for_each(|(_, mount)| *counts.entry(mount.name.to_lowercase()).or_default() += 1);
    for ((place, mut mount), claimed) in placed.into_iter().zip(claimed) {
        let old = match claimed {
            Some((id, old)) => {
                mount.id = id;
                Some(old)
            }
            None if free == 0 => continue,
            None => {
                free -= 1;
                while ids.contains(&mount.id) {
                    mount.id = short_hash(&mount.id);
                }
                None
            }
        };
        let folded = mount.name.to_lowercase();
        let needs_suffix = match old.as_ref().map(|old| &old.name) {
            Some(name) if *name == mount.name => false,
            Some(name) if *name == with_suffix(&mount) => true,
            name => {
                counts.get(&folded) > Some(&1)
                    || (taken.contains(&folded) && name.is_none_or(|name| name.to_lowercase() != folded))
            }
        };
        if needs_suffix {
            mount.name = with_suffix(&mount);
        }
        mount.since = old.as_ref().map_or(mount.since.max(now), |old| old.since);
        let is_hidden = old.is_some_and(|old| old.is_hidden);
        offers.insert(
            mount.id.clone(),
            OfferedMount { name: mount.name.clone(), place: Some(place), since: mount.since, is_hidden },
        );
        mounts.push(mount);
    }
    offers
}
