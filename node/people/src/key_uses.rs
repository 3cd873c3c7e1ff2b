//! Remembers which keys this node has seen, so that their last use is stored seldom and in batches.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use mucura_identity::keys::LAST_USE_STEP_MS;
use mucura_types::{Timestamp, UserId};

/// Beyond these numbers, a use is stored later or not at all.
const SEEN_MAX: usize = 100_000;
const WAITING_MAX: usize = 10_000;

pub(crate) type KeyUse = (UserId, String, Timestamp);

#[derive(Default)]
pub(crate) struct KeyUses(Mutex<State>);

#[derive(Default)]
struct State {
    /// When each key was last put among the waiting ones.
    seen: HashMap<String, Timestamp>,
    waiting: Vec<KeyUse>,
}

impl KeyUses {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn note(&self, user: UserId, access_key: &str, now: Timestamp) {
        let mut state = self.lock();
        let is_recent = state.seen.get(access_key).is_some_and(|at| now.since_ms(*at) < LAST_USE_STEP_MS);
        if is_recent || state.waiting.len() >= WAITING_MAX {
            return;
        }
        if state.seen.len() >= SEEN_MAX {
            state.seen.clear();
        }
        state.seen.insert(access_key.to_owned(), now);
        state.waiting.push((user, access_key.to_owned(), now));
    }

    /// Takes up to `max` uses that wait to be stored, with each key at most once.
    pub(crate) fn take(&self, max: usize) -> Vec<KeyUse> {
        let mut state = self.lock();
        let first = state.waiting.len().saturating_sub(max);
        let mut uses = state.waiting.split_off(first);
        uses.sort_by(|a, b| (&a.1, b.2).cmp(&(&b.1, a.2)));
        uses.dedup_by(|a, b| a.1 == b.1);
        uses
    }

    /// Lets the next request with one of these keys note it again, because these uses could not be stored.
    pub(crate) fn forget(&self, uses: &[KeyUse]) {
        let mut state = self.lock();
        for (_, access_key, _) in uses {
            state.seen.remove(access_key);
        }
    }
}
