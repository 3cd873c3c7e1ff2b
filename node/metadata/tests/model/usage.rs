//! Usage counters, quotas and the trash in random histories that include the upgrade to format version 5.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_metadata::accounts::{EntryId, Kind, Value, site_subject};

use mucura_metadata::usage::{
    self, Amount, Class, Measure, Quota, Usage, bucket_usage, oldest_trash, owner_usage, owner_usages,
    recount,
};
use mucura_metadata::{
    AbortUpload, AccountStep, Body, BucketChange, ChangeAccounts, ChunkRecord, Command, CompleteUpload,
    CountUsage, CreateBucket, CreateUpload, DeleteBucket, ETag, EmptyTrash, Envelope, ForgetGarbage, Garbage,
    GarbageClass, LEVEL, NewBucket, NodeRecord, OpenSession, Ownership, PutEntry, PutObject, PutPart,
    Rejection, Reply, ReportNode, RestoreOver, Software, StartHold, UploadQuery, Versioning, Written,
    all_trash, bucket, buckets_from, chunks_from, current_version, format_version, list_uploads, nodes,
    parts_of_upload, site, site_clock, versions_from,
};
use mucura_types::{
    BodySums, BucketId, NodeId, Profile, SessionId, SiteId, TableId, Timestamp, UserId, WriteId,
};
use proptest::prelude::*;
use proptest::sample::Index;

use crate::agreement::all_garbage;
use crate::history::new_site;
use crate::rows::{Node, Rows, SITE, change_bucket, delete, delete_version, plain_put};

pub const NAMES: [&str; 3] = ["first", "second", "third"];

/// Checks that every finished counter equals a recount, that no other one is too high, and that the counter of each
/// owner is the sum over the buckets. `known` must include removed buckets, whose trash is still charged.
pub fn check_counters(rows: &Rows, known: impl IntoIterator<Item = BucketId>) {
    let mut sums: BTreeMap<UserId, Usage> = BTreeMap::new();
    for id in known {
        let Some(counter) = bucket_usage(rows, id).unwrap() else { continue };
        let found = recount(rows, id).unwrap();
        if counter.is_complete() {
            assert_eq!(counter.usage, found, "{id:?}");
            let indexed =
                oldest_trash(rows, id, Timestamp(0)..Timestamp(u64::MAX), None, usize::MAX).unwrap();
            assert_eq!(indexed.len() as u64, found.trash.objects, "the index of the trash of {id:?}");
        }
        assert_eq!(counter.usage.minus(found), Usage::default(), "{id:?}");
        let sum = sums.entry(counter.owner).or_default();
        *sum = sum.plus(counter.usage);
    }
    sums.retain(|_, sum| *sum != Usage::default());
    assert_eq!(BTreeMap::from_iter(owner_usages(rows, UserId(0), usize::MAX).unwrap()), sums);
}

/// The command that sets the default quota of all users or of all buckets.
pub fn set_default_quota(rows: &Rows, own: SiteId, class: Class, quota: Quota) -> Command {
    let id = EntryId::new(own, site_subject(own), Kind::Quota, class.name());
    let put =
        PutEntry { id, value: Some(Value::Quota(quota)), sealed_secret: Bytes::new(), keep_until: None };
    let read_at = site_clock(rows).unwrap().sequence;
    Command::from(ChangeAccounts { read_at, unchanged: Vec::new(), steps: vec![AccountStep::Put(put)] })
}

/// Has all nodes report a release that knows this format version.
pub fn upgrade(rows: &mut Rows, wall: u64, level: u32) {
    for (id, node) in nodes(rows).unwrap() {
        let node = NodeRecord { software: Software { version: "test".into(), level }, ..node };
        rows.one(wall, ReportNode { id, node }).unwrap();
    }
    assert_eq!(format_version(rows).unwrap(), level);
}

