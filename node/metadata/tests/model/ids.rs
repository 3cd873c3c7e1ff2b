//! Checks that ids and orders stay unique when sites are linked.

use bytes::Bytes;
use mucura_metadata::{
    BucketChange, Command, CreateUser, DeleteCondition, InitSite, MalformedCommand, NewKey, Rejection, Reply,
    SiteSeed, VersionId, Versioning, WriteCondition, version,
};
use mucura_types::{BucketId, Order, SiteId, Timestamp, UserId};

use crate::rows::{Node, OWNER, Rows, SITE, change_bucket, create_bucket, delete, put, site};

fn create_user(id: UserId, name: &str) -> Command {
    let key = NewKey { access_key: format!("key of {name}"), sealed_secret: Bytes::new() };
    Command::from(CreateUser { id, name: name.into(), email: String::new(), key })
}

#[test]
fn users_and_buckets_have_the_number_of_their_site_in_their_ids() {
    let (mut rows, bucket, _) = site();
    assert_eq!(bucket, BucketId::new(SITE, 1));
    assert_eq!(rows.one(4, create_bucket("second")), Ok(Reply::Bucket(BucketId::new(SITE, 2))));
    let ada = UserId::new(SITE, 77);
    assert_eq!(rows.one(4, create_user(ada, "ada")), Ok(Reply::User(ada)));
    assert_eq!(rows.one(4, create_user(ada, "bob")), Err(Rejection::UserIdUnusable), "it is taken");
    for other in [UserId::new(SiteId(8), 78), OWNER] {
        assert_eq!(rows.one(4, create_user(other, "bob")), Err(Rejection::UserIdUnusable), "{other}");
    }
}

#[test]
fn a_site_is_founded_with_a_number_that_it_drew() {
    for number in [0, 1] {
        let seed = SiteSeed {
            site: SiteId(number),
            name: "lyon".into(),
            ca_certificate: String::new(),
            sealed_secrets: Bytes::new(),
            nodes: Vec::new(),
        };
        let refused = Rejection::Malformed(MalformedCommand::SiteNumber);
        assert_eq!(Rows::default().one(1, InitSite(seed)), Err(refused));
    }
}

#[test]
fn a_delete_marker_stands_right_above_the_version_that_it_hides() {
    let (mut rows, bucket, _) = site();
    rows.one(4, change_bucket(bucket, BucketChange::Versioning(Versioning::Enabled))).unwrap();
    let write = |rows: &mut Rows, wall| match rows.one(wall, put(bucket, b"k", 1, WriteCondition::default()))
    {
        Ok(Reply::Stored { order, .. }) => order,
        other => panic!("{other:?}"),
    };
    let mark = |rows: &mut Rows, wall| match rows.one(wall, delete(bucket, b"k", DeleteCondition::default()))
    {
        Ok(Reply::Deleted { version: Some(VersionId::At(order)), marker: true, .. }) => order,
        other => panic!("{other:?}"),
    };
    let hidden = write(&mut rows, 1000);
    let marker = mark(&mut rows, 5000);
    let second = mark(&mut rows, 6000);
    let newer = write(&mut rows, 900);
    assert_eq!(hidden.time.0 % 2, 0);
    assert_eq!((marker.time.0, second.time.0), (hidden.time.0 + 1, hidden.time.0 + 1));
    assert!(hidden < marker && marker < second && second < newer);
    // The order of a marker does not tell when the marker was made, but its record does.
    let modified = |order: Order| {
        version(&rows, bucket, b"k", VersionId::At(order)).unwrap().unwrap().1.summary.modified
    };
    // Although the clock of a new leader was behind, the newest version is not older than the markers.
    assert_eq!([hidden, marker, second, newer].map(modified), [1000, 5000, 6000, 6000].map(Timestamp));
}
