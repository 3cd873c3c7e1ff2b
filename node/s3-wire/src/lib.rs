//! The S3 protocol without I/O: requests are parsed and validated, signatures verified, aws-chunked bodies
//! decoded, checksums, conditions and ranges evaluated, XML read and written. The table of S3 errors is here
//! too.
//!
//! Invariant: pure. No I/O, no clock (times are passed in as milliseconds since 1970), no randomness, and no
//! knowledge of what is stored. This crate says what a request means; the crate `access` decides whether it
//! is allowed.
//!
//! The life of a request:
//!
//! 1. [`auth::Claim::parse`] and [`auth::Claim::verify`] say who sent it.
//! 2. [`request::route`] names the operation, and [`request::Route::parse`] reads its parameters. An
//!    operation or parameter of S3 that this store does not serve is refused with `NotImplemented`, never
//!    ignored.
//! 3. [`chunked::Decoder`] removes the aws-chunked framing of the body, if it has one, and [`checksum`]
//!    hashes the payload and compares the result at the end. The body of an HTML form first runs through
//!    [`form::Decoder`], which finds in the form what other requests have in their head: who sent it, and
//!    what it asks for.
//! 4. [`conditions`] and [`range`] decide what to answer, [`xml`] writes the answer, and [`error::S3Error`]
//!    is the answer to a request that is refused.
//!
//! [`config`] has the documents that configure buckets and objects, and evaluates them. [`dav`] has WebDAV and
//! third-party copies, which share the endpoint with S3.
//!
//! Invariant: no input makes anything here panic, and every parser limits the size of what it reads.

pub mod acl;
pub mod auth;
pub mod checksum;
pub mod chunked;
pub mod conditions;
pub mod config;
pub mod dav;
pub mod error;
pub mod form;
mod head;
mod header_text;
pub mod range;
pub mod request;
pub mod sigv2;
pub mod sigv4;
pub mod sse;
pub mod sts;
pub mod time;
pub mod torrent;
mod uri;
pub mod xml;

pub use error::{ErrorCode, S3Error};
pub use head::{RequestHead, without_empty_headers};
pub use header_text::{to_header_text, to_metadata};
pub use uri::{Query, encode as encode_uri, encode_listed};
