//! Values that a site hands out and later recognises, without storing them.
//!
//! The text is URL-safe base64 of a header, the value in postcard, and a keyed BLAKE3 hash of both. The value
//! is not encrypted. It is decoded only after the hash has been verified.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use mucura_metadata::accounts::{Kind, is_known_site, site_subject};
use mucura_types::SiteId;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::accounts::Accounts;
use crate::error::{AccountError, Denial};

const VERSION: u8 = 1;
const TEXT_BYTES_MAX: usize = 6 << 10;

/// What a value is for. A value that was signed for one purpose is invalid for every other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Purpose {
    /// Only these tokens are signed with the key that linked sites have.
    UserToken = 1,
    RootToken = 2,
    BrowserSession = 3,
    SignInFlow = 4,
    DeviceCode = 5,
    /// Carries the holder of a certificate from the grid port to the console.
    CertificateTicket = 6,
    OperatorSession = 7,
    /// The two halves of a sync client's login: what the client keeps, and what the browser gets.
    SyncPoll = 8,
    SyncRequest = 9,
    PasswordReset = 10,
    AddressChallenge = 11,
}

/// A signed text that has not been verified yet.
pub struct Unverified {
    purpose: u8,
    site: SiteId,
    bytes: Vec<u8>,
}

/// A value whose signature is right. Secrets can be derived from it that only the sites with the key know.
pub struct Signed<T> {
    pub value: T,
    pub text: String,
    pub site: SiteId,
    seed: [u8; 32],
}

impl Unverified {
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = (text.len() <= TEXT_BYTES_MAX).then(|| URL_SAFE_NO_PAD.decode(text).ok())??;
        let [VERSION, purpose, high, low] = *bytes.first_chunk()? else { return None };
        Some(Self { purpose, site: SiteId(u16::from_be_bytes([high, low])), bytes })
    }

    pub(crate) fn is_for(&self, purpose: Purpose) -> bool {
        self.purpose == purpose as u8
    }

    pub fn verify<T: DeserializeOwned>(
        &self,
        accounts: &Accounts<'_>,
        purpose: Purpose,
    ) -> Result<Signed<T>, AccountError> {
        let key = key(accounts, self.site, purpose)?
            .filter(|_| self.is_for(purpose))
            .ok_or(Denial::InvalidToken)?;
        let (message, tag) = self.bytes.split_last_chunk().ok_or(Denial::InvalidToken)?;
        let (expected, seed) = tag_and_seed(&key, message);
        // The comparison of two hashes takes constant time.
        if expected != blake3::Hash::from_bytes(*tag) {
            return Err(Denial::InvalidToken.into());
        }
        let value =
            message.get(4..).and_then(|body| postcard::from_bytes(body).ok()).ok_or(Denial::InvalidToken)?;
        Ok(Signed { value, text: String::new(), site: self.site, seed })
    }
}

impl<T> Signed<T> {
    pub fn new(accounts: &Accounts<'_>, purpose: Purpose, value: T) -> Result<Self, AccountError>
    where
        T: Serialize,
    {
        let site = accounts.site;
        let Some(key) = key(accounts, site, purpose)? else {
            return Err(if accounts.is_enabled()? {
                AccountError::NoTokenKey
            } else {
                AccountError::NotEnabled
            });
        };
        let [high, low] = site.0.to_be_bytes();
        let mut bytes = postcard::to_vec(&(VERSION, purpose as u8, high, low, &value))
            .map_err(|error| AccountError::Internal(error.to_string()))?;
        let (tag, seed) = tag_and_seed(&key, &bytes);
        bytes.extend(tag.as_bytes());
        Ok(Self { value, text: URL_SAFE_NO_PAD.encode(bytes), site, seed })
    }

    pub fn open(accounts: &Accounts<'_>, purpose: Purpose, text: &str) -> Result<Self, AccountError>
    where
        T: DeserializeOwned,
    {
        let signed = Unverified::parse(text).ok_or(Denial::InvalidToken)?.verify(accounts, purpose)?;
        Ok(Self { text: text.to_owned(), ..signed })
    }

    /// A secret that belongs to this value and to `label`.
    pub(crate) fn derive<const N: usize>(&self, label: &str) -> [u8; N] {
        let mut bytes = [0; N];
        blake3::Hasher::new_keyed(&self.seed).update(label.as_bytes()).finalize_xof().fill(&mut bytes);
        bytes
    }

    /// Like [`Signed::derive`], as 43 characters that are safe in a URL.
    pub fn derive_text(&self, label: &str) -> String {
        URL_SAFE_NO_PAD.encode(self.derive::<32>(label))
    }
}

/// The first half of the keyed hash is published as the tag. The second half stays secret.
fn tag_and_seed(key: &[u8; 32], message: &[u8]) -> (blake3::Hash, [u8; 32]) {
    let mut output = [[0; 32]; 2];
    blake3::Hasher::new_keyed(key).update(message).finalize_xof().fill(output.as_flattened_mut());
    (blake3::Hash::from_bytes(output[0]), output[1])
}

fn key(accounts: &Accounts<'_>, site: SiteId, purpose: Purpose) -> Result<Option<[u8; 32]>, AccountError> {
    let kind = match purpose {
        Purpose::UserToken if is_known_site(accounts.view, accounts.site, site)? => Kind::TokenKey,
        _ if site == accounts.site => Kind::LocalKey,
        _ => return Ok(None),
    };
    let Some(entry) = accounts.entry(site_subject(site), kind, "")? else { return Ok(None) };
    Ok(accounts.secret(&entry)?.try_into().ok())
}
