//! The console's port: the web application with its ways to S3 and to the admin API, the pages on which people sign
//! in, the pages of links, the device flow, and the self-service API.
//!
//! Browsers send cookies to every port of a host, and users can store any content. Therefore:
//! - Every request but GET and HEAD needs the console's `Origin`, unless it carries a bearer token or is
//!   for a link, which uses no cookie.
//! - A call of an API or a change in S3 that rests on a cookie also needs the header `x-mucura-request`.
//! - Only the embedded assets may be read by another origin, and only they run as scripts.
//! - Stored content is a download, a raster image, a video or a PDF. Only the sandboxed viewer interprets more.

mod address;
mod api;
mod app;
mod assets;
mod audit;
mod certificate;
mod console;
mod demo;
pub mod describe;
mod device;
mod error;
mod explain;
mod files;
mod forwarded;
mod gateway;
mod language;
mod layout;
mod link;
mod operator;
mod pages;
mod password_reset;
mod session;
mod sign_in;
mod sync;
mod visit;
mod zip;

pub use assets::licences;
pub use console::{Console, ConsoleConfig};
pub use demo::researcher_link;
pub use error::to_api_error;
pub use operator::{AdminApi, AdminRequest, sign_in_link};
