//! The documents that configure buckets and objects: read from the client's XML with every check
//! that AWS makes, written as AWS writes them, and evaluated.
//!
//! A document that `to_xml` writes is read back equal by `parse`, so the XML can also be stored. `LEN_MAX` is
//! the longest body to accept from a client; `parse` accepts longer ones, because the XML that we write may
//! be longer than the client's. The caller checks what depends on the bucket's state, such as whether it is
//! versioned or has object lock.
//!
//! Invariant: evaluation depends on its arguments alone; the current time is one of them.

pub mod attributes;
pub mod cors;
pub mod date;
pub mod encryption;
mod field;
pub mod lifecycle;
pub mod lock;
pub mod logging;
pub mod notification;
pub mod ownership;
pub mod policy_status;
pub mod public_access;
pub mod replication;
pub mod request_payment;
pub mod tagging;
pub mod versioning;
pub mod versions;
pub mod website;

#[cfg(test)]
mod tests;
