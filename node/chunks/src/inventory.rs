//! Knows which shards a drive has, with bounded memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use mucura_runtime::OpenMode;

use crate::index_file::IndexFile;
use crate::index_mark;
use crate::listing::Place;
use crate::segment::Record;
use crate::shard::ShardName;

/// The usual value of [`crate::DriveOptions::inventory_entries_max`]. So many entries take about 1 MiB.
pub const INVENTORY_ENTRIES_MAX: usize = 1 << 14;

/// The shards on a drive by name, and the names that a task is writing or removing. Recent changes are in memory, and
/// all other entries are in an [`IndexFile`]. A drive with few shards has no such file.
///
/// The names of the shard files and the tables of the segments are the authority.
/// If the index fails, for example on a full disk, they are listed again
/// and kept in memory. So a method fails only if the directories cannot be listed, or after [`Inventory::close`].
pub(crate) struct Inventory {
    place: Place,
    entries: Entries,
    claimed: BTreeSet<ShardName>,
    last_stamp: u32,
    is_closed: bool,
    shared_len: Arc<AtomicU64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    /// Whether the file is known to be a whole shard on stable storage. After
    /// an unclean stop this is false until the file has been checked.
    pub(crate) verified: bool,
    /// Distinguishes this file from an earlier one of the same name.
    pub(crate) stamp: u32,
    /// Set if the shard is packed into a segment.
    pub(crate) record: Option<Record>,
}

impl Inventory {
    /// Opens the inventory of a drive. `saved` is the result of [`index_mark::take`], and `is_clean` tells whether the
    /// drive was closed cleanly.
    pub(crate) fn open(
        place: Place,
        saved: Option<u32>,
        is_clean: bool,
        entries_max: usize,
    ) -> io::Result<Self> {
        let mut inventory = Self {
            place,
            entries: Entries::new(entries_max),
            claimed: BTreeSet::new(),
            last_stamp: saved.unwrap_or(0),
            is_closed: false,
            shared_len: Arc::default(),
        };
        let opened = match saved.is_some() && is_clean {
            true => inventory.open_index().or_else(|error| {
                let drive = inventory.place.identity.drive;
                tracing::warn!(%drive, %error, "the index of the drive cannot be opened; rebuilding it");
                inventory.list(is_clean, entries_max)
            }),
            false => inventory.list(is_clean, entries_max),
        };
        opened.or_else(|error| inventory.list_in_memory(is_clean, &error))?;
        Ok(inventory)
    }

    fn open_index(&mut self) -> io::Result<()> {
        let index = IndexFile::open(&*self.place.disk, &self.place.dir, OpenMode::ReadWrite)?;
        let len = index.len()?;
        if len == 0 {
            return Err(io::Error::other("it is empty"));
        }
        (self.entries.len, self.entries.index) = (len, Some(index));
        self.publish_len();
        Ok(())
    }

    /// Replaces all entries by what is on the disk. Claimed names are left to their tasks.
    fn list(&mut self, verified: bool, entries_max: usize) -> io::Result<()> {
        let (place, mut entries) = (&self.place, Entries::new(entries_max));
        IndexFile::remove(&*place.disk, &place.dir)?;
        place.for_each_shard(&self.claimed, |shard, record| {
            if self.claimed.contains(&shard) {
                return Ok(());
            }
            // Files come first, and their names are unique.
            let older = if record.is_some() { entries.get(shard)? } else { None };
            if let Some((older, newer)) = older.zip(record)
                && !place.keep_one(shard, older.record, newer)?
            {
                return Ok(());
            }
            self.last_stamp = self.last_stamp.wrapping_add(1);
            entries.replace(place, shard, older, Some(Entry { verified, stamp: self.last_stamp, record }))
        })?;
        self.entries = entries;
        self.publish_len();
        Ok(())
    }

    fn list_in_memory(&mut self, verified: bool, cause: &io::Error) -> io::Result<()> {
        self.list(verified, usize::MAX)?;
        tracing::warn!(
            drive = %self.place.identity.drive, error = %cause,
            "the index of the drive has failed; the names of its shards stay in memory until the next start"
        );
        Ok(())
    }

    /// Runs `work`, and once more without the index if that fails.
    fn run<T>(&mut self, work: impl Fn(&mut Entries, &Place) -> io::Result<T>) -> io::Result<T> {
        if self.is_closed {
            return Err(io::Error::other("the drive was closed"));
        }
        let result = work(&mut self.entries, &self.place).or_else(|error| {
            self.list_in_memory(false, &error)?;
            work(&mut self.entries, &self.place)
        });
        self.publish_len();
        result
    }

