//! Lets clients of several sites change the same bucket, while the sites exchange their changes over lines that delay,
//! repeat, reorder and lose. At the end the sites must hold the same: all that nobody removed who had seen it.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_metadata::merge::Dot;
use mucura_metadata::usage::{Class, Quota};
use mucura_metadata::{
    Command, LEVEL, Lineage, Scope, TrimFeed, VersionRecord, Versioning, WriteCondition, format_version,
    rename, sync,
};
use mucura_types::{BucketId, Order};
use proptest::prelude::*;

use crate::rows::put;
use crate::sites::{Mark, SITES, Site, What, World};
use crate::usage::set_default_quota;

#[derive(Clone, Debug)]
enum Step {
    Change {
        site: usize,
        key: u8,
        what: What,
    },
    Ask {
        site: usize,
        of: usize,
        small: bool,
        at_once: bool,
    },
    Deliver {
        which: prop::sample::Index,
        again: bool,
    },
    Lose(prop::sample::Index),
    /// The clock of a site jumps.
    Clock {
        site: usize,
        wall: u64,
    },
    /// A site begins to share the bucket.
    Join,
    /// The last site gives the bucket back.
    Leave,
    Collect {
        site: usize,
    },
    /// The feed outgrew its bound.
    Trim {
        site: usize,
    },
}

/// `renames` is the weight of a rename among the changes.
fn step(renames: u32) -> impl Strategy<Value = Step> {
    let index = any::<prop::sample::Index>;
    let what = prop_oneof![
        6 => Just(What::Put),
        3 => Just(What::Delete),
        3 => index().prop_map(What::DeleteVersion),
        1 => index().prop_map(What::Tag),
        1 => index().prop_map(What::Hold),
        renames => (0..3u8).prop_map(What::Rename),
        renames / 3 => Just(What::CountFolders),
    ];
    let pair = (0..SITES, 1..SITES).prop_map(|(site, further)| (site, (site + further) % SITES));
    prop_oneof![
        8 => (0..SITES, 0..3u8, what).prop_map(|(site, key, what)| Step::Change { site, key, what }),
        10 => (pair, any::<bool>(), any::<bool>())
            .prop_map(|((site, of), small, at_once)| Step::Ask { site, of, small, at_once }),
        6 => (index(), prop::bool::weighted(0.3)).prop_map(|(which, again)| Step::Deliver { which, again }),
        1 => index().prop_map(Step::Lose),
        1 => (0..SITES, 0..100_000u64).prop_map(|(site, wall)| Step::Clock { site, wall }),
        1 => Just(Step::Join),
        1 => Just(Step::Leave),
        1 => (0..SITES).prop_map(|site| Step::Collect { site }),
        1 => (0..SITES).prop_map(|site| Step::Trim { site }),
    ]
}

fn step_with_sync_clients() -> impl Strategy<Value = Step> {
    let what = prop_oneof![3 => (0..9u8).prop_map(What::Save), 1 => Just(What::SetMtime), 1 => Just(What::ReplaceMetadata), 2 => Just(What::RenameLoser)];
    prop_oneof![2 => step(3), 1 => (0..SITES, 0..2u8, what).prop_map(|(site, key, what)| Step::Change { site, key, what })]
}

fn play(mut world: World, steps: &[Step]) {
    let mut mail: Vec<(usize, Command)> = Vec::new();
    for step in steps {
        match *step {
            Step::Change { site, key, what } => world.change(site, key, what),
            Step::Ask { site, of, small, at_once } => {
                let answers = world.exchange(site, of, if small { 1 } else { 100_000 });
                for answer in answers {
                    if at_once { world.deliver(site, answer) } else { mail.push((site, answer)) }
                }
            }
            Step::Deliver { which, again } if !mail.is_empty() => {
                let place = which.index(mail.len());
                let (to, message) = if again { mail[place].clone() } else { mail.swap_remove(place) };
                world.deliver(to, message);
            }
            Step::Lose(which) if !mail.is_empty() => {
                drop(mail.swap_remove(which.index(mail.len())));
            }
            Step::Deliver { .. } | Step::Lose(_) => {}
            Step::Clock { site, wall } => world.sites[site].wall = wall,
            Step::Join => world.share(),
            Step::Leave => world.leave(),
            Step::Collect { site } => world.sites[site].collect(),
            Step::Trim { site } => {
                let trim = Command::from(TrimFeed { scope: Scope::Bucket(world.bucket), through: u64::MAX });
                world.sites[site].one(trim).unwrap();
            }
        }
    }
    while world.sharing < SITES {
        world.share();
    }
    world.heal();
    let expected: BTreeSet<Mark> = world.added.difference(&world.removed).cloned().collect();
    // An older site neither keeps the lineage of a version nor passes it on.
    let has_older =
        world.sites.iter().any(|site| format_version(&site.rows).unwrap() < rename::FORMAT_VERSION);
    let comparable = |site: &Site| {
        let mut versions = without_late_tags(site.versions(world.bucket));
        versions.iter_mut().filter(|_| has_older).for_each(|(.., it)| it.lineage = Lineage::default());
        // Each site records the keys that a version has had there.
        for (.., version) in &mut versions {
            version.lineage = version.lineage.clone().with_former_keys(Vec::new());
        }
        versions
    };
    let first = comparable(&world.sites[0]);
    for site in &world.sites {
        assert_eq!(site.marks(world.bucket), expected, "site {}", site.id);
        assert_eq!(comparable(site), first, "site {}", site.id);
    }
    world.sites.iter().for_each(|site| check_leftovers(site, world.bucket));
}

