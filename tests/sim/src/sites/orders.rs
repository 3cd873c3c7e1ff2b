//! What the course of faults has the operators and the network do.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use mucura_metadata::Versioning;

use crate::node::Backup;

/// A task for the operators of the sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// Make a site the home of the bucket, though the old one lives.
    TakeOver { by: usize },
    /// Make another site the home of the bucket, once that has everything.
    MoveHome { to: usize },
    /// Make a site the keeper of the bucket.
    MoveKeeper { to: usize },
    /// Drop what a site has noted for the others, as if there were too much.
    DropChanges { at: usize },
    /// Let the last site have the bucket, too.
    ShareWithAll,
    /// Upgrade the last site, enable one space with it, and let all sites have the bucket by folder.
    Upgrade,
    /// Have the bucket keep versions from now on, or keep no more.
    SetVersioning(Versioning),
    /// End the replication to a site, and then share the bucket with all again. If `removes`, that site removes its
    /// detached copy in between.
    ShareAnew { with: usize, removes: bool },
}

impl Order {
    /// Whether some sites take no writes while this is carried out.
    pub(super) fn stops_writes(&self) -> bool {
        matches!(self, Self::ShareAnew { .. } | Self::MoveHome { .. } | Self::Upgrade)
    }
}

/// The open tasks of a run. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Orders(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    open: VecDeque<Order>,
    wants_isolation: bool,
    rebuild: Option<(usize, Option<Backup>)>,
}

impl Orders {
    pub(super) fn give(&self, order: Order) {
        self.0.lock().unwrap().open.push_back(order);
    }

    /// The oldest task that is not done.
    pub(super) fn next(&self) -> Option<Order> {
        self.0.lock().unwrap().open.front().copied()
    }

    pub(super) fn finish(&self, order: Order) {
        self.0.lock().unwrap().open.retain(|other| *other != order);
    }

    /// Has a site lose its metadata, and start from a backup, or else from the snapshot of its node directory.
    pub(super) fn rebuild(&self, site: usize, backup: Option<Backup>) {
        self.0.lock().unwrap().rebuild = Some((site, backup));
    }

    pub(super) fn rebuild_due(&self) -> Option<(usize, Option<Backup>)> {
        self.0.lock().unwrap().rebuild.clone()
    }

    pub(super) fn finish_rebuild(&self) {
        self.0.lock().unwrap().rebuild = None;
    }

    /// Has all lines between sites cut for good.
    pub(super) fn isolate(&self) {
        self.0.lock().unwrap().wants_isolation = true;
    }

    /// Whether all lines are to be cut now.
    pub(super) fn take_isolation(&self) -> bool {
        std::mem::take(&mut self.0.lock().unwrap().wants_isolation)
    }
}
