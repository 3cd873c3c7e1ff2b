//! The limits and the expiry of WebDAV locks and chunked uploads, and folder events between sites.

use bytes::Bytes;
use mucura_metadata::folders::{folder, subfolders};
use mucura_metadata::sync::chunked::{ChunkedUpload, IDLE_UPLOAD_MS, chunked_uploads};
use mucura_metadata::sync::locks::{DavLock, LOCKS_PER_USER_MAX, locks_around};
use mucura_metadata::{
    AbortChunks, CountFolders, CreateUpload, LEVEL, NameChunks, PutDavLock, PutPart, Rejection, Versioning,
    Written, rename, upload,
};
use mucura_types::{BodySums, BucketId, Timestamp, WriteId};

use crate::renames::begin;
use crate::rows::{Node, OWNER, Rows, put, site};
use crate::sites::{World, ask};

fn upgraded() -> (Rows, BucketId) {
    let (rows, bucket, _) = site();
    (rows, bucket)
}

#[test]
fn a_user_holds_a_bounded_number_of_locks_and_expired_ones_do_not_count() {
    let (mut rows, bucket) = upgraded();
    let lock = |path: String, expires| {
        let (owner, expires) = (String::new(), Timestamp(expires));
        let lock = DavLock {
            path,
            token: [0; 16],
            user: OWNER,
            owner,
            is_exclusive: true,
            is_deep: true,
            expires,
            requester: bytes::Bytes::new(),
        };
        PutDavLock { bucket, lock, is_refresh: false }
    };
    for number in 0..LOCKS_PER_USER_MAX {
        rows.one(10, lock(format!("a/{number}"), 1000)).unwrap();
    }
    let around = |rows: &Rows, path| locks_around(rows, bucket, path, Timestamp(10)).unwrap().len();
    assert_eq!(["", "a", "a/1", "a/1/x", "ab"].map(|path| around(&rows, path)), [500, 500, 1, 1, 0]);

    assert_eq!(rows.one(20, lock("b".into(), 5000)), Err(Rejection::TooManyLocks));
    assert_eq!(rows.one(20, lock("a".into(), 5000)), Err(Rejection::Locked));
    rows.one(2000, lock("a".into(), 5000)).unwrap();
    assert_eq!(around(&rows, ""), 1);
}

#[test]
fn a_chunked_upload_is_abandoned_three_days_after_its_last_chunk() {
    let (mut rows, bucket) = upgraded();
    let (key, id) = (Bytes::from_static(b"k"), WriteId::default());
    let chunked = ChunkedUpload { user: OWNER, name: "1".into(), bucket, key: "k".into(), id };
    let attributes = <_>::default();
    rows.one(
        10,
        CreateUpload {
            bucket,
            key: key.clone(),
            upload: id,
            initiator: OWNER,
            owner: OWNER,
            attributes,
            checksum: None,
        },
    )
    .unwrap();
    rows.one(10, NameChunks(chunked.clone())).unwrap();
    let (body, sums) = (Written::Inline(key.clone()), BodySums::default());
    rows.one(
        5000,
        PutPart {
            bucket,
            key,
            upload: id,
            number: 1,
            size: 1,
            md5: [0; 16],
            checksum: None,
            sums,
            body,
            seal: None,
        },
    )
    .unwrap();
    let listed = |rows: &Rows, ms| chunked_uploads(rows, None, 9, Timestamp(IDLE_UPLOAD_MS + ms)).unwrap();

    assert_eq!([4000, 6000].map(|ms| listed(&rows, ms)[0].1), [false, true]);
    rows.one(6000, AbortChunks(chunked)).unwrap();
    assert_eq!((listed(&rows, 0), upload(&rows, bucket, b"k", id).unwrap()), (vec![], None));
}

#[test]
fn a_folder_keeps_its_id_at_another_site_and_an_older_site_keeps_the_old_folders() {
    for max_bytes in [1, 100_000] {
        let formats = [LEVEL, LEVEL, rename::FORMAT_VERSION];
        let mut world = World::at_formats(Versioning::Never, false, formats);
        let bucket = world.bucket;
        world.sites[0].one(put(bucket, b"m/sub/file", 1, <_>::default())).unwrap();
        world.share();
        world.share();
        world.heal();
        for site in &mut world.sites {
            site.one(CountFolders { bucket }.into()).unwrap();
        }
        let id = |world: &World, path: &str| {
            folder(&world.sites[1].rows, bucket, path.as_bytes()).unwrap().unwrap().record.id
        };
        let before = id(&world, "m/sub/");

        for names in [["m/", "k/"], ["k/", "z/"]] {
            let rename = begin(&world.sites[0].rows, bucket, names, 9);
            world.sites[0].one(rename.into()).unwrap();
        }
        let mut sent = Vec::new();
        for _ in 0..6 {
            let changes = ask(&world.sites[1], &world.sites[0], bucket, max_bytes).unwrap();
            world.deliver(1, changes.clone());
            sent.push(changes);
        }
        world.sites[0].one(put(bucket, b"k/sub/new", 1, <_>::default())).unwrap();
        world.heal();
        sent.into_iter().for_each(|repeated| world.deliver(1, repeated));

        // In small messages the files arrive first, so a client may have seen their folder with another id.
        assert_eq!(id(&world, if max_bytes == 1 { "k/sub/" } else { "z/sub/" }), before);
        for (site, expected) in world.sites[1..].iter().zip([&["k/", "z/"][..], &["k/", "m/", "z/"]]) {
            let listed = subfolders(&site.rows, (bucket, b""), None, 9).unwrap().unwrap().visible;
            assert_eq!(Vec::from_iter(listed.into_iter().map(|(path, _)| path)), expected);
        }
    }
}

#[test]
fn a_folder_keeps_its_place_at_a_site_that_wrote_into_it_during_the_rename() {
    let mut world = World::at_formats(Versioning::Never, false, [LEVEL; 3]);
    let bucket = world.bucket;
    world.sites[0].one(put(bucket, b"m/file", 1, <_>::default())).unwrap();
    world.share();
    world.heal();
    world.sites[1].one(CountFolders { bucket }.into()).unwrap();
    let id = |world: &World| folder(&world.sites[1].rows, bucket, b"m/").unwrap().unwrap().record.id;
    let (before, rename) = (id(&world), begin(&world.sites[0].rows, bucket, ["m/", "z/"], 9));

    world.sites[0].one(rename.into()).unwrap();
    world.sites[1].one(put(bucket, b"m/file", 2, <_>::default())).unwrap();
    world.deliver(1, ask(&world.sites[1], &world.sites[0], bucket, 100_000).unwrap());

    assert!(folder(&world.sites[1].rows, bucket, b"z/").unwrap().is_some());
    assert_eq!(id(&world), before);
}
