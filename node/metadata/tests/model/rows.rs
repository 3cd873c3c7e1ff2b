//! Rows in memory, and a small site in them for tests to begin with.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_metadata::{
    Attributes, Batch, BucketChange, ChangeBucket, ClockReading, Command, CreateBucket, DeleteCondition,
    DeleteObject, ETag, Envelope, InitSite, LEVEL, NewBucket, NodeRecord, OpenSession, PutObject, ReadCache,
    Rejection, Reply, SiteSeed, Software, VersionId, View, ViewError, WriteCondition, Written, execute,
};
use mucura_types::{Adler32, BucketId, NodeId, SessionId, SiteId, StoreId, Timestamp, UserId};

/// The rows of a site.
pub type Rows = BTreeMap<Bytes, Bytes>;

/// Carries out commands as a node does with those from its log.
pub trait Node {
    fn run(&mut self, wall: u64, commands: Vec<Envelope>) -> Vec<Result<Reply, Rejection>>;

    fn one(&mut self, wall: u64, command: impl Into<Command>) -> Result<Reply, Rejection> {
        self.run(wall, vec![Envelope::repeatable(command)]).remove(0)
    }
}

impl Node for Rows {
    fn run(&mut self, wall: u64, commands: Vec<Envelope>) -> Vec<Result<Reply, Rejection>> {
        let batch = Batch { clock: ClockReading::agreed(Timestamp(wall)), commands };
        let done = execute(&Batch::decode(&batch.encode()).unwrap(), &ReadCache::new(self)).unwrap();
        for (key, value) in done.writes {
            match value {
                Some(value) => self.insert(key, value),
                None => self.remove(&key),
            };
        }
        done.replies
    }
}

/// Counts how many rows are read, and how many scans begin.
pub struct Counted<'a> {
    rows: &'a Rows,
    pub read: Cell<usize>,
    pub seeks: Cell<usize>,
}

impl<'a> Counted<'a> {
    pub fn new(rows: &'a Rows) -> Self {
        Self { rows, read: Cell::new(0), seeks: Cell::new(0) }
    }
}

impl View for Counted<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.read.set(self.read.get() + 1);
        View::get(self.rows, key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ViewError> {
        self.seeks.set(self.seeks.get() + 1);
        self.rows.scan(from, to, &mut |key, value| {
            self.read.set(self.read.get() + 1);
            visit(key, value)
        })
    }
}

pub const SITE: SiteId = SiteId(7);
pub const OWNER: UserId = UserId(1);

pub fn software(level: u32) -> Software {
    Software { version: "test".into(), level }
}

pub fn site() -> (Rows, BucketId, SessionId) {
    site_at(LEVEL)
}

pub fn site_at(format_version: u32) -> (Rows, BucketId, SessionId) {
    let mut rows = Rows::default();
    let node = NodeRecord {
        name: "n1".into(),
        mesh: "127.0.0.1:1".into(),
        s3: String::new(),
        admin: String::new(),
        sites: String::new(),
        store: Some(StoreId([1; 16])),
        key: None,
        software: software(format_version),
    };
    let seed = SiteSeed {
        site: SITE,
        name: "lyon".into(),
        ca_certificate: String::new(),
        sealed_secrets: Bytes::new(),
        nodes: vec![node],
    };
    assert_eq!(rows.one(1, InitSite(seed.clone())), Ok(Reply::Done));
    assert_eq!(rows.one(1, InitSite(seed)), Err(Rejection::AlreadyInitialised));
    let open = Command::from(OpenSession { node: NodeId(1), nonce: [9; 16], takes_over: true });
    let Ok(Reply::Session(session)) = rows.one(2, open.clone()) else { panic!() };
    assert_eq!(rows.one(2, open), Ok(Reply::Session(session)));
    let create = create_bucket("data");
    let Ok(Reply::Bucket(bucket)) = rows.one(3, create.clone()) else { panic!() };
    assert_eq!(rows.one(3, create), Err(Rejection::BucketExists { by_you: true }));
    (rows, bucket, session)
}

pub fn create_bucket(name: &str) -> Command {
    Command::from(CreateBucket { name: name.into(), owner: OWNER, limit: 10, settings: NewBucket::default() })
}

pub fn change_bucket(bucket: BucketId, change: BucketChange) -> Command {
    Command::from(ChangeBucket { bucket, change })
}

pub fn tag(n: u8) -> ETag {
    ETag { md5: [n; 16], parts: None }
}

pub fn put(bucket: BucketId, key: &[u8], n: u8, condition: WriteCondition) -> Command {
    Command::from(plain_put(bucket, key, n, condition))
}

pub fn plain_put(bucket: BucketId, key: &[u8], n: u8, condition: WriteCondition) -> PutObject {
    PutObject {
        bucket,
        key: Bytes::copy_from_slice(key),
        owner: OWNER,
        size: 1,
        etag: tag(n),
        checksum: None,
        adler32: Adler32::default(),
        attributes: Attributes::default(),
        body: Written::Inline(Bytes::copy_from_slice(&[n])),
        seal: None,
        condition,
    }
}

pub fn delete(bucket: BucketId, key: &[u8], condition: DeleteCondition) -> Command {
    let key = Bytes::copy_from_slice(key);
    Command::from(DeleteObject { bucket, key, version: None, by: OWNER, bypass: false, condition })
}

pub fn delete_version(bucket: BucketId, key: &[u8], version: VersionId, bypass: bool) -> Command {
    let (key, condition) = (Bytes::copy_from_slice(key), DeleteCondition::default());
    Command::from(DeleteObject { bucket, key, version: Some(version), by: OWNER, bypass, condition })
}
