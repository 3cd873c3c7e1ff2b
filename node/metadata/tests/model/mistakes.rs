//! Deletions by mistake in a bucket that several sites have, and what the sites say after they could not reach each other.

use mucura_metadata::{
    Body, ClosePeer, Command, CountUsage, EmptyTrash, Exchanged, GiveUpBody, HoldChanges, Lag, LinkEnd,
    MissingBody, NoteInStep, Rejection, ReleaseChanges, RenewVersion, Reply, RestoreVersion, ReturnReport,
    Scope, TakeOver, TrashPlace, VersionId, VersionPlace, Versioning, all_trash, conflicts, current_version,
    exchange, lag, last_removed, missing_bodies, missing_bytes, return_reports, scope,
};
use mucura_types::{Order, SiteId, Timestamp};

use crate::rows::{delete, delete_version, put};
use crate::sites::{Site, World, changes_in};

const EVERYTHING: usize = 1 << 20;

fn two(versioning: Versioning) -> World {
    let mut world = World::new(versioning, false);
    world.share();
    world.heal();
    world
}

fn current(site: &Site, world: &World, key: &[u8]) -> Option<Order> {
    current_version(&site.rows, world.bucket, key).unwrap().map(|(order, _)| order)
}

/// What an operator would bring back at a site.
fn restore(world: &mut World, site: usize) -> Vec<Result<Reply, Rejection>> {
    let bucket = world.bucket;
    let found = last_removed(&world.sites[site].rows, bucket, b"", None, usize::MAX).unwrap();
    let restore =
        |(place, _): (TrashPlace, _)| world.sites[site].one(Command::from(RestoreVersion { bucket, place }));
    found.into_iter().map(restore).collect()
}

#[test]
fn what_was_deleted_comes_back_at_all_sites_unless_something_stands_at_its_key() {
    for versioning in [Versioning::Never, Versioning::Suspended, Versioning::Enabled] {
        let mut world = two(versioning);
        let bucket = world.bucket;
        let old = current_version(&world.sites[0].rows, bucket, b"a").unwrap().unwrap().1;
        // The first is overwritten, and nobody wants its old version back.
        world.sites[0].one(put(bucket, b"b", 9, <_>::default())).unwrap();
        let last = current(&world.sites[0], &world, b"b");
        for key in [b"a", b"c"] {
            match versioning {
                Versioning::Enabled => {
                    let order = current(&world.sites[0], &world, key).unwrap();
                    world.sites[0].one(delete_version(bucket, key, VersionId::At(order), false)).unwrap();
                }
                _ => drop(world.sites[0].one(delete(bucket, key, <_>::default())).unwrap()),
            }
        }
        world.heal();
        let restored = restore(&mut world, 1);
        let come_back = restored.iter().filter(|result| result.is_ok()).count();
        assert_eq!(come_back, 2, "{restored:?}");
        world.heal();
        for site in &world.sites[..2] {
            let (_, back) = current_version(&site.rows, bucket, b"a").unwrap().unwrap();
            assert_eq!((back.summary.etag, back.body), (old.summary.etag, old.body.clone()));
            assert!(current(site, &world, b"c").is_some());
            assert_eq!(current(site, &world, b"b"), last);
        }
    }
}

/// Waits no more for the bytes of any version, which these other sites lack, too.
pub fn give_up(site: &mut Site, asked: &[SiteId]) -> Vec<Result<Reply, Rejection>> {
    let missing = missing_bodies(&site.rows, None, usize::MAX).unwrap();
    let give_up = |(bucket, MissingBody { key, order, .. })| {
        let (version, asked) = (VersionPlace { key, order }, asked.to_vec());
        site.one(Command::from(GiveUpBody { bucket, version, asked }))
    };
    missing.into_iter().map(give_up).collect()
}

