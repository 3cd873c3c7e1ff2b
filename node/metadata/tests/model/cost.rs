//! Counts the rows that listings read: the cost of a page depends on what it lists, not on what lies between.

use mucura_metadata::{
    Batch, BucketChange, ClockReading, CountUsage, DeleteCondition, Envelope, LEVEL, ListQuery, VersionQuery,
    Versioning, WriteCondition, current_version, execute, list_objects, list_versions,
};
use mucura_types::{BucketId, Timestamp};

use crate::rows::{Counted, Node, Rows, change_bucket, delete, put, site, site_at};
use crate::usage::upgrade;

/// A bucket with `versions` versions of each key.
fn bucket_of(keys: &[String], versions: usize) -> (Rows, BucketId) {
    bucket_at(LEVEL, keys, versions)
}

/// The site is upgraded last, because a million writes are much faster without usage counters.
fn bucket_at(format_version: u32, keys: &[String], versions: usize) -> (Rows, BucketId) {
    let (mut rows, bucket, _) = site_at(1);
    rows.one(5, change_bucket(bucket, BucketChange::Versioning(Versioning::Enabled))).unwrap();
    for _ in 0..versions {
        let put =
            |key: &String| Envelope::repeatable(put(bucket, key.as_bytes(), 1, WriteCondition::default()));
        for reply in rows.run(10, keys.iter().map(put).collect()) {
            reply.unwrap();
        }
    }
    upgrade(&mut rows, 20, format_version);
    (rows, bucket)
}

