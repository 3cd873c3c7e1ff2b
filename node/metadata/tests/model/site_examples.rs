//! The smallest histories of several sites in which rules lose something that look right.

use bytes::Bytes;
use mucura_metadata::{
    Acknowledged, Body, BucketChange, BucketDocument, ChangeVersion, ClosePeer, Command, DeleteBucket,
    DeleteCondition, Envelope, LinkEnd, ObjectCommand, Rejection, Replication, Reply, Scope, TakeOver,
    TrimFeed, VersionChange, VersionId, Versioning, WriteCondition, WritingSites, Written, acknowledged,
    bucket_document, conflicts, current_version, is_handed_over, lag, overlong_feeds,
};
use mucura_types::{LegalHold, Order};

use crate::rows::{change_bucket, delete, delete_version, put};
use crate::sites::{World, changes_in};

const KEY: &[u8] = b"a";
const EVERYTHING: usize = 1 << 20;

/// Three sites that share a bucket, in which the key has one object.
fn three(versioning: Versioning, locks: bool) -> World {
    let mut world = World::new(versioning, locks);
    world.share();
    world.share();
    world.heal();
    world
}

impl World {
    fn put(&mut self, site: usize) -> Order {
        let (bucket, tag) = (self.bucket, u8::try_from(site).unwrap());
        match self.sites[site].one(put(bucket, KEY, tag, WriteCondition::default())) {
            Ok(Reply::Stored { order, .. }) => order,
            other => panic!("{other:?}"),
        }
    }

    fn delete(&mut self, site: usize) {
        let bucket = self.bucket;
        self.sites[site].one(delete(bucket, KEY, <_>::default())).unwrap();
    }

    fn delete_version(&mut self, site: usize, order: Order) -> Result<Reply, Rejection> {
        let bucket = self.bucket;
        self.sites[site].one(delete_version(bucket, KEY, VersionId::At(order), false))
    }

    fn set(&mut self, site: usize, order: Order, change: VersionChange) {
        let (bucket, version) = (self.bucket, Some(VersionId::At(order)));
        let change = ChangeVersion { bucket, key: Bytes::from_static(KEY), version, at: None, change };
        self.sites[site].one(Command::from(change)).unwrap();
    }

    /// `to` takes all that is new at `of`.
    fn pull(&mut self, to: usize, of: usize) {
        for _ in 0..2 {
            for command in self.exchange(to, of, EVERYTHING) {
                self.deliver(to, command);
            }
        }
    }

    fn current(&self, site: usize) -> Option<Order> {
        let found = current_version(&self.sites[site].rows, self.bucket, KEY).unwrap();
        found.map(|(order, _)| order)
    }

    fn orders(&self, site: usize) -> Vec<Order> {
        let all = self.sites[site].versions(self.bucket);
        all.into_iter().filter(|(key, ..)| key == KEY).map(|(_, order, _)| order).collect()
    }

    /// After healing, this is what clients of every site get that has the bucket.
    fn check_current(&mut self, expected: Option<Order>) {
        self.heal();
        for site in 0..self.sharing {
            assert_eq!(self.current(site), expected, "site {site}");
        }
    }
}

#[test]
fn a_removal_may_come_before_what_it_removes() {
    let mut world = three(Versioning::Never, false);
    world.put(1);
    world.pull(0, 1);
    let last = world.put(0);
    world.pull(2, 0);
    world.pull(2, 1);
    assert_eq!(world.orders(2), [last], "the third site has it from the second, who has not heard");
    world.check_current(Some(last));
}

#[test]
fn an_upload_beats_a_deletion_that_had_not_seen_it() {
    for versioning in [Versioning::Never, Versioning::Suspended, Versioning::Enabled] {
        let mut world = three(versioning, false);
        let new = world.put(0);
        world.sites[1].wall = 9_000_000;
        world.delete(1);
        world.check_current(Some(new));
    }
}

#[test]
fn both_of_two_uploads_stay_and_the_next_write_or_deletion_ends_both() {
    let mut world = three(Versioning::Never, false);
    let uploads = [world.put(0), world.put(1)];
    world.heal();
    let mut found = world.orders(2);
    found.sort();
    assert_eq!(found, {
        let mut all = uploads;
        all.sort();
        all
    });
    world.delete(2);
    world.check_current(None);
    assert!(world.orders(0).is_empty(), "no older upload comes up after a deletion");
    world.put(0);
    world.put(1);
    world.heal();
    let last = world.put(2);
    world.check_current(Some(last));
    assert_eq!(world.orders(0), [last]);
}

