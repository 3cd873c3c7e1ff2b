//! Passes of lifecycle rules over a small site whose metadata is a map in memory.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use bytes::Bytes;
use mucura_metadata::{
    Attributes, Batch, BucketChange, ChangeBucket, ChangeVersion, ClockReading, Command, CreateBucket,
    CreateUpload, DeleteCondition, DeleteObject, ETag, Envelope, InitSite, Lock, NewBucket, Outcome,
    PutObject, Rejection, Replication, Reply, SiteSeed, UploadQuery, VersionChange, VersionId, Versioning,
    WriteCondition, WritingSites, Written, decode, encode, execute, list_uploads, versions_from,
};
use mucura_types::{Adler32, LegalHold, SessionId, SiteId, Timestamp, WriteId};
use proptest::prelude::*;

use super::*;
use crate::upkeep::lifecycle::place::Progress;

const OWNER: UserId = UserId(1);
/// The length of a day in the rules, in milliseconds.
const DAY: u64 = 1_000_000;
const BEGIN: u64 = 1_800_000_000_000;

/// A site with one bucket whose rules are carried out.
#[derive(Clone)]
struct World {
    rows: BTreeMap<Bytes, Bytes>,
    /// Milliseconds since [`BEGIN`]. Every command takes one.
    now: u64,
    bucket: BucketId,
}

impl World {
    fn new(rules: &str) -> Self {
        let mut world = Self { rows: BTreeMap::new(), now: 0, bucket: BucketId(0) };
        let seed = SiteSeed {
            site: SiteId(2),
            name: "test".into(),
            ca_certificate: String::new(),
            sealed_secrets: Bytes::new(),
            nodes: Vec::new(),
        };
        world.run(InitSite(seed)).unwrap();
        world.bucket = world.create("bucket", rules, NewBucket::default());
        world
    }

    fn versioned(rules: &str) -> Self {
        let mut world = Self::new(rules);
        world.set(Versioning::Enabled);
        world
    }

    fn create(&mut self, name: &str, rules: &str, settings: NewBucket) -> BucketId {
        let create = CreateBucket { name: name.into(), owner: OWNER, limit: 10, settings };
        let Reply::Bucket(bucket) = self.run(create).unwrap() else { panic!() };
        let text = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>");
        let change = BucketChange::Document { document: BucketDocument::Lifecycle, text: Some(text.into()) };
        self.run(ChangeBucket { bucket, change }).unwrap();
        bucket
    }

    fn set(&mut self, versioning: Versioning) {
        let change = BucketChange::Versioning(versioning);
        self.run(ChangeBucket { bucket: self.bucket, change }).unwrap();
    }

    fn run(&mut self, command: impl Into<Command>) -> Outcome {
        self.now += 1;
        let commands = vec![Envelope::repeatable(command)];
        let mut done = execute(
            &Batch { clock: ClockReading::agreed(Timestamp(BEGIN + self.now)), commands },
            &self.rows,
        )
        .unwrap();
        for (key, value) in done.writes {
            match value {
                Some(value) => self.rows.insert(key, value),
                None => self.rows.remove(&key),
            };
        }
        done.replies.remove(0)
    }

    fn put(&mut self, key: &str) -> Order {
        self.put_with(key, 3, Attributes::default())
    }

    fn put_with(&mut self, key: &str, size: u64, attributes: Attributes) -> Order {
        let put = PutObject {
            bucket: self.bucket,
            key: Bytes::copy_from_slice(key.as_bytes()),
            owner: OWNER,
            size,
            etag: ETag { md5: [3; 16], parts: None },
            checksum: None,
            adler32: Adler32::default(),
            attributes,
            body: Written::Inline(Bytes::new()),
            seal: None,
            condition: WriteCondition::default(),
        };
        match self.run(put).unwrap() {
            Reply::Stored { order, .. } => order,
            other => panic!("{other:?}"),
        }
    }

    fn delete(&mut self, key: &str, version: Option<VersionId>) -> Outcome {
        let key = Bytes::copy_from_slice(key.as_bytes());
        let (bucket, condition) = (self.bucket, DeleteCondition::default());
        self.run(DeleteObject { bucket, key, version, by: OWNER, bypass: true, condition })
    }

