//! The steps of a rename at which the simulation crashes a node.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex};

/// The command that a node is about to propose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RenameStep {
    File,
    /// All files of a folder move in one command.
    WholeFolder,
    /// A rename of several pages begins.
    Intent,
    /// A file moves on its own between two pages, as one that must be copied does.
    Copy,
    Page,
    LastPage,
    /// The background job continues a rename whose gateway has stopped.
    Takeover,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Victim {
    Gateway,
    Leader,
}

#[derive(Clone, Copy)]
pub(crate) struct Crash {
    pub(crate) victim: Victim,
    pub(crate) step: RenameStep,
}

impl Crash {
    pub(crate) fn all() -> Vec<Self> {
        use RenameStep as S;
        [S::File, S::WholeFolder, S::Intent, S::Copy, S::Page, S::LastPage]
            .into_iter()
            .flat_map(|step| [Victim::Gateway, Victim::Leader].map(|victim| Self { victim, step }))
            .chain([Self { victim: Victim::Leader, step: S::Takeover }])
            .collect()
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "crash of the {:?} at the rename step {:?}", self.victim, self.step)
    }
}

/// The steps that one node has reached. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ReachedSteps(Arc<Mutex<BTreeSet<RenameStep>>>);

impl ReachedSteps {
    pub(crate) fn insert(&self, step: RenameStep) {
        self.0.lock().unwrap().insert(step);
    }

    pub(crate) fn contains(&self, step: RenameStep) -> bool {
        self.0.lock().unwrap().contains(&step)
    }

    pub(crate) fn clear(&self) {
        self.0.lock().unwrap().clear();
    }
}
