//! Counts the records that a query reads, except those of nodes and drives, whose number does not grow with the data.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use mucura_metadata::{View, ViewError, is_about_site};

pub(crate) struct CountedView<'a> {
    pub(crate) view: &'a dyn View,
    pub(crate) records: &'a AtomicU64,
}

impl CountedView<'_> {
    fn count(&self, key: &[u8]) {
        self.records.fetch_add(u64::from(!is_about_site(key)), Ordering::Relaxed);
    }
}

impl View for CountedView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.count(key);
        self.view.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        self.view.scan(from, to, &mut |key, value| {
            self.count(key);
            visit(key, value)
        })
    }
}