    fn tag(&mut self, key: &str, order: Order, value: &str) {
        let change = ChangeVersion {
            bucket: self.bucket,
            key: Bytes::copy_from_slice(key.as_bytes()),
            version: Some(VersionId::At(order)),
            at: None,
            change: VersionChange::Tags(vec![("a".into(), value.into())]),
        };
        self.run(change).unwrap();
    }

    fn upload(&mut self, key: &str, counter: u64) -> WriteId {
        let upload = WriteId { session: SessionId(1), counter };
        let key = Bytes::copy_from_slice(key.as_bytes());
        let (bucket, attributes) = (self.bucket, Attributes::default());
        let create =
            CreateUpload { bucket, key, upload, initiator: OWNER, owner: OWNER, attributes, checksum: None };
        self.run(create).unwrap();
        upload
    }

    fn look(&self, rows: usize) -> Look {
        let day = DayLength::Shortened(NonZeroU64::new(DAY).unwrap());
        Look { now_ms: BEGIN + self.now, day, rows, actions_max: 1000 }
    }

    /// Returns what a pass finds due, without carrying anything out.
    fn found(&self, rows: usize) -> Vec<DueAction> {
        self.found_by(self.look(rows))
    }

    fn found_by(&self, look: Look) -> Vec<DueAction> {
        let (mut place, mut due_actions) = (Some(Place::default()), Vec::new());
        while let Some(at) = place {
            let page = read(&self.rows, at, look).unwrap();
            assert!(page.looked <= look.rows + 1, "{} rows in one go", page.looked);
            due_actions.extend(page.section.into_iter().flat_map(|section| section.due_actions));
            place = page.next;
        }
        due_actions
    }

    /// Carries out a whole pass, as if each page were read by another node: only what can be noted passes
    /// from one to the next.
    fn pass(&mut self, rows: usize) -> Vec<Outcome> {
        self.pass_by(self.look(rows))
    }

    fn pass_by(&mut self, look: Look) -> Vec<Outcome> {
        let (mut place, mut outcomes) = (Some(Place::default()), Vec::new());
        while let Some(at) = place {
            let noted = encode(&Progress::At { begun_ms: 0, looked: 0, expected: None, place: at }, 1);
            let Progress::At { place: at, .. } = decode(&noted).unwrap() else { panic!() };
            let page = read(&self.rows, at, look).unwrap();
            if let Some(section) = page.section {
                for due_action in section.due_actions {
                    outcomes.push(self.run(due_action.command(section.bucket.id, section.bucket.owner)));
                }
            }
            place = page.next;
        }
        outcomes
    }

    fn carry_out(&mut self, due_action: &DueAction) -> Outcome {
        self.run(due_action.command(self.bucket, OWNER))
    }

    /// Returns the key of each version, newest first, and whether it is a delete marker.
    fn left(&self) -> Vec<(String, bool)> {
        self.versions().into_iter().map(|(key, _, version)| (key, version.summary.delete_marker)).collect()
    }

    fn versions(&self) -> Vec<(String, Order, mucura_metadata::VersionRecord)> {
        versions_from(&self.rows, self.bucket, None, usize::MAX)
            .unwrap()
            .into_iter()
            .map(|listed| (String::from_utf8(listed.key.to_vec()).unwrap(), listed.order, listed.version))
            .collect()
    }

    fn keys_left(&self) -> String {
        self.left()
            .into_iter()
            .map(|(key, marker)| if marker { format!("-{key} ") } else { key + " " })
            .collect()
    }
}

/// Returns the place after all rows of a bucket.
fn behind(bucket: &str) -> Place {
    Place { walk: walk::Place::behind(bucket), newer: None }
}

fn rule(id: &str, rest: &str) -> String {
    format!("<Rule><ID>{id}</ID><Status>Enabled</Status>{rest}</Rule>")
}

fn all(actions: &str) -> String {
    rule("r", &format!("<Filter/>{actions}"))
}

const EXPIRE: &str = "<Expiration><Days>1</Days></Expiration>";
const NONCURRENT: &str =
    "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
const KEEP_2: &str = "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions>\
                      <NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";

