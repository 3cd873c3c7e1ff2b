//! Checks in which order the keys that all nodes share can be replaced.

use bytes::Bytes;
use mucura_metadata::{
    AddSiteKey, ChangeAuthority, ChangeRootKey, Command, CreateUser, NewKey, NewSiteKey, Rejection, Reply,
    RootKeyRecord, UseSiteKey, shared_keys, site as site_record,
};
use mucura_types::UserId;

use crate::rows::{Node, SITE, site};

fn site_key(number: u32, fingerprint: &str) -> NewSiteKey {
    NewSiteKey { number, fingerprint: fingerprint.to_owned() }
}

#[test]
fn a_site_key_is_used_only_if_it_is_the_last_that_was_added() {
    let (mut rows, ..) = site();
    let (first, second) = (site_key(7, "a"), site_key(8, "b"));
    let refused = Err(Rejection::PreconditionFailed);
    assert_eq!(rows.one(1, UseSiteKey(first.clone())), refused);
    // Two nodes make a key at the same time, and give them the same number.
    assert_eq!(rows.one(1, AddSiteKey(first.clone())), Ok(Reply::Done));
    assert_eq!(rows.one(1, AddSiteKey(site_key(7, "c"))), refused);
    assert_eq!(rows.one(1, AddSiteKey(first.clone())), Ok(Reply::Done), "it may be repeated");
    assert_eq!(rows.one(1, AddSiteKey(second.clone())), Ok(Reply::Done));
    assert_eq!(rows.one(1, UseSiteKey(first)), refused);
    assert_eq!(shared_keys(&rows).unwrap().site_key, None);
    assert_eq!(rows.one(1, UseSiteKey(second.clone())), Ok(Reply::Done));
    assert_eq!(shared_keys(&rows).unwrap().site_key, Some(second));
}

#[test]
fn only_the_present_authority_is_replaced() {
    let (mut rows, ..) = site();
    let change = |replaces: &str, by: &str| {
        Command::from(ChangeAuthority {
            replaces: replaces.to_owned(),
            ca_certificate: by.to_owned(),
            sealed_secrets: Bytes::from_static(b"sealed"),
        })
    };
    let before = site_record(&rows).unwrap().unwrap().ca_certificate;
    assert_eq!(rows.one(1, change("another", "new")), Err(Rejection::PreconditionFailed));
    assert_eq!(rows.one(1, change(&before, "new")), Ok(Reply::Done));
    assert_eq!(rows.one(1, change(&before, "new")), Ok(Reply::Done), "it may be repeated");
    assert_eq!(rows.one(1, change(&before, "newer")), Err(Rejection::PreconditionFailed));
    assert_eq!(site_record(&rows).unwrap().unwrap().ca_certificate, "new");
}

#[test]
fn the_root_user_cannot_get_the_access_key_of_a_user() {
    let (mut rows, ..) = site();
    let change = |access_key: &str| {
        let sealed_secret = Bytes::from_static(b"sealed");
        Command::from(ChangeRootKey(RootKeyRecord { access_key: access_key.to_owned(), sealed_secret }))
    };
    let key = NewKey { access_key: "ADA".to_owned(), sealed_secret: Bytes::from_static(b"sealed") };
    let user = CreateUser {
        id: UserId::new(SITE, 1000),
        name: "ada".to_owned(),
        email: "a@example.org".to_owned(),
        key,
    };
    rows.one(1, user).unwrap();
    assert_eq!(rows.one(1, change("ADA")), Err(Rejection::AccessKeyExists));
    assert_eq!(rows.one(1, change("ROOT")), Ok(Reply::Done));
    assert_eq!(shared_keys(&rows).unwrap().root.unwrap().access_key, "ROOT");
}
