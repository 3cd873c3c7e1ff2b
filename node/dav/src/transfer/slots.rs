//! Limits how many third-party copies run on a node.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mucura_types::UserId;

const COPIES_MAX: usize = 512;
/// A VO counts as one user.
const COPIES_OF_USER_MAX: usize = 128;

/// The number of running copies of each user.
#[derive(Clone, Default)]
pub(crate) struct Slots(Arc<Mutex<BTreeMap<UserId, usize>>>);

/// Counts as a running copy until it is dropped.
pub(crate) struct Slot(Slots, UserId);

impl Slots {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<UserId, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn take(&self, user: UserId) -> Option<Slot> {
        let mut running = self.lock();
        let of_user = running.get(&user).copied().unwrap_or(0);
        if of_user >= COPIES_OF_USER_MAX || running.values().sum::<usize>() >= COPIES_MAX {
            return None;
        }
        running.insert(user, of_user + 1);
        Some(Slot(self.clone(), user))
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut running = self.0.lock();
        if let Some(count @ 2..) = running.remove(&self.1) {
            running.insert(self.1, count - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_user_cannot_take_all_slots_and_dropped_slots_are_free_again() {
        let slots = Slots::default();
        let take_all = |user| std::iter::from_fn(|| slots.take(UserId(user))).collect::<Vec<_>>();
        let taken = [10, 11, 12, 13, 14].map(take_all);
        assert_eq!(taken.each_ref().map(Vec::len), [128, 128, 128, 128, 0]);
        drop(taken);
        assert!(slots.lock().is_empty());
    }
}