    /// Adds a verified shard, or replaces its entry, with a new stamp.
    pub(crate) fn insert(&mut self, shard: ShardName, record: Option<Record>) -> io::Result<()> {
        self.last_stamp = self.last_stamp.wrapping_add(1);
        let entry = Entry { verified: true, stamp: self.last_stamp, record };
        self.run(|entries, place| entries.replace(place, shard, entries.get(shard)?, Some(entry)))
    }

    /// Records that the file with this stamp was checked and is a whole shard.
    pub(crate) fn set_verified(&mut self, shard: ShardName, stamp: u32) -> io::Result<()> {
        self.run(|entries, place| match entries.get(shard)? {
            Some(old) if old.stamp == stamp => {
                entries.replace(place, shard, Some(old), Some(Entry { verified: true, ..old }))
            }
            _ => Ok(()),
        })
    }

    /// Marks every entry as not verified.
    pub(crate) fn forget_checks(&mut self) -> io::Result<()> {
        let mut after = None;
        loop {
            let page = self.page(after, INVENTORY_ENTRIES_MAX)?;
            let Some((last, _)) = page.last() else { return Ok(()) };
            after = Some(*last);
            for (shard, _) in page {
                self.run(|entries, place| {
                    let old = entries.get(shard)?;
                    entries.replace(place, shard, old, old.map(|old| Entry { verified: false, ..old }))
                })?;
            }
        }
    }

    pub(crate) fn get(&mut self, shard: ShardName) -> io::Result<Option<Entry>> {
        self.run(|entries, _| entries.get(shard))
    }

    /// Removes a name, and returns the entry that it had.
    pub(crate) fn remove(&mut self, shard: ShardName) -> io::Result<Option<Entry>> {
        let entry = self.get(shard)?;
        if entry.is_some() {
            self.run(|entries, place| entries.replace(place, shard, entries.get(shard)?, None))?;
        }
        Ok(entry)
    }

    /// Returns up to `limit` entries after `after`, in order.
    pub(crate) fn page(
        &mut self,
        after: Option<ShardName>,
        limit: usize,
    ) -> io::Result<Vec<(ShardName, Entry)>> {
        self.run(|entries, place| entries.page(place, after, limit))
    }

    /// The number of shards, for threads that must not wait for the disk.
    pub(crate) fn shared_len(&self) -> Arc<AtomicU64> {
        self.shared_len.clone()
    }

    fn publish_len(&self) {
        self.shared_len.store(self.entries.len, Ordering::Relaxed);
    }

    /// Reserves a name for one task. Returns `false` if another task has it.
    pub(crate) fn claim(&mut self, shard: ShardName) -> bool {
        self.claimed.insert(shard)
    }

    /// Gives a claimed name free.
    pub(crate) fn release(&mut self, shard: ShardName) {
        self.claimed.remove(&shard);
    }

    /// Returns whether no task has claimed a name and every file is known to be a whole shard. If so, it saves the index,
    /// so that the next start need not list the files.
    pub(crate) fn close(&mut self) -> bool {
        self.is_closed = true;
        let is_certain = self.claimed.is_empty() && self.entries.unverified == 0;
        if let Some(index) = self.entries.index.take().filter(|_| is_certain && self.entries.len > 0)
            && let Err(error) = self.save(index)
        {
            let drive = self.place.identity.drive;
            tracing::warn!(%drive, %error, "the index of the drive was not saved; the next start rebuilds it");
        }
        is_certain
    }

    fn save(&self, mut index: IndexFile) -> io::Result<()> {
        let Place { disk, dir, identity, .. } = &self.place;
        index.apply(&self.entries.recent)?;
        index.close()?;
        index_mark::write(&**disk, dir, identity, self.last_stamp)
    }
}

/// A map from names to entries, which moves into an index when it grows.
struct Entries {
    /// `None` hides an entry of the index.
    recent: BTreeMap<ShardName, Option<Entry>>,
    recent_max: usize,
    index: Option<IndexFile>,
    len: u64,
    unverified: u64,
}

impl Entries {
    fn new(recent_max: usize) -> Self {
        Self { recent: BTreeMap::new(), recent_max, index: None, len: 0, unverified: 0 }
    }

    fn get(&self, shard: ShardName) -> io::Result<Option<Entry>> {
        match (self.recent.get(&shard), &self.index) {
            (Some(entry), _) => Ok(*entry),
            (None, Some(index)) => index.get(shard),
            (None, None) => Ok(None),
        }
    }

