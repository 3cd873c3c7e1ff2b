//! A version counts as stored at a site only if that site has it, and a conflict between jobs adds no file.

use bytes::Bytes;
use mucura_metadata::replicas::{ReplicaState, Replicas, buckets_ahead, gap_changes, gaps_for};
use mucura_metadata::sync::conflicts::losers;
use mucura_metadata::{
    Body, NoteGaps, Scope, TakeBody, Versioning, Written, acknowledged, bucket_by_id, missing_bodies,
    version_at,
};
use proptest::prelude::*;

use crate::rows::put;
use crate::sites::{SITES, What, World, changes_in};

fn shared_world() -> World {
    let mut world = World::new(Versioning::Never, false);
    world.share();
    world.share();
    world.heal();
    world
}

/// Delivers the changes without their data, as for large files.
fn pull(world: &mut World, to: usize, from: usize) {
    for mut command in world.exchange(to, from, 1_000_000) {
        let sent = changes_in(&mut command).into_iter().flat_map(|take| &mut take.changes.versions);
        sent.filter_map(|sent| sent.version.as_mut()).for_each(|version| version.body = Body::Elsewhere);
        world.sites[to].one(command).unwrap();
    }
}

/// Fetches one missing body, counted from the last.
fn fetch(world: &mut World, site: usize, from_last: usize) {
    let missing = missing_bodies(&world.sites[site].rows, None, usize::MAX).unwrap();
    if let Some((bucket, it)) = missing.into_iter().nth_back(from_last) {
        let body = Written::Inline(Bytes::from_static(b"x"));
        world.sites[site]
            .one(TakeBody { bucket, key: it.key, order: it.order, part: None, body }.into())
            .unwrap();
    }
}

fn pull_gaps(world: &mut World, to: usize, from: usize) {
    let (own, peer, bucket) = (&world.sites[to], &world.sites[from], world.bucket);
    let complete = [(bucket, acknowledged(&own.rows, Scope::Bucket(bucket), peer.id).unwrap().whole)].into();
    let (page, _) =
        gaps_for(&peer.rows, own.id, None, &buckets_ahead(&own.rows, own.id, peer.id).unwrap()).unwrap();
    let (changes, from) =
        (gap_changes(&own.rows, (own.id, peer.id), (None, page), &complete).unwrap(), peer.id);
    world.sites[to].one(NoteGaps { from, changes }.into()).unwrap();
}

/// For each new version at `site`, whether it counts as stored at `peer`, and whether it is.
fn claims(world: &World, site: usize, peer: usize) -> Vec<(bool, bool)> {
    let (own, peer, bucket) = (&world.sites[site], &world.sites[peer], world.bucket);
    let replicas =
        Replicas::load(&own.rows, own.id, &bucket_by_id(&own.rows, bucket).unwrap().unwrap()).unwrap();
    let mut found = Vec::new();
    for (key, order, mut version) in own.versions(bucket).into_iter().filter(|(key, ..)| key.len() > 1) {
        version.body = Body::Elsewhere;
        let is_claimed =
            replicas.of(&own.rows, &key, order, &version).unwrap().contains(&(peer.id, ReplicaState::Stored));
        let there = version_at(&peer.rows, bucket, &key, order).unwrap();
        found.push((is_claimed, there.is_some_and(|it| it.body != Body::Elsewhere)));
    }
    found
}

fn upload(world: &mut World, site: usize, number: usize) {
    let command = put(world.bucket, format!("file{number:04}").as_bytes(), 1, <_>::default());
    world.sites[site].one(command).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_site_never_counts_a_replica_that_is_missing_and_in_the_end_counts_all_others(
        steps in prop::collection::vec((0..6, 0..SITES, 1..SITES), 0..60),
    ) {
        let mut world = shared_world();
        let pairs = || (0..SITES).flat_map(|site| (1..SITES).map(move |step| (site, (site + step) % SITES)));
        for (number, (kind, site, step)) in steps.into_iter().enumerate() {
            match kind {
                0 => upload(&mut world, site, number),
                1 | 2 => pull(&mut world, site, (site + step) % SITES),
                3 => fetch(&mut world, site, step - 1),
                _ => pull_gaps(&mut world, site, (site + step) % SITES),
            }
            prop_assert!(pairs().all(|(site, peer)| !claims(&world, site, peer).contains(&(true, false))));
        }
        (0..2).flat_map(|_| pairs()).for_each(|(site, peer)| pull(&mut world, site, peer));
        pairs().for_each(|(site, peer)| pull_gaps(&mut world, site, peer));
        prop_assert!(pairs().flat_map(|(site, peer)| claims(&world, site, peer)).all(|(claim, truth)| claim == truth));
    }
}

#[test]
fn a_file_behind_more_missing_ones_than_a_report_lists_stays_pending() {
    let mut world = shared_world();
    (0..502).for_each(|number| upload(&mut world, 0, number));
    upload(&mut world, 2, 600);
    [0, 2].into_iter().for_each(|from| pull(&mut world, 1, from));
    // The second and the last file of the first site.
    [501, 1].into_iter().for_each(|from_last| fetch(&mut world, 1, from_last));
    upload(&mut world, 0, 502);
    upload(&mut world, 0, 503);
    pull(&mut world, 1, 0);
    fetch(&mut world, 1, 1);

    pull_gaps(&mut world, 0, 1);

    let stored = Vec::from_iter(claims(&world, 0, 1).into_iter().filter(|claim| *claim != (false, false)));
    assert_eq!(stored, [(true, true), (true, true), (false, true)]);
}

#[test]
fn only_the_site_at_which_a_desktop_has_written_queues_the_loser() {
    for (first, second, queued) in [
        (What::Put, What::Put, [0, 0]),
        (What::Save(8), What::Put, [1, 0]),
        (What::Put, What::Save(9), [0, 1]),
    ] {
        let mut world = shared_world();
        (0..2).for_each(|site| world.change(site, 2, What::Save(7)));
        world.change(0, 2, What::Delete);
        world.change(1, 2, What::Delete);
        world.heal();
        world.change(0, 0, first);
        world.sites[1].wall += 10_000;
        match second {
            What::Put => drop(world.sites[1].one(put(world.bucket, b"a", 5, <_>::default())).unwrap()),
            save => world.change(1, 0, save),
        }
        world.heal();
        let found = [0, 1].map(|site| losers(&world.sites[site].rows, None, 9).unwrap().len());
        assert_eq!(found, queued, "{first:?} and {second:?}");
    }
}
