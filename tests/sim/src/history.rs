//! The history of a run as its clients saw it, which is checked at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mucura_metadata::{ETag, Rejection};

use crate::coverage::Coverage;
use crate::page::Page;
use crate::register::{self, Action, Operation};
use crate::requests::{Ask, Failure, Got, NodeClient, Reply};
use crate::trace::Trace;
use crate::value::{ValueId, Written};

/// All operations of the clients with their answers. Clones share the history.
#[derive(Clone)]
pub(crate) struct History {
    inner: Arc<Mutex<Inner>>,
    pub(crate) trace: Trace,
    pub(crate) coverage: Coverage,
}

#[derive(Default)]
struct Inner {
    /// Counts the starts and ends of all operations.
    clock: u64,
    written: Written,
    keys: BTreeMap<String, Vec<Operation>>,
    pages: Vec<Page>,
    under_way: BTreeSet<String>,
    wrong: Vec<String>,
    counts: Counts,
    /// How many writes each node has refused because of a quota.
    over_quota: BTreeMap<usize, usize>,
}

/// How many operations had which outcome.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) done: u32,
    pub(crate) refused: u32,
    pub(crate) unknown: u32,
    /// Acknowledged operations that change something.
    pub(crate) changes: u32,
}

/// An operation under way.
pub(crate) struct Begun {
    /// Counts the starts and ends of all operations.
    pub(crate) start: u64,
    pub(crate) at: Duration,
    description: String,
    kind: &'static str,
}

/// Which client sends a request to which node, and how long the node has for it.
#[derive(Clone, Copy)]
pub(crate) struct At<'a> {
    pub(crate) client: &'a str,
    pub(crate) node: usize,
    pub(crate) node_client: &'a NodeClient,
    pub(crate) limit: Duration,
}

/// Why an operation did not get the kind of answer that it asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NoAnswer {
    /// The state machine rejected the command, for a reason that the client must expect.
    Rejected(Rejection),
    /// The operation was certainly not carried out.
    Refused,
    /// The operation may have been carried out, or may still be.
    Unknown,
}

impl Begun {
    /// The operation with its times, for reports. It has no end if its outcome is unknown.
    pub(crate) fn describe(&self, end: Option<u64>) -> String {
        let until = end.map_or_else(String::new, |end| end.to_string());
        format!("{:9.3} #{}-{until} {}", self.at.as_secs_f64(), self.start, self.description)
    }
}

impl History {
    pub(crate) fn new(trace: Trace, coverage: Coverage) -> Self {
        Self { inner: Arc::default(), trace, coverage }
    }

    /// The time by the count of all starts and ends of operations.
    pub(crate) fn now(&self) -> u64 {
        self.inner.lock().unwrap().clock
    }

    /// How many writes these nodes have refused because of a quota.
    pub(crate) fn writes_over_quota(&self, nodes: Range<usize>) -> usize {
        self.inner.lock().unwrap().over_quota.range(nodes).map(|(_, count)| count).sum()
    }

    /// Lets `look` read the record of all written values, or add to it.
    pub(crate) fn written<T>(&self, look: impl FnOnce(&mut Written) -> T) -> T {
        look(&mut self.inner.lock().unwrap().written)
    }

    /// Notes that a client begins an operation, which `what` describes.
    pub(crate) fn begin(&self, at: At<'_>, kind: &'static str, what: &str) -> Begun {
        let description = format!("{} at node{}: {what}", at.client, at.node + 1);
        self.event(&format!("{description} …"));
        let mut inner = self.inner.lock().unwrap();
        inner.under_way.insert(description.clone());
        Begun { start: inner.tick(), at: crate::world::elapsed(), description, kind }
    }