#[test]
fn objects_expire_when_a_rule_covers_them_and_others_stay() {
    let old = rule("r", &format!("<Filter><Prefix>old/</Prefix></Filter>{EXPIRE}"));
    let big =
        rule("s", &format!("<Filter><ObjectSizeGreaterThan>10</ObjectSizeGreaterThan></Filter>{EXPIRE}"));
    let tagged = "<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>";
    let mut world = World::new(&(old + &big + &rule("t", &format!("{tagged}{EXPIRE}"))));
    for key in ["big", "new/a", "old/a", "old/b", "tagged"] {
        let (size, tags) = match key {
            "big" => (11, Vec::new()),
            "tagged" => (10, vec![("a".to_owned(), "1".to_owned())]),
            _ => (10, vec![("a".to_owned(), "2".to_owned())]),
        };
        world.put_with(key, size, Attributes { tags, ..Attributes::default() });
    }
    assert_eq!(world.found(100), []);
    world.now += DAY;
    world.put("old/b");
    world.pass(2);
    assert_eq!(world.keys_left(), "new/a old/b ");
}

#[test]
fn of_a_bucket_at_several_sites_only_the_home_expires_objects() {
    let mut world = World::new(&all("<Expiration><Days>1</Days></Expiration>"));
    world.put("a");
    world.now += 3 * DAY;
    for (home, due) in [(SiteId(2), 1), (SiteId(9), 0)] {
        let row = world.rows.get_mut(&b"\x30bucket"[..]).unwrap();
        let sites = {
            let (sites, writes) = (vec![SiteId(2), SiteId(9)], WritingSites::Any);
            Replication { sites, home, epoch: 0, writes, deletions_max: 10_000 }
        };
        let record = BucketRecord { replication: Some(sites), ..decode(row).unwrap() };
        *row = encode(&record, 1).into();
        assert_eq!(world.found(10).len(), due, "home {home:?}");
    }
}

#[test]
fn where_versions_are_kept_an_object_expires_by_a_delete_marker() {
    let mut world = World::versioned(&all(EXPIRE));
    world.put("a");
    world.now += DAY;
    assert_eq!(world.pass(1).len(), 1);
    assert_eq!(world.keys_left(), "-a a ");
    // The old version stays, and so does the delete marker that hides it.
    world.now += 9 * DAY;
    assert_eq!(world.pass(1), []);
    // Once the old version is deleted, the delete marker expires too.
    let first = world.versions()[1].1;
    world.delete("a", Some(VersionId::At(first))).unwrap();
    world.pass(1);
    assert_eq!(world.keys_left(), "");
}

#[test]
fn of_noncurrent_versions_the_newest_are_kept_whatever_the_pages() {
    for rows in 1..9 {
        let mut world = World::versioned(&all(KEEP_2));
        for key in ["a", "b", "b", "b", "b", "b", "b", "c", "c"] {
            world.put(key);
        }
        world.now += DAY;
        world.pass(rows);
        assert_eq!(world.keys_left(), "a b b b c c ", "{rows} rows a page");
    }
}

#[test]
fn newer_versions_that_are_gone_when_a_pass_is_resumed_do_not_count() {
    let mut world = World::versioned(&all(KEEP_2));
    let orders: Vec<Order> = (0..5).map(|_| world.put("k")).collect();
    world.now += DAY;
    let look = world.look(4);
    let page = read(&world.rows, Place::default(), look).unwrap();
    // Of the two versions that are due, the page ends between them.
    assert_eq!(page.section.unwrap().due_actions.len(), 1);
    for order in &orders[1..4] {
        world.delete("k", Some(VersionId::At(*order))).unwrap();
    }
    let page = read(&world.rows, page.next.clone().unwrap(), look).unwrap();
    assert_eq!(page.section.unwrap().due_actions, []);
}

#[test]
fn what_follows_a_key_that_is_gone_when_a_pass_is_resumed_is_current() {
    let mut world = World::versioned(&all(NONCURRENT));
    let orders: Vec<Order> = (0..3).map(|_| world.put("k")).collect();
    world.now += DAY;
    let look = world.look(1);
    let page = read(&world.rows, Place::default(), look).unwrap();
    world.delete("k", Some(VersionId::At(orders[2]))).unwrap();
    let page = read(&world.rows, page.next.unwrap(), look).unwrap();
    assert_eq!(page.section.unwrap().due_actions, []);
}