/// How many rows `take` reads, and how many scans it begins.
fn cost(rows: &Rows, take: impl FnOnce(&Counted<'_>)) -> (usize, usize) {
    let counted = Counted::new(rows);
    take(&counted);
    (counted.read.get(), counted.seeks.get())
}

fn objects(rows: &Rows, bucket: BucketId, query: &ListQuery, listed: usize) -> (usize, usize) {
    cost(rows, |view| {
        let page = list_objects(view, bucket, query).unwrap();
        assert_eq!(page.objects.len() + page.common_prefixes.len(), listed);
    })
}

fn versions(rows: &Rows, bucket: BucketId, query: &VersionQuery, listed: usize) -> (usize, usize) {
    cost(rows, |view| {
        let page = list_versions(view, bucket, query).unwrap();
        assert_eq!(page.versions.len() + page.common_prefixes.len(), listed);
    })
}

#[test]
fn a_page_of_prefixes_costs_the_same_however_many_keys_they_hide() {
    for each in [1, 10, 100] {
        let keys: Vec<String> =
            (0..20).flat_map(|prefix| (0..each).map(move |n| format!("{prefix:02}/{n}"))).collect();
        for old in [1, 3] {
            let (rows, bucket) = bucket_of(&keys, old);
            let query = ListQuery { delimiter: "/".into(), max: 1000, ..ListQuery::default() };
            assert_eq!(objects(&rows, bucket, &query, 20), (20, 21), "{each} keys, {old} versions");
            // A page reads one row more than it lists, to know whether there is another page.
            let page = ListQuery { max: 5, after: "03/".into(), ..query };
            assert_eq!(objects(&rows, bucket, &page, 5), (6, 6));
            let query = VersionQuery { delimiter: "/".into(), max: 1000, ..VersionQuery::default() };
            // Versions are in two tables, so there are twice as many scans.
            let (read, seeks) = versions(&rows, bucket, &query, 20);
            assert!(read <= 40 && seeks == 42, "{read} rows, {seeks} scans");
            let page = VersionQuery { max: 5, after: "03/".into(), ..query };
            let (read, seeks) = versions(&rows, bucket, &page, 5);
            assert!(read <= 12 && seeks == 12, "{read} rows, {seeks} scans");
        }
    }
}

/// A size that a computing centre asked for: a million keys under ten thousand prefixes.
#[test]
fn a_page_of_a_million_keys_costs_what_one_of_ten_thousand_does() {
    let (many, few) = (bucket_under_prefixes(10_000, 100), bucket_under_prefixes(10_000, 1));
    let query = ListQuery { delimiter: "/".into(), max: 1000, ..ListQuery::default() };
    for after in ["", "04999/", "08999/"] {
        let query = ListQuery { after: after.into(), ..query.clone() };
        let [many, few] = [&many, &few].map(|(rows, bucket)| objects(rows, *bucket, &query, 1000));
        assert_eq!(many, few, "behind {after:?}");
    }
    let (rows, bucket) = many;
    let mut query = ListQuery { max: 1000, ..ListQuery::default() };
    let mut seen = 0;
    while let page = list_objects(&rows, bucket, &query).unwrap()
        && let Some(last) = page.objects.last()
    {
        seen += page.objects.len();
        query.after = last.key.clone();
    }
    assert_eq!(seen, 1_000_000);
}

/// A bucket with `each` keys under each of its prefixes.
fn bucket_under_prefixes(prefixes: u32, each: u32) -> (Rows, BucketId) {
    let (mut rows, bucket, _) = site();
    for prefix in 0..prefixes {
        let put = |n| {
            let key = format!("{prefix:05}/{n:02}");
            Envelope::repeatable(put(bucket, key.as_bytes(), 1, WriteCondition::default()))
        };
        rows.run(10, (0..each).map(put).collect());
    }
    (rows, bucket)
}

#[test]
fn old_versions_cost_a_listing_of_objects_nothing() {
    let keys: Vec<String> = (0..20).map(|n| format!("{n:02}")).collect();
    let query = ListQuery { max: 10, ..ListQuery::default() };
    for old in [1, 2, 50] {
        let (rows, bucket) = bucket_of(&keys, old);
        assert_eq!(objects(&rows, bucket, &query, 10), (11, 1), "{old} versions");
        assert_eq!(cost(&rows, |view| drop(current_version(view, bucket, b"07").unwrap())), (1, 1));
    }
}

#[test]
fn deleted_keys_cost_a_listing_of_objects_nothing() {
    for (deleted, old) in [(10, 1), (100, 1), (100, 20)] {
        let mut keys: Vec<String> = (0..deleted).map(|n| format!("{n:04}")).collect();
        keys.push("z".into());
        let (mut rows, bucket) = bucket_of(&keys, old);
        for key in &keys[..deleted] {
            rows.one(20, delete(bucket, key.as_bytes(), DeleteCondition::default())).unwrap();
        }
        let query = ListQuery { max: 1, ..ListQuery::default() };
        assert_eq!(objects(&rows, bucket, &query, 1), (1, 1), "{deleted} keys, {old} versions");
    }
}

/// Versions are read from two tables, of which one may be ahead of the other.
#[test]
fn a_page_of_versions_costs_a_few_rows_for_each() {
    let keys: Vec<String> = (0..1000).map(|n| format!("{n:04}")).collect();
    for old in [1, 2, 5, 100] {
        let (rows, bucket) = bucket_of(&keys[..1000 / old], old);
        for max in [1, 30, 1000] {
            let query = VersionQuery { max, ..VersionQuery::default() };
            let (read, seeks) = versions(&rows, bucket, &query, max);
            assert!(read <= 3 * max + 4, "{read} rows for {max} versions, {old} of each key");
            assert!(seeks <= max / 10 + 12, "{seeks} scans for {max} versions, {old} of each key");
        }
    }
}

#[test]
fn counting_adds_a_fixed_number_of_reads_to_a_write() {
    let put_cost = |objects: usize, format_version| {
        let (mut rows, bucket) =
            bucket_at(format_version, &Vec::from_iter((0..objects).map(|n| n.to_string())), 1);
        if format_version == 5 {
            rows.one(20, CountUsage { bucket }).unwrap();
        }
        let commands = vec![Envelope::repeatable(put(bucket, b"new", 1, WriteCondition::default()))];
        let batch = Batch { clock: ClockReading::agreed(Timestamp(30)), commands };
        cost(&rows, |view| assert!(execute(&batch, view).unwrap().replies[0].is_ok()))
    };
    let (without, with) = (put_cost(900, 4), put_cost(900, 5));
    assert_eq!(with, put_cost(1, 5));
    assert!(
        with.0 <= without.0 + 6 && with.1 <= without.1 + 1,
        "{with:?} reads and scans, {without:?} without"
    );
}
