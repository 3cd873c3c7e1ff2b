//! WebDAV for network drives and grid tools, third-party copies, and the sync endpoint for Nextcloud clients.
//!
//! This crate reads the headers and documents of these protocols, and writes their responses. `mucura-files` has the
//! rules of files and folders, and `mucura-s3` authenticates and authorises.
//!
//! Invariant: a request is authorised as the S3 operations that it consists of.

mod change;
mod conditions;
mod dav;
mod drive;
mod endpoint;
mod locks;
mod macaroon;
mod object;
mod propfind;
mod proppatch;
mod sync;
mod transfer;

pub use dav::{Dav, operation_names};
pub use transfer::remote::{Remote, RemoteResponse};