#[test]
fn age_is_counted_from_what_is_left_when_a_pass_is_resumed() {
    let mut world = World::versioned(&all(NONCURRENT));
    world.put("k");
    let second = world.put("k");
    world.now += DAY;
    let look = world.look(1);
    let page = read(&world.rows, Place::default(), look).unwrap();
    world.delete("k", Some(VersionId::At(second))).unwrap();
    world.put("k");
    let page = read(&world.rows, page.next.unwrap(), look).unwrap();
    assert_eq!(page.section.unwrap().due_actions, []);
}

/// Versions of the key are deleted between two pages of the pass.
#[test]
fn all_old_versions_of_a_key_go_in_one_pass_however_many_it_keeps() {
    let mut world = World::versioned(&all(KEEP_2));
    for _ in 0..30 {
        world.put("k");
    }
    world.now += DAY;
    // These are too young to be deleted, and more than `still_walked` reads from the newest on.
    for _ in 0..NEWER_MAX + 10 {
        world.put("k");
    }
    let outcomes = world.pass_by(Look { actions_max: 4, ..world.look(7) });
    assert_eq!(outcomes.len(), 29);
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
    assert_eq!(world.versions().len(), NEWER_MAX + 11);
}

#[test]
fn what_a_page_finds_is_done_before_more_is_looked_for() {
    let mut world = World::versioned(&all(EXPIRE));
    for key in ["a", "b", "c", "d", "e"] {
        world.put(key);
    }
    world.now += DAY;
    let look = Look { actions_max: 2, ..world.look(100) };
    let page = read(&world.rows, Place::default(), look).unwrap();
    let due_actions = page.section.unwrap().due_actions;
    assert_eq!(due_actions.len(), 2);
    for due_action in &due_actions {
        world.carry_out(due_action).unwrap();
    }
    // If the rules are removed now, nothing more is due.
    let mut without = world.clone();
    let change = BucketChange::Document { document: BucketDocument::Lifecycle, text: None };
    without.run(ChangeBucket { bucket: world.bucket, change }).unwrap();
    assert!(read(&without.rows, page.next.clone().unwrap(), look).unwrap().section.is_none());
    let page = read(&world.rows, page.next.unwrap(), look).unwrap();
    let keys: Vec<Bytes> =
        page.section.unwrap().due_actions.into_iter().map(|due_action| due_action.key).collect();
    assert_eq!(keys, [Bytes::from_static(b"d"), Bytes::from_static(b"c")]);
    world.pass_by(look);
    assert_eq!(world.keys_left(), "-a a -b b -c c -d d -e e ");
}

#[test]
fn versions_that_go_in_the_same_pass_do_not_count_as_newer_ones() {
    let tag = rule("t", &format!("<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>{NONCURRENT}"));
    for rows in 1..7 {
        let mut world = World::versioned(&(tag.clone() + &all(KEEP_2)));
        let tagged = || Attributes { tags: vec![("a".into(), "1".into())], ..Attributes::default() };
        world.put("k");
        world.put("k");
        world.put_with("k", 1, tagged());
        world.put_with("k", 1, tagged());
        world.put("k");
        world.now += DAY;
        world.pass(rows);
        assert_eq!(world.keys_left(), "k k k ", "{rows} rows a page");
    }
}

#[test]
fn an_object_that_was_written_anew_survives_what_was_decided_before() {
    for versioning in [None, Some(Versioning::Enabled), Some(Versioning::Suspended)] {
        let mut world = World::new(&all(EXPIRE));
        versioning.into_iter().for_each(|versioning| world.set(versioning));
        world.put("k");
        world.now += DAY;
        let due_actions = world.found(10);
        assert_eq!(due_actions.len(), 1);
        let newer = world.put("k");
        assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
        assert_eq!(world.versions()[0].1, newer);
        assert!(world.versions().iter().all(|(_, _, version)| !version.summary.delete_marker));
    }
}

#[test]
fn a_noncurrent_version_that_became_the_current_one_survives() {
    let mut world = World::versioned(&all(NONCURRENT));
    world.put("k");
    let newer = world.put("k");
    world.now += DAY;
    let due_actions = world.found(10);
    world.delete("k", Some(VersionId::At(newer))).unwrap();
    assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert_eq!(world.keys_left(), "k ");
}

#[test]
fn a_noncurrent_version_whose_age_changed_survives() {
    let mut world = World::versioned(&all(NONCURRENT));
    world.put("k");
    let second = world.put("k");
    world.now += DAY;
    let due_actions = world.found(10);
    assert_eq!(due_actions.len(), 1);
    world.delete("k", Some(VersionId::At(second))).unwrap();
    world.put("k");
    assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert_eq!(world.keys_left(), "k k ");
}

