//! Folder records against a recount, and what they cost.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::folders::{
    DEPTH_MAX, EMPTY_FOLDER_MS, expired_folders, folder, folders_of, visible_folder,
};
use mucura_metadata::{
    Batch, ClockReading, CountFolders, Envelope, ForgetFolders, ListQuery, ListedObject, Reply, VacatePath,
    VersionRecord, bucket_by_id, execute, list_files,
};
use mucura_types::{BucketId, Timestamp};
use proptest::prelude::*;

use crate::rows::{Counted, Node, Rows, delete, put, site};

type Files = Vec<ListedObject<VersionRecord>>;

/// The files below each folder.
fn listings(rows: &Rows, bucket: BucketId) -> BTreeMap<Bytes, Files> {
    let mut listings: BTreeMap<Bytes, Files> = BTreeMap::new();
    for file in
        list_files(rows, bucket, &ListQuery { max: usize::MAX, ..ListQuery::default() }).unwrap().objects
    {
        let ends = (0..=file.key.len()).filter(|end| *end == 0 || file.key[end - 1] == b'/');
        for end in ends.take(usize::from(DEPTH_MAX) + 1) {
            listings.entry(file.key.slice(..end)).or_default().push(file.clone());
        }
    }
    listings
}

/// Checks that the records equal a recount after a command, and that each folder whose listing changed has a new stamp.
pub fn check_folders(before: &Rows, rows: &Rows, bucket: BucketId) {
    if folder(rows, bucket, b"").unwrap().is_none() || bucket_by_id(rows, bucket).unwrap().is_none() {
        return;
    }
    let (old, new) = (listings(before, bucket), listings(rows, bucket));
    let records = BTreeMap::from_iter(folders_of(rows, bucket, (b"", b""), (usize::MAX, |_| true)).unwrap());
    assert_eq!(new.keys().find(|path| !records.contains_key(*path)), None, "a folder has no record");
    for (path, record) in &records {
        let files = || new.get(path).into_iter().flatten();
        let size = |file: &ListedObject<VersionRecord>| file.summary.summary.size;
        let real_files = files().filter(|file| size(file) > 0 || !file.key.ends_with(b"/"));
        let counted = (files().count() as u64, real_files.count() as u64, files().map(size).sum());
        assert_eq!((record.keys, record.files, record.bytes), counted, "{path:?}");
        let shown = |listings: &BTreeMap<Bytes, Files>| {
            let files = listings.get(path).into_iter().flatten();
            Vec::from_iter(
                files.map(|it| (it.key.clone(), it.summary.summary.etag, it.summary.file(it.order))),
            )
        };
        if let Some(earlier) = folder(before, bucket, path).unwrap().filter(|_| shown(&old) != shown(&new)) {
            assert!(record.stamp > earlier.record.stamp, "{path:?} has changed, and its stamp has not");
        }
    }
    let ids = BTreeMap::from_iter(records.iter().map(|(path, record)| (record.id, path)));
    assert_eq!(ids.len(), records.len(), "two folders have one id: {records:?}");
}

/// A site that can rename, with these keys in its bucket.
pub fn bucket_with<K: AsRef<[u8]>>(keys: impl IntoIterator<Item = K>) -> (Rows, BucketId) {
    let (mut rows, bucket, _) = site();
    let puts = keys.into_iter().map(|key| Envelope::repeatable(put(bucket, key.as_ref(), 1, <_>::default())));
    assert!(rows.run(10, puts.collect()).iter().all(Result::is_ok));
    (rows, bucket)
}

