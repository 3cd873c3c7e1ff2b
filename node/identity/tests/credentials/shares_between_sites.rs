//! A share opens only what was shared, whatever the sites do concurrently, and ordinary use does not suspend it.

use bytes::Bytes;
use mucura_identity::suspensions;
use mucura_metadata::merge::Context;
use mucura_metadata::shares::Suspension;
use mucura_metadata::{
    Acknowledged, ClosePeer, GiveUpBody, LinkEnd, NoteSetBack, SiteChanges, TakeChanges, TakeOver,
    TrimDepartures, VersionPlace, Versioning,
};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::share_model::{HARD_HISTORIES, World, play};
use crate::share_sites::pairs;

const SHARED: &str = "0 put a/x; 0 share a/; settle";
const NETWORK: &str = "[012] ((accounts|path|change|change|feed|feed) [012]|(change|feed|feed) [012]|work)";
const KEEPING: &str =
    "(put [abc]/[xy]|put [ab]/[xy]|touch [ab]/[xy]|empty [ab]/|rename [abc]/ [abc]/|rename [ab]/ [ab]/)";

/// A step that matches one of these regular expressions.
fn step(patterns: &[&str]) -> impl Strategy<Value = String> + use<> {
    prop::string::string_regex(&patterns.join("|")).unwrap()
}

fn steps(patterns: &[&str]) -> impl Strategy<Value = String> + use<> {
    prop::collection::vec(step(patterns), 1..40).prop_map(|steps| steps.join("; "))
}

fn versioning() -> impl Strategy<Value = Versioning> {
    prop_oneof![Just(Versioning::Never), Just(Versioning::Enabled)]
}

fn any_history() -> impl Strategy<Value = String> {
    let (work, sharing) =
        (format!("[012] {KEEPING}"), "[012] (share [ab]/|share [ab]/|share [ab]/|delete [ab]/|trim)");
    (prop_oneof!["", SHARED], steps(&[&work, &work, sharing, NETWORK, NETWORK]))
        .prop_map(|(start, rest)| format!("{start}; {rest}"))
}

/// Few names, so that the steps meet in one file.
fn history_with_restores() -> impl Strategy<Value = String> {
    let work = "[012] (put a/x|empty a/x|empty a/x|expire a/x|restore a/x|restore a/x)";
    let other = "[012] (share a/|put a/y|rename a/ b/|rename b/ a/|delete a/|restore [ab]/x anyway)";
    let some = |max| prop::collection::vec(step(&[work, work, work, other, NETWORK, "settle"]), 0..max);
    (prop_oneof!["", "withhold"], some(8), 0..3, some(16)).prop_map(|(data, before, site, after)| {
        format!("{data}; {}; {site} share a/; {}; settle; 0 restore a/x", before.join("; "), after.join("; "))
    })
}

fn history_with_a_deny() -> impl Strategy<Value = String> {
    let others = || steps(&["[012] (rename [abc]/ [abc]/|put [ab]/[xy]|directory 0)", NETWORK, NETWORK]);
    (others(), "[ab]/x", others())
        .prop_map(|(before, key, after)| format!("{SHARED}; {before}; 0 deny {key}; {after}"))
}

fn ordinary_history() -> impl Strategy<Value = String> {
    let after = |start: String, work: &str| {
        steps(&[work, NETWORK]).prop_map(move |rest| format!("{start}; {rest}")).boxed()
    };
    let job = "(put a/[xy]|empty a/|touch a/x)";
    prop_oneof![
        after("0 put a/x; 0 share a/".into(), &format!("0 {KEEPING}")),
        after(SHARED.into(), &format!("[012] {KEEPING}; settle")),
        after(SHARED.into(), &format!("[012] {job}|[012] trim")),
        after("0 put a/x; settle; 1 put a/y; 0 share a/".into(), &format!("0 {job}|[12] put a/[xy]")),
        after(format!("{SHARED}; 1 put a/y; 0 rename a/ b/"), &format!("[12] {job}")),
        after(SHARED.into(), &format!("[012] ({job}|restore a/x)")),
        after("0 put a/x; 0 empty a/x; 0 put a/y; 0 share a/; settle".into(), "[012] restore a/x anyway"),
        after(SHARED.into(), "[012] (put [bc]/x|delete [bc]/|rename [bc]/ [bc]/)"),
    ]
}

