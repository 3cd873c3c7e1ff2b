//! What format version 2 adds between sites: copies that outlive their replication, approval, and the record of losses.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::{
    APPROVE_INCOMING, ApproveCopy, Body, BucketChange, BucketDocument, ChangeSetting, ChangeVersion,
    ClosePeer, Command, CopyNote, DetachCopy, LEVEL, LinkEnd, Loss, NoteCopies, RecallVersions, Rejection,
    RemoveCopy, Replication, ReplicationDocument, RestoreOver, Scope, SetReplicationDocument, TakeOver,
    VersionChange, VersionId, Versioning, WritingSites, all_trash, bucket_by_id, bucket_document,
    copy_notes_for, current_version, losses, lost_versions, overlong_feeds, replaced_versions,
};
use mucura_types::{LegalHold, Timestamp};

use crate::mistakes::give_up;
use crate::rows::{change_bucket, delete, delete_version, put};
use crate::sites::{World, ask_for_directory, changes_in};

const EVERYTHING: usize = 1 << 20;
const HOME: usize = 0;
const COPY: usize = 1;

/// Two sites with the keys `a`, `b` and `c`, whose contents are 0, 1 and 2.
fn two(versioning: Versioning, format_version: u32) -> World {
    let mut world = World::at_formats(versioning, false, [format_version; 3]);
    world.share();
    world.heal();
    world
}

fn write(world: &mut World, site: usize, key: &[u8], content: u8) -> Result<(), Rejection> {
    world.sites[site].one(put(world.bucket, key, content, <_>::default())).map(drop)
}

fn content(world: &World, site: usize, key: &[u8]) -> Option<u8> {
    let (_, version) = current_version(&world.sites[site].rows, world.bucket, key).unwrap()?;
    assert_ne!(version.body, Body::Elsewhere, "the key is listed, and cannot be read");
    Some(version.summary.etag.md5[0])
}

fn set_policy(world: &mut World, text: &'static str) {
    let change = BucketChange::Document { document: BucketDocument::Policy, text: Some(text.into()) };
    world.sites[HOME].one(change_bucket(world.bucket, change)).unwrap();
}

fn policy(world: &World, site: usize) -> Option<Bytes> {
    bucket_document(&world.sites[site].rows, world.bucket, BucketDocument::Policy).unwrap()
}

fn is_detached(world: &World) -> Option<bool> {
    bucket_by_id(&world.sites[COPY].rows, world.bucket).unwrap().map(|copy| copy.is_detached())
}

/// The copy gets the changes of the home site, but not the data of their versions.
fn send_without_data(world: &mut World) {
    for mut command in world.exchange(COPY, HOME, EVERYTHING) {
        if let Some(take) = changes_in(&mut command) {
            let sent = take.changes.versions.iter_mut().filter_map(|sent| sent.version.as_mut());
            sent.for_each(|version| version.body = Body::Elsewhere);
        }
        world.deliver(COPY, command);
    }
}

#[test]
fn a_copy_outlives_its_replication_with_its_policy_however_the_changes_are_split() {
    for max_bytes in [1, EVERYTHING] {
        let mut world = two(Versioning::Never, LEVEL);
        set_policy(&mut world, "first");
        world.heal();
        set_policy(&mut world, "second");
        world.unshare();
        for _ in 0..10 {
            let command = ask_for_directory(&world.sites[COPY], &world.sites[HOME], max_bytes);
            world.deliver(COPY, command);
        }
        world.heal();
        assert_eq!((is_detached(&world), content(&world, COPY, b"b")), (Some(true), Some(1)));
        assert_eq!(policy(&world, COPY), Some("first".into()));
        assert_eq!(write(&mut world, COPY, b"b", 9), Err(Rejection::Detached));
    }
}

#[test]
fn a_forced_end_of_the_link_detaches_too() {
    let mut world = two(Versioning::Never, LEVEL);
    let site = world.sites[HOME].id;
    world.sites[COPY].one(ClosePeer { site, end: LinkEnd::Forced }.into()).unwrap();
    world.sites[COPY].collect();
    assert_eq!((is_detached(&world), content(&world, COPY, b"b")), (Some(true), Some(1)));
}

#[test]
fn only_a_detached_copy_without_locks_can_be_removed() {
    let mut world = two(Versioning::Never, LEVEL);
    let bucket = world.bucket;
    let remove = |until| Command::from(RemoveCopy { bucket, locked_until: Timestamp(until) });
    assert_eq!(world.sites[COPY].one(remove(0)), Err(Rejection::NotDetached));
    world.unshare();
    world.heal();
    assert_eq!(world.sites[HOME].one(remove(0)), Err(Rejection::NotDetached));
    assert_eq!(world.sites[COPY].one(remove(1 << 40)), Err(Rejection::Locked));
    world.sites[COPY].one(remove(0)).unwrap();
    world.heal();
    assert_eq!((is_detached(&world), content(&world, HOME, b"b")), (None, Some(1)));
}

