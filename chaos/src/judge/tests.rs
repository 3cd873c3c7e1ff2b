//! Gives the checkers histories that are right, and the same ones spoiled in one place.

use super::availability::{errors_percent, longest_outage_s, lost_data_window_s};
use super::*;
use crate::request::{Entry, Phase};

const LOCAL: Bucket = Bucket { site: Some(0), is_versioned: false };
const VERSIONED: Bucket = Bucket { site: Some(0), is_versioned: true };
const SHARED: Bucket = Bucket { site: None, is_versioned: false };
const SHARED_VERSIONED: Bucket = Bucket { site: None, is_versioned: true };

/// Reads requests to one key, such as "put a, get a far". Request n lasts from second n to n + 0.5. Single letters are ETags,
/// and `=a` is the version or condition.
fn history(bucket: Bucket, text: &str) -> Vec<Request> {
    let parse = |(id, line): (u32, &str)| {
        let mut words = line.split(' ');
        let verb: Verb = serde_json::from_value(words.next().unwrap().into()).unwrap();
        let began_s = f64::from(id);
        let mut request = Request {
            id: id.into(),
            verb,
            bucket,
            key: "k".into(),
            began_s,
            ended_s: began_s + 0.5,
            ..Request::default()
        };
        for word in words {
            match word {
                "far" => request.site = 1,
                "hit" => request.is_excused = true,
                "completed" => request.is_replicated = true,
                "flawed" => request.flaw = Some("byte 7 is not what was stored".into()),
                "probe" => request.phase = Phase::Probe,
                "audit" => request.phase = Phase::AfterFaults,
                "restarted" => request.phase = Phase::AfterRestart,
                "412" => request.outcome = Outcome::Refused,
                "503" if verb.writes() => request.outcome = Outcome::Unknown,
                "403" | "503" | "507" => {
                    (request.outcome, request.status) = (Outcome::Failed, word.parse().ok())
                }
                _ if word.starts_with('=') => request.target = Some(word[1..].into()),
                _ if verb.lists() => {
                    request.listing.push(Entry { key: "k".into(), etag: Some(word.into()), version: None })
                }
                _ => request.etag = Some(word.into()),
            }
        }
        request
    };
    (0..).zip(text.split(", ")).map(parse).collect()
}

fn findings(bucket: Bucket, text: &str, faults: &[FaultRecord]) -> Findings {
    let mut findings = Findings::default();
    judge(&history(bucket, text), faults, &mut findings);
    findings
}

/// After the same beginning, one end must be in order and the other must break the promise.
#[track_caller]
fn assert_caught(promise: Promise, bucket: Bucket, beginning: &str, right: &str, spoiled: &str) {
    assert_eq!(findings(bucket, &format!("{beginning}, {right}"), &[]).broken(), []);
    let broken = findings(bucket, &format!("{beginning}, {spoiled}"), &[]).broken();
    assert!(broken.contains(&promise), "{broken:?}");
}

#[test]
fn stale_reads_are_caught() {
    assert_caught(Promise::Linearizability, LOCAL, "put a, copy b", "get b", "get a");
    assert_caught(Promise::Linearizability, LOCAL, "put a, delete", "head", "head a");
    assert_caught(Promise::Linearizability, LOCAL, "put a, put b 503", "get a, get b", "get b, get a");
    assert_caught(Promise::Linearizability, SHARED, "put a, put b", "get a far", "get a");
    assert_caught(Promise::Linearizability, VERSIONED, "put a, put b, delete-version =b", "get a", "get b");
    assert_caught(Promise::Linearizability, VERSIONED, "put a, delete", "get-version =a a", "get-version =a");
}

#[test]
fn wrong_bytes_and_foreign_objects_are_caught() {
    assert_caught(Promise::Integrity, LOCAL, "put a", "get a", "get a flawed");
    assert_caught(Promise::Integrity, SHARED, "put a, put b far", "get b", "get c");
}

#[test]
fn errors_that_mislead_clients_are_caught() {
    assert_caught(Promise::Errors, LOCAL, "put a", "get 503", "get 403");
    assert_caught(Promise::Errors, LOCAL, "put a 507", "get", "get a");
}

#[test]
fn wrong_listings_are_caught() {
    assert_caught(Promise::Listings, LOCAL, "put a", "list a", "list");
    assert_caught(Promise::Listings, LOCAL, "put a, delete", "list", "list a");
    assert_caught(Promise::Listings, LOCAL, "put a, put b", "list b", "list b a");
    assert_caught(Promise::Listings, VERSIONED, "put a, put b", "list-versions b a", "list-versions b");
    assert_caught(Promise::Listings, VERSIONED, "put a", "list-versions a", "list-versions a a");
}

#[test]
fn wrongly_decided_conditions_are_caught() {
    assert_caught(Promise::Conditions, LOCAL, "put-if a, put-if b =a", "put-if c =a 412", "put-if c =a");
    assert_caught(Promise::Conditions, LOCAL, "put-if a", "put-if b =a", "put-if b =a 412");
    assert_caught(Promise::Conditions, SHARED, "put-if a, put-if b far 503", "get a far", "get b far");
}

#[test]
fn losses_at_the_end_are_caught() {
    assert_caught(Promise::Durability, LOCAL, "put a", "list a audit", "list audit");
    assert_caught(Promise::Durability, LOCAL, "put a, get 503 audit", "get a audit", "get 503 audit");
    assert_caught(
        Promise::ColdRestart,
        LOCAL,
        "put a, put b, get b audit",
        "get b restarted",
        "get a restarted",
    );
}