#[test]
fn whoever_writes_last_in_sight_of_the_others_is_newest_whatever_the_clocks_say() {
    let mut world = three(Versioning::Enabled, false);
    world.sites[0].wall = 9_000_000_000;
    world.put(0);
    world.heal();
    let last = world.put(1);
    world.check_current(Some(last));
}

#[test]
fn who_deletes_what_another_site_has_deleted_leaves_one_version_null() {
    let mut world = three(Versioning::Enabled, false);
    world.put(0);
    world.heal();
    world.delete(2);
    world.heal();
    let suspend = change_bucket(world.bucket, BucketChange::Versioning(Versioning::Suspended));
    world.sites[0].one(suspend).unwrap();
    // These markers sort below that of the third site, which is for the same version.
    world.delete(0);
    world.delete(0);
    world.heal();
    let versions = world.sites[0].versions(world.bucket);
    let nulls = versions.iter().filter(|(key, _, version)| key == KEY && version.summary.null);
    assert_eq!(nulls.count(), 1);
    for site in &world.sites {
        assert_eq!(site.versions(world.bucket), versions, "site {}", site.id);
    }
}

#[test]
fn a_hold_beats_a_deletion_that_had_not_seen_it() {
    let mut world = three(Versioning::Enabled, true);
    let version = world.put(0);
    world.heal();
    world.set(0, version, VersionChange::LegalHold(LegalHold::On));
    world.delete_version(1, version).unwrap();
    world.check_current(Some(version));
    assert_eq!(world.delete_version(2, version), Err(Rejection::Locked));
}

#[test]
fn a_version_that_an_undeletion_brought_up_is_not_removed_by_whoever_had_not_seen_that() {
    let mut world = three(Versioning::Enabled, false);
    let [old, new] = [world.put(0), world.put(0)];
    world.heal();
    // One site goes back to the old version, while a rule at another removes what is not current.
    world.delete_version(1, new).unwrap();
    world.delete_version(2, old).unwrap();
    world.check_current(Some(old));
}

#[test]
fn what_was_always_there_is_never_missing() {
    let mut world = three(Versioning::Never, false);
    world.put(0);
    world.put(0);
    // The first of the two changes comes alone.
    for command in world.exchange(1, 0, 1) {
        world.deliver(1, command);
        assert!(world.current(1).is_some());
    }
}

#[test]
fn the_tags_that_were_set_last_stay() {
    let mut world = three(Versioning::Enabled, false);
    let version = world.put(0);
    world.heal();
    let tags = |value: &str| VersionChange::Tags(vec![("t".into(), value.into())]);
    world.sites[0].wall = 9_000_000_000;
    world.set(0, version, tags("first"));
    world.heal();
    world.set(1, version, tags("last"));
    world.heal();
    for site in &world.sites {
        let (_, record) = current_version(&site.rows, world.bucket, KEY).unwrap().unwrap();
        assert_eq!(record.attributes.tags, [("t".to_owned(), "last".to_owned())]);
    }
}

#[test]
fn a_bucket_that_was_not_shared_for_a_while_is_compared_anew() {
    // Later format versions keep a detached copy, which copies.rs tests.
    let mut world = World::at_formats(Versioning::Never, false, [1; 3]);
    world.share();
    world.share();
    world.heal();
    let old = world.put(0);
    world.heal();
    world.unshare();
    world.pull(2, 0);
    let bucket = world.bucket;
    assert_eq!(world.sites[2].one(put(bucket, KEY, 1, <_>::default())), Err(Rejection::NoSuchBucket));
    world.share();
    world.pull(2, 0);
    let early = world.sites[2].one(put(bucket, KEY, 1, <_>::default()));
    assert_eq!(early, Err(Rejection::NoSuchBucket), "it would go with what the site had, and still removes");
    world.check_current(Some(old));
    world.unshare();
    let new = world.put(0);
    world.heal();
    assert_eq!(world.orders(2), []);
    world.share();
    world.check_current(Some(new));
}

/// The feed still has what came before that time, and nothing of what was done in it.
#[test]
fn a_site_that_did_not_hear_that_a_bucket_was_not_shared_compares_it_too() {
    let mut world = three(Versioning::Enabled, false);
    world.put(0);
    world.pull(1, 0);
    world.unshare();
    world.unshare();
    let last = world.put(0);
    world.share();
    world.pull(0, 1);
    world.check_current(Some(last));
}

