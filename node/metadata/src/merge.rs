//! The rule by which sites merge what they changed without sight of each other.
//!
//! An observed-remove set without tombstones, with a causal context. Each change has a name, its [`Dot`]. An
//! item (a version, a setting, an access key) exists while it has a dot. A change may add its own dot, and removes
//! only dots that its site had there: so nobody's deletion destroys what its maker had not seen.
//!
//! Invariants:
//! - Merging is commutative, associative and idempotent: sites that took the same changes hold the same, in
//!   whatever order and however often those came.
//! - No clock decides what is lost. Clocks only choose between values of a [`Register`].

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{Order, PlantedBug, SiteId, is_planted};
use serde::{Deserialize, Serialize};

/// The name of a change. No other change ever has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    pub site: SiteId,
    /// Counts the changes of the site, from 1.
    pub sequence: u64,
}

impl Dot {
    /// The change that made the version of this order.
    pub fn of(order: Order) -> Self {
        Self { site: order.site, sequence: order.sequence }
    }
}

/// Up to which change of each site all its changes were taken.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context(BTreeMap<SiteId, u64>);

impl Context {
    /// The last change of a site that was taken, with all before it; 0 if there is none.
    pub fn last(&self, site: SiteId) -> u64 {
        self.0.get(&site).copied().unwrap_or(0)
    }

    pub fn covers(&self, dot: Dot) -> bool {
        dot.sequence <= self.last(dot.site)
    }

    /// Whether this covers every change that `other` covers.
    pub fn includes(&self, other: &Self) -> bool {
        other.iter().all(|(site, last)| last <= self.last(site))
    }

    /// Notes that all changes of a site up to this one were taken.
    pub fn raise(&mut self, site: SiteId, through: u64) {
        let last = self.0.entry(site).or_default();
        *last = through.max(*last);
    }

    pub fn iter(&self) -> impl Iterator<Item = (SiteId, u64)> {
        self.0.iter().map(|(site, last)| (*site, *last))
    }

    /// Notes that all was taken that another context covers.
    pub fn merge(&mut self, other: &Self) {
        for (&site, &through) in &other.0 {
            self.raise(site, through);
        }
    }
}

/// Which changes a site has taken. A dot among them that is not there was removed, and never comes back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Taken {
    context: Context,
    /// Dots that were removed before the changes that added them came. With three sites, one may hear from the
    /// second that an object of the third is gone before the third has sent it.
    early_removals: BTreeSet<Dot>,
    /// A site has all changes that it made itself after this one.
    own: Option<Dot>,
}

impl Taken {
    pub fn new(context: Context, early_removals: BTreeSet<Dot>) -> Self {
        Self { context, early_removals, own: None }
    }

    /// Adds what the site did itself after this change.
    pub fn with_own_after(self, change: Dot) -> Self {
        Self { own: Some(change), ..self }
    }

    pub fn context(&self) -> &Context {
        &self.context
    }

    pub fn early_removals(&self) -> &BTreeSet<Dot> {
        &self.early_removals
    }

    pub fn knows(&self, dot: Dot) -> bool {
        self.has_taken(dot) || self.early_removals.contains(&dot)
    }

    /// Whether the change was taken that has this name, and not only the removal of what it made.
    fn has_taken(&self, dot: Dot) -> bool {
        let is_own = |own: Dot| dot.site == own.site && dot.sequence > own.sequence;
        self.context.covers(dot) || self.own.is_some_and(is_own)
    }

    /// Notes that all changes were taken that a context covers. Their rows must be written with this in one
    /// step: a change that is noted and not written would be taken for one that was undone.
    pub fn advance(&mut self, context: &Context) {
        self.context.merge(context);
        self.early_removals.retain(|dot| !self.context.covers(*dot));
    }

    /// Takes over which dots the other site knows to be removed.
    pub fn learn_removals(&mut self, other: &Self) {
        let new: Vec<Dot> =
            other.early_removals.iter().copied().filter(|dot| !self.has_taken(*dot)).collect();
        self.early_removals.extend(new);
    }

    /// Notes that a dot was removed, whether it is here already or is still to come.
    pub fn note_removal(&mut self, dot: Dot) {
        if !self.has_taken(dot) {
            self.early_removals.insert(dot);
        }
    }
}

/// The dots of an item, each with the value that its change gave the item, such as a lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dots<V>(BTreeMap<Dot, V>);

impl<V> Default for Dots<V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<V: Clone> Dots<V> {
    /// Whether the item exists.
    pub fn exist(&self) -> bool {
        !self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (Dot, &V)> {
        self.0.iter().map(|(dot, value)| (*dot, value))
    }

    /// The dots of an item that only one change has touched.
    pub fn one(dot: Dot, value: V) -> Self {
        Self([(dot, value)].into())
    }

    /// Adds the dot of a change that this site makes.
    pub fn add(&mut self, dot: Dot, value: V) {
        self.0.insert(dot, value);
    }

    /// Removes a dot, whether it is here already or is still to come.
    pub fn remove(&mut self, dot: Dot, taken: &mut Taken) {
        self.0.remove(&dot);
        taken.note_removal(dot);
    }

    /// Takes over the dots that are new to this site.
    pub fn merge(&mut self, theirs: &Self, taken: &Taken) {
        for (dot, value) in theirs.iter().filter(|(dot, _)| !taken.knows(*dot)) {
            self.0.insert(dot, value.clone());
        }
    }

    /// Drops the dots of changes that were taken before: they were removed since.
    pub fn forget_known(&mut self, taken: &Taken) {
        self.0.retain(|dot, _| !taken.knows(*dot));
    }

    /// Removes the dots that the other site knew and removed: what it does not know stays.
    pub fn remove_what_is_gone(&mut self, theirs: &Self, their_taken: &Taken, taken: &mut Taken) {
        let absent: Vec<Dot> = self.0.keys().copied().filter(|dot| !theirs.0.contains_key(dot)).collect();
        if is_planted(PlantedBug::AbsenceTakenForRemoval) {
            absent.into_iter().for_each(|dot| self.remove(dot, taken));
            return;
        }
        for dot in absent.into_iter().filter(|dot| their_taken.knows(*dot)) {
            self.remove(dot, taken);
        }
    }
}

/// A value of which the one that was written last stays, such as the tags of a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register<V> {
    /// Later than that of the value that this one replaced, whatever the clocks say.
    pub stamp: Order,
    pub value: V,
}

impl<V: Clone> Register<V> {
    pub fn merge(&mut self, theirs: &Self) {
        if theirs.stamp > self.stamp {
            *self = theirs.clone();
        }
    }
}
