//! A replica that catches up with one writer shows a state that the writer had, apart from the keys that it has marked.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::keys_ahead::{Listed, has_marks, is_ahead};
use mucura_metadata::{ListQuery, Scope, TakeOver, Versioning, list_objects, scope, site_clock};
use mucura_types::Order;
use proptest::prelude::*;

use crate::renames::rename_file;
use crate::rows::{delete, put};
use crate::sites::{What, World};

fn two_sites(versioning: Versioning) -> World {
    let mut world = World::new(versioning, false);
    world.share();
    world.heal();
    world
}

fn files(world: &World, site: usize) -> BTreeMap<Bytes, Order> {
    let query = ListQuery { max: 1000, ..ListQuery::default() };
    let page = list_objects(&world.sites[site].rows, world.bucket, &query).unwrap();
    page.objects.into_iter().map(|object| (object.key, object.order)).collect()
}

fn take_page(world: &mut World, to: usize, of: usize, max_bytes: usize) {
    for command in world.exchange(to, of, max_bytes) {
        world.deliver(to, command);
    }
}

fn is_marked(world: &World, key: &[u8]) -> bool {
    is_ahead(&world.sites[1].rows, world.bucket, key).unwrap()
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Change(u8, What),
    /// The replica applies a page of about this many bytes.
    Page(usize),
}

fn step() -> impl Strategy<Value = Step> {
    let what =
        prop_oneof![3 => Just(What::Put), 1 => Just(What::Delete), 1 => (0..5u8).prop_map(What::Rename)];
    prop_oneof![
        2 => (0..5u8, what).prop_map(|(key, what)| Step::Change(key, what)),
        1 => prop::sample::select(vec![1, 150, 400]).prop_map(Step::Page),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::cases(1000)))]

    #[test]
    fn an_unmarked_key_is_as_the_writer_had_it_at_the_replicas_position(
        versioning in prop_oneof![Just(Versioning::Never), Just(Versioning::Enabled)],
        steps in prop::collection::vec(step(), 1..40),
    ) {
        let mut world = two_sites(versioning);
        let (writer, mut states) = (world.sites[0].id, BTreeMap::from([(0, files(&world, 0))]));
        for step in steps {
            match step {
                Step::Change(key, what) => {
                    world.change(0, key, what);
                    states.insert(site_clock(&world.sites[0].rows).unwrap().sequence, files(&world, 0));
                }
                Step::Page(max_bytes) => take_page(&mut world, 1, 0, max_bytes),
            }
            let position = scope(&world.sites[1].rows, Scope::Bucket(world.bucket)).unwrap().context.last(writer);
            let (expected, shown) = (states.range(..=position).next_back().unwrap().1, files(&world, 1));
            for key in expected.keys().chain(shown.keys()).filter(|key| !is_marked(&world, key)) {
                prop_assert_eq!(shown.get(key), expected.get(key), "{:?}", key);
            }
        }
        take_page(&mut world, 1, 0, usize::MAX);
        prop_assert!(!has_marks(&world.sites[1].rows, world.bucket, writer).unwrap());
    }
}

/// The replica has `a`, `b`, `c` and `old/x`, and has applied the creation of these keys but not their deletion.
fn with_marks(keys: &[&str]) -> World {
    let mut world = two_sites(Versioning::Never);
    let bucket = world.bucket;
    world.sites[0].one(put(bucket, b"old/x", 1, <_>::default())).unwrap();
    world.heal();
    for key in keys {
        world.sites[0].one(put(bucket, key.as_bytes(), 1, <_>::default())).unwrap();
    }
    for key in keys {
        world.sites[0].one(delete(bucket, key.as_bytes(), <_>::default())).unwrap();
    }
    keys.iter().for_each(|_| take_page(&mut world, 1, 0, 1));
    assert!(keys.iter().all(|key| is_marked(&world, key.as_bytes())));
    world
}

