//! Measures how well clients were served, and how much a site that goes away would take with it.

use std::collections::BTreeMap;

use crate::faults::FaultRecord;
use crate::request::{Phase, Request, Verb};

/// The longest time from the start of a write to the first acknowledgement, at its site, of a write that began no earlier, or
/// the same for reads. It ends sooner if a fault hits the node, as nothing is promised there from then on.
pub(crate) fn longest_outage_s(history: &[Request]) -> f64 {
    let mut requests: Vec<&Request> = history.iter().filter(|request| request.phase == Phase::Load).collect();
    requests.sort_by(|one, other| other.began_s.total_cmp(&one.began_s));
    let end_s = requests.iter().map(|request| request.ended_s).fold(0.0, f64::max);
    let (mut next_success, mut next_hit, mut longest) = (BTreeMap::new(), BTreeMap::new(), 0.0);
    for request in requests {
        let success_s: &mut f64 = next_success.entry((request.site, request.verb.writes())).or_insert(end_s);
        let hit_s = next_hit.entry((request.site, &request.node)).or_insert(end_s);
        if request.is_excused {
            *hit_s = request.ended_s.min(*hit_s);
        }
        if !request.has_failed() {
            *success_s = success_s.min(request.ended_s);
        }
        if request.is_promised() {
            longest = f64::max(longest, success_s.min(*hit_s) - request.began_s);
        }
    }
    longest
}

/// The share of failures among the requests that a site promises to serve.
pub(crate) fn errors_percent(history: &[Request]) -> f64 {
    let promised = history.iter().filter(|request| request.is_promised());
    100.0 * promised.clone().filter(|request| request.has_failed()).count() as f64
        / promised.count().max(1) as f64
}

/// The age, when the sites were parted, of the oldest object that the other site could not give. None if nothing was probed.
pub(crate) fn lost_data_window_s(history: &[Request], faults: &[FaultRecord]) -> Option<f64> {
    let window = |probe: &Request| {
        let fault = faults.iter().rfind(|fault| fault.began_s <= probe.began_s)?;
        let mut tries = history.iter().filter(|other| {
            other.phase == Phase::Probe && other.site == probe.site && other.key == probe.key
        });
        if tries.any(|read| read.is_done() && read.etag.is_some() && read.began_s <= fault.ended_s) {
            return Some(0.0);
        }
        let write = history.iter().find(|write| write.verb == Verb::Put && write.key == probe.key)?;
        Some((fault.began_s - write.ended_s).max(0.0))
    };
    history
        .iter()
        .filter(|request| request.phase == Phase::Probe && request.verb == Verb::Get)
        .filter_map(window)
        .reduce(f64::max)
}
