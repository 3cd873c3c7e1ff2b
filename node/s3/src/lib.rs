//! The S3 front end: takes HTTP requests, calls the store, answers.
//!
//! [`S3`] serves each request for a [`front_end::FrontEnd`], which can add its own protocol.
//! A request gets an id. Its signature is parsed, one linearizable read begun, and
//! the signature verified with the secret of that read. Then the parameters are
//! parsed, and the bucket and the object found and the right to them checked. Only
//! then is the body read, so that a client that waits for `100 Continue` sends
//! nothing in vain.
//!
//! Invariants:
//! - Operations and headers of S3 that are not served are answered `NotImplemented`.
//! - A handler gets what it works on as a `Granted` value, which only the check of
//!   the right makes.
//! - Nothing is published before length, signatures, MD5 and checksums of the
//!   body have been verified.
//! - An answer that cannot be completed ends its connection: never a short
//!   body that looks whole.
//! - The text of an error is fixed by its code; the cause goes to the log, with the
//!   request id.
//! - The work of other front ends is authorised as the S3 operations that it consists of.
//! - Requests to the host of a web site are anonymous and only read.
//! - A request that changes something runs to its end even if its client goes
//!   away: none is cut off between storing and committing.
//!
//! It knows nothing of drives, peers or Raft, only of `store`.

mod access;
mod answer;
mod body;
mod bucket;
mod config;
mod errors;
pub mod forward;
pub mod front_end;
pub mod imported;
mod object;
mod operations;
mod rename;
mod request;
mod service;
mod sts;
mod upload;
mod website;

pub use access::explain::{AccessAnswer, AccessQuestion, ExplainError, ObjectPart};
pub use config::{OldSignatures, S3Config};
pub use operations::operation_names;
pub use request::audit::RequestAudit;
pub use request::connection::{BrowserUser, ClientChain, Connection};
pub use request::proof::BASIC_CHALLENGE;
pub use service::S3;