#[test]
fn a_listing_waits_only_if_its_page_would_have_a_marked_key() {
    for (marked, [prefix, delimiter, after], max, waits) in [
        ("old/lock", ["", "", ""], 10, true),
        ("old/lock", ["old/", "/", ""], 10, true),
        ("old/lock", ["", "/", ""], 10, false),
        ("old/lock", ["", "/", "old/"], 10, false),
        ("old/lock", ["new/", "", ""], 10, false),
        ("new/lock", ["", "/", ""], 10, true),
        ("b2", ["", "", ""], 2, false),
        ("b2", ["", "", "b"], 2, true),
        ("b2", ["", "", "b2"], 2, false),
    ] {
        let world = with_marks(&[marked]);
        let query =
            ListQuery { prefix: prefix.into(), delimiter: delimiter.into(), after: after.into(), max };
        let page = list_objects(&world.sites[1].rows, world.bucket, &query).unwrap();
        let is_ahead = Listed::objects(&query, &page).is_ahead(&world.sites[1].rows, world.bucket).unwrap();
        assert_eq!(is_ahead, waits, "{marked}, {query:?}");
    }
}

#[test]
fn a_takeover_ends_the_wait() {
    let mut world = with_marks(&["lock"]);
    let site = world.sites[0].id;
    world.sites[1].one(TakeOver { site }.into()).unwrap();
    assert!(!is_marked(&world, b"lock"));
}

#[test]
fn the_mark_of_a_version_that_a_third_site_has_removed_goes_when_its_writer_has_nothing_more() {
    let mut world = two_sites(Versioning::Never);
    world.share();
    world.heal();
    world.change(0, 9, What::Put);
    take_page(&mut world, 2, 0, usize::MAX);
    world.change(2, 9, What::Delete);
    take_page(&mut world, 0, 2, usize::MAX);
    for expected in [true, false] {
        take_page(&mut world, 1, 0, usize::MAX);
        assert_eq!(is_marked(&world, b"j"), expected);
    }
}

#[test]
fn a_version_that_comes_through_another_site_waits_for_the_feed_of_its_writer() {
    let mut world = two_sites(Versioning::Never);
    world.share();
    world.heal();
    let outdated = world.exchange(1, 2, usize::MAX);
    world.change(0, 9, What::Put);
    take_page(&mut world, 2, 0, usize::MAX);
    world.change(2, 8, What::Put);
    world.change(2, 9, What::Put);
    take_page(&mut world, 0, 2, usize::MAX);

    take_page(&mut world, 1, 0, usize::MAX);
    take_page(&mut world, 1, 0, usize::MAX);
    outdated.into_iter().for_each(|command| world.deliver(1, command));
    assert_eq!(files(&world, 1)[&b"j"[..]].site, world.sites[2].id);
    for _ in 0..2 {
        assert!(is_marked(&world, b"j"));
        take_page(&mut world, 1, 2, 1);
    }
    assert!(!is_marked(&world, b"j"));
    assert_eq!(files(&world, 1), files(&world, 2));
}

#[test]
fn a_file_that_a_third_site_has_renamed_is_not_missing_under_both_names() {
    let mut world = two_sites(Versioning::Never);
    world.share();
    world.heal();
    world.change(0, 9, What::Put);
    take_page(&mut world, 2, 0, usize::MAX);
    let rename = rename_file(&world.sites[2].rows, world.bucket, b"j", b"renamed").unwrap();
    world.sites[2].one(rename.into()).unwrap();
    take_page(&mut world, 0, 2, usize::MAX);
    world.change(0, 8, What::Put);

    take_page(&mut world, 1, 0, usize::MAX);
    take_page(&mut world, 1, 0, usize::MAX);

    assert!(is_marked(&world, b"renamed"));
    world.heal();
    assert!(!is_marked(&world, b"renamed") && files(&world, 1).contains_key(&b"renamed"[..]));
}