/// The histories are the same in each run, unless `PROPTEST_RNG_SEED` or `PROPTEST_CASES` asks for others.
fn config() -> ProptestConfig {
    let mut config = ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };
    if matches!(config.rng_seed, RngSeed::Random) {
        config.rng_seed = RngSeed::Fixed(1);
    }
    config
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn no_merge_exposes_a_file_or_revives_a_share(versioning in versioning(), history in any_history()) {
        prop_assert_eq!(play(versioning, &history).err(), None);
    }

    #[test]
    fn no_restore_exposes_a_file_without_consent(versioning in versioning(), history in history_with_restores()) {
        prop_assert_eq!(play(versioning, &history).err(), None);
    }

    #[test]
    fn no_rename_lifts_a_deny(versioning in versioning(), history in history_with_a_deny()) {
        prop_assert_eq!(play(versioning, &history).err(), None);
    }

    #[test]
    fn ordinary_use_suspends_nothing(versioning in versioning(), history in ordinary_history()) {
        prop_assert_eq!(play(versioning, &history).map(|world| world.was_suspended), Ok(false));
    }
}

#[test]
fn the_histories_that_break_weaker_rules_expose_nothing() {
    for history in HARD_HISTORIES {
        assert_eq!(play(Versioning::Enabled, history).err(), None, "{history}");
    }
}

#[test]
fn a_concurrent_upload_opens_no_history_that_was_deleted_or_unknown() {
    for history in [
        "0 put a/x; settle; 0 delete a/; 1 put a/y; 0 feed 1; 1 put a/x; 0 share a/",
        "2 put a/x; 1 put a/x; 1 feed 2; 1 put a/x; 2 share a/",
        "0 put b/x; 1 put b/y; 0 feed 1; 2 feed 0; 1 touch b/y; 0 put b/y; 2 share b/",
    ] {
        for versioning in [Versioning::Never, Versioning::Enabled] {
            assert_eq!(play(versioning, history).err(), None, "{history}");
        }
    }
}

#[test]
fn a_restore_needs_consent_for_a_file_that_the_share_has_never_opened() {
    for history in [
        // A second marker is newer than the share, but the first one has hidden the file.
        "0 put a/x; 0 put a/y; settle; 0 empty a/x; 0 share a/; 1 empty a/x; settle",
        // This file is dated after the share, but was in another folder of its name.
        "0 put a/y; 0 share a/; 1 put a/x; 1 empty a/x; settle",
        "0 put a/y; 0 share a/; 1 put a/x; 1 empty a/x; settle; 0 expire a/x",
    ] {
        let world = play(Versioning::Enabled, history).unwrap();
        assert_eq!(
            [0, 1, 2].map(|site| world.sites.restorable(site, "a/x").unwrap().needs_consent),
            [true; 3],
            "{history}"
        );
    }
}

#[test]
fn a_restore_needs_no_consent_for_a_file_that_was_deleted_from_the_share() {
    for versioning in [Versioning::Never, Versioning::Enabled] {
        let world = play(versioning, &format!("{SHARED}; 0 put a/y; settle; 1 empty a/")).unwrap();
        for key in ["a/x", "a/y"] {
            assert_eq!(
                [0, 1, 2].map(|site| world.sites.restorable(site, key).unwrap().needs_consent),
                [false; 3]
            );
        }
    }
}

#[test]
fn a_share_is_suspended_if_another_site_removes_a_delete_marker_without_knowing_it() {
    for data in ["", "withhold"] {
        for delivery in ["0 feed 1", "1 feed 0", "2 feed 1; 2 feed 0", "2 feed 0; 2 feed 1"] {
            let history = format!(
                "{data}; 0 put a/x; 0 put a/y; 0 empty a/x; settle; 0 share a/; 1 restore a/x; {delivery}"
            );
            let world = play(Versioning::Enabled, &history).unwrap();
            assert_eq!(world.sites.share(0).suspension(), Some(Suspension::ForeignFile));
        }
    }
}

#[test]
fn a_marker_removed_without_the_data_suspends_no_share_that_knows_of_it_or_lies_elsewhere() {
    for history in [
        "0 put a/x; 0 share a/; 0 empty a/x; settle; 1 restore a/x",
        "0 put a/x; 0 empty a/x; settle; 1 restore a/x; settle; 0 share a/",
        "0 put a/x; 0 put b/x; 0 empty b/x; settle; 0 share a/; 1 restore b/x",
    ] {
        let world = play(Versioning::Enabled, &format!("withhold; {history}")).unwrap();
        assert!(!world.was_suspended, "{history}");
    }
}

