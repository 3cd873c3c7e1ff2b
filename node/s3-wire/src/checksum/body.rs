//! Computes all digests of a body in one pass over its bytes.

use crc_fast::{CrcAlgorithm, Digest as CrcDigest};
use mucura_types::{Adler32, BodySums, ChecksumAlgorithm};

use crate::checksum::{Checksum, ChecksumHasher, Md5};

/// Whether a body consists of the bytes that the client sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BodyBytes {
    /// Its MD5, which becomes the entity tag, and its [`BodySums`] are computed.
    #[default]
    AsSent,
    /// They are encrypted: what clients know was computed before.
    Encrypted,
}

/// Which digests of a body are computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BodyPlan {
    pub bytes: BodyBytes,
    /// Whether the sender has stated an MD5, which is then computed even for a body that is stored in parts.
    pub checks_md5: bool,
    /// Whether SHA-256 is computed: the signature of the request covers the hash of the body.
    pub sha256: bool,
    /// The algorithm of the checksum that the client sent, or that is to be stored with the object.
    pub checksum: Option<ChecksumAlgorithm>,
}

/// The digests of a whole body. Each is `None` if the [`BodyPlan`] did not ask for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digests {
    pub md5: Option<[u8; 16]>,
    pub sums: Option<BodySums>,
    pub sha256: Option<[u8; 32]>,
    pub checksum: Option<Checksum>,
}

impl Digests {
    /// Joins the digests of the two halves of a [`BodyHasher`].
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self {
            md5: self.md5.or(other.md5),
            sums: self.sums.or(other.sums),
            sha256: self.sha256.or(other.sha256),
            checksum: self.checksum.or(other.checksum),
        }
    }
}

/// Computes the digests of a [`BodyPlan`] over a stream of bytes.
pub struct BodyHasher {
    /// A caller may take this, to compute it together with those of other bodies, and put it back before the end.
    pub md5: Option<Md5>,
    sums: Option<(CrcDigest, simd_adler32::Adler32)>,
    sha256: Option<ChecksumHasher>,
    checksum: Option<(ChecksumAlgorithm, ChecksumHasher)>,
}

impl BodyHasher {
    pub fn new(plan: BodyPlan) -> Self {
        let is_as_sent = plan.bytes == BodyBytes::AsSent;
        Self {
            md5: is_as_sent.then(Md5::default),
            sums: is_as_sent.then(|| (CrcDigest::new(CrcAlgorithm::Crc64Nvme), simd_adler32::Adler32::new())),
            sha256: plan.sha256.then(|| ChecksumHasher::new(ChecksumAlgorithm::Sha256)),
            checksum: plan.checksum.map(|algorithm| (algorithm, ChecksumHasher::new(algorithm))),
        }
    }

    /// Computes only those digests of a plan that the stored digests of a body's parts do not give.
    pub fn across_parts(plan: BodyPlan) -> Self {
        Self { md5: plan.checks_md5.then(Md5::default), sums: None, ..Self::new(plan) }
    }

    /// Moves the CRCs and Adler-32, which take about as long as copying the bytes, to a hasher of their own.
    #[must_use]
    pub fn split_off_fast(&mut self) -> Self {
        let is_crc = |(algorithm, _): &mut (_, _)| {
            !matches!(algorithm, ChecksumAlgorithm::Sha1 | ChecksumAlgorithm::Sha256)
        };
        Self { md5: None, sums: self.sums.take(), sha256: None, checksum: self.checksum.take_if(is_crc) }
    }

    /// Whether no digest is computed, so that [`BodyHasher::update`] need not be called.
    pub fn is_idle(&self) -> bool {
        self.md5.is_none() && self.sums.is_none() && self.sha256.is_none() && self.checksum.is_none()
    }

    pub fn update(&mut self, bytes: &[u8]) {
        if let Some(md5) = &mut self.md5 {
            md5.update(bytes);
        }
        if let Some((crc64nvme, adler32)) = &mut self.sums {
            crc64nvme.update(bytes);
            adler32.write(bytes);
        }
        for hasher in self.sha256.iter_mut().chain(self.checksum.as_mut().map(|(_, hasher)| hasher)) {
            hasher.update(bytes);
        }
    }

    /// The digests of all bytes given to [`BodyHasher::update`].
    pub fn finish(self) -> Digests {
        Digests {
            md5: self.md5.map(Md5::finish),
            sums: self.sums.map(|(crc, adler32)| BodySums {
                crc64nvme: crc.finalize(),
                adler32: Adler32(adler32.finish()),
            }),
            sha256: self.sha256.and_then(|sha256| sha256.finish().as_bytes().try_into().ok()),
            checksum: self.checksum.map(|(_, hasher)| hasher.finish()),
        }
    }

    /// The digests of a body that is in memory.
    pub fn digests(plan: BodyPlan, body: &[u8]) -> Digests {
        let mut hasher = Self::new(plan);
        hasher.update(body);
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_the_published_ones_however_the_body_is_cut() {
        let want = [
            (ChecksumAlgorithm::Crc32, "cbf43926"),
            (ChecksumAlgorithm::Crc32c, "e3069283"),
            (ChecksumAlgorithm::Crc64Nvme, "ae8b14860a799888"),
            (ChecksumAlgorithm::Sha1, "f7c3bc1d808e04732adf679965ccc34ca7ae3441"),
            (ChecksumAlgorithm::Sha256, "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225"),
        ];
        for (algorithm, value) in want {
            for cut in 0..9 {
                let plan = BodyPlan { sha256: true, checksum: Some(algorithm), ..BodyPlan::default() };
                let mut hasher = BodyHasher::new(plan);
                hasher.update(&b"123456789"[..cut]);
                hasher.update(&b"123456789"[cut..]);
                let digests = hasher.finish();
                assert_eq!(hex::encode(digests.md5.unwrap()), "25f9e794323b453885f5181f1b624d0b");
                let sums = BodySums { crc64nvme: 0xae8b_1486_0a79_9888, adler32: Adler32(0x091e_01de) };
                assert_eq!(digests.sums, Some(sums));
                assert_eq!(hex::encode(digests.sha256.unwrap()), want[4].1);
                assert_eq!(hex::encode(digests.checksum.unwrap().as_bytes()), value);
            }
        }
    }

    #[test]
    fn what_the_plan_does_not_ask_for_is_not_computed() {
        let plan = BodyPlan { bytes: BodyBytes::Encrypted, ..BodyPlan::default() };
        assert!(BodyHasher::new(plan).is_idle());
        let nothing = Digests { md5: None, sums: None, sha256: None, checksum: None };
        assert_eq!(BodyHasher::digests(plan, b"123456789"), nothing);
    }
}