/// What it wrote before is not there yet, and others would take that for deleted.
#[test]
fn a_site_that_has_a_bucket_again_says_what_is_gone_only_once_it_has_compared_it() {
    let mut world = three(Versioning::Enabled, false);
    let old = world.put(2);
    world.leave();
    world.pull(2, 0);
    world.sites[2].collect();
    world.share();
    let directory = world.exchange(2, 0, EVERYTHING).remove(0);
    world.deliver(2, directory);
    world.put(2);
    let scope = Scope::Bucket(world.bucket);
    world.sites[2].one(Command::from(TrimFeed { scope, through: u64::MAX })).unwrap();
    world.pull(0, 2);
    assert!(world.orders(0).contains(&old));
    world.heal();
    assert!(world.orders(2).contains(&old));
}

#[test]
fn a_version_that_the_writer_of_the_newer_one_had_not_seen_is_a_conflict() {
    for versioning in [Versioning::Never, Versioning::Enabled] {
        let mut world = three(versioning, false);
        let found = |world: &World, site: usize| {
            let (found, next) = conflicts(&world.sites[site].rows, world.bucket, None, 1000).unwrap();
            assert_eq!(next, None);
            let one_by_one = {
                let (mut all, mut start) = (Vec::new(), None);
                loop {
                    let rows = &world.sites[site].rows;
                    let (found, next) = conflicts(rows, world.bucket, start.as_ref(), 1).unwrap();
                    all.extend(found);
                    start = next;
                    if start.is_none() {
                        break all;
                    }
                }
            };
            assert_eq!(found, one_by_one);
            found.into_iter().map(|conflict| conflict.place.order).collect::<Vec<_>>()
        };
        world.put(0);
        world.put(0);
        world.heal();
        assert_eq!(found(&world, 0), []);
        // The first is the older one, as its site has seen as much.
        let mut written = [world.put(0), world.put(1)];
        written.sort();
        world.heal();
        for site in 0..3 {
            assert_eq!(found(&world, site), [written[0]], "site {site}");
        }
        // Who writes now has seen both.
        world.put(2);
        world.heal();
        let left = if versioning == Versioning::Never { vec![] } else { vec![written[0]] };
        assert_eq!(found(&world, 0), left);
    }
}

/// Else the only copy of what is older than the sharing would go with the old home.
#[test]
fn a_site_that_has_not_compared_a_bucket_does_not_count_as_having_all() {
    let mut world = World::new(Versioning::Enabled, false);
    world.share();
    let has_all = |world: &World| is_handed_over(&world.sites[0].rows, world.bucket, 0).unwrap();
    assert!(!has_all(&world));
    let directory = world.exchange(1, 0, EVERYTHING).remove(0);
    world.deliver(1, directory);
    world.pull(0, 1);
    assert!(!has_all(&world));
    world.heal();
    assert!(has_all(&world));
}

#[test]
fn what_was_copied_before_a_site_was_lost_can_be_shared_again() {
    let mut world = World::new(Versioning::Enabled, false);
    world.share();
    let [lost, left, new] = [0, 1, 2].map(|site: usize| world.sites[site].id);
    for _ in 0..2 {
        for command in world.exchange(1, 0, 1) {
            world.deliver(1, command);
        }
    }
    let bucket = world.bucket;
    let copied = world.sites[1].versions(bucket).len();
    assert!((1..3).contains(&copied), "the copy is under way");
    world.sites[1].one(Command::from(TakeOver { site: lost })).unwrap();
    world.sites[1].one(Command::from(ClosePeer { site: lost, end: LinkEnd::Lost })).unwrap();
    let (sites, writes) = (vec![left, new], WritingSites::Any);
    let share = Replication { sites, home: left, epoch: 0, writes, deletions_max: 100 };
    world.sites[1].one(change_bucket(bucket, BucketChange::Replication(share))).unwrap();
    world.pull(2, 1);
    assert_eq!(world.sites[2].versions(bucket).len(), copied);
    world.put(2);
    world.pull(1, 2);
    assert_eq!(world.orders(1), world.orders(2));
}

/// The site that has the bytes may be deleting that version, too.
#[test]
fn a_version_without_bytes_does_not_outlive_its_deletion_elsewhere() {
    let mut world = three(Versioning::Enabled, false);
    let [first, second] = [world.put(0), world.put(0)];
    for mut command in world.exchange(1, 0, EVERYTHING) {
        if let Some(take) = changes_in(&mut command) {
            let sent = take.changes.versions.iter_mut().filter_map(|sent| sent.version.as_mut());
            sent.for_each(|version| version.body = Body::Elsewhere);
        }
        world.deliver(1, command);
    }
    world.delete_version(1, second).unwrap();
    world.delete_version(0, first).unwrap();
    world.heal();
    assert!(!world.orders(0).contains(&first) && !world.orders(1).contains(&first));
}

