//! Follows a sample record type through three releases.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::codec::{DecodeError, Record, Version, decode, decode_prefix, encode};
use crate::overlay::Overlay;
use crate::view::View;

/// The type in the first release.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct AccountV1 {
    name: String,
}

/// Format version 2 adds a quota.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct AccountV2 {
    name: String,
    quota_kib: Option<u32>,
}

/// Format version 4 changes the unit of the quota, and adds a field in front.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Account {
    suspended: bool,
    name: String,
    quota_bytes: Option<u64>,
}

impl Record for AccountV1 {
    const NAME: &str = "account";
    const VERSIONS: &[Version<Self>] = &[Version::current(1)];
}

impl Record for AccountV2 {
    const NAME: &str = "account";
    const VERSIONS: &[Version<Self>] = &[Version::older::<AccountV1>(1), Version::current(2)];
}

impl Record for Account {
    const NAME: &str = "account";
    const VERSIONS: &[Version<Self>] =
        &[Version::older::<AccountV1>(1), Version::older::<AccountV2>(2), Version::current(4)];
}

impl From<AccountV1> for AccountV2 {
    fn from(AccountV1 { name }: AccountV1) -> Self {
        Self { name, quota_kib: None }
    }
}

impl From<AccountV2> for Account {
    fn from(AccountV2 { name, quota_kib }: AccountV2) -> Self {
        Self { suspended: false, name, quota_bytes: quota_kib.map(|kib| u64::from(kib) * 1024) }
    }
}

impl From<AccountV1> for Account {
    fn from(old: AccountV1) -> Self {
        AccountV2::from(old).into()
    }
}

impl From<&AccountV2> for AccountV1 {
    fn from(account: &AccountV2) -> Self {
        Self { name: account.name.clone() }
    }
}

impl From<&Account> for AccountV2 {
    fn from(account: &Account) -> Self {
        let kib = |bytes: u64| u32::try_from(bytes / 1024).unwrap_or(u32::MAX);
        Self { name: account.name.clone(), quota_kib: account.quota_bytes.map(kib) }
    }
}

impl From<&Account> for AccountV1 {
    fn from(account: &Account) -> Self {
        Self::from(&AccountV2::from(account))
    }
}

const V1: &[u8] = b"\x05\x03ada";
const V2: &[u8] = b"\x06\x03ada\x01\x02";
const V3: &[u8] = b"\x07\x01\x03ada\x01\x80\x10";

fn ada() -> Account {
    Account { suspended: true, name: "ada".into(), quota_bytes: Some(2048) }
}

#[test]
fn every_older_version_is_read_as_the_current_type() {
    assert_eq!(decode(V1), Ok(Account { suspended: false, quota_bytes: None, ..ada() }));
    assert_eq!(decode(V2), Ok(Account { suspended: false, ..ada() }));
    assert_eq!(decode(V3), Ok(ada()));
}

#[test]
fn the_format_version_of_the_site_chooses_the_version_that_is_written() {
    let written = [0, 1, 2, 3, 4, 5].map(|format_version| encode(&ada(), format_version));
    assert_eq!(written, [V1, V1, V2, V2, V3, V3]);
}

#[test]
fn nodes_of_different_releases_write_the_same_rows() {
    fn written(record: &impl Record, format_version: u32) -> Option<Bytes> {
        let empty = BTreeMap::new();
        let batch = Overlay::new(&empty, format_version);
        let command = batch.nested();
        command.put(&b"key"[..], record);
        command.get(b"key").unwrap()
    }
    let (first, second) = (AccountV1::from(&ada()), AccountV2::from(&ada()));
    assert_eq!(written(&ada(), 1), written(&first, 1));
    assert_eq!(written(&second, 1), written(&first, 1));
    assert_eq!(written(&ada(), 2), written(&second, 2));
    assert_eq!(written(&ada(), 4).unwrap(), V3);
}

#[test]
fn an_unknown_version_is_refused_with_the_type_and_the_versions() {
    let error = decode::<AccountV2>(V3).unwrap_err();
    assert_eq!(error, DecodeError::UnknownVersion { record: "account", found: 3, newest: 2 });
    let expected = "the account record has version 3, but the newest version that this program reads is 2";
    assert!(error.to_string().starts_with(expected), "{error}");
    assert!(matches!(decode::<Account>(&[0xff]), Err(DecodeError::UnknownVersion { found: 251, .. })));
}

#[test]
fn damaged_records_are_refused() {
    for bytes in [&b""[..], b"\x04\x03ada", b"\x05\x03ad", b"\x05\x03ada\x00", b"\x06\x03ada"] {
        let decoded = decode::<Account>(bytes);
        assert!(matches!(decoded, Err(DecodeError::Malformed { record: "account", .. })), "{decoded:?}");
    }
}

#[test]
fn the_prefix_of_version_1_is_found_in_a_version_that_appends_fields() {
    for bytes in [V1, V2] {
        assert_eq!(decode_prefix::<Account, String>(bytes).unwrap(), "ada");
    }
}