    /// Sends the request of an operation. `wanted` takes the result out of the reply, or says what is wrong
    /// with the reply. A rejection is a bug unless it is one of `allowed`.
    pub(crate) async fn ask<T>(
        &self,
        at: At<'_>,
        begun: &Begun,
        ask: Ask,
        wanted: impl FnOnce(Reply) -> Result<T, String>,
        allowed: &[Rejection],
    ) -> Result<T, NoAnswer> {
        let outcome = match at.node_client.ask(ask, at.limit).await {
            Ok(reply) => match wanted(reply) {
                Ok(wanted) => return Ok(wanted),
                Err(why) => {
                    self.wrong(format!("{}: {why}", begun.description));
                    NoAnswer::Unknown
                }
            },
            Err(Failure::Rejected(rejection)) if allowed.contains(&rejection) => {
                NoAnswer::Rejected(rejection)
            }
            Err(Failure::Rejected(rejection)) => {
                self.wrong(format!("{}: rejected: {rejection}", begun.description));
                NoAnswer::Refused
            }
            Err(Failure::Refused(why)) => {
                self.event(&format!("{} refused: {why}", begun.description));
                NoAnswer::Refused
            }
            Err(Failure::OverQuota(why)) => {
                self.event(&format!("{} refused: {why}", begun.description));
                *self.inner.lock().unwrap().over_quota.entry(at.node).or_default() += 1;
                NoAnswer::Refused
            }
            Err(Failure::Unknown(why)) => {
                self.event(&format!("{} unknown: {why}", begun.description));
                NoAnswer::Unknown
            }
            Err(Failure::Wrong(why)) => {
                self.wrong(format!("{}: {why}", begun.description));
                NoAnswer::Unknown
            }
        };
        let mut inner = self.inner.lock().unwrap();
        match outcome {
            NoAnswer::Refused => {
                inner.counts.refused += 1;
                self.coverage.count(&format!("{} refused", begun.kind));
            }
            NoAnswer::Unknown => {
                inner.counts.unknown += 1;
                self.coverage.count(&format!("{} unknown", begun.kind));
            }
            NoAnswer::Rejected(_) => {}
        }
        drop(inner);
        Err(outcome)
    }

    /// Notes that an operation was answered, and what the answer tells about keys.
    pub(crate) fn end(&self, begun: &Begun, seen: Vec<(&str, Action)>, outcome: &str) {
        // Operations that tell nothing about a key are steps of an upload, and change something.
        let is_change = seen.is_empty() || seen.iter().any(|(_, action)| action.is_change());
        let end = self.close(begun, is_change, outcome);
        let mut inner = self.inner.lock().unwrap();
        for (key, action) in seen {
            inner.note(begun, key, action, Some(end), outcome);
        }
    }

    /// Counts an operation that was answered. Gives when that was, by the count of all starts and ends.
    pub(crate) fn close(&self, begun: &Begun, is_change: bool, outcome: &str) -> u64 {
        self.event(&format!("{} {outcome}", begun.description));
        self.coverage.count(begun.kind);
        let mut inner = self.inner.lock().unwrap();
        inner.under_way.remove(&begun.description);
        inner.counts.done += 1;
        inner.counts.changes += u32::from(is_change);
        inner.tick()
    }

    /// Notes that the outcome of an operation is unknown: it may have been carried out, or may still be.
    pub(crate) fn leave_open(&self, begun: &Begun, key: &str, action: Action) {
        let mut inner = self.inner.lock().unwrap();
        inner.under_way.remove(&begun.description);
        inner.note(begun, key, action, None, "unknown");
    }

    /// Notes a page of a listing, and what it says of each key that it covers.
    pub(crate) fn end_page(&self, begun: &Begun, found: Vec<(String, Option<ValueId>)>, outcome: &str) {
        let seen = found.iter().map(|(key, value)| (key.as_str(), Action::Get(*value))).collect();
        self.end(begun, seen, outcome);
        let mut inner = self.inner.lock().unwrap();
        let description = format!("{} {outcome}", begun.description);
        let page = Page { start: begun.start, end: inner.clock, found, description };
        inner.pages.push(page);
    }

