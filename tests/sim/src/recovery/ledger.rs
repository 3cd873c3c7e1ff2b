//! What the clients were told about one key, and the rules by which a site's versions of it are judged.
//!
//! One client changes a key, one change after another, and moves to another site only if that cannot reorder them. So
//! the position of a change in the ledger is its true place in the key's history.

use std::time::Duration;

use crate::node::{GRACE_S, SESSION_LIFE};
use crate::value::ValueId;

/// How the data of a version is stored, which decides what a rebuild can find of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storage {
    /// In the metadata. The report covers it by the date of the metadata copy.
    Inline,
    Whole,
    Parts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Put { value: ValueId, storage: Storage, is_locked: bool },
    Delete,
    DeleteVersion(ValueId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Acknowledged,
    Unknown,
    Refused,
}

#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) kind: Kind,
    pub(super) site: usize,
    pub(super) answer: Answer,
    pub(super) ended: Duration,
    /// Whether the other site is known to have it, or an import will repeat it.
    pub(super) has_second_copy: bool,
    /// Whether its site was rebuilt from an older backup while it had no second copy.
    pub(super) may_be_forgotten: bool,
    /// Whether a loss report has named it.
    pub(super) is_reported: bool,
}

/// A version as a site lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Listed {
    Marker,
    Readable(ValueId),
    Unreadable(ValueId),
}

pub(super) struct Ledger {
    pub(super) keeps_versions: bool,
    pub(super) changes: Vec<Change>,
}

impl Change {
    pub(super) fn new(kind: Kind, site: usize, answer: Answer) -> Self {
        let ended = crate::world::elapsed();
        Self {
            kind,
            site,
            answer,
            ended,
            has_second_copy: false,
            may_be_forgotten: false,
            is_reported: false,
        }
    }

    pub(super) fn value(&self) -> Option<ValueId> {
        match self.kind {
            Kind::Put { value, .. } => Some(value),
            Kind::Delete | Kind::DeleteVersion(_) => None,
        }
    }

    /// Whether some site has known of it ever since.
    fn is_known(&self) -> bool {
        self.answer == Answer::Acknowledged && !self.may_be_forgotten
    }

    fn may_be_lost(&self) -> bool {
        let Kind::Put { storage, is_locked, .. } = self.kind else { return false };
        self.may_be_forgotten
            && match storage {
                Storage::Inline => true,
                Storage::Whole => self.is_reported && !is_locked,
                Storage::Parts => self.is_reported,
            }
    }
}

impl Listed {
    fn value(&self) -> Option<ValueId> {
        match self {
            Self::Marker => None,
            Self::Readable(value) | Self::Unreadable(value) => Some(*value),
        }
    }
}

impl Ledger {
    /// Marks the changes that no site knows of once this site is rebuilt from a backup of that time.
    ///
    /// A backup knows nothing of a deletion whose garbage was collected. That matters only if the data was written in a
    /// session that the backup lists as open, because the search ignores all other old data.
    pub(super) fn note_rebuild(&mut self, site: usize, backed_up: Duration) {
        let mut has_open_write = false;
        for change in self.changes.iter_mut().filter(|change| change.site == site) {
            let is_put = change.value().is_some();
            has_open_write |= is_put && change.ended + SESSION_LIFE >= backed_up;
            let is_collected = !is_put && change.ended + Duration::from_secs(GRACE_S) <= backed_up;
            let is_unknown = change.ended >= backed_up || (has_open_write && is_collected);
            change.may_be_forgotten |= is_unknown && !change.has_second_copy;
        }
    }

    /// The rules that these versions break. They are listed newest first.
    pub(super) fn judge(&self, listed: &[Listed]) -> Vec<String> {
        let mut wrong = Vec::new();
        let position = |value| self.changes.iter().position(|change| change.value() == Some(value));
        let positions: Vec<usize> = listed.iter().filter_map(Listed::value).filter_map(position).collect();
        if !positions.is_sorted_by(|newer, older| newer > older) {
            wrong.push(format!("the changes {positions:?} are listed in this order"));
        }
        let current = listed.first().and_then(Listed::value).and_then(position);
        for (at, change) in self.changes.iter().enumerate() {
            let is_reverted = match change.kind {
                Kind::DeleteVersion(value) => listed.iter().any(|version| version.value() == Some(value)),
                Kind::Put { .. } if self.keeps_versions => false,
                Kind::Put { .. } | Kind::Delete => current.is_some_and(|current| current < at),
            };
            if is_reverted && change.is_known() {
                wrong.push(format!("change {at} is reverted"));
            }
            let Some(value) = change.value() else { continue };
            let is_promised = change.answer == Answer::Acknowledged && !change.may_be_lost();
            let is_needed = is_promised || listed.contains(&Listed::Unreadable(value));
            if is_needed && !listed.contains(&Listed::Readable(value)) && !self.was_removed(at, listed) {
                wrong.push(format!("change {at} is not readable, was not removed, and is in no loss report"));
            }
        }
        wrong
    }

    /// Whether a client may have removed the version that the change at this position made.
    fn was_removed(&self, at: usize, listed: &[Listed]) -> bool {
        // A rebuild may find the data of a refused upload before that is cleaned up.
        let is_listed =
            |later: &Change| later.value().is_some_and(|value| listed.contains(&Listed::Readable(value)));
        let later = self.changes[at + 1..].iter();
        later.filter(|later| later.answer != Answer::Refused || is_listed(later)).any(|later| {
            match later.kind {
                Kind::DeleteVersion(value) => self.changes[at].value() == Some(value),
                Kind::Put { .. } | Kind::Delete => !self.keeps_versions,
            }
        })
    }

    pub(super) fn describe(&self) -> String {
        let line = |(at, change): (usize, &Change)| {
            let Change { kind, site, answer, ended, .. } = change;
            let flags = [(change.may_be_forgotten, ", may be forgotten"), (change.is_reported, ", reported")];
            let flags: String =
                flags.into_iter().filter_map(|(is_set, text)| is_set.then_some(text)).collect();
            format!("\n  {at}: {kind:?} at site {}: {answer:?} after {ended:?}{flags}", site + 1)
        };
        self.changes.iter().enumerate().map(line).collect()
    }
}
