//! Sets sites back to an old state, as operators do with copies of their disks. What other sites know of must come back.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_metadata::{
    AddNode, Body, BucketChange, BucketDocument, ClosePeer, Command, CreateBucket, CreateUser, DeleteKey,
    DeleteUser, DirectoryRange, LEVEL, LinkEnd, LinkPeer, NewBucket, NewKey, NodeRecord, NoteReturned,
    NoteSetBack, OpenSession, RebuildSite, Rejection, Replication, Reply, Scope, SetKeyEnabled, TakeBack,
    TakeOver, TrimFeed, VersionId, Versioning, WritingSites, bucket, bucket_document, current_version,
    directory_of, followed_directory, lost_sites, missing_bytes, recovery, scope, site_clock, user_by_key,
    users, version, was_set_back,
};
use mucura_types::{BucketId, NodeId, StoreId, UserId};
use proptest::prelude::*;

use crate::mistakes::give_up;
use crate::rows::{Rows, change_bucket, delete, delete_version, put, software};
use crate::sites::{Mark, Site, What, World, changes_in};

/// How far a site has come in the changes of another one, as it says when it asks.
fn positions(of: &Site, at: &Site, bucket: BucketId) -> [u64; 2] {
    let directory = followed_directory(&at.rows, of.id).unwrap().map_or(0, |followed| followed.through);
    [directory, scope(&at.rows, Scope::Bucket(bucket)).unwrap().context.last(of.id)]
}

/// Whether a site answers another one: not if it lacks what that one has seen.
pub fn is_ready(site: &Site, to: &Site, bucket: BucketId) -> bool {
    let is_set_back = positions(site, to, bucket).iter().any(|seen| was_set_back(&site.rows, *seen).unwrap());
    !is_set_back && recovery(&site.rows).unwrap().pending.is_empty()
}

fn node(number: u8) -> NodeRecord {
    NodeRecord {
        name: format!("n{number}"),
        mesh: "127.0.0.1:1".into(),
        s3: String::new(),
        admin: String::new(),
        sites: String::new(),
        store: Some(StoreId([number; 16])),
        key: None,
        software: software(LEVEL),
    }
}

impl Site {
    /// Its nodes start, which is when they open their sessions.
    fn start(&mut self, number: u8) {
        self.one(Command::from(AddNode { node: node(number) })).unwrap();
        let nonce = u128::from(self.wall).to_be_bytes();
        self.one(Command::from(OpenSession { node: NodeId(u64::from(number)), nonce, takes_over: true }))
            .unwrap();
    }

    /// Sets the site back, by copies of its nodes' disks or by a copy of its metadata alone.
    fn set_back(&mut self, rows: &Rows, is_rebuilt: bool) {
        self.rows = rows.clone();
        match is_rebuilt {
            false => self.start(1),
            true => {
                self.one(Command::from(RebuildSite { id: NodeId(9), node: node(9) })).unwrap();
                self.start(9);
            }
        }
    }
}

impl World {
    /// Sites notice that they were set back, and take back what the others know of them.
    pub fn recover(&mut self) {
        for site in 0..self.sites.len() {
            for other in (0..self.sites.len()).filter(|other| *other != site) {
                for seen in positions(&self.sites[site], &self.sites[other], self.bucket) {
                    if was_set_back(&self.sites[site].rows, seen).unwrap() {
                        self.sites[site].one(Command::from(NoteSetBack { seen })).unwrap();
                    }
                }
            }
            for other in (0..self.sites.len()).filter(|other| *other != site) {
                let (from, own) = (self.sites[other].id, self.sites[site].id);
                let mut start = None;
                while recovery(&self.sites[site].rows).unwrap().pending.contains(&from) {
                    let rows = &self.sites[other].rows;
                    let followed = followed_directory(rows, own).unwrap().filter(|of| of.next.is_none());
                    let (items, end) = directory_of(rows, own, start.as_ref(), 100).unwrap();
                    let through = match lost_sites(rows).unwrap().contains_key(&own) {
                        true => u64::MAX,
                        false => followed.map_or(0, |of| of.through),
                    };
                    let range = DirectoryRange { start, end: end.clone() };
                    let take = TakeBack { from, through, items, range };
                    self.sites[site].one(Command::from(take)).unwrap();
                    if end.is_none() {
                        self.sites[other].one(Command::from(NoteReturned { site: own })).unwrap();
                    }
                    start = end;
                }
            }
        }
    }
}

