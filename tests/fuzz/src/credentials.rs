//! Session tokens, JSON Web Tokens and the parameters of STS.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use mucura_identity::jwt::{Person, Unverified, compact_key_set};
use mucura_identity::sessions::{self, NewSession};
use mucura_identity::{AccountError, Accounts, PolicyCache, Vault, authenticate};
use mucura_metadata::accounts::{Issuer, Value};
use mucura_metadata::{View, ViewError};
use mucura_s3_wire::sts::{Parameters, StsRequest};
use mucura_types::{SiteId, Timestamp};

const KEY: [u8; 32] = [7; 32];
const NOW: Timestamp = Timestamp(1_800_000_000_000);
/// The table of account entries, and the version byte of their records.
const ENTRY_TABLE: u8 = 0x24;
const RECORD_VERSION: u8 = 5;

/// A site that has nothing but the keys of its tokens.
struct KeysOnly;

impl View for KeysOnly {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        let entry =
            (RECORD_VERSION, (1u64, 1u64, Some(Value::LocalKey), Bytes::new(), None::<Timestamp>), 1u64);
        Ok(key.starts_with(&[ENTRY_TABLE]).then(|| postcard::to_vec(&entry).unwrap_or_default().into()))
    }

    fn scan(
        &self,
        _: &[u8],
        _: &[u8],
        _: &mut dyn FnMut(&[u8], &[u8]) -> std::ops::ControlFlow<()>,
    ) -> Result<(), ViewError> {
        Ok(())
    }
}

impl Vault for KeysOnly {
    fn seal(&self, _: &[u8], plain: &[u8]) -> Result<Vec<u8>, AccountError> {
        Ok(plain.to_vec())
    }

    fn open(&self, _: &[u8], _: &[u8]) -> Result<Vec<u8>, AccountError> {
        Ok(KEY.to_vec())
    }

    fn fill_random(&self, _: &mut [u8]) -> Result<(), AccountError> {
        Ok(())
    }

    fn site_key_number(&self) -> u32 {
        0
    }

    fn configured_root(&self) -> (&str, &str) {
        ("ROOT", "secret")
    }
}

/// Reads the bytes as a token that anybody has sent. Then signs them, as a linked site could, so that the
/// decoder behind the signature is reached too.
pub(crate) fn read_token(bytes: &[u8]) {
    let policies = PolicyCache::default();
    let accounts =
        Accounts { view: &KeysOnly, site: SiteId(1), now: NOW, vault: &KeysOnly, policies: &policies };
    for text in [String::from_utf8_lossy(bytes).into_owned(), URL_SAFE_NO_PAD.encode(bytes)] {
        assert!(authenticate::signer(&accounts, "KEY", Some(&text)).is_err(), "a token was guessed");
        assert!(sessions::browser_session(&accounts, &text).is_err(), "a cookie was guessed");
    }
    let header_of_cookie = [1, 3, 0, 1];
    let message = [&header_of_cookie, bytes].concat();
    let signed = [&message[..], blake3::keyed_hash(&KEY, &message).as_bytes()].concat();
    sessions::browser_session(&accounts, &URL_SAFE_NO_PAD.encode(signed)).ok();
}

/// Reads three lines: the header and the claims of a token in JSON, and the key set of its issuer. The whole
/// text is also read as a token.
pub(crate) fn read_jwt(bytes: &[u8]) {
    let mut lines = bytes.split(|byte| *byte == b'\n');
    let [header, claims, keys] = [(); 3].map(|()| lines.next().unwrap_or_default());
    let issuer = Issuer {
        url: "https://iam.example".to_owned(),
        former_urls: Vec::new(),
        client_id: "mucura".to_owned(),
        audiences: Vec::new(),
        scopes: Vec::new(),
        groups_claim: "groups".to_owned(),
        rules: Vec::new(),
    };
    let keys = compact_key_set(keys).unwrap_or_default();
    let assembled = [header, claims, &[1; 64]].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
    for text in [assembled, String::from_utf8_lossy(bytes).into_owned()] {
        let verified = Unverified::parse(&text).and_then(|token| token.verify(&issuer, &keys, None, NOW));
        assert!(verified.is_err(), "a signature was guessed");
    }
    if let Ok(claims) = serde_json::from_slice(claims) {
        Person::of(&claims, &issuer).ok();
    }
}

/// Reads the form in the body of an STS request.
pub(crate) fn read_sts(body: &[u8]) {
    if let Ok(StsRequest::AssumeRole(session) | StsRequest::AssumeRoleWithWebIdentity { session, .. }) =
        Parameters::parse("", body).and_then(|parameters| parameters.request())
    {
        NewSession::of(session, None).ok();
    }
}