#[test]
fn a_legal_hold_that_is_set_after_the_operator_has_counted_the_locks_keeps_a_detached_copy() {
    let mut world = World::new(Versioning::Enabled, true);
    world.share();
    world.heal();
    world.unshare();
    world.heal();
    let bucket = world.bucket;

    for (hold, outcome) in [(LegalHold::On, Err(Rejection::Locked)), (LegalHold::Off, Ok(()))] {
        let change = ChangeVersion {
            bucket,
            key: "b".into(),
            version: None,
            at: None,
            change: VersionChange::LegalHold(hold),
        };
        world.sites[COPY].one(change.into()).unwrap();
        let remove = RemoveCopy { bucket, locked_until: Timestamp(0) };
        assert_eq!(world.sites[COPY].one(remove.into()).map(drop), outcome);
    }
}

#[test]
fn what_a_detached_copy_never_got_is_not_deleted_when_it_is_attached_again() {
    for versioning in [Versioning::Never, Versioning::Suspended, Versioning::Enabled] {
        let mut world = two(versioning, LEVEL);
        write(&mut world, HOME, b"a", 7).unwrap();
        write(&mut world, HOME, b"new", 8).unwrap();
        send_without_data(&mut world);
        world.unshare();
        world.heal();
        assert!(give_up(&mut world.sites[COPY], &[]).iter().all(Result::is_ok));
        assert_eq!((content(&world, COPY, b"a"), content(&world, COPY, b"new")), (Some(0), None));
        world.sites[HOME].one(delete(world.bucket, b"b", <_>::default())).unwrap();
        world.share();
        world.heal();
        for site in [HOME, COPY] {
            let found = [&b"a"[..], b"new", b"b"].map(|key| content(&world, site, key));
            assert_eq!(found, [Some(7), Some(8), None], "{versioning:?}");
        }
        assert_eq!(world.sites[COPY].versions(world.bucket), world.sites[HOME].versions(world.bucket));
    }
}

#[test]
fn a_bucket_waits_for_approval_and_a_refusal_outlasts_a_new_offer() {
    let mut world = World::new(Versioning::Never, false);
    let (bucket, home) = (world.bucket, world.sites[HOME].id);
    let note = |world: &World| copy_notes_for(&world.sites[COPY].rows, home).unwrap().remove(&bucket);
    world.sites[COPY].one(ChangeSetting { name: APPROVE_INCOMING.into(), value: Some(1) }.into()).unwrap();
    set_policy(&mut world, "policy");
    world.share();
    world.heal();
    world.sites[COPY].one(ChangeSetting { name: APPROVE_INCOMING.into(), value: None }.into()).unwrap();
    world.sites[HOME].one(change_bucket(bucket, BucketChange::Ownership(None))).unwrap();
    world.heal();
    assert_eq!((is_detached(&world), note(&world)), (None, Some(CopyNote::Waiting)));
    world.sites[COPY].one(ApproveCopy { bucket }.into()).unwrap();
    world.heal();
    assert_eq!((content(&world, COPY, b"b"), note(&world)), (Some(1), None));
    assert_eq!(policy(&world, COPY), Some("policy".into()));

    world.sites[COPY].one(DetachCopy { bucket }.into()).unwrap();
    write(&mut world, HOME, b"b", 9).unwrap();
    for step in [World::unshare, World::share] {
        step(&mut world);
        world.heal();
    }
    assert_eq!((content(&world, COPY, b"b"), note(&world)), (Some(1), Some(CopyNote::Refused)));
    world.sites[COPY].one(ApproveCopy { bucket }.into()).unwrap();
    world.heal();
    assert_eq!((content(&world, COPY, b"b"), note(&world)), (Some(9), None));
    assert_eq!(world.sites[HOME].one(DetachCopy { bucket }.into()), Err(Rejection::NotIncoming));
}

#[test]
fn the_home_site_keeps_no_changes_for_a_site_that_refuses_them() {
    let mut world = two(Versioning::Never, LEVEL);
    write(&mut world, HOME, b"a", 9).unwrap();
    let (bucket, site) = (world.bucket, world.sites[COPY].id);
    let is_dropped = |world: &World| {
        overlong_feeds(&world.sites[HOME].rows, 100)
            .unwrap()
            .iter()
            .any(|(scope, _)| *scope == Scope::Bucket(bucket))
    };
    assert!(!is_dropped(&world));
    world.sites[HOME]
        .one(NoteCopies { site, notes: BTreeMap::from([(bucket, CopyNote::Refused)]) }.into())
        .unwrap();
    assert!(is_dropped(&world), "the trash waits for the feed, and would never be emptied");
}