#[derive(Clone, Debug)]
pub enum Step {
    Put {
        key: u16,
        size: u32,
    },
    Delete {
        key: u16,
    },
    DeleteVersion {
        key: u16,
        which: Index,
    },
    Versioning(bool),
    Begin {
        key: u16,
    },
    Part {
        upload: Index,
        number: u16,
        size: u32,
    },
    Complete {
        upload: Index,
        parts: usize,
    },
    Abort(Index),
    Restore(Index),
    Expire(Index),
    Collect(Index),
    Limit {
        of_bucket: bool,
        bytes: Option<u64>,
        objects: Option<u64>,
    },
    Give(u64),
    RemoveOrCreate,
    /// Upgrades the site, or counts the next records of the bucket if it was upgraded before.
    Count,
}

/// Steps with the number of the bucket that each is about.
pub fn steps(keys: std::ops::Range<u16>) -> impl Strategy<Value = Vec<(usize, Step)>> {
    let (index, size, key) = (any::<Index>, || 1..1000u32, || keys.clone());
    let step = prop_oneof![
        10 => (key(), size()).prop_map(|(key, size)| Step::Put { key, size }),
        5 => key().prop_map(|key| Step::Delete { key }),
        4 => (key(), index()).prop_map(|(key, which)| Step::DeleteVersion { key, which }),
        2 => any::<bool>().prop_map(Step::Versioning),
        3 => key().prop_map(|key| Step::Begin { key }),
        6 => (index(), 1..4u16, size()).prop_map(|(upload, number, size)| Step::Part { upload, number, size }),
        2 => (index(), 1..4usize).prop_map(|(upload, parts)| Step::Complete { upload, parts }),
        1 => index().prop_map(Step::Abort),
        3 => index().prop_map(Step::Restore),
        2 => index().prop_map(Step::Expire),
        2 => index().prop_map(Step::Collect),
        2 => (any::<bool>(), prop::option::of(0..5000u64), prop::option::of(0..12u64))
            .prop_map(|(of_bucket, bytes, objects)| Step::Limit { of_bucket, bytes, objects }),
        1 => (1..3u64).prop_map(Step::Give),
        1 => Just(Step::RemoveOrCreate),
        3 => Just(Step::Count),
    ];
    prop::collection::vec((prop_oneof![4 => Just(0), 1 => 1..NAMES.len()], step), 1..80)
}

fn key_of(number: u16) -> Bytes {
    format!("{number:04}").into()
}

pub fn pick<T: Clone>(index: Index, items: &[T]) -> Option<T> {
    (!items.is_empty()).then(|| index.get(items).clone())
}

#[derive(Clone)]
pub struct Site {
    pub rows: Rows,
    pub wall: u64,
    /// The key that a step means by a number.
    pub key_of: fn(u16) -> Bytes,
    session: SessionId,
    writes: u64,
    pub buckets: BTreeSet<BucketId>,
    /// The format version to which the site is upgraded.
    pub level: u32,
    /// The default quotas of users and of buckets.
    quotas: [Quota; 2],
    /// When the bytes of each version were last seen as part of a bucket.
    last_seen: BTreeMap<WriteId, u64>,
}

impl Site {
    /// A site at format version 4 with three buckets, of which the first has so many objects.
    pub fn with_objects(count: u16) -> Self {
        let mut rows = new_site(4).0;
        let open = OpenSession { node: NodeId(1), nonce: [0; 16], takes_over: false };
        let Ok(Reply::Session(session)) = rows.one(1, open) else { panic!() };
        let user = |number: u64| AccountStep::CreateUser {
            id: UserId::new(SITE, number),
            name: format!("user{number}"),
            email: String::new(),
        };
        rows.one(
            1,
            ChangeAccounts { read_at: u64::MAX, unchanged: Vec::new(), steps: vec![user(1), user(2)] },
        )
        .unwrap();
        let (buckets, quotas, last_seen) = <_>::default();
        let mut site =
            Self { rows, level: LEVEL, wall: 10, key_of, session, writes: 0, buckets, quotas, last_seen };
        (0..NAMES.len()).for_each(|number| site.take(number, &Step::RemoveOrCreate));
        let first = bucket(&site.rows, NAMES[0]).unwrap().unwrap().id;
        let put = |key| Envelope::repeatable(plain_put(first, &key_of(key), 1, <_>::default()));
        site.rows.run(10, (0..count).map(put).collect());
        site
    }

