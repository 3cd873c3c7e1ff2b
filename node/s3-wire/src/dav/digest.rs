//! The checksums of whole files in `Digest` (RFC 3230), `Repr-Digest` (RFC 9530) and the sync clients' `OC-Checksum`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, HeaderName};
use mucura_types::{Adler32, ChecksumAlgorithm};

use crate::checksum::{BodyPlan, Checksum, Digests};
use crate::error::{ErrorCode, S3Error};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Algorithm {
    Adler32,
    Md5,
    Crc32c,
    Sha1,
    Sha256,
}

impl Algorithm {
    fn named(name: &str) -> Option<Self> {
        Some(match name.trim().to_ascii_lowercase().as_str() {
            "adler32" | "adler" => Self::Adler32,
            "md5" => Self::Md5,
            "crc32c" => Self::Crc32c,
            "sha" | "sha1" => Self::Sha1,
            "sha-256" | "sha256" => Self::Sha256,
            _ => return None,
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Adler32 => "Adler-32",
            Self::Md5 => "MD5",
            Self::Crc32c => "CRC32C",
            Self::Sha1 => "SHA-1",
            Self::Sha256 => "SHA-256",
        }
    }

    fn bytes(self) -> usize {
        match self {
            Self::Adler32 | Self::Crc32c => 4,
            Self::Md5 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
        }
    }

    fn of_s3(self) -> Option<ChecksumAlgorithm> {
        match self {
            Self::Adler32 | Self::Md5 => None,
            Self::Crc32c => Some(ChecksumAlgorithm::Crc32c),
            Self::Sha1 => Some(ChecksumAlgorithm::Sha1),
            Self::Sha256 => Some(ChecksumAlgorithm::Sha256),
        }
    }

    /// Reads hexadecimal digits or Base64, which may stand between colons. The lengths tell them apart.
    fn decode(self, text: &str) -> Option<Vec<u8>> {
        let number = u32::from_str_radix(text, 16).ok().map(|number| number.to_be_bytes().to_vec());
        let readings = [number, hex::decode(text).ok(), STANDARD.decode(text.trim_matches(':')).ok()];
        readings.into_iter().flatten().find(|value| value.len() == self.bytes())
    }
}

/// The entries of a header that is a list.
fn entries(headers: &HeaderMap, name: &str) -> Vec<String> {
    let separator = if name == "oc-checksum" { ' ' } else { ',' };
    let lines: Vec<_> =
        headers.get_all(name).iter().map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
    let entries = lines.iter().flat_map(|line| line.split(separator)).map(str::trim);
    entries.filter(|entry| !entry.is_empty()).map(str::to_owned).collect()
}

/// The checksums that this site has of a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct KnownChecksums {
    pub adler32: Option<Adler32>,
    pub md5: Option<[u8; 16]>,
    pub sha256: Option<[u8; 32]>,
    /// The checksum that S3 clients see, if it is one of the whole file.
    pub of_s3: Option<Checksum>,
}

impl From<&Digests> for KnownChecksums {
    fn from(digests: &Digests) -> Self {
        let Digests { md5, sums, sha256, checksum } = *digests;
        Self { adler32: sums.map(|sums| sums.adler32), md5, sha256, of_s3: checksum }
    }
}

impl KnownChecksums {
    fn get(&self, algorithm: Algorithm) -> Option<Vec<u8>> {
        match algorithm {
            Algorithm::Adler32 => self.adler32.map(|sum| sum.0.to_be_bytes().to_vec()),
            Algorithm::Md5 => self.md5.map(Vec::from),
            Algorithm::Sha256 if self.sha256.is_some() => self.sha256.map(Vec::from),
            _ => self
                .of_s3
                .filter(|sum| Some(sum.algorithm()) == algorithm.of_s3())
                .map(|sum| sum.as_bytes().to_vec()),
        }
    }

    /// The headers that answer `Want-Digest` and `Want-Repr-Digest`.
    pub fn answer(&self, request: &HeaderMap) -> impl Iterator<Item = (HeaderName, String)> {
        let digest = self.wanted(request, "want-digest").map(|(name, value)| {
            let text = if value.len() == 4 { hex::encode(value) } else { STANDARD.encode(value) };
            (HeaderName::from_static("digest"), format!("{name}={text}"))
        });
        let repr_digest = self.wanted(request, "want-repr-digest").map(|(name, value)| {
            (HeaderName::from_static("repr-digest"), format!("{name}=:{}:", STANDARD.encode(value)))
        });
        digest.into_iter().chain(repr_digest)
    }