/// Whether a site has heard of a mark, so that it would know if it was removed.
fn knows(site: &Site, bucket: BucketId, mark: &Mark) -> bool {
    let dot = mark.2;
    match dot.site == site.id {
        true => dot.sequence <= site_clock(&site.rows).unwrap().sequence,
        false => scope(&site.rows, Scope::Bucket(bucket)).unwrap().context.covers(dot),
    }
}

fn what() -> impl Strategy<Value = What> {
    prop_oneof![
        5 => Just(What::Put),
        3 => Just(What::Delete),
        2 => any::<prop::sample::Index>().prop_map(What::DeleteVersion),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(600)) })]

    #[test]
    fn what_other_sites_have_survives_if_one_is_set_back(
        is_versioned in any::<bool>(),
        before in proptest::collection::vec((0..3usize, 0..3u8, what(), 0..9usize), 0..12),
        meanwhile in proptest::collection::vec((0..3usize, 0..3u8, what(), 0..9usize), 0..12),
        after in proptest::collection::vec((0..3usize, 0..3u8, what(), 0..9usize), 0..6),
        first_asked in proptest::collection::vec(1..3usize, 0..4),
        are_feeds_short in any::<bool>(),
        is_rebuilt in any::<bool>(),
    ) {
        let mut world = World::new(if is_versioned { Versioning::Enabled } else { Versioning::Never }, false);
        world.share();
        world.share();
        world.heal();
        let play = |world: &mut World, steps: &[(usize, u8, What, usize)]| {
            for &(site, key, what, pair) in steps {
                world.change(site, key, what);
                // Some of the sites hear of some changes at once.
                let (to, of) = (pair / 3, pair % 3);
                if to != of {
                    for command in world.exchange(to, of, 1000) {
                        world.deliver(to, command);
                    }
                }
            }
        };
        play(&mut world, &before);
        let (old, removed_before) = (world.sites[0].rows.clone(), world.removed.clone());
        play(&mut world, &meanwhile);
        world.sites[0].wall += 1_000_000;
        world.sites[0].set_back(&old, is_rebuilt);
        // The site may ask before it is asked. But until all have asked once, it tells nobody anything.
        let scope = Scope::Bucket(world.bucket);
        for other in world.sites[1..].iter_mut().filter(|_| are_feeds_short) {
            other.one(Command::from(TrimFeed { scope, through: u64::MAX })).unwrap();
        }
        for other in first_asked {
            for command in world.exchange(0, other, 1000) {
                world.deliver(0, command);
            }
        }
        world.recover();
        let bucket = world.bucket;
        let marks = |site: usize| world.sites[site].marks(bucket);
        let (back, others) = (marks(0), marks(1).intersection(&marks(2)).cloned().collect::<BTreeSet<Mark>>());
        let mut unknown = Site::new(2);
        unknown.rows.clone_from(&old);
        let kept: BTreeSet<Mark> = others
            .into_iter()
            .filter(|mark| !removed_before.contains(mark))
            .filter(|mark| back.contains(mark) || !knows(&unknown, bucket, mark))
            .collect();
        world.removed.clear();
        play(&mut world, &after);
        world.heal();
        let all = world.sites[0].marks(bucket);
        for site in &world.sites {
            prop_assert_eq!(&site.marks(bucket), &all, "site {}", site.id);
        }
        let lost: Vec<&Mark> = kept.iter().filter(|mark| !all.contains(mark) && !world.removed.contains(mark)).collect();
        prop_assert!(lost.is_empty(), "{lost:?}");
        let new: Vec<&Mark> = world.added.iter().filter(|mark| mark.2.sequence > 1_000_000).collect();
        prop_assert!(new.iter().all(|mark| all.contains(mark) || world.removed.contains(mark)), "{new:?}");
    }
}

