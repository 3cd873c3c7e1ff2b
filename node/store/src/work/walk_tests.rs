//! Walks over sites that change meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use mucura_metadata::{
    AbortUpload, Attributes, Batch, BucketChange, ChangeBucket, ClockReading, Command, CreateBucket,
    CreateUpload, DeleteCondition, DeleteObject, ETag, Envelope, InitSite, NewBucket, Outcome, PutObject,
    Reply, SiteSeed, VersionId, Versioning, WriteCondition, Written, execute,
};
use mucura_types::{Adler32, SessionId, SiteId, Timestamp, UserId};
use proptest::prelude::*;

use super::*;

const OWNER: UserId = UserId(1);

/// A row as a walk meets it: its bucket and key, and which upload or version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Row {
    Upload(WriteId),
    Version(Order),
}

type Met = (BucketId, Bytes, Row);

#[derive(Default)]
struct Site {
    rows: BTreeMap<Bytes, Bytes>,
    time: u64,
    buckets: Vec<BucketId>,
    rows_there: BTreeSet<Met>,
}

/// What happens on the site while a walk goes on.
#[derive(Clone, Debug)]
enum Change {
    Put {
        bucket: usize,
        key: u8,
    },
    Upload {
        bucket: usize,
        key: u8,
    },
    /// Deletes a row, of whatever kind.
    Delete {
        row: usize,
    },
}

impl Site {
    fn new(buckets: usize) -> Self {
        let mut site = Self::default();
        let seed = SiteSeed {
            site: SiteId(2),
            name: "test".into(),
            ca_certificate: String::new(),
            sealed_secrets: Bytes::new(),
            nodes: Vec::new(),
        };
        site.run(InitSite(seed)).unwrap();
        for number in 0..buckets {
            let (name, settings) = (format!("bucket{number:02}"), NewBucket::default());
            let create = CreateBucket { name, owner: OWNER, limit: 100, settings };
            let Reply::Bucket(bucket) = site.run(create).unwrap() else { panic!() };
            let change = BucketChange::Versioning(Versioning::Enabled);
            site.run(ChangeBucket { bucket, change }).unwrap();
            site.buckets.push(bucket);
        }
        site
    }

    fn run(&mut self, command: impl Into<Command>) -> Outcome {
        self.time += 1;
        let commands = vec![Envelope::repeatable(command)];
        let batch = Batch { clock: ClockReading::agreed(Timestamp(1_800_000_000_000 + self.time)), commands };
        let mut done = execute(&batch, &self.rows).unwrap();
        for (key, value) in done.writes {
            match value {
                Some(value) => self.rows.insert(key, value),
                None => self.rows.remove(&key),
            };
        }
        done.replies.remove(0)
    }

    fn change(&mut self, change: &Change) {
        match *change {
            Change::Put { bucket, key } => {
                let (bucket, key) =
                    (self.buckets[bucket % self.buckets.len()], Bytes::from(vec![b'a' + key]));
                let put = PutObject {
                    bucket,
                    key: key.clone(),
                    owner: OWNER,
                    size: 3,
                    etag: ETag { md5: [3; 16], parts: None },
                    checksum: None,
                    adler32: Adler32::default(),
                    attributes: Attributes::default(),
                    body: Written::Inline(Bytes::new()),
                    seal: None,
                    condition: WriteCondition::default(),
                };
                let Reply::Stored { order, .. } = self.run(put).unwrap() else { panic!() };
                self.rows_there.insert((bucket, key, Row::Version(order)));
            }
            Change::Upload { bucket, key } => {
                let (bucket, key) =
                    (self.buckets[bucket % self.buckets.len()], Bytes::from(vec![b'a' + key]));
                let upload = WriteId { session: SessionId(1), counter: self.time };
                let create = CreateUpload {
                    bucket,
                    key: key.clone(),
                    upload,
                    initiator: OWNER,
                    owner: OWNER,
                    attributes: Attributes::default(),
                    checksum: None,
                };
                self.run(create).unwrap();
                self.rows_there.insert((bucket, key, Row::Upload(upload)));
            }
            Change::Delete { row } => {
                let count = self.rows_there.len().max(1);
                let Some(met) = self.rows_there.iter().nth(row % count).cloned() else { return };
                self.rows_there.remove(&met);
                let (bucket, key, row) = met;
                let command = match row {
                    Row::Upload(upload) => Command::from(AbortUpload { bucket, key, upload }),
                    Row::Version(order) => Command::from(DeleteObject {
                        bucket,
                        key,
                        version: Some(VersionId::At(order)),
                        by: OWNER,
                        bypass: false,
                        condition: DeleteCondition::default(),
                    }),
                };
                self.run(command).unwrap();
            }
        }
    }
}