/// The home site has overwritten `a` and written `new`, and is declared lost before their data has arrived.
fn lose_home(versioning: Versioning, format_version: u32) -> World {
    let mut world = two(versioning, format_version);
    write(&mut world, HOME, b"a", 7).unwrap();
    write(&mut world, HOME, b"new", 8).unwrap();
    send_without_data(&mut world);
    let site = world.sites[HOME].id;
    world.sites[COPY].one(TakeOver { site }.into()).unwrap();
    world.sites[COPY].one(ClosePeer { site, end: LinkEnd::Lost }.into()).unwrap();
    assert!(give_up(&mut world.sites[COPY], &[]).iter().all(Result::is_ok));
    world
}

#[test]
fn after_a_site_is_lost_each_key_has_its_newest_complete_version_and_the_rest_is_listed() {
    for versioning in [Versioning::Never, Versioning::Suspended, Versioning::Enabled] {
        let mut world = lose_home(versioning, LEVEL);
        assert_eq!((content(&world, COPY, b"a"), content(&world, COPY, b"new")), (Some(0), None));
        let rows = &world.sites[COPY].rows;
        let lost = lost_versions(rows, None, 10).unwrap();
        let lost: Vec<_> = lost.iter().map(|(_, lost)| (&lost.key[..], lost.has_fallback)).collect();
        assert_eq!(lost, [(&b"a"[..], true), (b"new", false)]);
        assert!(matches!(losses(rows).unwrap()[0].loss, Loss::ChangesAfter(_)));

        // If the site comes back after all, it must not take its versions for deleted ones.
        let (bucket, sites) = (world.bucket, vec![world.sites[HOME].id, world.sites[COPY].id]);
        let (site, home) = (sites[HOME], sites[COPY]);
        let again = Replication { sites, home, epoch: 0, writes: WritingSites::Any, deletions_max: 100 };
        let share = change_bucket(bucket, BucketChange::Replication(again));
        assert_eq!(world.sites[COPY].one(share.clone()), Err(Rejection::OutOfTurn));
        world.sites[COPY].one(RecallVersions { bucket, site }.into()).unwrap();
        world.sites[COPY].one(share).unwrap();
        let waiting = world.sites[COPY].versions(bucket).into_iter();
        assert_eq!(waiting.filter(|(.., version)| version.body == Body::Elsewhere).count(), 2);
    }
}

#[test]
fn a_site_records_the_settings_that_a_takeover_replaces() {
    let mut world = two(Versioning::Never, LEVEL);
    set_policy(&mut world, "deny");
    world.sites[HOME]
        .one(change_bucket(world.bucket, BucketChange::Versioning(Versioning::Enabled)))
        .unwrap();
    let site = world.sites[HOME].id;
    world.sites[COPY].one(TakeOver { site }.into()).unwrap();
    world.heal();
    let setting =
        |setting: &str, previous| Loss::Setting { bucket: "data".into(), setting: setting.into(), previous };
    let found: Vec<Loss> =
        losses(&world.sites[HOME].rows).unwrap().into_iter().map(|record| record.loss).collect();
    assert_eq!(found, [setting("versioning", None), setting("policy", Some("deny".into()))]);
    assert_eq!(losses(&world.sites[COPY].rows).unwrap(), []);
}

/// Applies the changes of the home site with a brake at two keys.
fn send_with_brake(world: &mut World) -> Result<(), Rejection> {
    let mut command = world.exchange(COPY, HOME, EVERYTHING).pop().unwrap();
    let Some(take) = changes_in(&mut command) else { panic!() };
    take.deletions_max = 2;
    world.sites[COPY].one(command).map(drop)
}

#[test]
fn overwrites_and_deletions_by_id_count_for_the_brake_and_a_busy_key_counts_once() {
    for versioning in [Versioning::Never, Versioning::Enabled] {
        let mut world = two(versioning, LEVEL);
        world.age_files();
        for (key, order, _) in world.sites[HOME].versions(world.bucket) {
            write(&mut world, HOME, &key, 9).unwrap();
            if versioning == Versioning::Enabled {
                world.sites[HOME]
                    .one(delete_version(world.bucket, &key, VersionId::At(order), false))
                    .unwrap();
            }
        }
        assert_eq!(send_with_brake(&mut world), Err(Rejection::TooManyDeletions { emptied: 3 }));
    }
    let mut world = two(Versioning::Never, LEVEL);
    for content in 10..20 {
        write(&mut world, HOME, b"a", content).unwrap();
        assert_eq!(send_with_brake(&mut world), Ok(()));
    }
}