/// The site that made the object was set back before it had sent the bytes.
#[test]
fn an_object_whose_bytes_no_site_has_makes_room_for_the_one_before() {
    let mut world = World::new(Versioning::Never, false);
    world.share();
    world.heal();
    let (bucket, old) = (world.bucket, world.sites[1].rows.clone());
    let current = |site: &Site| current_version(&site.rows, bucket, b"a").unwrap().unwrap().1;
    let first = current(&world.sites[0]);
    world.sites[1].one(put(bucket, b"a", 9, <_>::default())).unwrap();
    for mut command in world.exchange(0, 1, usize::MAX) {
        if let Some(take) = changes_in(&mut command) {
            let sent = take.changes.versions.iter_mut().filter_map(|sent| sent.version.as_mut());
            sent.for_each(|version| version.body = Body::Elsewhere);
        }
        world.deliver(0, command);
    }
    world.sites[1].wall += 1_000_000;
    world.sites[1].set_back(&old, false);
    world.recover();
    world.heal();
    assert!(world.sites[..2].iter().all(|site| current(site).body == Body::Elsewhere));
    // Two sites would else bring the old one back twice.
    let (home, ids) = ("site2".to_owned(), [world.sites[0].id, world.sites[1].id]);
    assert_eq!(give_up(&mut world.sites[1], &ids), [Err(Rejection::DecidedElsewhere { home })]);
    assert_eq!(give_up(&mut world.sites[0], &[]), [Err(Rejection::OutOfTurn)], "the other may have them");
    assert_eq!(give_up(&mut world.sites[0], &ids), [Ok(Reply::Done)]);
    world.heal();
    for site in &world.sites[..2] {
        assert_eq!(
            (current(site).summary.etag, current(site).body),
            (first.summary.etag, first.body.clone())
        );
        assert_eq!(missing_bytes(&site.rows, bucket).unwrap(), None);
        assert_eq!(site.versions(bucket).len(), 3);
    }
}

/// Its clock was ahead before, and is right again.
#[test]
fn a_site_whose_clock_stands_before_what_it_lost_notices_by_what_others_know() {
    let mut world = World::new(Versioning::Never, false);
    world.share();
    world.heal();
    let (bucket, old) = (world.bucket, world.sites[0].rows.clone());
    world.sites[0].wall += 1_000_000;
    world.sites[0].start(1);
    world.sites[0].one(put(bucket, b"new", 1, <_>::default())).unwrap();
    world.heal();
    let all = world.sites[1].marks(bucket);
    world.sites[0].wall -= 900_000;
    world.sites[0].set_back(&old, false);
    world.heal();
    assert_eq!([world.sites[0].marks(bucket), world.sites[1].marks(bucket)], [all.clone(), all]);
    // No site comes so far. Its own numbers would end if it believed that.
    assert_eq!(world.sites[0].one(Command::from(NoteSetBack { seen: u64::MAX })), Err(Rejection::OutOfTurn));
}

/// Users, keys and buckets that were made since, and what was taken away since.
#[test]
fn a_site_that_was_set_back_gets_its_users_and_buckets_back() {
    let mut world = World::new(Versioning::Never, false);
    world.share();
    world.heal();
    let home = world.sites[0].id;
    let user = |number: u64| UserId::new(home, number);
    let create = |number: u64| {
        let key = NewKey { access_key: format!("KEY{number}"), sealed_secret: Bytes::new() };
        Command::from(CreateUser {
            id: user(number),
            name: format!("user{number}"),
            email: String::new(),
            key,
        })
    };
    world.sites[0].one(create(1)).unwrap();
    world.sites[0].one(create(2)).unwrap();
    let policy = |bucket, text: &'static str| {
        let text = Some(Bytes::from_static(text.as_bytes()));
        change_bucket(bucket, BucketChange::Document { document: BucketDocument::Policy, text })
    };
    let shared = world.bucket;
    world.sites[0].one(policy(shared, "old")).unwrap();
    world.heal();
    let old = world.sites[0].rows.clone();
    // A key is disabled, a user goes, another one comes, and makes a bucket.
    world.sites[0].one(Command::from(SetKeyEnabled { access_key: "KEY1".into(), enabled: false })).unwrap();
    world.sites[0].one(Command::from(DeleteUser { user: user(2) })).unwrap();
    world.sites[0].one(create(3)).unwrap();
    world.sites[0].one(policy(shared, "new")).unwrap();
    let settings = NewBucket::default();
    let make = Command::from(CreateBucket { name: "late".into(), owner: user(3), limit: 10, settings });
    let Ok(Reply::Bucket(late)) = world.sites[0].one(make) else { panic!() };
    let (sites, writes) = (vec![home, world.sites[1].id], WritingSites::Any);
    let replication = Replication { sites, home, epoch: 0, writes, deletions_max: 100 };
    world.sites[0].one(change_bucket(late, BucketChange::Replication(replication))).unwrap();
    world.heal();
    world.sites[0].wall += 1_000_000;
    world.sites[0].set_back(&old, false);
    // This was done before the site noticed anything, and counts.
    world.sites[0].one(Command::from(DeleteKey { access_key: "KEY1".into() })).unwrap();
    world.heal();
    for site in &world.sites[..2] {
        let names: Vec<String> = users(&site.rows).unwrap().into_values().map(|user| user.name).collect();
        assert_eq!(names, ["user1", "user3"], "site {}", site.id);
        assert!(user_by_key(&site.rows, "KEY1").unwrap().is_none());
        assert!(user_by_key(&site.rows, "KEY3").unwrap().is_some());
        assert_eq!(bucket(&site.rows, "late").unwrap().unwrap().id, late);
        let text = bucket_document(&site.rows, shared, BucketDocument::Policy).unwrap();
        assert_eq!(text, Some(Bytes::from_static(b"new")));
    }
    // No number is given twice.
    let make = Command::from(CreateBucket {
        name: "next".into(),
        owner: user(3),
        limit: 10,
        settings: <_>::default(),
    });
    assert!(matches!(world.sites[0].one(make), Ok(Reply::Bucket(next)) if next != late));
}

