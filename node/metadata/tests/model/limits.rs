//! Checks that the attributes of objects and buckets are limited, so that rows stay small.

use bytes::Bytes;
use mucura_metadata::{
    Acl, Attributes, BucketChange, BucketDocument, ChangeVersion, Checksum, ChecksumAlgorithm, ChecksumKind,
    CreateKey, CreateUser, DeleteCondition, DeleteUser, Encryption, EncryptionMethod, Grant, Grantee,
    LinkPeer, MalformedCommand, NewKey, PeerRecord, Permission, PutObject, Rejection, Reply, Seal, SentItem,
    VersionChange, WriteCondition, Written, directory_after, site_clock,
};
use mucura_types::{BucketId, SiteId, UserId};

use crate::rows::{Node, Rows, SITE, change_bucket, delete, plain_put, put, site};

/// The longest value of a row (`docs/formats/metadata.md`).
const VALUE_BYTES_MAX: usize = 32 << 10;

fn text(len: usize) -> String {
    "x".repeat(len)
}

fn acl(grants: usize) -> Option<Acl> {
    let grant = Grant { grantee: Grantee::User(UserId(u64::MAX)), permission: Permission::WriteAcp };
    Some(Acl { grants: vec![grant; grants] })
}

fn encryption(key: usize) -> Option<Encryption> {
    let method = EncryptionMethod::SseKms { key_id: text(key) };
    Some(Encryption { method, wrapped_key: vec![9; 60].into() })
}

/// The largest attributes that an object can have.
fn most() -> Attributes {
    Attributes {
        headers: vec![("h".into(), text(6 << 10))],
        user: vec![("u".into(), text(2020))],
        tags: vec![(text(384), text(768)); 10],
        acl: acl(100),
        lock: Default::default(),
        encryption: encryption(1970),
        storage_class: Some(text(64)),
    }
}

fn put_with(bucket: BucketId, attributes: Attributes) -> PutObject {
    PutObject {
        size: u64::MAX,
        checksum: Some(Checksum {
            algorithm: ChecksumAlgorithm::Sha256,
            kind: ChecksumKind::Composite(10_000),
            value: Bytes::from_static(&[7; 32]),
        }),
        attributes,
        body: Written::Inline(vec![5; (8 << 10) + 96].into()),
        seal: Some(Seal { salt: [255; 16], stored: u64::MAX }),
        ..plain_put(bucket, &[b'k'; 1024], 1, WriteCondition::default())
    }
}

fn check_rows(rows: &Rows) {
    assert!(rows.values().all(|value| value.len() < VALUE_BYTES_MAX));
}

#[test]
fn the_most_that_can_be_said_of_an_object_fits_a_row() {
    let (mut rows, bucket, _) = site();
    rows.one(10, put_with(bucket, most())).unwrap();
    check_rows(&rows);
    let longest = rows.values().map(Bytes::len).max().unwrap();
    assert!(longest > VALUE_BYTES_MAX - 2048, "{longest}: this is not the most");

    // Empty pairs count, too.
    let pairs = |count: usize| vec![(String::new(), String::new()); count];
    for beyond in [
        Attributes { headers: vec![("h".into(), text(6250))], ..most() },
        Attributes { headers: pairs(10_000), ..Attributes::default() },
        Attributes { user: pairs(10_000), ..Attributes::default() },
        Attributes { tags: vec![(text(384), text(900)); 10], ..most() },
        Attributes { tags: pairs(10_000), ..Attributes::default() },
        Attributes { acl: acl(101), ..Attributes::default() },
        Attributes { encryption: encryption(2048), ..Attributes::default() },
    ] {
        let outcome = rows.one(11, put_with(bucket, beyond));
        assert_eq!(outcome, Err(Rejection::Malformed(MalformedCommand::TextLength)));
    }
    let long =
        PutObject { body: Written::Inline(vec![5; (8 << 10) + 97].into()), ..put_with(bucket, most()) };
    let outcome = rows.one(11, long);
    assert_eq!(outcome, Err(Rejection::Malformed(MalformedCommand::InlineLength)));
    let refused = Err(Rejection::Malformed(MalformedCommand::TextLength));
    for key in [vec![], vec![b'k'; 1025]] {
        assert_eq!(rows.one(11, put(bucket, &key, 1, WriteCondition::default())), refused);
        assert_eq!(rows.one(11, delete(bucket, &key, DeleteCondition::default())), refused);
    }
    let (key, version) = (Bytes::from(vec![b'k'; 1024]), None);
    for change in [VersionChange::Tags(vec![(text(384), text(900)); 10]), VersionChange::Acl(acl(101))] {
        let change = ChangeVersion { bucket, key: key.clone(), version, at: None, change };
        assert_eq!(rows.one(11, change), refused);
    }
}

#[test]
fn the_longest_document_fits_a_row() {
    let (mut rows, bucket, _) = site();
    let document = |len: usize| BucketChange::Document {
        document: BucketDocument::Policy,
        text: Some(vec![b'{'; len].into()),
    };
    rows.one(10, change_bucket(bucket, document(240 << 10))).unwrap();
    check_rows(&rows);
    let before = rows.clone();
    let refused = Err(Rejection::Malformed(MalformedCommand::TextLength));
    assert_eq!(rows.one(11, change_bucket(bucket, document((240 << 10) + 1))), refused);
    assert_eq!(rows.one(11, change_bucket(bucket, BucketChange::Acl(acl(101)))), refused);
    assert_eq!(rows, before);
}

/// A row that is too long would stop every node of the site.
#[test]
fn the_removal_of_a_user_with_many_keys_fits_the_rows_of_the_feed() {
    const KEYS: usize = 1500;
    let (mut rows, _, _) = site();
    let key = |n: usize| NewKey { access_key: format!("MUC{n:017}"), sealed_secret: Bytes::new() };
    let user = UserId::new(SITE, 5);
    let create = CreateUser { id: user, name: "jobs".into(), email: String::new(), key: key(0) };
    rows.one(10, create).unwrap();
    for n in 1..KEYS {
        rows.one(10, CreateKey { user, key: key(n) }).unwrap();
    }
    let peer = PeerRecord { name: "other".into(), ca_certificates: Vec::new(), nodes: Vec::new() };
    rows.one(10, LinkPeer { site: SiteId(9), peer, invitation: None, managed_this: false }).unwrap();
    let last = site_clock(&rows).unwrap().sequence;
    assert_eq!(rows.one(11, DeleteUser { user }), Ok(Reply::Done));
    check_rows(&rows);
    let told = directory_after(&rows, SiteId(9), last, usize::MAX).unwrap().unwrap();
    assert_eq!(told.items, [SentItem::User { user, record: None }]);
}