#[test]
fn a_noncurrent_version_survives_if_there_are_fewer_newer_ones_than_a_rule_keeps() {
    for gone in [&[1, 2][..], &[1], &[2]] {
        let mut world = World::versioned(&all(KEEP_2));
        let orders: Vec<Order> = (0..4).map(|_| world.put("k")).collect();
        world.now += DAY;
        let due_actions = world.found(10);
        assert_eq!(due_actions.len(), 1);
        for place in gone {
            world.delete("k", Some(VersionId::At(orders[*place]))).unwrap();
        }
        assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed), "{gone:?}");
    }
}

#[test]
fn newer_ones_that_are_to_go_are_not_those_that_a_rule_keeps() {
    let tag = rule("t", &format!("<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>{NONCURRENT}"));
    let mut world = World::versioned(&(tag + &all(KEEP_2)));
    let tagged = || Attributes { tags: vec![("a".into(), "1".into())], ..Attributes::default() };
    world.put("k");
    world.put("k");
    let kept = world.put("k");
    world.put_with("k", 1, tagged());
    world.put_with("k", 1, tagged());
    world.put("k");
    world.now += DAY;
    let due_actions = world.found(10);
    assert_eq!(due_actions.len(), 3);
    world.delete("k", Some(VersionId::At(kept))).unwrap();
    let done = due_actions.iter().map(|due_action| world.carry_out(due_action).is_ok()).collect::<Vec<_>>();
    assert_eq!(done, [false, true, true]);
}

#[test]
fn what_lost_its_tags_survives() {
    let to = "<Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition>";
    for (actions, count) in [(EXPIRE, 1), (NONCURRENT, 1), (to, 1)] {
        let rules = rule("t", &format!("<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>{actions}"));
        let mut world = World::versioned(&rules);
        let tagged = Attributes { tags: vec![("a".into(), "1".into())], ..Attributes::default() };
        let orders = [world.put_with("k", 1, tagged.clone()), world.put_with("k", 1, tagged)];
        world.now += DAY;
        let due_actions = world.found(10);
        assert_eq!(due_actions.len(), count, "{actions}");
        for order in orders {
            world.tag("k", order, "2");
        }
        assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed), "{actions}");
        assert_eq!(world.keys_left(), "k k ");
        for order in orders {
            world.tag("k", order, "1");
        }
        assert!(world.carry_out(&due_actions[0]).is_ok(), "{actions}");
    }
}

#[test]
fn another_version_that_got_the_id_null_survives() {
    let mut world = World::new(&all(NONCURRENT));
    world.put("k");
    world.set(Versioning::Enabled);
    world.put("k");
    world.now += DAY;
    let due_actions = world.found(10);
    assert!(matches!(due_actions[0].action, Action::ExpireVersion { id: VersionId::Null, .. }));
    world.set(Versioning::Suspended);
    world.put("k");
    world.set(Versioning::Enabled);
    world.put("k");
    assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert_eq!(world.keys_left(), "k k k ");
}

#[test]
fn a_delete_marker_that_hides_something_again_survives() {
    let expired = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
    let mut world = World::versioned(&all(expired));
    let version = world.put("k");
    world.delete("k", None).unwrap();
    assert_eq!(world.found(1), []);
    world.delete("k", Some(VersionId::At(version))).unwrap();
    let due_actions = world.found(1);
    assert_eq!(due_actions.len(), 1);
    world.put("k");
    assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert_eq!(world.keys_left(), "k -k ");
}

#[test]
fn an_object_that_took_the_place_of_a_delete_marker_survives() {
    let mut world = World::new(&all(EXPIRE));
    world.set(Versioning::Suspended);
    world.delete("k", None).unwrap();
    world.now += DAY;
    let due_actions = world.found(1);
    assert!(matches!(due_actions[0].action, Action::RemoveMarker { id: VersionId::Null, .. }));
    world.put("k");
    assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert_eq!(world.keys_left(), "k ");
}