#[test]
fn a_share_is_suspended_if_the_loss_of_a_site_uncovers_what_its_file_had_replaced() {
    for (history, expected) in [
        ("0 put a/x; settle; 1 share a/; settle", Some(Suspension::LostChanges)),
        ("1 share a/; settle; 0 put a/x; settle", None),
    ] {
        let mut sites =
            play(Versioning::Enabled, &format!("1 put a/x; settle; withhold; {history}")).unwrap().sites;
        let (site, bucket, lost) = (sites.all[0].id, sites.bucket, sites.files(1, "a/x").remove(0));
        // There are two personal buckets.
        for _ in 0..2 {
            sites.run(1, TakeOver { site }).unwrap();
        }
        sites.run(1, ClosePeer { site, end: LinkEnd::Lost }).unwrap();
        let version = VersionPlace { key: lost.key, order: lost.order };
        sites.run(1, GiveUpBody { bucket, version, asked: vec![sites.all[2].id] }).unwrap();
        assert_eq!(sites.files(1, "a/x")[0].order.site, sites.all[1].id);
        assert_eq!(sites.share(1).suspension(), expected);
    }
}

#[test]
fn a_deny_holds_if_it_is_set_between_a_departure_and_its_files() {
    let history = format!("{SHARED}; 1 rename a/ b/; 0 path 1; 0 path 1; 0 deny a/x");
    assert_eq!(play(Versioning::Never, &history).err(), None);
}

#[test]
fn only_the_home_site_queues_a_notice_and_only_once() {
    let mut world = play(Versioning::Never, HARD_HISTORIES[1]).unwrap();
    let notices =
        |world: &World, site: usize| suspensions::notices(&world.sites.all[site].accounts()).unwrap();
    assert_eq!([0, 1, 2].map(|site| notices(&world, site).len()), [1, 0, 0]);
    let notice = notices(&world, 0).remove(0);
    assert_eq!(notice.shares[0].suspension(), Some(Suspension::Departed));
    let noted = world.sites.all[0].change(|plan| {
        suspensions::note_sent(plan, &notice);
        Ok(())
    });
    noted.unwrap();
    world.play("1 put b/y; settle").unwrap();
    assert!(notices(&world, 0).is_empty());
}

#[test]
fn a_large_folder_waits_until_its_last_page_is_checked() {
    for has_foreign_file in [false, true] {
        let mut sites = World::new(Versioning::Never).sites;
        for (site, number) in (0..2500).map(|number| (0, number)).chain(has_foreign_file.then_some((1, 9999)))
        {
            sites.run(site, sites.upload(&format!("a/{number:04}"))).unwrap();
        }
        sites.resume(0, "a/").unwrap();
        sites.take_feed(1, 2, usize::MAX);
        sites.take_feed(1, 0, usize::MAX);
        assert!(sites.share(1).is_waiting);
        assert_eq!(sites.review(1), 2);
        let share = sites.share(1);
        assert_eq!(
            (share.is_waiting, share.suspension()),
            (false, has_foreign_file.then_some(Suspension::ForeignFile))
        );
    }
}

#[test]
fn a_share_is_suspended_if_a_rollback_loses_the_deletion_before_it() {
    for (delivery, expected) in [("accounts", Some(Suspension::LostChanges)), ("feed", None)] {
        let mut world = play(Versioning::Never, "0 put a/x; 0 put a/y").unwrap();
        let backup = world.sites.all[0].rows.clone();
        world.play(&format!("0 empty a/y; 0 share a/; 1 {delivery} 0")).unwrap();
        let seen = world.sites.last_change(0).sequence;
        world.sites.all[0].rows = backup;
        world.sites.run(0, NoteSetBack { seen }).unwrap();
        world.play("settle").unwrap();
        assert_eq!([0, 1, 2].map(|site| world.sites.share(site).suspension()), [expected; 3]);
    }
}

#[test]
fn a_share_is_suspended_if_the_deletion_before_it_is_lost_with_its_site() {
    for (delivery, expected) in [("accounts", Some(Suspension::LostChanges)), ("feed", None)] {
        let mut world = play(Versioning::Never, "0 put a/x; 0 put a/y").unwrap();
        world.play(&format!("0 empty a/y; 0 share a/; 1 {delivery} 0")).unwrap();
        let mut sites = world.sites;
        let site = sites.all[0].id;
        // There are two personal buckets.
        for _ in 0..2 {
            sites.run(1, TakeOver { site }).unwrap();
        }
        sites.run(1, ClosePeer { site, end: LinkEnd::Lost }).unwrap();
        sites.review(1);
        assert_eq!((sites.share(1).is_waiting, sites.share(1).suspension()), (false, expected));
    }
}