    /// `old` is the current entry of the shard. An error changes nothing.
    fn replace(
        &mut self,
        place: &Place,
        shard: ShardName,
        old: Option<Entry>,
        new: Option<Entry>,
    ) -> io::Result<()> {
        if self.recent.len() >= self.recent_max {
            self.flush(place)?;
        }
        match new.is_none() && self.index.is_none() {
            true => self.recent.remove(&shard),
            false => self.recent.insert(shard, new),
        };
        let is_unverified = |entry: Option<Entry>| u64::from(entry.is_some_and(|entry| !entry.verified));
        self.len = (self.len + u64::from(new.is_some())).saturating_sub(old.is_some().into());
        self.unverified = (self.unverified + is_unverified(new)).saturating_sub(is_unverified(old));
        Ok(())
    }

    fn flush(&mut self, place: &Place) -> io::Result<()> {
        let index = match &mut self.index {
            Some(index) => index,
            none => none.insert(IndexFile::open(&*place.disk, &place.dir, OpenMode::Truncate)?),
        };
        index.apply(&self.recent)?;
        self.recent.clear();
        Ok(())
    }

    fn page(
        &mut self,
        place: &Place,
        after: Option<ShardName>,
        limit: usize,
    ) -> io::Result<Vec<(ShardName, Entry)>> {
        if self.index.is_some() && !self.recent.is_empty() {
            self.flush(place)?;
        }
        if let Some(index) = &self.index {
            return index.page(after, limit);
        }
        let entries = self.recent.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        Ok(entries.filter_map(|(shard, entry)| Some((*shard, (*entry)?))).take(limit).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use mucura_runtime::Runtime;
    use mucura_types::{DriveId, SiteId};
    use proptest::prelude::*;

    use super::*;
    use crate::identity::DriveIdentity;
    use crate::segments::Segments;
    use crate::shard::tests::name;

    /// The inventory of a drive with a file for each of `shards`, after an unclean stop.
    fn open(shards: &[ShardName], entries_max: usize) -> Inventory {
        let (runtime, dir) = (Runtime::simulated(1, 0).runtime, Path::new("/drive"));
        let identity = DriveIdentity::format(&runtime, dir, SiteId(2), DriveId(1), 1).unwrap();
        for shard in shards {
            let path = identity.leaf_dir(dir, *shard).join(shard.to_string());
            runtime.disk.open(&path, OpenMode::CreateNew).unwrap();
        }
        let segments = Arc::new(Segments::open(runtime.disk.clone(), dir).unwrap());
        let place = Place { disk: runtime.disk, dir: dir.to_owned(), identity, segments };
        Inventory::open(place, None, false, entries_max).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn it_behaves_like_an_ordered_set_and_keeps_few_entries_in_memory(
            steps in proptest::collection::vec((0..4, 0..600u64), 0..400),
            entries_max in prop_oneof![1..40usize, Just(usize::MAX)],
        ) {
            let shard = |counter| name(counter / 2, u8::from(counter % 2 == 1));
            let found: Vec<_> = (0..600).step_by(3).map(shard).collect();
            let mut inventory = open(&found, entries_max);
            let mut model = BTreeSet::from_iter(found);
            for (step, counter) in steps {
                let shard = shard(counter);
                match step {
                    0 => {
                        inventory.insert(shard, None).unwrap();
                        model.insert(shard);
                    }
                    1 => prop_assert_eq!(inventory.remove(shard).unwrap().is_some(), model.remove(&shard)),
                    2 => prop_assert_eq!(inventory.get(shard).unwrap().is_some(), model.contains(&shard)),
                    _ => {
                        let page = inventory.page(Some(shard), 20).unwrap().into_iter().map(|(shard, _)| shard);
                        prop_assert!(page.eq(model.iter().copied().filter(|other| *other > shard).take(20)));
                    }
                }
                prop_assert!(inventory.entries.recent.len() <= entries_max);
                prop_assert_eq!(inventory.shared_len().load(Ordering::Relaxed), model.len() as u64);
            }
            prop_assert_eq!(inventory.page(None, 1000).unwrap().len(), model.len());
        }
    }

    #[test]
    fn a_close_is_clean_only_if_every_file_was_checked_and_not_an_earlier_one_of_its_name() {
        for (earlier_by, is_clean) in [(0, true), (1, false)] {
            let shards = [name(1, 0), name(2, 0), name(3, 0)];
            let mut inventory = open(&shards, 1);
            for shard in shards {
                let stamp = inventory.get(shard).unwrap().unwrap().stamp;
                inventory.set_verified(shard, stamp - earlier_by).unwrap();
            }
            assert_eq!(inventory.close(), is_clean);
        }
    }
}