/// Records the rows that it visits. A page also ends when this is full.
struct Collector {
    bucket: BucketId,
    met: Vec<Met>,
    /// Each version, and the one that the walk named as the next.
    followed: Vec<(Bytes, Option<Bytes>)>,
    most: usize,
}

impl Visitor for Collector {
    fn enter(
        &mut self,
        _: &dyn View,
        _: &str,
        bucket: &BucketRecord,
        _: Option<&VersionPlace>,
    ) -> Result<Wanted, ExecuteError> {
        self.bucket = bucket.id;
        Ok(Wanted { uploads: true, versions: true })
    }

    fn upload(&mut self, upload: &ListedUpload) {
        self.met.push((self.bucket, upload.key.clone(), Row::Upload(upload.id)));
    }

    fn version(
        &mut self,
        version: &ListedVersion<VersionRecord>,
        next: Option<&ListedVersion<VersionRecord>>,
    ) {
        self.met.push((self.bucket, version.key.clone(), Row::Version(version.order)));
        self.followed.push((version.key.clone(), next.map(|next| next.key.clone())));
    }

    fn is_full(&self) -> bool {
        self.met.len() >= self.most
    }
}

fn change() -> impl Strategy<Value = Change> {
    let place = || (0..5_usize, 0..6_u8);
    prop_oneof![
        4 => place().prop_map(|(bucket, key)| Change::Put { bucket, key }),
        2 => place().prop_map(|(bucket, key)| Change::Upload { bucket, key }),
        3 => any::<usize>().prop_map(|row| Change::Delete { row }),
    ]
}

proptest! {
    /// Each page is read as if by another node, which has only the noted place.
    #[test]
    fn every_row_that_is_there_throughout_is_met_once(
        buckets in 1..40_usize,
        before in prop::collection::vec(change(), 0..60),
        meanwhile in prop::collection::vec(prop::collection::vec(change(), 0..4), 1..40),
        rows in 1..9_usize,
        most in 1..9_usize,
    ) {
        let mut site = Site::new(buckets);
        before.iter().for_each(|change| site.change(change));
        let mut throughout = site.rows_there.clone();
        let (mut place, mut met, mut changes) = (Some(Place::default()), Vec::new(), meanwhile.iter());
        while let Some(at) = place {
            let at = postcard::from_bytes(&postcard::to_vec(&at).unwrap()).unwrap();
            let mut collector =
                Collector { bucket: BucketId(0), met: Vec::new(), followed: Vec::new(), most };
            let page = page(&site.rows, at, rows, &mut collector).unwrap();
            prop_assert!(collector.met.len() <= rows.min(most));
            prop_assert!(page.looked >= collector.met.len());
            met.extend(collector.met);
            place = page.next;
            changes.next().into_iter().flatten().for_each(|change| site.change(change));
            throughout.retain(|row| site.rows_there.contains(row));
        }
        let count = met.len();
        let met: BTreeSet<Met> = met.into_iter().collect();
        prop_assert_eq!(met.len(), count, "a row was met twice");
        prop_assert!(throughout.is_subset(&met), "missed: {:?}", throughout.difference(&met));
    }
}

#[test]
fn a_visitor_is_told_what_follows_a_version_also_at_the_end_of_a_page() {
    let mut site = Site::new(1);
    (0..3).for_each(|key| site.change(&Change::Put { bucket: 0, key }));
    let mut collector = Collector { bucket: BucketId(0), met: Vec::new(), followed: Vec::new(), most: 100 };
    let mut place = Some(Place::default());
    while let Some(at) = place {
        place = page(&site.rows, at, 1, &mut collector).unwrap().next;
    }
    let text = |key: &'static str| Bytes::from(key);
    let expected = [(text("a"), Some(text("b"))), (text("b"), Some(text("c"))), (text("c"), None)];
    assert_eq!(collector.followed, expected);
}