#[test]
fn a_site_that_was_taken_for_lost_comes_back_with_what_it_had_written() {
    let mut world = World::new(Versioning::Never, false);
    world.share();
    world.heal();
    let (bucket, [lost, left]) = (world.bucket, [0, 1].map(|site: usize| world.sites[site].id));
    let key = NewKey { access_key: "KEY".into(), sealed_secret: Bytes::new() };
    let anna = CreateUser { id: UserId::new(lost, 1), name: "anna".into(), email: String::new(), key };
    world.sites[0].one(Command::from(anna)).unwrap();
    let text = Some(Bytes::from_static(b"deny"));
    let policy = BucketChange::Document { document: BucketDocument::Policy, text };
    world.sites[0].one(change_bucket(bucket, policy)).unwrap();
    world.heal();
    world.sites[0].one(put(bucket, b"late", 7, <_>::default())).unwrap();
    world.sites[1].one(Command::from(TakeOver { site: lost })).unwrap();
    world.sites[1].one(Command::from(ClosePeer { site: lost, end: LinkEnd::Lost })).unwrap();
    world.sites[1].one(delete(bucket, b"a", <_>::default())).unwrap();
    world.sites[1].one(Command::from(SetKeyEnabled { access_key: "KEY".into(), enabled: false })).unwrap();
    // It is invited, and told that its users were managed meanwhile.
    world.sites[1].link(lost);
    let peer =
        mucura_metadata::PeerRecord { name: "site3".into(), ca_certificates: Vec::new(), nodes: Vec::new() };
    let link = Command::from(LinkPeer { site: left, peer, invitation: None, managed_this: true });
    world.sites[0].one(link).unwrap();
    world.recover();
    let policy = bucket_document(&world.sites[0].rows, bucket, BucketDocument::Policy).unwrap();
    assert!(policy.is_some(), "the other site does not share the bucket, and knows nothing of its settings");
    let share = Replication {
        sites: vec![lost, left],
        home: left,
        epoch: 0,
        writes: WritingSites::Any,
        deletions_max: 9,
    };
    world.sites[1].one(change_bucket(bucket, BucketChange::Replication(share))).unwrap();
    world.heal();
    for site in &world.sites[..2] {
        assert!(!user_by_key(&site.rows, "KEY").unwrap().unwrap().enabled, "site {}", site.id);
        assert!(current_version(&site.rows, bucket, b"late").unwrap().is_some(), "site {}", site.id);
        assert!(current_version(&site.rows, bucket, b"a").unwrap().is_none(), "site {}", site.id);
    }
}

/// The site that was set back learns by one comparison that the newer of two versions `null` is gone, and that the older
/// one, which is the object now, has changed.
#[test]
fn the_next_version_becomes_null_though_the_same_comparison_changes_it() {
    let mut world = World::new(Versioning::Never, false);
    world.share();
    world.share();
    world.heal();
    let hear = |world: &mut World, to: usize, of: usize| {
        for command in world.exchange(to, of, usize::MAX) {
            world.deliver(to, command);
        }
    };
    world.change(1, 2, What::Put);
    world.sites[2].wall += 1000;
    world.change(2, 2, What::Put);
    hear(&mut world, 0, 2);
    hear(&mut world, 2, 1);
    let old = world.sites[0].rows.clone();
    world.change(0, 2, What::Put);
    hear(&mut world, 2, 0);
    world.sites[2].one(delete_version(world.bucket, b"c", VersionId::Null, false)).unwrap();
    hear(&mut world, 0, 2);
    world.change(0, 0, What::Put);
    hear(&mut world, 1, 0);
    world.sites[0].wall += 1_000_000;
    world.sites[0].set_back(&old, false);
    for other in [1, 1, 2] {
        hear(&mut world, 0, other);
    }
    let (_, version) = version(&world.sites[0].rows, world.bucket, b"c", VersionId::Null).unwrap().unwrap();
    assert_eq!(version.merge.map(|state| state.is_conflict), Some(false));
}
