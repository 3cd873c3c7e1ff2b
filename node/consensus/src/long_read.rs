//! Reads the rows of one log index in short steps, between which changes are
//! applied.

use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_metadata::{View, ViewError};
use parking_lot::RwLockReadGuard;

use crate::state::{Applied, State};
use crate::state_store::{StoreError, scan_below};
use crate::undo_log::Since;

/// How many rows a read may look at before changes get their turn.
pub(crate) const STEP_ROWS: usize = 256;

/// How many rows of the undo log a scan looks at before it looks at the others up
/// to there. A listing may begin a scan for each key that it passes.
const OLD_ROWS: usize = 32;

/// Why a read has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// So much was written during the read that the old values were forgotten.
    #[error("the metadata changed too much during a long read")]
    Overtaken,
    /// Nobody waits for the result any more.
    #[error("the read was cancelled")]
    GivenUp,
}

/// The rows of one log index. At first this holds the gate, so that short reads
/// cost nothing more than the gate. A read of more than [`STEP_ROWS`] rows lets
/// go of the gate after each step, and from then on the undo log gives it the
/// old values of what changes overwrite.
pub(crate) struct LongRead<'a> {
    state: &'a State,
    /// Called between two steps, while no lock is held. Gives whether anybody
    /// still waits for the result.
    is_wanted: &'a dyn Fn() -> bool,
    gate: RefCell<Option<RwLockReadGuard<'a, Applied>>>,
    /// Set once the gate was let go.
    since: Cell<Option<Since>>,
    /// How many rows this step has looked at. A row that is not there counts.
    rows: Cell<usize>,
    /// Whether a scan is visiting rows. It relies on the gate, so a read that its
    /// visitor makes must not let go of it.
    in_scan: Cell<bool>,
    error: RefCell<Option<ReadError>>,
}

impl<'a> LongRead<'a> {
    pub(crate) fn begin(state: &'a State, is_wanted: &'a dyn Fn() -> bool) -> (Self, Option<u64>) {
        let gate = state.gate_read();
        let index = gate.index();
        let read = Self {
            state,
            is_wanted,
            gate: RefCell::new(Some(gate)),
            since: Cell::new(None),
            rows: Cell::new(0),
            in_scan: Cell::new(false),
            error: RefCell::new(None),
        };
        (read, index)
    }

    /// Ends the read. An error means that what was read may be wrong, whatever
    /// the reader made of it.
    pub(crate) fn end(self) -> Result<(), ReadError> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Counts a row, and lets changes in if this step has looked at enough.
    fn step(&self) -> Result<(), ReadError> {
        if let Some(error) = &*self.error.borrow() {
            return Err(error.clone());
        }
        if self.rows.get() >= STEP_ROWS && !self.in_scan.get() {
            self.let_changes_in()?;
            self.rows.set(0);
        }
        self.rows.set(self.rows.get() + 1);
        Ok(())
    }

    fn let_changes_in(&self) -> Result<(), ReadError> {
        let since = self.since.get().unwrap_or_else(|| self.state.undo().begin());
        self.since.set(Some(since));
        self.gate.replace(None);
        let is_wanted = (self.is_wanted)();
        self.gate.replace(Some(self.state.gate_read()));
        if !is_wanted {
            return Err(ReadError::GivenUp);
        }
        if self.state.undo().serves(since) { Ok(()) } else { Err(ReadError::Overtaken) }
    }

    fn get_row(&self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.step()?;
        let old = self.since.get().and_then(|since| self.state.undo().before(since, key));
        match old {
            Some(value) => Ok(value),
            None => Ok(self.state.get(key)?),
        }
    }

    /// Visits rows until the end of the range or of this step. Gives where the
    /// next step begins.
    fn scan_step(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        self.step()?;
        let (old, last) = match self.since.get() {
            Some(since) => self.state.undo().rows_before(since, from, to, OLD_ROWS),
            None => Default::default(),
        };
        // What lies behind the last of the old rows is left to the next step.
        let end = last.map(|key| behind(&key));
        let mut next = end.clone();
        let is_nested = self.in_scan.replace(true);
        let scanned = scan_below(
            old.iter().map(|(key, value)| (key, value)),
            |visit| self.state.scan(from, Some(end.as_deref().unwrap_or(to)), visit),
            &mut |key, value| {
                self.rows.set(self.rows.get() + 1);
                if visit(key, value).is_break() {
                    next = None;
                    return ControlFlow::Break(());
                }
                if self.rows.get() < STEP_ROWS || is_nested {
                    return ControlFlow::Continue(());
                }
                next = Some(behind(key));
                ControlFlow::Break(())
            },
        );
        self.in_scan.set(is_nested);
        scanned?;
        Ok(next)
    }

    fn note<T>(&self, result: Result<T, ReadError>) -> Result<T, ViewError> {
        result.map_err(|error| {
            let detail = error.to_string();
            self.error.borrow_mut().get_or_insert(error);
            ViewError { detail }
        })
    }
}

impl View for LongRead<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.note(self.get_row(key))
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        let mut next = self.note(self.scan_step(from, to, visit))?;
        while let Some(from) = next {
            next = self.note(self.scan_step(&from, to, visit))?;
        }
        Ok(())
    }
}

impl Drop for LongRead<'_> {
    fn drop(&mut self) {
        if let Some(since) = self.since.get() {
            self.state.undo().end(since);
        }
    }
}

/// The smallest key greater than this one.
fn behind(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}