    /// Forgets an operation that needs no check: it changed no key, or another one stands for it.
    pub(crate) fn drop_it(&self, begun: &Begun) {
        self.inner.lock().unwrap().under_way.remove(&begun.description);
    }

    /// Finds the value that was read from a key. Bytes, size and tag must all be those of one written value.
    pub(crate) fn recognise(&self, key: &str, range: &Range<u64>, got: &Got) -> Result<ValueId, String> {
        let inner = self.inner.lock().unwrap();
        let value = inner.written.by_tag(key, got.tag, got.size)?;
        inner.written.verify(value, range, &got.bytes)?;
        Ok(value)
    }

    /// Finds the value of a key by its tag and size.
    pub(crate) fn by_tag(&self, key: &str, tag: ETag, size: u64) -> Result<ValueId, String> {
        self.inner.lock().unwrap().written.by_tag(key, tag, size)
    }

    /// Says who wrote the value with this tag; empty if nobody did.
    pub(crate) fn describe(&self, tag: &str) -> String {
        let inner = self.inner.lock().unwrap();
        tag.parse().ok().and_then(|tag| inner.written.describe_tag(tag)).unwrap_or_default()
    }

    /// Describes the put of a key that was acknowledged last, as the end of a sentence.
    pub(crate) fn last_put(&self, key: &str) -> String {
        let inner = self.inner.lock().unwrap();
        let puts = inner.keys.get(key).into_iter().flatten().filter(|operation| operation.action.is_put());
        let last = puts.filter(|put| put.end.is_some()).max_by_key(|put| put.end);
        last.map_or_else(String::new, |put| {
            format!(", of which this put was acknowledged last: {}", put.description.trim())
        })
    }

    /// Notes something that no fault excuses: the run has failed.
    pub(crate) fn wrong(&self, what: String) {
        self.event(&format!("WRONG: {what}"));
        self.inner.lock().unwrap().wrong.push(what);
    }

    pub(crate) fn event(&self, what: &str) {
        self.trace.event(crate::world::elapsed(), what);
    }

    pub(crate) fn under_way(&self) -> String {
        let inner = self.inner.lock().unwrap();
        let all: Vec<&str> = inner.under_way.iter().map(String::as_str).collect();
        if all.is_empty() { "none".to_owned() } else { all.join("; ") }
    }

    pub(crate) fn counts(&self) -> Counts {
        self.inner.lock().unwrap().counts
    }

    /// All that went wrong in the run. Here the operations on each key are checked: a register must be able
    /// to answer so. And each page of a listing must show its keys as they were at one instant.
    pub(crate) fn verdict(&self) -> Vec<String> {
        let inner = self.inner.lock().unwrap();
        let mut wrong = inner.wrong.clone();
        for (key, operations) in &inner.keys {
            if let Err(why) = register::check(operations.clone()) {
                wrong.push(format!("{key} did not behave like a register: {why}"));
            }
        }
        let operations = |key: &str| inner.keys.get(key).map_or(&[][..], Vec::as_slice);
        for page in inner.pages.iter().filter(|page| !page.is_of_one_instant(operations)) {
            let keys = page.found.iter().flat_map(|(key, _)| operations(key));
            let lines: Vec<&str> = keys.map(|operation| operation.description.as_str()).collect();
            let (page, lines) = (&page.description, lines.join("\n  "));
            wrong.push(format!("{page}: the keys were never so at one time:\n  {lines}"));
        }
        wrong
    }
}

impl Inner {
    fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    fn note(&mut self, begun: &Begun, key: &str, action: Action, end: Option<u64>, outcome: &str) {
        let description = format!("{} {outcome}", begun.describe(end));
        let operation = Operation { action, start: begun.start, end, description };
        self.keys.entry(key.to_owned()).or_default().push(operation);
    }
}