    fn new_write(&mut self) -> WriteId {
        self.writes += 1;
        WriteId { session: self.session, counter: self.writes }
    }

    fn body(&mut self, len: u32) -> Written {
        let chunk =
            ChunkRecord { start: 0, len, profile: Profile::new(2, 1), table: TableId(1), exceptions: vec![] };
        Written::Chunks {
            write: self.new_write(),
            chunks: vec![chunk],
            epoch: site(&self.rows).unwrap().unwrap().epoch,
        }
    }

    /// The command of a step that is about objects or uploads, if it finds something to act on.
    fn object_command(&mut self, bucket: BucketId, step: &Step) -> Option<Command> {
        let query = UploadQuery { max: usize::MAX, ..UploadQuery::default() };
        let uploads = list_uploads(&self.rows, bucket, &query).unwrap().uploads;
        let key_of = self.key_of;
        let upload = |index| pick(index, &uploads).map(|upload| (upload.key, upload.id));
        Some(match *step {
            Step::Put { key, size } => {
                let plain = plain_put(bucket, &key_of(key), 1, <_>::default());
                PutObject { size: size.into(), body: self.body(size), ..plain }.into()
            }
            Step::Delete { key } => delete(bucket, &key_of(key), <_>::default()),
            Step::DeleteVersion { key, which } => {
                let mut versions = versions_from(&self.rows, bucket, None, usize::MAX).unwrap();
                versions.retain(|listed| listed.key == key_of(key));
                let listed = pick(which, &versions)?;
                delete_version(bucket, &listed.key, listed.version.id(listed.order), false)
            }
            Step::Begin { key } => {
                let (key, upload, owner) = (key_of(key), self.new_write(), UserId(1));
                let attributes = <_>::default();
                CreateUpload { bucket, key, upload, initiator: owner, owner, attributes, checksum: None }
                    .into()
            }
            Step::Part { upload: index, number, size } => {
                let ((key, upload), body, size) = (upload(index)?, self.body(size), size.into());
                let (md5, sums) = ([1; 16], BodySums { crc64nvme: 0, adler32: <_>::default() });
                PutPart { bucket, key, upload, number, size, md5, checksum: None, sums, body, seal: None }
                    .into()
            }
            Step::Complete { upload: index, parts } => {
                let (key, upload) = upload(index)?;
                let stored = parts_of_upload(&self.rows, upload, 0, parts).unwrap();
                let parts = Vec::from_iter(stored.iter().map(|(number, part)| (*number, part.md5)));
                let etag = ETag { md5: [2; 16], parts: u16::try_from(parts.len()).ok() };
                let (checksum, condition) = <_>::default();
                CompleteUpload { bucket, key, upload, parts, etag, checksum, condition, part_bytes_min: 0 }
                    .into()
            }
            Step::Abort(index) => {
                upload(index).map(|(key, upload)| AbortUpload { bucket, key, upload })?.into()
            }
            Step::Restore(index) => {
                let (bucket, place, _) = pick(index, &all_trash(&self.rows, None, usize::MAX).unwrap())?;
                let current =
                    current_version(&self.rows, bucket, &place.key).unwrap().map(|(order, _)| order);
                RestoreOver { bucket, place, current }.into()
            }
            Step::Expire(index) => {
                let (bucket, place, _) = pick(index, &all_trash(&self.rows, None, usize::MAX).unwrap())?;
                EmptyTrash { bucket, places: vec![place] }.into()
            }
            Step::Collect(index) => ForgetGarbage { item: pick(index, &all_garbage(&self.rows))? }.into(),
            _ => return None,
        })
    }

