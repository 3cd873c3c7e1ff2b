//! The checksums that clients upload objects with: the headers that carry them, the hasher that computes them
//! in one pass, and the checksum of an object that is made of parts.

mod algorithm;
mod body;
mod headers;
mod md5;
mod multipart;

pub use algorithm::{Checksum, ChecksumHasher};
pub use body::{BodyBytes, BodyHasher, BodyPlan, Digests};
pub use headers::{BodyChecksum, ContentMd5, ExpectedChecksum};
pub(crate) use headers::{header_checksums, parse_header};
pub use md5::{MD5_LANES, Md5};
pub use multipart::{ObjectChecksum, PartChecksum, append_sums, combine, composite};
