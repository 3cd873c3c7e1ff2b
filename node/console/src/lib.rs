//! The console's port: the pages on which people sign in, the pages of links, the device flow, and the self-service API.
//!
//! Browsers send cookies to every port of a host, and users can publish HTML on the S3 port. Therefore:
//! - Every request but GET needs the console's `Origin`, unless it carries a bearer token or is
//!   for a link, which uses no cookie.
//! - A call of the API that rests on a cookie also needs the header `x-mucura-request`.
//! - No response allows another origin to read it, to frame it, or to run a script in it.
//!
//! This crate is compiled without optimisation, and takes no part in S3 requests.

mod api;
mod audit;
mod certificate;
mod console;
pub mod describe;
mod device;
mod error;
mod layout;
mod link;
mod pages;
mod sign_in;
mod visit;

pub use console::{Console, ConsoleConfig};
pub use error::to_api_error;
