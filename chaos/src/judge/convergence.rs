//! Checks a key of a shared bucket: a write removes exactly what its site had, and in the end all sites hold the same.

use super::{Findings, Key, Promise, Violation};
use crate::request::{Phase, Request, Verb};

/// `apart` has the spans of time in which nothing passed between the sites.
pub(super) fn check(key: &Key<'_>, apart: &[(f64, f64)], findings: &mut Findings) {
    findings.checked(Promise::Convergence, 1);
    let found = difference(key)
        .or_else(|| loss(key, apart))
        .or_else(|| resurrection(key))
        .or_else(|| false_completion(key));
    if let Some(violation) = found {
        findings.violated(Promise::Convergence, violation);
    }
}

fn audits<'a>(key: &Key<'a>, verb: Verb) -> impl Iterator<Item = &'a Request> {
    key.reads().filter(move |read| read.is_audit() && read.verb == verb)
}

fn difference(key: &Key<'_>) -> Option<Violation> {
    [Verb::List, Verb::ListVersions].into_iter().find_map(|verb| {
        let first = audits(key, verb).next()?;
        let state =
            |listing: &'_ Request| (listing.seen(key.name).join(" "), listing.entries(key.name).len());
        let other = audits(key, verb).find(|other| state(other) != state(first))?;
        Some(key.violation("the sites differ in the end, or changed without a write.", [first, other]))
    })
}

/// Whether `remover` takes `version` away if its site has that.
fn is_aimed_at(remover: &Request, version: &Request) -> bool {
    match version.bucket.is_versioned {
        true => remover.verb == Verb::DeleteVersion && remover.target == version.etag,
        false => remover.id != version.id,
    }
}

/// A version may be missing if a chain of writes, each of which can have seen the one before, leads from it to a deletion or to a
/// version that stayed.
fn loss(key: &Key<'_>, apart: &[(f64, f64)]) -> Option<Violation> {
    let last = audits(key, Verb::ListVersions).next()?;
    let can_have_seen = |remover: &Request, version: &Request| {
        let was_apart = apart.iter().any(|(from, to)| *from <= version.began_s && remover.settled_s() <= *to);
        remover.settled_s() >= version.began_s && (remover.site == version.site || !was_apart)
    };
    let (mut missing, mut removers): (Vec<_>, Vec<_>) =
        key.writes().partition(|write| write.verb.stores() && !last.saw(write));
    while let Some(remover) = removers.pop() {
        removers.extend(
            missing
                .extract_if(.., |version| is_aimed_at(remover, version) && can_have_seen(remover, version)),
        );
    }
    let lost = missing.into_iter().rfind(|version| version.is_done())?;
    let later = key.writes().filter(|write| is_aimed_at(write, lost) && write.ended_s >= lost.began_s);
    Some(key.violation(
        "an acknowledged write is gone, and nobody who can have seen it removed it.",
        later.chain([lost, last]),
    ))
}

fn resurrection(key: &Key<'_>) -> Option<Violation> {
    for version in key.writes().filter(|write| write.verb.stores()) {
        for remover in key.writes().filter(|write| write.is_done() && is_aimed_at(write, version)) {
            if key.may_be_restored(version, remover.site) {
                continue;
            }
            let Some(proof) = proof_of_arrival(key, version, remover) else { continue };
            for read in key.reads().filter(|read| read.saw(version)) {
                let arrival = proof_of_arrival(key, remover, read);
                if arrival.is_some() || read.is_audit() {
                    let between = arrival.filter(|arrival| arrival.id != remover.id);
                    return Some(key.violation(
                        "what was deleted or replaced is there again.",
                        [proof, remover, read].into_iter().chain(between),
                    ));
                }
            }
        }
    }
    None
}

/// A request which shows that the site of `later` had `write` before `later` began.
fn proof_of_arrival<'a>(key: &Key<'a>, write: &Request, later: &Request) -> Option<&'a Request> {
    let mut before = key
        .all()
        .filter(|request| request.site == later.site && request.is_done() && request.ended_s < later.began_s);
    before.find(|request| request.id == write.id || request.saw(write))
}

fn false_completion(key: &Key<'_>) -> Option<Violation> {
    let promise = key.reads().find(|read| read.is_replicated && key.writes().count() == 1)?;
    let later = key.all().filter(|read| read.began_s > promise.ended_s && read.site != promise.site);
    // A site that has an object without its bytes answers a probe and its repetition with 503.
    let lacks_bytes =
        later.clone().filter(|read| read.phase == Phase::Probe && read.status == Some(503)).nth(1);
    let miss = later.clone().find(|read| read.is_done() && read.seen(key.name).is_empty()).or(lacks_bytes)?;
    Some(key.violation("one site said that all have the object, and another lacks it.", [promise, miss]))
}
