//! The records about a site's copies of buckets whose home is another site.

use bytes::Bytes;
use mucura_types::{SiteId, Timestamp};
use serde::{Deserialize, Serialize};

/// The site setting that makes incoming buckets wait for an operator. It is on if its value is not 0.
pub const APPROVE_INCOMING: &str = "replication.approve_incoming";

/// A bucket that another site replicates to this one. There is no record for the usual case: a bucket that
/// was accepted under its own name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncomingBucket {
    /// The home site of the bucket.
    pub from: SiteId,
    /// The name of the bucket at its home site.
    pub name: String,
    pub admission: Admission,
    pub since: Timestamp,
    /// False once the home site has ended the replication. A refusal outlasts that, or a client could get
    /// around it by ending the replication and starting it again.
    pub is_offered: bool,
}

/// Whether this site replicates a bucket that another site offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Admission {
    /// An operator has to approve it first.
    Waiting,
    Accepted,
    /// An operator has detached the copy, or refused the bucket before it arrived.
    Refused,
}

/// What another site reports about its copy of a bucket of this site, unless all is as usual.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyNote {
    Waiting,
    Refused,
    /// The name was taken there, so the copy has this one.
    Renamed(String),
}

/// The replication configuration of a bucket, as a client has put it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicationDocument {
    /// The sites that it describes, as in [`Replication::sites`](super::Replication::sites). The text is out of
    /// date if the bucket has other sites by now.
    pub sites: Vec<SiteId>,
    pub text: Bytes,
}