/// Else the last good copy goes, if the site burns that has the new bytes.
#[test]
fn what_was_replaced_stays_until_the_new_bytes_are_here() {
    let mut world = two(Versioning::Never);
    let bucket = world.bucket;
    let old = current(&world.sites[1], &world, b"a").unwrap();
    world.sites[0].one(put(bucket, b"a", 9, <_>::default())).unwrap();
    for mut command in world.exchange(1, 0, EVERYTHING) {
        if let Some(take) = changes_in(&mut command) {
            let sent = take.changes.versions.iter_mut().filter_map(|sent| sent.version.as_mut());
            sent.for_each(|version| version.body = Body::Elsewhere);
        }
        world.deliver(1, command);
    }
    assert_eq!(missing_bytes(&world.sites[1].rows, bucket).unwrap().unwrap().versions, 1);
    let empty = |world: &mut World| {
        let places = all_trash(&world.sites[1].rows, None, usize::MAX).unwrap();
        let places = places.into_iter().map(|(_, place, _)| place).collect();
        world.sites[1].one(Command::from(EmptyTrash { bucket, places })).unwrap();
        all_trash(&world.sites[1].rows, None, usize::MAX).unwrap()
    };
    let left = empty(&mut world);
    assert_eq!(left.iter().map(|(_, place, _)| place.order).collect::<Vec<_>>(), [old]);
    assert_eq!(
        restore(&mut world, 1),
        [Err(Rejection::PreconditionFailed)],
        "the new bytes are on their way"
    );
    // The site with the new bytes is lost, and the old ones come back.
    let lost = world.sites[0].id;
    world.sites[1].one(Command::from(TakeOver { site: lost })).unwrap();
    world.sites[1].one(Command::from(ClosePeer { site: lost, end: LinkEnd::Lost })).unwrap();
    assert_eq!(give_up(&mut world.sites[1], &[]), [Ok(Reply::Done)]);
    assert_eq!(missing_bytes(&world.sites[1].rows, bucket).unwrap(), None);
    assert_eq!(world.sites[1].versions(bucket).len(), 3);
    let (_, back) = current_version(&world.sites[1].rows, bucket, b"a").unwrap().unwrap();
    assert_ne!(back.body, Body::Elsewhere);
    assert!(empty(&mut world).is_empty());
}

#[test]
fn a_site_that_deletes_a_great_deal_is_held_until_an_operator_has_looked() {
    let mut world = two(Versioning::Never);
    let (bucket, home) = (world.bucket, world.sites[0].id);
    for key in 0..20u8 {
        world.sites[0].one(put(bucket, &[b'k', key], key, <_>::default())).unwrap();
    }
    world.heal();
    let keys = |site: &Site| site.versions(bucket).len();
    assert_eq!(keys(&world.sites[1]), 23);
    world.age_files();
    let limited = |world: &World| {
        let mut found = world.exchange(1, 0, EVERYTHING);
        found.iter_mut().for_each(|command| {
            if let Some(take) = changes_in(command) {
                take.deletions_max = 10;
            }
        });
        found.pop().unwrap()
    };
    for key in 0..20u8 {
        world.sites[0].one(delete(bucket, &[b'k', key], <_>::default())).unwrap();
    }
    let deleted = limited(&world);
    assert_eq!(world.sites[1].one(deleted.clone()), Err(Rejection::TooManyDeletions { emptied: 20 }));
    assert_eq!(keys(&world.sites[1]), 23);
    world.sites[1].one(Command::from(HoldChanges { bucket, from: home })).unwrap();
    let held = |world: &World| scope(&world.sites[1].rows, Scope::Bucket(bucket)).unwrap().brake.held.len();
    assert_eq!(held(&world), 1);
    let until = Timestamp(world.sites[1].wall + 1000);
    world.sites[1].one(Command::from(ReleaseChanges { bucket, until })).unwrap();
    assert_eq!(held(&world), 0);
    assert!(world.sites[1].one(deleted).is_ok());
    assert_eq!(keys(&world.sites[1]), 3);
}