/// One that does not fit the log would be asked for again and again.
#[test]
fn an_answer_is_about_as_long_as_was_asked_for() {
    const ROOM: usize = 50_000;
    let mut world = three(Versioning::Enabled, false);
    let bucket = world.bucket;
    for key in 0..100u8 {
        // What stands at a key goes along with each removal.
        let first = put(bucket, &[key], 1, <_>::default());
        let Ok(Reply::Stored { order, .. }) = world.sites[0].one(first) else { panic!() };
        let Command::Object(ObjectCommand::PutObject(mut second)) = put(bucket, &[key], 2, <_>::default())
        else {
            panic!()
        };
        (second.size, second.body) = (5000, Written::Inline(vec![2; 5000].into()));
        world.sites[0].one(Command::from(second)).unwrap();
        world.sites[0].one(delete_version(bucket, &[key], VersionId::At(order), false)).unwrap();
    }
    let check = |world: &World| {
        for command in world.exchange(1, 0, ROOM) {
            let bytes = Envelope::repeatable(command).encoded_len();
            assert!((ROOM / 3..ROOM * 5 / 4).contains(&bytes) || bytes < 1000, "{bytes} bytes");
        }
    };
    check(&world);
    let scope = Scope::Bucket(bucket);
    world.sites[0].one(Command::from(TrimFeed { scope, through: u64::MAX })).unwrap();
    check(&world);
    world.heal();
    assert_eq!(world.orders(1), world.orders(0));
}

/// The site that has the bytes may be deleting the version, which the hold would bring back.
#[test]
fn a_version_is_held_only_where_its_bytes_are() {
    let mut world = three(Versioning::Enabled, true);
    let order = world.put(0);
    for mut command in world.exchange(1, 0, EVERYTHING) {
        if let Some(take) = changes_in(&mut command) {
            let sent = take.changes.versions.iter_mut().filter_map(|sent| sent.version.as_mut());
            sent.for_each(|version| version.body = Body::Elsewhere);
        }
        world.deliver(1, command);
    }
    let (bucket, version) = (world.bucket, Some(VersionId::At(order)));
    let change = VersionChange::LegalHold(LegalHold::On);
    let hold = ChangeVersion { bucket, key: Bytes::from_static(KEY), version, at: None, change };
    assert_eq!(world.sites[1].one(Command::from(hold)), Err(Rejection::BytesElsewhere));
}

/// Two sites could else both give the same lock.
#[test]
fn conditions_are_decided_at_the_home_alone() {
    let mut world = three(Versioning::Never, false);
    let absent = WriteCondition { if_none_match: Some(Vec::new()), ..WriteCondition::default() };
    let (bucket, home) = (world.bucket, "site2".to_owned());
    let lock = put(bucket, b"lock", 1, absent);
    let refused = Err(Rejection::DecidedElsewhere { home });
    assert_eq!(world.sites[1].one(lock.clone()), refused);
    assert!(world.sites[0].one(lock).is_ok());
    let tag = DeleteCondition { if_match: Some(Vec::new()), ..DeleteCondition::default() };
    assert_eq!(world.sites[1].one(delete(bucket, b"lock", tag)), refused);
}

/// Whoever changed them just before was told that it is done.
#[test]
fn the_settings_of_a_bucket_move_with_its_home() {
    let mut world = three(Versioning::Never, false);
    let (bucket, sites) = (world.bucket, world.sites.iter().map(|site| site.id).collect::<Vec<_>>());
    let (document, text) = (BucketDocument::Tagging, Some(Bytes::from_static(b"new")));
    let set = BucketChange::Document { document, text: text.clone() };
    world.sites[0].one(change_bucket(bucket, set)).unwrap();
    let moved =
        Replication { home: sites[1], sites, epoch: 0, writes: WritingSites::Any, deletions_max: 100 };
    world.sites[0].one(change_bucket(bucket, BucketChange::Replication(moved))).unwrap();
    world.heal();
    for site in &world.sites {
        assert_eq!(bucket_document(&site.rows, bucket, document).unwrap(), text, "site {}", site.id);
    }
}

