//! Decides which diallers may begin their handshake, so that a flood of
//! handshakes that never go on does not keep the nodes of the site apart.

use std::sync::Arc;

use quinn::Incoming;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How many connections may be in their handshake at the same time.
const PLACES: usize = 64;
/// How many more may be if they come from the address of a known node.
const RESERVED: usize = 64;
/// While so many are, a dialler gets a place only once it has shown that it
/// receives what is sent to its address. Anybody can send datagrams with the
/// address of another.
const UNPROVED_MAX: usize = 16;

/// The places for connections that are in their handshake.
pub(crate) struct Places {
    open: Arc<Semaphore>,
    reserved: Arc<Semaphore>,
}

impl Places {
    pub(crate) fn new() -> Self {
        Self { open: Arc::new(Semaphore::new(PLACES)), reserved: Arc::new(Semaphore::new(RESERVED)) }
    }

    /// Gives the dialler a place. If there is none for it, it gets an answer, and
    /// this node keeps nothing of it.
    pub(crate) fn admit(
        &self,
        incoming: Incoming,
        is_known: bool,
    ) -> Option<(Incoming, OwnedSemaphorePermit)> {
        if !incoming.remote_address_validated() && PLACES - self.open.available_permits() >= UNPROVED_MAX {
            // A QUIC Retry: the dialler begins again, with a token from this answer.
            // It fails only for a dialler that has sent one.
            incoming.retry().ok();
            return None;
        }
        match self.take(is_known) {
            Some(place) => Some((incoming, place)),
            None => {
                incoming.refuse();
                None
            }
        }
    }

    pub(crate) fn take(&self, is_known: bool) -> Option<OwnedSemaphorePermit> {
        let open = self.open.clone().try_acquire_owned().ok();
        open.or_else(|| self.reserved.clone().try_acquire_owned().ok().filter(|_| is_known))
    }
}
