//! Checks the history of a drill against `docs/CONSISTENCY.md`. All of it is a pure function of requests and faults.

mod answers;
pub(crate) mod availability;
mod conditions;
mod convergence;
mod registers;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::faults::FaultRecord;
use crate::request::{Bucket, Outcome, Request, Verb};

/// Of how many violations of one promise the report tells.
const DETAILED_MAX: usize = 5;

/// The gravest come first. Up to `Convergence`, they are about data, and no slow machine can break them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Promise {
    Integrity,
    Linearizability,
    Listings,
    Conditions,
    Durability,
    ColdRestart,
    Usage,
    Access,
    Convergence,
    Errors,
    Availability,
    Recovery,
    Rot,
    Redundancy,
    Garbage,
    Logs,
    Coverage,
}

/// What a drill found out about one promise.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Finding {
    /// How many keys, reads or the like were looked at. With 0, the drill did not test the promise.
    pub(crate) checked: usize,
    pub(crate) violated: usize,
    /// The first few of them.
    pub(crate) violations: Vec<Violation>,
    /// Why nothing can be said.
    pub(crate) doubts: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Violation {
    pub(crate) summary: String,
    /// The fewest requests that show it.
    pub(crate) timeline: Vec<Moment>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Moment {
    /// The id of the request in `history.jsonl`.
    pub(crate) id: u64,
    pub(crate) began_s: f64,
    pub(crate) ended_s: f64,
    pub(crate) node: String,
    pub(crate) request: String,
    pub(crate) answer: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Findings(pub(crate) BTreeMap<Promise, Finding>);

/// The requests that name one key, and the listings that cover it.
struct Key<'a> {
    bucket: Bucket,
    name: &'a str,
    requests: Vec<&'a Request>,
}

pub(crate) fn judge(history: &[Request], faults: &[FaultRecord], findings: &mut Findings) {
    let apart: Vec<(f64, f64)> = faults.iter().filter_map(|fault| fault.apart_s).collect();
    answers::check_each(history, findings);
    for key in by_key(history) {
        answers::check_key(&key, findings);
        registers::check(&key, findings);
        conditions::check(&key, faults, findings);
        if key.bucket.site.is_none() {
            convergence::check(&key, &apart, faults, findings);
        }
    }
}

fn by_key(history: &[Request]) -> impl Iterator<Item = Key<'_>> {
    let mut keys: BTreeMap<(Bucket, &str), Vec<&Request>> = BTreeMap::new();
    for request in history.iter().filter(|request| !request.verb.lists()) {
        keys.entry((request.bucket, &request.key)).or_default().push(request);
    }
    let listings = history.iter().filter(|request| request.verb.lists() && request.is_done());
    for listing in listings.clone() {
        for entry in &listing.listing {
            keys.entry((listing.bucket, &entry.key)).or_default();
        }
    }
    for listing in listings {
        let covered = keys.range_mut((listing.bucket, listing.key.as_str())..);
        let covered = covered
            .take_while(|((bucket, key), _)| *bucket == listing.bucket && key.starts_with(&listing.key));
        covered.for_each(|(_, requests)| requests.push(listing));
    }
    keys.into_iter().map(|((bucket, name), requests)| Key { bucket, name, requests })
}

impl<'a> Key<'a> {
    fn all(&self) -> impl Iterator<Item = &'a Request> + Clone {
        self.requests.iter().copied()
    }

    /// The writes that took effect or may have.
    fn writes(&self) -> impl Iterator<Item = &'a Request> + Clone {
        self.all().filter(|request| request.may_have_written())
    }

    fn reads(&self) -> impl Iterator<Item = &'a Request> + Clone {
        self.all().filter(|request| request.verb.reads() && request.is_done())
    }

    /// The legal holds on a version that took effect or may have.
    fn holds(&self, version: &Request) -> impl Iterator<Item = &'a Request> {
        self.all().filter(|hold| {
            hold.verb == Verb::Hold && hold.target == version.etag && hold.outcome != Outcome::Failed
        })
    }

    /// If so, an older version can become the current one again.
    fn loses_versions(&self) -> bool {
        self.writes().any(|write| write.verb == Verb::DeleteVersion)
    }

    /// Whether another site than this one has held `version`, or has deleted another version, which may have made `version`
    /// current there. Either protects it from deletions that had not seen this.
    fn may_be_restored(&self, version: &Request, site: usize) -> bool {
        let mut deletions =
            self.writes().filter(|write| write.verb == Verb::DeleteVersion && write.site != site);
        deletions.any(|deletion| deletion.target != version.etag && deletion.settled_s() >= version.began_s)
            || self.holds(version).any(|hold| hold.site != site)
    }

    fn violation(&self, summary: &str, requests: impl IntoIterator<Item = &'a Request>) -> Violation {
        let mut timeline: Vec<Moment> =
            requests.into_iter().map(|request| Moment::of(request, self.name)).collect();
        timeline.sort_by(|one, other| one.ended_s.total_cmp(&other.ended_s));
        Violation { summary: format!("{}/{}: {summary}", self.bucket, self.name), timeline }
    }
}

impl Moment {
    fn of(request: &Request, key: &str) -> Self {
        let short = |etag: &str| etag.chars().take(8).collect::<String>();
        let [etag, target] = [&request.etag, &request.target].map(|etag| etag.as_deref().map(short));
        let detail = match request.verb {
            Verb::PutIf => format!(
                " of {}, instead of {}",
                etag.unwrap_or_default(),
                target.as_deref().unwrap_or("nothing")
            ),
            verb if verb.stores() => format!(" of {}", etag.unwrap_or_default()),
            _ => target.map(|target| format!(", {target}")).unwrap_or_default(),
        };
        let seen: Vec<String> = request.seen(key).into_iter().map(short).collect();
        let answer = match (&request.error, request.outcome) {
            (Some(error), Outcome::Unknown) => format!("{error} (the outcome is unknown)"),
            (Some(error), _) => error.clone(),
            (None, _) if !request.verb.reads() => "acknowledged".to_owned(),
            (None, _) if seen.is_empty() => "not found".to_owned(),
            (None, _) => seen.join(", "),
        };
        let Request { id, began_s, ended_s, .. } = *request;
        Self {
            id,
            began_s,
            ended_s,
            node: request.node.clone(),
            request: format!("{}{detail}", request.verb.name()),
            answer,
        }
    }
}

impl From<String> for Violation {
    fn from(summary: String) -> Self {
        Self { summary, timeline: Vec::new() }
    }
}

impl Findings {
    pub(crate) fn checked(&mut self, promise: Promise, count: usize) {
        self.0.entry(promise).or_default().checked += count;
    }

    pub(crate) fn violated(&mut self, promise: Promise, violation: impl Into<Violation>) {
        let finding = self.0.entry(promise).or_default();
        finding.violated += 1;
        if finding.violations.len() < DETAILED_MAX {
            finding.violations.push(violation.into());
        }
    }

    pub(crate) fn doubt(&mut self, promise: Promise, reason: String) {
        self.0.entry(promise).or_default().doubts.push(reason);
    }

    pub(crate) fn broken(&self) -> Vec<Promise> {
        self.0.iter().filter(|(_, finding)| finding.violated > 0).map(|(promise, _)| *promise).collect()
    }
}

#[cfg(test)]
mod tests;
