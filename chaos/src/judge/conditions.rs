//! Checks conditional writes. Their keys get no other writes, so each object must have at most one successor.

use super::{Findings, Key, Promise};
use crate::faults::FaultRecord;
use crate::request::{Outcome, Request, Verb};

pub(super) fn check(key: &Key<'_>, faults: &[FaultRecord], findings: &mut Findings) {
    let tries = key.all().filter(|request| request.verb == Verb::PutIf);
    // Around a takeover, both sites decide for a while.
    let is_in_takeover = |request: &Request| {
        let mut takeovers = faults.iter().filter(|fault| fault.name == "takeover");
        takeovers.any(|fault| {
            request.ended_s >= fault.began_s && fault.recovered_s.is_none_or(|end| request.began_s <= end)
        })
    };
    if key.bucket.site.is_none() && tries.clone().any(is_in_takeover) {
        return;
    }
    let has_won = |write: &Request| write.is_done() || key.reads().any(|read| read.saw(write));
    for one in tries.clone() {
        findings.checked(Promise::Conditions, 1);
        let mut rivals = tries.clone().filter(|other| other.id != one.id && other.target == one.target);
        if one.outcome == Outcome::Refused {
            if !rivals.any(|rival| rival.may_have_written() && rival.began_s <= one.ended_s) {
                findings.violated(
                    Promise::Conditions,
                    key.violation("a write was rejected although its condition was true.", [one]),
                );
            }
        } else if let Some(rival) = rivals.find(|rival| rival.id < one.id && has_won(one) && has_won(rival)) {
            findings.violated(
                Promise::Conditions,
                key.violation("two writes with the same condition both succeeded.", [rival, one]),
            );
        }
    }
}