#[test]
fn sites_that_differ_lose_or_resurrect_are_caught() {
    let caught =
        |beginning, right, spoiled| assert_caught(Promise::Convergence, SHARED, beginning, right, spoiled);
    caught("put a, put b far, list b audit", "list b audit far", "list a audit far");
    caught("put a, put b far", "list-versions b audit", "list-versions a audit");
    caught("put a, put b far 503", "list-versions b audit", "list-versions audit");
    caught("put a, get a far, delete far", "get a, list-versions audit", "list-versions a audit");
    caught("put a, put b, get b far", "get b far", "get a far");
    caught("put a, get far, head a completed", "get a far", "get far");
    caught(
        "put a, head a completed, get 503 far probe",
        "get a far probe, get 503 far probe",
        "get 503 far probe",
    );
}

#[test]
fn a_deleted_version_comes_back_only_if_another_site_made_it_current() {
    let (bucket, beginning) = (SHARED_VERSIONED, "put a, put b far, delete-version =a");
    assert_caught(
        Promise::Convergence,
        bucket,
        beginning,
        "delete-version =b far, list-versions a audit",
        "list-versions b a audit",
    );
}

#[test]
fn a_deletion_does_not_remove_what_was_written_beyond_a_cut() {
    let broken = |to_s| {
        let cut = FaultRecord { apart_s: Some((0.0, to_s)), ..FaultRecord::default() };
        findings(SHARED, "put a, delete far, list-versions audit", &[cut]).broken()
    };
    assert_eq!(broken(1.2), []);
    assert_eq!(broken(1.7), [Promise::Convergence]);
}

#[test]
fn a_write_at_a_rebuilt_site_covers_a_lost_version_and_may_leave_it() {
    let broken = |text, recovered_s| {
        let (name, recovered_s) = (crate::faults::RESTORE_LINKED.into(), Some(recovered_s));
        let rebuild = FaultRecord { name, ended_s: 0.8, recovered_s, ..FaultRecord::default() };
        findings(SHARED, text, &[rebuild]).broken().contains(&Promise::Convergence)
    };
    assert!(!broken("put a, put b, list-versions b a audit", 2.0));
    assert!(broken("put a, put b, list-versions b a audit", 0.9));
    assert!(broken("put a, put b, get a audit", 2.0));
    assert!(broken("put a, delete, list-versions a audit", 2.0));
}

#[test]
fn a_version_is_newer_than_all_that_its_site_had() {
    let caught = |beginning, right, spoiled| {
        assert_caught(Promise::Convergence, SHARED_VERSIONED, beginning, right, spoiled)
    };
    caught("put a, head a far, put b far", "get-version =a a far, head b far", "head a far");
    caught("put a, head a far, delete far", "head a, list audit", "list a audit");
    caught("put a, head a far, put b far", "delete-version =b far, head a far", "head a far");
}

#[test]
fn a_legal_hold_undoes_a_deletion_at_another_site() {
    let beginning = "put a far, hold =a, delete-version =a far";
    assert_caught(
        Promise::Convergence,
        SHARED_VERSIONED,
        beginning,
        "list-versions a audit far",
        "list-versions audit far",
    );
}

#[test]
fn a_delete_marker_does_not_hide_what_was_written_beyond_a_cut() {
    let broken = |look, current| {
        let cut = FaultRecord { apart_s: Some((1.7, 3.7)), ..FaultRecord::default() };
        let text = format!("put a, {look} far, put b, delete far, {current} audit, list-versions b a audit");
        findings(SHARED_VERSIONED, &text, &[cut]).broken()
    };
    assert_eq!(broken("head a", "list b"), []);
    assert_eq!(broken("head", "list"), []);
    assert_eq!(broken("head a", "list"), [Promise::Convergence]);
}

#[test]
fn the_timeline_of_a_violation_has_only_the_requests_that_show_it() {
    let found = findings(LOCAL, "put a, get a, put b, get b, put c, get b, put d", &[]);
    let timeline = &found.0[&Promise::Linearizability].violations[0].timeline;
    let lines: Vec<String> =
        timeline.iter().map(|moment| format!("{}: {}", moment.request, moment.answer)).collect();
    assert_eq!(lines, ["PUT of b: acknowledged", "PUT of c: acknowledged", "GET: b"]);
}

#[test]
fn an_outage_lasts_until_the_same_site_writes_again_and_counts_only_where_service_is_promised() {
    let outage = history(LOCAL, "put a, put b 503, put c far, get a, put d");
    assert_eq!((longest_outage_s(&outage), errors_percent(&outage)), (3.5, 20.0));
    assert_eq!(longest_outage_s(&history(LOCAL, "get 503, put a, get a")), 2.5);
    let excused = history(LOCAL, "put a, put b 503 hit, put c 503 hit, put d");
    assert_eq!((longest_outage_s(&excused), errors_percent(&excused)), (0.5, 0.0));
}

#[test]
fn the_lost_data_window_is_the_age_of_what_the_other_site_lacks() {
    let faults = [FaultRecord { began_s: 1.75, ended_s: 9.0, ..FaultRecord::default() }];
    let window = |probe| lost_data_window_s(&history(SHARED, &format!("put a, get a, {probe}")), &faults);
    assert_eq!(
        [window("get far probe"), window("get a far probe"), window("get far")],
        [Some(1.25), Some(0.0), None]
    );
}
