//! Calls about this site's copies of the buckets of other sites.

use std::time::Duration;

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListCopies>(),
    Declaration::of::<ApproveBucket>(),
    Declaration::of::<DetachBucket>(),
    Declaration::of::<RemoveCopy>(),
];

choice! {
    /// Whether a site receives the changes of a bucket that has another home site.
    pub enum CopyState {
        /// The site receives the changes.
        Replicating = "replicating",
        /// The bucket is waiting for approval by the operator of the receiving site.
        Waiting = "waiting",
        /// The operator of the receiving site has refused or detached the bucket.
        Refused = "refused",
        /// The home site has ended the replication, and the copy is detached.
        Ended = "ended",
    }
}

impl CopyState {
    /// The state in the answers of nodes that do not know the field.
    pub(super) fn usual() -> Self {
        Self::Replicating
    }
}

object! {
    /// Lists the buckets that other sites replicate to this one, and the detached copies.
    #[serde(deny_unknown_fields)]
    pub struct ListCopies {}
}

object! {
    /// The buckets that have another home site.
    pub struct Copies {
        /// The buckets, in the order of their names.
        pub copies: Vec<BucketCopy>,
    }
}

object! {
    /// A bucket that has another home site.
    pub struct BucketCopy {
        /// The bucket's name at this site, or at its home site if this site has no copy.
        pub bucket: String,
        /// The name of its home site, or the number if that site is no longer linked.
        pub home: String,
        /// The bucket's name at its home site.
        pub name_at_home: String,
        /// Whether this site receives its changes.
        pub state: CopyState,
        /// Whether this site has a copy. The copy is read-only unless `state` is `replicating`.
        pub stored: bool,
    }
}

fn example(state: CopyState) -> BucketCopy {
    let name = "runs".to_owned();
    BucketCopy { bucket: name.clone(), home: "lyon".to_owned(), name_at_home: name, state, stored: true }
}

impl Call for ListCopies {
    type Answer = Copies;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Copies) {
        (Self {}, Copies { copies: vec![example(CopyState::Ended)] })
    }
}

object! {
    /// Accepts a bucket of another site that is waiting for approval, or was refused or detached here. A
    /// detached copy is brought up to date, including deletions.
    #[serde(deny_unknown_fields)]
    pub struct ApproveBucket {
        /// The name of the bucket, here or at its home site.
        pub bucket: String,
        /// The name or number of its home site, if several sites have a bucket of this name.
        pub from: Option<String>,
    }
}

impl Call for ApproveBucket {
    type Answer = BucketCopy;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, BucketCopy) {
        (Self { bucket: "runs".to_owned(), from: None }, example(CopyState::Replicating))
    }
}

object! {
    /// Stops replicating a bucket of another site, until `ApproveBucket` is called. The copy stays, read-only.
    #[serde(deny_unknown_fields)]
    pub struct DetachBucket {
        /// The name of the bucket, here or at its home site.
        pub bucket: String,
        /// The name or number of its home site, if several sites have a bucket of this name.
        pub from: Option<String>,
    }
}

impl Call for DetachBucket {
    type Answer = BucketCopy;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, BucketCopy) {
        (Self { bucket: "runs".to_owned(), from: None }, example(CopyState::Refused))
    }
}

object! {
    /// Deletes a detached copy with all its versions. The call fails while any version is protected by Object
    /// Lock.
    #[serde(deny_unknown_fields)]
    pub struct RemoveCopy {
        /// The name of the copy at this site.
        pub bucket: String,
        /// Whether the copy is removed. By default its versions are only counted.
        pub remove: Option<bool>,
    }
}

object! {
    /// The contents of a detached copy.
    pub struct CopyContents {
        /// The name of the copy at this site.
        pub bucket: String,
        /// The number of its versions, including delete markers.
        pub versions: u64,
        /// Their total size in bytes.
        pub bytes: u64,
        /// The number of versions under retention or legal hold.
        pub locked: u64,
        /// The number of versions under legal hold.
        pub legal_holds: u64,
        /// When the last retention period ends; `null` if no version is under retention.
        pub locked_until: Option<String>,
        /// Whether the copy was removed.
        pub removed: bool,
    }
}

impl Call for RemoveCopy {
    type Answer = CopyContents;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    /// Every version is read.
    const PATIENCE: Duration = Duration::from_secs(600);

    fn example() -> (Self, CopyContents) {
        let bucket = "runs".to_owned();
        let contents = CopyContents {
            bucket: bucket.clone(),
            versions: 40_000,
            bytes: 1_099_511_627_776,
            locked: 0,
            legal_holds: 0,
            locked_until: None,
            removed: true,
        };
        (Self { bucket, remove: Some(true) }, contents)
    }
}
