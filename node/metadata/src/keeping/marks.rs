//! The keeper and the marks of a bucket. Any of its sites changes the marks, and all sites merge them in the same way.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_types::{SiteId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::codec::encode_single_version;

/// The most marks and exceptions that users can set in one bucket, and the length of their prefixes together.
pub const MARKS_MAX: usize = 100;
pub(super) const PREFIX_BYTES_MAX: usize = 8 << 10;
/// Renames and concurrent changes may exceed these limits, up to this size of the record.
const RECORD_BYTES_MAX: usize = 24 << 10;
const ENTRY_OVERHEAD_BYTES: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keeping {
    /// The site that stores all data of the bucket.
    pub keeper: SiteId,
    /// Counts the keepers that the bucket has had.
    pub epoch: u64,
    marks: BTreeMap<Bytes, Mark>,
}

/// Of two marks of one prefix, the greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Mark {
    time: Timestamp,
    /// Whether all sites keep the keys with this prefix. `None` if the mark was removed.
    is_kept: Option<bool>,
}

impl Keeping {
    pub(super) fn new(keeper: SiteId) -> Self {
        Self { keeper, epoch: 0, marks: BTreeMap::new() }
    }

    /// Whether all sites keep this key. The longest matching prefix decides.
    pub fn is_marked(&self, key: &[u8]) -> bool {
        self.marks().filter(|(prefix, _)| key.starts_with(prefix)).last().is_some_and(|(_, is_kept)| is_kept)
    }

    pub fn is_kept_at(&self, site: SiteId, key: &[u8]) -> bool {
        site == self.keeper || self.is_marked(key)
    }

    /// Whether a site has had to keep this key without interruption since an earlier state, and so has not dropped its data.
    pub(crate) fn has_kept_since(&self, earlier: &Self, site: SiteId, key: &[u8]) -> bool {
        if site == self.keeper && (self.keeper, self.epoch) == (earlier.keeper, earlier.epoch) {
            return true;
        }
        // A mark that was removed and set again has another time.
        for (prefix, mark) in self.marks.iter().rev().filter(|(prefix, _)| key.starts_with(prefix)) {
            match mark.is_kept {
                _ if earlier.marks.get(prefix) != Some(mark) => return false,
                Some(is_kept) => return is_kept && earlier.is_marked(key),
                None => {}
            }
        }
        false
    }

    /// Whether all sites keep the whole bucket.
    pub fn is_whole(&self) -> bool {
        self.is_marked(b"") && self.marks().all(|(_, is_kept)| is_kept)
    }

    /// The prefixes in order, each with `false` if it is an exception within a marked one.
    pub fn marks(&self) -> impl Iterator<Item = (&Bytes, bool)> {
        self.marks.iter().filter_map(|(prefix, mark)| Some((prefix, mark.is_kept?)))
    }

    /// Identifies this state in reports between sites.
    pub(crate) fn digest(&self) -> [u8; 16] {
        let mut digest = [0; 16];
        blake3::Hasher::new().update(&encode_single_version(self)).finalize_xof().fill(&mut digest);
        digest
    }

    pub(super) fn is_within_limits(&self) -> bool {
        self.marks().count() <= MARKS_MAX
            && self.marks().map(|(prefix, _)| prefix.len()).sum::<usize>() <= PREFIX_BYTES_MAX
    }

    fn put(&mut self, prefix: &Bytes, is_kept: Option<bool>, now: Timestamp) {
        let old = self.marks.get(prefix);
        if old.and_then(|old| old.is_kept) != is_kept {
            let time = now.max(old.map_or(now, |old| Timestamp(old.time.0.saturating_add(1))));
            self.marks.insert(prefix.clone(), Mark { time, is_kept });
        }
    }

    fn below(&self, prefix: &[u8]) -> Vec<(Bytes, bool)> {
        let found = self.marks().filter(|(other, _)| other.starts_with(prefix));
        found.map(|(other, is_kept)| (other.clone(), is_kept)).collect()
    }

    /// Marks a prefix, which ends the exceptions below it, or stops keeping it. The marks below it stay.
    pub(super) fn set(&mut self, prefix: &Bytes, is_kept: bool, now: Timestamp) {
        if is_kept {
            self.below(prefix)
                .iter()
                .filter(|(_, is_kept)| !is_kept)
                .for_each(|(it, _)| self.put(it, None, now));
            return self.put(prefix, Some(true), now);
        }
        self.put(prefix, None, now);
        if self.is_marked(prefix) {
            self.put(prefix, Some(false), now);
        }
    }

    /// Replaces all marks.
    pub(super) fn set_only(&mut self, prefixes: &[Bytes], now: Timestamp) {
        self.below(b"")
            .iter()
            .filter(|(it, _)| !prefixes.contains(it))
            .for_each(|(it, _)| self.put(it, None, now));
        prefixes.iter().for_each(|prefix| self.put(prefix, Some(true), now));
    }

    /// Gives the folder `to` the marks that the folder `from` has, or has below it.
    pub(super) fn copy_folder(&mut self, from: &[u8], to: &[u8], now: Timestamp) {
        for (prefix, is_kept) in self.below(from) {
            self.put(&[to, &prefix[from.len()..]].concat().into(), Some(is_kept), now);
        }
    }

    pub(super) fn clear_folder(&mut self, folder: &[u8], now: Timestamp) {
        self.below(folder).iter().for_each(|(prefix, _)| self.put(prefix, None, now));
    }