    fn command(&mut self, number: usize, step: &Step) -> Option<Command> {
        let (name, is_upgraded) =
            (NAMES[number].to_owned(), format_version(&self.rows).unwrap() == self.level);
        let Some(bucket) = bucket(&self.rows, &name).unwrap().map(|record| record.id) else {
            let settings =
                NewBucket { ownership: Some(Ownership::BucketOwnerEnforced), ..NewBucket::default() };
            let owner = UserId::new(SITE, 1 + number as u64 / 2);
            return Some(CreateBucket { name, owner, limit: 10, settings }.into());
        };
        Some(match *step {
            Step::Versioning(true) => change_bucket(bucket, BucketChange::Versioning(Versioning::Enabled)),
            Step::Versioning(false) => change_bucket(bucket, BucketChange::Versioning(Versioning::Suspended)),
            Step::Limit { of_bucket, bytes, objects } if is_upgraded => {
                let quota = Quota { bytes, objects, buckets: None };
                self.quotas[usize::from(of_bucket)] = quota;
                set_default_quota(
                    &self.rows,
                    SITE,
                    if of_bucket { Class::Bucket } else { Class::User },
                    quota,
                )
            }
            Step::Give(owner) => {
                let steps = vec![AccountStep::GiveBucket { bucket, owner: UserId::new(SITE, owner) }];
                ChangeAccounts { read_at: u64::MAX, unchanged: Vec::new(), steps }.into()
            }
            Step::RemoveOrCreate => DeleteBucket { name, id: bucket }.into(),
            Step::Count if is_upgraded => CountUsage { bucket }.into(),
            Step::Count => {
                upgrade(&mut self.rows, self.wall, self.level);
                return None;
            }
            _ => return self.object_command(bucket, step),
        })
    }

    pub fn take(&mut self, number: usize, step: &Step) {
        self.wall += 100;
        let Some(command) = self.command(number, step) else { return };
        let written = match &command {
            Command::Object(mucura_metadata::ObjectCommand::RestoreOver(restore)) => Some(restore.bucket),
            _ if matches!(step, Step::Put { .. } | Step::Begin { .. } | Step::Part { .. }) => {
                bucket(&self.rows, NAMES[number]).unwrap().map(|record| record.id)
            }
            _ => None,
        };
        match (self.rows.one(self.wall, command), written) {
            (Ok(_), Some(bucket)) => self.check_limits(bucket),
            (Err(Rejection::QuotaExceeded(excess)), _)
                if matches!(step, Step::Restore(_)) && self.level >= usage::CEILINGS_FORMAT_VERSION =>
            {
                assert!(matches!(excess.measure, Measure::Bytes | Measure::Objects), "{excess}");
            }
            (Err(Rejection::QuotaExceeded(excess)), None) => panic!("{step:?} was rejected: {excess}"),
            _ => {}
        }
        self.buckets
            .extend(buckets_from(&self.rows, "", usize::MAX).unwrap().into_iter().map(|(_, it)| it.id));
        check_counters(&self.rows, self.buckets.iter().copied());
        self.check_grace();
    }

    fn check_limits(&self, bucket: BucketId) {
        let Some(counter) = bucket_usage(&self.rows, bucket).unwrap() else { return };
        let totals = [owner_usage(&self.rows, counter.owner).unwrap().total(), counter.usage.total()];
        for (Amount { bytes, objects }, quota) in totals.into_iter().zip(self.quotas) {
            assert!(quota.bytes.is_none_or(|limit| bytes <= limit), "{bytes} bytes, {quota:?}");
            assert!(quota.objects.is_none_or(|limit| objects <= limit), "{objects} objects, {quota:?}");
        }
    }

    /// The bytes of a version become garbage only with a grace period that begins at its removal or later.
    fn check_grace(&mut self) {
        for (_, record) in buckets_from(&self.rows, "", usize::MAX).unwrap() {
            for listed in versions_from(&self.rows, record.id, None, usize::MAX).unwrap() {
                if let Body::Chunks(write) | Body::Parts(write) = listed.version.body {
                    self.last_seen.insert(write, self.wall);
                }
            }
        }
        for item in all_garbage(&self.rows) {
            if let Garbage::Write(write) | Garbage::Upload(write) = item.garbage
                && let Some(seen) = self.last_seen.get(&write)
            {
                assert!(
                    item.class == GarbageClass::AfterGrace && item.since.timestamp().0 > *seen,
                    "{item:?}"
                );
            }
        }
    }

