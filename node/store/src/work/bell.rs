//! A bell that ends the waiting of a background work, because there may be something to do.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::Notify;

/// Wakes a waiting work. If it is rung during a step, the wait after that step ends at once. Clones are the
/// same bell.
#[derive(Clone, Default)]
pub(crate) struct Bell(Arc<State>);

#[derive(Default)]
struct State {
    notify: Notify,
    /// Whether an operator wants the work to be done now.
    requested: AtomicBool,
}

impl Bell {
    /// Wakes the work, as there may be something to do.
    pub(crate) fn ring(&self) {
        self.0.notify.notify_one();
    }

    /// Wakes the work because an operator wants it to be done now. That also ends the rest after a failure,
    /// and the pauses by which the work keeps its pace.
    pub(crate) fn request(&self) {
        self.0.requested.store(true, Ordering::Release);
        self.ring();
    }

    pub(super) fn take_request(&self) -> bool {
        self.0.requested.swap(false, Ordering::AcqRel)
    }

    pub(crate) async fn rung(&self) {
        self.0.notify.notified().await;
    }

    pub(super) async fn requested(&self) {
        while !self.0.requested.load(Ordering::Acquire) {
            self.0.notify.notified().await;
        }
    }
}
