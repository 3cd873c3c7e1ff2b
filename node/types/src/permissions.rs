//! Group memberships and the scopes of access keys, which the metadata stores and access decisions read.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{BucketId, UserId};

/// What a member may do with the buckets of a group. Each role includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum GroupRole {
    Reader,
    Writer,
    /// Acts as the owner of the buckets, and manages the members.
    Manager,
}

impl fmt::Display for GroupRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reader => "reader",
            Self::Writer => "writer",
            Self::Manager => "manager",
        })
    }
}

/// A user's role in one group. A group has a user id, so it can own buckets and be named in policies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Membership {
    pub group: UserId,
    pub role: GroupRole,
}

/// One part of the scope of an access key. A key with a scope can do only what one of its parts covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScopePart {
    /// `None` stands for every bucket. An id is used, because a name can pass to another bucket.
    pub bucket: Option<BucketId>,
    /// Only object keys that begin with this text are covered.
    pub prefix: String,
    pub read: bool,
    pub write: bool,
}