/// Leaves out the tags of versions that were locked or brought up. If such a version was deleted at one site meanwhile,
/// it comes back there with the tags that another site knew.
fn without_late_tags(mut versions: Vec<(Bytes, Order, VersionRecord)>) -> Vec<(Bytes, Order, VersionRecord)> {
    for (_, order, record) in &mut versions {
        let renewed =
            record.merge.as_mut().filter(|state| !state.dots.iter().any(|(dot, _)| dot == Dot::of(*order)));
        if let Some(state) = renewed {
            state.tags = *order;
            record.attributes.tags.clear();
        }
    }
    versions
}

/// When all sites have all changes, nothing is left that they kept for each other.
fn check_leftovers(site: &Site, bucket: BucketId) {
    let of_bucket = |table: u8| {
        let prefix = [&[table][..], &bucket.0.to_be_bytes()].concat();
        site.rows.keys().filter(|key| key.starts_with(&prefix)).count()
    };
    assert_eq!(of_bucket(0x06), 0, "the feed of site {}", site.id);
    assert_eq!(of_bucket(0x09), 0, "the early removals of site {}", site.id);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(3000)) })]

    #[test]
    fn sites_hold_just_what_nobody_removed_who_had_seen_it(
        kind in 0..4,
        formats in prop::array::uniform3(prop::sample::select(&[1, 2, LEVEL, LEVEL][..])),
        steps in proptest::collection::vec(step(0), 0..60),
    ) {
        let (versioning, locks) = match kind {
            0 => (Versioning::Never, false),
            1 => (Versioning::Suspended, false),
            2 => (Versioning::Enabled, false),
            _ => (Versioning::Enabled, true),
        };
        play(World::at_formats(versioning, locks, formats), &steps);
    }

    /// Format version 7 is that of release 0.11, to which a rename is a deletion and a write.
    #[test]
    fn renames_meet_edits_deletions_locks_and_each_other_and_lose_nothing(
        (versioning, locks) in prop::sample::select(&[
            (Versioning::Never, false),
            (Versioning::Suspended, false),
            (Versioning::Enabled, false),
            (Versioning::Enabled, true),
        ][..]),
        last_format in prop::sample::select(&[7, rename::FORMAT_VERSION, LEVEL][..]),
        steps in proptest::collection::vec(step(9), 0..60),
    ) {
        let formats = [LEVEL, LEVEL, last_format];
        play(World::at_formats(versioning, locks, formats), &steps);
    }

    #[test]
    fn new_dates_and_renamed_losers_meet_all_other_changes_and_lose_nothing(
        versioning in prop::sample::select(&[Versioning::Never, Versioning::Suspended, Versioning::Enabled][..]),
        last_format in prop::sample::select(&[7, rename::FORMAT_VERSION, sync::FORMAT_VERSION, LEVEL][..]),
        steps in proptest::collection::vec(step_with_sync_clients(), 0..60),
    ) {
        let mut world = World::at_formats(versioning, false, [LEVEL, LEVEL, last_format]);
        world.share();
        world.heal();
        play(world, &steps);
    }

    /// Every object has one byte. `deliver` fails if a change from another site is rejected for a quota.
    #[test]
    fn sites_with_quotas_count_exactly_and_converge(
        versioning in prop::sample::select(&[Versioning::Never, Versioning::Suspended, Versioning::Enabled][..]),
        limits in [prop::option::of(1..7u64), prop::option::of(1..7u64)],
        last_format in prop::sample::select(&[4, 5, LEVEL][..]),
        steps in proptest::collection::vec(step(0), 0..60),
    ) {
        let mut world = World::at_formats(versioning, false, [LEVEL, LEVEL, last_format]);
        for (site, bytes) in world.sites.iter_mut().zip(limits) {
            site.quota = Quota { bytes, objects: bytes.map(|bytes| bytes + 1), buckets: None };
            site.one(set_default_quota(&site.rows, site.id, Class::Bucket, site.quota)).unwrap();
        }
        play(world, &steps);
    }
}

#[test]
fn a_change_costs_a_small_row_if_other_sites_follow_it_and_none_else() {
    let mut world = World::new(Versioning::Never, false);
    let name = b"experiment/2026/run-0001.h5";
    let feed_bytes = |world: &mut World| {
        let before = world.sites[0].rows.clone();
        world.sites[0].one(put(world.bucket, name, 1, WriteCondition::default())).unwrap();
        let new = world.sites[0].rows.iter().filter(|(key, _)| key[0] == 0x06 && !before.contains_key(*key));
        new.map(|(key, value)| key.len() + value.len()).sum::<usize>()
    };
    assert_eq!(feed_bytes(&mut world), 0);
    world.share();
    let bytes = feed_bytes(&mut world);
    assert!((1..=80).contains(&bytes), "{bytes} bytes");
}
