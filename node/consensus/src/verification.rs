//! Compares all rows with their digest in short steps, between which changes are applied. This finds rows that the state
//! store has lost or changed without an error.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::WriteSet;
use mucura_runtime::Blocking;
use tokio::time::{Instant, sleep};

use crate::row_digest::RowDigest;
use crate::state::{FIRST_ROW, State};
use crate::state_store::StoreError;

/// How many bytes of rows are read before writes get their turn.
const STEP_BYTES: usize = 256 << 10;
/// In the background, the pause after a step is so many times as long as the step.
const PAUSE_FACTOR: u32 = 9;
/// The time from the end of one verification in the background to the next.
const INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The verifications that are under way.
#[derive(Default)]
pub(crate) struct Verifications(Mutex<Vec<Weak<Mutex<Progress>>>>);

/// One verification. It ends when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Verification(Arc<Mutex<Progress>>);

struct Progress {
    next: Bytes,
    /// The digest of the rows before `next`, as they are now.
    digest: RowDigest,
}

impl Default for Progress {
    fn default() -> Self {
        Self { next: Bytes::from_static(FIRST_ROW), digest: RowDigest::default() }
    }
}

impl Verifications {
    pub(crate) fn begin(&self) -> Verification {
        let progress = Arc::default();
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(&progress));
        Verification(progress)
    }

    /// Follows changes to rows that were read already. `before` has their old values. The caller holds the state's gate.
    pub(crate) fn note_writes(&self, before: &[(Bytes, Option<Bytes>)], writes: &WriteSet) {
        self.for_each(|progress| {
            for (key, old) in before.iter().filter(|(key, _)| *key < progress.next) {
                old.iter().for_each(|old| progress.digest.remove(key, old));
                writes.get(key).into_iter().flatten().for_each(|new| progress.digest.add(key, new));
            }
        });
    }

    /// Lets all start again, because the rows were replaced. The caller holds the state's gate.
    pub(crate) fn restart(&self) {
        self.for_each(|progress| *progress = Progress::default());
    }

    fn for_each(&self, change: impl Fn(&mut Progress)) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|progress| progress.strong_count() > 0);
        for progress in all.iter().filter_map(Weak::upgrade) {
            change(&mut progress.lock().unwrap_or_else(PoisonError::into_inner));
        }
    }
}

impl State {
    /// Reads the next rows, and returns whether all have been read and match. A mismatch marks the store as bad. Blocks.
    pub(crate) fn verify_step(&self, verification: &Verification) -> Result<bool, StoreError> {
        let gate = self.gate_read();
        self.check()?;
        let mut progress = verification.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (from, mut bytes) = (progress.next.clone(), 0);
        self.scan(&from, None, &mut |key, value| {
            progress.digest.add(key, value);
            bytes += key.len() + value.len();
            if bytes < STEP_BYTES {
                return ControlFlow::Continue(());
            }
            progress.next = [key, &[0]].concat().into();
            ControlFlow::Break(())
        })?;
        if bytes >= STEP_BYTES {
            return Ok(false);
        }
        self.note_failure(progress.digest.compare_with(gate.digest)).map(|()| true)
    }
}

/// Verifies all rows. After each step it pauses for `pause_factor` times as long as the step took.
pub(crate) async fn verify(state: &Arc<State>, threads: &Blocking, pause_factor: u32) -> Result<(), String> {
    let verification = state.verifications.begin();
    loop {
        let (state, verification, began) = (state.clone(), verification.clone(), Instant::now());
        let step = threads.run(move || state.verify_step(&verification)).await;
        if step.map_err(|error| error.to_string())?.map_err(|error| error.to_string())? {
            return Ok(());
        }
        sleep(began.elapsed() * pause_factor).await;
    }
}

/// Verifies the rows once a day, and at once if that was left out at the start. Runs as long as the log does.
pub(crate) async fn verify_in_background(state: Arc<State>, threads: Blocking) {
    if state.was_verified_at_start {
        sleep(INTERVAL).await;
    }
    loop {
        match verify(&state, &threads, PAUSE_FACTOR).await {
            Ok(()) => tracing::info!("verified all metadata records"),
            // If the store is bad, the supervisor reports that and rebuilds it.
            Err(error) => tracing::info!(%error, "the verification of the metadata records did not finish"),
        }
        sleep(INTERVAL).await;
    }
}
