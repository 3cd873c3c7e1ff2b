//! Checks what can be wrong with an answer whatever the order of requests was: its bytes, its error, the form of a listing.

use std::collections::BTreeSet;

use super::{Findings, Key, Promise};
use crate::request::{Phase, Request, Verb};

pub(super) fn check_each(history: &[Request], findings: &mut Findings) {
    for request in history {
        let alone = |summary: &str| {
            Key { bucket: request.bucket, name: &request.key, requests: Vec::new() }
                .violation(summary, [request])
        };
        findings.checked(Promise::Integrity, usize::from(!request.verb.writes() && request.etag.is_some()));
        if let Some(flaw) = &request.flaw {
            findings.violated(Promise::Integrity, alone(&format!("{flaw}.")));
        } else if request.has_failed() {
            findings.checked(Promise::Errors, 1);
            if !matches!(request.status, None | Some(503 | 507)) {
                findings.violated(
                    Promise::Errors,
                    alone("clients do not retry a request after this error, or treat it as a bug."),
                );
            }
        }
        if request.verb.lists() && request.is_done() {
            findings.checked(Promise::Listings, 1);
            if !is_well_formed(request) {
                findings.violated(
                    Promise::Listings,
                    alone("the listing is out of order, repeats a key, or leaves its prefix."),
                );
            }
        }
    }
    check_audits(history, findings);
}

fn is_well_formed(request: &Request) -> bool {
    let may_repeat = request.verb == Verb::ListVersions;
    request.listing.is_sorted_by(|one, next| one.key < next.key || (may_repeat && one.key == next.key))
        && request.listing.iter().all(|entry| entry.key.starts_with(&request.key))
}

/// An audit repeats what fails, so its last try counts.
fn check_audits(history: &[Request], findings: &mut Findings) {
    let mut met = BTreeSet::new();
    for read in history.iter().rev().filter(|request| request.is_audit()) {
        // Each node must give the listings, and any node the objects.
        let node = read.verb.lists().then_some(&read.node);
        if !met.insert((read.phase, read.site, node, read.bucket, &read.key, read.verb, &read.target)) {
            continue;
        }
        findings.checked(promise_of_audit(read.phase), usize::from(!read.verb.lists()));
        if !read.is_done() || (!read.verb.lists() && read.etag.is_none()) {
            let key = Key { bucket: read.bucket, name: &read.key, requests: Vec::new() };
            findings.violated(
                promise_of_audit(read.phase),
                key.violation("it cannot be read after all faults were undone.", [read]),
            );
        }
    }
}

pub(super) fn promise_of_audit(phase: Phase) -> Promise {
    if phase == Phase::AfterRestart { Promise::ColdRestart } else { Promise::Durability }
}

pub(super) fn check_key(key: &Key<'_>, findings: &mut Findings) {
    for read in key.reads() {
        let seen = read.seen(key.name);
        for (place, etag) in seen.iter().enumerate() {
            let write = key.all().find(|write| write.verb.stores() && write.etag.as_deref() == Some(etag));
            let (promise, summary) = match write {
                None => {
                    (Promise::Integrity, "a read returns an object that no client has stored under this key.")
                }
                Some(write) if !write.may_have_written() => {
                    (Promise::Errors, "a write took effect although its error says that it did not.")
                }
                Some(_) if seen[..place].contains(etag) => {
                    (Promise::Listings, "one write has created two versions.")
                }
                Some(_) => continue,
            };
            return findings.violated(promise, key.violation(summary, write.into_iter().chain([read])));
        }
    }
}