/// The line to the others may be cut just then.
#[test]
fn only_the_home_takes_no_writes_while_it_moves() {
    let mut world = three(Versioning::Never, false);
    let (bucket, home) = (world.bucket, world.sites[0].id);
    let sites = world.sites.iter().map(|site| site.id).collect();
    let writes = WritingSites::Moving { writes_anywhere: true };
    let moving = Replication { sites, home, epoch: 0, writes, deletions_max: 100 };
    world.sites[0].one(change_bucket(bucket, BucketChange::Replication(moving))).unwrap();
    world.heal();
    let write = put(bucket, b"new", 1, <_>::default());
    assert_eq!(world.sites[0].one(write.clone()), Err(Rejection::BucketMoves));
    assert!(world.sites[1].one(write).is_ok());
    let absent = WriteCondition { if_none_match: Some(Vec::new()), ..WriteCondition::default() };
    assert_eq!(world.sites[1].one(put(bucket, b"lock", 1, absent)), Err(Rejection::BucketMoves));
    // Settings that change now might not come to the next home.
    let set = BucketChange::Document { document: BucketDocument::Tagging, text: Some(Bytes::new()) };
    assert_eq!(world.sites[0].one(change_bucket(bucket, set)), Err(Rejection::BucketMoves));
}

#[test]
fn a_bucket_that_is_written_elsewhere_is_not_deleted_while_it_looks_empty() {
    let mut world = three(Versioning::Never, false);
    world.delete(0);
    for key in [b"b", b"c"] {
        world.sites[0].one(delete(world.bucket, key, <_>::default())).unwrap();
    }
    world.put(1);
    let delete = Command::from(DeleteBucket { name: "data".into(), id: world.bucket });
    assert_eq!(world.sites[0].one(delete), Err(Rejection::WrittenAtSites));
}

#[test]
fn a_feed_keeps_only_the_last_changes_for_a_site_that_is_away() {
    let mut world = three(Versioning::Enabled, false);
    let scope = Scope::Bucket(world.bucket);
    let first = world.put(0);
    for _ in 0..9 {
        world.put(0);
    }
    assert_eq!(overlong_feeds(&world.sites[0].rows, 10).unwrap(), []);
    // Three may stay, so the seventh after the first goes last.
    let through = first.sequence + 6;
    assert_eq!(overlong_feeds(&world.sites[0].rows, 3).unwrap(), [(scope, through)]);
    world.sites[0].one(Command::from(TrimFeed { scope, through })).unwrap();
    assert_eq!(lag(&world.sites[0].rows, world.bucket, world.sites[1].id, 100).unwrap().changes, 3);
    assert_eq!(overlong_feeds(&world.sites[0].rows, 3).unwrap(), []);
    world.heal();
    assert_eq!(world.orders(2), world.orders(0), "it compares the bucket");
}

#[test]
fn a_feed_that_nobody_follows_any_more_is_not_kept() {
    let mut world = three(Versioning::Enabled, false);
    let last = world.put(0);
    world.unshare();
    world.unshare();
    let expected = (Scope::Bucket(world.bucket), last.sequence);
    assert!(overlong_feeds(&world.sites[0].rows, 100).unwrap().contains(&expected));
}

/// Its bytes are gone there, so nobody must count on them.
#[test]
fn what_a_site_had_before_it_was_left_out_does_not_count_when_it_gets_the_bucket_again() {
    let mut world = three(Versioning::Enabled, false);
    world.put(0);
    world.heal();
    let (scope, left_out) = (Scope::Bucket(world.bucket), world.sites[2].id);
    let taken = |world: &World| acknowledged(&world.sites[0].rows, scope, left_out).unwrap();
    assert_ne!(taken(&world), Acknowledged::default());
    world.unshare();
    world.share();
    assert_eq!(taken(&world), Acknowledged::default());
    world.heal();
    assert_ne!(taken(&world), Acknowledged::default());
    // Operators link sites again after one was set back to an old state.
    world.sites[0].link(left_out);
    assert_eq!(taken(&world), Acknowledged::default());
    world.heal();
    world.sites[0].one(Command::from(ClosePeer { site: left_out, end: LinkEnd::Forced })).unwrap();
    assert_eq!(taken(&world), Acknowledged::default());
}

/// The deletion lies before the place that the comparison has reached, so nothing would end what comes from elsewhere.
#[test]
fn whoever_compares_a_bucket_takes_from_one_site_alone() {
    let mut world = three(Versioning::Never, false);
    let bucket = world.bucket;
    world.put(1);
    let late = world.exchange(2, 1, EVERYTHING);
    world.pull(0, 1);
    world.delete(0);
    world.sites[0].one(Command::from(TrimFeed { scope: Scope::Bucket(bucket), through: u64::MAX })).unwrap();
    // The first page has only the first of the keys that are left.
    for command in world.exchange(2, 0, 1) {
        world.deliver(2, command);
    }
    for command in late {
        world.deliver(2, command);
    }
    world.check_current(None);
}
