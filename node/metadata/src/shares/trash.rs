//! Finds where a key would be now, had it stayed in its folder through the renames since.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId, Timestamp};

use super::anchor::has_seen;
use super::departures::{Departure, DepartureKind, departures_at, folders_above};
use super::set::applied;
use crate::merge::{Context, Dot};
use crate::query::Found;
use crate::record::{TrashPlace, TrashedVersion};
use crate::rename::Obstacle;
use crate::view::View;

/// The most renames that one key follows.
const RENAMES_MAX: usize = 256;
const KEY_BYTES_MAX: usize = 1024;

/// The departures of a bucket's folders, as far as they have been read.
pub struct FolderMoves<'a> {
    view: &'a dyn View,
    bucket: BucketId,
    own: SiteId,
    applied: Context,
    /// Each list is in the order of time.
    by_path: BTreeMap<Vec<u8>, Vec<Departure>>,
}

impl<'a> FolderMoves<'a> {
    pub fn new(view: &'a dyn View, own: SiteId, bucket: BucketId) -> Found<Self> {
        let applied = applied(view, bucket, Dot { site: own, sequence: u64::MAX })?;
        Ok(Self { view, bucket, own, applied, by_path: BTreeMap::new() })
    }

    /// The key to which a version in the trash is restored. One that cannot be renamed keeps its key.
    pub fn destination(
        &mut self,
        place: &TrashPlace,
        TrashedVersion { removed, version }: &TrashedVersion,
    ) -> Found<Bytes> {
        if Obstacle::at_any_site(version, *removed).is_some() {
            return Ok(place.key.clone());
        }
        let own = self.own;
        // A replica does not know when another site removed the version, only that this was after its writing.
        self.follow(&place.key, |Departure { dot, .. }| match dot.site == own {
            true => dot.sequence >= place.change,
            false => !has_seen((place.order, version), *dot),
        })
    }

    /// The present name of what had this key at a time.
    pub fn name_since(&mut self, key: &[u8], since: Timestamp) -> Found<Bytes> {
        self.follow(key, |departure| departure.at >= since)
    }

    fn follow(&mut self, first: &[u8], is_later: impl Fn(&Departure) -> bool) -> Found<Bytes> {
        // The end of the key that lies in a deleted folder. A new folder of that name has nothing to do with it.
        let (mut key, mut deleted_len, mut last) = (first.to_vec(), 0, None);
        for _ in 0..RENAMES_MAX {
            let mut candidates = Vec::new();
            for folder in folders_above(&key[..key.len() - deleted_len]) {
                let all = self.of_folder(folder)?;
                let start = all.partition_point(|it| Some((it.at, it.dot)) <= last);
                candidates.extend(all[start..].iter().find(|it| is_later(it)).cloned());
            }
            let Some(next) = candidates.into_iter().min_by_key(|it| (it.at, it.dot)) else { break };
            last = Some((next.at, next.dot));
            match next.kind {
                DepartureKind::Renamed(to) => key = [&to[..], &key[next.path.len()..]].concat(),
                _ => deleted_len = key.len() - next.path.len() + 1,
            }
        }
        Ok(if key.len() <= KEY_BYTES_MAX { key.into() } else { Bytes::copy_from_slice(first) })
    }

    fn of_folder(&mut self, path: &[u8]) -> Found<&[Departure]> {
        if !self.by_path.contains_key(path) {
            let mut found = departures_at(self.view, self.bucket, path)?;
            found.retain(|departure| departure.path == path && self.applied.covers(departure.dot));
            found.sort_by_key(|departure| (departure.at, departure.dot));
            self.by_path.insert(path.to_vec(), found);
        }
        Ok(self.by_path.get(path).map_or(&[], Vec::as_slice))
    }
}