    /// Adler-32 if the client accepts it, as every file has one. Otherwise, the known checksum with the highest weight.
    fn wanted(&self, request: &HeaderMap, header: &str) -> Option<(String, Vec<u8>)> {
        let candidates = entries(request, header).into_iter().rev().filter_map(|entry| {
            let name = entry.split([';', '=']).next()?.trim().to_ascii_lowercase();
            let weight =
                entry.split_once('=').and_then(|(_, weight)| weight.trim().parse().ok()).unwrap_or(1.0);
            let algorithm = Algorithm::named(&name).filter(|_| weight > 0.0)?;
            Some((
                if algorithm == Algorithm::Adler32 { f32::INFINITY } else { weight },
                (name, self.get(algorithm)?),
            ))
        });
        candidates.max_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, wanted)| wanted)
    }
}

/// The checksums that a client or another server says that a file has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatedChecksums(Vec<(Algorithm, Vec<u8>)>);

impl StatedChecksums {
    /// The headers that describe the file of a COPY, or of a response.
    pub const OF_FILE: [&str; 2] = ["digest", "repr-digest"];

    /// Reads the headers with these names, and refuses every checksum that cannot be verified.
    pub fn of_request(headers: &HeaderMap, names: &[&str]) -> Result<Self, S3Error> {
        let rule =
            "A checksum must be an Adler-32, MD5, CRC32C, SHA-1 or SHA-256, in Base64 or hexadecimal digits.";
        let mut stated = Vec::new();
        for name in names {
            for entry in entries(headers, name) {
                stated.push(parse(&entry).ok_or_else(|| S3Error::invalid_argument(rule, name, &entry))?);
            }
        }
        Ok(Self(stated))
    }

    /// Returns `None` if the server states checksums, but none that can be verified.
    pub fn of_response(headers: &HeaderMap) -> Option<Self> {
        let entries = Self::OF_FILE.map(|name| entries(headers, name)).concat();
        let stated = Self(entries.iter().filter_map(|entry| parse(entry)).collect());
        (entries.is_empty() || !stated.is_empty()).then_some(stated)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn extend(&mut self, others: &Self) {
        self.0.extend_from_slice(&others.0);
    }

    /// Leaves out the checksums that cannot be compared with these.
    #[must_use]
    pub fn among(mut self, known: &KnownChecksums) -> Self {
        self.0.retain(|(algorithm, _)| known.get(*algorithm).is_some());
        self
    }

    /// Adds to a plan what must be computed for these checksums. An upload computes only one checksum of S3 besides SHA-256.
    pub fn plan(&self, plan: BodyPlan) -> Result<BodyPlan, S3Error> {
        let stated = || self.0.iter().filter_map(|(algorithm, _)| algorithm.of_s3());
        let checksum =
            plan.checksum.or(stated().min_by_key(|algorithm| *algorithm == ChecksumAlgorithm::Sha256));
        let further: Vec<_> = stated().filter(|algorithm| Some(*algorithm) != checksum).collect();
        if further.iter().any(|algorithm| *algorithm != ChecksumAlgorithm::Sha256) {
            let message = "Only one checksum can be verified besides Adler-32, MD5 and SHA-256.";
            return Err(S3Error::with_message(ErrorCode::InvalidRequest, message));
        }
        let checks_md5 = plan.checks_md5 || self.0.iter().any(|(algorithm, _)| *algorithm == Algorithm::Md5);
        Ok(BodyPlan { checks_md5, checksum, sha256: plan.sha256 || !further.is_empty(), ..plan })
    }

    pub fn check(&self, known: &KnownChecksums) -> Result<(), S3Error> {
        for (algorithm, stated) in &self.0 {
            let name = algorithm.name();
            let unknown = || format!("The {name} of this file is not known here. State its Adler-32.");
            let actual = known
                .get(*algorithm)
                .ok_or_else(|| S3Error::with_message(ErrorCode::InvalidRequest, unknown()))?;
            if actual != *stated {
                let [stated, actual] = [stated, &actual].map(hex::encode);
                let message = format!(
                    "checksum mismatch: the stated {name} is {stated}, but the data here has {actual}"
                );
                return Err(S3Error::with_message(ErrorCode::BadDigest, message));
            }
        }
        Ok(())
    }
}

fn parse(entry: &str) -> Option<(Algorithm, Vec<u8>)> {
    let (name, value) = entry.split(';').next()?.split_once(['=', ':'])?;
    let algorithm = Algorithm::named(name)?;
    Some((algorithm, algorithm.decode(value.trim())?))
}