pub fn count_all(rows: &mut Rows, bucket: BucketId) {
    while rows.one(20, CountFolders { bucket }).unwrap() != Reply::Done {}
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(60)) })]

    /// The first step of the count ends at the thousandth key.
    #[test]
    fn the_first_count_is_exact_while_clients_write_around_its_cursor(
        changes in prop::collection::vec((995..1005u32, 0..3u8), 1..20),
    ) {
        let key = |number: u32| format!("{:03}/{number:04}", number / 7);
        let (mut rows, bucket) = bucket_with((0..1010).map(key));
        rows.one(20, CountFolders { bucket }).unwrap();
        prop_assert_eq!(folder(&rows, bucket, b"").unwrap(), None);
        for (number, kind) in changes {
            let command = match kind {
                0 => delete(bucket, key(number).as_bytes(), <_>::default()),
                1 => put(bucket, key(number).as_bytes(), 2, <_>::default()),
                _ => put(bucket, format!("{}/new", key(number)).as_bytes(), 3, <_>::default()),
            };
            rows.one(30, command).unwrap();
        }
        count_all(&mut rows, bucket);
        prop_assert!(folder(&rows, bucket, b"").unwrap().is_some());
        check_folders(&rows, &rows, bucket);
    }
}

#[test]
fn a_write_touches_at_most_17_records_and_a_poll_reads_one() {
    let deep = "a/".repeat(511) + "bb";
    let (mut rows, bucket) = bucket_with(["x"]);
    let cost = |rows: &Rows| {
        let commands = vec![Envelope::repeatable(put(bucket, deep.as_bytes(), 1, <_>::default()))];
        let view = Counted::new(rows);
        let done = execute(&Batch { clock: ClockReading::agreed(Timestamp(30)), commands }, &view).unwrap();
        assert!(done.replies[0].is_ok());
        (view.read.get(), done.writes.iter().filter(|(key, _)| key[0] == 0x87).count())
    };
    let (read_without, written_without) = cost(&rows);
    count_all(&mut rows, bucket);
    let (read, written) = cost(&rows);
    assert_eq!((written_without, written), (0, 17));
    assert!(read <= read_without + 17 + 3, "{read} reads, {read_without} without folder records");

    rows.one(30, put(bucket, deep.as_bytes(), 1, <_>::default())).unwrap();
    for path in ["", &deep[..1022]] {
        let view = Counted::new(&rows);
        assert!(folder(&view, bucket, path.as_bytes()).unwrap().is_some());
        // The second lookup finds that no count is running.
        assert_eq!((view.read.get(), view.seeks.get()), (2, 0));
    }
}

#[test]
fn a_folder_that_was_emptied_stays_for_a_month_and_a_deleted_one_leaves_nothing_behind() {
    let (mut rows, bucket) = bucket_with(["jobs/out/1", "mine/1", "refilled/1"]);
    count_all(&mut rows, bucket);
    let id = |rows: &Rows, path: &str| folder(rows, bucket, path.as_bytes()).unwrap().map(|it| it.record.id);
    let refilled = id(&rows, "refilled/").unwrap();
    for key in ["jobs/out/1", "mine/1", "refilled/1"] {
        rows.one(30, delete(bucket, key.as_bytes(), <_>::default())).unwrap();
    }
    rows.one(40, VacatePath { bucket, path: "mine/".into(), moved_to: None }).unwrap();
    let is_shown = |path: &str| visible_folder(&rows, bucket, path.as_bytes(), None).unwrap().is_some();
    assert!(!is_shown("mine/") && is_shown("jobs/out/"));

    let expired = |rows: &Rows, now| expired_folders(rows, None, 100, Timestamp(now)).unwrap().0;
    assert_eq!(expired(&rows, EMPTY_FOLDER_MS), []);
    let later = EMPTY_FOLDER_MS + 1000;
    let folders = expired(&rows, later);
    assert_eq!(folders.len(), 4);
    rows.one(later, put(bucket, b"refilled/2", 1, <_>::default())).unwrap();
    rows.one(later, ForgetFolders { folders }).unwrap();
    assert_eq!(["jobs/", "jobs/out/", "refilled/"].map(|path| id(&rows, path)), [None, None, Some(refilled)]);
    assert!(id(&rows, "mine/").is_none() && rows.keys().all(|key| key[0] != 0xaf));
}
