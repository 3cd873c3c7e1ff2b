//! Counts the records that a query reads.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use mucura_metadata::{View, ViewError};

pub(crate) struct CountedView<'a> {
    pub(crate) view: &'a dyn View,
    pub(crate) records: &'a AtomicU64,
}

impl View for CountedView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.records.fetch_add(1, Ordering::Relaxed);
        self.view.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        self.view.scan(from, to, &mut |key, value| {
            self.records.fetch_add(1, Ordering::Relaxed);
            visit(key, value)
        })
    }
}