    pub(super) fn merge(&mut self, other: &Self) {
        (self.epoch, self.keeper) = (self.epoch, self.keeper).max((other.epoch, other.keeper));
        for (prefix, mark) in &other.marks {
            self.marks.entry(prefix.clone()).and_modify(|own| *own = *mark.max(own)).or_insert(*mark);
        }
    }

    /// Bounds the record. Removed marks go first and then exceptions, the oldest first, which can only keep more data.
    pub(super) fn trim(&mut self) {
        let mut entries = Vec::from_iter(std::mem::take(&mut self.marks));
        entries.sort_by_key(|(_, mark)| Reverse((mark.is_kept, mark.time)));
        let (mut bytes, mut removed) = (0, 0);
        let fits = |(prefix, mark): &(Bytes, Mark)| {
            bytes += prefix.len() + ENTRY_OVERHEAD_BYTES;
            removed += usize::from(mark.is_kept.is_none());
            bytes <= RECORD_BYTES_MAX && removed <= MARKS_MAX
        };
        self.marks = entries.into_iter().take_while(fits).collect();
    }

    /// Prefixes that cover all keys which `site` keeps under only one of the two states.
    pub(super) fn differences(&self, other: &Self, site: SiteId) -> BTreeSet<Bytes> {
        let prefixes = self.marks.keys().chain(other.marks.keys()).cloned().chain([Bytes::new()]);
        let differs = |prefix: &Bytes| self.is_kept_at(site, prefix) != other.is_kept_at(site, prefix);
        prefixes.filter(differs).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LYON: SiteId = SiteId(2);
    const BEIJING: SiteId = SiteId(3);

    fn after(changes: &[(&'static str, bool)]) -> Keeping {
        let mut keeping = Keeping::new(LYON);
        for (time, (prefix, is_kept)) in (1..).zip(changes) {
            keeping.set(&Bytes::from_static(prefix.as_bytes()), *is_kept, Timestamp(time));
        }
        keeping
    }

    fn marked(keeping: &Keeping) -> Vec<&'static str> {
        let keys = ["a", "a/x", "a/b/x", "a/b/c/x", "b/x"];
        keys.into_iter().filter(|key| keeping.is_marked(key.as_bytes())).collect()
    }

    #[test]
    fn the_longest_prefix_decides_and_a_mark_outlasts_one_above_it() {
        assert_eq!(marked(&after(&[("a/", true), ("a/b/", false), ("a/b/c/", true)])), ["a/x", "a/b/c/x"]);
        assert_eq!(marked(&after(&[("a/b/", true), ("", true), ("", false)])), ["a/b/x", "a/b/c/x"]);
        assert!(after(&[("", true), ("a/", false), ("", true)]).is_whole());
        assert!(!after(&[("", true), ("a/", false)]).is_whole());
        assert!(after(&[]).is_kept_at(LYON, b"a") && !after(&[]).is_kept_at(BEIJING, b"a"));
    }

    #[test]
    fn an_earlier_state_counts_only_for_keys_that_have_been_marked_ever_since() {
        let earlier = after(&[("a/", true)]);
        let counts = |changes: &[_]| after(changes).has_kept_since(&earlier, BEIJING, b"a/b/x");
        assert!(counts(&[("a/", true), ("", true), ("b/", true)]));
        assert!(!counts(&[("a/", true), ("a/", false), ("a/", true)]));
        assert!(!counts(&[("a/", true), ("a/b/", false), ("a/", true)]));
        assert!(after(&[]).has_kept_since(&earlier, LYON, b"b"));
        assert!(!Keeping { epoch: 2, ..after(&[]) }.has_kept_since(&earlier, LYON, b"b"));
    }

    #[test]
    fn sites_agree_whatever_they_merge_first_and_find_every_key_that_changes() {
        let changes = ["", "a/", "a/b/", "b/"].map(|prefix| [(prefix, true), (prefix, false)]).concat();
        let pairs = changes.iter().flat_map(|first| changes.iter().map(|second| after(&[*first, *second])));
        let states = Vec::from_iter(pairs);
        for (one, other) in states.iter().flat_map(|one| states.iter().map(move |other| (one, other))) {
            let (mut here, mut there) = (one.clone(), other.clone());
            here.merge(other);
            there.merge(one);
            assert_eq!(here, there);
            let differences = one.differences(other, BEIJING);
            for key in marked(one).into_iter().filter(|key| !other.is_marked(key.as_bytes())) {
                assert!(
                    differences.iter().any(|prefix| key.as_bytes().starts_with(prefix)),
                    "{one:?} {other:?}"
                );
            }
            assert!(one.differences(other, LYON).is_empty());
        }
    }

    #[test]
    fn a_mark_survives_any_number_of_renames_in_a_bounded_record() {
        let (mut keeping, name) = (after(&[("b/", true)]), |number| format!("{number:0900}/"));
        keeping.set(&name(0).into(), true, Timestamp(2));
        for number in 0..500 {
            keeping.copy_folder(name(number).as_bytes(), name(number + 1).as_bytes(), Timestamp(3 + number));
            keeping.clear_folder(name(number).as_bytes(), Timestamp(3 + number));
            keeping.trim();
        }
        assert_eq!(
            Vec::from_iter(keeping.marks().map(|(prefix, _)| prefix.clone())),
            [name(500), "b/".into()]
        );
        assert!(encode_single_version(&keeping).len() <= RECORD_BYTES_MAX);
    }
}