#[test]
fn deleting_young_files_does_not_count_for_the_brake_unless_they_hide_or_repeat_old_ones() {
    for versioning in [Versioning::Never, Versioning::Enabled] {
        let mut world = two(versioning, LEVEL);
        let (bucket, old) = (world.bucket, world.sites[HOME].versions(world.bucket));
        let delete_all = |world: &mut World, keys: &[Bytes]| {
            world.heal();
            keys.iter()
                .for_each(|key| drop(world.sites[HOME].one(delete(bucket, key, <_>::default())).unwrap()));
            send_with_brake(world)
        };
        world.age_files();
        let temporary = Vec::from_iter((0..9).map(|number| Bytes::from(vec![b't', number])));
        temporary.iter().for_each(|key| write(&mut world, HOME, key, 7).unwrap());
        assert_eq!(delete_all(&mut world, &temporary), Ok(()));

        // These are copies onto themselves. Without versioning they count at once, and otherwise with the deletion.
        old.iter().for_each(|(key, _, it)| write(&mut world, HOME, key, it.summary.etag.md5[0]).unwrap());
        let keys = Vec::from_iter(old.into_iter().map(|(key, ..)| key));
        let counted = send_with_brake(&mut world).and_then(|()| delete_all(&mut world, &keys));
        assert_eq!(counted, Err(Rejection::TooManyDeletions { emptied: 3 }));
    }
}

fn restore_commands(world: &World, since: u64) -> Vec<Command> {
    let (rows, bucket) = (&world.sites[HOME].rows, world.bucket);
    let (found, _) = replaced_versions(rows, bucket, b"", None, Timestamp(since), 100).unwrap();
    found
        .into_iter()
        .map(|found| RestoreOver { bucket, place: found.place, current: found.current }.into())
        .collect()
}

#[test]
fn overwrites_are_undone_to_the_state_at_a_time_and_nothing_is_destroyed_by_that() {
    let mut world = two(Versioning::Never, LEVEL);
    write(&mut world, HOME, b"a", 5).unwrap();
    let since = world.sites[HOME].wall + 1;
    for (key, content) in [(&b"a"[..], 6), (b"a", 7), (b"new", 8), (b"new", 9), (b"c", 9)] {
        write(&mut world, HOME, key, content).unwrap();
    }
    world.sites[HOME].one(delete(world.bucket, b"c", <_>::default())).unwrap();
    let trash = |world: &World| all_trash(&world.sites[HOME].rows, None, 100).unwrap().len();
    let before = trash(&world);
    for command in restore_commands(&world, since) {
        world.sites[HOME].one(command.clone()).unwrap();
        assert!(world.sites[HOME].one(command).is_err());
    }
    assert_eq!((restore_commands(&world, since), trash(&world)), (Vec::new(), before - 1));
    world.heal();
    for site in [HOME, COPY] {
        let found = [&b"a"[..], b"b", b"c", b"new"].map(|key| content(&world, site, key));
        assert_eq!(found, [5, 1, 2, 8].map(Some));
    }
}

/// As the recorded log of format version 1: if this fails, the format has changed.
#[test]
fn the_commands_of_format_version_2_keep_their_bytes_and_their_effects() {
    let mut hash = blake3::Hasher::new();
    let mut run = |world: &mut World, site: usize, command: Command| {
        hash.update(&postcard::to_vec(&command).unwrap());
        world.sites[site].one(command).unwrap();
        hash.update(&postcard::to_vec(&world.sites[site].rows).unwrap());
    };
    let mut world = lose_home(Versioning::Never, 2);
    let (bucket, home, copy) = (world.bucket, world.sites[HOME].id, world.sites[COPY].id);
    run(&mut world, COPY, RecallVersions { bucket, site: home }.into());
    let mut world = two(Versioning::Never, 2);
    write(&mut world, HOME, b"a", 9).unwrap();
    let restore = restore_commands(&world, 0).remove(0);
    run(&mut world, HOME, restore);
    let document = Some(ReplicationDocument { sites: vec![home, copy], text: "<text/>".into() });
    run(&mut world, HOME, SetReplicationDocument { bucket, document }.into());
    run(
        &mut world,
        HOME,
        NoteCopies { site: copy, notes: BTreeMap::from([(bucket, CopyNote::Refused)]) }.into(),
    );
    run(&mut world, COPY, DetachCopy { bucket }.into());
    run(&mut world, COPY, ApproveCopy { bucket }.into());
    run(&mut world, COPY, RemoveCopy { bucket, locked_until: Timestamp(7) }.into());
    assert_eq!(
        hash.finalize().to_hex().as_str(),
        "6a1a56d69f8f39c9d038591ac5e49d296a55c5455f20e0ec6e4cbee118d1978b"
    );
}
