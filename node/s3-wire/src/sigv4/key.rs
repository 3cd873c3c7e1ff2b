//! Signing keys, the scopes they are valid for, and the chained signatures of chunks.

use hmac::digest::KeyInit;
use hmac::{Hmac, Mac};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::error::S3Error;
use crate::sigv4::mismatch;

/// The SHA-256 of no bytes, in hex.
pub(crate) const EMPTY_SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// What a signing key is valid for: one day, one region, one service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    /// The day, such as `20261122`.
    pub date: String,
    pub region: String,
    pub service: String,
}

impl std::fmt::Display for Scope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}/{}/aws4_request", self.date, self.region, self.service)
    }
}

/// The key for one [`Scope`], derived from a secret access key with four HMACs. It may be cached to save
/// them.
#[derive(Clone, Serialize, Deserialize)]
pub struct SigningKey([u8; 32]);

impl SigningKey {
    pub fn derive(secret_key: &str, scope: &Scope) -> Self {
        let start = [b"AWS4", secret_key.as_bytes()].concat();
        let date = mac(&start, scope.date.as_bytes());
        let region = mac(&date, scope.region.as_bytes());
        let service = mac(&region, scope.service.as_bytes());
        Self(mac(&service, b"aws4_request"))
    }

    pub(crate) fn sign(&self, text: &str) -> [u8; 32] {
        mac(&self.0, text.as_bytes())
    }

    /// Whether `signature` is that of `text`. The comparison takes the same time wherever the two differ.
    pub(crate) fn matches(&self, text: &str, signature: &[u8; 32]) -> bool {
        keyed(&self.0).chain_update(text).verify_slice(signature).is_ok()
    }
}

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SigningKey(..)")
    }
}

fn keyed(key: &[u8]) -> Hmac<Sha256> {
    // The block of HMAC-SHA256 is built here because the constructor that takes a
    // slice returns an error that cannot occur.
    let mut block = [0_u8; 64];
    if key.len() > block.len() {
        block[..32].copy_from_slice(&Sha256::digest(key));
    } else {
        block[..key.len()].copy_from_slice(key);
    }
    <Hmac<Sha256> as KeyInit>::new(&block.into())
}

fn mac(key: &[u8], text: &[u8]) -> [u8; 32] {
    keyed(key).chain_update(text).finalize().into_bytes().into()
}

/// Signs or checks the chunks of one body. Each signature covers the one before, so chunks cannot be left out
/// or reordered.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChunkSigner {
    access_key: String,
    key: SigningKey,
    amz_date: String,
    scope: String,
    previous: [u8; 32],
}

impl ChunkSigner {
    /// The first chunk's signature covers `seed`, the signature of the request's head.
    pub(crate) fn new(
        access_key: &str,
        key: SigningKey,
        amz_date: String,
        scope: &Scope,
        seed: [u8; 32],
    ) -> Self {
        Self { access_key: access_key.to_owned(), key, amz_date, scope: scope.to_string(), previous: seed }
    }

    /// The signature of the next chunk. `sha256` is the hash of its bytes.
    pub(crate) fn sign_chunk(&mut self, sha256: &[u8; 32]) -> [u8; 32] {
        self.previous = self.key.sign(&self.chunk_text(sha256));
        self.previous
    }

    /// Fails with `SignatureDoesNotMatch` unless `signature` is that of the next chunk.
    pub(crate) fn check_chunk(&mut self, sha256: &[u8; 32], signature: &[u8; 32]) -> Result<(), S3Error> {
        self.check(&self.chunk_text(sha256), signature)?;
        self.previous = *signature;
        Ok(())
    }

    /// The signature of the trailers. `sha256` is the hash of their canonical form.
    pub(crate) fn sign_trailers(&self, sha256: &[u8; 32]) -> [u8; 32] {
        self.key.sign(&self.trailer_text(sha256))
    }

    /// Fails with `SignatureDoesNotMatch` unless `signature` is that of the trailers.
    pub(crate) fn check_trailers(&self, sha256: &[u8; 32], signature: &[u8; 32]) -> Result<(), S3Error> {
        self.check(&self.trailer_text(sha256), signature)
    }

    /// Parses the signature of a chunk or of the trailers: `SignatureDoesNotMatch` if it is not 64 hex digits.
    pub(crate) fn parse_signature(&self, text: &str) -> Result<[u8; 32], S3Error> {
        parse_digest(text).ok_or_else(|| mismatch(&self.access_key, "", text))
    }

    fn check(&self, text: &str, signature: &[u8; 32]) -> Result<(), S3Error> {
        if self.key.matches(text, signature) {
            return Ok(());
        }
        Err(mismatch(&self.access_key, text, &hex::encode(signature)))
    }

    fn chunk_text(&self, sha256: &[u8; 32]) -> String {
        format!(
            "AWS4-HMAC-SHA256-PAYLOAD\n{}\n{}\n{}\n{EMPTY_SHA256}\n{}",
            self.amz_date,
            self.scope,
            hex::encode(self.previous),
            hex::encode(sha256)
        )
    }

    fn trailer_text(&self, sha256: &[u8; 32]) -> String {
        format!(
            "AWS4-HMAC-SHA256-TRAILER\n{}\n{}\n{}\n{}",
            self.amz_date,
            self.scope,
            hex::encode(self.previous),
            hex::encode(sha256)
        )
    }
}

/// Parses the 32 bytes of 64 hex digits.
pub(crate) fn parse_digest(text: &str) -> Option<[u8; 32]> {
    let mut digest = [0; 32];
    hex::decode_to_slice(text, &mut digest).ok()?;
    Some(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_longer_than_a_block_are_hashed_first() {
        // RFC 4231, test case 6.
        let key = [0xaa_u8; 131];
        let text = b"Test Using Larger Than Block-Size Key - Hash Key First";
        assert_eq!(
            hex::encode(mac(&key, text)),
            "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54"
        );
    }

    #[test]
    fn debug_output_holds_no_key() {
        let scope = Scope { date: "20130524".into(), region: "r".into(), service: "s3".into() };
        assert_eq!(format!("{:?}", SigningKey::derive("secret", &scope)), "SigningKey(..)");
    }
}
