//! What a rename costs another site. `convergence.rs` has the random histories.

use bytes::Bytes;
use mucura_metadata::{
    Body, Command, LEVEL, PutObject, Rejection, ReplicationCommand, TakeChangesV2, Versioning, WithLineages,
    Written, all_trash, current_version, missing_bytes,
};

use crate::renames::rename_file;
use crate::rows::{delete, plain_put};
use crate::sites::{World, ask};

const DATA: [u8; 1000] = [7; 1000];

/// Two sites that have the files `x` and `y`.
fn world(versioning: Versioning) -> World {
    let mut world = World::at_formats(versioning, false, [LEVEL; 3]);
    for key in [b"x", b"y"] {
        let body = Written::Inline(Bytes::from_static(&DATA));
        let put = PutObject { size: 1000, body, ..plain_put(world.bucket, key, key[0], <_>::default()) };
        world.sites[0].one(put.into()).unwrap();
    }
    world.share();
    world.heal();
    world
}

fn rename(world: &mut World, site: usize, from: &str, to: &str) {
    let rename = rename_file(&world.sites[site].rows, world.bucket, from.as_bytes(), to.as_bytes()).unwrap();
    world.sites[site].one(rename.into()).unwrap();
}

/// Sends the next changes of the first site to the second one, without data and with no deletion allowed.
fn send(world: &mut World, max_bytes: usize) -> Result<usize, Rejection> {
    let Some(Command::Replication(ReplicationCommand::TakeChangesV2(TakeChangesV2(WithLineages(mut take))))) =
        ask(&world.sites[1], &world.sites[0], world.bucket, max_bytes)
    else {
        panic!("the sites compare the bucket");
    };
    take.changes.omit_renamed_data(world.sites[0].id);
    take.deletions_max = 0;
    let sent = &take.changes.versions;
    assert!(
        sent.iter()
            .flat_map(|it| &it.version)
            .all(|it| it.summary.delete_marker || it.body == Body::Elsewhere)
    );
    let count = sent.len();
    world.sites[1].one(TakeChangesV2(WithLineages(take)).into()).map(|_| count)
}

fn content(world: &World, site: usize, key: &str) -> Option<u8> {
    let found = current_version(&world.sites[site].rows, world.bucket, key.as_bytes()).unwrap();
    found
        .filter(|(_, it)| it.body == Body::Inline(Bytes::from_static(&DATA)))
        .map(|(_, it)| it.summary.etag.md5[0])
}

#[test]
fn a_chain_of_renames_crosses_without_data_and_is_no_deletion() {
    for (versioning, max_bytes) in
        [Versioning::Never, Versioning::Enabled].map(|it| [(it, 1), (it, 100_000)]).concat()
    {
        let mut world = world(versioning);
        world.age_files();
        // The new names sort both before and after the old ones.
        for (from, to) in [("x", "m"), ("m", "z"), ("y", "n"), ("n", "k")] {
            rename(&mut world, 0, from, to);
        }
        while send(&mut world, max_bytes).unwrap() > 0 {
            assert_eq!(missing_bytes(&world.sites[1].rows, world.bucket).unwrap(), None);
        }
        assert_eq!(
            ["x", "y", "z", "k"].map(|key| content(&world, 1, key)),
            [None, None, Some(b'x'), Some(b'y')]
        );
        assert_eq!(all_trash(&world.sites[1].rows, None, 1).unwrap(), []);
    }
}

#[test]
fn a_rename_does_not_carry_a_deletion_past_the_brake() {
    let mut world = world(Versioning::Never);
    world.age_files();
    rename(&mut world, 0, "x", "z");
    world.sites[0].one(delete(world.bucket, b"z", <_>::default())).unwrap();
    assert_eq!(send(&mut world, 1), Err(Rejection::TooManyDeletions { emptied: 1 }));
}

#[test]
fn opposite_renames_at_two_sites_keep_both_contents() {
    let mut world = world(Versioning::Never);
    rename(&mut world, 0, "x", "y");
    rename(&mut world, 1, "y", "x");
    world.heal();
    for site in 0..2 {
        assert_eq!(["x", "y"].map(|key| content(&world, site, key)), [Some(b'y'), Some(b'x')]);
    }
}