#[test]
fn a_share_waits_for_an_unreachable_third_site_only_if_that_has_changed_the_bucket() {
    let cases = [
        // Site 1 has only read.
        ("1 work; 0 feed 1", false),
        // Both others have its change, but have asked for it at different times.
        ("1 put a/y; 2 feed 1; 1 work; 0 feed 1; 1 trim; 0 feed 1", false),
        // Site 0 has got its position from a comparison.
        ("1 put a/y; 2 feed 1; 1 trim; 1 work; 0 feed 1; 0 feed 1", false),
        ("1 put a/y; 1 work; 0 feed 1; 1 trim; 0 feed 1", true),
        ("1 empty a/; 1 work; 0 feed 1; 0 feed 1", true),
    ];
    for (history, waits) in cases {
        let mut world = play(Versioning::Never, "0 put a/x").unwrap();
        world.play(&format!("{history}; 0 share a/; 2 feed 0")).unwrap();
        let share = world.sites.share(2);
        assert_eq!((share.is_waiting, share.ended), (waits, None), "{history}");
    }
}

#[test]
fn a_departure_that_was_dropped_early_still_suspends_a_share_that_was_not_compared_with_it() {
    let mut world = play(Versioning::Never, "0 put a/x").unwrap();
    world.play("1 share a/").unwrap();
    // The number of departures, as if the bucket had reached its limit of 100,000.
    let count = [&[0xa3][..], &world.sites.bucket.0.to_be_bytes()].concat();
    world.sites.all[0].rows.insert(count.into(), Bytes::from_static(&[5, 0xa0, 0x8d, 0x06]));
    world.play("0 rename a/ b/; 0 delete c/; 0 delete c/; 0 put a/y; 1 feed 0; settle").unwrap();
    assert!(!world.sites.all[1].rows.keys().any(|key| key[0] == 0xa2 && key[9..].starts_with(b"a/")));
    assert_eq!(world.sites.share(1).suspension(), Some(Suspension::Departed));
}

#[test]
fn a_repeated_departure_of_a_file_replaces_the_earlier_one_and_suspends_the_same_shares() {
    let mut world = play(Versioning::Never, "0 put a/x; 0 share a/").unwrap();
    world.sites.resume(1, "a/x").unwrap();
    for (site, path) in [(0, "a/x"), (2, "a/x"), (0, "a/y"), (0, "b/")].repeat(3) {
        world.sites.empty(site, path);
        world.sites.vacate(site, path);
    }
    for (to, from) in pairs().chain(pairs()) {
        world.sites.take_feed(to, from, usize::MAX);
        world.sites.take_accounts(to, from);
    }
    for (number, site) in world.sites.all.iter().enumerate() {
        let stored =
            |path: &[u8]| site.rows.keys().filter(|key| key[0] == 0xa2 && key[9..].starts_with(path)).count();
        assert_eq!([stored(b"a/x"), stored(b"a/y"), stored(b"b/")], [2, 1, 3]);
        assert_eq!(world.sites.share(number).suspension(), Some(Suspension::Departed));
    }
}

#[test]
fn a_departure_expires_only_after_all_peers_have_acknowledged_it() {
    let mut sites = World::new(Versioning::Never).sites;
    let bucket = sites.bucket;
    sites.vacate(0, "y/");
    sites.all[0].now_ms += 8 * 86_400_000;
    for (peer, is_kept) in [(1, true), (2, false)] {
        let mut context = Context::default();
        context.raise(sites.all[0].id, sites.last_change(0).sequence);
        let acknowledged = Some(Acknowledged { context, ..Acknowledged::default() });
        let (from, changes) =
            (sites.all[peer].id, SiteChanges { after: 0, through: 0, versions: Vec::new(), directory: 0 });
        sites.run(0, TakeChanges { bucket, from, changes, acknowledged, deletions_max: 0 }).unwrap();
        sites.run(0, TrimDepartures { bucket }).unwrap();
        assert_eq!(sites.all[0].rows.keys().any(|key| matches!(key[0], 0xa2 | 0xa3)), is_kept);
    }
}