    /// Finishes the count, and then removes everything. No chunk and no counter may be left.
    pub fn finish(mut self) {
        for number in (0..NAMES.len()).flat_map(|number| [number; 6]) {
            self.take(number, &Step::Count);
        }
        for (name, record) in buckets_from(&self.rows, "", usize::MAX).unwrap() {
            assert!(bucket_usage(&self.rows, record.id).unwrap().unwrap().is_complete());
            let versions = versions_from(&self.rows, record.id, None, usize::MAX).unwrap().into_iter();
            let deletions =
                versions.map(|it| delete_version(record.id, &it.key, it.version.id(it.order), false));
            self.rows.run(self.wall, deletions.map(Envelope::repeatable).collect());
            self.rows.one(self.wall, DeleteBucket { name, id: record.id }).unwrap();
        }
        while let Some(item) = all_garbage(&self.rows).first().copied() {
            self.rows.one(self.wall, ForgetGarbage { item }).unwrap();
        }
        assert_eq!(chunks_from(&self.rows, None, usize::MAX).unwrap(), []);
        assert_eq!(
            self.rows.keys().find(|key| matches!(key[0], 0x4d | 0x4e | 0x80..=0x83 | 0x87 | 0x88)),
            None
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(1500)) })]

    #[test]
    fn counters_are_exact_no_write_passes_a_quota_and_removed_bytes_keep_their_grace(
        steps in steps(0..3),
        level in prop::sample::select(vec![usage::FORMAT_VERSION, usage::CEILINGS_FORMAT_VERSION, LEVEL]),
    ) {
        let mut site = Site { level, ..Site::with_objects(0) };
        steps.iter().for_each(|(bucket, step)| site.take(*bucket, step));
        site.finish();
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(100)) })]

    /// The first step of the count ends at the thousandth record.
    #[test]
    fn the_first_count_is_exact_while_clients_write_around_its_cursor(
        before in steps(996..1002),
        meanwhile in steps(996..1002),
    ) {
        let mut site = Site::with_objects(1010);
        let is_plain = |(_, step): &&(usize, Step)| !matches!(step, Step::Count | Step::Limit { .. });
        before.iter().filter(is_plain).take(20).for_each(|(bucket, step)| site.take(*bucket, step));
        site.take(0, &Step::Count);
        site.take(0, &Step::Count);
        meanwhile.iter().filter(is_plain).take(40).for_each(|(bucket, step)| site.take(*bucket, step));
        site.finish();
    }
}

#[test]
fn a_write_that_just_fits_is_accepted_and_a_full_trash_stops_writes() {
    let mut site = Site::with_objects(0);
    for step in [Step::Count, Step::Count, Step::Limit { of_bucket: false, bytes: Some(1000), objects: None }]
    {
        site.take(0, &step);
    }
    let mut put = |key, size| {
        let command = site.command(0, &Step::Put { key, size }).unwrap();
        site.rows.one(site.wall, command).map(drop).map_err(|rejection| rejection.to_string())
    };
    assert_eq!([put(1, 400), put(2, 600)], [Ok(()), Ok(())]);
    assert!(put(3, 1).unwrap_err().contains("1.00 kB in current objects"));
    // Each overwrite adds 600 bytes to the trash, whose ceiling is 3,000.
    assert!((0..5).all(|_| put(2, 600).is_ok()));
    assert!(put(2, 600).unwrap_err().contains("more than 3 times the quota"));
}

#[test]
fn a_hold_that_begins_after_the_trash_job_has_chosen_a_version_keeps_it() {
    let mut site = Site::with_objects(1);
    upgrade(&mut site.rows, site.wall, LEVEL);
    let bucket = bucket(&site.rows, NAMES[0]).unwrap().unwrap().id;
    site.rows.one(20, delete(bucket, &key_of(0), <_>::default())).unwrap();
    let (_, place, _) = all_trash(&site.rows, None, 1).unwrap().remove(0);

    site.rows.one(30, StartHold).unwrap();
    site.rows.one(40, EmptyTrash { bucket, places: vec![place] }).unwrap();

    assert_eq!(all_trash(&site.rows, None, 1).unwrap().len(), 1);
}