#[test]
fn sites_say_how_far_they_are_behind_and_what_came_after_a_cut() {
    let mut world = two(Versioning::Never);
    let bucket = world.bucket;
    let ids = [world.sites[0].id, world.sites[1].id];
    let behind = |world: &World| lag(&world.sites[0].rows, bucket, ids[1], 100).unwrap();
    let in_step = |world: &mut World| {
        let taken = |at: usize| exchange(&world.sites[at].rows, ids[1 - at]).unwrap().taken;
        let given = [taken(1), taken(0)];
        for at in 0..2 {
            let command = Command::from(NoteInStep { site: ids[1 - at], given: given[at], was_away: true });
            world.sites[at].one(command).unwrap();
        }
    };
    in_step(&mut world);
    assert_eq!(behind(&world), Lag::default());
    let cut = world.sites[0].wall;
    world.sites[0].one(put(bucket, b"a", 1, <_>::default())).unwrap();
    world.sites[0].one(put(bucket, b"new", 2, <_>::default())).unwrap();
    world.sites[1].one(put(bucket, b"a", 3, <_>::default())).unwrap();
    world.sites[1].one(delete(bucket, b"b", <_>::default())).unwrap();
    let since = Some(Timestamp(cut + 1));
    assert_eq!(behind(&world), Lag { changes: 2, bytes: 2, since, is_comparing: false });
    world.sites.iter_mut().for_each(|site| site.wall += 100_000);
    world.heal();
    in_step(&mut world);
    let report = |at: usize| -> ReturnReport { return_reports(&world.sites[at].rows).unwrap()[0] };
    let [first, second] = [report(0), report(1)];
    assert_eq!((first.taken, first.given), (second.given, second.taken));
    assert!(first.until.0 - first.from.0 >= 100_000);
    // The old object `a` goes at both sites, and of the two new ones one is a conflict.
    assert_eq!(first.taken, Exchanged { versions: 1, bytes: 1, removed: 1, conflicts: 1, kept: 0 });
    assert_eq!(first.given, Exchanged { versions: 2, bytes: 2, removed: 0, conflicts: 1, kept: 0 });
    in_step(&mut world);
    assert_eq!(return_reports(&world.sites[0].rows).unwrap().len(), 1, "nothing was cut since");
}

/// Whatever the order in which they came. Operators compare the two.
#[test]
fn a_return_counts_the_conflicts_that_are_listed_afterwards() {
    for versioning in [Versioning::Never, Versioning::Enabled] {
        let mut world = two(versioning);
        let bucket = world.bucket;
        for step in 0..9 {
            let site = &mut world.sites[step % 2];
            site.one(put(bucket, b"a", 1, <_>::default())).unwrap();
            site.wall += 7;
            if step == 5 {
                site.one(delete(bucket, b"a", <_>::default())).unwrap();
            }
        }
        world.heal();
        let listed = conflicts(&world.sites[0].rows, bucket, None, 1000).unwrap().0.len() as u64;
        let counted = |at: usize| {
            let other = world.sites[1 - at].id;
            exchange(&world.sites[at].rows, other).unwrap().taken.conflicts
        };
        assert!(listed > 0);
        assert_eq!([counted(0), counted(1)], [listed; 2], "{versioning:?}");
    }
}

#[test]
fn the_trash_of_a_bucket_goes_with_it() {
    let mut world = two(Versioning::Never);
    for key in [b"a", b"b", b"c"] {
        world.sites[0].one(delete(world.bucket, key, <_>::default())).unwrap();
    }
    world.heal();
    let left = |site: &Site| all_trash(&site.rows, None, usize::MAX).unwrap().len();
    assert_eq!([left(&world.sites[0]), left(&world.sites[1])], [3, 3]);
    world.leave();
    world.heal();
    assert_eq!([left(&world.sites[0]), left(&world.sites[1])], [3, 0]);
}

/// A fault of ours, or of a disk, that a comparison of both sites has found.
#[test]
fn what_one_site_lacks_without_a_reason_comes_back_when_it_is_told_again() {
    let mut world = two(Versioning::Never);
    let (bucket, key) = (world.bucket, bytes::Bytes::from_static(b"a"));
    let order = current(&world.sites[0], &world, b"a").unwrap();
    let row = world.sites[1].rows.keys().find(|row| row[0] == 0x40 && row[9..].starts_with(b"a")).cloned();
    world.sites[1].rows.remove(&row.unwrap());
    // The usage counters are rebuilt, so that they agree with the damaged bucket.
    world.sites[1].rows.retain(|row, _| !matches!(row[0], 0x80 | 0x81));
    world.sites[1].one(CountUsage { bucket }.into()).unwrap();
    world.heal();
    assert_eq!(current(&world.sites[1], &world, b"a"), None);
    world.sites[0].one(Command::from(RenewVersion { bucket, key, order })).unwrap();
    world.heal();
    assert_eq!(current(&world.sites[1], &world, b"a"), Some(order));
}
