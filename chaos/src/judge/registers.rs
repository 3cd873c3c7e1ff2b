//! Checks linearizability within a site: of the current object of a key, and of the existence of each of its versions.

use super::answers::promise_of_audit;
use super::{Findings, Key, Promise};
use crate::check::{Verdict, check_key, contradiction};
use crate::history::{Action, Operation};
use crate::request::{Request, Verb};

/// A request, with the value that it wrote or read.
type Access<'a> = (&'a Request, Option<&'a str>);

pub(super) fn check(key: &Key<'_>, findings: &mut Findings) {
    // Deleting a version makes an older one current again, which no register does.
    if !key.loses_versions() {
        let reads = key.reads().filter(|read| read.verb.reads_current());
        let reads = reads.map(|read| (read, read.seen(key.name).first().copied()));
        check_register(
            key,
            key.writes().map(|write| (write, write.etag.as_deref())).collect(),
            reads,
            findings,
        );
    }
    for version in key.writes().filter(|write| key.bucket.is_versioned && write.verb.stores()) {
        if key.may_be_restored(version, version.site) {
            continue;
        }
        let names_it = |request: &Request, verb| request.verb == verb && request.target == version.etag;
        let writes =
            key.writes().filter(|write| write.id == version.id || names_it(write, Verb::DeleteVersion));
        let reads = key.reads().filter(|read| {
            read.saw(version) || read.verb == Verb::ListVersions || names_it(read, Verb::GetVersion)
        });
        let reads = reads.map(|read| (read, version.etag.as_deref().filter(|_| read.saw(version))));
        check_register(key, writes.map(|write| (write, write.etag.as_deref())).collect(), reads, findings);
    }
}

/// What two sites have written is left to the check of convergence.
fn check_register<'a>(
    key: &Key<'a>,
    mut accesses: Vec<Access<'a>>,
    reads: impl Iterator<Item = Access<'a>>,
    findings: &mut Findings,
) {
    let Some(site) = accesses.first().map(|(write, _)| write.site) else { return };
    if accesses.iter().any(|(write, _)| write.site != site) {
        return;
    }
    accesses.extend(reads.filter(|(read, _)| read.site == site));
    let operations: Vec<Operation> = accesses.iter().map(operation).collect();
    findings.checked(Promise::Linearizability, 1);
    match check_key(&operations) {
        Verdict::Explained => {}
        Verdict::Undecided => findings
            .doubt(Promise::Linearizability, format!("Too many writes to {} were concurrent.", key.name)),
        Verdict::Violated => {
            let fewest = contradiction(&operations).unwrap_or_default();
            let requests =
                key.all().filter(|request| fewest.iter().any(|operation| operation.id == request.id));
            let last_read = requests
                .clone()
                .filter(|request| !request.verb.writes())
                .max_by(|one, other| one.ended_s.total_cmp(&other.ended_s));
            let promise = match last_read {
                Some(read) if read.is_audit() => promise_of_audit(read.phase),
                Some(read) if read.verb.lists() => Promise::Listings,
                _ => Promise::Linearizability,
            };
            findings.violated(
                promise,
                key.violation(
                    "the last read misses a write that was acknowledged or seen before it began.",
                    requests,
                ),
            );
        }
    }
}

fn operation((request, value): &Access<'_>) -> Operation {
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // A drill lasts hours at most.
    let nanoseconds = |seconds: f64| (seconds * 1e9) as u64;
    let action = match request.verb {
        verb if verb.stores() => Action::Put,
        verb if verb.writes() => Action::Delete,
        _ => Action::Read,
    };
    let (began, ended) =
        (nanoseconds(request.began_s), request.is_done().then(|| nanoseconds(request.ended_s)));
    Operation {
        id: request.id,
        client: request.node.clone(),
        key: request.key.clone(),
        action,
        value: value.map(str::to_owned),
        began,
        ended,
    }
}