#[test]
fn what_is_locked_stays() {
    let mut world = World::new("<Rule><ID>r</ID></Rule>");
    world.bucket = world.create("locked", &all(NONCURRENT), NewBucket { lock: true, ..NewBucket::default() });
    let lock = Lock { retention: None, legal_hold: Some(LegalHold::On) };
    world.put_with("k", 1, Attributes { lock, ..Attributes::default() });
    world.put("k");
    world.put("k");
    world.now += DAY;
    // The pass does not even try to delete the locked version.
    let outcomes = world.pass(1);
    assert!(outcomes.len() == 1 && outcomes[0].is_ok(), "{outcomes:?}");
    assert_eq!(world.keys_left(), "k k ");
    assert_eq!(world.found(1), []);
}

#[test]
fn versions_move_to_their_class_once_and_only_from_where_they_were() {
    let to = "<Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition>";
    let mut world = World::new(&all(to));
    world.put_with("cold", 1, Attributes { storage_class: Some("COLD".into()), ..Attributes::default() });
    world.put("k");
    world.now += DAY;
    let due_actions = world.found(10);
    assert_eq!(due_actions.len(), 1);
    // A new object of the same key is not old enough to be moved.
    let mut anew = world.clone();
    anew.put("k");
    assert_eq!(anew.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert!(world.carry_out(&due_actions[0]).is_ok());
    assert_eq!(world.carry_out(&due_actions[0]), Err(Rejection::PreconditionFailed));
    assert_eq!(world.found(10), []);
    for (_, _, version) in world.versions() {
        assert_eq!(version.summary.storage_class.as_deref(), Some("COLD"));
        assert_eq!(version.attributes.storage_class, None);
    }
}

#[test]
fn uploads_are_aborted_whatever_the_pages() {
    let abort = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
    let rules = rule("r", &format!("<Filter><Prefix>k</Prefix></Filter>{abort}"));
    for rows in 1..6 {
        let mut world = World::new(&rules);
        for (counter, key) in ["a", "k", "k", "k", "ka", "l"].into_iter().enumerate() {
            world.upload(key, counter as u64 + 1);
        }
        world.now += DAY;
        let late = world.upload("k", 9);
        let look = Look { actions_max: 1 + rows % 3, ..world.look(rows) };
        let page = read(&world.rows, behind("a"), Look { rows: 100, ..look }).unwrap();
        assert_eq!(page.section.unwrap().due_actions.len(), look.actions_max);
        world.pass_by(look);
        let query = UploadQuery { max: 100, ..UploadQuery::default() };
        let left = list_uploads(&world.rows, world.bucket, &query).unwrap().uploads;
        let keys: Vec<&[u8]> = left.iter().map(|upload| &upload.key[..]).collect();
        assert_eq!(keys, [b"a", b"k", b"l"], "{rows} rows a page");
        assert_eq!(left[1].id, late);
    }
}

#[test]
fn all_buckets_with_rules_are_found_and_their_rules_are_those_of_now() {
    let mut world = World::new(&all(EXPIRE));
    let first = world.bucket;
    for name in ["a", "b", "c", "x", "y"] {
        world.bucket = world.create(name, &all(EXPIRE), NewBucket::default());
        world.put("k");
        if ["b", "y"].contains(&name) {
            let change = BucketChange::Document { document: BucketDocument::Lifecycle, text: None };
            world.run(ChangeBucket { bucket: world.bucket, change }).unwrap();
        }
    }
    world.bucket = first;
    world.now += DAY;
    for rows in 1..8 {
        assert_eq!(world.found(rows).len(), 3, "{rows} rows a page");
    }
    // Rules that cannot be read delete nothing, and do not stop the pass for other buckets.
    let text = Some(Bytes::from_static(b"<LifecycleConfiguration><Rule>"));
    let change = BucketChange::Document { document: BucketDocument::Lifecycle, text };
    world.run(ChangeBucket { bucket: first, change }).unwrap();
    assert_eq!(world.found(2).len(), 3);
}

#[test]
fn a_bucket_that_was_made_anew_begins_at_its_beginning() {
    let mut world = World::new(&all(EXPIRE));
    world.put("a");
    world.put("b");
    world.now += DAY;
    let within = Within::Versions { id: BucketId(world.bucket.0 + 1), after: None };
    let walk = walk::Place { bucket: "bucket".into(), within };
    let page = read(&world.rows, Place { walk, newer: None }, world.look(10)).unwrap();
    assert!(page.section.is_none());
    assert_eq!(page.next, Some(behind("bucket")));
}

#[derive(Clone, Debug)]
enum Step {
    Put(u8, bool),
    Delete(u8),
    DeleteVersion(usize),
    Set(Versioning),
    Wait(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let versioning = prop_oneof![Just(Versioning::Enabled), Just(Versioning::Suspended)];
    let step = prop_oneof![
        8 => (0..3_u8, any::<bool>()).prop_map(|(key, tagged)| Step::Put(key, tagged)),
        2 => (0..3_u8).prop_map(Step::Delete),
        2 => (0..20_usize).prop_map(Step::DeleteVersion),
        1 => versioning.prop_map(Step::Set),
        2 => (0..DAY).prop_map(Step::Wait),
    ];
    prop::collection::vec(step, 0..40)
}

fn after(rules: &str, steps: &[Step]) -> World {
    let mut world = World::new(rules);
    for step in steps {
        match step {
            Step::Put(key, tagged) => {
                let tags = if *tagged { vec![("a".to_owned(), "1".to_owned())] } else { Vec::new() };
                world.put_with(&key.to_string(), 1, Attributes { tags, ..Attributes::default() });
            }
            Step::Delete(key) => drop(world.delete(&key.to_string(), None)),
            Step::DeleteVersion(number) => {
                if let Some((key, order, version)) = world.versions().get(*number).cloned() {
                    let id = if version.summary.null { VersionId::Null } else { VersionId::At(order) };
                    world.delete(&key, Some(id)).unwrap();
                }
            }
            Step::Set(versioning) => world.set(*versioning),
            Step::Wait(ms) => world.now += ms,
        }
    }
    world
}

/// Whether the rules of the test below allow a version to be deleted, computed from all versions at once.
fn may_go(world: &World, key: &str, at: Order) -> bool {
    let of_key: Vec<_> = world.versions().into_iter().filter(|(of, _, _)| of == key).collect();
    let place = of_key.iter().position(|(_, order, _)| *order == at).unwrap();
    let is_past = |place: usize| BEGIN + world.now >= of_key[place].2.summary.modified.0 + DAY;
    let marker = of_key[place].2.summary.delete_marker;
    match place {
        0 if marker => of_key.len() == 1 && is_past(0),
        0 => is_past(0),
        // A noncurrent version is deleted if two newer noncurrent ones are kept, or if it is tagged.
        _ => {
            let tagged = !of_key[place].2.attributes.tags.is_empty();
            is_past(place - 1) && (place > 2 || tagged)
        }
    }
}

proptest! {
    #[test]
    fn nothing_goes_that_no_rule_covers_and_all_else_does(
        steps in steps(), rows in 1..20_usize, actions_max in 1..9_usize
    ) {
        let tag = rule("t", &format!("<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>{NONCURRENT}"));
        let rules = tag + &all(&(EXPIRE.to_owned() + KEEP_2));
        let mut world = after(&rules, &steps);
        let found = world.found(1000);
        for due_action in &found {
            let key = std::str::from_utf8(&due_action.key).unwrap();
            let at = match due_action.action {
                Action::Expire { at } | Action::RemoveMarker { at, .. } => at,
                Action::ExpireVersion { is, .. } => is.at,
                _ => panic!("{due_action:?}"),
            };
            prop_assert!(may_go(&world, key, at), "{due_action:?}");
        }
        // The result of a pass does not depend on the size of its pages.
        let look = Look { actions_max, ..world.look(rows) };
        let mut whole = world.clone();
        whole.pass(1000);
        for outcome in world.pass_by(look) {
            // While versioning is suspended, the delete marker of an expired object replaces the `null`
            // version. If that was due too, its own action is refused.
            prop_assert!(matches!(outcome, Ok(_) | Err(Rejection::PreconditionFailed)), "{outcome:?}");
        }
        // If the replaced version was the next newer one of another, that one became noncurrent only now, so
        // it stays longer. Then the results differ.
        let last_set = steps.iter().rfind(|step| matches!(step, Step::Set(_)));
        if !matches!(last_set, Some(Step::Set(Versioning::Suspended))) {
            prop_assert_eq!(world.left(), whole.left());
        }
        // An object does not expire a second time.
        let again = world.found_by(look);
        prop_assert!(again.iter().all(|due| !matches!(due.action, Action::Expire { .. })), "{again:?}");
    }
}
