//! What clients did to the versions of the shared bucket, and what they saw of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use mucura_types::Order;

use crate::value::ValueId;

/// All changes and listings of a run. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Ledger(Arc<Mutex<Records>>);

#[derive(Default)]
pub(super) struct Records {
    pub(super) changes: Vec<Change>,
    pub(super) looks: Vec<Look>,
    /// Every version that a listing had.
    pub(super) versions: BTreeMap<Order, FoundVersion>,
    pub(super) decisions: Vec<Decision>,
    pub(super) tags: Vec<Tagging>,
    /// Sites that are the home of the bucket, or were to become it.
    pub(super) homes: BTreeSet<usize>,
    /// When a site was to lose its copy of the bucket, or to get another, or an old one: what it had before need not be there
    /// after.
    pub(super) breaks: Vec<(usize, u64)>,
    /// When the copy of a site was being detached. It then drops the versions whose data has not arrived.
    pub(super) detachments: Vec<(usize, std::ops::RangeInclusive<u64>)>,
    /// Those of them at which a site got an old copy.
    pub(super) set_backs: Vec<(usize, u64)>,
}

/// When an operation took place.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    /// `start` and `end` are counted by one counter for all operations of the run. Without an end, the outcome is
    /// unknown: the operation may have been done at any time after its start, or never.
    pub(super) start: u64,
    pub(super) end: Option<u64>,
    /// Simulated times of the start and the end.
    pub(super) from: Duration,
    pub(super) until: Option<Duration>,
}

/// What an operation does to versions that were there before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnOthers {
    Nothing,
    /// It removes all versions of the key that its site has and that were written as `null`.
    RemovesNull,
    Removes(Order),
    /// Nobody can delete the version any more.
    Holds(Order),
}

/// Tags that a client gave to a version, or may have given.
#[derive(Clone, Debug)]
pub(super) struct Tagging {
    pub(super) site: usize,
    pub(super) version: Order,
    pub(super) text: String,
    pub(super) time: Span,
}

/// A change of one key that a client made, or may have made.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) site: usize,
    pub(super) key: String,
    pub(super) time: Span,
    /// The version or delete marker that it made; none if it made none, or no answer told which.
    pub(super) made: Option<Order>,
    /// Whether that version was written as `null`.
    pub(super) is_null: bool,
    /// The value that it wrote; none if it deletes.
    pub(super) value: Option<ValueId>,
    pub(super) on_others: OnOthers,
    /// The client, its request and the answer, for reports.
    pub(super) description: String,
}

/// Versions that a site had at one time.
#[derive(Debug)]
pub(super) struct Look {
    pub(super) site: usize,
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) found: BTreeSet<Order>,
    /// Whether the site had no others.
    pub(super) is_whole: bool,
}

/// A version as it was listed first.
#[derive(Clone, Debug)]
pub(super) struct FoundVersion {
    pub(super) key: String,
    /// What it contains; none: it is a delete marker.
    pub(super) value: Option<ValueId>,
}

/// A write on the condition that a key still had the version that its client had seen, which was carried out.
#[derive(Clone, Debug)]
pub(super) struct Decision {
    pub(super) site: usize,
    /// Which copy of the bucket the site had then.
    pub(super) copy: usize,
    pub(super) key: String,
    pub(super) expected: ValueId,
    pub(super) description: String,
}

impl Ledger {
    pub(super) fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap()
    }

    /// How many changes each site has acknowledged.
    pub(super) fn changes(&self, sites: usize) -> Vec<usize> {
        let mut counts = vec![0; sites];
        for change in self.records().changes.iter().filter(|change| change.is_acknowledged()) {
            counts[change.site] += 1;
        }
        counts
    }

    /// Notes versions that a site had. `is_whole` says whether it had no others.
    pub(super) fn note_look(
        &self,
        site: usize,
        (start, end): (u64, u64),
        found: Vec<(Order, FoundVersion)>,
        is_whole: bool,
    ) {
        let mut records = self.records();
        let orders = found.iter().map(|(order, _)| *order).collect();
        records.looks.push(Look { site, start, end, found: orders, is_whole });
        for (order, version) in found {
            records.versions.entry(order).or_insert(version);
        }
    }
}

impl Change {
    pub(super) fn is_acknowledged(&self) -> bool {
        self.time.end.is_some()
    }
}

impl Records {
    /// Which copy of the bucket a site has at a time, if it has one.
    pub(super) fn copy_at(&self, site: usize, time: u64) -> usize {
        self.breaks.iter().filter(|(of, at)| *of == site && *at < time).count()
    }

    /// Notes that a site was set back to what it had at the time `copied`. What its clients did since may be undone, unless
    /// another site had got it, with its bytes.
    pub(super) fn set_back(
        &mut self,
        site: usize,
        copied: u64,
        now: u64,
        is_small: impl Fn(ValueId) -> bool,
    ) {
        self.breaks.push((site, now));
        self.set_backs.push((site, now));
        let looks = self.looks.iter().filter(|look| look.site != site);
        let elsewhere: BTreeSet<Order> = looks.flat_map(|look| look.found.iter().copied()).collect();
        let is_since = |time: &Span| time.end.is_some_and(|end| end > copied);
        for change in self.changes.iter_mut().filter(|change| change.site == site && is_since(&change.time)) {
            let is_there = change.made.is_some_and(|made| elsewhere.contains(&made));
            if !is_there || !change.value.is_none_or(&is_small) {
                (change.time.end, change.time.until) = (None, None);
            }
        }
        for tags in self.tags.iter_mut().filter(|tags| tags.site == site && is_since(&tags.time)) {
            (tags.time.end, tags.time.until) = (None, None);
        }
    }

    /// The tags that a version may have at the end; none: no tags. Of two that one site set one after the other, only
    /// the later may stay.
    pub(super) fn possible_tags(&self, version: Order) -> Vec<Option<&str>> {
        let all: Vec<&Tagging> = self.tags.iter().filter(|tags| tags.version == version).collect();
        let is_replaced = |tags: &Tagging| {
            let later = all.iter().filter(|other| other.site == tags.site && other.time.end.is_some());
            later.into_iter().any(|other| tags.time.end.is_some_and(|end| end < other.time.start))
        };
        let left = all.iter().filter(|tags| !is_replaced(tags)).map(|tags| Some(tags.text.as_str()));
        let is_tagged = all.iter().any(|tags| tags.time.end.is_some());
        left.chain((!is_tagged).then_some(None)).collect()
    }
}
