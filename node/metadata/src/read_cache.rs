//! Keeps ranges of records in memory while one batch is applied.
//!
//! A command that changes a thousand adjacent keys looks each of them up several times. One scan of the store costs far
//! less than those lookups. The cache never changes a result, because the store does not change during a batch.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;

use bytes::Bytes;

use crate::view::{View, ViewError};

/// Older ranges are dropped, which bounds the memory of a batch with many commands.
const RANGES_MAX: usize = 8;

/// All records from `from` up to, but without, `to`.
struct CachedRange {
    from: Vec<u8>,
    to: Vec<u8>,
    records: BTreeMap<Bytes, Bytes>,
}

/// A view that serves the ranges given to [`View::prefetch`] from memory.
pub struct ReadCache<'a> {
    base: &'a dyn View,
    ranges: RefCell<Vec<Rc<CachedRange>>>,
}

impl<'a> ReadCache<'a> {
    pub fn new(base: &'a dyn View) -> Self {
        Self { base, ranges: RefCell::default() }
    }

    fn range_of(&self, key: &[u8]) -> Option<Rc<CachedRange>> {
        self.ranges.borrow().iter().rfind(|range| &range.from[..] <= key && key < &range.to[..]).cloned()
    }

    /// The value of a record, if the cache knows whether the record exists.
    pub fn cached(&self, key: &[u8]) -> Option<Option<Bytes>> {
        self.range_of(key).map(|range| range.records.get(key).cloned())
    }
}

impl View for ReadCache<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.cached(key).map_or_else(|| self.base.get(key), Ok)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        let Some(range) = self.range_of(from) else { return self.base.scan(from, to, visit) };
        let mut flow = ControlFlow::Continue(());
        range.records.scan(from, to, &mut |key, value| {
            flow = visit(key, value);
            flow
        })?;
        if flow.is_continue() && &range.to[..] < to { self.base.scan(&range.to, to, visit) } else { Ok(()) }
    }

    fn prefetch(&self, from: &[u8], to: &[u8], max: usize) -> Result<(), ViewError> {
        let mut range = CachedRange { from: from.to_vec(), to: to.to_vec(), records: BTreeMap::new() };
        self.base.scan(from, to, &mut |key, value| {
            if range.records.len() == max {
                range.to = key.to_vec();
                return ControlFlow::Break(());
            }
            range.records.insert(Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
            ControlFlow::Continue(())
        })?;
        let mut ranges = self.ranges.borrow_mut();
        if ranges.len() == RANGES_MAX {
            ranges.remove(0);
        }
        ranges.push(Rc::new(range));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn scanned(view: &dyn View, (from, to, max): (u8, u8, usize)) -> Vec<Vec<u8>> {
        let mut found = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            found.push([key, value].concat());
            if found.len() > max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        view.scan(&[from], &[to], &mut visit).unwrap();
        found
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn the_cache_returns_what_the_store_does(
            keys in prop::collection::btree_set(0..20u8, 0..20),
            ranges in prop::collection::vec((0..21u8, 0..21u8, 0..8usize), 0..24),
        ) {
            let store = BTreeMap::from_iter(keys.iter().map(|key| (Bytes::from(vec![*key]), Bytes::from(vec![!key]))));
            let cache = ReadCache::new(&store);
            for (from, to, max) in &ranges {
                cache.prefetch(&[*from], &[*to], *max).unwrap();
                for range in &ranges {
                    prop_assert_eq!(scanned(&cache, *range), scanned(&store, *range));
                    prop_assert_eq!(cache.get(&[range.0]), View::get(&store, &[range.0]));
                }
            }
        }
    }
}
