//! Imports buckets from other S3 stores, with their history and settings.
//!
//! A **pass** compares the whole source with the bucket, key by key, and makes the bucket equal to it. The leader runs
//! the passes as a background job, and keeps their progress in the metadata.
//!
//! Invariants:
//! - The source is only read.
//! - The versions of a key are added oldest first. After a pass, no key serves a version that is outdated at the source.
//! - Every byte is requested for one version or ETag, and only an ETag that the bytes give is stored.
//! - A key is removed only after a listing of that very key has shown that the source lacks it.
//! - A pass over a source that has not changed writes nothing but its own progress.
//! - Memory does not depend on the number of keys.

mod attributes;
mod error;
mod history;
mod job;
mod layout;
mod order;
mod pass;
mod policy;
mod settings;
mod source;
mod transfer;
mod users;

pub use error::ImportError;
pub use job::{IMPORT_JOB, ImportRequest, Importer};
