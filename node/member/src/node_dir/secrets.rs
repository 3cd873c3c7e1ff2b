//! What the nodes of a site share and nobody else may know.

use std::collections::BTreeMap;
use std::fmt;

use mucura_metadata::NewSiteKey;
use mucura_runtime::Entropy;
use mucura_store::{SITE_KEYS_FROM, SiteKey, SiteKeyRing, StoreError};
use serde::{Deserialize, Serialize};

/// The purpose that the site's secrets are sealed for. It must be the same when they are opened.
pub(crate) const SITE_SECRETS_PURPOSE: &[u8] = b"mucura site secrets 1";

/// The site keys of a node: 32 bytes each, which only the nodes of the site know. They seal the secrets that stand in the
/// metadata.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteKeys {
    /// The number of the key that seals. The others open what they have sealed before, or are still to be used.
    pub(crate) active: u32,
    pub(crate) keys: BTreeMap<u32, [u8; 32]>,
}

impl fmt::Debug for SiteKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SiteKeys").field("active", &self.active).finish_non_exhaustive()
    }
}

impl SiteKeys {
    /// Draws the first key of a site.
    ///
    /// # Errors
    /// The machine has no randomness to give.
    pub fn random(entropy: &dyn Entropy) -> std::io::Result<Self> {
        let mut bytes = [0; 32];
        entropy.fill(&mut bytes)?;
        Ok(Self { active: 0, keys: BTreeMap::from([(0, bytes)]) })
    }

    /// The keys in the form in which they are used.
    pub(crate) fn ring(&self) -> Result<SiteKeyRing, StoreError> {
        SiteKeyRing::new(self.active, &self.keys)
    }

    /// Reads a file with a key a line, the active one first: `NUMBER:KEY`, or `KEY` for the first key of the site.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (mut active, mut keys) = (None, BTreeMap::new());
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (number, key) = line.split_once(':').unwrap_or(("0", line));
            let number = number.parse().map_err(|_| format!("{number:?} is not the number of a key"))?;
            let mut bytes = [0; 32];
            hex::decode_to_slice(key, &mut bytes).map_err(|e| format!("not 64 hexadecimal digits: {e}"))?;
            active.get_or_insert(number);
            keys.insert(number, bytes);
        }
        Ok(Self { active: active.ok_or("there is no key")?, keys })
    }

    pub(super) fn to_file(&self) -> String {
        let others = self.keys.iter().filter(|(number, _)| **number != self.active);
        let active = self.keys.get_key_value(&self.active);
        let line = |(number, key): (&u32, &[u8; 32])| match number {
            0 => format!("{}\n", hex::encode(key)),
            number => format!("{number}:{}\n", hex::encode(key)),
        };
        active.into_iter().chain(others).map(line).collect()
    }

    /// Whether this key is among them.
    pub(crate) fn has(&self, key: &NewSiteKey) -> bool {
        self.fingerprint(key.number).is_some_and(|fingerprint| fingerprint == key.fingerprint)
    }

    /// Tells a key from others without revealing it; none if it is missing.
    pub(crate) fn fingerprint(&self, number: u32) -> Option<String> {
        let key = SiteKey::new(self.keys.get(&number)?).ok()?;
        Some(key.fingerprint(number))
    }

    /// The number of the key that comes after the one with the number `last`.
    pub(crate) fn next_number(last: u32) -> u32 {
        last.saturating_add(1).max(SITE_KEYS_FROM)
    }
}

/// The secrets of a site, which its metadata holds sealed by the site key.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SiteSecrets {
    /// The secret that signs join tokens.
    pub(crate) join_secret: [u8; 32],
}

impl SiteSecrets {
    /// Draws new secrets, and seals them.
    ///
    /// # Errors
    /// `Internal`: the machine has no randomness to give.
    pub(crate) fn draw(ring: &SiteKeyRing, entropy: &dyn Entropy) -> Result<Vec<u8>, StoreError> {
        let mut join_secret = [0; 32];
        let failed = |reason: String| StoreError::Internal {
            detail: format!("generate the site's secrets: {reason}"),
        };
        entropy.fill(&mut join_secret).map_err(|e| failed(e.to_string()))?;
        let bytes = serde_json::to_vec(&Self { join_secret }).map_err(|e| failed(e.to_string()))?;
        ring.seal(SITE_SECRETS_PURPOSE, &bytes, entropy)
    }

    /// The inverse of [`SiteSecrets::draw`].
    ///
    /// # Errors
    /// `Internal`: they were sealed by another key, or are damaged.
    pub(crate) fn open(ring: &SiteKeyRing, sealed: &[u8]) -> Result<Self, StoreError> {
        let opened = ring.open(SITE_SECRETS_PURPOSE, sealed)?;
        let failed = |e: serde_json::Error| StoreError::Internal { detail: format!("site secrets: {e}") };
        serde_json::from_slice(&opened).map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_keys_reads_back_as_it_was_written() {
        let first = SiteKeys { active: 0, keys: BTreeMap::from([(0, [7; 32])]) };
        assert_eq!(first.to_file(), format!("{}\n", "07".repeat(32)));
        let number = SiteKeys::next_number(0);
        let mut both = first.clone();
        both.keys.insert(number, [8; 32]);
        let changed = SiteKeys { active: number, ..both.clone() };
        for keys in [first, both, changed] {
            assert!(SiteKeys::parse(&keys.to_file()).unwrap() == keys);
        }
        assert_eq!(SiteKeys::next_number(number), number + 1);
        assert!(SiteKeys::parse("").is_err());
        assert!(SiteKeys::parse("07").is_err());
        assert!(SiteKeys::parse(&format!("x:{}", "07".repeat(32))).is_err());
    }
}
