//! External back ends: a shared directory, another S3 store and OpenStack Swift, behind one small interface.
//!
//! The crate also has the client through which imports read other S3 stores, and the connector that the clients for
//! webhooks and identity providers share with it.
//!
//! Invariants:
//! - The crate knows nothing of objects, keys or the metadata. A blob is a name and bytes.
//! - It calls only the addresses that it is given, or that Swift's login names. It follows no redirects, and looks
//!   for no credentials in the environment.
//! - It repeats no failed request and has no time limits, except for connecting. Both are the caller's.

mod backend;
mod conformance;
mod dialer;
mod directory;
mod drivers;
mod http_client;
mod https;
mod s3;
mod s3_client;
mod swift;

pub use backend::{Backend, BackendError, Connector, NamePage};
pub use conformance::check_conformance;
pub use dialer::{ByteStream, Dialer};
pub use drivers::Drivers;
pub use http_client::{Reply, ResponseBody, parse_bucket_url};
pub use https::Outbound;
pub use s3_client::{S3Client, S3Request};
