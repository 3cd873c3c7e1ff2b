//! A view of rows, with writes laid over it that are not applied yet.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use mucura_types::BucketId;

use crate::changes::Changes;
use crate::codec::{Record, encode};
use crate::execute::WriteSet;
use crate::view::{View, ViewError};

/// Rows, with the writes of a batch or of one command laid over them.
pub(crate) struct Overlay<'a> {
    base: &'a dyn View,
    /// Chooses the versions of the records that are written.
    format_version: u32,
    writes: RefCell<WriteSet>,
    /// What the command that writes here has changed.
    pub(crate) changes: RefCell<Changes>,
    /// A bucket that has never been replicated, and whose versions were written. This saves each upload a read.
    pub(crate) unreplicated: Cell<Option<BucketId>>,
}

impl<'a> Overlay<'a> {
    pub(crate) fn new(base: &'a dyn View, format_version: u32) -> Self {
        Self {
            base,
            format_version,
            writes: RefCell::new(BTreeMap::new()),
            changes: RefCell::default(),
            unreplicated: Cell::default(),
        }
    }

    /// An empty overlay on top of this one.
    pub(crate) fn nested(&self) -> Overlay<'_> {
        Overlay::new(self, self.format_version)
    }

    /// The format version of the site. A released command may have a new effect only from a new format version on.
    pub(crate) fn format_version(&self) -> u32 {
        self.format_version
    }

    /// Writes a record, in the newest version that the site's format version allows.
    pub(crate) fn put<R: Record>(&self, key: impl Into<Bytes>, record: &R) {
        self.put_opaque(key, encode(record, self.format_version).into());
    }

    /// Writes a row without a value, such as an index entry.
    pub(crate) fn put_empty(&self, key: impl Into<Bytes>) {
        self.put_opaque(key, Bytes::new());
    }

    /// Writes bytes that this crate did not encode here: a name, a document of a client, the progress of a
    /// background job, or a row that moves to another key.
    pub(crate) fn put_opaque(&self, key: impl Into<Bytes>, value: Bytes) {
        self.writes.borrow_mut().insert(key.into(), Some(value));
    }

    pub(crate) fn delete(&self, key: impl Into<Bytes>) {
        self.writes.borrow_mut().insert(key.into(), None);
    }

    /// Adds the writes of an accepted command.
    pub(crate) fn apply(&self, writes: WriteSet) {
        self.writes.borrow_mut().extend(writes);
    }

    /// The writes to the tables from `first` to `last`, in the order of their keys.
    pub(crate) fn writes_to(&self, first: u8, last: u8) -> Vec<(Bytes, Option<Bytes>)> {
        let range = (Bound::Included(&[first][..]), Bound::Excluded(&[last + 1][..]));
        self.writes
            .borrow()
            .range::<[u8], _>(range)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }

    pub(crate) fn into_writes(self) -> WriteSet {
        self.writes.into_inner()
    }
}

impl View for Overlay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        match self.writes.borrow().get(key) {
            Some(written) => Ok(written.clone()),
            None => self.base.get(key),
        }
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        if from >= to {
            return Ok(());
        }
        // The visitor may write, so `writes` must not be borrowed while it runs.
        let range = (Bound::Included(from), Bound::Excluded(to));
        let written: Vec<(Bytes, Option<Bytes>)> =
            self.writes.borrow().range::<[u8], _>(range).map(|(k, v)| (k.clone(), v.clone())).collect();
        let mut written = written.into_iter().peekable();
        let mut stopped = false;
        self.base.scan(from, to, &mut |key, value| {
            while let Some((k, v)) = written.next_if(|(k, _)| &k[..] < key) {
                if let Some(v) = v
                    && visit(&k, &v).is_break()
                {
                    stopped = true;
                    return ControlFlow::Break(());
                }
            }
            let flow = match written.next_if(|(k, _)| &k[..] == key) {
                Some((k, Some(v))) => visit(&k, &v),
                Some((_, None)) => ControlFlow::Continue(()),
                None => visit(key, value),
            };
            stopped = flow.is_break();
            flow
        })?;
        if !stopped {
            for (k, v) in written {
                if let Some(v) = v
                    && visit(&k, &v).is_break()
                {
                    break;
                }
            }
        }
        Ok(())
    }

    fn prefetch(&self, from: &[u8], to: &[u8], max: usize) -> Result<(), ViewError> {
        self.base.prefetch(from, to, max)
    }
}
