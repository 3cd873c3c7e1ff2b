//! Checks a key of a shared bucket: a write removes exactly what its site had, and in the end all sites hold the same.

use super::{Findings, Key, Promise, Violation};
use crate::faults::{FaultRecord, RESTORE_LINKED};
use crate::request::{Phase, Request, Verb};

/// `apart` has the spans of time in which nothing passed between the sites.
pub(super) fn check(key: &Key<'_>, apart: &[(f64, f64)], faults: &[FaultRecord], findings: &mut Findings) {
    findings.checked(Promise::Convergence, 1);
    let found = difference(key)
        .or_else(|| loss(key, apart))
        .or_else(|| broken_hold(key))
        .or_else(|| hidden_unseen(key, apart))
        .or_else(|| resurrection(key, faults))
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

/// Whether a cut between the sites lasted from before `version` was written until after `remover` was done at the other site.
fn is_beyond_cut(remover: &Request, version: &Request, apart: &[(f64, f64)]) -> bool {
    remover.site != version.site
        && apart
            .iter()
            .any(|(from, to)| *from <= version.began_s && (*from..=*to).contains(&remover.settled_s()))
}

/// A version may be missing if a chain of writes, each of which can have seen the one before, leads from it to a deletion or to a
/// version that stayed.
fn loss(key: &Key<'_>, apart: &[(f64, f64)]) -> Option<Violation> {
    let last = audits(key, Verb::ListVersions).next()?;
    let can_have_seen = |remover: &Request, version: &Request| {
        remover.settled_s() >= version.began_s && !is_beyond_cut(remover, version, apart)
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
        "an acknowledged write is missing, and no client that could have seen it removed it.",
        later.chain([lost, last]),
    ))
}

fn broken_hold(key: &Key<'_>) -> Option<Violation> {
    let last = audits(key, Verb::ListVersions).next()?;
    let mut missing = key.writes().filter(|write| write.verb.stores() && !last.saw(write));
    missing.find_map(|version| {
        let hold = key.holds(version).find(|hold| hold.is_done())?;
        let deletions = key.writes().filter(|write| is_aimed_at(write, version));
        Some(
            key.violation("a version under a legal hold is missing.", deletions.chain([version, hold, last])),
        )
    })
}

/// A delete marker lies right above the version that its maker saw, so it leaves a newer one from beyond a cut in sight. The
/// marker of a site that had no version of the key may hide any.
fn hidden_unseen(key: &Key<'_>, apart: &[(f64, f64)]) -> Option<Violation> {
    let current = audits(key, Verb::List).next().filter(|listing| listing.seen(key.name).is_empty())?;
    let newest = *audits(key, Verb::ListVersions).next()?.seen(key.name).first()?;
    let newest = key.writes().find(|write| write.etag.as_deref() == Some(newest))?;
    let (versions, deletions): (Vec<_>, Vec<_>) = key.writes().partition(|write| write.verb.stores());
    let spares_it = |deletion: &&Request| {
        is_beyond_cut(deletion, newest, apart)
            && versions.iter().any(|older| proof_of_arrival(key, older, deletion).is_some())
    };
    // Two versions of the same millisecond both lie below a marker.
    let may_tie = versions.iter().any(|other| {
        other.site != newest.site
            && other.began_s <= newest.settled_s()
            && newest.began_s <= other.settled_s()
    });
    (!key.loses_versions() && !may_tie && deletions.iter().all(spares_it)).then(|| {
        let timeline = deletions.iter().copied().chain([newest, current]);
        key.violation(
            "the newest version is hidden, and no client that could have seen it deleted it.",
            timeline,
        )
    })
}

/// Whether `write` came to a rebuilt site that may not have got `version` back yet. It then covers that version, and does not
/// remove it.
fn is_beyond_rebuild(write: &Request, version: &Request, faults: &[FaultRecord]) -> bool {
    let mut rebuilds = faults.iter().filter(|fault| fault.name == RESTORE_LINKED && fault.site == write.site);
    write.verb.stores()
        && rebuilds.any(|rebuild| {
            (rebuild.began_s..=rebuild.ended_s).contains(&version.ended_s)
                && (rebuild.ended_s..=rebuild.recovered_s.unwrap_or(f64::MAX)).contains(&write.began_s)
        })
}

/// No read shows what was removed. In a bucket with versions, no read shows as current what a later write has covered.
fn resurrection(key: &Key<'_>, faults: &[FaultRecord]) -> Option<Violation> {
    let stays_covered = !key.loses_versions();
    for version in key.writes().filter(|write| write.verb.stores()) {
        for remover in key.writes().filter(|write| write.is_done() && write.id != version.id) {
            let is_removed = is_aimed_at(remover, version) && !is_beyond_rebuild(remover, version, faults);
            let must_miss = |read: &Request| is_removed || (stays_covered && read.verb.reads_current());
            if key.may_be_restored(version, remover.site) {
                continue;
            }
            let Some(proof) = proof_of_arrival(key, version, remover) else { continue };
            for read in key.reads().filter(|read| must_miss(read) && read.saw(version)) {
                let arrival = proof_of_arrival(key, remover, read);
                if arrival.is_some() || read.is_audit() {
                    let between = arrival.filter(|arrival| arrival.id != remover.id);
                    return Some(key.violation(
                        "a deleted or overwritten version has reappeared.",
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
    let probes = later.clone().filter(|read| read.phase == Phase::Probe);
    let mut in_a_row = probes.clone().zip(probes.skip(1));
    let lacks_bytes = in_a_row
        .find(|(one, next)| one.status == Some(503) && next.status == Some(503))
        .map(|(_, next)| next);
    let miss = later.clone().find(|read| read.is_done() && read.seen(key.name).is_empty()).or(lacks_bytes)?;
    Some(key.violation(
        "one site reported the object as replicated, but another site does not have it.",
        [promise, miss],
    ))
}
